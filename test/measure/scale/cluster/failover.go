// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// The numbers of apps on the two hosts of [Crowded] that have any.
const (
	FewApps  = 11
	ManyApps = 110
)

// Crowded is a small cluster that has all its apps on two hosts.
var Crowded = Size{Load: "failover", Hosts: 20, Pods: 200, Apps: FewApps + ManyApps}

// The hosts of [Crowded]: those with apps, and the first of the others, to which the apps move. The manager runs on host 1.
const (
	hostWithFew = 2 + iota
	hostWithMany
	firstSpareHost
)

// moveEvery is the time that a CSI attacher needs for a volume at its default rate of requests.
const moveEvery = 750 * time.Millisecond

// Recreate creates the successor of the i-th app's pod, as the StatefulSet controller does.
func (c *Cluster) Recreate(ctx context.Context, i int) error {
	namespace, name, _ := c.App(i)
	var set appsv1.StatefulSet
	if err := c.Admin.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &set); err != nil {
		return err
	}
	p := podOf(&set, 0, "")
	p.Spec.NodeName, p.Status = "", corev1.PodStatus{}
	return c.create(ctx, controllerManager, p)
}

// StartSuccessor plays the scheduler, the attacher and a kubelet for the successor of the i-th app's pod.
func (c *Cluster) StartSuccessor(ctx context.Context, i int) error {
	namespace, name, _ := c.App(i)
	host, p := firstSpareHost+i%(c.Size.Hosts-firstSpareHost), &corev1.Pod{}
	key := client.ObjectKey{Namespace: namespace, Name: name + "-0"}
	if err := await.Every(ctx, moveEvery, "the gate to be lifted", func() (bool, error) {
		err := c.Admin.Get(ctx, key, p)
		return err == nil && len(p.Spec.SchedulingGates) == 0, err
	}); err != nil {
		return err
	}
	if err := c.Admin.SubResource("binding").Create(ctx, p, &corev1.Binding{Target: corev1.ObjectReference{Name: HostName(host)}}); err != nil {
		return err
	}
	if err := c.moveVolume(ctx, i, host); err != nil {
		return err
	}
	kubelet, err := c.kubeletOf(HostName(host))
	if err != nil {
		return err
	}
	running := pod(&p.OwnerReferences[0], namespace, p.Name, corev1.PodTemplateSpec{Spec: p.Spec}, host, address(moved, i)).Status
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		if err := c.Admin.Get(ctx, key, p); err != nil {
			return err
		}
		ours := func(is corev1.PodCondition) bool {
			return slices.ContainsFunc(running.Conditions, func(set corev1.PodCondition) bool { return set.Type == is.Type })
		}
		others := slices.DeleteFunc(p.Status.Conditions, ours)
		p.Status = *running.DeepCopy()
		p.Status.Conditions = append(p.Status.Conditions, others...)
		return kubelet.Status().Update(ctx, p, client.FieldOwner("kubelet"))
	})
}

// moveVolume detaches the volume of the i-th app from its first host, and attaches it to another.
func (c *Cluster) moveVolume(ctx context.Context, i, to int) error {
	namespace, name, _ := c.App(i)
	_, pv := volume(namespace, claimOf(name), attachedDriver, corev1.ReadWriteOnce)
	old := attachment(pv, c.hostOf(i))
	if err := c.detacher.Delete(ctx, old); err != nil {
		return err
	}
	if err := await.Pause(ctx, moveEvery); err != nil {
		return err
	}
	if err := c.Admin.Patch(ctx, old, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`))); err != nil {
		return err
	}
	return c.create(ctx, controllerManager, attachment(pv, to))
}

func claimOf(set string) string { return "data-" + set + "-0" }

// podOf returns the only pod of a StatefulSet, which runs on a host with an address.
func podOf(set *appsv1.StatefulSet, host int, ip string) *corev1.Pod {
	t := set.Spec.Template.DeepCopy()
	mount(&t.Spec, claimOf(set.Name))
	return pod(metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet")), set.Namespace, set.Name+"-0", *t, host, ip)
}

// MoveApps loses the host of n apps, replaces each pod that the manager releases, and starts atOnce successors at a time.
func (c *Cluster) MoveApps(ctx context.Context, first, n, atOnce int) error {
	_, _, host := c.App(first)
	if err := c.Lose(host); err != nil {
		return err
	}
	recreated := make(chan int, n)
	group, playing := errgroup.WithContext(ctx)
	group.Go(func() error {
		defer close(recreated)
		return c.recreateReleased(playing, host, first, n, recreated)
	})
	for range atOnce {
		group.Go(func() error {
			for app := range recreated {
				if err := c.StartSuccessor(playing, app); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// recreateReleased creates a successor for each of the apps' pods that is deleted, and sends the app's number. It polls, because
// a busy API server ends a watch that falls behind.
func (c *Cluster) recreateReleased(ctx context.Context, host *Host, first, n int, recreated chan<- int) error {
	done := map[int]bool{}
	return await.Every(ctx, 250*time.Millisecond, "all pods to be released", func() (bool, error) {
		var left corev1.PodList
		if err := c.Admin.List(ctx, &left, client.MatchingFields{"spec.nodeName": host.Name}); err != nil {
			return false, err
		}
		for app := first; app < first+n; app++ {
			_, name, _ := c.App(app)
			if done[app] || slices.ContainsFunc(left.Items, func(p corev1.Pod) bool { return p.Name == name+"-0" }) {
				continue
			}
			if err := c.Recreate(ctx, app); err != nil {
				return false, err
			}
			done[app] = true
			recreated <- app
		}
		return len(done) == n, nil
	})
}
