// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Mode says which actions Holdfast takes for an app. Enforce fences hosts and moves pods. Observe changes nothing, and
// records what Enforce would have done. Shadow holds the pods of a failed host, and does not move them. Paused holds them
// until the mode is changed.
// +kubebuilder:validation:Enum=Enforce;Observe;Shadow;Paused
type Mode string

const (
	// ModeEnforce holds, fences and migrates.
	ModeEnforce Mode = "Enforce"
	// ModeObserve refuses nothing and changes nothing. It records what ModeEnforce would have done.
	ModeObserve Mode = "Observe"
	// ModeShadow holds pods, and only reports what it would have fenced and moved.
	ModeShadow Mode = "Shadow"
	// ModePaused holds pods, and plans no action.
	ModePaused Mode = "Paused"
)

// WorkloadReference names the guarded workload in the namespace of the GuardedStatefulApp: a StatefulSet, a Deployment, or
// the custom resource of an operator. The pods of a custom resource are those with claims that it owns, directly or not.
// +kubebuilder:validation:XValidation:rule="has(self.apiVersion) && self.apiVersion.contains('.') || !(self.kind.lowerAscii() in ['daemonset', 'replicaset', 'job', 'cronjob', 'pod', 'sts', 'deploy'])",message="kind must be StatefulSet, Deployment or the kind of an operator's resource: select other pods with podSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.apiVersion) || self.apiVersion.contains('.') || self.apiVersion == 'apps/v1' && self.kind.lowerAscii() in ['statefulset', 'deployment']",message="apiVersion must be apps/v1 for a StatefulSet or a Deployment, or else that of the operator's resource: correct it, or leave it out"
type WorkloadReference struct {
	// APIVersion may be left out. Only its group is compared.
	// +kubebuilder:validation:MaxLength=317
	APIVersion string `json:"apiVersion,omitempty"`
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind"`
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// ProbeText is text that a probe sends or expects. A backslash begins an escape: \r, \n, \t, \\, or a byte such as
// \xFF.
// +kubebuilder:validation:MaxLength=256
// +kubebuilder:validation:XValidation:rule=`self.matches(r'^([^\\]|\\[rnt\\]|\\x[0-9A-Fa-f]{2})*$')`,message=`a backslash begins one of \r, \n, \t, \\ and \xFF: correct the escape, or write \\ for a backslash`
type ProbeText string

// TCPProbe succeeds when the port accepts a connection. With send or expect it succeeds when the answer comes.
type TCPProbe struct {
	// Port is a number or the name of a container port.
	Port intstr.IntOrString `json:"port"`
	// Send is sent first, for example PING\r\n.
	Send ProbeText `json:"send,omitempty"`
	// Expect has to be in the answer. Without it any answer will do.
	Expect ProbeText `json:"expect,omitempty"`
	// TLS makes the probe connect with TLS. The certificate is not verified.
	TLS bool `json:"tls,omitempty"`
}

// HTTPProbe succeeds on a status from 200 to 399.
type HTTPProbe struct {
	// Port is a number or the name of a container port.
	Port intstr.IntOrString `json:"port"`
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/`
	Path string `json:"path,omitempty"`
	// +kubebuilder:default=HTTP
	// +kubebuilder:validation:Enum=HTTP;HTTPS
	Scheme string `json:"scheme,omitempty"`
	// HTTPHeaders are sent with the request, as by a probe of the kubelet.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	HTTPHeaders *[]HTTPHeader `json:"httpHeaders,omitempty"` // a pointer, so that HTTPProbe stays comparable
}

// HTTPHeader is a header of a request.
type HTTPHeader struct {
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9]+$`
	Name string `json:"name"`
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[^\x00-\x1f\x7f]*$`
	Value string `json:"value"`
}

// GRPCProbe succeeds when grpc.health.v1.Health/Check answers SERVING.
type GRPCProbe struct {
	// Port is a number or the name of a container port.
	Port intstr.IntOrString `json:"port"`
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service,omitempty"`
}

// DatabaseProbe succeeds when a database answers in its own protocol that it serves. It needs no credentials.
type DatabaseProbe struct {
	// Port is a number or the name of a container port.
	Port intstr.IntOrString `json:"port"`
	// TLS makes the probe connect with TLS. The certificate is not verified. PostgreSQL does not need this setting.
	TLS bool `json:"tls,omitempty"`
}

// Probe checks the application directly. It connects only to the pod's own address.
// +kubebuilder:validation:XValidation:rule="[has(self.tcpSocket), has(self.httpGet), has(self.grpc), has(self.postgresql), has(self.mysql), has(self.redis), has(self.mongodb), has(self.kafka), has(self.etcd)].filter(x, x).size() == 1",message="a probe has exactly one of tcpSocket, httpGet, grpc, postgresql, mysql, redis, mongodb, kafka and etcd: remove the others"
// +kubebuilder:validation:XValidation:rule="self.timeoutSeconds <= self.periodSeconds",message="timeoutSeconds must not be longer than periodSeconds: lower timeoutSeconds or raise periodSeconds"
type Probe struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name       string         `json:"name"`
	TCPSocket  *TCPProbe      `json:"tcpSocket,omitempty"`
	HTTPGet    *HTTPProbe     `json:"httpGet,omitempty"`
	GRPC       *GRPCProbe     `json:"grpc,omitempty"`
	PostgreSQL *DatabaseProbe `json:"postgresql,omitempty"`
	// MySQL is for MariaDB too.
	MySQL *DatabaseProbe `json:"mysql,omitempty"`
	// Redis is for Valkey too.
	Redis   *DatabaseProbe `json:"redis,omitempty"`
	MongoDB *DatabaseProbe `json:"mongodb,omitempty"`
	Kafka   *DatabaseProbe `json:"kafka,omitempty"`
	Etcd    *DatabaseProbe `json:"etcd,omitempty"`
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=300
	PeriodSeconds int32 `json:"periodSeconds,omitempty"`
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=60
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10
	SuccessThreshold int32 `json:"successThreshold,omitempty"`
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=30
	FailureThreshold int32 `json:"failureThreshold,omitempty"`
}

