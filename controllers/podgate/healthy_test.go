// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// TestHealthyCluster checks both laws for any shape of application, while all nodes are healthy and every unmount succeeds:
// nothing is held, no copy starts, and every other pod does, but for the documented waits. What the findings say is what happens.
func TestHealthyCluster(t *testing.T) {
	media := &disk{name: "media", source: nfs, mode: corev1.ReadWriteMany}
	onMedia := func(name string) *shape { return newShape(name, sources[0]).mounts(media, false) }
	attracted := newShape("web", sources[0])
	attracted.requires(termFor("app", onEveryNode, corev1.LabelHostname))
	rolling := bareShape("wiki").mounts(&disk{name: "files", source: nfs, mode: corev1.ReadWriteMany}, false)
	rolling.rolls = true
	members := func(by nomination) *shape {
		s := newStatefulShape("search", sources[0]).mounts(media, false)
		s.replicas, s.nomination = 3, by
		s.staysApart()
		return s
	}
	for name, shapes := range map[string][]*shape{
		"a migrated volume":      {newShape("web", sources[1])},
		"a common share":         {onMedia("films"), onMedia("series"), onMedia("player")},
		"a loose attraction":     {attracted},
		"a rollout on a share":   {rolling},
		"members of an operator": {members(byOperator)},
		"members by a selector":  {members(bySelector)},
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
	for _, work := range []func(*shape){c.restart, c.scaleUpAndDown, c.rollOut, c.reinstall, c.drain} {
		work(oneOf(c.random, c.shapes...))
		c.settle()
	}
}

// settle plays until every pod runs that has no reason to wait.
func (c *healthyCluster) settle() {
	c.t.Helper()
	begin := c.clock.Now()
	c.round() // a StatefulSet creates a pod only when its predecessor is gone
	for c.round(); slices.ContainsFunc(c.pods(), c.waitsInVain); c.round() {
		if c.clock.Since(begin) > 15*time.Minute {
			c.t.Fatalf("%s does not start:\n%s", c.pods()[slices.IndexFunc(c.pods(), c.waitsInVain)].Name, c)
		}
	}
}

// waitsInVain has the list of the documented waits. See docs/workloads/shared-volumes.md#find-out-why-a-pod-waits. A wait that
// Kubernetes alone would not have counts only if a finding has announced it.
func (c *healthyCluster) waitsInVain(p shapedPod) bool {
	if p.Status.Phase == corev1.PodRunning {
		return false
	}
	nodes := c.uncordoned(c.fitting(p.of.template, p.of))
	told := p.of.told
	for _, d := range p.disks() {
		others := c.othersOn(d, p)
		taken := nodesOf(others)
		followsRevision := slices.ContainsFunc(others, shapedPod.isOutdated)
		mustJoin := d.forOneNode() || told[v1alpha1.ReasonClaimShared] || followsRevision && told[v1alpha1.ReasonRolloutOverlaps]
		isSpread := len(taken) > 1 && !d.block // only a share may be written on several nodes
		switch {
		case !mustJoin || isSpread:
		case !d.forOneNode() && slices.ContainsFunc(others, c.fitsNowhere):
			return false
		case len(taken) == 0:
		case len(taken) > 1, d.mode == corev1.ReadWriteOncePod:
			return false
		case d.forOneNode() && followsRevision:
			return !told[v1alpha1.ReasonRolloutWaits]
		case c.isCopyOn(d, p, taken[0]): // nothing can tell of it before somebody scales the workload
			return !told[v1alpha1.ReasonPodWaits]
		default:
			nodes = slices.DeleteFunc(nodes, func(n string) bool { return n != taken[0] })
		}
	}
	return len(nodes) > 0
}

func (c *healthyCluster) fitsNowhere(p shapedPod) bool {
	return p.Spec.NodeName == "" && !placement.Gated(p.Pod) && len(c.uncordoned(c.fitting(p.Pod, p.of))) == 0
}

// othersOn returns the other pods that concern one on a disk. On a disk for many nodes, only two writers do. Members of a StatefulSet
// do not if they have a share to themselves.
func (c *healthyCluster) othersOn(d *disk, p shapedPod) []shapedPod {
	uses := func(p shapedPod) bool { return p.writes(d) || (d.forOneNode() && slices.Contains(p.disks(), d)) }
	others := slices.DeleteFunc(c.pods(), func(other shapedPod) bool { return other.UID == p.UID || !uses(p) || !uses(other) })
	onlyMembers := p.of.byName && !slices.ContainsFunc(others, func(other shapedPod) bool { return other.of != p.of })
	if onlyMembers && !d.forOneNode() && !d.block {
		return nil
	}
	return others
}

func nodesOf(pods []shapedPod) (nodes []string) {
	for _, p := range pods {
		if node := p.Spec.NodeName; node != "" && !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// isCopyOn reports whether a further pod of the workload must not join the one that uses a disk on that node.
func (c *healthyCluster) isCopyOn(d *disk, p shapedPod, node string) bool {
	forced := !slices.ContainsFunc(c.fitting(p.of.template, p.of), func(other string) bool { return other != node })
	return d.forOneNode() && p.writes(d) && !p.of.allowsCopies && !forced
}

func (c *healthyCluster) expectNoCopy(p shapedPod, node string) {
	for _, d := range p.disks() {
		for _, taken := range nodesOf(c.othersOn(d, p)) {
			onTwoNodes := d.forOneNode() && taken != node
			if onTwoNodes || c.isCopyOn(d, p, taken) {
				c.t.Fatalf("%s gets %s as a second writer of %s:\n%s", p.Name, node, d.name, c)
			}
		}
	}
}

// expectRolloutAsTold compares the findings with a pod that gets a node.
func (c *healthyCluster) expectRolloutAsTold(p shapedPod) {
	switch besideOld := slices.ContainsFunc(c.podsOf(p.of), func(o shapedPod) bool { return o.isOutdated() && o.runs() }); {
	case p.isOutdated() || !besideOld:
	case p.of.told[v1alpha1.ReasonRolloutWaits]:
		c.t.Fatalf("%s starts beside its predecessor, although a finding says that it waits:\n%s", p.Name, c)
	case p.of.replicas == 1 && !p.of.told[v1alpha1.ReasonRolloutOverlaps]:
		c.t.Fatalf("%s starts beside its predecessor, and no finding has said so:\n%s", p.Name, c)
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
