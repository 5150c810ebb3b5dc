// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// Storage says what the storage may still wait for after the loss of the host, and which bans the journal has.
type Storage struct {
	// Leaders are the Leases ("namespace/name") that CSI controllers or the control plane hold on the host, and that
	// Holdfast has not tried to end.
	Leaders []string
	// Clients are the addresses at which the storage has seen the host.
	Clients []StorageClient
	// Mappings are what the host's agent has last reported in the boot of the snapshot. They are read only if a method bans.
	Mappings []Mapping
	Bans     []Ban
	// The next three are read only while a method could ban the host, and the journal has no ban. OutOfServiceFirst is true
	// if the Node has had the out-of-service taint in this incident.
	OutOfServiceFirst bool
	// LiftedBy names a NetworkFence that asks to lift an address of the host. csi-addons does so whenever it starts.
	LiftedBy string
	// FencedBefore is true if an address of the host is banned as the fence of an incident that was deleted.
	FencedBefore bool
	// DriverBan names the host's plugin if its driver bans the host by itself. The driver does not lift that ban for
	// DriverBanLeft.
	DriverBan     string
	DriverBanLeft time.Duration
	// KeptAway names the storage's daemons that Holdfast's taints keep from a fenced host. It is read only while the incident
	// has waited long for the storage.
	KeptAway []string
}

// StorageClient is an address that was recorded for the host while it was healthy.
type StorageClient struct {
	// Class names the storage, by its NetworkFenceClass. Driver is the CSI driver of that class, and Cluster the ID of its
	// Ceph cluster.
	Class, Driver, Cluster string
	Address                string
	// CanLift is true if a test has shown that a ban of the class can be set and lifted.
	CanLift bool
	// BootID is the boot in which the host had the address. It is empty if that is not certain.
	BootID string
	// Shared is true if another host has the address too, or if the other hosts could not be read.
	Shared bool
}

// BannableAddresses returns the addresses of a class that only this host had, in the boot of the snapshot. There are none unless
// their ban could be lifted.
func (s *Snapshot) BannableAddresses(class string) (out []string) {
	for _, c := range s.Storage.Clients {
		if c.Class == class && c.CanLift && !c.Shared && c.BootID != "" && c.BootID == s.Host.BootID {
			out = append(out, c.Address)
		}
	}
	return out
}

// BanState is the state of a ban, as in the API.
type BanState string

// States of a ban; see docs/guides/ceph.md.
const (
	BanIntended  BanState = "Intended"
	BanRequested BanState = "Requested"
	BanInForce   BanState = "InForce"
	BanLifting   BanState = "Lifting"
	BanLifted    BanState = "Lifted"
	BanFailed    BanState = "Failed"
)

// Ended reports whether a ban in this state cannot keep anybody from the storage.
func (s BanState) Ended() bool { return s == BanLifted || s == BanFailed }

// Ban is the blocklist entry for the host's addresses of one class.
type Ban struct {
	Class string
	// Object is the name of its NetworkFence.
	Object string
	State  BanState
	// For is how long it has had its state. Failure is its last error.
	For     time.Duration
	Failure string
	// TakenBy names another host that has one of its addresses now.
	TakenBy string
	// IsFence is true if the ban is the host's fence. Only such a ban has the remaining fields.
	IsFence bool
	// Mounts use one of its addresses.
	Mounts []Mount
	// First is true unless the Node had the out-of-service taint before the ban was confirmed.
	First bool
	// Request is what its NetworkFence has shown for this snapshot.
	Request BanRequest
}

// BanRequest is the state of a NetworkFence that is to ban a host.
type BanRequest uint8

const (
	// RequestUnread: it could not be read, or it no longer asks for the ban.
	RequestUnread BanRequest = iota
	RequestMissing
	RequestPending
	RequestConfirmed
)

// storageExpectedWithin is how long an incident lasts at most if the storage does its part at once.
const storageExpectedWithin = 45 * time.Second

// LongAwaitsStorage reports whether a fenced host has an attachment or a ban for longer than that.
func (s *Snapshot) LongAwaitsStorage() bool {
	return s.Node.FencedTaint && s.Journal.OpenFor >= storageExpectedWithin && (slices.ContainsFunc(s.Attachments, Attachment.BeingDetached) ||
		slices.ContainsFunc(s.Storage.Bans, func(b Ban) bool { return b.State == BanLifting || b.Request == RequestPending }))
}
