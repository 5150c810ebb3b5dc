# The agents' account. Each token is bound to an agent's pod, and so to its Node.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-witness
  namespace: holdfast-witness