// OnlyConnects reports whether the probe only opens a connection. A kernel accepts that for a hung process too.
func (p Probe) OnlyConnects() bool {
	return p.TCPSocket != nil && p.TCPSocket.Send == "" && p.TCPSocket.Expect == "" && !p.TCPSocket.TLS
}

// TargetPort returns the probed port, a number or the name of a container port.
func (p Probe) TargetPort() intstr.IntOrString {
	switch {
	case p.TCPSocket != nil:
		return p.TCPSocket.Port
	case p.HTTPGet != nil:
		return p.HTTPGet.Port
	case p.GRPC != nil:
		return p.GRPC.Port
	}
	if _, database := p.Database(); database != nil {
		return database.Port
	}
	return intstr.IntOrString{}
}

// Database returns the type and settings of a database probe. For other probes it returns nil.
func (p Probe) Database() (name string, probe *DatabaseProbe) {
	switch {
	case p.PostgreSQL != nil:
		return "postgresql", p.PostgreSQL
	case p.MySQL != nil:
		return "mysql", p.MySQL
	case p.Redis != nil:
		return "redis", p.Redis
	case p.MongoDB != nil:
		return "mongodb", p.MongoDB
	case p.Kafka != nil:
		return "kafka", p.Kafka
	case p.Etcd != nil:
		return "etcd", p.Etcd
	default:
		return "", nil
	}
}

// Readiness says whether the pod's readiness, as reported by its kubelet, is taken into account.
// +kubebuilder:validation:Enum=Use;Ignore
type Readiness string

// The values of Readiness.
const (
	ReadinessUse    Readiness = "Use"
	ReadinessIgnore Readiness = "Ignore"
)

// Health says how Holdfast checks that the application serves.
type Health struct {
	// StartupSeconds is how long failing probes do not count after a start of the pod or of one of its containers.
	// +kubebuilder:default=120
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	StartupSeconds int32 `json:"startupSeconds,omitempty"`
	// Probes may be left out. Holdfast then derives one from each pod, and shows it in status.members[].derivedProbe.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	Probes []Probe `json:"probes,omitempty"`
	// Readiness applies to a pod that its kubelet reports as ready, but that does not answer Holdfast. With Use, the
	// pod is not restarted. Set Ignore if the readiness probe says nothing about the application.
	// +kubebuilder:default=Use
	Readiness Readiness `json:"readiness,omitempty"`
}

