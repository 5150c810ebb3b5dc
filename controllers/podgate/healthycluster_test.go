// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/controllers/hostincident"
	"github.com/holdfast-dev/holdfast/controllers/podgate"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// The label app of the pods without claims that an affinity may ask for.
const (
	onEveryNode = "cache"
	onOneNode   = "queue"
)

// healthyCluster plays Kubernetes on healthy nodes around the real controllers for apps, incidents and the gate.
type healthyCluster struct {
	*testNamespace
	random *rand.Rand
	shapes []*shape
	// bystanders has the Nodes, and the pods without claims.
	bystanders scheduler
	cordoned   string
	mounted    map[mount]bool

	guarded   bool
	apps      *guardedstatefulapp.Reconciler
	incidents *hostincident.Reconciler
	gate      *podgate.Reconciler
}

type mount struct {
	*disk
	node string
}

func newHealthyCluster(t *testing.T, random *rand.Rand, shapes []*shape) *healthyCluster {
	t.Helper()
	c := &healthyCluster{random: random, shapes: shapes, bystanders: newScheduler(), mounted: map[mount]bool{}}
	c.bystanders.nodes = c.bystanders.nodes[:3]
	base := apptest.NewCluster()
	base.Hosts = c.bystanders.nodes
	c.testNamespace = &testNamespace{t: t, api: base.Reconcile(t).WithWatch, clock: clocktesting.NewFakeClock(apptest.Now)}
	c.addBystander(onOneNode, base.Hosts[0])
	for _, n := range base.Hosts {
		c.addBystander(onEveryNode, n)
		c.create(fixtures.FreshLease(n.Name))
	}
	for _, s := range shapes {
		for _, o := range s.allObjects(t) {
			c.must(client.IgnoreAlreadyExists(c.api.Create(t.Context(), o)))
		}
	}
	c.wireControllers()
	return c
}

func (c *healthyCluster) must(err error) {
	c.t.Helper()
	apptest.Must(c.t, err)
}

func (c *healthyCluster) addBystander(app string, n *corev1.Node) {
	p := runningOn(n.Name, newWorkload(app).template)
	p.Name += "-" + n.Name
	c.bystanders = c.bystanders.with(p.DeepCopy(), n)
	c.create(p)
}

func (c *healthyCluster) wireControllers() {
	cached := interceptor.NewClient(c.api, interceptor.Funcs{
		List: func(ctx context.Context, api client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			return errors.Join(api.List(ctx, list, opts...), meta.EachListItem(list, func(o runtime.Object) error {
				trim.ForCache(o.(client.Object))
				return nil
			}))
		}})
	now := monotonic.NewClock(c.clock)
	prober := observation.NewProber(now, func(string) {})
	prober.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	devices := &power.Devices{Cache: cached, Clock: now}
	c.gate = &podgate.Reconciler{Client: cached, Live: c.api, Clock: now}
	c.apps = &guardedstatefulapp.Reconciler{Client: cached, Live: c.api, Clock: now, Prober: prober, Self: "manager"}
	c.incidents = &hostincident.Reconciler{Client: cached, Devices: devices, Hosts: hoststate.NewReader(hoststate.Sources{
		Cache: cached, Live: c.api, Clock: now, Leases: observation.NewLeases(now), Prober: prober, Devices: devices,
		Leader: journal.Leader{Self: "manager", CallDeadline: time.Second}})}
}

// shapedPod is a pod of a workload.
type shapedPod struct {
	*corev1.Pod
	of *shape
}

func (p shapedPod) disks() []*disk {
	return slices.DeleteFunc(slices.Concat(p.of.own, p.of.disks), func(d *disk) bool { return !slices.Contains(podfacts.ClaimsOf(p.Pod), d.name) })
}

func (p shapedPod) writes(d *disk) bool {
	return slices.Contains(p.disks(), d) && slices.Contains(slices.Concat(p.of.own, p.of.written), d)
}

func (p shapedPod) isOutdated() bool {
	return p.Labels["pod-template-hash"] != p.of.template.Labels["pod-template-hash"]
}

func (p shapedPod) runs() bool {
	return p.Status.Phase == corev1.PodRunning && p.DeletionTimestamp == nil
}

// pods returns those of the workloads, the older of a workload first.
func (c *healthyCluster) pods() (pods []shapedPod) {
	var list corev1.PodList
	c.must(c.api.List(c.t.Context(), &list))
	for _, s := range c.shapes {
		for i := range list.Items {
			if p := &list.Items[i]; p.Labels["app"] == s.template.Name {
				pods = append(pods, shapedPod{p, s})
			}
		}
	}
	return pods
}

func (c *healthyCluster) podsOf(s *shape) []shapedPod {
	return slices.DeleteFunc(c.pods(), func(p shapedPod) bool { return p.of != s })
}

// round lets every party act once. A deleted pod ends in one round, and its volumes are unmounted in the next.
func (c *healthyCluster) round() {
	c.createPods()
	c.reportNodes()
	if c.guarded {
		c.runHoldfast()
	}
	c.unmount()
	c.giveVolumesBack()
	for _, p := range c.pods() {
		switch {
		case p.DeletionTimestamp != nil:
			p.Finalizers = nil
			c.must(c.api.Update(c.t.Context(), p.Pod))
		case placement.Gated(p.Pod), p.Status.Phase == corev1.PodRunning:
		case p.Spec.NodeName != "" || c.bind(p):
			c.start(p)
		}
	}
	c.clock.Step(20 * time.Second)
}

