// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// ParseMount reads "pod UID/PersistentVolume", as agents report a mount and journals store it.
func ParseMount(text string) evidence.Mount {
	pod, volume, _ := strings.Cut(text, "/")
	return evidence.Mount{Pod: pod, Volume: volume}
}

func isFence(b v1alpha1.Ban) bool { return b.AsFence != nil }

// FenceBans returns the bans that are the host's fence.
func (j *Journal) FenceBans() []v1alpha1.Ban {
	return slices.DeleteFunc(slices.Clone(j.Bans()), func(b v1alpha1.Ban) bool { return !isFence(b) })
}

func (j *Journal) intendFenceBans(orders []evidence.BanOrder, now Moment) {
	for _, order := range orders {
		j.IntendBan(order.Class, order.Addresses, now)
		fence := &v1alpha1.BanAsFence{}
		for _, m := range order.Mounts {
			fence.Mounts = append(fence.Mounts, m.Pod+"/"+m.Volume)
		}
		j.ban(order.Class).AsFence = fence
	}
}

// BanReading is one look at the NetworkFence of a ban that is the host's fence.
type BanReading struct {
	Request evidence.BanRequest
	// Err is why it could not be read, or what csi-addons reports.
	Err error
	// InService is Yes if the Node lacks the out-of-service taint. With the first confirmation, the Node must have been
	// read after the NetworkFence.
	InService evidence.Fact
}

// ObserveFenceBans reads the bans that are the host's fence and are not being lifted, notes their progress, and returns what
// their NetworkFences show, by class. It forgets them if they were never created and no command can still do so: they would keep
// a host that comes back from its pods.
func (j *Journal) ObserveFenceBans(read func(v1alpha1.Ban) BanReading, now Moment) map[string]evidence.BanRequest {
	requests, neverCreated := map[string]evidence.BanRequest{}, true
	for _, b := range j.FenceBans() {
		if state := banStates.seen(b.State); state == evidence.BanLifting || state.Ended() {
			neverCreated = false
			continue
		}
		reading := read(b)
		j.noteReading(b, reading, now)
		requests[b.Class] = reading.Request
		neverCreated = neverCreated && b.State == v1alpha1.BanIntended && reading.Request == evidence.RequestMissing
	}
	onlyIn := func(states ...v1alpha1.AttemptState) bool {
		return !slices.ContainsFunc(j.status.Attempts, func(a v1alpha1.Attempt) bool { return a.Blocklist && !slices.Contains(states, a.State) })
	}
	neverSent := onlyIn(v1alpha1.AttemptFailed)
	if len(requests) > 0 && (neverSent || neverCreated && onlyIn(v1alpha1.AttemptFailed, v1alpha1.AttemptSuperseded)) {
		j.status.AfterProof.Bans = slices.DeleteFunc(j.status.AfterProof.Bans, isFence)
	}
	return requests
}

// NoteOutOfService notes if the Node has the out-of-service taint before a ban that could be its fence. ceph-csi's own ban
// outlasts the taint.
func (j *Journal) NoteOutOfService(node evidence.Node) {
	if node.OutOfService {
		j.afterProof().OutOfServiceFirst = true
	}
}

// CameOutOfServiceFirst reports whether that was noted in this incident.
func (j *Journal) CameOutOfServiceFirst() bool {
	return j.status.AfterProof != nil && j.status.AfterProof.OutOfServiceFirst
}

func (j *Journal) noteReading(b v1alpha1.Ban, reading BanReading, now Moment) {
	step := BanStep{To: v1alpha1.BanRequested, Err: reading.Err}
	if b.State != v1alpha1.BanInForce {
		step.Reached = reading.Request == evidence.RequestPending || reading.Request == evidence.RequestConfirmed
		if reading.Request == evidence.RequestConfirmed && reading.InService != evidence.NotKnown {
			step.To = v1alpha1.BanInForce
		}
		if reading.InService == evidence.No {
			j.afterProof().OutOfServiceFirst = true
		}
	}
	j.NoteBan(b.Class, step, now)
}
