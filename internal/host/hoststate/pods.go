// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"errors"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podroles"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// gatherGuarded finds the guarded pods and volumes on the host, and the apps whose settings count there: those that
// guard one of them, and those that lost a pod in this incident.
func (l *look) gatherGuarded(ctx context.Context) {
	var pods corev1.PodList
	_, podsErr := request(ctx, func(c context.Context) error {
		return l.from.List(c, &pods, client.MatchingFields{indexed.PodNode: l.Seen.Host.Node}, client.UnsafeDisableDeepCopy)
	})
	attached, attachedErr := l.attachments(ctx)
	guards, err := guardedapp.FindGuardingApps(ctx, l.Cache, l.apps, pods.Items, volumesOf(attached)...)
	if err := errors.Join(podsErr, attachedErr, err); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read the guarded pods and volumes of the host; nothing is decided about it")
		l.Seen.Listed = false // so nothing is decided about the host
	}
	concerned := map[string]guardedapp.App{}
	l.gatherWriters(ctx, pods.Items, guards, concerned)
	if l.observeOnly {
		l.gatherObserved(ctx, pods.Items, guards, concerned)
	}
	l.Seen.Asked.Apps = true
	l.Attached, l.allPods, l.guards = attached, pods.Items, guards
	l.gatherAttachments(ctx, guards, concerned)
	l.gatherStuck(ctx)
	l.gatherBoundPods(ctx)
	l.gatherSuccessors(ctx, concerned)
	for _, key := range slices.Sorted(maps.Keys(concerned)) {
		l.Apps = append(l.Apps, concerned[key])
	}
	l.gatherEvictions()
}

// gatherWriters finds the pods on the host that use a guarded volume, whatever their claim, namespace, owner or labels
// (invariant I10). A held pod counts even if no app guards it any more.
func (l *look) gatherWriters(ctx context.Context, pods []corev1.Pod, guards guardedapp.GuardingApps, concerned map[string]guardedapp.App) {
	for i := range pods {
		p := &pods[i]
		l.HasGuardedPod = l.HasGuardedPod || NeedsNodeKept(p)
		guarding := guards.OfPod(p)
		for _, app := range guarding {
			concerned[app.Key()] = *app
		}
		switch {
		case len(guarding) > 0:
			app := appOfWriter(guarding, p)
			l.addWriter(ctx, p, app.Key(), guards.VolumesOf(ctx, l.Cache, p, &app.GuardedStatefulApp))
		case p.Labels[v1alpha1.LabelHold] != "" && !admission.IsCanary(p):
			l.addWriter(ctx, p, p.Namespace+"/"+p.Labels[v1alpha1.LabelApp], storage.VolumesOf(ctx, l.Cache, p))
		}
	}
}

// NeedsNodeKept reports whether a pod has the label of an app, and is held or has not finished.
func NeedsNodeKept(p *corev1.Pod) bool {
	return p.Labels[v1alpha1.LabelApp] != "" && (p.Labels[v1alpha1.LabelHold] != "" || !placement.Finished(p))
}

// appOfWriter returns the app that a pod is counted to: the one in its label if that guards it, else the first that
// does.
func appOfWriter(guarding []*guardedapp.App, p *corev1.Pod) *guardedapp.App {
	for _, app := range guarding {
		if app.Namespace == p.Namespace && app.Name == p.Labels[v1alpha1.LabelApp] {
			return app
		}
	}
	return guarding[0]
}