// Limit bounds how often an action may be taken in a sliding window.
type Limit struct {
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Count int32 `json:"count,omitempty"`
	// +kubebuilder:default=3600
	// +kubebuilder:validation:Minimum=60
	// +kubebuilder:validation:Maximum=604800
	WindowSeconds int32 `json:"windowSeconds,omitempty"`
}

// Values of OnApplicationFailure.WhenPodCannotEnd.
const (
	// PodCannotEndWait reports the pod, and leaves its host alone.
	PodCannotEndWait = "Wait"
	// PodCannotEndFence switches the host off, and moves its pods after proof.
	PodCannotEndFence = "Fence"
)

// OnApplicationFailure says what to do when an application fails on a host whose kubelet reports.
type OnApplicationFailure struct {
	// +kubebuilder:default=None
	// +kubebuilder:validation:Enum=None;Restart;Migrate
	Action string `json:"action,omitempty"`
	// +kubebuilder:default=60
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=86400
	AfterSeconds int32 `json:"afterSeconds,omitempty"`
	// +kubebuilder:default={count: 1, windowSeconds: 3600}
	Limit Limit `json:"limit,omitempty,omitzero"`
	// WhenPodCannotEnd says what to do if a pod on the host outlasts its grace period, or leaves its volume mounted, as
	// happens when the path to the storage hangs. The host is fenced only if all apps on it say Fence.
	// +kubebuilder:default=Wait
	// +kubebuilder:validation:Enum=Wait;Fence
	WhenPodCannotEnd string `json:"whenPodCannotEnd,omitempty"`
}

// WhenNotServing says what to do with a host that is alive while its application does not serve.
// +kubebuilder:validation:Enum=Hold;Fence
type WhenNotServing string

const (
	// NotServingHold waits and alerts.
	NotServingHold WhenNotServing = "Hold"
	// NotServingFence switches the host off, and moves its pods after proof.
	NotServingFence WhenNotServing = "Fence"
)

const (
	// TrafficKeep keeps the endpoint while the application serves.
	TrafficKeep = "Keep"
	// TrafficFollow leaves the endpoint to Kubernetes.
	TrafficFollow = "Follow"
)

const (
	// RepairNone leaves a kubelet alone.
	RepairNone = "None"
	// RepairRestartKubelet allows the host's agent to restart the kubelet if that would help.
	RepairRestartKubelet = "RestartKubelet"
)

// OnKubeletFailure says what to do when the kubelet is down on a host that is alive.
type OnKubeletFailure struct {
	// Traffic says what happens to the pod's endpoint. Keep restores it while the application's probes pass. Follow
	// leaves it to Kubernetes.
	// +kubebuilder:default=Keep
	// +kubebuilder:validation:Enum=Keep;Follow
	Traffic string `json:"traffic,omitempty"`
	// Repair, if set to RestartKubelet, allows the host's agent to restart a kubelet whose lease has expired. The agent
	// must reach the container runtime and the API server. One app on the host with this setting is enough. A kubelet is
	// restarted at most once in ten minutes.
	// +kubebuilder:default=None
	// +kubebuilder:validation:Enum=None;RestartKubelet
	Repair string `json:"repair,omitempty"`
	// +kubebuilder:default=Hold
	WhenNotServing WhenNotServing `json:"whenNotServing,omitempty"`
	// AllowEvictionAfterSeconds is how long the kubelet may be down before a drain may evict the pod although it serves. The
	// controller that owns the machine can then replace it. The pod serves on, and moves only once the machine is gone.
	// By default a pod that serves is never evicted from such a host.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2592000
	AllowEvictionAfterSeconds int32 `json:"allowEvictionAfterSeconds,omitempty"`
}

// OnIsolation says what to do with a host that is alive but cannot be reached.
type OnIsolation struct {
	// +kubebuilder:default=Hold
	WhenNotServing WhenNotServing `json:"whenNotServing,omitempty"`
}

// ProofStrength ranks the proofs that a host can no longer write. From weakest to strongest they are Attested,
// SelfFenced, PowerOff and Gone.
// +kubebuilder:validation:Enum=Attested;SelfFenced;PowerOff;Gone
type ProofStrength string

