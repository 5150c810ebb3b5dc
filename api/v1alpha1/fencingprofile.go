// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// SecretReference names a Secret in Holdfast's own namespace. For security, it cannot refer to other namespaces.
type SecretReference struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// IdentityCheck says how Holdfast checks that a fence device belongs to its host.
// +kubebuilder:validation:Enum=SystemUUID;AddressOnly
type IdentityCheck string

// The values of IdentityCheck.
const (
	IdentityCheckSystemUUID  IdentityCheck = "SystemUUID"
	IdentityCheckAddressOnly IdentityCheck = "AddressOnly"
)

// HostDevice is the fence device of one host.
type HostDevice struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	NodeName string `json:"nodeName"`
	// Address is the device's IP address or host name. It may have a port, or be a URL as a browser shows it. For metal3 it is NAMESPACE/NAME of the
	// BareMetalHost. It is required, except for some fence agents, for ec2, and if the method has an address.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Address string `json:"address,omitempty"`
	// CredentialsSecretRef overrides the method's Secret. The Secret has the keys username and password. For a fence
	// agent it has a key for each secret parameter.
	CredentialsSecretRef *SecretReference `json:"credentialsSecretRef,omitempty"`
	// PinnedSystemUUID is the identity that the device must report, instead of the Node's status.nodeInfo.systemUUID.
	// Set it if the two always differ, and verify it at the machine.
	// +kubebuilder:validation:MaxLength=64
	PinnedSystemUUID string `json:"pinnedSystemUUID,omitempty"`
	// IdentityCheck says how Holdfast checks that the device belongs to the host. With SystemUUID, the default, the
	// device must report the Node's system UUID, or the pinned one, before every command and with every reading. A
	// device without a UUID can be verified by a drill instead. AddressOnly trusts the address. It is for devices whose
	// UUID is missing, differs from the host's, or changes at each start. With AddressOnly, a wrong address can switch
	// off another machine instead of the host.
	IdentityCheck IdentityCheck `json:"identityCheck,omitempty"`
	// Options of the driver that differ from the method's, such as the fingerprint of the device's certificate.
	// +kubebuilder:validation:MaxProperties=16
	Options map[string]string `json:"options,omitempty"`
}

// HostTemplate describes the device of every selected host that is not listed in hosts. In its values,
// ${metadata.name}, ${metadata.labels['KEY']}, ${metadata.annotations['KEY']}, ${status.addresses['InternalIP']} and
// ${spec.providerID} stand for fields of the Node. ${spec.providerID.last} is the part of the provider ID after its
// last slash.
type HostTemplate struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Address       string        `json:"address,omitempty"`
	IdentityCheck IdentityCheck `json:"identityCheck,omitempty"`
	// +kubebuilder:validation:MaxProperties=16
	Options map[string]string `json:"options,omitempty"`
}

