// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package remediation

import (
	"cmp"
	"context"

	"github.com/holdfast-dev/holdfast/engine/journal"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
)

// What medik8s writes on a HostRemediation.
const (
	annotationNode     = "remediation.medik8s.io/node-name"
	annotationTimedOut = "remediation.medik8s.io/nhc-timed-out"
)

// state is what is known about the host of a HostRemediation.
type state struct {
	host string
	// timedOut means that the NodeHealthCheck no longer waits for the answer.
	timedOut bool
	// node is nil if there is none.
	node *corev1.Node
	// incident is the open one of the host, or nil.
	incident *v1alpha1.HostIncident
	// guarded means that the host has a guarded pod.
	guarded bool
	// vacated means that its incident has released everything, and waits for no application any more.
	vacated bool
}

// responsible reports whether Holdfast decides what becomes of the host.
func (s state) responsible() bool { return s.node != nil && (s.incident != nil || s.guarded) }

// keepsOthersAway reports whether another remediator could harm a guarded pod. It cannot once the pods have left, and may be
// the only one who can repair or replace the machine.
func (s state) keepsOthersAway() bool { return s.responsible() && (s.guarded || !s.vacated) }

// hostOf returns the name of the Node. That of the HostRemediation is not always the same.
func hostOf(request client.Object) string {
	return cmp.Or(request.GetAnnotations()[annotationNode], request.GetName())
}

func (r *Reconciler) gather(ctx context.Context, request *v1alpha1.HostRemediation) (state, error) {
	s := state{host: hostOf(request)}
	_, s.timedOut = request.Annotations[annotationTimedOut]
	var node corev1.Node
	err := r.Client.Get(ctx, types.NamespacedName{Name: s.host}, &node)
	if client.IgnoreNotFound(err) != nil {
		return s, err
	}
	if err == nil {
		s.node = &node
	}
	incidents, err := history.List(ctx, r.Client)
	if err != nil {
		return s, err
	}
	for _, h := range incidents {
		if h.Spec.NodeName == s.host && h.InForce() {
			s.incident, s.vacated = h, journal.Vacated(&h.Status, r.Clock.Now())
		}
	}
	s.guarded, err = r.isGuarded(ctx, s)
	return s, err
}

// isGuarded reports whether the Node has a guarded pod. Only a live read denies it, because the cache may lack a pod that
// has just been bound. The Node's label outlasts the pods while an incident is open.
func (r *Reconciler) isGuarded(ctx context.Context, s state) (bool, error) {
	node := s.node
	if node == nil {
		return false, nil
	}
	if _, marked := node.Labels[v1alpha1.LabelCarries]; marked && !s.vacated {
		return true, nil
	}
	var pods corev1.PodList
	err := r.Live.List(ctx, &pods, client.MatchingFields{indexed.PodNode: node.Name}, client.HasLabels{v1alpha1.LabelApp})
	return len(pods.Items) > 0, err
}
