// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// reportsMaxAge is how long the lists of Events and of NodeClaims are used, for all hosts together. They are read only while
// a host with an incident may be gone, so that a healthy cluster pays nothing for them.
const reportsMaxAge = 2 * time.Second

var nodeClaimList = schema.GroupVersionKind{Group: "karpenter.sh", Version: "v1", Kind: "NodeClaimList"}

// gatherMachine finds out who owns the machine of a host with an incident, and whether its provider reports it as gone. The
// admission policies let only the provider's accounts make either report.
func (l *look) gatherMachine(ctx context.Context, guarded bool) {
	n, m := l.Node, &l.Seen.Machine
	if l.Seen.Asked.Machine = true; n == nil {
		return
	}
	m.Owner = nodefacts.OwnerOf(n, l.Policy.Trusts(l.Seen.Host))
	if n.Spec.ProviderID == "" || !guarded {
		return
	}
	by, at := "Karpenter", l.Clock.Now()
	if !l.terminatedByKarpenter(ctx, n) {
		if nodefacts.Ready(n) {
			return
		}
		by, at = "the cloud controller manager", l.reportedGoneAt(ctx, n)
	}
	if !at.Before(l.Journal.Incident().CreationTimestamp.Time) { // an earlier report is about another failure
		first := l.Journal.Memory().ReportedGone.Since(memory.UID(l.Seen.Host.NodeUID), l.Clock.Instant())
		m.Gone = evidence.ProviderReport{By: by, NodeUID: string(n.UID), NodeAge: at.Sub(n.CreationTimestamp.Time), FirstSeen: first}
	}
}

// gatherAttachedOnly finds the writers that a machine which is reported as gone cannot get in the way of.
func (l *look) gatherAttachedOnly(ctx context.Context) {
	for i := range l.Seen.Writers {
		w := &l.Seen.Writers[i]
		w.AttachedOnly = l.Seen.Machine.Gone.By != "" && storage.AttachedOnly(ctx, l.Cache, l.Pods[w.UID])
	}
}

// terminatedByKarpenter reports whether Karpenter has taken its finalizer off a deleted Node because the instance is
// terminated. It also takes it off, without a look at the instance, if not exactly one NodeClaim names the Node.
func (r *Reader) terminatedByKarpenter(ctx context.Context, n *corev1.Node) bool {
	if n.DeletionTimestamp == nil || !slices.Contains(n.Finalizers, v1alpha1.FinalizerNode) ||
		slices.Contains(n.Finalizers, admission.KarpenterFinalizer) {
		return false
	}
	return r.nodeClaims.Get("", r.Clock.Instant(), reportsMaxAge, func() map[string]int {
		list, claims := &unstructured.UnstructuredList{}, map[string]int{}
		list.SetGroupVersionKind(nodeClaimList)
		r.listReports(ctx, list)
		for _, claim := range list.Items {
			id, _, _ := unstructured.NestedString(claim.Object, "status", "providerID")
			claims[id]++
		}
		return claims
	})[n.Spec.ProviderID] == 1
}

// reportedGoneAt returns when the cloud controller manager last said that the instance of a Node does not exist. It is zero if
// it has not. The controller repeats its Event as long as the Node exists, so nothing has to be journalled.
func (r *Reader) reportedGoneAt(ctx context.Context, n *corev1.Node) time.Time {
	return r.goneEvents.Get("", r.Clock.Instant(), reportsMaxAge, func() map[types.UID]time.Time {
		list, latest := &corev1.EventList{}, map[types.UID]time.Time{}
		r.listReports(ctx, list, client.InNamespace(metav1.NamespaceDefault), client.MatchingFields{"reason": admission.ReasonDeletingNode})
		for _, e := range list.Items {
			times := []time.Time{latest[e.InvolvedObject.UID], e.LastTimestamp.Time, e.EventTime.Time}
			if e.Series != nil {
				times = append(times, e.Series.LastObservedTime.Time)
			}
			latest[e.InvolvedObject.UID] = slices.MaxFunc(times, time.Time.Compare)
		}
		return latest
	})[n.UID]
}

// listReports reads a list live. If that fails, the list stays empty, and so proves nothing.
func (r *Reader) listReports(ctx context.Context, list client.ObjectList, options ...client.ListOption) {
	if _, err := request(ctx, func(c context.Context) error { return r.Live.List(c, list, options...) }); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read whether the provider reports machines as gone, retrying")
	}
}