// DeviceMethod controls fence devices through one of the manager's drivers.
// +kubebuilder:validation:XValidation:rule="self.driver in ['agent', 'metal3', 'ec2'] || has(self.credentialsSecretRef) || !has(self.hostTemplate) && has(self.hosts) && self.hosts.all(h, has(h.credentialsSecretRef))",message="a host has no credentials: set credentialsSecretRef, or credentialsSecretRef in every one of hosts"
// +kubebuilder:validation:XValidation:rule="self.driver in ['agent', 'ec2'] || has(self.address) || (!has(self.hosts) || self.hosts.all(h, has(h.address))) && (!has(self.hostTemplate) || has(self.hostTemplate.address))",message="a host has no device: set address in every one of hosts, and in hostTemplate"
// +kubebuilder:validation:XValidation:rule="self.driver == 'ec2' || has(self.address) || has(self.hosts) || has(self.hostTemplate)",message="no host has a device: set hosts or hostTemplate, or address for vsphere and proxmox"
// +kubebuilder:validation:XValidation:rule="!has(self.address) || self.driver in ['ec2', 'proxmox', 'vsphere']",message="only ec2, proxmox and vsphere have one address for all hosts: set address in hosts or hostTemplate"
type DeviceMethod struct {
	// Driver is the name of the driver: ipmi, redfish, metal3, ec2, vsphere, proxmox or agent.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Driver string `json:"driver"`
	// Address is that of the API of a cloud or a hypervisor, which is the device of all selected hosts. Their machines
	// follow from their Nodes. For ec2 it is by default the public endpoint of each instance's region.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Address string `json:"address,omitempty"`
	// Port of the devices. By default it is the usual one of the protocol.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// Options of the driver, without secrets.
	// +kubebuilder:validation:MaxProperties=16
	Options map[string]string `json:"options,omitempty"`
	// CredentialsSecretRef is the default for hosts that name none. The Secret has the keys username and password. For
	// a fence agent it has a key for each secret parameter. Without one, ec2 uses the identity of the manager's pod.
	CredentialsSecretRef *SecretReference `json:"credentialsSecretRef,omitempty"`
	// +listType=map
	// +listMapKey=nodeName
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=5000
	Hosts []HostDevice `json:"hosts,omitempty"`
	// HostTemplate is for hosts that are not listed.
	HostTemplate *HostTemplate `json:"hostTemplate,omitempty"`
}

// IPMIMethod speaks IPMI 2.0 over LAN (lanplus) to a BMC.
// +kubebuilder:validation:XValidation:rule="self.hosts.all(h, has(h.address))",message="a host has no device: set address in every one of hosts"
// +kubebuilder:validation:XValidation:rule="has(self.credentialsSecretRef) || self.hosts.all(h, has(h.credentialsSecretRef))",message="a host has no credentials: set credentialsSecretRef, or credentialsSecretRef in every one of hosts"
type IPMIMethod struct {
	// +kubebuilder:default=623
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	Port int32 `json:"port,omitempty"`
	// CipherSuite is 3 (HMAC-SHA1, AES-128) or 17 (HMAC-SHA256, AES-128). Most BMCs support 3. Use 17 if the BMC offers
	// it.
	// +kubebuilder:default=3
	// +kubebuilder:validation:Enum=3;17
	CipherSuite int32 `json:"cipherSuite,omitempty"`
	// CredentialsSecretRef is the default for hosts that name none. The Secret has the keys username and password.
	CredentialsSecretRef *SecretReference `json:"credentialsSecretRef,omitempty"`
	// +listType=map
	// +listMapKey=nodeName
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=5000
	Hosts []HostDevice `json:"hosts"`
}

// FencingMethod is one way to fence a host.
// +kubebuilder:validation:XValidation:rule="self.timeoutSeconds >= 20 || (!has(self.device) || self.device.driver != 'agent') && (!has(self.devices) || self.devices.all(d, d.driver != 'agent'))",message="fence agents are slow: set timeoutSeconds to 20 or more, and settleSeconds not lower"
// +kubebuilder:validation:XValidation:rule="(has(self.ipmi) ? 1 : 0) + (has(self.device) ? 1 : 0) + (has(self.devices) ? 1 : 0) == 1",message="a method has one kind of device: set either ipmi or device or devices"
// +kubebuilder:validation:XValidation:rule="self.settleSeconds >= self.timeoutSeconds",message="settleSeconds must not be shorter than timeoutSeconds: raise settleSeconds or lower timeoutSeconds"
type FencingMethod struct {
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// TimeoutSeconds limits one call to the device. An Off command that gets no answer in time is recorded as Unclear.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=120
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
	// SettleSeconds is how long an accepted Off command may take. If the device still reads On after that, the attempt
	// is Superseded.
	// +kubebuilder:default=20
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=600
	SettleSeconds int32         `json:"settleSeconds,omitempty"`
	IPMI          *IPMIMethod   `json:"ipmi,omitempty"`
	Device        *DeviceMethod `json:"device,omitempty"`
	// Devices are several devices of each host that must all be off, such as the outlets of two power supplies.
	// +listType=atomic
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=4
	Devices []DeviceMethod `json:"devices,omitempty"`
}

