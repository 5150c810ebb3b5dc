// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// gatherGuarded finds the guarded pods and volumes on the host, and the apps whose settings count there: those that
// guard one of them, and those that lost a pod in this incident.
func (r *Reconciler) gatherGuarded(ctx context.Context, w *hostState, from client.Reader, how readMode) {
	var pods corev1.PodList
	_, podsErr := r.read(ctx, func(c context.Context) error {
		return from.List(c, &pods, client.MatchingFields{inventory.IndexPodNode: w.snapshot.Host.Node})
	})
	attached, attachedErr := r.attachments(ctx, w.snapshot.Host.Node, from, how)
	guards, err := inventory.FindGuardingApps(ctx, r.Client, from, pods.Items, volumesOf(attached)...)
	if err := errors.Join(podsErr, attachedErr, err); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read the guarded pods and volumes of the host; nothing is decided about it")
		w.snapshot.Listed = false // so nothing is decided about the host
	}
	concerned := map[string]inventory.App{}
	r.gatherWriters(ctx, w, pods.Items, guards, concerned)
	if r.observing {
		r.gatherObserved(ctx, w, pods.Items, concerned)
	}
	w.attached, w.allPods = attached, pods.Items
	r.gatherAttachments(ctx, w, attached, guards, concerned)
	r.gatherStuck(ctx, w, attached)
	r.gatherSuccessors(ctx, w, from, concerned)
	for _, key := range slices.Sorted(maps.Keys(concerned)) {
		w.apps = append(w.apps, concerned[key])
	}
	r.gatherEvictions(w)
}

// gatherWriters finds the pods on the host that use a guarded volume, whatever their claim, namespace, owner or labels
// (invariant I10). A held pod counts even if no app guards it any more.
func (r *Reconciler) gatherWriters(ctx context.Context, w *hostState, pods []corev1.Pod, guards inventory.GuardingApps, concerned map[string]inventory.App) {
	for i := range pods {
		p := &pods[i]
		w.hasGuardedPod = w.hasGuardedPod || p.Labels[v1alpha1.LabelApp] != ""
		guarding := guards.OfPod(p)
		for _, app := range guarding {
			concerned[app.Key()] = *app
		}
		switch {
		case len(guarding) > 0:
			r.addWriter(ctx, w, p, appOfWriter(guarding, p))
		case p.Labels[v1alpha1.LabelHold] != "" && !admission.IsCanary(p):
			r.addWriter(ctx, w, p, p.Namespace+"/"+p.Labels[v1alpha1.LabelApp])
		}
	}
}

// appOfWriter returns the app that a pod is counted to: the one in its label if that guards it, else the first that
// does.
func appOfWriter(guarding []*inventory.App, p *corev1.Pod) string {
	for _, app := range guarding {
		if app.Namespace == p.Namespace && app.Name == p.Labels[v1alpha1.LabelApp] {
			return app.Key()
		}
	}
	return guarding[0].Key()
}

func (r *Reconciler) addWriter(ctx context.Context, w *hostState, p *corev1.Pod, app string) {
	uid := string(p.UID)
	w.pods[uid] = p
	w.snapshot.Writers = append(w.snapshot.Writers, evidence.Writer{
		App: app, Namespace: p.Namespace, Name: p.Name, UID: uid, Volumes: inventory.VolumesOf(ctx, r.Client, p),
		Held:        isHeld(p, w.incident),
		HeldBy:      p.Labels[v1alpha1.LabelHold],
		Evictable:   admission.Evictable(p),
		Terminating: p.DeletionTimestamp != nil,
		Removed: p.DeletionTimestamp != nil && p.DeletionGracePeriodSeconds != nil && *p.DeletionGracePeriodSeconds == 0 &&
			!slices.Contains(p.Finalizers, v1alpha1.FinalizerHold),
		Finished:  placement.TerminalPhase(p),
		Addresses: ownAddresses(p),
		Running:   slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil }),
	})
	a, ok := r.Prober.App(uid)
	if !ok {
		return
	}
	a.Exclusive, a.HostNetwork = r.noOtherPodAnswers(ctx, p), p.Spec.HostNetwork
	a.EndpointReady = inventory.PodConditionTrue(p, corev1.PodReady)
	a.EndpointShouldBeReady = !a.EndpointReady && shouldBeReady(p)
	a.WasReady = wasReady(p)
	role, err := inventory.RoleOf(ctx, r.Client, p)
	a.Role, a.RoleTakenBy, a.WasReady = role.Label, role.TakenBy, a.WasReady && err == nil // in doubt, Kubernetes decides
	w.snapshot.Apps = append(w.snapshot.Apps, a)
}

