// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// movedFrom returns the host that an open move takes the pod's predecessor from, or "". The successor is a pod of the
// app's own workload on a claim of the moved pod. A StatefulSet gives it the same name.
func (s *state) movedFrom(p *corev1.Pod) string {
	owner := metav1.GetControllerOfNoCopy(p)
	for _, app := range s.guardingApps.OfPod(p) {
		move := guardedapp.OpenMove(&app.GuardedStatefulApp)
		if move == nil || owner == nil || !isOwnPod(app, p) || owner.Kind == workloads.KindStatefulSet && p.Name != move.Pod {
			continue
		}
		if slices.ContainsFunc(podfacts.ClaimsOf(p), func(claim string) bool { return slices.Contains(move.Claims, claim) }) {
			return move.Host
		}
	}
	return ""
}

func isOwnPod(app *guardedapp.App, p *corev1.Pod) bool {
	return slices.ContainsFunc(app.Pods, func(own corev1.Pod) bool { return own.UID == p.UID })
}
