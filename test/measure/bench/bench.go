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

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

const (
	// waitTimeout bounds every wait for the lab.
	waitTimeout = 3 * time.Minute
	// caseTimeout bounds the cases P1, P2 and B2. It is several times their expected duration.
	caseTimeout = 3 * time.Minute
	// faultInterval is the time between faults, because the node controller taints one Node in ten seconds.
	faultInterval = 12 * time.Second
)

// unreachableHosts returns the hosts that are expected not to reach the API.
func (b *bench) unreachableHosts() []string {
	gone := slices.Clone(b.poweredOff)
	if b.outage != nil {
		gone = append(gone, b.outage.host.Name())
	}
	return gone
}

// freeHosts returns the hosts that may be lost: those that have power, no manager, and no guarded app except the given
// one.
func (b *bench) freeHosts(ctx context.Context, app string) ([]string, error) {
	var pods corev1.PodList
	if err := b.cluster.Client.List(ctx, &pods); err != nil {
		return nil, err
	}
	taken := b.unreachableHosts()
	for _, p := range pods.Items {
		if p.Namespace == cluster.HoldfastNamespace || (p.Namespace == cluster.Namespace && p.Labels["app"] != "" && p.Labels["app"] != app) {
			taken = append(taken, p.Spec.NodeName)
		}
	}
	var free []string
	for _, h := range b.cluster.Lab.Hosts() {
		if !slices.Contains(taken, h.Name()) {
			free = append(free, h.Name())
		}
	}
	if len(free) == 0 {
		return nil, errors.New("every host is off or has a pod of Holdfast or a guarded app; use a lab with more hosts")
	}
	return free, nil
}

// pickHost selects the host to lose. It prefers the app's host, which saves a move.
func (b *bench) pickHost(ctx context.Context, c figures.Case, app, on string) (*lab.Host, error) {
	free, err := b.freeHosts(ctx, app)
	if err != nil {
		return nil, err
	}
	if slices.Contains(free, on) {
		return b.cluster.Lab.Host(on)
	}
	return b.cluster.Lab.Host(free[c.Pick%uint64(len(free))])
}

// awaitHealthy waits until all hosts with power, and Holdfast, are healthy.
func (b *bench) awaitHealthy(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for _, h := range b.cluster.Lab.Hosts() {
		if slices.Contains(b.unreachableHosts(), h.Name()) {
			continue
		}
		if _, err := b.cluster.AwaitNode(ctx, h.Name(), h.Name()+" to be Ready and without taints", func(n *corev1.Node) bool {
			return cluster.NodeReady(n) && len(n.Spec.Taints) == 0
		}); err != nil {
			return err
		}
	}
	if err := b.cluster.AwaitReady(ctx); err != nil {
		return err
	}
	return errors.Join(b.cluster.AwaitAgents(ctx, b.unreachableHosts()...), b.awaitAgents(ctx), b.cluster.AwaitServed(ctx))
}

// awaitAgents waits until the API has the current agents' state. For a host that was lost it still has the old agent's
// state at first.
func (b *bench) awaitAgents(ctx context.Context) error {
	return await.Every(ctx, 200*time.Millisecond, "the agents of hosts that returned", func() (bool, error) {
		var pods corev1.PodList
		if err := b.cluster.Client.List(ctx, &pods, client.InNamespace(manifest.Namespace)); err != nil {
			return false, err
		}
		for i := range pods.Items {
			p := &pods.Items[i]
			if slices.Contains(b.unreachableHosts(), p.Spec.NodeName) || p.DeletionTimestamp != nil {
				continue
			}
			id, err := b.cluster.ProcessOf(p, "witness")
			if err != nil || !cluster.PodReady(p) || !startedWithProcess(p, time.Duration(mono.Nanoseconds()-monoOfTicks(id.Start))) {
				return false, nil //nolint:nilerr // not there yet
			}
		}
		return true, nil
	})
}

// startedWithProcess reports whether the pod's container was started at the same time as its process of the given age.
func startedWithProcess(p *corev1.Pod, age time.Duration) bool {
	if len(p.Status.ContainerStatuses) != 1 || p.Status.ContainerStatuses[0].State.Running == nil {
		return false
	}
	started := p.Status.ContainerStatuses[0].State.Running.StartedAt.Time // one second precision
	return time.Since(started) <= age+2*time.Second
}