// isHeld reports whether the open incident holds a pod as far as possible. A terminating pod accepts no new finalizer.
// A pod with a human's override is left as it is. The hold of a deleted incident stays, and is renewed in the name of
// the open one.
func isHeld(p *corev1.Pod, h *v1alpha1.HostIncident) bool {
	if p.Annotations[v1alpha1.AnnotationOverride] != "" {
		return true
	}
	return h != nil && p.Labels[v1alpha1.LabelHold] == h.Name && (slices.Contains(p.Finalizers, v1alpha1.FinalizerHold) || p.DeletionTimestamp != nil)
}

// shouldBeReady reports whether a kubelet would set the pod Ready (pkg/kubelet/status, GeneratePodReadyCondition): all
// containers are ready, and all readiness gates are true. The node controller changes only the condition Ready.
func shouldBeReady(p *corev1.Pod) bool {
	for _, g := range p.Spec.ReadinessGates {
		if !inventory.PodConditionTrue(p, g.ConditionType) {
			return false
		}
	}
	return p.DeletionTimestamp == nil && inventory.PodConditionTrue(p, corev1.ContainersReady)
}

// wasReady reports whether a pod was Ready in its kubelet's last status. Later changes by others are ignored.
func wasReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.ContainersReady && c.Reason == reasonStopsServing {
			return true // Holdfast only takes Ready pods out of traffic
		}
	}
	return shouldBeReady(p)
}

// lostPods returns the names of the app's pods in the journal.
func (w *hostState) lostPods(app string) []string {
	var out []string
	for _, p := range w.incident.Status.Pods {
		if p.Namespace+"/"+p.App == app {
			out = append(out, p.Name)
		}
	}
	return out
}

// attachments returns the volume attachments of the host. The API server cannot select them by host.
func (r *Reconciler) attachments(ctx context.Context, host string, from client.Reader, how readMode) ([]storagev1.VolumeAttachment, error) {
	find := []client.ListOption{client.UnsafeDisableDeepCopy}
	if how == fromCache {
		find = append(find, client.MatchingFields{inventory.IndexAttachmentNode: host})
	}
	var list storagev1.VolumeAttachmentList
	if _, err := r.read(ctx, func(c context.Context) error { return from.List(c, &list, find...) }); err != nil {
		return nil, err
	}
	var out []storagev1.VolumeAttachment // a new slice, because others share the list
	for _, a := range list.Items {
		if a.Spec.NodeName == host && a.Spec.Source.PersistentVolumeName != nil {
			out = append(out, a)
		}
	}
	return out, nil
}

func volumesOf(attached []storagev1.VolumeAttachment) []string {
	var out []string
	for _, a := range attached {
		out = append(out, *a.Spec.Source.PersistentVolumeName)
	}
	return out
}

// gatherAttachments adds the guarded volumes that are attached to the host, whether or not a pod uses them.
func (r *Reconciler) gatherAttachments(ctx context.Context, w *hostState, attached []storagev1.VolumeAttachment, guards inventory.GuardingApps, concerned map[string]inventory.App) {
	for i := range attached {
		a, guardedBy := &attached[i], ""
		for _, app := range guards.OfVolume(*a.Spec.Source.PersistentVolumeName) {
			concerned[app.Key()], guardedBy = *app, app.Key()
		}
		if guardedBy != "" || a.Labels[v1alpha1.LabelGuardedVolume] != "" || slices.Contains(a.Finalizers, v1alpha1.FinalizerDetach) { // nobody may guard it any more
			seen := inventory.DescribeAttachment(ctx, r.Client, a)
			seen.App = guardedBy
			w.snapshot.Attachments = append(w.snapshot.Attachments, seen)
		}
	}
}

// keepsHold reports whether a pod stays held when its incident ends: its app is Paused, and its Node is still there.
func (w *hostState) keepsHold(p *corev1.Pod) bool {
	return w.node != nil && slices.ContainsFunc(w.snapshot.Writers, func(x evidence.Writer) bool { return x.UID == string(p.UID) && w.policy.Of(x.App).Paused })
}
