# A database that must never have two writers.
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata:
  name: orders-db
  namespace: shop
spec:
  workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: orders-db}
  # Observe changes nothing. Set Enforce when the status shows that the pods are healthy and would move.
  mode: Observe
  health:
    startupSeconds: 60
    probes:
    # Use a request that the database has to answer, here Patroni's /readiness. A tcpSocket probe without expect also
    # passes while the database is frozen.
    - name: patroni
      httpGet: {port: 8008, path: /readiness}
      periodSeconds: 2
      timeoutSeconds: 1
  onKubeletFailure: {traffic: Keep, whenNotServing: Hold}
  onHostLoss: {action: FenceAndMigrate, confirmAfterSeconds: 15, approval: Automatic}
  # Clients with long-lived connections stay on their old pods. If possible, make the server end connections, as in
  # server-side-recycling.yaml. Otherwise witness agents can end some, which is off by default
  # (docs/workloads/failures.md#long-lived-connections):
  # connections:
  #   recycle: {after: [Failover, ScaleOut, HostReturn], ports: [5432], perSecond: 5, maxPercent: 50}
  objectives: {recoverWithinSeconds: 120}
