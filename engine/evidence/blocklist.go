// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"cmp"
	"slices"
	"strings"
)

// This file says when Ceph's blocklist cuts a host off. docs/adr/0029-the-blocklist-as-a-fence.md has the reasons.

// Mount is one pod's use of a PersistentVolume. Pod is the pod's UID, so a record of a mount says nothing about a later pod.
type Mount struct{ Pod, Volume string }

// Mapping has the mounts of RBD images that the host's kernel has mapped from one Ceph cluster, as a client with one address.
type Mapping struct {
	Cluster, Address string
	Mounts           []Mount
	// OfNode is true if the Node lists the address as its own.
	OfNode bool
	// Exclusive is true if no other host is known to have the address, and the other hosts could be read.
	Exclusive bool
}

// BanOrder is a ban that would be part of the host's fence.
type BanOrder struct {
	Class     string
	Addresses []string
	Mounts    []Mount
}

// ReadBlocklist returns the reading of a method that bans the host. It covers the drivers of which every volume is cut off by
// the bans, except in the pods that it spares, and is
//
//   - On while the bans can be set, and Stopping as well while csi-addons is at it;
//   - Off once csi-addons has confirmed all of them;
//   - Unread if a ban would prove nothing, or has not.
func (s *Snapshot) ReadBlocklist(method string, level int, at Instant) Power {
	p := Power{Method: method, Level: level, Detaches: true, Blocklists: true, Strength: StrengthDetached, Identity: IdentityMatches, At: at}
	switch bans := s.FenceBans(); {
	case !s.Listed:
		p.UnreadReason = "the pods of the node cannot be listed"
	case len(bans) > 0:
		p.CoversDrivers, p.Spares, _ = s.coverage(mountsOf(bans), s.Attachments, func(w Writer, v Volume) string { return whyNotAmong(bans, w, v) })
		p.State, p.Stopping, p.UnreadReason = s.stateOf(bans)
	default:
		var reported []Mount
		for _, m := range s.Storage.Mappings {
			reported = append(reported, m.Mounts...)
		}
		var uncovered string
		if p.CoversDrivers, p.Spares, uncovered = s.coverage(reported, nil, s.WhyNoBanFor); len(p.CoversDrivers) > 0 {
			uncovered = ""
		}
		if p.UnreadReason = cmp.Or(s.whyNoBan(), uncovered); p.UnreadReason == "" {
			p.State = PowerOn
		}
	}
	p.Spares = append(p.Spares, s.boundUIDs()...)
	return p
}

// FenceBans returns the bans of the journal that are the host's fence.
func (s *Snapshot) FenceBans() []Ban {
	return slices.DeleteFunc(slices.Clone(s.Storage.Bans), func(b Ban) bool { return !b.IsFence })
}

// coverage returns the drivers that a ban covers, the pods of those drivers that it spares, and the first obstacle that there is.
// It spares a pod that has none of the known mounts, as one that was bound to the host after its loss. The ban covers that
// pod's driver only while it has something else to give a proof for: a writer, or one of the attachments.
func (s *Snapshot) coverage(known []Mount, attached []Attachment, obstacle func(Writer, Volume) string) (drivers, spares []string, first string) {
	writers := s.Unreleased()
	unknown := func(w Writer) bool {
		concerns := func(m Mount) bool {
			return m.Pod == w.UID || slices.ContainsFunc(w.Volumes, func(v Volume) bool { return v.Name == m.Volume })
		}
		return w.IsPod() && !slices.ContainsFunc(known, concerns)
	}
	_, first = driversCovered(writers, obstacle)
	others := slices.DeleteFunc(slices.Clone(writers), unknown)
	anyUnknown := len(others) < len(writers)
	for _, a := range attached {
		if anyUnknown && slices.ContainsFunc(known, func(m Mount) bool { return m.Volume == a.Volume }) {
			others = append(others, Writer{Volumes: []Volume{{Claim: a.Volume, Driver: a.Driver}}})
		}
	}
	drivers, _ = driversCovered(others, obstacle)
	for _, w := range writers {
		if unknown(w) && slices.ContainsFunc(w.Volumes, func(v Volume) bool { return slices.Contains(drivers, v.Driver) }) {
			spares = append(spares, w.UID)
		}
	}
	return drivers, spares, first
}

