// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// FenceBudget limits how many running hosts are switched off within a sliding window, for the whole cluster.
type FenceBudget struct {
	// Count is the number of running hosts that may be switched off in the window. Several commands for one host count
	// once. Zero allows none.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=100
	Count int32 `json:"count"`
	// +kubebuilder:default=3600
	// +kubebuilder:validation:Minimum=60
	// +kubebuilder:validation:Maximum=604800
	WindowSeconds int32 `json:"windowSeconds,omitempty"`
}

// Blindness says when the manager distrusts its own view of the cluster.
type Blindness struct {
	// StaleHostsPercent is the share of hosts with a late lease at which the manager distrusts its view. At least two
	// hosts must be late. A host is then fenced only if its device reads Off.
	// +kubebuilder:default=50
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	StaleHostsPercent int32 `json:"staleHostsPercent,omitempty"`
	// APISilentSeconds is how long the manager may go without a successful read from the API server. After that, it
	// fences nothing.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=300
	APISilentSeconds int32 `json:"apiSilentSeconds,omitempty"`
}

// IncidentRetention says which closed incidents are kept. Open incidents are always kept, as are incidents that the
// fence budget still counts.
type IncidentRetention struct {
	// PerNode is how many closed incidents are kept for each node. The oldest are deleted first.
	// +kubebuilder:default=10
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=1000
	PerNode int32 `json:"perNode,omitempty"`
	// MaxAgeSeconds is how long a closed incident is kept after its status.lastObserved, regardless of perNode.
	// +kubebuilder:default=2592000
	// +kubebuilder:validation:Minimum=3600
	// +kubebuilder:validation:Maximum=315360000
	MaxAgeSeconds int32 `json:"maxAgeSeconds,omitempty"`
}