const (
	// ProofAttested is a HostAttestation that no evidence contradicts.
	ProofAttested ProofStrength = "Attested"
	// ProofSelfFenced means that the host reported an armed hardware watchdog, which must have reset it by now.
	ProofSelfFenced ProofStrength = "SelfFenced"
	// ProofPowerOff means that the host's fence device accepted an Off command and then read Off. A person can confirm
	// the command instead (confirmsOff).
	ProofPowerOff ProofStrength = "PowerOff"
	// ProofGone means that the machine no longer exists, according to its provider or a person (machineRemoved).
	ProofGone ProofStrength = "Gone"
)

// MinimumProof is the weakest proof after which a host's pods may be released.
// +kubebuilder:validation:Enum=PowerOff;SelfFenced;Attested
type MinimumProof string

const (
	// MinimumProofPowerOff requires proof by a fence device.
	MinimumProofPowerOff MinimumProof = "PowerOff"
	// MinimumProofSelfFenced also accepts the host's watchdog if no device can prove the loss.
	MinimumProofSelfFenced MinimumProof = "SelfFenced"
	// MinimumProofAttested also accepts the watchdog and a HostAttestation.
	MinimumProofAttested MinimumProof = "Attested"
)

// TakeRestorePoint makes Holdfast take a VolumeSnapshot of each volume of a lost pod before the next pod starts.
type TakeRestorePoint struct {
	// Keep is how many snapshots of each claim are kept. Holdfast deletes its older ones.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10
	Keep int32 `json:"keep,omitempty"`
	// WithinSeconds is how long the next pod may wait for the snapshots. After that it starts without them.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=300
	WithinSeconds int32 `json:"withinSeconds,omitempty"`
	// VolumeSnapshotClassName may be left out if the volumes' driver has a default class.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="volumeSnapshotClassName must be the name of a VolumeSnapshotClass: kubectl get volumesnapshotclasses lists them. Leave it out for the default class"
	VolumeSnapshotClassName string `json:"volumeSnapshotClassName,omitempty"`
}

// OnHostLoss says what to do with a host that shows no sign of life.
type OnHostLoss struct {
	// +kubebuilder:default=FenceAndMigrate
	// +kubebuilder:validation:Enum=FenceAndMigrate;Hold
	Action string `json:"action,omitempty"`
	// ConfirmAfterSeconds is how long every source must be silent before a host whose power reads On is fenced.
	// +kubebuilder:default=15
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	ConfirmAfterSeconds int32 `json:"confirmAfterSeconds,omitempty"`
	// +kubebuilder:default=Automatic
	// +kubebuilder:validation:Enum=Automatic;Manual
	Approval string `json:"approval,omitempty"`
	// +kubebuilder:default=PowerOff
	MinimumProof MinimumProof `json:"minimumProof,omitempty"`
	// RestorePoint takes a snapshot of each volume of a lost pod before the next pod starts. It is off by default.
	RestorePoint *TakeRestorePoint `json:"restorePoint,omitempty"`
}

// RecycleAfter is an event after which connections are recycled.
// +kubebuilder:validation:Enum=Failover;ScaleOut;HostReturn
type RecycleAfter string

const (
	// RecycleAfterFailover: the replacement of a pod that an incident released is ready.
	RecycleAfterFailover RecycleAfter = "Failover"
	// RecycleAfterScaleOut: more pods are ready than before.
	RecycleAfterScaleOut RecycleAfter = "ScaleOut"
	// RecycleAfterHostReturn: a pod is ready on a host from which an incident had released one.
	RecycleAfterHostReturn RecycleAfter = "HostReturn"
)

// Recycle ends some client connections to the older pods, so that clients reconnect and new pods get load too.
type Recycle struct {
	// After lists the events that each start one round of recycling.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=3
	After []RecycleAfter `json:"after"`
	// Ports are the pod ports that clients connect to, each a number or the name of a container port. Connections to
	// other ports and between the app's pods stay open.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:XValidation:rule="self.all(p, type(p) == string ? p != '' : p > 0 && p < 65536)",message="a port is a number from 1 to 65535 or the name of a container port: correct it, or take it out"
	Ports []intstr.IntOrString `json:"ports"`
	// PerSecond is how many connections end in a second, on all hosts together.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	PerSecond int32 `json:"perSecond,omitempty"`
	// MaxPercent is the share of connections that a round may end, counted when the round begins.
	// +kubebuilder:default=50
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MaxPercent int32 `json:"maxPercent,omitempty"`
}