// awaitFaultTime waits until the time of the case's fault.
func (b *bench) awaitFaultTime(ctx context.Context, c figures.Case, host string) error {
	var last time.Time
	seen := -1 // the existing renewal does not count
	if _, err := b.cluster.AwaitLease(ctx, host, fmt.Sprintf("%d renewals by %s", c.Renewals, host), func(l *coordinationv1.Lease) bool {
		if l.Spec.RenewTime != nil && l.Spec.RenewTime.After(last) {
			last, seen = l.Spec.RenewTime.Time, seen+1
		}
		return seen > c.Renewals || seen == c.Renewals && (seen > 0 || time.Since(last) <= c.Age)
	}); err != nil {
		return err
	}
	return wait(ctx, time.Until(last.Add(c.Age)))
}

func wait(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// applyFault cuts a host's power, or hangs it for a case of P2w, and returns the running cases with the data known at
// that moment.
func (b *bench) applyFault(ctx context.Context, host *lab.Host, cases ...runningCase) ([]runningCase, error) {
	name, do := "power-off", host.PowerOff
	if cases[0].Kind.Hangs() {
		name, do = "hang", func(ctx context.Context) error { return host.Hang(ctx, lab.HangDead) }
	}
	return b.applyNamed(ctx, name, do, host, cases...)
}

// applyNamed does the same for any fault. name is its name in the lab's journal.
func (b *bench) applyNamed(ctx context.Context, name string, do func(context.Context) error, host *lab.Host, cases ...runningCase) ([]runningCase, error) {
	since := mono.Nanoseconds()
	size, err := b.journalSize()
	if err != nil {
		return nil, err
	}
	if err := do(ctx); err != nil {
		return nil, err
	}
	t0, err := b.faultBegan(name, host.Name(), since)
	if err != nil {
		return nil, err
	}
	var lease coordinationv1.Lease
	if err := b.cluster.Client.Get(ctx, types.NamespacedName{Namespace: corev1.NamespaceNodeLease, Name: host.Name()}, &lease); err != nil {
		return nil, err
	}
	for n := range cases {
		p := &cases[n]
		p.host, p.t0, p.journal = host.Name(), t0, size
		if lease.Spec.RenewTime != nil {
			p.leaseAge = p.t0.Wall.Sub(lease.Spec.RenewTime.Time)
		}
		campaign.Logf("%s case %d: %s of %s, its lease is %.1f s old", p.Kind, p.Number, name, p.host, p.leaseAge.Seconds())
	}
	return cases, nil
}

// faultBegan returns when the fault began by the lab's journal, which is before any effect of it.
func (b *bench) faultBegan(name, host string, since int64) (mono.Stamp, error) {
	found, err := b.cluster.Lab.Events(events.Filter{Since: since, Sources: []events.Source{events.Faults}})
	if err != nil {
		return mono.Stamp{}, err
	}
	i := slices.IndexFunc(found, func(e events.Event) bool {
		return e.Fault != nil && e.Fault.Fault == name && e.Fault.Target == host && e.Fault.State == fault.Begin
	})
	if i < 0 {
		return mono.Stamp{}, fmt.Errorf("the fault %s of %s is not in the lab's journal", name, host)
	}
	return found[i].Stamp, nil
}

// runGuardedCase runs a case of a kind in which Holdfast recovers the application.
func (b *bench) runGuardedCase(ctx context.Context, a *cluster.App, c figures.Case) error {
	p, host, err := b.prepare(ctx, a, c)
	if err != nil {
		return err
	}
	defer p.closeClients()
	if err := b.awaitFaultTime(ctx, c, host.Name()); err != nil {
		return err
	}
	lost, err := b.applyFault(ctx, host, p)
	if err != nil {
		return err
	}
	if err := b.measure(ctx, lost[0], caseTimeout); err != nil {
		return err
	}
	if c.Kind.Hangs() {
		if err := host.EndHang(ctx); err != nil { // the host was fenced, so this only updates the lab's journal
			return err
		}
	}
	return b.restoreHost(ctx, host)
}

// prepare moves the app to a host that may be lost, and connects clients from another host.
func (b *bench) prepare(ctx context.Context, a *cluster.App, c figures.Case) (p runningCase, host *lab.Host, err error) {
	if err := b.awaitHealthy(ctx); err != nil {
		return p, nil, err
	}
	now, err := a.CurrentPod(ctx)
	if err != nil {
		return p, nil, err
	}
	host, err = b.pickHost(ctx, c, a.Name, now.Spec.NodeName)
	if err != nil {
		return p, nil, err
	}
	if err := b.shiftKubelet(ctx, host, c.Shift); err != nil {
		return p, nil, err
	}
	placed, err := b.cluster.MoveApps(ctx, host.Name(), a)
	if err != nil {
		return p, nil, err
	}
	p = runningCase{Case: c, app: a, pod: placed[0], volume: a.Volume()}
	if p.interleavings, err = b.interleavingsBefore(ctx, p.volume); err != nil {
		return p, nil, err
	}
	if p.confirmAfter, err = b.confirmAfter(ctx, a); err != nil {
		return p, nil, err
	}
	if err := errors.Join(b.awaitHealthy(ctx), a.AwaitReady(ctx), a.AwaitServed(ctx)); err != nil {
		return p, nil, err
	}
	soon, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return p, host, b.connect(soon, &p)
}

// shiftKubelet restarts a kubelet after a wait, which moves its timers against those of all others. It returns when the new
// kubelet has renewed the Lease, because the time of the fault counts from a renewal, and the old kubelet's last has another phase.
func (b *bench) shiftKubelet(ctx context.Context, host *lab.Host, by time.Duration) error {
	if err := wait(ctx, by); err != nil {
		return err
	}
	if err := host.KillKubelet(ctx); err != nil {
		return err
	}
	killed := time.Now()
	if err := host.StartKubelet(ctx); err != nil {
		return err
	}
	_, err := b.cluster.AwaitLease(ctx, host.Name(), "a renewal by the new kubelet", func(l *coordinationv1.Lease) bool {
		return l.Spec.RenewTime != nil && l.Spec.RenewTime.After(killed)
	})
	return err
}

// interleavingsBefore returns how often the volume had two writers at once in the checks so far.
func (b *bench) interleavingsBefore(ctx context.Context, volume string) (int, error) {
	b.mu.Lock()
	n, ok := b.interleavings[volume]
	b.mu.Unlock()
	if ok {
		return n, nil
	}
	before, err := b.cluster.CheckVolume(ctx, volume)
	return len(before.Interleavings), err
}

// confirmAfter returns the confirmation time of the app's guard.
func (b *bench) confirmAfter(ctx context.Context, a *cluster.App) (time.Duration, error) {
	var g v1alpha1.GuardedStatefulApp
	if err := b.cluster.Client.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: a.Name}, &g); err != nil {
		return 0, err
	}
	return time.Duration(g.Spec.OnHostLoss.ConfirmAfterSeconds) * time.Second, nil
}

