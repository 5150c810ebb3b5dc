// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package evidence holds everything Holdfast knows of one host at one moment, as plain values.
//
// A source that could not be read is Unread, which is never taken for a negative answer. Every sign of life carries the
// instant before which it cannot have happened. So it can be ordered against a reading of Off.
package evidence

import (
	"time"
)

// Instant is a moment on the observer's own monotonic clock, counted from the observer's start. Instants of two
// observers (two leaders, or one before and after a restart) cannot be compared. No stored time is ever converted into
// one.
type Instant time.Duration

// Sub returns the time from u to i.
func (i Instant) Sub(u Instant) time.Duration { return time.Duration(i - u) }

// Rank orders signs of life, weakest first. On a frozen machine the kernel still answers.
type Rank uint8

const (
	// RankNone: no sign of life.
	RankNone Rank = iota
	// RankRefused: a connection was refused, by the host's kernel or by a firewall in front of it.
	RankRefused
	// RankKernel: the host's kernel accepted a connection.
	RankKernel
	// RankUserspace: a process on the host acted (lease renewed, TLS answered).
	RankUserspace
	// RankWriter: the application answered.
	RankWriter
)

// String returns the name used in status.
func (r Rank) String() string {
	return [...]string{"None", "Refused", "Kernel", "Userspace", "Writer"}[r]
}

// Snapshot is everything known about one host at one moment. The verdict and the plan read nothing else.
type Snapshot struct {
	// At is when the snapshot was complete.
	At Instant
	// Asked says what was gathered. Without all of it, nothing is switched off, detached, tainted or released.
	Asked Asked
	// Host is the host and boot that the snapshot is about: those of the open incident, or else those of the Node now.
	Host Host
	// Node, Lease, Port, Apps and Power were read in this order. A reading of Power may be older than the rest: its own
	// field At says when it began.
	Node  Node
	Lease Lease
	Port  Port
	// Apps holds one reading per guarded pod on the host. A pod that is no longer probed stays listed as unread, with
	// its last answer, while its object exists.
	Apps []App
	// Power holds one reading per fencing method in the host's profile, in order of level.
	Power []Power
	// NoMethodReason says why the host has no fencing method although a profile exists. It is empty otherwise.
	NoMethodReason string
	// Twins are read only for an open incident.
	Twins []Twin
	// Cluster says whether the observer can trust its own observations.
	Cluster Cluster
	// AgentReports holds the agents' reports about the host. It is the zero value without agents.
	AgentReports AgentReports
	// AgentLease is the Lease of the host's own agent.
	AgentLease AgentLease
	// Listed is true when the open incidents, the host's pods and its attachments were all listed live for this
	// snapshot. While it is false, the absence of a writer, an attachment or an incident proves nothing.
	Listed bool
	// Writers are the pods on the host that name a guarded claim.
	Writers []Writer
	// Attachments are the volumes of guarded claims that the API still shows attached to the host.
	Attachments []Attachment
	// LeftAlone has those of both kinds that the verdict and the plan do not count. The permit does.
	LeftAlone LeftAlone
	// OtherVolumes are the volumes that are attached to the host or used on it, and that no app guards. Their Driver is empty
	// unless detaching takes them from the host. They are read only if a method has no device.
	OtherVolumes []Volume
	// OtherMounts says which pods use those volumes, and is read together with them.
	OtherMounts []Mount
	// UncutPods are those of these pods, as "namespace/name", that Holdfast's taint would evict, and that have a volume from which no
	// attachment keeps another host.
	UncutPods []string
	// BoundPods are read together with Writers, while an incident is open.
	BoundPods []BoundPod
	// Successors are guarded pods of the incident's apps on other hosts.
	Successors []Successor
	// Services has an entry for each app of the open incident.
	Services []Service
	// SuccessorObstacle says what keeps a successor from serving, such as the scheduler's message. It is empty if
	// nothing is known.
	SuccessorObstacle string
	// Stuck is the pod or volume that the host's kubelet has failed for longest to get rid of.
	Stuck Stuck
	// Journal is the record in the open incident. It is empty if no incident is open.
	Journal Journal
	// Writes are those of the host's actions that are under way or have failed.
	Writes []Write
	// WriteLag is MaxLag if the API server is slow, or has been during the open incident, and otherwise zero.
	WriteLag time.Duration
	// Repairs says when kubelets were restarted, by the journals of all hosts.
	Repairs Repairs
	// Maintenance is the announced maintenance of the host.
	Maintenance Maintenance
	// Addresses are the IP addresses that the pods in the journal did not share.
	Addresses []Address
	LiveOnly
}

