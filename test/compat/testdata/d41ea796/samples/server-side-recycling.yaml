# A connection pooler in front of the sample database. It limits the lifetime of its connections, so new pods get load
# within ten minutes of a failover or scale-out. No query is interrupted, and no connection has to be reset. For other
# servers, see docs/workloads/failures.md#long-lived-connections.
apiVersion: v1
kind: ConfigMap
metadata:
  name: orders-pooler
  namespace: shop
data:
  pgbouncer.ini: |
    [databases]
    orders = host=orders-db.shop.svc port=5432
    [pgbouncer]
    listen_port = 6432
    pool_mode = transaction
    ; A connection to the server that is older is closed once nobody uses it, in seconds.
    server_lifetime = 600
    server_idle_timeout = 60