// FencingLevel is a group of methods. Levels are tried in order, and the first usable method is commanded.
type FencingLevel struct {
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	Methods []FencingMethod `json:"methods"`
}

// Right says whether apps may do something.
// +kubebuilder:validation:Enum=Allow;Deny
type Right string

// The values of Right.
const (
	RightAllow Right = "Allow"
	RightDeny  Right = "Deny"
)

// AppRights says what apps may decide about the power of their host.
type AppRights struct {
	// PreventFence, if Allow, lets the most careful app on a host decide whether and when it is switched off. If Deny,
	// the host is switched off as soon as one app in mode Enforce asks for that.
	// +kubebuilder:default=Allow
	PreventFence Right `json:"preventFence,omitempty"`
	// FenceLivingHost, if Deny, ignores whenNotServing: Fence and whenPodCannotEnd: Fence of all apps, so that only a host
	// without any sign of life is switched off.
	// +kubebuilder:default=Allow
	FenceLivingHost Right `json:"fenceLivingHost,omitempty"`
}

// Floors are lower limits for the timings of all apps on these hosts.
type Floors struct {
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	ConfirmAfterSeconds int32 `json:"confirmAfterSeconds,omitempty"`
}

// AfterRelease says what happens to a host that Holdfast switched off.
// +kubebuilder:validation:Enum=PowerOn;StayOff
type AfterRelease string

const (
	// AfterReleasePowerOn switches the host on again once its pods are released.
	AfterReleasePowerOn AfterRelease = "PowerOn"
	// AfterReleaseStayOff leaves it off until somebody switches it on.
	AfterReleaseStayOff AfterRelease = "StayOff"
)

// FencingProfileSpec says which devices fence which hosts.
// +kubebuilder:validation:XValidation:rule="self.levels.all(l, l.methods.all(m, self.levels.exists_one(o, o.methods.exists(n, n.name == m.name))))",message="levels[].methods[].name must be unique over all levels: rename one of the methods"
type FencingProfileSpec struct {
	// NodeSelector selects the hosts. Listing a host under a method does not select it. If two profiles select a host,
	// neither fences it.
	// +kubebuilder:validation:XValidation:rule="(has(self.matchLabels) && self.matchLabels.size() > 0) || (has(self.matchExpressions) && self.matchExpressions.size() > 0)",message="nodeSelector is empty and would choose every host: set matchLabels or matchExpressions"
	NodeSelector metav1.LabelSelector `json:"nodeSelector"`
	// +listType=atomic
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	Levels []FencingLevel `json:"levels"`
	// +kubebuilder:default={confirmAfterSeconds: 5}
	Floors Floors `json:"floors,omitempty,omitzero"`
	// +kubebuilder:default=PowerOff
	MinimumProof MinimumProof `json:"minimumProof,omitempty"`
	// AfterRelease says whether a host that Holdfast switched off is switched on again once its pods are released.
	// +kubebuilder:default=PowerOn
	AfterRelease AfterRelease `json:"afterRelease,omitempty"`
	// AwaitRebootSeconds is how long a host gets to come back by itself before it is fenced: after it announced its
	// shutdown, after a power outage that hit other hosts too, or if its pods can run on no other host.
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	AwaitRebootSeconds int32 `json:"awaitRebootSeconds,omitempty"`
	// Apps limits what the settings of one app can do to the others on its host.
	// +kubebuilder:default={preventFence: Allow}
	Apps AppRights `json:"apps,omitempty,omitzero"`
	// CheckEverySeconds is how often each device is read while nothing is wrong.
	// +kubebuilder:default=60
	// +kubebuilder:validation:Minimum=5
	// +kubebuilder:validation:Maximum=3600
	CheckEverySeconds int32 `json:"checkEverySeconds,omitempty"`
	// Drills tests the devices of each host regularly. By default only requested drills are carried out.
	Drills *DrillSchedule `json:"drills,omitempty"`
}

