// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// HostIncidentSpec names the host and the boot that the incident is about.
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="spec of a HostIncident is immutable: it names one host in one boot"
type HostIncidentSpec struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	NodeName string `json:"nodeName"`
	// +kubebuilder:validation:MaxLength=64
	NodeUID string `json:"nodeUID"`
	// +kubebuilder:validation:MaxLength=64
	BootID string `json:"bootID"`
	// +kubebuilder:validation:MaxLength=64
	SystemUUID string `json:"systemUUID"`
	// ProviderID is the Node's spec.providerID when the incident was opened. It is empty if the Node had none.
	// +kubebuilder:validation:MaxLength=1024
	ProviderID string `json:"providerID,omitempty"`
	// Episode counts incidents of the same boot, from 1.
	// +kubebuilder:validation:Minimum=1
	Episode int32 `json:"episode"`
	// ObserveOnly is true for the record of a failure that concerns apps in mode Observe. Such an incident holds nothing
	// and has no effect. The host has an incident of its own for its other apps.
	ObserveOnly bool `json:"observeOnly,omitempty"`
}

// IncidentStep is the current step of an incident.
// +kubebuilder:validation:Enum=Suspected;Holding;Confirmed;Fencing;Releasing;Recovering;Resolved;Closed;Retired
type IncidentStep string

const (
	// StepSuspected: something is wrong, nothing is decided.
	StepSuspected IncidentStep = "Suspected"
	// StepHolding: the host is alive; its pods are held.
	StepHolding IncidentStep = "Holding"
	// StepConfirmed: the loss is confirmed; fencing comes next.
	StepConfirmed IncidentStep = "Confirmed"
	// StepFencing: an Off command is journalled; Holdfast waits for proof.
	StepFencing IncidentStep = "Fencing"
	// StepReleasing: the loss is proven; pods are deleted and volumes detached.
	StepReleasing IncidentStep = "Releasing"
	// StepRecovering: all pods are released; replacements start elsewhere.
	StepRecovering IncidentStep = "Recovering"
	// StepResolved: replacements serve; the host has not come back.
	StepResolved IncidentStep = "Resolved"
	// StepClosed: the incident has ended; the host is back.
	StepClosed IncidentStep = "Closed"
	// StepRetired: the incident has ended; the Node is deleted, or its machine is gone.
	StepRetired IncidentStep = "Retired"
)

// Over reports whether an incident at this step has ended.
func (s IncidentStep) Over() bool { return s == StepClosed || s == StepRetired }

// AttemptState is the state of one Off command. See docs/spec/fencing.md.
// +kubebuilder:validation:Enum=Intended;Accepted;Failed;Unclear;Settled;Superseded
type AttemptState string

const (
	// AttemptIntended: journalled; the device may or may not have been called.
	AttemptIntended AttemptState = "Intended"
	// AttemptAccepted: the device accepted the command; that is no proof yet.
	AttemptAccepted AttemptState = "Accepted"
	// AttemptFailed: the device refused, or was never reached.
	AttemptFailed AttemptState = "Failed"
	// AttemptUnclear: no answer came; the command may have worked.
	AttemptUnclear AttemptState = "Unclear"
	// AttemptSettled: an Accepted command was followed by a reading of Off.
	AttemptSettled AttemptState = "Settled"
	// AttemptSuperseded: the command had no effect, or it is unknown whether the device accepted it. A new attempt may
	// follow.
	AttemptSuperseded AttemptState = "Superseded"
)

