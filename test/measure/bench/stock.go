// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// stockNamespace is the namespace of the unguarded applications.
const stockNamespace = "stock"

// stockPair is one case of B0 and one of B1 on the same host. Both wait for Kubernetes to react to the loss of that
// host.
type stockPair struct {
	host  *lab.Host
	cases []runningCase
	// measured is closed when both cases have their rows.
	measured chan struct{}
}

// pairs combines cases of B0 and B1.
func pairs(sets, deployments []figures.Case) [][]figures.Case {
	var out [][]figures.Case
	for i := range max(len(sets), len(deployments)) {
		var both []figures.Case
		if i < len(sets) {
			both = append(both, sets[i])
		}
		if i < len(deployments) {
			both = append(both, deployments[i])
		}
		out = append(out, both)
	}
	return out
}

// nextStockPair starts the next pair if none is waiting, so that only one host at a time is off for that long.
func (b *bench) nextStockPair(ctx context.Context) error {
	if b.pair != nil {
		select {
		case <-b.pair.measured:
		default:
			return nil
		}
		if err := b.attempt(ctx, "the return of "+b.pair.host.Name(), b.endPair); err != nil {
			return err
		}
	}
	if len(b.pairs) == 0 {
		return nil
	}
	next := b.pairs[0]
	b.pairs = b.pairs[1:]
	return b.attempt(ctx, fmt.Sprintf("stock case %d", next[0].Number), func(ctx context.Context) error { return b.beginPair(ctx, next) })
}

// finishStockPairs runs the remaining stock cases.
func (b *bench) finishStockPairs(ctx context.Context) error {
	for len(b.pairs) > 0 || b.pair != nil {
		if err := b.nextStockPair(ctx); err != nil {
			return err
		}
		if b.pair == nil {
			continue
		}
		campaign.Logf("waiting for stock case %d", b.pair.cases[0].Number)
		select {
		case <-b.pair.measured:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// beginPair starts both applications on a host and cuts its power.
func (b *bench) beginPair(ctx context.Context, cases []figures.Case) error {
	if err := b.awaitHealthy(ctx); err != nil {
		return err
	}
	host, err := b.pickHost(ctx, cases[0], "", "")
	if err != nil {
		return err
	}
	p := &stockPair{host: host, measured: make(chan struct{})}
	for _, c := range cases {
		pod, err := b.startStock(ctx, c, host.Name())
		if err != nil {
			return err
		}
		p.cases = append(p.cases, runningCase{Case: c, pod: pod, volume: pod.Labels["app"]})
	}
	if err := b.awaitFaultTime(ctx, cases[0], host.Name()); err != nil {
		return err
	}
	if p.cases, err = b.applyFault(ctx, host, p.cases...); err != nil {
		return err
	}
	b.poweredOff, b.pair = append(b.poweredOff, host.Name()), p
	b.stockCases.Go(func() { b.measurePair(ctx, p) })
	return wait(ctx, faultInterval)
}

// measurePair measures a pair and records its errors.
func (b *bench) measurePair(ctx context.Context, p *stockPair) {
	defer close(p.measured)
	var both sync.WaitGroup
	for _, c := range p.cases {
		both.Go(func() {
			if err := b.measure(ctx, c, b.o.censor); err != nil {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.failed = errors.Join(b.failed, fmt.Errorf("%s case %d: %w", c.Kind, c.Number, err))
			}
		})
	}
	both.Wait()
}

// endPair removes the applications and powers their host on.
func (b *bench) endPair(ctx context.Context) error {
	p := b.pair
	b.pair = nil
	b.poweredOff = slices.DeleteFunc(b.poweredOff, func(h string) bool { return h == p.host.Name() })
	for _, c := range p.cases {
		if err := b.stopStock(ctx, c.pod); err != nil {
			return err
		}
	}
	return b.restoreHost(ctx, p.host)
}

// startStock starts an unguarded application on the host, with the container of the guarded one and its own volume. It
// returns the pod once it is ready. The application prefers the host and is not bound to it.
func (b *bench) startStock(ctx context.Context, c figures.Case, host string) (*corev1.Pod, error) {
	name := strings.ToLower(fmt.Sprintf("%s-%d-%d", c.Kind, c.Number, b.runID))
	if err := b.cluster.Lab.CreateVolume(ctx, lab.Volume{Name: name, Namespace: stockNamespace}); err != nil {
		return nil, err
	}
	var guarded appsv1.StatefulSet
	if err := b.cluster.Client.Get(ctx, types.NamespacedName{Namespace: cluster.Namespace, Name: cluster.LedgerName}, &guarded); err != nil {
		return nil, err
	}
	if err := b.cluster.Client.Create(ctx, workload(c.Kind, name, host, guarded.Spec.Template)); err != nil {
		return nil, err
	}
	return b.cluster.AwaitAnyPod(ctx, name+" on "+host, func(p *corev1.Pod) bool {
		return p.Namespace == stockNamespace && p.Labels["app"] == name && p.Spec.NodeName == host && cluster.PodReady(p)
	})
}

// workload returns a StatefulSet, or for a case of B1 a Deployment with the strategy Recreate.
func workload(kind figures.Kind, name, host string, template corev1.PodTemplateSpec) client.Object {
	labels := map[string]string{"app": name}
	template.ObjectMeta = metav1.ObjectMeta{Labels: labels}
	template.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}}}
	template.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{PreferredDuringSchedulingIgnoredDuringExecution: []corev1.PreferredSchedulingTerm{{
		Weight: 100, Preference: corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
			{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{host}}}}}}}}
	meta, one, selector := metav1.ObjectMeta{Namespace: stockNamespace, Name: name}, int32(1), &metav1.LabelSelector{MatchLabels: labels}
	if kind == figures.Deployment {
		return &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Replicas: &one, Selector: selector, Template: template,
			Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}}}
	}
	return &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Replicas: &one, Selector: selector, Template: template}}
}

// stopStock scales the application to zero, so that it stops writing. Its pod on a dead host and its volume stay.
func (b *bench) stopStock(ctx context.Context, pod *corev1.Pod) error {
	meta := metav1.ObjectMeta{Namespace: stockNamespace, Name: pod.Labels["app"]}
	for _, o := range []client.Object{&appsv1.StatefulSet{ObjectMeta: meta}, &appsv1.Deployment{ObjectMeta: meta}} {
		if err := b.cluster.Client.Delete(ctx, o, client.PropagationPolicy(metav1.DeletePropagationBackground)); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