// DrillSchedule says when hosts are drained, shut down and switched on again, to test their devices. One host is tested
// at a time.
type DrillSchedule struct {
	// EveryDays is the number of days between two drills of a host.
	// +kubebuilder:default=90
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3650
	EveryDays int32 `json:"everyDays,omitempty"`
	// FromHour is when the first drill of a day may begin, in UTC.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=23
	FromHour int32 `json:"fromHour"`
	// UntilHour is the hour, in UTC, from which no more drills begin. It may be on the next day.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=23
	UntilHour int32 `json:"untilHour"`
}

// HostReadiness says whether one host could be fenced now.
type HostReadiness struct {
	NodeName string `json:"nodeName"`
	// Ready is True or False.
	Ready   string `json:"ready"`
	Reason  string `json:"reason"`
	Message string `json:"message,omitempty"`
	// Power is On, Off, Gone or Unreadable.
	Power string `json:"power,omitempty"`
	// Identity is Matches, Differs or Unchecked.
	Identity string `json:"identity,omitempty"`
	// Method that was read.
	Method string `json:"method,omitempty"`
	// Device that was read: its address, with port and plug if they are set.
	Device string `json:"device,omitempty"`
	// OnInBoot is the host's boot in which this device last read On.
	OnInBoot string `json:"onInBoot,omitempty"`
	// Account is the cloud's account and region in which the machine read On in that boot.
	Account string `json:"account,omitempty"`
	// LastGoodRead is when the device last answered with the right identity.
	LastGoodRead *metav1.Time `json:"lastGoodRead,omitempty"`
}

// DrillStep is the current step of a drill.
// +kubebuilder:validation:Enum=Draining;AwaitingShutdown;Testing;AwaitingReturn;Passed;Failed;Refused
type DrillStep string

// The steps of a drill.
const (
	DrillDraining         DrillStep = "Draining"
	DrillAwaitingShutdown DrillStep = "AwaitingShutdown"
	// DrillTesting: the devices may have been commanded.
	DrillTesting        DrillStep = "Testing"
	DrillAwaitingReturn DrillStep = "AwaitingReturn"
	DrillPassed         DrillStep = "Passed"
	DrillFailed         DrillStep = "Failed"
	// DrillRefused: the host was not shut down.
	DrillRefused DrillStep = "Refused"
)

// Drill is a test of one host's fence devices.
type Drill struct {
	// Request is the value of the annotation that requested the drill. A scheduled drill keeps the last request's
	// value.
	Request  string    `json:"request"`
	NodeName string    `json:"nodeName"`
	Step     DrillStep `json:"step"`
	// StepAt is when the step began.
	StepAt metav1.Time `json:"stepAt"`
	// Scheduled is true if spec.drills started the drill.
	Scheduled bool `json:"scheduled,omitempty"`
	// Message says what the drill waits for, or why it failed.
	Message string `json:"message"`
	// BootID is the host's boot at the start.
	BootID string `json:"bootID,omitempty"`
	// SystemUUID is the host's machine at the start.
	SystemUUID string `json:"systemUUID,omitempty"`
	// Methods has the result for each method, once the host is told to shut down.
	// +listType=atomic
	Methods []DrillMethod `json:"methods,omitempty"`
	// Cordoned is true while the drill keeps the host cordoned.
	Cordoned   bool         `json:"cordoned,omitempty"`
	StartedAt  metav1.Time  `json:"startedAt"`
	FinishedAt *metav1.Time `json:"finishedAt,omitempty"`
}