// restoreHost powers the host on, and waits until it is back without the taint of its fence.
func (b *bench) restoreHost(ctx context.Context, host *lab.Host) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if err := host.PowerOn(ctx); err != nil {
		return err
	}
	boot, err := host.BootID()
	if err != nil {
		return err
	}
	if _, err := b.cluster.AwaitNode(ctx, host.Name(), host.Name()+" to be back", func(n *corev1.Node) bool {
		return cluster.NodeReady(n) && n.Status.NodeInfo.BootID == boot && !hasTaint(n, v1alpha1.TaintFenced)
	}); err != nil {
		return err
	}
	return b.cluster.AwaitNoOpenIncident(ctx, b.unreachableHosts()...)
}

// runManualCase runs a case of B2: a person watches the Node, knows that the host is off, and taints the Node as soon
// as Kubernetes reports it Unknown.
func (b *bench) runManualCase(ctx context.Context, c figures.Case) error {
	if err := b.awaitHealthy(ctx); err != nil {
		return err
	}
	host, err := b.pickHost(ctx, c, "", "")
	if err != nil {
		return err
	}
	pod, err := b.startStock(ctx, c, host.Name())
	if err != nil {
		return err
	}
	if err := b.awaitFaultTime(ctx, c, host.Name()); err != nil {
		return err
	}
	lost, err := b.applyFault(ctx, host, runningCase{Case: c, pod: pod, volume: pod.Labels["app"]})
	if err != nil {
		return err
	}
	if err := b.taintWhenUnknown(ctx, host.Name()); err != nil {
		return err
	}
	if err := b.measure(ctx, lost[0], caseTimeout); err != nil {
		return err
	}
	if err := errors.Join(b.stopStock(ctx, pod), b.restoreHost(ctx, host)); err != nil {
		return err
	}
	return b.untaint(ctx, host.Name())
}

// taintWhenUnknown plays the person of B2.
func (b *bench) taintWhenUnknown(ctx context.Context, host string) error {
	ctx, cancel := context.WithTimeout(ctx, caseTimeout)
	defer cancel()
	if _, err := b.cluster.AwaitNode(ctx, host, host+" to be Unknown", nodeUnknown); err != nil {
		return err
	}
	return b.taint(ctx, host)
}

// taint sets the out-of-service taint.
func (b *bench) taint(ctx context.Context, host string) error {
	return b.setTaints(ctx, host, func(t []corev1.Taint) []corev1.Taint {
		return append(t, corev1.Taint{Key: v1alpha1.TaintOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute})
	})
}
