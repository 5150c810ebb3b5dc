// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const (
	// driverCoolDown is how long ceph-csi refuses to lift a ban that it has set (BlocklistCoolDownPeriod in its source).
	driverCoolDown = 5 * time.Minute
	// coolDownMargin is added when that time begins anew, so that not every look needs a write.
	coolDownMargin = 10 * time.Second
	// inspectAgainFor is how long after the proof an inspection that has failed is repeated. Each one delays a release.
	inspectAgainFor = 3 * time.Second
)

// afterProof returns that part of the journal, and adds it if it is missing.
func (j *Journal) afterProof() *v1alpha1.AfterProof {
	if j.status.AfterProof == nil {
		j.status.AfterProof = &v1alpha1.AfterProof{}
	}
	return j.status.AfterProof
}

// Inspection is what the pods of a host that is down mean for the storage.
type Inspection struct {
	// Leaders and ControlPlaneLeaders are the Leases ("namespace/name") that are held there, by CSI controllers and by
	// Kubernetes itself.
	Leaders, ControlPlaneLeaders []string
	// BanningPlugin names a pod whose driver bans the host by itself.
	BanningPlugin string
	// Incomplete is true if a read has failed, as it may while an API server dies with the host.
	Incomplete bool
}

// AddWaits adds to a snapshot what the storage may wait for after the proof. It has the host inspected until its Leases have
// been dealt with.
func (j *Journal) AddWaits(seen *evidence.Snapshot, policy verdict.Policy, inspect func() Inspection, now Moment) {
	if !seen.Journal.ProofRecorded || seen.Journal.OnlyVolumesCut {
		return
	}
	after := j.afterProof()
	if after.InspectedAt == nil && seen.SameBoot() && policy.Any(verdict.Settings.Enforced) {
		found := inspect()
		if seen.Storage.Leaders = found.Leaders; seen.Journal.ProvenByMachine() {
			seen.Storage.Leaders = append(found.ControlPlaneLeaders, found.Leaders...)
		}
		if again := found.Incomplete && now.Instant.Sub(seen.Journal.ProvenSince) < inspectAgainFor; len(seen.Storage.Leaders) == 0 && !again {
			after.InspectedAt = now.stamp()
		}
		if found.BanningPlugin != "" && after.DriverBan == nil {
			after.DriverBan = &v1alpha1.DriverBan{Plugin: found.BanningPlugin, Until: metav1.NewTime(now.Wall.Add(driverCoolDown))}
		}
	}
	if ban := after.DriverBan; ban != nil {
		detaching := slices.ContainsFunc(seen.Attachments, func(a evidence.Attachment) bool { return a.Ending })
		if detaching && ban.Until.Sub(now.Wall) < driverCoolDown { // every detach renews the ban
			ban.Until = metav1.NewTime(now.Wall.Add(driverCoolDown + coolDownMargin))
		}
		seen.Storage.DriverBan, seen.Storage.DriverBanLeft = ban.Plugin, max(0, ban.Until.Sub(now.Wall))
	}
}

// NoteLease notes the one try to end a leader's Lease. failure is empty if it was ended.
func (j *Journal) NoteLease(name, failure string, now Moment) {
	after := j.afterProof()
	after.InspectedAt = now.stamp()
	after.Leases = append(after.Leases, v1alpha1.LeaderLease{Name: name, Ended: failure == "", Message: failure})
}

// Bans returns the bans of the host's storage clients.
func (j *Journal) Bans() []v1alpha1.Ban {
	if j.status.AfterProof == nil {
		return nil
	}
	return j.status.AfterProof.Bans
}

func (j *Journal) ban(class string) *v1alpha1.Ban {
	return find(j.Bans(), func(b *v1alpha1.Ban) bool { return b.Class == class })
}

// Ban returns the ban of a class, which must be in the journal.
func (j *Journal) Ban(class string) v1alpha1.Ban { return *j.ban(class) }

// BanEvidence returns that ban as the plan sees it. The caller adds who else has its addresses.
func (j *Journal) BanEvidence(class string, now Moment) evidence.Ban {
	b := j.ban(class)
	seen := evidence.Ban{Class: class, Object: b.NetworkFence, State: banStates.seen(b.State), For: now.since(b.Since), Failure: b.Message}
	if fence := b.AsFence; fence != nil {
		seen.IsFence, seen.First = true, !j.status.AfterProof.OutOfServiceFirst
		for _, text := range fence.Mounts {
			seen.Mounts = append(seen.Mounts, ParseMount(text))
		}
	}
	return seen
}

// IntendBan adds a ban. A later round, which has read it there, requests it.
func (j *Journal) IntendBan(class string, addresses []string, now Moment) {
	after := j.afterProof()
	after.Bans = append(after.Bans, v1alpha1.Ban{
		Class: class, NetworkFence: fmt.Sprintf("holdfast-%s-%s-%d", j.Name(), j.shortUID(), len(after.Bans)+1),
		Addresses: addresses, State: v1alpha1.BanIntended, Since: *now.stamp(),
	})
}

// BanStep is one try to bring a ban to a state.
type BanStep struct {
	To      v1alpha1.BanState
	Reached bool
	Err     error
}

// NoteBan notes a ban's last error, and its next state if that is reached.
func (j *Journal) NoteBan(class string, step BanStep, now Moment) {
	b := j.ban(class)
	if b.Message = ""; step.Err != nil {
		b.Message = step.Err.Error()
	}
	if step.Reached && b.State != step.To {
		b.State, b.Since = step.To, *now.stamp()
	}
}
