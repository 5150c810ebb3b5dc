images:
  # The registry and path of the images manager, witness and fence-agents, such as registry.example.com/holdfast.
  registry: holdfast.dev
  # The tag of the images. If it is empty, the chart uses the tag of its own release.
  # Quote it in a values file, because YAML changes tags such as 0123456 and 1e23456.
  tag: ""
  # The names of Secrets with the registry's credentials. They have to exist in Holdfast's namespace, and in
  # holdfast-witness for the witness agents.
  pullSecrets: []

# The number of managers, at least 2. They run on different nodes. One is the leader, and another takes over if it fails.
replicas: 2

# The CPU and memory of each manager.
resources:
  requests: {cpu: 50m, memory: 144Mi}
  limits: {memory: 512Mi}
# The manager's GOMEMLIMIT. Set it to about nine tenths of resources.limits.memory.
goMemLimit: 450MiB

# The node selector of the managers.
nodeSelector: {}
# Tolerations of the managers, in addition to Holdfast's own.
tolerations: []
# An affinity of the managers. It applies in addition to Holdfast's own, which keeps managers on different nodes, and on
# Linux with amd64 or arm64.
affinity: {}
# The PriorityClass of the managers. Witness agents always run as system-node-critical.
priorityClassName: holdfast

# Makes the managers log debug messages too.
verbose: false
# HOST:PORT of each API server, if the cluster has several. Holdfast then tests its admission policies on each of them.
apiServers: []
# Annotations of the ServiceAccount holdfast-manager, such as the IAM role for the fence driver ec2.
serviceAccountAnnotations: {}

fenceAgents:
  # Adds a container to the managers that runs Pacemaker's fence agents. Enable it for a fence device for which Holdfast
  # has no driver of its own.
  enabled: false
  # Environment variables of that container, in the form of a pod's env. Fence agents get the variables for proxies, and
  # those that begin with AWS_, AZURE_ or GOOGLE_.
  env: []
  # Further volumes of the managers' pods.
  volumes: []
  # Where the container for fence agents mounts those volumes.
  volumeMounts: []
  # Further annotations of the ServiceAccount holdfast-manager, for the workload identity of fence agents.
  serviceAccountAnnotations: {}
  # Further labels of the managers' pods, for a cloud's workload identity.
  podLabels: {}

witness:
  # Adds the namespace, the RBAC permissions and the quota of the witness agents. The agents themselves run only if the
  # GuardConfig enables them. If you set this to false later, the objects that exist stay.
  enabled: true

flowSchemas:
  # Gives Holdfast's requests priority at an overloaded API server. Set it to false if your platform refuses FlowSchemas.
  # On GKE, which restricts them, they are always left out.
  enabled: true

# These values bind Holdfast's optional ClusterRoles. kubectl guard setup says which of them your cluster needs.
bindings:
  # Lets Holdfast put a node that is proven off on Ceph's blocklist. It needs csi-addons.
  blocklist: false
  # The namespaces of the CSI controllers whose Leases Holdfast may end, such as rook-ceph.
  csiLeases: []
  # The namespaces in which Holdfast may end the Leases of the control plane. That is kube-system, if guarded pods run on
  # nodes of the control plane.
  controlPlaneLeases: []
  # The namespaces of the BareMetalHosts, for the fence driver metal3.
  metal3: []
  # Gives the witness agents OpenShift's security context constraint privileged.
  witnessSCC: false
  # The people who may finish an incident, as the subjects of a binding, such as {kind: Group, name: on-call}.
  onCall: []
  # Who may read the metrics without the ServiceMonitor's token, such as {kind: ServiceAccount, namespace: monitoring, name: prometheus-k8s}.
  metricsReaders: []

prometheus:
  # Adds a ServiceMonitor with its token, and alerts. It needs the Prometheus operator.
  enabled: false
  # The labels by which your Prometheus selects ServiceMonitors and rules, such as release: prometheus.
  labels: {}