// LiveOnly has what only a live look at an open incident reads. While the incident rests, a peek repeats it as a whole. So a
// field belongs here if a live look fills it, and a peek does not read it anew.
type LiveOnly struct {
	// Attestations are the HostAttestations for this host, read after the Node.
	Attestations []Attestation
	// Machine says who owns the machine, and whether its provider reports it as gone.
	Machine Machine
	// RestorePoints are the snapshots that apps want of the claims of their pods on the host, and those in the journal.
	RestorePoints []RestorePoint
	// Storage says what the storage may wait for after the loss of the host.
	Storage  Storage
	Longhorn Longhorn
}

// Stuck is a guarded pod that has outlasted its grace period, or a guarded volume that stays mounted after its pod has
// ended. The zero value means that there is none.
type Stuck struct {
	// What describes it in a sentence. For is how long this observer has seen it so while the kubelet reported.
	What string
	For  time.Duration
	// FailsElsewhere names a pod on another host that uses the same storage and has begun to fail at about the same time.
	// It is empty if there is none.
	FailsElsewhere string
}

// Address is an IP address that a pod of the incident did not share with others, and its present use.
type Address struct {
	IP string
	// Gone is true once the pod's object is known to be gone after proof. GoneFor is the time since then.
	Gone    bool
	GoneFor time.Duration
	// User names the pod that has the address now, in any phase and on any host. It is empty if no pod has it. Unread
	// is true if that is not known.
	User   string
	Unread bool
	// ResetStarted is true when the journal says that connections to the address are being reset, and ResetEnded when
	// it says that this has ended. Resetting is true while this process has the agents do it.
	ResetStarted, ResetEnded, Resetting bool
	// StopReason says why this process stopped the reset early. It is empty otherwise.
	StopReason string
}

// Host identifies a machine in one boot.
type Host struct {
	Node       string
	NodeUID    string
	BootID     string
	SystemUUID string
	// ProviderID is the machine's ID at its provider, such as aws:///eu-west-1a/i-0123. It is empty if the Node has none.
	ProviderID string
}

// Ready is the Node's Ready condition.
type Ready uint8

const (
	// ReadyUnread: the Node could not be read, or has no Ready condition.
	ReadyUnread Ready = iota
	// ReadyTrue and ReadyFalse are set by the kubelet itself, ReadyUnknown by the node lifecycle controller.
	ReadyTrue
	ReadyFalse
	ReadyUnknown
)

// String returns the status of the condition.
func (r Ready) String() string { return [...]string{"Unread", "True", "False", "Unknown"}[r] }

// Node is a live GET of the Node object.
type Node struct {
	// Read is false when the GET was not answered.
	Read bool
	// Missing is true when the API server answered that there is no such Node.
	Missing bool
	// At is when the answer had arrived. A reading counts as later if it began after At.
	At Instant

	UID        string
	BootID     string
	SystemUUID string
	Ready      Ready
	// ReadyReason is the condition's reason.
	ReadyReason string
	// RuntimeDown is true when the kubelet reports that its container runtime does not answer.
	RuntimeDown bool
	// ShuttingDown is true when the kubelet reports that its host shuts down.
	ShuttingDown bool
	// RebootPlanned is true while a tool that reboots hosts, such as kured, says that it is at work on this one.
	RebootPlanned bool
	// Cordoned is true while the Node accepts no new pods, as during and after a drain.
	Cordoned bool
	// FencedTaint is true while Holdfast's NoExecute taint is on the Node.
	FencedTaint bool
	// FencedTaintOutdated is true when Holdfast's taint is of an incident of another boot, whose journal was deleted.
	FencedTaintOutdated bool
	// FencedTaintSince is when this observer first saw the taint in a live read of this Node in this boot. Every live
	// read since then has shown it.
	FencedTaintSince Instant
	// OutOfService is true while the out-of-service taint is on the Node. ForeignOutOfService is true as well if
	// somebody else has set it.
	OutOfService, ForeignOutOfService bool
	// StatusSeen is true when this observer has seen the kubelet post a status (heartbeat) for the boot ID above.
	// StatusNotBefore is then the last instant at which the latest status had not yet been posted. Unlike a lease, a
	// status names its boot.
	StatusSeen      bool
	StatusNotBefore Instant
	// MachineSince is the instant since which every live read of this observer has shown the Node with this system
	// UUID.
	MachineSince Instant
	// ReadyUnchangedFor is for how long the live reads of this observer have shown this value of Ready.
	ReadyUnchangedFor time.Duration
}

