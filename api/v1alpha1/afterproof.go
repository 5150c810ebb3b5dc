// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// AfterProof records what Holdfast did so that the storage does not wait for a node that is proven to be down. It also has
// the bans that are themselves the fence, and so come before the proof.
type AfterProof struct {
	// InspectedAt is when Holdfast searched for the node's CSI controllers and plugins, which it does once.
	InspectedAt *metav1.Time `json:"inspectedAt,omitempty"`
	// Leases are the leader Leases that CSI controllers or the control plane held on the node.
	// +listType=map
	// +listMapKey=name
	Leases []LeaderLease `json:"leases,omitempty"`
	// Bans are the storage's blocklist entries for the node's clients.
	// +listType=map
	// +listMapKey=class
	Bans []Ban `json:"bans,omitempty"`
	// OutOfServiceFirst is true if the Node had the out-of-service taint before a ban was confirmed as its fence. Ceph
	// may then keep an entry of ceph-csi, which ends by itself, so no ban is a proof in this incident.
	OutOfServiceFirst bool `json:"outOfServiceFirst,omitempty"`
	// DriverBan is set if ceph-csi bans the node by itself.
	DriverBan *DriverBan `json:"driverBan,omitempty"`
}

// LeaderLease is the leader Lease of a CSI controller or of the control plane, whose holder ran on the lost node. Holdfast
// deletes it, so that another replica can lead at once.
type LeaderLease struct {
	// Name is the Lease as "namespace/name".
	Name string `json:"name"`
	// Ended is true if Holdfast has deleted the Lease.
	Ended bool `json:"ended,omitempty"`
	// Message says why the Lease was not deleted.
	Message string `json:"message,omitempty"`
}

// BanState is the state of a ban.
// +kubebuilder:validation:Enum=Intended;Requested;InForce;Lifting;Lifted;Failed
type BanState string

const (
	// BanIntended means that the ban is recorded. The NetworkFence may or may not exist.
	BanIntended BanState = "Intended"
	// BanRequested means that the NetworkFence exists, and csi-addons has not confirmed the ban yet.
	BanRequested BanState = "Requested"
	// BanInForce means that csi-addons has confirmed the ban.
	BanInForce BanState = "InForce"
	// BanLifting means that Holdfast waits until csi-addons confirms the end of the ban.
	BanLifting BanState = "Lifting"
	// BanLifted means that csi-addons has confirmed the end of the ban.
	BanLifted BanState = "Lifted"
	// BanFailed means that the API server refused a dry run, so no NetworkFence was created.
	BanFailed BanState = "Failed"
)

// Ban is one NetworkFence of csi-addons, which makes the storage refuse the node's clients. Holdfast records the ban
// before creating the NetworkFence.
type Ban struct {
	// Class is the NetworkFenceClass.
	Class string `json:"class"`
	// NetworkFence is the name of the object.
	NetworkFence string `json:"networkFence"`
	// Addresses are the IP addresses that are banned.
	// +listType=set
	Addresses []string `json:"addresses"`
	// State is how far the ban, or its lifting, has got.
	State BanState `json:"state"`
	// Since is when the ban reached its state.
	Since metav1.Time `json:"since"`
	// Message is the last error.
	Message string `json:"message,omitempty"`
	// AsFence is set if the ban is the node's fence. It is then lifted only when the node's boot is known to have ended.
	AsFence *BanAsFence `json:"asFence,omitempty"`
}

// BanAsFence says what a ban proves once it is in force.
type BanAsFence struct {
	// Mounts are the mounts that use one of the banned addresses, each as "pod UID/PersistentVolume".
	// +listType=atomic
	Mounts []string `json:"mounts"`
}

// DriverBan is the ban that ceph-csi sets when it detaches a volume from a Node that is out of service.
type DriverBan struct {
	// Plugin is the node's pod that has the flag --enable-fencing, as "namespace/name".
	Plugin string `json:"plugin"`
	// Until is the time before which ceph-csi does not lift the ban.
	Until metav1.Time `json:"until"`
}
