// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package journal keeps the record of an incident in the status of its HostIncident. It applies actions and answers to the
// status, and derives from it the evidence for the next decision. No other package changes a journal, and the manager and
// the simulation both run this one.
//
// It has no client and no clock: the caller passes the present moment, and stores the result.
package journal

import (
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// Moment is one moment on the observer's own clock, and as the time of day that is stored.
type Moment struct {
	Instant evidence.Instant
	Wall    time.Time
}

func (m Moment) stamp() *metav1.Time { return &metav1.Time{Time: m.Wall} }

// since returns how long ago a stored time was. One in the future counts as now.
func (m Moment) since(t metav1.Time) time.Duration { return max(0, m.Wall.Sub(t.Time)) }

// timeOf returns an instant as it is stored, and instantOf turns it back. Both round towards the future.
func (m Moment) timeOf(i evidence.Instant) *metav1.Time {
	return &metav1.Time{Time: m.Wall.Add(i.Sub(m.Instant)).Add(time.Second - time.Millisecond).Truncate(time.Second)}
}

func (m Moment) instantOf(t metav1.Time) evidence.Instant {
	return m.Instant - evidence.Instant(m.since(t))
}

// Leader is the process that keeps a journal.
type Leader struct {
	// Self names it in the journal: the pod's name and a suffix that changes with each start.
	Self string
	// CallDeadline is how long it waits for a device or an agent. An Off command whose attempt has no CallSeconds takes at
	// most twice as long.
	CallDeadline time.Duration
}

// DefaultCallDeadline is the CallDeadline of the manager.
const DefaultCallDeadline = 2500 * time.Millisecond

// Journal is one incident with the changes that its leader has made since it read it. Its caller stores them.
type Journal struct {
	leader   Leader
	memory   *memory.Incident
	incident *v1alpha1.HostIncident
	// status is that of incident, and stored that of the API server.
	status, stored *v1alpha1.HostIncidentStatus
}

// Continue returns the journal of a stored incident, which it never changes. The journal has the answers of devices that
// have come since the incident was stored.
func (l Leader) Continue(stored *v1alpha1.HostIncident, host *memory.Host, now evidence.Instant) *Journal {
	j := &Journal{leader: l, memory: host.Incident(memory.UID(stored.UID), now)}
	j.Stored(stored)
	j.AddAnswers()
	j.memory.Inherit.Do(func() { j.inheritFailures(&host.Writes, now) })
	for _, a := range stored.Status.Attempts {
		if a.State != v1alpha1.AttemptIntended {
			j.memory.Calls.Journalled(memory.Command(a.ID))
		}
	}
	return j
}

// Stored continues with the incident as the API server has returned it after a write.
func (j *Journal) Stored(stored *v1alpha1.HostIncident) {
	j.incident, j.stored = stored.DeepCopy(), &stored.Status
	j.status = &j.incident.Status
}

// Incident returns the incident with all changes. Only this package may change it.
func (j *Journal) Incident() *v1alpha1.HostIncident { return j.incident }

// Name returns the incident's name. It is empty for a nil journal.
func (j *Journal) Name() string {
	if j == nil {
		return ""
	}
	return j.incident.Name
}

// Memory returns what the leader remembers of the incident.
func (j *Journal) Memory() *memory.Incident { return j.memory }

// TooNew reports whether a newer version has written the journal. This one must then leave it alone.
func (j *Journal) TooNew() bool {
	return j != nil && j.stored.JournalVersion > v1alpha1.JournalVersionNewest
}

// Host returns the machine and the boot that the incident is about. now is what its Node shows.
func (j *Journal) Host(now evidence.Host) evidence.Host {
	s := j.incident.Spec
	host := evidence.Host{Node: s.NodeName, NodeUID: s.NodeUID, BootID: s.BootID, SystemUUID: s.SystemUUID, ProviderID: s.ProviderID}
	if s.ProviderID == "" && s.NodeUID == now.NodeUID { // an earlier release recorded none, and a Node's provider ID never changes
		host.ProviderID = now.ProviderID
	}
	return host
}

// Apply carries out an action that changes nothing but the journal, and reports whether the action is of that kind.
func (j *Journal) Apply(action plan.Action, because string, now Moment) bool {
	switch action.Kind {
	case plan.CloseAttempt:
		a := j.attempt(action.Target)
		a.State, a.SettledAt, a.Message = attemptStates.stored(action.NewState), now.stamp(), a.Message+"; "+because
	case plan.Distrust:
		j.status.Distrusted = append(j.status.Distrusted, action.Target)
	case plan.RecordPowerOn:
		j.status.PowerBack.SeenOnAt = now.stamp()
	default:
		return false
	}
	return true
}

// find returns the first element that passes the test, or nil.
func find[T any](list []T, test func(*T) bool) *T {
	for i := range list {
		if test(&list[i]) {
			return &list[i]
		}
	}
	return nil
}

// nextID returns an ID of the form prefix and number that no element has or had.
func nextID[T any](prefix string, list []T, id func(T) string) string {
	last := 0
	for _, element := range list {
		if n, err := strconv.Atoi(strings.TrimPrefix(id(element), prefix)); err == nil {
			last = max(last, n)
		}
	}
	return prefix + strconv.Itoa(last+1)
}