// Exists reports whether the Node was read, and is there.
func (n *Node) Exists() bool { return n.Read && !n.Missing }

// NotReady reports whether the Node is known not to be Ready.
func (n *Node) NotReady() bool { return n.Ready == ReadyFalse || n.Ready == ReadyUnknown }

// OwnOutOfService reports whether the Node has an out-of-service taint that Holdfast has set.
func (n Node) OwnOutOfService() bool { return n.OutOfService && !n.ForeignOutOfService }

// Lease is the kubelet's lease, read live.
type Lease struct {
	// Read is false when the GET was not answered. Missing is true when there is no lease.
	Read    bool
	Missing bool
	At      Instant
	// Duration is the lease's own duration.
	Duration time.Duration
	// Lag is MaxLag while the API server is slow to write Leases. A kubelet's renewals are then that much further apart.
	Lag time.Duration
	// Age is how long this observer has seen the same renewal, by its own clock. The renewal is at least that old.
	Age time.Duration
	// Moved is true when this observer has seen the lease renewed at least once. NotBefore is then the last instant at
	// which the latest renewal had not yet happened.
	Moved     bool
	NotBefore Instant
	// SeenLateBy is how much earlier than its sighting the latest renewal happened, by the kubelet's own times for it and for the
	// ones before. Only [Snapshot.WasReachable] may use it, because a kubelet's clock is no proof of silence.
	SeenLateBy time.Duration
	// RenewedAt is the time of the latest renewal by the kubelet's clock. It is only for people.
	RenewedAt time.Time
	// StoredAt is when the API server has stored that renewal, by its own clock. It is zero if that is not known.
	StoredAt time.Time
	// BootSeen is when this observer saw the Node's present boot ID replace another. It is zero if it has not.
	BootSeen Instant
}

// RenewalSeen returns when this observer first saw the latest renewal. The renewal happened no later.
func (l Lease) RenewalSeen() Instant { return l.At - Instant(l.Age) }

// RenewedAfter reports whether the kubelet has reported so long after an instant that its host was healthy then.
func (l Lease) RenewedAfter(at Instant) bool { return l.Moved && l.RenewalSeen().Sub(at) >= reportLag }

// Serving says whether an application passes its own probes.
type Serving uint8

const (
	// ServingUnread: not probed yet, or still starting.
	ServingUnread Serving = iota
	// ServingYes: probes pass by their own thresholds.
	ServingYes
	// ServingNo: probes fail by their own thresholds.
	ServingNo
)

// String returns the status used for conditions.
func (s Serving) String() string { return [...]string{"Unknown", "True", "False"}[s] }

// App holds the results of the application probes of one guarded pod.
type App struct {
	// App is "namespace/name" of the GuardedStatefulApp.
	App    string
	Pod    string
	PodUID string
	// TCPOnly is true if the probe only opens a connection. A kernel accepts connections even for a process that is
	// frozen.
	TCPOnly bool
	Serving Serving
	// Answered and Asked count the probes of the latest round.
	Answered int
	Asked    int
	// UnexpectedAnswer is true when the latest failed probe got another answer than the expected one. Refused is true
	// when it was refused.
	UnexpectedAnswer, Refused bool
	// LastAnswer is when the latest answered probe was sent. HasAnswer is false if there was none.
	HasAnswer  bool
	LastAnswer Instant
	// LastUnexpectedAnswer is the same for unexpected answers, and LastRefusal for refusals.
	HasUnexpectedAnswer  bool
	LastUnexpectedAnswer Instant
	HasRefusal           bool
	LastRefusal          Instant
	// Passed decides whether failing probes count: they must have passed with their present settings. Replied decides
	// whether silence counts: any answer but a refusal is enough for that.
	Passed, Replied ProbeHistory
	Signs           FailureSigns
	// FailingFor is how long no probe has been answered. It is zero while one is.
	FailingFor time.Duration
	PodFacts
}

// PodFacts has what the cluster's objects say about a probed pod. It stays as it is when newer probes replace the rest of an [App].
type PodFacts struct {
	// Exclusive is false while another pod may answer instead: a pod with the same address or, on the host's network, a
	// pod that declares the same port. The answers are then not the application's.
	Exclusive bool
	// HostNetwork is true for a pod on its host's network. Every answer on its address then comes from that host.
	HostNetwork bool
	// EndpointReady is the pod's Ready condition in the API.
	EndpointReady bool
	// WasReady is true when the pod was Ready in its kubelet's last report. A pod that was not Ready may be so on
	// purpose, for example a standby member.
	WasReady bool
	// EndpointShouldBeReady is true while Ready is not True although everything that a kubelet derives it from is. The
	// node lifecycle controller then reset it, and the kubelet's status manager corrects it in its next round (10 s).
	EndpointShouldBeReady bool
	// Role is the label by which a Service selects this pod alone, such as that of a primary. RoleTakenBy names another
	// pod that has it too.
	Role, RoleTakenBy string
}