func (c *healthyCluster) runHoldfast() {
	for _, s := range c.shapes {
		_, err := c.apps.Reconcile(c.t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.template)})
		var app v1alpha1.GuardedStatefulApp
		c.must(errors.Join(err, c.api.Get(c.t.Context(), client.ObjectKeyFromObject(s.template), &app)))
		for _, f := range app.Status.Findings {
			s.told[f.Reason] = true
		}
	}
	for _, n := range c.bystanders.nodes {
		c.incidents.Handle(c.t.Context(), n.Name)
	}
	c.reconcile(c.gate)
	c.expectNothingHeld()
}

// reportNodes plays the kubelets' reports. Every node also uses another disk of each driver.
func (c *healthyCluster) reportNodes() {
	for _, known := range c.bystanders.nodes {
		n := known.DeepCopy()
		c.change(n, func() {
			n.Spec.Unschedulable = n.Name == c.cordoned
			n.Status.NodeInfo = corev1.NodeSystemInfo{BootID: "boot", SystemUUID: n.Name}
			n.Status.VolumesInUse = nil
			for _, kind := range sources {
				if kind.driver != "" {
					n.Status.VolumesInUse = append(n.Status.VolumesInUse, (&disk{name: n.Name, source: kind}).inUseAs())
				}
			}
			for m := range c.mounted {
				if m.node == n.Name {
					n.Status.VolumesInUse = append(n.Status.VolumesInUse, m.inUseAs())
				}
			}
		})
		lease := fixtures.FreshLease(n.Name)
		c.change(lease, func() { lease.Spec.RenewTime = new(metav1.NewMicroTime(c.clock.Now())) })
		c.incidents.Hosts.Leases.ObserveLease(lease, c.gate.Clock.Instant(), false)
	}
}

// fitting returns the Nodes that the rules of a pod and its volumes allow, cordoned or not.
func (c *healthyCluster) fitting(p *corev1.Pod, of *shape) (nodes []string) {
	now := c.bystanders
	for _, other := range c.pods() {
		if i := slices.IndexFunc(now.nodes, func(n *corev1.Node) bool { return n.Name == other.Spec.NodeName }); i >= 0 {
			now = now.with(other.Pod, now.nodes[i])
		}
	}
	for _, n := range now.feasible(p) {
		if n.Name == localHost || !slices.ContainsFunc(slices.Concat(of.own, of.disks), (*disk).isLocal) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

func (c *healthyCluster) uncordoned(nodes []string) []string {
	return slices.DeleteFunc(nodes, func(n string) bool { return n == c.cordoned })
}

// bind plays the scheduler, which spreads the first pods.
func (c *healthyCluster) bind(p shapedPod) bool {
	nodes := c.uncordoned(c.fitting(p.Pod, p.of))
	if len(nodes) == 0 || slices.ContainsFunc(p.disks(), func(d *disk) bool { return d.released }) {
		if !placement.Unschedulable(p.Pod) {
			c.failScheduling(p.Name)
		}
		return false
	}
	node := nodes[slices.Index(c.shapes, p.of)%len(nodes)]
	if c.guarded {
		node = oneOf(c.random, nodes...)
	}
	c.expectNoCopy(p, node)
	c.expectRolloutAsTold(p)
	c.change(p.Pod, func() { p.Spec.NodeName = node })
	return true
}

// start attaches the pod's volumes and runs it, unless another node has a volume that is for one.
func (c *healthyCluster) start(p shapedPod) {
	for m := range c.mounted {
		if m.node != p.Spec.NodeName && m.forOneNode() && slices.Contains(p.disks(), m.disk) {
			return
		}
	}
	for _, d := range p.disks() {
		if m := (mount{d, p.Spec.NodeName}); d.source.driver != "" && !c.mounted[m] {
			c.mounted[m] = true
			c.create(d.attachmentTo(m.node))
		}
	}
	c.change(p.Pod, func() { p.Status.Phase = corev1.PodRunning })
}

func (c *healthyCluster) unmount() {
	pods := c.pods()
	for m := range c.mounted {
		if !slices.ContainsFunc(pods, func(p shapedPod) bool { return p.Spec.NodeName == m.node && slices.Contains(p.disks(), m.disk) }) {
			delete(c.mounted, m)
			c.must(c.api.Delete(c.t.Context(), m.attachmentTo(m.node)))
		}
	}
}

func (c *healthyCluster) String() string {
	lines := []string{"cordoned: " + c.cordoned}
	for _, p := range c.pods() {
		rules, _ := json.Marshal([]any{p.Spec.NodeSelector, p.Spec.Affinity})
		lines = append(lines, fmt.Sprintf("%s is %s on %q, rules %s", p.Name, p.Status.Phase, p.Spec.NodeName, rules),
			fmt.Sprintf("\tnomination %d, outdated %t, findings %v", p.of.nomination, p.isOutdated(), p.of.told))
		for _, d := range p.disks() {
			lines = append(lines, fmt.Sprintf("\t%s: %s, %s, block %t, written %t", d.name, d.source.name, d.mode, d.block, p.writes(d)))
		}
		for _, condition := range p.Status.Conditions {
			lines = append(lines, "\t"+condition.Reason+" "+condition.Message)
		}
	}
	return strings.Join(lines, "\n")
}
