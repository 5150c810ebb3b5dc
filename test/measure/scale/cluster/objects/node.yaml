# A Node as the kubelet of a cloud provider posts it. The test sets name, addresses, identities and thirty images.
metadata:
  labels:
    kubernetes.io/os: linux
    kubernetes.io/arch: amd64
    node.kubernetes.io/instance-type: m5.2xlarge
    topology.kubernetes.io/region: region-1
    topology.kubernetes.io/zone: zone-1
    node.example.com/pool: general
    node.example.com/image: 2026.07.1
  annotations:
    node.alpha.kubernetes.io/ttl: "0"
    volumes.kubernetes.io/controller-managed-attach-detach: "true"
    csi.volume.kubernetes.io/nodeid: '{"csi.example.com":"i-0123456789abcdef0"}'
status:
  capacity: &resources {cpu: "8", memory: 32Gi, pods: "110", ephemeral-storage: 100Gi}
  allocatable: *resources
  conditions:
  - {type: MemoryPressure, status: "False", reason: KubeletHasSufficientMemory, message: kubelet has sufficient memory available}
  - {type: DiskPressure, status: "False", reason: KubeletHasNoDiskPressure, message: kubelet has no disk pressure}
  - {type: PIDPressure, status: "False", reason: KubeletHasSufficientPID, message: kubelet has sufficient PID available}
  - {type: Ready, status: "True", reason: KubeletReady, message: kubelet is posting ready status}
  nodeInfo:
    kernelVersion: 6.12.0
    osImage: Example Linux 12
    containerRuntimeVersion: containerd://2.2.0
    kubeletVersion: v1.37.1
    operatingSystem: linux
    architecture: amd64
