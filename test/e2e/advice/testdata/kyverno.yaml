# The values of Kyverno's chart: only the admission controller, with one pod that prefers HOST.
crds: {install: false, migration: {enabled: false}}
webhooksCleanup: {enabled: false}
backgroundController: {enabled: false}
cleanupController: {enabled: false}
reportsController: {enabled: false}
features: {admissionReports: {enabled: false}}
config:
  # Kyverno leaves Nodes alone by default, and its policies for taints need this.
  resourceFiltersExclude: ["[Node,*,*]", "[Node/?*,*,*]"]
  # A condition that was there before, and has to stay.
  matchConditions: [{name: no-robots, expression: 'request.userInfo.username != "robot"'}]
admissionController:
  replicas: 1
  initContainer: {image: {registry: holdfast.dev, repository: lab/kyverno-init, tag: dev}}
  container: {image: {registry: holdfast.dev, repository: lab/kyverno, tag: dev}}
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 100
      preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [HOST]}]}
