// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/permit"
)

// Records are the HostIncidents as the API server has stored them.
type Records struct {
	// Incidents is replaced by every write, so that a list which was read does not change.
	Incidents journal.Incidents
	// Journal is that of the host's open incident, without the ages that only an observer knows. IncidentHost is the host that
	// it names. OpenedAt is when it was created, and StepSince when it reached its step.
	Journal             evidence.Journal
	IncidentHost        evidence.Host
	OpenedAt, StepSince time.Duration
	// hadPowerBack is true once the journal has said so, until it owes the power anew.
	hadPowerBack bool
	writes       int
}

// OpenIncident returns the host's open incident, or nil.
func (w *World) OpenIncident() *v1alpha1.HostIncident { return w.Incidents.Open(w.Host.Name, false) }

// Store creates or replaces an incident, and sets the fields that an API server sets.
func (w *World) Store(h *v1alpha1.HostIncident) {
	w.writes++
	h.ResourceVersion = strconv.Itoa(w.writes)
	w.Incidents = slices.Clone(w.Incidents)
	if i := slices.IndexFunc(w.Incidents, func(stored *v1alpha1.HostIncident) bool { return stored.Name == h.Name }); i >= 0 {
		w.Incidents[i] = new(*h)
	} else {
		h.UID, h.CreationTimestamp = types.UID(h.ResourceVersion), metav1.NewTime(w.Moment().Wall)
		w.Incidents = append(w.Incidents, new(*h))
	}
	if h.Spec.NodeName == w.Host.Name {
		w.readJournal(h)
	}
}

// readJournal updates what is derived from the host's incident, and checks the incident against the truth.
func (w *World) readJournal(h *v1alpha1.HostIncident) {
	j, before := journal.Leader{}.Continue(h, &memory.Host{}, 0), w.Journal
	w.Journal = j.Evidence(journal.Surroundings{Incidents: w.Incidents}, w.Moment())
	w.IncidentHost, w.OpenedAt = j.Host(evidence.Host{}), h.CreationTimestamp.Sub(Epoch)
	if w.Journal.Step != before.Step {
		w.StepSince = w.Now
	}
	if w.Journal.ProofRecorded && !before.ProofRecorded {
		for _, a := range w.Addresses { // of pods that have ended before
			a.releasedAt = w.Now
		}
	}
	back := w.Journal.PowerBack
	w.hadPowerBack = back.SeenOn || w.hadPowerBack && back.State == evidence.PowerBackIntended
	w.checkRestorePoints(h)
	if !w.Journal.Open() {
		keptOff := slices.ContainsFunc(w.Devices, func(d *Device) bool { return d.ordersOff })
		w.never(keptOff && w.Journal.Step == evidence.StepClosed, "the incident is closed while a driver keeps the host off")
		w.never(w.Blocklist.Fence.Name != "", "the incident has ended, and nobody will lift its ban")
		w.forgetAddresses()
		w.Journal = evidence.Journal{}
	}
}

// ChangeIncident has somebody else change the host's open incident.
func (w *World) ChangeIncident(change func(*v1alpha1.HostIncident)) {
	if h := w.OpenIncident().DeepCopy(); h != nil {
		change(h)
		w.Store(h)
	}
}

func (w *World) approve() {
	w.ChangeIncident(func(h *v1alpha1.HostIncident) {
		metav1.SetMetaDataAnnotation(&h.ObjectMeta, v1alpha1.AnnotationApproved, h.Spec.BootID)
	})
}

// incidentElsewhere stores a closed incident of another host.
func (w *World) incidentElsewhere(host string, keep func(*journal.Journal)) {
	seen := &evidence.Snapshot{Host: evidence.Host{Node: host}}
	j := journal.Leader{}.Continue(w.Incidents.Next(seen, "", false, w.Moment().Wall), &memory.Host{}, 0)
	keep(j)
	seen.Listed, seen.Journal.Name = true, j.Name()
	grant, _ := permit.Case{Snapshot: seen}.EndIncident() // that host has no writer
	j.End(grant, evidence.StepClosed, w.Moment())
	w.Store(j.Incident())
}

// fenceOther has another host switched off by n commands, as if all but the last had no effect.
func (w *World) fenceOther(n int) {
	w.Cluster.FencedAt = append(w.Cluster.FencedAt, w.Now)
	w.incidentElsewhere(fmt.Sprint("fenced-", len(w.Cluster.FencedAt)), func(j *journal.Journal) {
		for range n {
			j.IntendOff(journal.OffIntent{Before: evidence.PowerOn}, w.Moment())
		}
	})
}

// SpendBudget sets the size of the fence budget, and has other hosts switched off or forgotten until so many count.
func (w *World) SpendBudget(used, size int) {
	w.Budget.Count, w.Cluster.FencedAt = int32(size), nil //nolint:gosec // a few hosts
	w.Incidents = slices.DeleteFunc(slices.Clone(w.Incidents), func(h *v1alpha1.HostIncident) bool {
		return strings.HasPrefix(h.Name, "fenced-")
	})
	for range used {
		w.fenceOther(1)
	}
}

// ObservedHost returns the host of the open incident, or else the host that the Node names now.
func (w *World) ObservedHost() evidence.Host {
	if w.Journal.Open() {
		return w.IncidentHost
	}
	return w.CurrentHost()
}

// CurrentHost returns the host that the Node names now.
func (w *World) CurrentHost() evidence.Host {
	n := w.Host.Node
	return evidence.Host{Node: w.Host.Name, NodeUID: n.UID, BootID: n.BootID, SystemUUID: n.SystemUUID, ProviderID: w.Cloud.ProviderID}
}

// CurrentStep returns the step of the open incident, or Closed if there is none.
func (w *World) CurrentStep() string {
	if !w.Journal.Open() {
		return string(evidence.StepClosed)
	}
	return string(w.Journal.Step)
}

// deletionHasFailed reports whether the journal says that a pod could not be deleted.
func (w *World) deletionHasFailed(p *Pod) bool {
	h := w.OpenIncident()
	return h != nil && slices.ContainsFunc(h.Status.FailedActions, func(a v1alpha1.FailedAction) bool {
		return a.Action == evidence.ActionDeletePod && a.Target == p.UID
	})
}