// Connections says how Holdfast treats client connections to the app's running pods.
type Connections struct {
	// Recycle ends some long-lived connections, so that new pods get load. It is off by default. It needs witness
	// agents with resetConnections (spec.witness of the GuardConfig).
	Recycle *Recycle `json:"recycle,omitempty"`
}

const (
	// DisruptionBudgetNone leaves PodDisruptionBudgets to the user.
	DisruptionBudgetNone = "None"
	// DisruptionBudgetManaged makes Holdfast maintain a PodDisruptionBudget.
	DisruptionBudgetManaged = "Managed"
)

// Objectives are the app's availability goals. Holdfast checks the other settings against them.
type Objectives struct {
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	RecoverWithinSeconds *int32 `json:"recoverWithinSeconds,omitempty"`
	// DisruptionBudget, if set to Managed, makes Holdfast maintain a PodDisruptionBudget that allows one eviction at a
	// time. Holdfast keeps none if another budget covers the pods.
	// +kubebuilder:default=None
	// +kubebuilder:validation:Enum=None;Managed
	DisruptionBudget string `json:"disruptionBudget,omitempty"`
}

// GuardedStatefulAppSpec says which workload is guarded, and how Holdfast reacts to failures.
// +kubebuilder:validation:XValidation:rule="has(self.workloadRef) != has(self.podSelector)",message="set exactly one of workloadRef and podSelector"
// +kubebuilder:validation:XValidation:rule="has(self.workloadRef) == has(oldSelf.workloadRef) && (!has(self.workloadRef) || self.workloadRef == oldSelf.workloadRef)",message="workloadRef is immutable: delete this GuardedStatefulApp and create another"
// +kubebuilder:validation:XValidation:rule="has(self.podSelector) == has(oldSelf.podSelector) && (!has(self.podSelector) || self.podSelector == oldSelf.podSelector)",message="podSelector is immutable: delete this GuardedStatefulApp and create another"
// +kubebuilder:validation:XValidation:rule="!has(self.health.probes) || self.health.probes.all(p, self.onHostLoss.confirmAfterSeconds >= 2 * p.periodSeconds)",message="onHostLoss.confirmAfterSeconds must be at least twice every health.probes[].periodSeconds: raise confirmAfterSeconds or lower periodSeconds"
// +kubebuilder:validation:XValidation:rule="!has(self.objectives) || !has(self.objectives.recoverWithinSeconds) || self.objectives.recoverWithinSeconds > self.onHostLoss.confirmAfterSeconds",message="objectives.recoverWithinSeconds must be longer than onHostLoss.confirmAfterSeconds: raise recoverWithinSeconds or lower confirmAfterSeconds"
// +kubebuilder:validation:XValidation:rule="!has(self.objectives) || !has(self.objectives.recoverWithinSeconds) || self.objectives.recoverWithinSeconds >= self.health.startupSeconds",message="objectives.recoverWithinSeconds must not be shorter than health.startupSeconds: raise recoverWithinSeconds or lower startupSeconds"
// +kubebuilder:validation:XValidation:rule="!has(self.objectives) || !has(self.objectives.disruptionBudget) || self.objectives.disruptionBudget != 'Managed' || has(self.workloadRef) && self.workloadRef.kind.lowerAscii() in ['statefulset', 'deployment'] && (!has(self.workloadRef.apiVersion) || self.workloadRef.apiVersion == 'apps/v1')",message="objectives.disruptionBudget Managed needs workloadRef: create a PodDisruptionBudget yourself for pods of podSelector or of an operator's resource"
type GuardedStatefulAppSpec struct {
	WorkloadRef *WorkloadReference `json:"workloadRef,omitempty"`
	// PodSelector selects the pods by their labels, instead of workloadRef. Pods without claims are left out.
	PodSelector *metav1.LabelSelector `json:"podSelector,omitempty"`
	// ExcludeClaims names claims of the workload that are not guarded, such as a share that other workloads write to. A
	// name that ends in * stands for all names that begin like it.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9][-a-z0-9.]*\*?$`
	ExcludeClaims []string `json:"excludeClaims,omitempty"`
	// +kubebuilder:default=Enforce
	Mode Mode `json:"mode,omitempty"`
	// +kubebuilder:default={readiness: Use}
	Health Health `json:"health,omitempty,omitzero"`
	// +kubebuilder:default={action: None}
	OnApplicationFailure OnApplicationFailure `json:"onApplicationFailure,omitempty,omitzero"`
	// +kubebuilder:default={traffic: Keep}
	OnKubeletFailure OnKubeletFailure `json:"onKubeletFailure,omitempty,omitzero"`
	// +kubebuilder:default={whenNotServing: Hold}
	OnIsolation OnIsolation `json:"onIsolation,omitempty,omitzero"`
	// +kubebuilder:default={action: FenceAndMigrate}
	OnHostLoss  OnHostLoss  `json:"onHostLoss,omitempty,omitzero"`
	Connections Connections `json:"connections,omitempty,omitzero"`
	Objectives  *Objectives `json:"objectives,omitempty"`
}

