# PostgreSQL. Holdfast recognises its port, so its GuardedStatefulApp needs no probe.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: orders-db, namespace: shop}
spec:
  serviceName: orders-db
  selector: {matchLabels: {app: orders-db}}
  template:
    metadata: {labels: {app: orders-db}}
    spec:
      containers:
      - name: postgresql
        image: postgres:17
        ports: [{name: sql, containerPort: 5432}]
        env:
        - {name: PGDATA, value: /data/postgresql}
        - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: orders-db, key: password}}}
        volumeMounts: [{name: data, mountPath: /data}]
        readinessProbe: {exec: {command: [pg_isready, -h, 127.0.0.1]}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
