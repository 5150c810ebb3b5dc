// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
	"github.com/holdfast-dev/holdfast/engine/recycle"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// act labels the objects that the admission policies protect, and updates the probes. An app that is deleted or in mode
// Observe takes its labels back instead.
func (r *Reconciler) act(ctx context.Context, s *state) error {
	r.abandonRepair(s)
	switch {
	case s.App.DeletionTimestamp != nil:
		r.Recycler.Stop(appstate.Key(&s.App), "the app is being deleted")
		err := r.release(ctx, s)
		if s.gone = !hasFinalizer(&s.App); s.gone {
			r.Prober.SetTargets(appstate.Key(&s.App), nil)
		} else {
			r.setProbeTargets(ctx, s) // probed until its hold ends, also by a new leader
		}
		return err
	case s.refused != nil && !hasFinalizer(&s.App):
		s.Guarded.Pods, s.OtherPods = nil, nil // it guards nothing, so no pod is changed
		r.setProbeTargets(ctx, s)
		return errors.Join(r.unlist(ctx, client.ObjectKeyFromObject(&s.App)), r.deleteBudget(ctx, s))
	case s.App.Spec.Mode == v1alpha1.ModeObserve:
		r.setProbeTargets(ctx, s)
		// In this mode, recycle only ends an open round, and no snapshot is deleted.
		return errors.Join(r.deleteBudget(ctx, s), r.release(ctx, s), r.listRestorePoints(ctx, s), r.recycle(ctx, s))
	case s.refused != nil:
		// An app that was accepted once stays guarded: its labels stay, and new pods on its claims are labelled.
		r.Recycler.Stop(appstate.Key(&s.App), "the app is not accepted")
		r.setProbeTargets(ctx, s)
		return errors.Join(r.guard(ctx, s), r.manageBudget(ctx, s))
	}
	r.setProbeTargets(ctx, s) // before any write, which may be slow or refused
	if err := r.addFinalizer(ctx, s); err != nil {
		s.unguarded = fmt.Errorf("add the finalizer of the app: %w", err)
		return s.unguarded
	}
	err := errors.Join(r.guard(ctx, s), r.manageBudget(ctx, s), r.listRestorePoints(ctx, s), r.recycle(ctx, s))
	if !s.claimsListed { // a move relies on that
		return err
	}
	return errors.Join(err, r.repair(ctx, s))
}

func hasFinalizer(g *v1alpha1.GuardedStatefulApp) bool {
	return controllerutil.ContainsFinalizer(g, v1alpha1.FinalizerApp)
}

// guard lists the app's claims and labels its objects. A failure of one does not prevent the others.
func (r *Reconciler) guard(ctx context.Context, s *state) error {
	unlisted := r.updateClaimList(ctx, s)
	s.claimsListed = unlisted == nil
	s.unguarded = errors.Join(unlisted, r.markPods(ctx, s), r.markAttachments(ctx, s), r.markVolumes(ctx, s))
	return s.unguarded
}

// recycle starts and ends rounds of recycling. A round is written to the status before any agent is asked, so that the
// next leader does not start it again.
func (r *Reconciler) recycle(ctx context.Context, s *state) error {
	s.recycling = recycle.Decide(s.appPods)
	if s.recycling.EndReason != "" {
		r.Recycler.Stop(appstate.Key(&s.App), s.recycling.EndReason)
	}
	if s.recycling.Trigger == "" {
		return nil
	}
	s.updateJournal(r.Clock.Now())
	before := s.App.Status.Connections.Round
	round := &v1alpha1.RecycleRound{Number: 1, After: v1alpha1.RecycleAfter(s.recycling.Trigger), By: r.Self, BeganAt: metav1.Time{Time: r.Clock.Now()}}
	if before != nil {
		round.Number = before.Number + 1
	}
	for _, p := range s.recycling.Newer {
		round.Pods = append(round.Pods, p.Name)
	}
	s.App.Status.Connections.Round = round
	if err := r.updateStatus(ctx, &s.App); err != nil {
		return fmt.Errorf("write down that connections are recycled: %w", err)
	}
	asked := s.App.Spec.Connections.Recycle
	order := agentclient.RecycleRound{ID: s.roundID(), PerSecond: int(asked.PerSecond), Percent: int(asked.MaxPercent)}
	order.Servers, order.Except = s.servers(s.recycling.Older)
	r.Recycler.Begin(appstate.Key(&s.App), order)
	r.normalEvent(s, reasonRecycling, s.recycling.String())
	return nil
}

