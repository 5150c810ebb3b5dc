# Prometheus scrapes the managers as this account, which may only read metrics. No pod runs as it.
apiVersion: v1
kind: ServiceAccount
metadata: {name: holdfast-scraper, namespace: holdfast-system}
automountServiceAccountToken: false
