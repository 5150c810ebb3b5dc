# Kubernetes writes the token into this Secret.
apiVersion: v1
kind: Secret
metadata:
  name: holdfast-scraper
  namespace: holdfast-system
  annotations: {kubernetes.io/service-account.name: holdfast-scraper}
type: kubernetes.io/service-account-token
