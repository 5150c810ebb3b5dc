// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package appstate

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// ReadHealth reads the probe results of the app's pods once, so that the parts of the status agree.
func (s *State) ReadHealth(prober *observation.Prober) {
	if s.Health != nil {
		return
	}
	s.Health = make(map[string]observation.Health, len(s.Guarded.Pods))
	for i := range s.Guarded.Pods {
		uid := string(s.Guarded.Pods[i].UID)
		if h, asked := prober.Health(uid); asked {
			s.Health[uid] = h
		}
	}
}

// OnlyKernelAnswers reports whether the pod's probes pass only because the kernel of its hung host accepts connections.
func (s *State) OnlyKernelAnswers(p *corev1.Pod) bool {
	h := s.Incidents[p.Spec.NodeName]
	return h != nil && h.Status.Verdict == verdict.Hung.String() && s.Health[string(p.UID)].Serving == evidence.ServingYes &&
		probes.OnlyConnect(s.Facts[p.UID].Probes)
}

// AnsweredStart returns the last start of the pod's containers, if this leader or an earlier one has heard the application
// since then, and nil otherwise.
func (s *State) AnsweredStart(p *corev1.Pod) *metav1.Time {
	start := LastStart(p)
	for _, m := range s.App.Status.Members {
		if m.PodUID == string(p.UID) && start != nil && start.Equal(m.AnsweredStart) {
			return m.AnsweredStart
		}
	}
	return nil
}

// LastStart returns when a container of the pod last started, or nil if none runs.
func LastStart(p *corev1.Pod) (last *metav1.Time) {
	for i := range p.Status.ContainerStatuses {
		if now := p.Status.ContainerStatuses[i].State.Running; now != nil && (last == nil || last.Before(&now.StartedAt)) {
			last = &now.StartedAt
		}
	}
	return last
}