// Volume is one claim of a pod, or a volume in the pod's own spec that another host may reach too.
type Volume struct {
	Claim  string
	Driver string
	Handle string
	// Name is that of its PersistentVolume. OneHost is true if its access modes let only one host use it at a time.
	Name    string
	OneHost bool
	// Inline is true if the volume has no claim. Claim is then its name in the pod, and it has no driver.
	Inline bool
	// Unattached is true if it needs no attachment, and another host may reach it. It is true in doubt.
	Unattached bool
	// NeedsNoCut is true for a share that the pod only reads, or that no app guards. A proof need not cover it.
	NeedsNoCut bool
}

// Pin is the state of a pod's annotation pinned-by.
type Pin uint8

const (
	// PinNone: the pod does not have it.
	PinNone Pin = iota
	// PinStale: an earlier leader has written it, so it no longer counts.
	PinStale
	// PinOwn: this leader has written it.
	PinOwn
)

// PinOf returns the state of a pin that names by, or nobody if that is empty.
func PinOf(by, leader string) Pin {
	switch by {
	case "":
		return PinNone
	case leader:
		return PinOwn
	default:
		return PinStale
	}
}

// Writer is one pod on the host that names a guarded claim. Without a UID it is a volume that is still attached after
// its pods have ended.
type Writer struct {
	App       string
	Namespace string
	Name      string
	UID       string
	Volumes   []Volume
	// Priority is that of the pod's PriorityClass.
	Priority int32
	// Held is true when the hold's label and finalizer are on the pod. On a terminating pod, which accepts no new
	// finalizer, the label is enough.
	Held bool
	// HeldBy names the incident of the hold on the pod. It is empty without a hold. If it is not the open incident, the
	// journal of that incident was deleted.
	HeldBy string
	// Labelled is true if the pod has the label of an app or of a hold, by which the admission policies find it.
	Labelled bool
	// Terminating is true when the object has a deletionTimestamp.
	Terminating bool
	// Removed is true when a delete with grace period 0 was accepted, the hold's finalizer is off, and the phase is
	// Failed or Succeeded. Only finalizers of others then keep the object.
	Removed bool
	// Finished is true when the pod's own kubelet has reported that it has ended for good.
	Finished bool
	// StillMounted has the PersistentVolumes for one host that a finished pod names, and that its kubelet still lists as in use.
	StillMounted []string
	// Overridden is true if a person has put an override on the pod.
	Overridden bool
	// InService is true while the pod's Services send it traffic: it is Ready, and not terminating.
	InService bool
	// Pin says whether the pod has the mark that keeps the node controller from taking it out of its Services.
	Pin Pin
	// Addresses are the pod's own IP addresses. It has none on its host's network.
	Addresses []string
	// LooseClaim is a claim of the pod on a directory of whichever host the pod has. It is empty if there is none.
	LooseClaim string
	// NamesHost is true if the template of the pod's workload has this host in spec.nodeName.
	NamesHost bool
	// KeptOutByTaint is true if the pod does not tolerate Holdfast's taint, so that no kubelet starts it on a fenced Node.
	KeptOutByTaint bool
	// OfOperator is true if the pod is run by an operator, which may fail over only once the pod is terminating.
	OfOperator bool
	// Running is true if the pod's last status shows a running container.
	Running bool
	// EvictionDue is true if Kubernetes would have evicted the pod by now, because its Node is not Ready.
	EvictionDue bool
	// Expulsion is the first end of its toleration of somebody else's NoExecute taint.
	Expulsion Expulsion
	// Evictable is true if the open incident lets others evict the pod although it is held.
	Evictable bool
	Prospects
}

// Prospects says whether a successor can take a writer's place. Only a live look reads it, and a peek repeats it as a whole.
type Prospects struct {
	// FitsElsewhere says whether the pod's successor could run on another host, and NoOtherHost why not.
	FitsElsewhere Fact
	NoOtherHost   string
	// SuccessorRefusal says why the pod would probably get no successor: nobody would create one, or the API server would refuse it. It is
	// empty if nothing is foreseen. It may be wrong, so it only delays a fence, and rules out no method.
	SuccessorRefusal string
	// AttachedOnly is true if the storage is known to let only the attached host write to each of its volumes. It is read only
	// if the provider reports the machine as gone.
	AttachedOnly bool
}