// SparedBy reports whether one of the methods spares the writer.
func (w Writer) SparedBy(methods []Power) bool {
	return slices.ContainsFunc(methods, func(p Power) bool { return slices.Contains(p.Spares, w.UID) })
}

// driversCovered returns the drivers none of whose volumes has an obstacle, and the first obstacle that there is.
func driversCovered(writers []Writer, obstacle func(Writer, Volume) string) (drivers []string, first string) {
	var uncovered []string
	for _, w := range writers {
		for _, v := range VolumesToCut(w.Volumes) {
			if why := obstacle(w, v); why != "" {
				uncovered, first = append(uncovered, v.Driver), cmp.Or(first, w.DescribeVolume(v)+" "+why)
			} else if !slices.Contains(drivers, v.Driver) {
				drivers = append(drivers, v.Driver)
			}
		}
	}
	return slices.DeleteFunc(drivers, func(d string) bool { return slices.Contains(uncovered, d) }), first
}

// whyNotAmong says why the bans of the journal do not cover a volume. One whose pod is released is covered by that pod's mount.
func whyNotAmong(bans []Ban, w Writer, v Volume) string {
	covers := func(m Mount) bool { return m == Mount{w.UID, v.Name} && v.OneHost }
	if w.UID == "" {
		covers = func(m Mount) bool { return m.Volume == v.Claim }
	}
	if slices.ContainsFunc(bans, func(b Ban) bool { return slices.ContainsFunc(b.Mounts, covers) }) {
		return ""
	}
	return "is not covered by the ban"
}

// stateOf returns how far the bans of the journal have come.
func (s *Snapshot) stateOf(bans []Ban) (state PowerState, pending bool, unread string) {
	attempt, _ := s.Journal.LastBan()
	missing := false
	for _, b := range bans {
		if why := b.whyNoProof(attempt.EffectOverdue); why != "" {
			return PowerUnread, false, "NetworkFence " + b.Object + " " + why
		}
		missing, pending = missing || b.Request == RequestMissing, pending || b.State != BanInForce
	}
	if missing || pending {
		return PowerOn, !missing, ""
	}
	return PowerOff, false, ""
}

// whyNoProof says why the ban cannot cut the host off. It is empty if it can, or does.
func (b Ban) whyNoProof(overdue bool) string {
	failure := strings.TrimSuffix(": "+b.Failure, ": ")
	switch {
	case b.State.Ended() || b.State == BanLifting:
		return "is lifted"
	case !b.First:
		return "came after the out-of-service taint, so Ceph may have kept an entry of ceph-csi, which ends by itself"
	case b.Request == RequestUnread:
		return "cannot be read" + failure
	case b.Request == RequestMissing && b.State != BanIntended:
		return "was deleted, so nothing shows that its ban is still in force"
	case b.Request == RequestMissing && b.TakenBy != "":
		return "would ban an address that node " + b.TakenBy + " has"
	case b.Request == RequestPending && (overdue || b.State == BanInForce):
		return "is not confirmed by csi-addons" + failure
	default:
		return ""
	}
}

// whyNoBan says why no ban can be the host's fence, whatever its pods have mounted.
func (s *Snapshot) whyNoBan() string {
	switch {
	case len(s.Storage.Bans) > 0:
		return "the node has a ban from an earlier proof"
	case s.Storage.OutOfServiceFirst:
		return "the Node has had the out-of-service taint, so ceph-csi may have set a ban of its own, which ends by itself"
	case s.Storage.LiftedBy != "":
		return "NetworkFence " + s.Storage.LiftedBy + " asks to lift an address of the node, which csi-addons does whenever it starts; delete it"
	}
	if i := slices.IndexFunc(s.Attachments, s.LeftMounted); i >= 0 {
		return "volume " + s.Attachments[i].Volume + " may be mounted although its pods have ended, and no record says from which address"
	}
	return ""
}

