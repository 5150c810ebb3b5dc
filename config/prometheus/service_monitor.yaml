apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: holdfast-manager
  namespace: holdfast-system
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/component: manager
  endpoints:
  - port: metrics
    scheme: https
    authorization:
      credentials: {name: holdfast-scraper, key: token}
    # The managers sign their certificates themselves, unless they are given others.
    tlsConfig: {insecureSkipVerify: true}
    # The label namespace is that of the guarded app, not that of the manager.
    honorLabels: true
