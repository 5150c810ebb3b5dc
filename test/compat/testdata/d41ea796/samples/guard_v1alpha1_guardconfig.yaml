# The manager creates this object if it is missing. Change the settings as needed.
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardConfig
metadata:
  name: cluster
spec:
  fenceBudget: {count: 2, windowSeconds: 3600}
  blindness: {staleHostsPercent: 50, apiSilentSeconds: 5}