// EvidenceRecord is one observation on which a verdict is based, with its source and time.
type EvidenceRecord struct {
	// Source is the name of the source, for example Lease, KubeletPort, Application, Power, Cluster.
	Source string `json:"source"`
	// Reading is the finding in words, for example "stale for 14s".
	Reading string `json:"reading"`
	// Rank says which part of the host the reading shows to be alive: None, Kernel, Userspace or Writer.
	Rank string `json:"rank,omitempty"`
	// ObservedAt is the time of the reading. No decision depends on it.
	ObservedAt metav1.Time `json:"observedAt"`
}

// HeldTraffic says whether a held pod gets traffic from its Services.
type HeldTraffic string

const (
	// TrafficReceives means that the pod is in its Services.
	TrafficReceives HeldTraffic = "Receives"
	// TrafficNone means that the pod is out of its Services, and is not known to serve.
	TrafficNone HeldTraffic = "None"
	// TrafficWithheld means that the pod is out of its Services although it serves.
	TrafficWithheld HeldTraffic = "Withheld"
	// TrafficDeposed means that the pod is out of its Services because another pod has taken its role.
	TrafficDeposed HeldTraffic = "Deposed"
)

// Member is one pod of the app.
type Member struct {
	Pod    string `json:"pod"`
	PodUID string `json:"podUID"`
	Host   string `json:"host,omitempty"`
	// Healthy is True, False or Unknown.
	Healthy string `json:"healthy"`
	// Answer is the worst of the probes' latest answers, with the server's own code, for example "Recovering 57P03".
	Answer string `json:"answer,omitempty"`
	// DerivedProbe describes the probe that Holdfast has derived from the pod, if the app has none of its own.
	DerivedProbe string `json:"derivedProbe,omitempty"`
	// AnsweredStart is the last start of a container after which the application has answered.
	AnsweredStart *metav1.Time `json:"answeredStart,omitempty"`
	// Held is the name of the HostIncident that holds the pod. It is empty if the pod is not held.
	Held string `json:"held,omitempty"`
	// Claims are the names of the PersistentVolumeClaims that the pod names.
	// +listType=set
	Claims []string `json:"claims,omitempty"`
	// Verdict of the pod's host.
	Verdict string `json:"verdict,omitempty"`
	// Traffic says of a held pod whether it is in its Services: Receives, None, Deposed if another pod has taken its
	// role, or Withheld if it gets none although it answers its probes and was ready before.
	Traffic HeldTraffic `json:"traffic,omitempty"`
	// IfHostDies says what would become of the pod if its host died now.
	IfHostDies *Forecast `json:"ifHostDies,omitempty"`
}

// AppRepair is one restart or move of a pod whose application stopped answering. It is journalled before the pod is
// evicted.
type AppRepair struct {
	// Number counts the repairs of this app.
	Number int64 `json:"number"`
	// +kubebuilder:validation:Enum=Restart;Migrate
	Action string `json:"action"`
	// State is Intended, Evicted, Verified (the application answers again), Failed or Withdrawn (the pod was not
	// evicted).
	// +kubebuilder:validation:Enum=Intended;Evicted;Verified;Failed;Withdrawn
	State string `json:"state"`
	// Pod was evicted from Host.
	Pod    string `json:"pod"`
	PodUID string `json:"podUID"`
	Host   string `json:"host"`
	// Claims are the names of the PersistentVolumeClaims that the pod names.
	// +listType=set
	Claims []string `json:"claims,omitempty"`
	// Pods is how many pods the app had.
	Pods int32 `json:"pods,omitempty"`
	// HostFault is the evidence against the host for which the pod was evicted. It is empty if the pod was only silent.
	HostFault string `json:"hostFault,omitempty"`
	// By names the leader that began it, and Message says how it ended.
	By      string       `json:"by"`
	Message string       `json:"message,omitempty"`
	BeganAt metav1.Time  `json:"beganAt"`
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
}

