// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Mode says how far Holdfast goes for an app when a node fails. To hold a pod means that the API server refuses to
// remove it, because it may still write. To fence a node means to power it off.
// +kubebuilder:validation:Enum=Enforce;Observe;Shadow;Paused
type Mode string

const (
	// ModeEnforce holds the pods of a failed node, fences the node if it is lost, and then lets the pods start
	// elsewhere.
	ModeEnforce Mode = "Enforce"
	// ModeObserve changes nothing and refuses nothing. Holdfast only records what mode Enforce would have done.
	ModeObserve Mode = "Observe"
	// ModeShadow holds the pods of a failed node until the node is back or its machine is gone. Holdfast only reports
	// what it would have fenced and moved. This is no dry run: the pods of a lost node stay down.
	ModeShadow Mode = "Shadow"
	// ModePaused holds the pods of a failed node until the mode is changed. Holdfast fences and moves nothing for the
	// app.
	ModePaused Mode = "Paused"
)

// WorkloadReference names the guarded workload, which is in the namespace of the GuardedStatefulApp. The workload is a
// StatefulSet, a Deployment, or the custom resource of an operator. For a custom resource, Holdfast guards the pods
// with PersistentVolumeClaims that the resource owns, directly or through other objects.
// +kubebuilder:validation:XValidation:rule="has(self.apiVersion) && self.apiVersion.contains('.') || !(self.kind.lowerAscii() in ['daemonset', 'replicaset', 'job', 'cronjob', 'pod', 'sts', 'deploy'])",message="kind must be StatefulSet, Deployment or the kind of an operator's resource: select other pods with podSelector"
// +kubebuilder:validation:XValidation:rule="!has(self.apiVersion) || self.apiVersion.contains('.') || self.apiVersion == 'apps/v1' && self.kind.lowerAscii() in ['statefulset', 'deployment']",message="apiVersion must be apps/v1 for a StatefulSet or a Deployment, or else that of the operator's resource: correct it, or leave it out"
type WorkloadReference struct {
	// APIVersion of the workload, such as postgresql.cnpg.io/v1. It may be left out. Holdfast compares only the API
	// group, not the version.
	// +kubebuilder:validation:MaxLength=317
	APIVersion string `json:"apiVersion,omitempty"`
	// Kind is StatefulSet, Deployment, or the kind of an operator's custom resource, such as Cluster.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind"`
	// Name of the workload.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// ProbeText is text that a probe sends or expects. A backslash begins an escape: \r, \n, \t, \\, or a byte such as
// \xFF.
// +kubebuilder:validation:MaxLength=256
// +kubebuilder:validation:XValidation:rule=`self.matches(r'^([^\\]|\\[rnt\\]|\\x[0-9A-Fa-f]{2})*$')`,message=`a backslash begins one of \r, \n, \t, \\ and \xFF: correct the escape, or write \\ for a backslash`
type ProbeText string

// TCPProbe passes when the port accepts a connection. With send or expect, it passes only when the server answers. Do
// not probe a database without expect: the kernel accepts connections even while the database is frozen.
type TCPProbe struct {
	// Port is a number or the name of a container port.
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= -2147483648 && self <= 2147483647",message="a port is a number from 1 to 65535 or the name of a container port: correct it"
	Port intstr.IntOrString `json:"port"`
	// Send is the text that the probe sends after it has connected, such as PING\r\n. The escapes are \r, \n, \t, \\
	// and a byte such as \xFF.
	Send ProbeText `json:"send,omitempty"`
	// Expect is the text that the answer must contain, with the same escapes as send. If only send is set, any answer
	// passes.
	Expect ProbeText `json:"expect,omitempty"`
	// TLS makes the probe connect with TLS. The certificate is not verified.
	TLS bool `json:"tls,omitempty"`
}

// HTTPProbe sends a GET request, and passes when the status of the answer is from 200 to 399.
type HTTPProbe struct {
	// Port is a number or the name of a container port.
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= -2147483648 && self <= 2147483647",message="a port is a number from 1 to 65535 or the name of a container port: correct it"
	Port intstr.IntOrString `json:"port"`
	// Path of the request.
	// +kubebuilder:default="/"
	// +kubebuilder:validation:MaxLength=1024
	// +kubebuilder:validation:Pattern=`^/`
	Path string `json:"path,omitempty"`
	// Scheme of the request. With HTTPS, the certificate is not verified.
	// +kubebuilder:default=HTTP
	// +kubebuilder:validation:Enum=HTTP;HTTPS
	Scheme string `json:"scheme,omitempty"`
	// HTTPHeaders are sent with the request, as by a probe of the kubelet.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	HTTPHeaders *[]HTTPHeader `json:"httpHeaders,omitempty"` // a pointer, so that HTTPProbe stays comparable
}

// HTTPHeader is a header of an HTTP probe's request.
type HTTPHeader struct {
	// Name of the header.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9]+$`
	Name string `json:"name"`
	// Value of the header.
	// +kubebuilder:validation:MaxLength=256
	// +kubebuilder:validation:Pattern=`^[^\x00-\x1f\x7f]*$`
	Value string `json:"value"`
}

// GRPCProbe passes when the gRPC health service (grpc.health.v1.Health/Check) answers SERVING.
type GRPCProbe struct {
	// Port is a number or the name of a container port.
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= -2147483648 && self <= 2147483647",message="a port is a number from 1 to 65535 or the name of a container port: correct it"
	Port intstr.IntOrString `json:"port"`
	// Service is the service name in the health check. If it is empty, the probe asks about the whole server.
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service,omitempty"`
}

// DatabaseProbe passes when a database answers in its own protocol that it is serving. The probe needs no credentials,
// and runs no query.
type DatabaseProbe struct {
	// Port is a number or the name of a container port.
	// +kubebuilder:validation:XValidation:rule="type(self) == string || self >= -2147483648 && self <= 2147483647",message="a port is a number from 1 to 65535 or the name of a container port: correct it"
	Port intstr.IntOrString `json:"port"`
	// TLS makes the probe connect with TLS. The certificate is not verified. PostgreSQL does not need this setting.
	TLS bool `json:"tls,omitempty"`
}

// Probe is a check that Holdfast sends to the pod's own IP address, so that it works while the kubelet is down. A probe
// has exactly one of tcpSocket, httpGet, grpc, postgresql, mysql, redis, mongodb, kafka and etcd.
// +kubebuilder:validation:XValidation:rule="[has(self.tcpSocket), has(self.httpGet), has(self.grpc), has(self.postgresql), has(self.mysql), has(self.redis), has(self.mongodb), has(self.kafka), has(self.etcd)].filter(x, x).size() == 1",message="a probe has exactly one of tcpSocket, httpGet, grpc, postgresql, mysql, redis, mongodb, kafka and etcd: remove the others"
// +kubebuilder:validation:XValidation:rule="self.timeoutSeconds <= self.periodSeconds",message="timeoutSeconds must not be longer than periodSeconds: lower timeoutSeconds or raise periodSeconds"
type Probe struct {
	// Name identifies the probe in messages. It is unique in the app.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// TCPSocket passes when the port accepts a connection or, with send or expect, when the server answers. Do not
	// probe a database without expect: the kernel accepts connections even while the database is frozen.
	TCPSocket *TCPProbe `json:"tcpSocket,omitempty"`
	// HTTPGet passes when the status of the answer is from 200 to 399.
	HTTPGet *HTTPProbe `json:"httpGet,omitempty"`
	// GRPC passes when the gRPC health service answers SERVING.
	GRPC *GRPCProbe `json:"grpc,omitempty"`
	// PostgreSQL asks a PostgreSQL server whether it is serving, without credentials.
	PostgreSQL *DatabaseProbe `json:"postgresql,omitempty"`
	// MySQL asks a MySQL or MariaDB server whether it is serving, without credentials.
	MySQL *DatabaseProbe `json:"mysql,omitempty"`
	// Redis asks a Redis or Valkey server whether it is serving, without credentials.
	Redis *DatabaseProbe `json:"redis,omitempty"`
	// MongoDB asks a MongoDB server whether it is serving, without credentials.
	MongoDB *DatabaseProbe `json:"mongodb,omitempty"`
	// Kafka asks a Kafka broker whether it is serving, without credentials.
	Kafka *DatabaseProbe `json:"kafka,omitempty"`
	// Etcd asks an etcd member whether it is serving, without credentials.
	Etcd *DatabaseProbe `json:"etcd,omitempty"`
	// PeriodSeconds is the time between two checks. It may be at most half of onHostLoss.confirmAfterSeconds.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=300
	PeriodSeconds int32 `json:"periodSeconds,omitempty"`
	// TimeoutSeconds is how long a check waits for its answer. It must not be longer than periodSeconds.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=60
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// SuccessThreshold is how many checks in a row must succeed before the probe counts as passing.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10
	SuccessThreshold int32 `json:"successThreshold,omitempty"`
	// FailureThreshold is how many checks in a row must fail before the probe counts as failing.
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

// Readiness says whether a pod that its kubelet reports as ready may be restarted because it does not answer Holdfast.
// +kubebuilder:validation:Enum=Use;Ignore
type Readiness string

// The values of Readiness.
const (
	// ReadinessUse does not restart such a pod, because only Holdfast may be unable to reach it.
	ReadinessUse Readiness = "Use"
	// ReadinessIgnore restarts such a pod all the same.
	ReadinessIgnore Readiness = "Ignore"
)

// Health says how Holdfast checks that the application is serving.
type Health struct {
	// StartupSeconds is how long Holdfast ignores failing probes after the pod, or a container in it, has started.
	// +kubebuilder:default=120
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	StartupSeconds int32 `json:"startupSeconds,omitempty"`
	// Probes are the checks that Holdfast sends to each pod. If there are none, Holdfast derives a probe from each pod,
	// and shows it in status.members[].derivedProbe.
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	Probes []Probe `json:"probes,omitempty"`
	// Readiness matters when a pod does not answer Holdfast although its kubelet reports it as ready. With Use,
	// onApplicationFailure does not restart such a pod. With Ignore, it does. Set Ignore if the pod's readiness probe
	// says nothing about the application.
	// +kubebuilder:default=Use
	Readiness Readiness `json:"readiness,omitempty"`
}

// Limit bounds how often Holdfast restarts and moves the pods of an app, within a sliding time window.
type Limit struct {
	// Count is how many restarts may begin within the window. As many moves may begin in addition.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Count int32 `json:"count,omitempty"`
	// WindowSeconds is the length of the sliding window.
	// +kubebuilder:default=3600
	// +kubebuilder:validation:Minimum=60
	// +kubebuilder:validation:Maximum=604800
	WindowSeconds int32 `json:"windowSeconds,omitempty"`
}

// Values of OnApplicationFailure.WhenPodCannotEnd.
const (
	// PodCannotEndWait reports the pod, and leaves its node alone.
	PodCannotEndWait = "Wait"
	// PodCannotEndFence powers the node off, and moves its pods once the node is proven off.
	PodCannotEndFence = "Fence"
)

// OnApplicationFailure says what Holdfast does when the application fails while its node's kubelet works.
type OnApplicationFailure struct {
	// Action says what Holdfast does with a pod that no longer answers its probes. None leaves the pod alone. Restart
	// evicts the pod, so that its controller starts a new one. Migrate restarts the pod first, and moves it to another
	// node if it hangs again, or at once if its node seems at fault. Moving needs Kubernetes 1.36.
	// +kubebuilder:default=None
	// +kubebuilder:validation:Enum=None;Restart;Migrate
	Action string `json:"action,omitempty"`
	// AfterSeconds is how long a pod must have failed before Holdfast restarts or moves it.
	// +kubebuilder:default=60
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=86400
	AfterSeconds int32 `json:"afterSeconds,omitempty"`
	// Limit bounds how often Holdfast restarts and moves the app's pods.
	// +kubebuilder:default={count: 1, windowSeconds: 3600}
	Limit Limit `json:"limit,omitempty,omitzero"`
	// WhenPodCannotEnd applies when a pod outlasts its grace period or its volume stays mounted, as happens when the
	// path to the storage hangs. Wait only reports the pod. Fence powers the node off, provided that all apps on the
	// node say Fence.
	// +kubebuilder:default=Wait
	// +kubebuilder:validation:Enum=Wait;Fence
	WhenPodCannotEnd string `json:"whenPodCannotEnd,omitempty"`
}

// WhenNotServing says what Holdfast does with a node that is alive while no guarded application on it is serving.
// +kubebuilder:validation:Enum=Hold;Fence
type WhenNotServing string

const (
	// NotServingHold keeps the pods held, and waits for the node to be repaired.
	NotServingHold WhenNotServing = "Hold"
	// NotServingFence powers the node off, and moves its pods once the node is proven off.
	NotServingFence WhenNotServing = "Fence"
)

const (
	// TrafficKeep keeps the pod in its Services while the application passes its probes.
	TrafficKeep = "Keep"
	// TrafficFollow lets Kubernetes take the pod out of its Services.
	TrafficFollow = "Follow"
)

const (
	// RepairNone never restarts a kubelet.
	RepairNone = "None"
	// RepairRestartKubelet allows the node's witness agent to restart the kubelet if that would help.
	RepairRestartKubelet = "RestartKubelet"
)

// OnKubeletFailure says what Holdfast does when the kubelet is down on a node that is alive. The pods are held in any
// case.
type OnKubeletFailure struct {
	// Traffic says whether a pod stays in its Services while its kubelet is down. Keep keeps the pod there while it
	// passes its probes, and for at most 5 minutes while no manager runs. A pod with a role, such as a primary, has
	// stricter rules. Follow lets Kubernetes take the pod out.
	// +kubebuilder:default=Keep
	// +kubebuilder:validation:Enum=Keep;Follow
	Traffic string `json:"traffic,omitempty"`
	// Repair set to RestartKubelet allows the node's witness agent to restart a kubelet whose Lease has expired, at
	// most once in ten minutes. The GuardConfig must set witness.kubeletUnit, and the witness agent must reach the
	// API server, and the container runtime unless that unit starts it. One app on the node with this setting is enough.
	// +kubebuilder:default=None
	// +kubebuilder:validation:Enum=None;RestartKubelet
	Repair string `json:"repair,omitempty"`
	// WhenNotServing applies when the kubelet or the container runtime is down, and no app on the node has served for
	// onHostLoss.confirmAfterSeconds. Hold keeps the pods held. Fence powers the node off and moves the pods, provided
	// that all apps on the node say Fence.
	// +kubebuilder:default=Hold
	WhenNotServing WhenNotServing `json:"whenNotServing,omitempty"`
	// AllowEvictionAfterSeconds is how long the kubelet may be down before a drain may evict a pod that still serves.
	// The controller that owns the machine, such as Karpenter, can then replace the machine. The pod goes on serving,
	// and moves only once the machine is gone. If the field is unset or 0, such a pod is never evicted.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2592000
	AllowEvictionAfterSeconds int32 `json:"allowEvictionAfterSeconds,omitempty"`
}

// OnIsolation says what Holdfast does with a node that is alive but cut off, for example one that renews its Lease
// while the manager reaches neither its kubelet nor its applications.
type OnIsolation struct {
	// WhenNotServing applies when no app on the isolated node has served for onHostLoss.confirmAfterSeconds. Hold keeps
	// the pods held. Fence powers the node off and moves the pods, provided that all apps on the node say Fence.
	// +kubebuilder:default=Hold
	WhenNotServing WhenNotServing `json:"whenNotServing,omitempty"`
}

// ProofStrength ranks the proofs that a node can no longer write. From weakest to strongest they are Detached,
// Attested, SelfFenced, PowerOff and Gone.
// +kubebuilder:validation:Enum=Detached;Attested;SelfFenced;PowerOff;Gone
type ProofStrength string

const (
	// ProofDetached means that the CSI drivers have confirmed that the guarded volumes are detached. The node may still
	// run.
	ProofDetached ProofStrength = "Detached"
	// ProofAttested means that a person has confirmed the loss with a HostAttestation, and no evidence contradicts it.
	ProofAttested ProofStrength = "Attested"
	// ProofSelfFenced means that the node had an armed hardware watchdog, which must have reset the node by now.
	ProofSelfFenced ProofStrength = "SelfFenced"
	// ProofPowerOff means that the node's fence device accepted an Off command and then read Off. A HostAttestation
	// with confirmsOff can stand in for that reading.
	ProofPowerOff ProofStrength = "PowerOff"
	// ProofGone means that the machine no longer exists, according to its provider or to a HostAttestation with
	// machineRemoved.
	ProofGone ProofStrength = "Gone"
)

// MinimumProof is the weakest proof of a node's loss after which Holdfast lets the node's pods start elsewhere. Each
// value also accepts all stronger proofs.
// +kubebuilder:validation:Enum=PowerOff;SelfFenced;Attested;Detached
type MinimumProof string

const (
	// MinimumProofPowerOff requires that a fence device has powered the node off, or that the machine is gone.
	MinimumProofPowerOff MinimumProof = "PowerOff"
	// MinimumProofSelfFenced also accepts that the node's hardware watchdog must have reset it.
	MinimumProofSelfFenced MinimumProof = "SelfFenced"
	// MinimumProofAttested also accepts the watchdog, and a manual confirmation by a HostAttestation.
	MinimumProofAttested MinimumProof = "Attested"
	// MinimumProofDetached also accepts the watchdog, a HostAttestation, and volumes that are detached from a node that
	// may still run.
	MinimumProofDetached MinimumProof = "Detached"
)

// TakeRestorePoint makes Holdfast take a VolumeSnapshot of each volume of a pod on a lost node, before the next pod
// starts.
type TakeRestorePoint struct {
	// Keep is how many snapshots that are ready to use Holdfast keeps of each claim. It deletes its older snapshots.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=10
	Keep int32 `json:"keep,omitempty"`
	// WithinSeconds is how long the next pod waits for the snapshots. After that time the pod starts without them.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=300
	WithinSeconds int32 `json:"withinSeconds,omitempty"`
	// VolumeSnapshotClassName is the class of the snapshots. If it is unset, the default class of the volume's CSI
	// driver is used.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')",message="volumeSnapshotClassName must be the name of a VolumeSnapshotClass: kubectl get volumesnapshotclasses lists them. Leave it out for the default class"
	VolumeSnapshotClassName string `json:"volumeSnapshotClassName,omitempty"`
}

// OnHostLoss says what Holdfast does with a node that shows no sign of life.
type OnHostLoss struct {
	// Action set to FenceAndMigrate powers the node off, and lets the pods start elsewhere once the node is proven off.
	// Hold powers nothing off, and keeps the pods held until the node is back.
	// +kubebuilder:default=FenceAndMigrate
	// +kubebuilder:validation:Enum=FenceAndMigrate;Hold
	Action string `json:"action,omitempty"`
	// ConfirmAfterSeconds is how long a node whose power is on must show no sign of life before Holdfast powers it off.
	// It must be at least twice the periodSeconds of every probe. Other apps on the node and the FencingProfile can
	// make the wait longer.
	// +kubebuilder:default=15
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	ConfirmAfterSeconds int32 `json:"confirmAfterSeconds,omitempty"`
	// Approval set to Manual makes Holdfast wait for a person's approval (kubectl guard approve) before it powers off a
	// node that may still run. With Automatic, Holdfast does not ask.
	// +kubebuilder:default=Automatic
	// +kubebuilder:validation:Enum=Automatic;Manual
	Approval string `json:"approval,omitempty"`
	// MinimumProof is the weakest proof of the loss after which the app's pods may start elsewhere. PowerOff needs a
	// fence device, or a machine that is gone. SelfFenced also accepts a hardware watchdog, Attested also a
	// HostAttestation, and Detached also detached volumes. If the node has a FencingProfile, that must accept the proof
	// too.
	// +kubebuilder:default=PowerOff
	MinimumProof MinimumProof `json:"minimumProof,omitempty"`
	// RestorePoint makes Holdfast take a VolumeSnapshot of each volume of a lost pod before the next pod starts. If it
	// is unset, no snapshot is taken. An empty object turns it on with the defaults.
	RestorePoint *TakeRestorePoint `json:"restorePoint,omitempty"`
}

// RecycleAfter is an event after which Holdfast recycles connections. Rollouts and restarts are no such events.
// +kubebuilder:validation:Enum=Failover;ScaleOut;HostReturn
type RecycleAfter string

const (
	// RecycleAfterFailover means that a pod which replaces one of a lost node has become ready.
	RecycleAfterFailover RecycleAfter = "Failover"
	// RecycleAfterScaleOut means that more pods are ready than before.
	RecycleAfterScaleOut RecycleAfter = "ScaleOut"
	// RecycleAfterHostReturn means that a pod has become ready on a node from which an incident had moved a pod of the
	// app.
	RecycleAfterHostReturn RecycleAfter = "HostReturn"
)

// Recycle ends some client connections to the older pods, so that clients reconnect and new pods get load too. A
// connection may be reset in the middle of a request.
type Recycle struct {
	// After lists the events that each start one round of recycling.
	// +listType=set
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=3
	After []RecycleAfter `json:"after"`
	// Ports are the pod ports that clients connect to, each a number or the name of a container port. Connections to
	// other ports, and connections between the app's pods, stay open.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +kubebuilder:validation:XValidation:rule="self.all(p, type(p) == string ? p != '' : p > 0 && p < 65536)",message="a port is a number from 1 to 65535 or the name of a container port: correct it, or take it out"
	Ports []intstr.IntOrString `json:"ports"`
	// PerSecond is how many connections are ended in a second, on all nodes together.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	PerSecond int32 `json:"perSecond,omitempty"`
	// MaxPercent is the share of the connections that one round may end. They are counted when the round begins.
	// +kubebuilder:default=50
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MaxPercent int32 `json:"maxPercent,omitempty"`
}

// Connections says how Holdfast treats client connections to the app's running pods.
type Connections struct {
	// Recycle ends some long-lived connections, so that new pods get load. A connection may be reset in the middle of a
	// request. If the field is unset, none is ended. It needs witness agents with witness.resetConnections in the
	// GuardConfig.
	Recycle *Recycle `json:"recycle,omitempty"`
}

const (
	// DisruptionBudgetNone leaves PodDisruptionBudgets to the user.
	DisruptionBudgetNone = "None"
	// DisruptionBudgetManaged makes Holdfast maintain a PodDisruptionBudget.
	DisruptionBudgetManaged = "Managed"
)

// Objectives are the app's goals for availability.
type Objectives struct {
	// RecoverWithinSeconds is the longest time that recovery from a lost node should take. It makes nothing faster: the
	// finding RecoveryTooSlow reports a forecast that exceeds it. It must be longer than
	// onHostLoss.confirmAfterSeconds, and not shorter than health.startupSeconds.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	RecoverWithinSeconds *int32 `json:"recoverWithinSeconds,omitempty"`
	// DisruptionBudget set to Managed makes Holdfast maintain a PodDisruptionBudget that allows one eviction at a time,
	// unless another budget covers the pods. Managed needs a StatefulSet or a Deployment. With None, Holdfast creates
	// no budget.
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
	// WorkloadRef names the guarded workload in the same namespace: a StatefulSet, a Deployment, or the custom resource
	// of an operator. Set either workloadRef or podSelector. The field is immutable.
	WorkloadRef *WorkloadReference `json:"workloadRef,omitempty"`
	// PodSelector selects the guarded pods by their labels, for pods that have no common owner. Pods without a
	// PersistentVolumeClaim are left out. Set either workloadRef or podSelector. The field is immutable.
	PodSelector *metav1.LabelSelector `json:"podSelector,omitempty"`
	// ExcludeClaims names PersistentVolumeClaims of the workload that are not guarded, such as a share that other
	// workloads write to. A name that ends in * matches all names with that prefix. Only that form excludes the claims
	// of a StatefulSet's template. The list cannot grow during an incident.
	// +listType=set
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9][-a-z0-9.]*\*?$`
	ExcludeClaims []string `json:"excludeClaims,omitempty"`
	// Mode says how far Holdfast goes when a node fails. Enforce holds the pods (the API server refuses to remove
	// them), powers off a lost node, and then lets the pods start elsewhere. Observe changes nothing, and records what
	// Enforce would have done. Shadow holds the pods until the node is back or its machine is gone. Paused holds them
	// until the mode is changed.
	// +kubebuilder:default=Enforce
	Mode Mode `json:"mode,omitempty"`
	// Health says how Holdfast checks that the application is serving.
	// +kubebuilder:default={readiness: Use}
	Health Health `json:"health,omitempty,omitzero"`
	// OnApplicationFailure says what Holdfast does when the application fails while its node's kubelet works.
	// +kubebuilder:default={action: None}
	OnApplicationFailure OnApplicationFailure `json:"onApplicationFailure,omitempty,omitzero"`
	// OnKubeletFailure says what Holdfast does when the kubelet is down on a node that is alive.
	// +kubebuilder:default={traffic: Keep}
	OnKubeletFailure OnKubeletFailure `json:"onKubeletFailure,omitempty,omitzero"`
	// OnIsolation says what Holdfast does with a node that is alive but cut off, such as one that renews its Lease
	// while the manager cannot reach it.
	// +kubebuilder:default={whenNotServing: Hold}
	OnIsolation OnIsolation `json:"onIsolation,omitempty,omitzero"`
	// OnHostLoss says what Holdfast does with a node that shows no sign of life.
	// +kubebuilder:default={action: FenceAndMigrate}
	OnHostLoss OnHostLoss `json:"onHostLoss,omitempty,omitzero"`
	// Connections says how Holdfast treats client connections to the app's running pods.
	Connections Connections `json:"connections,omitempty,omitzero"`
	// Objectives are the app's goals for availability.
	Objectives *Objectives `json:"objectives,omitempty"`
}

// EvidenceRecord is one observation on which a verdict is based.
type EvidenceRecord struct {
	// Source is what was observed, such as Node, Lease, KubeletPort, Application, Power or Cluster.
	Source string `json:"source"`
	// Reading is the observation as text, such as "passes its probes".
	Reading string `json:"reading"`
	// Rank is the sign of life that the source gives. From weakest to strongest: None, Refused (a connection), Kernel,
	// Userspace, Writer (the application).
	Rank string `json:"rank,omitempty"`
	// ObservedAt is the time of the observation. No decision depends on this field.
	ObservedAt metav1.Time `json:"observedAt"`
}

// HeldTraffic says whether a held pod gets traffic from its Services.
type HeldTraffic string

const (
	// TrafficReceives means that the pod is in its Services.
	TrafficReceives HeldTraffic = "Receives"
	// TrafficNone means that the pod is out of its Services, and is not known to be serving.
	TrafficNone HeldTraffic = "None"
	// TrafficWithheld means that the pod is out of its Services although it passes its probes.
	TrafficWithheld HeldTraffic = "Withheld"
	// TrafficDeposed means that the pod is out of its Services because another pod has taken its role, such as primary.
	TrafficDeposed HeldTraffic = "Deposed"
)

// Member is one pod of the app.
type Member struct {
	// Pod is the name of the pod.
	Pod string `json:"pod"`
	// PodUID is the UID of the pod.
	PodUID string `json:"podUID"`
	// Host is the pod's node.
	Host string `json:"host,omitempty"`
	// Healthy is True if the pod passes its probes, False if it fails them, and Unknown while they have no result.
	Healthy string `json:"healthy"`
	// Warning quotes the pod's newest Event of that type, while the pod is late after a failover.
	Warning string `json:"warning,omitempty"`
	// Answer is the worst of the probes' latest answers, with the server's own code, such as "Recovering 57P03".
	// Silence shows only once the pod fails its probes.
	Answer string `json:"answer,omitempty"`
	// DerivedProbe describes the probe that Holdfast has derived from the pod, if no probe of the app applies to it.
	DerivedProbe string `json:"derivedProbe,omitempty"`
	// AnsweredStart is the time of the pod's last container start, if the application has answered since then.
	AnsweredStart *metav1.Time `json:"answeredStart,omitempty"`
	// Held is the name of the HostIncident that holds the pod. It is empty if the pod is not held.
	Held string `json:"held,omitempty"`
	// Claims are the names of the pod's PersistentVolumeClaims.
	// +listType=set
	Claims []string `json:"claims,omitempty"`
	// Verdict is what Holdfast concludes about the pod and its node, such as Healthy, AppDown or KubeletDown.
	Verdict string `json:"verdict,omitempty"`
	// Traffic says whether a held pod is in its Services. Receives means that it is. None means that it is not. Deposed
	// means that another pod has taken its role. Withheld means that it gets no traffic although it passes its probes.
	Traffic HeldTraffic `json:"traffic,omitempty"`
	// IfHostDies says what would become of the pod if its node died now, and its fence devices still answered.
	IfHostDies *Forecast `json:"ifHostDies,omitempty"`
	// IfHostGoesDark says what would become of the pod if its node died together with its BMC or hypervisor.
	IfHostGoesDark *Forecast `json:"ifHostGoesDark,omitempty"`
}

// AppRepair is one restart or move of a pod under spec.onApplicationFailure. Holdfast records it before it evicts the
// pod.
type AppRepair struct {
	// Number counts the repairs of this app.
	Number int64 `json:"number"`
	// Action is Restart, or Migrate for a move to another node.
	// +kubebuilder:validation:Enum=Restart;Migrate
	Action string `json:"action"`
	// State is Intended (the eviction is due), Evicted, Verified (the application answers again), Failed (it does not)
	// or Withdrawn (the pod was not evicted).
	// +kubebuilder:validation:Enum=Intended;Evicted;Verified;Failed;Withdrawn
	State string `json:"state"`
	// Pod is the name of the evicted pod.
	Pod string `json:"pod"`
	// PodUID is the UID of the evicted pod.
	PodUID string `json:"podUID"`
	// Host is the node on which the evicted pod ran.
	Host string `json:"host"`
	// Claims are the names of the pod's PersistentVolumeClaims.
	// +listType=set
	Claims []string `json:"claims,omitempty"`
	// Pods is how many pods the app had when the repair began.
	Pods int32 `json:"pods,omitempty"`
	// HostFault is the evidence that the node caused the failure. It is empty if the pod was evicted only because it
	// did not answer.
	HostFault string `json:"hostFault,omitempty"`
	// By names the leader that began the repair.
	By string `json:"by"`
	// Message says how the repair ended.
	Message string `json:"message,omitempty"`
	// BeganAt is when the repair began.
	BeganAt metav1.Time `json:"beganAt"`
	// EndedAt is when the repair ended.
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
}

// KilledPod is a pod with a container that was killed at the end of its grace period.
type KilledPod struct {
	// Pod is the name of the pod.
	Pod string `json:"pod"`
	// Container is the name of the killed container.
	Container string `json:"container"`
	// GraceSeconds is the grace period that was too short.
	GraceSeconds int64 `json:"graceSeconds"`
	// At is when the container was killed.
	At metav1.Time `json:"at"`
}

// RecycleRound is one round in which witness agents end client connections.
type RecycleRound struct {
	// Number counts the rounds of this app. A new leader never continues a round of its predecessor.
	Number int64 `json:"number"`
	// After is the event that started the round.
	After RecycleAfter `json:"after"`
	// Pods are the new pods that the event added.
	// +listType=atomic
	Pods []string `json:"pods,omitempty"`
	// By names the leader that began the round.
	By string `json:"by"`
	// BeganAt is when the round began.
	BeganAt metav1.Time `json:"beganAt"`
	// EndedAt is when the round ended. It is absent while the round runs.
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
	// Because says why the round ended.
	Because string `json:"because,omitempty"`
	// Hosts is how many witness agents searched for connections.
	Hosts int32 `json:"hosts,omitempty"`
	// Found is how many connections the witness agents found.
	Found int32 `json:"found,omitempty"`
	// Limit is how many connections the round may end.
	Limit int32 `json:"limit,omitempty"`
	// Ended is how many connections the witness agents began to end.
	Ended int32 `json:"ended,omitempty"`
}

// ConnectionsStatus is the record of connection recycling. It ensures that no event is handled twice, even by a new
// leader.
type ConnectionsStatus struct {
	// Known lists the UIDs of the pods that no longer count as new.
	// +listType=set
	Known []string `json:"known,omitempty"`
	// Size is the number of pods when all were last ready.
	Size int32 `json:"size,omitempty"`
	// Away lists the nodes from which incidents have moved pods of the app. A node leaves the list when it runs such a
	// pod again.
	// +listType=set
	Away []string `json:"away,omitempty"`
	// Waits says what the next round waits for. It is set only while new pods call for a round.
	Waits string `json:"waits,omitempty"`
	// Round is the most recent round.
	Round *RecycleRound `json:"round,omitempty"`
}

// RestorePoint is a VolumeSnapshot that Holdfast took after the loss of a node, before the next pod could write.
type RestorePoint struct {
	// Claim is the name of the PersistentVolumeClaim.
	Claim string `json:"claim"`
	// VolumeSnapshot is the name of the snapshot.
	VolumeSnapshot string `json:"volumeSnapshot"`
	// Incident is the HostIncident in which the snapshot was taken. It is empty if no record of that is left.
	Incident string `json:"incident"`
	// At is when the storage cut the snapshot. If missed is set, it is when Holdfast asked for the snapshot.
	At metav1.Time `json:"at"`
	// Missed is set if the snapshot came too late, and says why. Such a snapshot may contain writes of the next pod.
	Missed string `json:"missed,omitempty"`
	// ReadyToUse is true once a volume can be restored from the snapshot. Only then does the snapshot replace an older
	// one.
	ReadyToUse bool `json:"readyToUse,omitempty"`
}

// Finding is a weakness in the app's setup that would make a failure worse.
type Finding struct {
	// Reason is the name of the finding, such as ReadinessProbeMissing.
	Reason string `json:"reason"`
	// Message describes the weakness and its remedy.
	Message string `json:"message"`
	// Fix is a kubectl command that applies the remedy. It is empty if no single command does, or if a tool such as
	// Helm manages the object.
	Fix string `json:"fix,omitempty"`
	// BlocksPods is true if, under guard, a rollout or the next pod would wait until somebody applies the remedy.
	BlocksPods bool `json:"blocksPods,omitempty"`
}

// WithFix returns the message, and the command if there is one.
func (f Finding) WithFix() string {
	if f.Fix == "" {
		return f.Message
	}
	return f.Message + "; to change that, run: " + f.Fix
}

// Owner is a custom resource that stands between the resource of workloadRef and its pods.
type Owner struct {
	// APIVersion of the custom resource.
	APIVersion string `json:"apiVersion"`
	// Kind of the custom resource.
	Kind string `json:"kind"`
	// Name of the custom resource.
	Name string `json:"name"`
}

// GuardedStatefulAppStatus says whether the app is protected and healthy, which of its pods are held, and why.
type GuardedStatefulAppStatus struct {
	// ObservedGeneration is the generation of the spec that this status describes.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Conditions say whether the app is accepted, protected, healthy and held. Ready sums them up.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	// Workload is the guarded workload as "kind/name", or "pods" for a podSelector.
	Workload string `json:"workload,omitempty"`
	// Owners are the custom resources between the resource of workloadRef and its pods.
	// +listType=atomic
	Owners []Owner `json:"owners,omitempty"`
	// Healthy counts the pods that pass their probes, as "passing/total".
	Healthy string `json:"healthy,omitempty"`
	// UsuallyServing is how many pods were Ready and did not fail their probes when all pods last ran. After a failover, the app
	// has recovered when as many do so again. A pod that fails on a healthy node stops counting after five minutes.
	UsuallyServing int32 `json:"usuallyServing,omitempty"`
	// DownSince is since when fewer pods than that have served, or none. It is absent for an app that serves, or has never served.
	DownSince *metav1.MicroTime `json:"downSince,omitempty"`
	// Verdict is what Holdfast concludes about the node of the app's open incident. Without an incident it is Healthy,
	// AppDown, or Unknown if no pod has passed its probes since it started.
	Verdict string `json:"verdict,omitempty"`
	// Host is the node that the verdict is about.
	Host string `json:"host,omitempty"`
	// Since is when the verdict of the open incident began.
	Since *metav1.Time `json:"since,omitempty"`
	// Reason names the rule that gave the verdict of the open incident.
	Reason string `json:"reason,omitempty"`
	// Proof is the open incident's proof that the node can no longer write, such as "PowerOff by ipmi".
	Proof string `json:"proof,omitempty"`
	// Incident is the name of the open HostIncident that concerns the app.
	Incident string `json:"incident,omitempty"`
	// Evidence lists the observations on which the verdict is based, except the probes of other apps. The HostIncident has all.
	// +listType=atomic
	Evidence []EvidenceRecord `json:"evidence,omitempty"`
	// Members lists the app's pods, except those that wait as copies.
	// +listType=map
	// +listMapKey=pod
	Members []Member `json:"members,omitempty"`
	// HeldVolumes lists the volumes that are held although their pods have ended, because they may still be mounted.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=256
	HeldVolumes []HeldVolume `json:"heldVolumes,omitempty"`
	// IfHostDies says what would become of the app if one of its nodes died now. It is the worst forecast of its pods.
	// In mode Observe it says what would happen in mode Enforce.
	IfHostDies *Forecast `json:"ifHostDies,omitempty"`
	// IfHostGoesDark is the same for a node that dies together with its BMC or hypervisor, as after a pulled power cord.
	// The outcome is Moves or StaysHeld, because such a node does not boot again by itself.
	IfHostGoesDark *Forecast `json:"ifHostGoesDark,omitempty"`
	// Findings lists weaknesses that would make a failure worse, each with its remedy. The condition PostureClean is
	// False while there are any.
	// +listType=atomic
	Findings []Finding `json:"findings,omitempty"`
	// Repairs lists the restarts and moves within onApplicationFailure.limit.windowSeconds. It ensures that no failure
	// is handled twice, even by a new leader.
	// +listType=map
	// +listMapKey=number
	Repairs []AppRepair `json:"repairs,omitempty"`
	// Killed is the last pod whose grace period was too short. The finding GracePeriodUsedUp reports it until the grace
	// period is changed.
	Killed *KilledPod `json:"killed,omitempty"`
	// Connections is the state of connection recycling. It is present while spec.connections.recycle is set.
	Connections *ConnectionsStatus `json:"connections,omitempty"`
	// RestorePoints lists the snapshots that exist, the newest of each claim first. A claim has at most
	// onHostLoss.restorePoint.keep that are ready to use. Newer ones that are not ready, or came too late, are listed
	// in addition.
	// +listType=atomic
	RestorePoints []RestorePoint `json:"restorePoints,omitempty"`
	// ObservedBy names the leader that wrote this status.
	ObservedBy string `json:"observedBy,omitempty"`
	// LastObserved is when this status last changed. An old time is normal: the GuardConfig shows whether a leader is
	// running.
	LastObserved *metav1.Time `json:"lastObserved,omitempty"`
}

// GuardedStatefulApp protects the volumes of one workload from a second writer. When a node fails, Holdfast holds the
// workload's pods on it: the API server refuses to remove them until it is proven that they have stopped. The name of a
// GuardedStatefulApp has at most 63 characters.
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
// +kubebuilder:printcolumn:name="Message",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,priority=1
type GuardedStatefulApp struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec says which workload is guarded, and how Holdfast reacts to failures.
	Spec GuardedStatefulAppSpec `json:"spec"`
	// Status says whether the app is protected and healthy, and which pods are held. Until the manager has written it,
	// observedGeneration is -1, so that tools such as Flux wait.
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