// WhyNoBanFor says why no ban could keep a writer from one of its volumes, in words that follow the volume's name. It is empty
// if one could.
func (s *Snapshot) WhyNoBanFor(w Writer, v Volume) string {
	mount := Mount{w.UID, v.Name}
	i := slices.IndexFunc(s.Storage.Mappings, func(m Mapping) bool { return slices.Contains(m.Mounts, mount) })
	switch {
	case i < 0:
		return "is not among the kernel's RBD mappings that the node's witness agent has reported for this pod"
	case !v.OneHost:
		return "may be mapped on several nodes at once, whose clients learn of a ban too late"
	}
	_, why := s.classFor(s.Storage.Mappings[i])
	return why
}

// classFor returns the class by which a mapping can be banned, or says why there is none.
func (s *Snapshot) classFor(m Mapping) (class, why string) {
	clients := slices.DeleteFunc(slices.Clone(s.Storage.Clients), func(c StorageClient) bool { return c.Cluster == "" || c.Cluster != m.Cluster })
	if len(clients) == 0 {
		return "", "is in a Ceph cluster for which csi-addons has reported no address of the node"
	}
	chosen := slices.MaxFunc(clients, func(a, b StorageClient) int { return cmp.Compare(s.preference(a), s.preference(b)) })
	tied := m.OfNode || slices.Contains(s.BannableAddresses(chosen.Class), m.Address)
	switch {
	case !chosen.CanLift:
		return "", "needs a ban of NetworkFenceClass " + chosen.Class + ", and no test has shown that Holdfast could set and lift it"
	case !m.Exclusive || slices.ContainsFunc(clients, func(c StorageClient) bool { return c.Shared }):
		return "", "is mounted by a node that shares an address with another node"
	case !tied:
		return "", "is mounted from " + m.Address + ", which neither the Node nor csi-addons names as an address of the node"
	default:
		return chosen.Class, ""
	}
}

// preference ranks the classes of one Ceph cluster. That of the volumes' own driver is better than one of CephFS, whose ban
// needs a metadata server.
func (s *Snapshot) preference(c StorageClient) int {
	ofDriver := func(w Writer) bool {
		return slices.ContainsFunc(w.Volumes, func(v Volume) bool { return v.Driver == c.Driver })
	}
	switch {
	case !c.CanLift:
		return 0
	case !slices.ContainsFunc(s.Writers, ofDriver):
		return 1
	default:
		return 2
	}
}

// BansToOrder returns the bans that a first command adds to the journal, one for each Ceph cluster with a guarded volume. Each
// has the addresses of the mounts, and those that csi-addons has reported.
func (s *Snapshot) BansToOrder() (orders []BanOrder) {
	if len(s.Storage.Bans) > 0 {
		return nil
	}
	for _, m := range s.Storage.Mappings {
		class, why := s.classFor(m)
		if why != "" {
			continue
		}
		i := slices.IndexFunc(orders, func(o BanOrder) bool { return o.Class == class })
		if i < 0 {
			i, orders = len(orders), append(orders, BanOrder{Class: class, Addresses: s.BannableAddresses(class)})
		}
		o := &orders[i]
		if o.Mounts = append(o.Mounts, m.Mounts...); !slices.Contains(o.Addresses, m.Address) {
			o.Addresses = append(o.Addresses, m.Address)
		}
	}
	writers := s.Unreleased()
	guarded := func(m Mount) bool { return slices.ContainsFunc(writers, func(w Writer) bool { return w.UID == m.Pod }) }
	return slices.DeleteFunc(orders, func(o BanOrder) bool { return !slices.ContainsFunc(o.Mounts, guarded) })
}

// BanCovers reports whether the host's fence keeps every pod on the host from a PersistentVolume.
func (s *Snapshot) BanCovers(volume string) bool {
	if !slices.ContainsFunc(s.Power, func(p Power) bool { return p.Blocklists && p.State == PowerOff }) {
		return false
	}
	banned := mountsOf(s.Storage.Bans)
	isBanned := slices.ContainsFunc(banned, func(m Mount) bool { return m.Volume == volume })
	hasOtherMount := slices.ContainsFunc(s.OtherMounts, func(m Mount) bool { return m.Volume == volume && !slices.Contains(banned, m) })
	return isBanned && !hasOtherMount
}

func mountsOf(bans []Ban) (mounts []Mount) {
	for _, b := range bans {
		mounts = append(mounts, b.Mounts...)
	}
	return mounts
}