// DrillMethod is what a drill has found out about the device of one method.
type DrillMethod struct {
	// NodeName is the host for which the profile lists the device. It is not the drilled host if the two were swapped.
	NodeName string `json:"nodeName"`
	Method   string `json:"method"`
	// Device is the device's address, with port and plug if they are set.
	Device string `json:"device,omitempty"`
	// TurnedOff is true if the device has turned off together with the drilled host. It is commanded on again.
	TurnedOff bool `json:"turnedOff,omitempty"`
	// Result is empty at first, and Commanded while the Off command may be under way. It ends as Works, as Broken if a
	// command has failed, as Wrong if the device is not the host's, or as Untested.
	Result string `json:"result,omitempty"`
	// Message says why the result is not Works.
	Message string `json:"message,omitempty"`
	// OffMilliseconds is how long the Off command took.
	OffMilliseconds int64 `json:"offMilliseconds,omitempty"`
}

// RefutedDevice is a device that a drill has shown not to belong to a host.
type RefutedDevice struct {
	NodeName string `json:"nodeName"`
	Method   string `json:"method"`
	// Device is the device's address, with port and plug if they are set.
	Device string `json:"device"`
	// Message says what the drill has seen.
	Message string `json:"message"`
}

// VerifiedDevice is a device that a drill has shown to belong to a host.
type VerifiedDevice struct {
	NodeName string `json:"nodeName"`
	Method   string `json:"method"`
	// Device is the device's address, with port and plug if they are set. If it changes, a new drill is needed.
	Device     string      `json:"device"`
	SystemUUID string      `json:"systemUUID"`
	At         metav1.Time `json:"at"`
	// OffMilliseconds is the time from the Off command until the device read Off.
	OffMilliseconds int64 `json:"offMilliseconds,omitempty"`
}

// FencingProfileStatus says whether the hosts could be fenced now.
type FencingProfileStatus struct {
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
	Hosts      int32              `json:"hosts"`
	Ready      int32              `json:"ready"`
	Unready    int32              `json:"unready"`
	// +listType=map
	// +listMapKey=nodeName
	Readiness []HostReadiness `json:"readiness,omitempty"`
	// OtherMethods has the same for the hosts' further methods, at most 500. Those that are not ready come first.
	// +listType=atomic
	OtherMethods []HostReadiness `json:"otherMethods,omitempty"`
	// LastDrill is when a drill last passed.
	LastDrill *metav1.Time `json:"lastDrill,omitempty"`
	// Drill is the current or most recent drill.
	Drill *Drill `json:"drill,omitempty"`
	// DrillFailedAt is when a drill failed. Scheduled drills are suspended until a requested drill passes.
	DrillFailedAt *metav1.Time `json:"drillFailedAt,omitempty"`
	// Verified has the devices that drills have shown to belong to their hosts.
	// +listType=atomic
	Verified []VerifiedDevice `json:"verified,omitempty"`
	// Refuted has the devices that drills have shown not to belong to their hosts. They are not used, whatever their
	// identityCheck, until a drill has verified them.
	// +listType=atomic
	Refuted []RefutedDevice `json:"refuted,omitempty"`
}

// FencingProfile says which devices fence which hosts, and whether they could do so now.
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=fp,categories=holdfast
// +kubebuilder:printcolumn:name="Hosts",type=integer,JSONPath=`.status.hosts`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.ready`
// +kubebuilder:printcolumn:name="Unready",type=integer,JSONPath=`.status.unready`
// +kubebuilder:printcolumn:name="Last-Drill",type=date,JSONPath=`.status.lastDrill`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type FencingProfile struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec FencingProfileSpec `json:"spec"`
	// Status is written by the manager. Until then its observedGeneration is -1, so that Flux waits.
	// +kubebuilder:default={"observedGeneration":-1,"hosts":0,"ready":0,"unready":0}
	Status FencingProfileStatus `json:"status,omitempty,omitzero"`
}

// FencingProfileList is a list of FencingProfile.
// +kubebuilder:object:root=true
type FencingProfileList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []FencingProfile `json:"items"`
}