// Attempt is one Off command, journalled before it is given.
type Attempt struct {
	// ID is unique in the incident.
	ID     string       `json:"id"`
	Method string       `json:"method"`
	Level  int32        `json:"level"`
	State  AttemptState `json:"state"`
	// Detach is true if the command detaches the guarded volumes, and leaves the host on.
	Detach bool `json:"detach,omitempty"`
	// Device is the address and port of the commanded device. Only readings of this device can settle the attempt.
	Device     string       `json:"device,omitempty"`
	IntendedAt metav1.Time  `json:"intendedAt"`
	AnsweredAt *metav1.Time `json:"answeredAt,omitempty"`
	SettledAt  *metav1.Time `json:"settledAt,omitempty"`
	// By names the leader that made the attempt.
	By string `json:"by,omitempty"`
	// CallSeconds is how long after intendedAt the command may still be sent to the device. A new leader waits this
	// long after it first sees the attempt.
	// +kubebuilder:validation:Minimum=1
	CallSeconds int32 `json:"callSeconds,omitempty"`
	// PowerBefore is what the device read just before the command.
	PowerBefore string `json:"powerBefore,omitempty"`
	// Message is the device's answer in words, without secrets.
	Message string `json:"message,omitempty"`
	// Because is why the host was commanded off.
	Because string `json:"because,omitempty"`
	// CleanedUp is true once the driver has removed what its command has left behind to keep the host off, such as
	// Metal3's annotation. CleanUpError says why it could not. Most drivers leave nothing.
	CleanedUp    bool   `json:"cleanedUp,omitempty"`
	CleanUpError string `json:"cleanUpError,omitempty"`
}

// RepairState is the state of one restart of a kubelet.
// +kubebuilder:validation:Enum=Intended;Withdrawn;Done;Failed;Unclear
type RepairState string

const (
	// RepairIntended: journalled; the agent may or may not have been asked.
	RepairIntended RepairState = "Intended"
	// RepairWithdrawn: a final check showed that the restart was no longer due; the agent was not asked.
	RepairWithdrawn RepairState = "Withdrawn"
	// RepairDone: the agent reports that the restart was ordered or has finished.
	RepairDone RepairState = "Done"
	// RepairFailed: nothing was restarted.
	RepairFailed RepairState = "Failed"
	// RepairUnclear: no answer came; it may have been restarted.
	RepairUnclear RepairState = "Unclear"
)

// Repair is one restart of the host's kubelet by its agent, journalled before it is asked for.
type Repair struct {
	// ID is unique in the incident.
	ID         string       `json:"id"`
	State      RepairState  `json:"state"`
	IntendedAt metav1.Time  `json:"intendedAt"`
	AnsweredAt *metav1.Time `json:"answeredAt,omitempty"`
	// By names the leader that made it.
	By string `json:"by,omitempty"`
	// Because is the reason for the restart. Message is the agent's answer.
	Because string `json:"because,omitempty"`
	Message string `json:"message,omitempty"`
}

// PowerBackState is the state of the command that switches a fenced host on again. See docs/spec/fencing.md.
// +kubebuilder:validation:Enum=Owed;Intended;Accepted;Failed;Unclear
type PowerBackState string

const (
	// PowerBackOwed: the host was on when Off was commanded. It may be switched on again after the release.
	PowerBackOwed PowerBackState = "Owed"
	// PowerBackIntended: the command is journalled; the device may or may not have been called.
	PowerBackIntended PowerBackState = "Intended"
	// PowerBackAccepted: the device took the command.
	PowerBackAccepted PowerBackState = "Accepted"
	// PowerBackFailed: the device refused, or was not reached.
	PowerBackFailed PowerBackState = "Failed"
	// PowerBackUnclear: no answer came; the command may have worked.
	PowerBackUnclear PowerBackState = "Unclear"
)

// PowerBack is the latest command that switches the host on again. It is journalled before it is sent. It is absent
// if Holdfast has not switched the host off while it had power.
type PowerBack struct {
	State PowerBackState `json:"state"`
	// Method that was commanded.
	Method     string       `json:"method,omitempty"`
	IntendedAt *metav1.Time `json:"intendedAt,omitempty"`
	AnsweredAt *metav1.Time `json:"answeredAt,omitempty"`
	// By names the leader that gave the command.
	By string `json:"by,omitempty"`
	// Message is the device's answer in words, without secrets, or why the device was not called.
	Message string `json:"message,omitempty"`
	// Commands counts the commands. They are repeated until the host has power.
	Commands int32 `json:"commands,omitempty"`
	// SeenOnAt is when the host's device read On again. No command follows after that.
	SeenOnAt *metav1.Time `json:"seenOnAt,omitempty"`
}