// Expulsion is a NoExecute taint that a pod tolerates for a limited time, or not at all. The zero value means that there is none.
type Expulsion struct {
	// Taint is the taint's key.
	Taint string
	// In is the time until the toleration ends. It is negative afterwards.
	In time.Duration
}

// Over reports whether the toleration has ended.
func (e Expulsion) Over() bool { return e.Taint != "" && e.In <= 0 }

// TaintNotReady is the key of the taint that Kubernetes gives a Node whose kubelet reports that it is not Ready.
const TaintNotReady = "node.kubernetes.io/not-ready"

// Attachment is a VolumeAttachment of a guarded claim to the host.
type Attachment struct {
	Name   string
	Volume string
	// Claim is the claim that the volume is bound to, as "namespace/name". It may be empty.
	Claim string
	// Driver is the CSI driver that attaches the volume, and Handle its name for the volume.
	Driver, Handle string
	// OneHost is true if nothing is known that would let a host use the volume beside the attached one, or after its detach.
	// WhyMany says what does, and follows the volume's name.
	OneHost bool
	WhyMany string
	// App is the GuardedStatefulApp that guards the volume, as "namespace/name". It is empty if none does any more.
	App string
	// Attached is the status that the attacher reports. Ending is true once the object is deleted, and is kept only
	// until the volume is detached.
	Attached, Ending bool
	// DriverFinalizer is true while the object has the finalizer of the driver's attacher. Without it, deleting the object
	// does not reach the driver. OwnFinalizer is true while it has Holdfast's.
	DriverFinalizer, OwnFinalizer bool
	// Unmounted is true if the host's kubelet has reported that it no longer uses the volume.
	Unmounted bool
	// MountedFor is how long this observer has seen the volume left mounted.
	MountedFor time.Duration
	// Shared is true if the volume's access modes let several hosts use it at once.
	Shared bool
	// AttachedOnly is true if the storage is known to let only the attached host write.
	AttachedOnly bool
	// Held is true while the object has the label of a hold, which keeps Kubernetes from detaching the volume by force.
	// Exclusive is true as well if the API server refuses to attach the volume to another host.
	Held, Exclusive bool
	// Overridden is true if a person has put an override on the object.
	Overridden bool
	// DetachError is the driver's message if its last try to detach the volume has failed.
	DetachError string
}

// SameBoot reports whether the Node, as last read, is in the boot of the snapshot. It is true if the Node was not read
// or has no boot ID.
func (s *Snapshot) SameBoot() bool {
	if !s.Node.Exists() || s.Node.BootID == "" {
		return true
	}
	return s.Node.BootID == s.Host.BootID
}

// IsThisBoot reports whether a source names the boot that the snapshot is about.
func (s *Snapshot) IsThisBoot(bootID string) bool { return bootID != "" && bootID == s.Host.BootID }

// SameMachine reports whether the Node was read and still names the machine of the snapshot, by system UUID and by UID
// (invariant I4).
func (s *Snapshot) SameMachine() bool {
	return s.Node.Exists() && s.Node.SystemUUID == s.Host.SystemUUID && s.Node.UID == s.Host.NodeUID
}

// SameHost reports whether the Node was read and still names the machine of the snapshot (invariant I4). A recreated
// Node has another UID. It names the same machine if system UUID and boot ID are unchanged.
func (s *Snapshot) SameHost() bool {
	recreated := s.Node.Exists() && s.Node.SystemUUID == s.Host.SystemUUID && s.IsThisBoot(s.Node.BootID)
	return s.SameMachine() || recreated
}

// Unreported reports whether no kubelet has yet reported to the Node object, so that it names no machine.
func (s *Snapshot) Unreported() bool {
	return s.Node.Exists() && s.Node.SystemUUID == "" && s.Node.BootID == ""
}

// OtherMachine reports whether the Node names another machine than that of the snapshot.
func (s *Snapshot) OtherMachine() bool {
	return s.Node.Exists() && s.Node.SystemUUID != s.Host.SystemUUID && !s.Unreported()
}

// FenceStarted reports whether an Off command was recorded for the host, or proof of its loss.
func (s *Snapshot) FenceStarted() bool { return len(s.Journal.Attempts) > 0 || s.Journal.ProofRecorded }
