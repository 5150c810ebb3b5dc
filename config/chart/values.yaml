images:
  # Where the images manager, witness and fence-agents are, such as registry.example.com/holdfast.
  registry: holdfast.dev
  # Their tag. Empty means that of this chart's release. Quote it in a file: YAML changes tags such as 0123456 and 1e23456.
  tag: ""
  # Names of Secrets with the registry's credentials. They have to exist in Holdfast's namespace, and in holdfast-witness for the agents.
  pullSecrets: []

# Managers, on different hosts. One leads, the others take over.
replicas: 2

resources:
  requests: {cpu: 50m, memory: 128Mi}
  limits: {memory: 512Mi}
# Nine tenths of resources.limits.memory.
goMemLimit: 450MiB

nodeSelector: {}
# Added to Holdfast's own.
tolerations: []
# Applies in addition to Holdfast's own, which keeps managers on different hosts, and on Linux with amd64 or arm64.
affinity: {}
# Of the managers. Agents run as system-node-critical.
priorityClassName: holdfast

# Log more.
verbose: false
# HOST:PORT of each API server, if there are several. Holdfast then tests its admission policies on each.
apiServers: []

fenceAgents:
  # Adds the container that runs fence agents of Pacemaker, for hosts without IPMI and Redfish.
  enabled: false
  # Variables of that container, as in a pod. Agents get those for proxies, and those that begin with AWS_, AZURE_ or GOOGLE_.
  env: []
  # Further volumes of the manager's pods, and where that container mounts them.
  volumes: []
  volumeMounts: []
  # For workload identity: annotations of the ServiceAccount holdfast-manager, and further labels of the manager's pods.
  serviceAccountAnnotations: {}
  podLabels: {}

witness:
  # Adds the namespace, the rights and the quota of the agents, which run only if the GuardConfig asks for them.
  # If you set this to false later, what is there stays.
  enabled: true

prometheus:
  # Adds a ServiceMonitor and alerts. Needs the Prometheus operator.
  enabled: false
  # Labels by which your Prometheus selects them, such as release: prometheus.
  labels: {}