// ProofPart is what one method contributes to a proof.
type ProofPart struct {
	Method   string        `json:"method"`
	Strength ProofStrength `json:"strength"`
	// Covers is Host or a list of CSI drivers.
	// +listType=set
	Covers []string `json:"covers"`
	// Identity that the device reported, normalised.
	Identity  string `json:"identity"`
	AttemptID string `json:"attemptID"`
}

// Proof records why this boot of the host can no longer write.
type Proof struct {
	// Strength is that of the weakest part.
	Strength ProofStrength `json:"strength"`
	// Method names the methods of all parts, separated by commas.
	Method string `json:"method"`
	// Covers is what the parts cover together: Host or a list of CSI drivers.
	// +listType=set
	Covers []string `json:"covers"`
	BootID string   `json:"bootID"`
	// Identity and AttemptID are those of the first part.
	Identity      string      `json:"identity"`
	AttemptID     string      `json:"attemptID"`
	EstablishedAt metav1.Time `json:"establishedAt"`
	// Parts are the methods that together cover every volume of every pod that was on the host.
	// +listType=map
	// +listMapKey=method
	Parts []ProofPart `json:"parts,omitempty"`
}

// IncidentPod is one guarded pod of the host.
type IncidentPod struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	UID       string `json:"uid"`
	App       string `json:"app"`
	// Addresses are the pod's own IP addresses. A pod on the host network has none.
	// +listType=set
	// +kubebuilder:validation:MaxItems=8
	Addresses []string `json:"addresses,omitempty"`
	// ReleasedAt is set once the pod's object is deleted after the proof.
	ReleasedAt *metav1.Time `json:"releasedAt,omitempty"`
	// RecoveredAt is set once the pod's app serves elsewhere. From then on the incident does not concern that app.
	RecoveredAt *metav1.Time `json:"recoveredAt,omitempty"`
	// SavedSeconds is how long a pod in mode Observe did not serve, and would have served in mode Enforce.
	SavedSeconds int32 `json:"savedSeconds,omitempty"`
}

// EnforceAction is something that Holdfast would have done in mode Enforce.
type EnforceAction struct {
	At metav1.Time `json:"at"`
	// Action is Hold, KeepTraffic, StopTraffic, RestartKubelet, SwitchOff, Move or AskForHelp.
	Action string `json:"action"`
	// Target is a pod as "namespace/name", a fencing method, or the reason why help is needed.
	Target  string `json:"target,omitempty"`
	Because string `json:"because,omitempty"`
}

// Values of EnforceAction.Action.
const (
	WouldHold           = "Hold"
	WouldKeepTraffic    = "KeepTraffic"
	WouldStopTraffic    = "StopTraffic"
	WouldRestartKubelet = "RestartKubelet"
	WouldSwitchOff      = "SwitchOff"
	WouldMove           = "Move"
	WouldAskForHelp     = "AskForHelp"
)

// ConnectionReset tracks how the remaining hosts reset connections to one address of a released pod.
type ConnectionReset struct {
	Address string      `json:"address"`
	Since   metav1.Time `json:"since"`
	// EndedAt is when agents stopped resetting connections to the address. Ended is the reason.
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
	Ended   string       `json:"ended,omitempty"`
	// Hosts is how many hosts are asked to reset connections. Done is how many have done so at least once. Connections
	// is how many connections they found.
	Hosts       int32 `json:"hosts,omitempty"`
	Done        int32 `json:"done,omitempty"`
	Connections int32 `json:"connections,omitempty"`
}

// RestorePointState is the state of a claim's snapshot.
// +kubebuilder:validation:Enum=Asked;Taken;Missed
type RestorePointState string

