# The manager's account is the only one that is exempt from the admission policies. Nothing else may run as it.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-manager
  namespace: holdfast-system
---
# The fencer is the only reader of device credentials. No pod runs as it: the manager asks for its tokens.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-fencer
  namespace: holdfast-system
automountServiceAccountToken: false
---
# The canary sends forbidden requests for the manager's canary pods, to prove that the API server refuses them.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-canary
  namespace: holdfast-system
automountServiceAccountToken: false
---
# The authority reads and creates the Secrets with the witness agents' certificate authority and gossip keys. It also
# answers their certificate requests.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-authority
  namespace: holdfast-system
automountServiceAccountToken: false
