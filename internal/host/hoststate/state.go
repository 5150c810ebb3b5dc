// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"errors"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// State is a decision about a host, with the objects that its snapshot was made from.
type State struct {
	plan.Decision
	Settings []v1alpha1.DecidedSetting
	// BudgetSince is when the budget's window begins. If it is zero, everything counts.
	BudgetSince time.Time

	// Journal is nil if no incident is open.
	Journal *journal.Journal
	journal.Surroundings
	// IncidentsRead is false if the incidents could not be listed.
	IncidentsRead bool
	Memory        *memory.Host

	// Node is nil if it is missing or was not read.
	Node *corev1.Node
	// Pods has the writers on the host, by UID. Observed has the UIDs of those whose app is in mode Observe.
	Pods     map[string]*corev1.Pod
	Observed map[string]bool
	// HasGuardedPod is true if a pod on the host passes [NeedsNodeKept].
	HasGuardedPod bool
	// Attached has all attachments of the host. They must not be changed.
	Attached []storagev1.VolumeAttachment
	Apps     []guardedapp.App
	// RecoveredApps has the keys of the incident's apps that serve elsewhere.
	RecoveredApps []string
	RestorePoints map[string]journal.WantedRestorePoint
	// Leaders has the Leases of CSI controllers on the host, by "namespace/name".
	Leaders map[string]*coordinationv1.Lease
	// RereadIn is the delay until a device must be read again. It is zero if none must.
	RereadIn time.Duration

	kubelet observation.Kubelet
	guards  guardedapp.GuardingApps
	// appsRead has the apps that a live look has taken from the cache.
	appsRead map[types.NamespacedName]appVersion
	// readTook is how long the API server took for the first requests.
	readTook time.Duration
	// allPods are those of the host, guarded or not.
	allPods []corev1.Pod
	profile *v1alpha1.FencingProfile
	devices []power.Device
	// awaited are those of them whose next reading is worth waiting for.
	awaited []power.Device
}

// HasFailedProbe reports whether the latest probe of an application on the host failed.
func (s *State) HasFailedProbe() bool {
	return slices.ContainsFunc(s.Seen.Apps, func(a evidence.App) bool { return a.Answered < a.Asked })
}

// PodNamed returns the pod "namespace/name" of the host, guarded or not, as the cache would trim it. It is nil if there is none.
func (s *State) PodNamed(key string) *corev1.Pod {
	for i := range s.allPods {
		if p := &s.allPods[i]; p.Namespace+"/"+p.Name == key {
			return cmp.Or(s.Pods[string(p.UID)], p).DeepCopy() // a guarded pod may have been written in this round
		}
	}
	return nil
}

// NextIncident returns the incident that is to be opened for the host.
func (r *Reader) NextIncident(s *State) (*v1alpha1.HostIncident, error) {
	if !s.IncidentsRead {
		return nil, errors.New("the incidents could not be read")
	}
	return s.Incidents.Next(&s.Seen, fencedBy(s.Node), r.observeOnly, r.Clock.Now()), nil
}

// Opened gives the state the journal of an incident that has just been created.
func (r *Reader) Opened(s *State, created *v1alpha1.HostIncident) {
	s.Journal = r.Continue(created, s.Memory, r.Clock.Instant())
}

// slowRead is the time for one read from which those before a command would use up half of its usual time.
const slowRead = 500 * time.Millisecond

// Lag returns the time that each step of the manager gets on a slow API server. Unlike slow writes, slow reads say nothing about
// when a host has last shown life, so they are not in the snapshot.
func (s *State) Lag() time.Duration {
	if s.readTook >= slowRead {
		return evidence.MaxLag
	}
	return s.Seen.WriteLag
}