// KilledPod is a pod that had not ended when its grace period was over.
type KilledPod struct {
	Pod          string      `json:"pod"`
	Container    string      `json:"container"`
	GraceSeconds int64       `json:"graceSeconds"`
	At           metav1.Time `json:"at"`
}

// RecycleRound is one round of recycling.
type RecycleRound struct {
	// Number counts the rounds of this app. A new leader never continues a round of its predecessor.
	Number int64 `json:"number"`
	// After is the event that started the round. Pods are the pods that the event added.
	After RecycleAfter `json:"after"`
	// +listType=atomic
	Pods []string `json:"pods,omitempty"`
	// By names the leader that began it.
	By      string      `json:"by"`
	BeganAt metav1.Time `json:"beganAt"`
	// EndedAt is when the round ended, and is absent while it runs. Because says why it ended.
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
	Because string       `json:"because,omitempty"`
	// Hosts is how many agents looked for connections. Found is how many connections they found, Limit how many they
	// may end, and Ended how many they began to end.
	Hosts int32 `json:"hosts,omitempty"`
	Found int32 `json:"found,omitempty"`
	Limit int32 `json:"limit,omitempty"`
	Ended int32 `json:"ended,omitempty"`
}

// ConnectionsStatus is the journal of recycling. It ensures that no event is handled twice, even by a new leader.
type ConnectionsStatus struct {
	// Known lists the UIDs of the pods that are not new. Size is the number of pods when all were ready.
	// +listType=set
	Known []string `json:"known,omitempty"`
	Size  int32    `json:"size,omitempty"`
	// Away lists the hosts from which incidents released pods of the app. A host is removed when it runs such a pod
	// again.
	// +listType=set
	Away []string `json:"away,omitempty"`
	// Waits says what the next round waits for. It is set only while new pods call for a round.
	Waits string `json:"waits,omitempty"`
	// Round is the most recent round.
	Round *RecycleRound `json:"round,omitempty"`
}

// RestorePoint is a VolumeSnapshot that was taken after the loss of a host, before the next pod could write.
type RestorePoint struct {
	Claim string `json:"claim"`
	// VolumeSnapshot is the name of the snapshot.
	VolumeSnapshot string `json:"volumeSnapshot"`
	// Incident is the HostIncident in which it was taken. It is empty if no record of that is left.
	Incident string `json:"incident"`
	// At is when the storage cut the snapshot.
	At metav1.Time `json:"at"`
	// Missed, if set, says why the snapshot is not a restore point. It came too late, and may have writes of the next
	// pod. The field at is then the time of the request.
	Missed string `json:"missed,omitempty"`
	// ReadyToUse is true once a volume can be restored from the snapshot. Only then does it replace an older one.
	ReadyToUse bool `json:"readyToUse,omitempty"`
}

// Finding is something that would make a failure worse.
type Finding struct {
	// Reason is a word in CamelCase, for example ReadinessProbeMissing.
	Reason  string `json:"reason"`
	Message string `json:"message"`
	// Fix is a kubectl command that repairs it, ready for a shell. It is empty if no single command does.
	Fix string `json:"fix,omitempty"`
}

// Owner is a custom resource that owns pods.
type Owner struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
}

