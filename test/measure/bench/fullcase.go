// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
)

const (
	// fullHosts are two hosts with a manager, and two that take turns in having all apps.
	fullHosts = 4
	// fullNamespace has the apps.
	fullNamespace = "tenants"
	// fullTimeout bounds the start of all apps, and each case.
	fullTimeout = 8 * time.Minute
)

// fullBench loses a node with many apps. Each is a StatefulSet with one idle pod and one volume.
type fullBench struct {
	*bench
	// pair are the two hosts of the apps. All run on the first.
	pair []string
	apps []string
	// lastMove is when Holdfast has last moved all apps.
	lastMove time.Time
}

// addApps starts apps until there are n.
func (b *fullBench) addApps(ctx context.Context, n int) (err error) {
	if b.pair == nil {
		if b.pair, err = b.freeHosts(ctx, ""); err != nil {
			return err
		}
	}
	if _, err := b.cluster.Kubectl(ctx, "cordon", b.pair[1]); err != nil {
		return err
	}
	for len(b.apps) < n {
		name := fmt.Sprintf("idle-%d", len(b.apps))
		if err := b.cluster.Lab.CreateVolume(ctx, lab.Volume{Name: name, Namespace: fullNamespace}); err != nil {
			return err
		}
		if err := b.cluster.Client.Create(ctx, idleWorkload(name, b.pair)); err != nil {
			return err
		}
		b.apps = append(b.apps, name)
	}
	if _, err := b.readyPods(ctx); err != nil {
		return err
	}
	_, err = b.cluster.Kubectl(ctx, "uncordon", b.pair[1])
	return err
}

func idleWorkload(name string, hosts []string) *appsv1.StatefulSet {
	labels := map[string]string{"app": name}
	on := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: hosts}
	return &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: fullNamespace, Name: name}, Spec: appsv1.StatefulSetSpec{
		Replicas: ptr.To[int32](1), Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
			Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
				NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{on}}}}}},
			Containers: []corev1.Container{{Name: "idle", Image: lab.PauseImage, ImagePullPolicy: corev1.PullNever,
				VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}}},
			Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}}},
		}},
	}}
}

// readyPods waits until every app has a ready pod on the first host.
func (b *fullBench) readyPods(ctx context.Context) (pods corev1.PodList, err error) {
	ctx, cancel := context.WithTimeout(ctx, fullTimeout)
	defer cancel()
	err = await.Every(ctx, time.Second, "all apps to be ready on "+b.pair[0], func() (bool, error) {
		err := b.cluster.Client.List(ctx, &pods, client.InNamespace(fullNamespace))
		waits := func(p corev1.Pod) bool { return p.Spec.NodeName != b.pair[0] || !cluster.PodReady(&p) }
		return len(pods.Items) == len(b.apps) && !slices.ContainsFunc(pods.Items, waits), err
	})
	return pods, err
}

// guard puts all apps under guard, or none, and waits until that is in force.
func (b *fullBench) guard(ctx context.Context, guarded bool) error {
	for _, name := range b.apps {
		app := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: fullNamespace, Name: name},
			Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: name}}}
		var err error
		if guarded {
			err = client.IgnoreAlreadyExists(b.cluster.Client.Create(ctx, app))
		} else {
			err = client.IgnoreNotFound(b.cluster.Client.Delete(ctx, app))
		}
		if err != nil {
			return err
		}
	}
	return await.Every(ctx, time.Second, "the guards to be in force", func() (bool, error) {
		var apps v1alpha1.GuardedStatefulAppList
		err := b.cluster.Client.List(ctx, &apps, client.InNamespace(fullNamespace))
		return !slices.ContainsFunc(apps.Items, func(g v1alpha1.GuardedStatefulApp) bool {
			return !guarded || !meta.IsStatusConditionTrue(g.Status.Conditions, v1alpha1.ConditionProtected) ||
				!meta.IsStatusConditionTrue(g.Status.Conditions, v1alpha1.ConditionFencingReady)
		}), err
	})
}

// awaitRest waits until the work of the last case has ended: Kubernetes' refused evictions, which it repeats for a minute, and
// Holdfast's Events.
func (b *fullBench) awaitRest(ctx context.Context) error {
	known := -1
	return await.Every(ctx, faultInterval, "the end of the last case's work", func() (bool, error) {
		var events corev1.EventList
		err := b.cluster.Client.List(ctx, &events, client.MatchingFields{"reportingComponent": "holdfast"})
		quiet := len(events.Items) == known
		known = len(events.Items)
		return quiet && time.Since(b.lastMove) > time.Minute, err
	})
}

// runCase cuts the power of the host with the apps, just after a renewal of its Lease, and restores it when all
// apps run on the other.
func (b *fullBench) runCase(ctx context.Context, by mover) (m fullFigures, err error) {
	ctx, cancel := context.WithTimeout(ctx, fullTimeout)
	defer cancel()
	host, err := b.cluster.Lab.Host(b.pair[0])
	if err != nil {
		return m, err
	}
	if err := errors.Join(b.guard(ctx, by == byHoldfast), b.awaitRest(ctx)); err != nil {
		return m, err
	}
	old, err := b.readyPods(ctx)
	if err != nil {
		return m, err
	}
	pods, err := b.cluster.Client.Watch(ctx, &corev1.PodList{}, client.InNamespace(fullNamespace))
	if err != nil {
		return m, err
	}
	defer pods.Stop()
	if err := b.awaitFaultTime(ctx, figures.Case{Renewals: 1}, host.Name()); err != nil {
		return m, err
	}
	meter, err := b.startMeter(ctx, host.Name())
	if err != nil {
		return m, err
	}
	fault := time.Now()
	if err := host.PowerOff(ctx); err != nil {
		return m, err
	}
	if by == byTaint {
		if err := b.taint(ctx, host.Name()); err != nil {
			return m, err
		}
	}
	moved, err := followMoves(pods, old.Items, fault)
	if err != nil {
		return m, err
	}
	var cost releaseCost
	if by == byHoldfast {
		b.lastMove = time.Now()
		if cost, err = meter.read(ctx, moved); err != nil {
			return m, err
		}
	}
	m = figuresOf(moved, cost, len(b.apps))
	slices.Reverse(b.pair)
	if err := b.restoreHost(ctx, host); err != nil {
		return m, err
	}
	return m, b.untaint(ctx, host.Name())
}

// followMoves reads a watch of the pods until each old one is gone and has a ready successor.
func followMoves(pods watch.Interface, old []corev1.Pod, fault time.Time) (moves, error) {
	wasThere := map[types.UID]bool{}
	for _, p := range old {
		wasThere[p.UID] = true
	}
	var gone, ready []time.Duration
	counted := map[string]bool{}
	for e := range pods.ResultChan() {
		p, ok := e.Object.(*corev1.Pod)
		switch {
		case !ok:
			return moves{}, fmt.Errorf("the watch of the pods has failed: %v", e.Object)
		case wasThere[p.UID] && e.Type == watch.Deleted:
			gone = append(gone, time.Since(fault))
		case !wasThere[p.UID] && cluster.PodReady(p) && !counted[p.Name]:
			counted[p.Name], ready = true, append(ready, time.Since(fault))
		}
		if last := len(old) - 1; len(gone) > last && len(ready) > last {
			return moves{gone[0], gone[last], ready[0], ready[last]}, nil
		}
	}
	return moves{}, fmt.Errorf("of %d pods, %d are gone and %d have a ready successor", len(old), len(gone), len(ready))
}