const (
	// RestorePointAsked: the pod's release waits for the snapshot, for WithinSeconds at most.
	RestorePointAsked RestorePointState = "Asked"
	// RestorePointTaken: the storage cut the snapshot while no pod could write.
	RestorePointTaken RestorePointState = "Taken"
	// RestorePointMissed: the pod was released without it.
	RestorePointMissed RestorePointState = "Missed"
)

// IncidentRestorePoint is the snapshot of one claim of a lost pod.
type IncidentRestorePoint struct {
	Namespace string `json:"namespace"`
	Claim     string `json:"claim"`
	// App is the GuardedStatefulApp that asks for it.
	App string `json:"app"`
	// VolumeSnapshot is the name of the snapshot.
	VolumeSnapshot string            `json:"volumeSnapshot"`
	State          RestorePointState `json:"state"`
	AskedAt        metav1.Time       `json:"askedAt"`
	WithinSeconds  int32             `json:"withinSeconds"`
	// CutAt is when the storage cut the snapshot.
	CutAt *metav1.Time `json:"cutAt,omitempty"`
	// Message is the last error.
	Message string `json:"message,omitempty"`
}

// Phase records how long one step of the incident took.
type Phase struct {
	Name      string      `json:"name"`
	StartedAt metav1.Time `json:"startedAt"`
	// DurationMillis is measured on the leader's monotonic clock; -1 while the phase runs.
	DurationMillis int64 `json:"durationMillis"`
}

// RuleFinding is the result of one rule of docs/spec/verdicts.md.
type RuleFinding struct {
	Rule    string `json:"rule"`
	Says    string `json:"says"`
	Because string `json:"because"`
}

// DecidedSetting is one setting that applies to the host, with its source. If apps on the host differ, the most careful
// setting wins.
type DecidedSetting struct {
	Setting string `json:"setting"`
	Value   string `json:"value"`
	// By names the apps ("namespace/name") that ask for the value, or the FencingProfile that sets it as a floor.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	By []string `json:"by,omitempty"`
}

const (
	// JournalVersion is the version of a journal that uses no newer feature. A manager does not change a journal that
	// is newer than it knows: it keeps the pods held, and does nothing irreversible. Older journals are upgraded to
	// this version. The first release wrote version zero.
	JournalVersion = 1
	// JournalVersionLongCalls is the version of a journal with an Off command whose call may take longer than
	// JournalVersion allows. See Attempt.CallSeconds.
	JournalVersionLongCalls = 2
	// JournalVersionStorage is the version of a journal whose incident has acted on the storage: by detaching volumes as its
	// fence, or by a blocklist that has to be lifted.
	JournalVersionStorage = 3
	// JournalVersionNewest is the newest version that this code knows.
	JournalVersionNewest = JournalVersionStorage
)