// Witness configures the witness agents, which run on every host if enabled.
// +kubebuilder:validation:XValidation:rule="self.gossipPort != self.port",message="gossipPort and port are both TCP ports of the host: they must differ"
type Witness struct {
	// Enabled runs a witness agent on every host.
	// +kubebuilder:default=false
	Enabled bool `json:"enabled,omitempty"`
	// GossipPort is the UDP and TCP port for gossip between agents.
	// +kubebuilder:default=7948
	// +kubebuilder:validation:Minimum=1024
	// +kubebuilder:validation:Maximum=65535
	GossipPort int32 `json:"gossipPort,omitempty"`
	// Port is the TCP port on which managers connect to agents.
	// +kubebuilder:default=7947
	// +kubebuilder:validation:Minimum=1024
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// RuntimeSocket is where agents look for the container runtime first. Its directory is mounted into their pods, as
	// are the socket directories of containerd, k3s, RKE2, CRI-O and k0s. Each agent uses the runtime that runs its own
	// pod.
	// +kubebuilder:default="/run/containerd/containerd.sock"
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:Pattern=`^(/[A-Za-z0-9_-][A-Za-z0-9._-]*){2,}$`
	RuntimeSocket string `json:"runtimeSocket,omitempty"`
	// KubeletUnit is the kubelet's systemd unit, such as kubelet.service. Setting it gives agents access to the system
	// D-Bus, so that they can restart the kubelet (onKubeletFailure.repair). Without it they restart nothing. If
	// another known unit runs the kubelet, the agent uses that unit. A unit that also runs the control plane is never
	// restarted.
	// +kubebuilder:validation:MaxLength=100
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9:_.@-]+\.service$`
	KubeletUnit string `json:"kubeletUnit,omitempty"`
	// AwaitKubeletLease makes every proof of a host's loss wait until a running kubelet would have renewed its lease.
	// With Kubernetes' defaults that is 11 s after the last renewal. By default, a proof waits only for the Lease of
	// the host's agent, which is faster. That requires an agent that could have renewed its Lease.
	// +kubebuilder:default=false
	AwaitKubeletLease bool `json:"awaitKubeletLease,omitempty"`
	// ResetConnections makes agents end TCP connections to the pods of a host that is proven lost. They do so for two
	// minutes after each pod's release. It gives agents the capabilities NET_ADMIN and NET_RAW.
	// +kubebuilder:default=true
	ResetConnections *bool `json:"resetConnections,omitempty"`
	// AnnounceShutdowns makes each agent announce its host's shutdown as soon as systemd-logind reports it. Holdfast
	// then waits for the reboot instead of fencing the host. It gives agents access to the system D-Bus.
	// +kubebuilder:default=true
	AnnounceShutdowns *bool `json:"announceShutdowns,omitempty"`
	// Watchdog makes agents arm a hardware watchdog on every host with a matching device. Without it no host fences
	// itself. It makes the agents privileged. You must then replace agents yourself, because stopping one may reset its
	// host.
	Watchdog *WitnessWatchdog `json:"watchdog,omitempty"`
}

// WitnessWatchdog is a hardware watchdog. It resets a host whose agent cannot write to the API server for too long.
// +kubebuilder:validation:XValidation:rule="self.device.matches('^/dev/watchdog[0-9]+$')",message="watchdog.device must be /dev/watchdogN with its number, as /dev/watchdog0: list those of a host with ls /sys/class/watchdog"
// +kubebuilder:validation:XValidation:rule="self.identities.all(i, i.matches('^[^, ]([^,]*[^, ])?$'))",message="watchdog.identities: one has a comma, or a space at an end: give each as cat /sys/class/watchdog/watchdog0/identity prints it"
// +kubebuilder:validation:XValidation:rule="self.identities.all(i, !['software', 'softdog', 'virtual', 'virtio', 'qemu', 'i6300esb', 'ib700', 'kvm', 'xen', 'hyper-v', 'hyperv', 'vmware', 'vbox', 'powervm', 'pseries', 'diag288', 'z/vm'].exists(v, i.lowerAscii().contains(v)))",message="watchdog.identities names software or a virtual machine's device, which is never armed: give those of hardware that you have seen reset a host"
type WitnessWatchdog struct {
	// Device is the watchdog's path on every host, such as /dev/watchdog0. A host does not fence itself if the device
	// is missing or is not listed in identities.
	// +kubebuilder:validation:MaxLength=32
	Device string `json:"device"`
	// Identities lists the allowed hardware, as shown in /sys/class/watchdog/watchdog0/identity. List only hardware
	// that you have seen reset a host.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=31
	Identities []string `json:"identities"`
	// ContactSeconds is how long an agent keeps feeding the watchdog after the API server last accepted its write. A
	// longer outage of the API server resets every host with an armed watchdog.
	// +kubebuilder:default=20
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=600
	ContactSeconds int32 `json:"contactSeconds,omitempty"`
	// TimeoutSeconds is the timeout of the device. When an agent is replaced, the new one must start within this time.
	// +kubebuilder:default=60
	// +kubebuilder:validation:Minimum=4
	// +kubebuilder:validation:Maximum=600
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// Resets reports whether agents reset connections to the pods of lost hosts. Enabled agents do so by default.
func (w Witness) Resets() bool {
	return w.Enabled && (w.ResetConnections == nil || *w.ResetConnections)
}

// Announces reports whether agents announce shutdowns of their hosts. Enabled agents do so by default.
func (w Witness) Announces() bool {
	return w.Enabled && (w.AnnounceShutdowns == nil || *w.AnnounceShutdowns)
}

// Providers says when Holdfast believes a cloud's controllers that a machine does not exist any more.
type Providers struct {
	// Trusted lists the providers whose report is a proof. Each is the part of a Node's spec.providerID before "://". An empty
	// list trusts none. The controllers of OpenStack, vSphere and Proxmox can report a running machine as gone.
	// +kubebuilder:default={aws,azure,gce,hcloud}
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:XValidation:rule="self.all(p, p.matches('^ *[A-Za-z][A-Za-z0-9+.-]*(:/*)? *$'))",message="providers.trusted takes the part of a provider ID before ://, such as aws: see kubectl get nodes -o custom-columns=ID:.spec.providerID"
	// +optional
	Trusted []string `json:"trusted"`
	// Accounts are the user names of the cloud controller manager and of Karpenter. Nobody else can report a machine as gone.
	// A service account is written as system:serviceaccount:NAMESPACE:NAME.
	// +kubebuilder:default={"system:serviceaccount:kube-system:node-controller","system:serviceaccount:kube-system:cloud-controller-manager","system:serviceaccount:kube-system:hcloud-cloud-controller-manager","system:serviceaccount:kube-system:karpenter"}
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=400
	// +kubebuilder:validation:XValidation:rule="self.all(a, a.matches('^ *[A-Za-z0-9][A-Za-z0-9:/@._+=-]* *$'))",message="providers.accounts takes one user name in each entry, such as system:serviceaccount:karpenter:karpenter"
	// +optional
	Accounts []string `json:"accounts"`
	// MinNodeAgeSeconds is how old a Node must be before a report counts. Clouds may not find an instance that they have
	// just launched.
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	MinNodeAgeSeconds int32 `json:"minNodeAgeSeconds,omitempty"`
}

// GuardConfigSpec has the settings of the whole cluster.
type GuardConfigSpec struct {
	// +kubebuilder:default={count: 2, windowSeconds: 3600}
	FenceBudget FenceBudget `json:"fenceBudget,omitempty,omitzero"`
	// +kubebuilder:default={staleHostsPercent: 50, apiSilentSeconds: 5}
	Blindness Blindness `json:"blindness,omitempty,omitzero"`
	// LeaseStaleSeconds replaces the duration of a kubelet's lease when Holdfast judges a host. The lease is late after
	// three eighths of it. Zero means the lease's own duration.
	// +kubebuilder:default=0
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=600
	LeaseStaleSeconds int32 `json:"leaseStaleSeconds,omitempty"`
	// +kubebuilder:default={perNode: 10, maxAgeSeconds: 2592000}
	IncidentRetention IncidentRetention `json:"incidentRetention,omitempty,omitzero"`
	// +kubebuilder:default={enabled: false, gossipPort: 7948, port: 7947, runtimeSocket: "/run/containerd/containerd.sock"}
	Witness Witness `json:"witness,omitempty,omitzero"`
	// +kubebuilder:default={}
	Providers *Providers `json:"providers,omitempty"`
}

// GuardConfigStatus says whether Holdfast's own protection works.
type GuardConfigStatus struct {
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// PolicyVersion is the version of the admission policies that were proven effective.
	PolicyVersion string `json:"policyVersion,omitempty"`
	// PoliciesProvenAt is when a test last showed that the admission policies refuse all forbidden requests.
	PoliciesProvenAt *metav1.Time `json:"policiesProvenAt,omitempty"`
	Leader           string       `json:"leader,omitempty"`
	LastObserved     *metav1.Time `json:"lastObserved,omitempty"`
	// BudgetUsed is how many hosts count against the fence budget, and how many it allows, as in "1/2".
	BudgetUsed string `json:"budgetUsed,omitempty"`
}

// GuardConfig has the settings of the whole cluster. There is only one, named "cluster".
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=gc,categories=holdfast
// +kubebuilder:validation:XValidation:rule="self.metadata.name == 'cluster'",message="there is one GuardConfig and its name is cluster"
// +kubebuilder:printcolumn:name="Policies",type=string,JSONPath=`.status.policyVersion`
// +kubebuilder:printcolumn:name="Proven",type=date,JSONPath=`.status.policiesProvenAt`
// +kubebuilder:printcolumn:name="Leader",type=string,JSONPath=`.status.leader`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Observed",type=date,JSONPath=`.status.lastObserved`
// +kubebuilder:printcolumn:name="Budget-Used",type=string,JSONPath=`.status.budgetUsed`
type GuardConfig struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// +kubebuilder:default={}
	Spec GuardConfigSpec `json:"spec,omitempty,omitzero"`
	// Status is written by the manager. Until then its observedGeneration is -1, so that Flux waits.
	// +kubebuilder:default={"observedGeneration":-1}
	Status GuardConfigStatus `json:"status,omitempty,omitzero"`
}

// GuardConfigList is a list of GuardConfig.
// +kubebuilder:object:root=true
type GuardConfigList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GuardConfig `json:"items"`
}