func (l *look) addWriter(ctx context.Context, p *corev1.Pod, app string, volumes []evidence.Volume) {
	uid := string(p.UID)
	l.Pods[uid] = p
	l.Seen.Writers = append(l.Seen.Writers, evidence.Writer{
		App: app, Namespace: p.Namespace, Name: p.Name, UID: uid, Volumes: volumes,
		Priority:    ptr.Deref(p.Spec.Priority, 0),
		Held:        isHeld(p, l.Journal.Name()),
		HeldBy:      p.Labels[v1alpha1.LabelHold],
		Evictable:   admission.Evictable(p),
		Terminating: p.DeletionTimestamp != nil,
		Removed: p.DeletionTimestamp != nil && p.DeletionGracePeriodSeconds != nil && *p.DeletionGracePeriodSeconds == 0 &&
			!slices.Contains(p.Finalizers, v1alpha1.FinalizerHold) && placement.TerminalPhase(p),
		Labelled:       p.Labels[v1alpha1.LabelApp] != "" || p.Labels[v1alpha1.LabelHold] != "",
		NamesHost:      l.Journal != nil && workloads.NodeOfTemplate(ctx, l.Cache, p) == l.Seen.Host.Node,
		LooseClaim:     storage.LooseClaim(ctx, l.Cache, p),
		KeptOutByTaint: !podfacts.ToleratesFence(p),
		Finished:       placement.Finished(p),
		StillMounted:   l.stillMounted(ctx, p),
		Overridden:     p.Annotations[v1alpha1.AnnotationOverride] != "",
		InService:      p.DeletionTimestamp == nil && podfacts.ConditionTrue(p, corev1.PodReady),
		Pin:            evidence.PinOf(p.Annotations[v1alpha1.AnnotationPinnedBy], l.LeaseHolder),
		Addresses:      ownAddresses(p),
		Running:        slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.State.Running != nil }),
	})
	probed, ok := l.Prober.App(uid)
	if !ok {
		return
	}
	probed.Exclusive, probed.HostNetwork = l.noOtherPodAnswers(ctx, p), p.Spec.HostNetwork
	probed.EndpointReady = podfacts.ConditionTrue(p, corev1.PodReady)
	probed.EndpointShouldBeReady = !probed.EndpointReady && shouldBeReady(p)
	probed.WasReady = wasReady(p)
	role, err := podroles.Of(ctx, l.Cache, p)
	probed.Role, probed.RoleTakenBy, probed.WasReady = role.Label, role.TakenBy, probed.WasReady && err == nil // in doubt, Kubernetes decides
	l.Seen.Apps = append(l.Seen.Apps, probed)
}

// isHeld reports whether the open incident holds a pod as far as possible. A terminating pod accepts no new finalizer.
// A pod with a human's override is left as it is. The hold of a deleted incident stays, and is renewed in the name of
// the open one.
func isHeld(p *corev1.Pod, incident string) bool {
	if p.Annotations[v1alpha1.AnnotationOverride] != "" {
		return true
	}
	return incident != "" && p.Labels[v1alpha1.LabelHold] == incident &&
		(slices.Contains(p.Finalizers, v1alpha1.FinalizerHold) || p.DeletionTimestamp != nil)
}

// shouldBeReady reports whether a kubelet would set the pod Ready (pkg/kubelet/status, GeneratePodReadyCondition): all
// containers are ready, and all readiness gates are true. The node controller changes only the condition Ready.
func shouldBeReady(p *corev1.Pod) bool {
	for _, g := range p.Spec.ReadinessGates {
		if !podfacts.ConditionTrue(p, g.ConditionType) {
			return false
		}
	}
	return p.DeletionTimestamp == nil && podfacts.ConditionTrue(p, corev1.ContainersReady)
}

// ReasonStopsServing is the reason of a pod's conditions after Holdfast took the pod out of traffic.
const ReasonStopsServing = "HoldfastStopsServing"

// wasReady reports whether a pod was Ready in its kubelet's last status. Later changes by others are ignored.
func wasReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.ContainersReady && c.Reason == ReasonStopsServing {
			return true // Holdfast only takes Ready pods out of traffic
		}
	}
	return shouldBeReady(p)
}

// gatherObserved adds the pods of the apps in mode Observe to the writers. They have no label, and their claims are in no
// list, so the status of their app names them.
func (l *look) gatherObserved(ctx context.Context, pods []corev1.Pod, guards guardedapp.GuardingApps, concerned map[string]guardedapp.App) {
	apps, err := guardedapp.On(ctx, l.Cache, l.Seen.Host.Node, guardedapp.Observes)
	l.Seen.Listed, l.Observed = l.Seen.Listed && err == nil, map[string]bool{}
	for _, app := range apps {
		for i := range pods {
			p, uid := &pods[i], string(pods[i].UID)
			if l.Pods[uid] == nil && !placement.TerminalPhase(p) &&
				slices.ContainsFunc(app.Status.Members, func(m v1alpha1.Member) bool { return m.PodUID == uid }) {
				concerned[app.Key()], l.Observed[uid] = app, true
				l.addWriter(ctx, p, app.Key(), guards.VolumesOf(ctx, l.Cache, p, &app.GuardedStatefulApp))
			}
		}
	}
	// What an incident in force has done to the host is not this one's.
	l.Seen.Node.FencedTaint, l.Seen.Node.OutOfService = false, false
}