// HostIncidentStatus is the journal of the incident: its evidence, verdict and actions.
type HostIncidentStatus struct {
	// JournalVersion is the version of the journal's format.
	JournalVersion int32 `json:"journalVersion,omitempty"`
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	Step       IncidentStep       `json:"step,omitempty"`
	Verdict    string             `json:"verdict,omitempty"`
	// Since is when the present verdict began.
	Since *metav1.Time `json:"since,omitempty"`
	// Doing says what Holdfast did last. Next says what it waits for.
	Doing string `json:"doing,omitempty"`
	Next  string `json:"next,omitempty"`
	// +listType=atomic
	Findings []RuleFinding `json:"findings,omitempty"`
	// +listType=atomic
	Evidence []EvidenceRecord `json:"evidence,omitempty"`
	// +listType=map
	// +listMapKey=id
	Attempts []Attempt `json:"attempts,omitempty"`
	// Repairs are restarts of the host's kubelet, the latest eight.
	// +listType=map
	// +listMapKey=id
	// +kubebuilder:validation:MaxItems=8
	Repairs []Repair `json:"repairs,omitempty"`
	Proof   *Proof   `json:"proof,omitempty"`
	// PowerBack records whether the host is switched on again after the release.
	PowerBack *PowerBack `json:"powerBack,omitempty"`
	// ShutdownAnnouncedAt is when Holdfast recorded that the host announced its shutdown. It is removed if the shutdown
	// is cancelled.
	ShutdownAnnouncedAt *metav1.Time `json:"shutdownAnnouncedAt,omitempty"`
	// Distrusted lists the methods that gave a wrong answer. They are not used again in this incident.
	// +listType=set
	Distrusted []string `json:"distrusted,omitempty"`
	// +listType=map
	// +listMapKey=uid
	Pods []IncidentPod `json:"pods,omitempty"`
	// Resets lists the addresses of released pods to which connections are or were reset.
	// +listType=map
	// +listMapKey=address
	// +kubebuilder:validation:MaxItems=128
	Resets []ConnectionReset `json:"resets,omitempty"`
	// RestorePoints are the snapshots that apps asked for between the proof and the release.
	// +listType=map
	// +listMapKey=namespace
	// +listMapKey=claim
	RestorePoints []IncidentRestorePoint `json:"restorePoints,omitempty"`
	// AfterProof records what was done so that the storage does not wait for the host.
	AfterProof *AfterProof `json:"afterProof,omitempty"`
	// InEnforce lists what Holdfast would have done in mode Enforce, and when. Only an incident with spec.observeOnly has it.
	// +listType=atomic
	InEnforce []EnforceAction `json:"inEnforce,omitempty"`
	// Apps is the number of guarded apps on the host, as shown by kubectl get.
	Apps int32 `json:"apps,omitempty"`
	// Settings apply to the host. They are combined from its apps, its FencingProfile and the GuardConfig.
	// +listType=map
	// +listMapKey=setting
	Settings []DecidedSetting `json:"settings,omitempty"`
	// ProofSummary is the short form of the proof, as shown by kubectl get.
	ProofSummary string `json:"proofSummary,omitempty"`
	// +listType=map
	// +listMapKey=name
	Phases       []Phase      `json:"phases,omitempty"`
	LastObserved *metav1.Time `json:"lastObserved,omitempty"`
	ObservedBy   string       `json:"observedBy,omitempty"`
}

// HostIncident is the journal of one failure of a host in one boot. The manager creates it. Its unique name acts as a
// lock, so that a failure is handled only once.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 63",message="metadata.name must not be longer than 63 characters: held pods carry it as a label"
// +kubebuilder:resource:scope=Cluster,shortName=hi,categories=holdfast
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.spec.nodeName`
// +kubebuilder:printcolumn:name="Verdict",type=string,JSONPath=`.status.verdict`
// +kubebuilder:printcolumn:name="Step",type=string,JSONPath=`.status.step`
// +kubebuilder:printcolumn:name="Proof",type=string,JSONPath=`.status.proofSummary`
// +kubebuilder:printcolumn:name="Apps",type=integer,JSONPath=`.status.apps`
// +kubebuilder:printcolumn:name="Since",type=date,JSONPath=`.status.since`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Blocked",type=string,JSONPath=`.status.conditions[?(@.type=="Blocked")].reason`
// +kubebuilder:printcolumn:name="Host-Back",type=string,JSONPath=`.status.conditions[?(@.type=="ReturnCleared")].status`
// +kubebuilder:printcolumn:name="Observe-Only",type=boolean,JSONPath=`.spec.observeOnly`
// +kubebuilder:printcolumn:name="Next",type=string,priority=1,JSONPath=`.status.next`
type HostIncident struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   HostIncidentSpec   `json:"spec"`
	Status HostIncidentStatus `json:"status,omitempty,omitzero"`
}

// InForce reports whether the incident is open, and is not a mere record for apps in mode Observe.
func (h *HostIncident) InForce() bool { return !h.Spec.ObserveOnly && !h.Status.Step.Over() }

// HostIncidentList is a list of HostIncident.
// +kubebuilder:object:root=true
type HostIncidentList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []HostIncident `json:"items"`
}
