// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"cmp"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/sweep"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// This file plays the controllers of a healthy cluster's workloads, and the people who change those.

// createPods plays the StatefulSets, which start their pods in parallel, and the Deployments, which have a surge of one pod.
func (c *healthyCluster) createPods() {
	for _, s := range c.shapes {
		pods := c.podsOf(s)
		if s.byName {
			c.createMembers(s, pods)
			continue
		}
		live := slices.DeleteFunc(pods, func(p shapedPod) bool { return p.DeletionTimestamp != nil })
		wanted := s.replicas
		if old := slices.IndexFunc(live, shapedPod.isOutdated); old >= 0 {
			wanted++
			if len(live) == wanted && live[len(live)-1].runs() {
				c.removePod(live[old].Name)
			}
		}
		for range wanted - len(live) {
			c.createPod(s, fmt.Sprintf("%s-%03d", s.template.Name, s.created))
		}
	}
}

func (c *healthyCluster) createMembers(s *shape, pods []shapedPod) {
	for i, own := range s.own[:s.replicas] {
		if name := fmt.Sprint(s.template.Name, "-", i); !slices.ContainsFunc(pods, func(p shapedPod) bool { return p.Name == name }) {
			c.createPod(s, name, corev1.Volume{Name: "own", VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: own.name}}})
		}
	}
}

// createPod also plays the mutating policies.
func (c *healthyCluster) createPod(s *shape, name string, more ...corev1.Volume) {
	s.created++
	p := s.template.DeepCopy()
	p.Name = name
	p.UID = types.UID(fmt.Sprint(name, "-", s.created))
	p.CreationTimestamp = metav1.NewTime(c.clock.Now())
	p.Finalizers = []string{"example.com/kubelet"}
	p.Spec.Volumes = append(p.Spec.Volumes, more...)
	p.Status.Phase = corev1.PodPending
	listed, claims := c.annotation(v1alpha1.AnnotationClaims), podfacts.ClaimsOf(p)
	if app := admission.AppOf(listed, claims); app != "" {
		p.Labels[v1alpha1.LabelApp] = app
	} else if c.guarded && (s.nomination != bySelector || !s.byName) { // a selector cannot foresee the claim of a further member
		c.t.Fatalf("the claims of %s are not in the list %q", p.Name, listed)
	}
	if admission.MustWait(listed, name, claims) {
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	}
	c.create(p)
}

func (c *healthyCluster) removePods(such func(shapedPod) bool) {
	for _, p := range c.pods() {
		if such(p) {
			c.removePod(p.Name)
		}
	}
}

func (c *healthyCluster) restart(s *shape) {
	c.removePods(func(p shapedPod) bool { return p.of == s })
}

func (c *healthyCluster) scale(s *shape, replicas int) {
	s.replicas = replicas
	meta := metav1.ObjectMeta{Namespace: "shop", Name: s.template.Name}
	var w client.Object = &appsv1.Deployment{ObjectMeta: meta}
	if s.byName {
		w = &appsv1.StatefulSet{ObjectMeta: meta}
	}
	c.must(c.api.Patch(c.t.Context(), w, client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, replicas))))
	for i, p := range c.podsOf(s) {
		if i >= replicas {
			c.removePod(p.Name)
		}
	}
}

func (c *healthyCluster) scaleUpAndDown(s *shape) {
	c.scale(s, s.replicas+1)
	c.settle()
	c.scale(s, s.replicas-1)
}

// rollOut ends a rolling update that is stuck by deleting the old pods.
func (c *healthyCluster) rollOut(s *shape) {
	s.template.Labels["pod-template-hash"] = "7f"
	s.template.Spec.Containers[0].Image += ":2"
	if !s.byName {
		set := &appsv1.ReplicaSet{}
		c.must(c.api.Get(c.t.Context(), client.ObjectKey{Namespace: "shop", Name: s.template.OwnerReferences[0].Name}, set))
		set.Name = s.template.Name + "-7f"
		set.UID = types.UID(set.Name)
		set.ResourceVersion = ""
		c.create(set)
		s.template.OwnerReferences = podOnClaim("", "", set).OwnerReferences
	}
	if s.rolls {
		c.settle()
	}
	c.removePods(shapedPod.isOutdated)
}

func (c *healthyCluster) drain(s *shape) {
	c.cordoned = cmp.Or(c.podsOf(s)[0].Spec.NodeName, localHost)
	c.removePods(func(p shapedPod) bool { return p.Spec.NodeName == c.cordoned })
}

// firstDisk belongs to no other workload.
func (s *shape) firstDisk() *disk { return slices.Concat(s.own, s.disks)[0] }

// reinstall deletes a claim whose volume is retained, and creates it again.
func (c *healthyCluster) reinstall(s *shape) {
	replicas, d := s.replicas, s.firstDisk()
	c.scale(s, 0)
	c.round()
	claim := d.objects(c.t)[0].(*corev1.PersistentVolumeClaim)
	c.must(c.api.Delete(c.t.Context(), claim))
	c.setPhase(d, corev1.VolumeReleased)
	claim.Status.Phase = corev1.ClaimPending
	c.create(claim)
	c.scale(s, replicas)
}

func (c *healthyCluster) volumeOf(d *disk) *corev1.PersistentVolume {
	pv := &corev1.PersistentVolume{}
	c.must(c.api.Get(c.t.Context(), client.ObjectKey{Name: d.name}, pv))
	return pv
}

func (c *healthyCluster) setPhase(d *disk, phase corev1.PersistentVolumePhase) {
	d.released = phase == corev1.VolumeReleased
	pv := c.volumeOf(d)
	pv.Status.Phase = phase
	c.must(c.api.Status().Update(c.t.Context(), pv))
}

// giveVolumesBack clears the claimRef of released volumes, which admission refuses while they have the label. It sweeps afterwards,
// so that the app's controller has its turn in between.
func (c *healthyCluster) giveVolumesBack() {
	for _, s := range c.shapes {
		switch d := s.firstDisk(); {
		case !d.released:
		case c.volumeOf(d).Labels[v1alpha1.LabelGuardedVolume] == "":
			c.setPhase(d, corev1.VolumeBound)
		default:
			c.must(sweep.Sweeper{Client: c.api, Live: c.api}.TakeBack(c.t.Context(), &v1alpha1.GuardedStatefulApp{}, nil, []string{d.name}))
		}
	}
}
