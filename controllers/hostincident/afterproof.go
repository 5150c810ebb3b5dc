// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const (
	// afterProofWithin limits the reads of gatherStorage, and again all actions of runAfterProof in one reconcile. They
	// only make a failover faster, so they may not hold it up.
	afterProofWithin = time.Second
	// driverCoolDown is how long ceph-csi refuses to lift a ban that it has set (BlocklistCoolDownPeriod in its source).
	driverCoolDown = 5 * time.Minute
)

// afterProof returns that part of the journal, and adds it if it is missing.
func (w *hostState) afterProof() *v1alpha1.AfterProof {
	if w.incident.Status.AfterProof == nil {
		w.incident.Status.AfterProof = &v1alpha1.AfterProof{}
	}
	return w.incident.Status.AfterProof
}

// gatherStorage reads what the storage may wait for, and the bans of the host.
func (r *Reconciler) gatherStorage(ctx context.Context, w *hostState) {
	ctx, done := context.WithTimeout(ctx, afterProofWithin)
	defer done()
	r.gatherBans(ctx, w)
	if j := w.snapshot.Journal; !j.ProofRecorded || j.OnlyVolumesCut {
		return
	}
	after, now := w.afterProof(), r.Clock.Now()
	if after.InspectedAt == nil && w.snapshot.SameBoot() && w.policy.Any(verdict.Settings.Enforced) {
		if err := r.inspectHost(ctx, w); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot find the host's CSI controllers; their Leases expire by themselves")
		}
		if len(w.leaders) == 0 {
			after.InspectedAt = &metav1.Time{Time: now}
		}
	}
	if ban := after.DriverBan; ban != nil {
		detaching := slices.ContainsFunc(w.snapshot.Attachments, func(a evidence.Attachment) bool { return a.Ending })
		if detaching && ban.Until.Sub(now) < driverCoolDown { // every detach renews the ban; the margin saves writes
			ban.Until = metav1.NewTime(now.Add(driverCoolDown + 10*time.Second))
		}
		w.snapshot.Storage.DriverBan, w.snapshot.Storage.DriverBanLeft = ban.Plugin, max(0, ban.Until.Sub(now))
	}
}

// inspectHost looks for pods on the host that lead a CSI controller, or whose driver bans the host by itself.
func (r *Reconciler) inspectHost(ctx context.Context, w *hostState) error {
	pods, err := r.allPodsOn(ctx, w.snapshot.Host.Node)
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(pods, bansByItself); i >= 0 && w.afterProof().DriverBan == nil {
		w.afterProof().DriverBan = &v1alpha1.DriverBan{Plugin: pods[i].Namespace + "/" + pods[i].Name, Until: metav1.NewTime(r.Clock.Now().Add(driverCoolDown))}
	}
	return r.gatherLeaders(ctx, w, pods)
}

// allPodsOn lists the pods of a host live and whole. The cache lacks most of them.
func (r *Reconciler) allPodsOn(ctx context.Context, host string) ([]corev1.Pod, error) {
	var pods corev1.PodList
	err := r.Live.List(ctx, &pods, client.MatchingFields{inventory.IndexPodNode: host})
	return pods.Items, err
}

// bansByItself reports whether a pod is a node plugin of ceph-csi with its own fencing.
func bansByItself(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return hasFlag(c, "enable-fencing") && hasFlag(c, "nodeserver") })
}

func hasFlag(c corev1.Container, name string) bool {
	return slices.ContainsFunc(slices.Concat(c.Command, c.Args), func(arg string) bool {
		arg = strings.TrimLeft(arg, "-")
		return arg == name || arg == name+"=true"
	})
}

// runAfterProof carries out an action that only makes the failover faster, or that ends a ban. No error of it stops the
// plan.
func (r *Reconciler) runAfterProof(ctx context.Context, w *hostState, s plan.Action) {
	began := r.Clock.Instant()
	defer func() { w.afterProofTook += r.Clock.Instant().Sub(began) }()
	ctx, done := context.WithTimeout(ctx, afterProofWithin-w.afterProofTook)
	defer done()
	switch s.Kind {
	case plan.EndLease:
		r.endLease(ctx, w, s.Target)
	case plan.IntendBan:
		r.intendBan(ctx, w, s.Target)
	case plan.RequestBan, plan.LiftBan:
		r.changeBan(ctx, w, s)
	case plan.MarkNotReady:
		if err := r.markNotReady(ctx, w); err != nil {
			logf.FromContext(ctx).Info("Cannot mark the host as not ready; Kubernetes will do that", "because", err.Error())
		}
	}
}