// GuardedStatefulAppStatus says what is held, why, since when and on what evidence.
type GuardedStatefulAppStatus struct {
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Workload is the guarded workload as "kind/name", as shown by kubectl get.
	Workload string `json:"workload,omitempty"`
	// Owners are the custom resources through which the resource of workloadRef owns pods.
	// +listType=atomic
	Owners []Owner `json:"owners,omitempty"`
	// Healthy counts the pods that pass their probes, as "passing/total".
	Healthy string `json:"healthy,omitempty"`
	// Verdict, Host, Since, Reason and Proof are those of the member that needs most attention.
	Verdict string       `json:"verdict,omitempty"`
	Host    string       `json:"host,omitempty"`
	Since   *metav1.Time `json:"since,omitempty"`
	Reason  string       `json:"reason,omitempty"`
	Proof   string       `json:"proof,omitempty"`
	// Incident is the open HostIncident of that host.
	Incident string `json:"incident,omitempty"`
	// Evidence lists the observations on which the verdict is based.
	// +listType=atomic
	Evidence []EvidenceRecord `json:"evidence,omitempty"`
	// +listType=map
	// +listMapKey=pod
	Members []Member `json:"members,omitempty"`
	// IfHostDies is the worst of the members' forecasts. In mode Observe it says what would happen in mode Enforce.
	IfHostDies *Forecast `json:"ifHostDies,omitempty"`
	// Findings lists the problems that the condition PostureClean reports, each with its remedy.
	// +listType=atomic
	Findings []Finding `json:"findings,omitempty"`
	// Repairs lists the restarts and moves within onApplicationFailure.limit.windowSeconds. It ensures that no failure
	// is handled twice, even by a new leader.
	// +listType=map
	// +listMapKey=number
	Repairs []AppRepair `json:"repairs,omitempty"`
	// Killed is the last pod whose grace period was too short. A finding reports it until the grace period is changed.
	Killed *KilledPod `json:"killed,omitempty"`
	// Connections is the state of recycling. It is present while spec.connections.recycle is set.
	Connections *ConnectionsStatus `json:"connections,omitempty"`
	// RestorePoints lists the kept snapshots, the newest of each claim first. A claim has at most
	// onHostLoss.restorePoint.keep that are ready to use, plus newer ones that are not, or were missed.
	// +listType=atomic
	RestorePoints []RestorePoint `json:"restorePoints,omitempty"`
	// ObservedBy names the leader that wrote this status. LastObserved is when the status last changed. The GuardConfig
	// shows whether a leader is running.
	ObservedBy   string       `json:"observedBy,omitempty"`
	LastObserved *metav1.Time `json:"lastObserved,omitempty"`
}

// GuardedStatefulApp protects the volumes of one workload from a second writer. When a host fails, its pods are held
// until it is proven that they have stopped.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 63",message="metadata.name must not be longer than 63 characters: guarded pods carry it as a label"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.status) || !has(oldSelf.status.incident) || !has(self.spec.excludeClaims) || has(oldSelf.spec.excludeClaims) && self.spec.excludeClaims.all(c, c in oldSelf.spec.excludeClaims)",message="spec.excludeClaims cannot grow during an incident, because a held pod may still write to the claim: wait until the incident is over"
// +kubebuilder:resource:shortName=gsa,categories=holdfast
// +kubebuilder:printcolumn:name="Workload",type=string,JSONPath=`.status.workload`
// +kubebuilder:printcolumn:name="Mode",type=string,JSONPath=`.spec.mode`
// +kubebuilder:printcolumn:name="Protected",type=string,JSONPath=`.status.conditions[?(@.type=="Protected")].status`
// +kubebuilder:printcolumn:name="Healthy",type=string,JSONPath=`.status.healthy`
// +kubebuilder:printcolumn:name="Held",type=string,JSONPath=`.status.conditions[?(@.type=="Held")].status`
// +kubebuilder:printcolumn:name="Verdict",type=string,JSONPath=`.status.verdict`
// +kubebuilder:printcolumn:name="Host",type=string,JSONPath=`.status.host`
// +kubebuilder:printcolumn:name="Since",type=date,JSONPath=`.status.since`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="If-Host-Dies",type=string,JSONPath=`.status.ifHostDies.outcome`
// +kubebuilder:printcolumn:name="Proof",type=string,JSONPath=`.status.proof`,priority=1
// +kubebuilder:printcolumn:name="Fencing",type=string,JSONPath=`.status.conditions[?(@.type=="FencingReady")].status`,priority=1
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.reason`,priority=1
type GuardedStatefulApp struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec GuardedStatefulAppSpec `json:"spec"`
	// Status is written by the manager. Until then its observedGeneration is -1, so that Flux waits.
	// +kubebuilder:default={"observedGeneration":-1}
	Status GuardedStatefulAppStatus `json:"status,omitempty,omitzero"`
}

// GuardedStatefulAppList is a list of GuardedStatefulApp.
// +kubebuilder:object:root=true
type GuardedStatefulAppList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []GuardedStatefulApp `json:"items"`
}
