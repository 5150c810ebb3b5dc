// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// AfterProof records what was done so that the storage does not wait for a host that is proven to be down. See
// docs/spec/after-proof.md.
type AfterProof struct {
	// InspectedAt is when Holdfast looked for the CSI controllers and plugins of the host. It does so once.
	InspectedAt *metav1.Time `json:"inspectedAt,omitempty"`
	// Leases are the leader Leases that CSI controllers on the host held.
	// +listType=map
	// +listMapKey=name
	Leases []LeaderLease `json:"leases,omitempty"`
	// Bans are the blocklist entries for the host's storage clients.
	// +listType=map
	// +listMapKey=class
	Bans []Ban `json:"bans,omitempty"`
	// DriverBan is set if the CSI driver bans the host by itself.
	DriverBan *DriverBan `json:"driverBan,omitempty"`
}

// LeaderLease is the Lease of a CSI controller that ran on the lost host.
type LeaderLease struct {
	// Name is "namespace/name".
	Name string `json:"name"`
	// Ended is true if Holdfast has deleted the Lease. Otherwise Message says why it could not.
	Ended   bool   `json:"ended,omitempty"`
	Message string `json:"message,omitempty"`
}

// BanState is the state of a ban.
// +kubebuilder:validation:Enum=Intended;Requested;InForce;Lifting;Lifted;Failed
type BanState string

const (
	// BanIntended: journalled; the NetworkFence may or may not exist.
	BanIntended BanState = "Intended"
	// BanRequested: the NetworkFence exists, and csi-addons has not confirmed it.
	BanRequested BanState = "Requested"
	// BanInForce: csi-addons has confirmed the ban.
	BanInForce BanState = "InForce"
	// BanLifting: Holdfast waits until csi-addons confirms the end of the ban.
	BanLifting BanState = "Lifting"
	// BanLifted: csi-addons has confirmed it.
	BanLifted BanState = "Lifted"
	// BanFailed: the API server refused a dry run, so no NetworkFence was created.
	BanFailed BanState = "Failed"
)

// Ban is one NetworkFence of csi-addons, journalled before it is created.
type Ban struct {
	// Class is the NetworkFenceClass.
	Class string `json:"class"`
	// NetworkFence is the name of the object.
	NetworkFence string `json:"networkFence"`
	// Addresses are the IP addresses that are banned.
	// +listType=set
	Addresses []string `json:"addresses"`
	State     BanState `json:"state"`
	// Since is when the ban reached its state.
	Since metav1.Time `json:"since"`
	// Message is the last error.
	Message string `json:"message,omitempty"`
}

// DriverBan is the ban that ceph-csi sets when it detaches a volume from a Node that is out of service.
type DriverBan struct {
	// Plugin is the host's pod that has the flag --enable-fencing, as "namespace/name".
	Plugin string `json:"plugin"`
	// Until is the time before which ceph-csi does not lift the ban.
	Until metav1.Time `json:"until"`
}
