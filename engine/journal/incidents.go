// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Incidents are those of all hosts, including the ones that are over. Nobody changes them. They are pointers, because hundreds
// of hosts may be reconciled at once beside thousands of incidents.
type Incidents []*v1alpha1.HostIncident

// IncidentsIn returns the items of a list without copying them.
func IncidentsIn(items []v1alpha1.HostIncident) Incidents {
	all := make(Incidents, len(items))
	for i := range items {
		all[i] = &items[i]
	}
	return all
}

func (all Incidents) find(test func(*v1alpha1.HostIncident) bool) *v1alpha1.HostIncident {
	if i := slices.IndexFunc(all, test); i >= 0 {
		return all[i]
	}
	return nil
}

// Open returns the host's incident that is not over, or nil. Apps in mode Observe have incidents of their own.
func (all Incidents) Open(host string, observeOnly bool) *v1alpha1.HostIncident {
	return all.find(func(h *v1alpha1.HostIncident) bool {
		return h.Spec.NodeName == host && h.Spec.ObserveOnly == observeOnly && !h.Status.Step.Over()
	})
}

// InForce reports whether a host has an open incident that Holdfast acts on.
func (all Incidents) InForce(host string) bool { return all.Open(host, false) != nil }

// KeepsPodsAway reports whether a host has an incident that makes it no place for other pods. One that has seen its host recover
// without a fence only waits for a write, perhaps to the pod of a single tenant.
func (all Incidents) KeepsPodsAway(host string) bool {
	h := all.Open(host, false)
	return h != nil && (h.Status.Verdict != verdict.Healthy.String() || len(h.Status.Attempts) > 0 || h.Status.Proof != nil)
}

// AnyOfBoot reports whether Holdfast has acted on an incident of this boot.
func (all Incidents) AnyOfBoot(host evidence.Host) bool {
	return all.find(func(h *v1alpha1.HostIncident) bool { return isOfBoot(h, host.Node, host.BootID) && !h.Spec.ObserveOnly }) != nil
}

// CausedReboot reports whether Holdfast had switched off the boot that ended with a reboot.
func (all Incidents) CausedReboot(b evidence.Reboot) bool {
	return all.find(func(h *v1alpha1.HostIncident) bool {
		return isOfBoot(h, b.Host, b.OldBoot) && h.Status.PowerBack != nil
	}) != nil
}

func isOfBoot(h *v1alpha1.HostIncident, host, boot string) bool {
	return h.Spec.NodeName == host && h.Spec.BootID == boot
}

// Next returns a new incident for the host of a snapshot. The object is the lock for its host. Its name has the node, the
// boot, and a number that grows with each incident of that boot. Deleted incidents count if a pod's hold still names them,
// or the Node's taint, whose value is fencedBy.
func (all Incidents) Next(seen *evidence.Snapshot, fencedBy string, observeOnly bool, now time.Time) *v1alpha1.HostIncident {
	host := seen.Host
	last := episodeOf(fencedBy, host)
	for _, w := range seen.Writers {
		last = max(last, episodeOf(w.HeldBy, host))
	}
	for _, h := range all {
		if isOfBoot(h, host.Node, host.BootID) && h.Spec.ObserveOnly == observeOnly {
			last = max(last, h.Spec.Episode)
		}
	}
	prefix := namePrefix(host)
	if observeOnly {
		prefix += "o"
	}
	next := &v1alpha1.HostIncident{
		ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(prefix, last+1), Labels: map[string]string{v1alpha1.LabelNoBackup: "true"}},
		Spec: v1alpha1.HostIncidentSpec{NodeName: host.Node, NodeUID: host.NodeUID, BootID: host.BootID, SystemUUID: host.SystemUUID,
			ProviderID: foreign.ID(host.ProviderID, maxProviderID), Episode: last + 1, ObserveOnly: observeOnly},
	}
	next.Spec.EarlierCommandAt = all.commandBefore(next.Spec, now)
	return next
}

// previousEpisode returns the incident before one of the same boot, or nil.
func (all Incidents) previousEpisode(of v1alpha1.HostIncidentSpec) *v1alpha1.HostIncident {
	return all.find(func(h *v1alpha1.HostIncident) bool {
		return isOfBoot(h, of.NodeName, of.BootID) && h.Spec.ObserveOnly == of.ObserveOnly && h.Spec.Episode == of.Episode-1
	})
}

const (
	// A node flaps once its boot has had flapsAfter incidents, while each further one begins within flapPause of the end of the last,
	// and has not lasted for flapLength.
	flapsAfter = 2
	flapPause  = 10 * time.Minute
	flapLength = 2 * time.Minute
)

// IsFlap reports whether an incident only repeats those just before it.
func (all Incidents) IsFlap(h *v1alpha1.HostIncident, now time.Time) bool {
	if h.Spec.Episode <= flapsAfter || hasActed(h) || now.Sub(h.CreationTimestamp.Time) >= flapLength {
		return false
	}
	previous := all.previousEpisode(h.Spec)
	return previous != nil && h.CreationTimestamp.Sub(EndedAt(previous)) < flapPause
}

// maxProviderID is the limit of the schema. The digest of a longer ID names no machine, so nothing is commanded by it.
const maxProviderID = 1024

// NamesBoot reports whether a name is that of an incident of this host and boot.
func NamesBoot(name string, host evidence.Host) bool { return episodeOf(name, host) > 0 }

// maxNodeInName leaves room for the rest of an incident's name in the value of a label.
const maxNodeInName = 40

func namePrefix(h evidence.Host) string {
	sum := sha256.Sum256([]byte(h.Node + "\n" + h.BootID))
	node := h.Node
	if len(node) > maxNodeInName {
		node = strings.TrimRight(node[:maxNodeInName], ".-") // the suffix begins with a dash
	}
	return node + "-" + hex.EncodeToString(sum[:4]) + "-"
}

// episodeOf returns the episode in the name of an incident of this host and boot, and 0 for any other name.
func episodeOf(name string, h evidence.Host) int32 {
	number, ok := strings.CutPrefix(name, namePrefix(h))
	n, err := strconv.ParseInt(number, 10, 32)
	if !ok || err != nil || n < 1 {
		return 0
	}
	return int32(n)
}