// markPods labels every pod on the app's volumes, as the mutating policy does at creation on clusters that have one. A
// pod that another app guards keeps that app's label.
func (r *Reconciler) markPods(ctx context.Context, s *state) error {
	var ns corev1.Namespace
	if err := r.Client.Get(ctx, types.NamespacedName{Name: s.App.Namespace}, &ns); err != nil {
		return err
	}
	var failed []error
	for _, p := range s.AllPods() {
		base := p.DeepCopy()
		if claims := podfacts.ClaimsOf(p); p.Labels[v1alpha1.LabelApp] == "" && len(claims) > 0 {
			app := s.App.Name
			if p.Namespace == ns.Name {
				app = cmp.Or(admission.AppOf(ns.Annotations[v1alpha1.AnnotationClaims], claims), app)
			}
			metav1.SetMetaDataLabel(&p.ObjectMeta, v1alpha1.LabelApp, app)
		}
		// A pod that is starting has no endpoint to keep, and the writes of the scheduler and the kubelet would make the patch fail.
		if p.Status.Phase != corev1.PodPending {
			s.markTraffic(p)
		}
		if maps.Equal(base.Labels, p.Labels) {
			continue
		}
		if err := r.Client.Patch(ctx, p, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); client.IgnoreNotFound(err) != nil {
			failed = append(failed, fmt.Errorf("label pod %s/%s: %w", p.Namespace, p.Name, err))
			if eventqueue.IsRefusal(err) { // the status must not count on the label; a conflict is over in a moment
				p.Labels = base.Labels
			}
		}
	}
	return errors.Join(failed...)
}

// markTraffic labels pods whose endpoint must stay while their host does not answer and no manager leads. It removes
// the label if spec.onKubeletFailure.traffic is Follow, in every mode but Enforce, and from a pod with a role, as
// nobody would notice that another pod takes it. Pods of another app are left alone.
func (s *state) markTraffic(p *corev1.Pod) {
	if p.Namespace != s.App.Namespace || p.Labels[v1alpha1.LabelApp] != s.App.Name {
		return
	}
	if m := s.App.Spec.Mode; s.App.Spec.OnKubeletFailure.Traffic != v1alpha1.TrafficFollow && (m == v1alpha1.ModeEnforce || m == "") && s.Facts[p.UID].Role.Label == "" {
		metav1.SetMetaDataLabel(&p.ObjectMeta, v1alpha1.LabelTraffic, v1alpha1.TrafficKeep)
	} else {
		delete(p.Labels, v1alpha1.LabelTraffic)
	}
}

// volumes returns the names of all PersistentVolumes that represent one of the app's volumes.
func (s *state) volumes() []string {
	out := map[string]bool{}
	for claim := range s.Guarded.Claims {
		for _, pv := range s.Claims.PersistentVolumes(s.App.Namespace + "/" + claim) {
			out[pv] = true
		}
	}
	return slices.Sorted(maps.Keys(out))
}

// markAttachments labels the VolumeAttachments of the app's volumes.
func (r *Reconciler) markAttachments(ctx context.Context, s *state) error {
	var failed []error
	for _, volume := range s.volumes() {
		var list storagev1.VolumeAttachmentList
		if err := r.Client.List(ctx, &list, client.MatchingFields{indexed.AttachmentVolume: volume}, client.UnsafeDisableDeepCopy); err != nil {
			return err
		}
		for i := range list.Items {
			if list.Items[i].Labels[v1alpha1.LabelGuardedVolume] != "" {
				continue
			}
			base := &list.Items[i]
			a := base.DeepCopy()
			metav1.SetMetaDataLabel(&a.ObjectMeta, v1alpha1.LabelGuardedVolume, s.App.Name)
			if err := r.Client.Patch(ctx, a, client.MergeFrom(base)); client.IgnoreNotFound(err) != nil {
				failed = append(failed, fmt.Errorf("label VolumeAttachment %s: %w", a.Name, err))
			}
		}
	}
	return errors.Join(failed...)
}

// markVolumes labels the app's PersistentVolumes, and the CSIDrivers of those that have the label.
func (r *Reconciler) markVolumes(ctx context.Context, s *state) error {
	var failed []error
	drivers := map[string]bool{}
	for _, name := range s.volumes() {
		var pv corev1.PersistentVolume
		err := r.markStorage(ctx, name, &pv)
		if driver := storage.IDOf(&pv).Driver; err == nil && driver != "" && pv.Labels[v1alpha1.LabelGuardedVolume] != "" {
			drivers[driver] = true
		}
		failed = append(failed, err)
	}
	for name := range drivers {
		failed = append(failed, r.markStorage(ctx, name, &storagev1.CSIDriver{}))
	}
	return errors.Join(failed...)
}

// markStorage reads a PersistentVolume or a CSIDriver into o, and labels it if it exists.
func (r *Reconciler) markStorage(ctx context.Context, name string, o client.Object) error {
	if err := r.Client.Get(ctx, types.NamespacedName{Name: name}, o); err != nil || o.GetLabels()[v1alpha1.LabelGuardedVolume] != "" {
		return client.IgnoreNotFound(err)
	}
	if pv, is := o.(*corev1.PersistentVolume); is {
		if abandoned, err := storage.IsAbandoned(ctx, r.Client, pv); abandoned || err != nil {
			return err
		}
	}
	base := o.DeepCopyObject().(client.Object)
	o.SetLabels(labels.Merge(o.GetLabels(), labels.Set{v1alpha1.LabelGuardedVolume: "guarded"}))
	if err := r.Client.Patch(ctx, o, client.MergeFrom(base)); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("label %s as storage of a guarded app: %w", name, err)
	}
	return nil
}

// setProbeTargets tells the prober which pods to probe.
func (r *Reconciler) setProbeTargets(ctx context.Context, s *state) {
	r.Prober.SetTargets(appstate.Key(&s.App), probes.Targets(ctx, r.Client, &s.Guarded, r.Clock))
}
