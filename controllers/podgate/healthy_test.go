// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/apptest"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// TestHealthyCluster checks both laws for any shape of application, while all nodes are healthy and every unmount succeeds:
// nothing is held, no copy starts, and every other pod does, but for the documented waits.
func TestHealthyCluster(t *testing.T) {
	media := &disk{name: "media", source: nfs, mode: corev1.ReadWriteMany}
	onMedia := func(name string) *shape { return newShape(name, sources[0]).mounts(media, false) }
	attracted := newShape("web", sources[0])
	attracted.requires(termFor("app", onEveryNode, corev1.LabelHostname))
	for name, shapes := range map[string][]*shape{
		"a migrated volume":  {newShape("web", sources[1])},
		"a common share":     {onMedia("films"), onMedia("series"), onMedia("player")},
		"a loose attraction": {attracted},
	} {
		t.Run(name, func(t *testing.T) { newHealthyCluster(t, rand.New(rand.NewPCG(*seed, 0)), shapes).liveThroughADay() })
	}
	for i := range groupCount() / 2 {
		kind := sources[i%uint64(len(sources))]
		t.Run(fmt.Sprint(i, "/", kind.name), func(t *testing.T) {
			random := rand.New(rand.NewPCG(*seed, i))
			newHealthyCluster(t, random, randomShapes(random, kind)).liveThroughADay()
		})
	}
}

func (c *healthyCluster) liveThroughADay() {
	c.round()
	c.guarded = true
	for c.clock.Since(apptest.Now) < 2*verdict.StuckAfter {
		c.round()
	}
	for _, work := range []func(*shape){c.restart, c.scaleUpAndDown, c.rollOut, c.drain} {
		work(oneOf(c.random, c.shapes...))
		c.settle()
	}
}

func (c *healthyCluster) restart(s *shape) {
	for _, p := range c.podsOf(s) {
		c.removePod(p.Name)
	}
}

func (c *healthyCluster) scale(s *shape, replicas int32) {
	s.replicas = int(replicas)
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: s.template.Name}}
	c.change(d, func() { d.Spec.Replicas = &replicas })
}

func (c *healthyCluster) scaleUpAndDown(s *shape) {
	c.scale(s, 2)
	c.settle()
	c.scale(s, 1)
	c.removePod(c.podsOf(s)[1].Name)
}

func (c *healthyCluster) rollOut(s *shape) {
	set := &appsv1.ReplicaSet{}
	c.must(c.api.Get(c.t.Context(), client.ObjectKey{Namespace: "shop", Name: s.template.OwnerReferences[0].Name}, set))
	set.Name = s.template.Name + "-7f"
	set.UID = types.UID(set.Name)
	set.ResourceVersion = ""
	c.create(set)
	s.template.OwnerReferences = podOnClaim("", "", set).OwnerReferences
	s.template.Labels["pod-template-hash"] = "7f"
	s.template.Spec.Containers[0].Image += ":2"
	c.restart(s)
}

func (c *healthyCluster) drain(s *shape) {
	c.cordoned = cmp.Or(c.podsOf(s)[0].Spec.NodeName, localHost)
	for _, p := range c.pods() {
		if p.Spec.NodeName == c.cordoned {
			c.removePod(p.Name)
		}
	}
}

// settle plays until every pod runs that has no reason to wait.
func (c *healthyCluster) settle() {
	c.t.Helper()
	begin := c.clock.Now()
	for c.round(); slices.ContainsFunc(c.pods(), c.waitsInVain); c.round() {
		if c.clock.Since(begin) > 15*time.Minute {
			c.t.Fatalf("a pod does not start:\n%s", c)
		}
	}
}

// waitsInVain has the list of the documented waits. See docs/workloads/shared-volumes.md#find-out-why-a-pod-waits.
func (c *healthyCluster) waitsInVain(p shapedPod) bool {
	if p.Status.Phase == corev1.PodRunning {
		return false
	}
	nodes := c.uncordoned(c.fitting(p.of.template, p.of))
	for _, d := range p.of.disks {
		taken := c.nodesUsing(d, p)
		switch {
		case len(taken) == 0:
		case d.mode == corev1.ReadWriteOncePod, c.isCopyOn(d, p.of, taken[0]):
			return false
		case len(taken) > 1 && d.block: // only a share may be written on several nodes
			return false
		case len(taken) == 1: // the pod has to join the others
			nodes = slices.DeleteFunc(nodes, func(n string) bool { return n != taken[0] })
		}
	}
	return len(nodes) > 0
}

// nodesUsing returns the nodes of the other pods on a disk. On a disk for many nodes, only two writers concern each other.
func (c *healthyCluster) nodesUsing(d *disk, p shapedPod) (nodes []string) {
	uses := func(s *shape) bool {
		return slices.Contains(s.written, d) || (d.forOneNode() && slices.Contains(s.disks, d))
	}
	for _, other := range c.pods() {
		if other.UID != p.UID && other.Spec.NodeName != "" && uses(p.of) && uses(other.of) {
			nodes = append(nodes, other.Spec.NodeName)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// isCopyOn reports whether a further pod of the workload must not join the one that uses a disk on that node.
func (c *healthyCluster) isCopyOn(d *disk, s *shape, node string) bool {
	forced := slices.Equal(c.fitting(s.template, s), []string{node})
	return d.forOneNode() && slices.Contains(s.written, d) && !s.allowsCopies && !forced
}

func (c *healthyCluster) expectNoCopy(p shapedPod, node string) {
	for _, d := range p.of.disks {
		for _, taken := range c.nodesUsing(d, p) {
			onTwoNodes := d.forOneNode() && taken != node
			if onTwoNodes || c.isCopyOn(d, p.of, taken) {
				c.t.Fatalf("%s gets %s as a second writer of %s:\n%s", p.Name, node, d.name, c)
			}
		}
	}
}

func (c *healthyCluster) expectNothingHeld() {
	held := client.HasLabels{v1alpha1.LabelHold}
	var pods corev1.PodList
	var attachments storagev1.VolumeAttachmentList
	var incidents v1alpha1.HostIncidentList
	ctx := c.t.Context()
	c.must(errors.Join(c.api.List(ctx, &pods, held), c.api.List(ctx, &attachments, held), c.api.List(ctx, &incidents)))
	if len(pods.Items)+len(attachments.Items)+len(incidents.Items) > 0 {
		c.t.Fatalf("%d pods and %d volumes are held, with %d incidents:\n%s", len(pods.Items), len(attachments.Items), len(incidents.Items), c)
	}
}
