# Guarded apps cannot fail over without Holdfast, so a full cluster must not preempt it. Kubernetes' own classes rank
# higher, and are meant for system components.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: holdfast
value: 1000000000
globalDefault: false
description: For Holdfast's own pods only.
