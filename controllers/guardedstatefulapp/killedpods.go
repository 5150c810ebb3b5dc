// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	// killedExitCode is that of a container that was ended by SIGKILL.
	killedExitCode = 137
	// clockDifference is how far the clock of a host may be behind the API server's.
	clockDifference = 2 * time.Second
	// handlesSignalsAfter is how long a process may run before it listens for SIGTERM. The first process of a container ignores a
	// signal that comes earlier, as it does when Longhorn deletes a replacement pod to have its volume mounted again.
	handlesSignalsAfter = 10 * time.Second
)

// noteKilledPods records the last pod that had not ended when its grace period was over. That is seen only while the pod's
// object still exists.
func (s *state) noteKilledPods() {
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		hung := slices.ContainsFunc(s.App.Status.Repairs, func(r v1alpha1.AppRepair) bool { return r.PodUID == string(p.UID) })
		if p.DeletionTimestamp == nil || p.Spec.TerminationGracePeriodSeconds == nil || hung || s.Incidents[p.Spec.NodeName] != nil {
			continue
		}
		for _, c := range p.Status.ContainerStatuses {
			if end := c.State.Terminated; end != nil && usedUpGrace(p, end) {
				now := &v1alpha1.KilledPod{Pod: p.Name, Container: c.Name, GraceSeconds: *p.Spec.TerminationGracePeriodSeconds, At: end.FinishedAt}
				s.statusChanged = s.statusChanged || s.App.Status.Killed == nil || !s.App.Status.Killed.At.Equal(&now.At)
				s.App.Status.Killed = now
			}
		}
	}
}

// usedUpGrace reports whether a container was killed although it had the whole grace period that its pod asks for.
func usedUpGrace(p *corev1.Pod, end *corev1.ContainerStateTerminated) bool {
	asked := *p.Spec.TerminationGracePeriodSeconds
	given := time.Duration(ptr.Deref(p.DeletionGracePeriodSeconds, asked)) * time.Second
	deadline := p.DeletionTimestamp.Time
	killed := end.ExitCode == killedExitCode && end.Reason == "Error" && !end.FinishedAt.Add(clockDifference).Before(deadline)
	wasStarting := deadline.Add(-given).Sub(end.StartedAt.Time) < handlesSignalsAfter
	shortened := given > 0 && given < time.Duration(asked)*time.Second
	return killed && !wasStarting && !shortened
}
