// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// Driver is the CSI driver whose volumes [Cluster.RunKubelets] attaches.
const Driver = attachedDriver

// Port is the port at which every pod answers.
func (c *Cluster) Port() int32 { return c.network.port }

// kubelets plays the kubelets of all hosts, and the attacher of [Driver]. A write that fails is repeated in the next round.
type kubelets struct {
	*Cluster
	seen    client.Reader
	clients map[string]client.Client
	// startedIn has the number of the boot in which each pod was started.
	startedIn map[types.UID]int
	addresses int
}

// RunKubelets starts and ends whatever pods the hosts get, until the cluster stops. It is for tests with [Cluster.StartKubernetes].
func (c *Cluster) RunKubelets() error {
	seen, err := cache.New(c.env.Config, cache.Options{Scheme: envtest.Scheme()})
	if err != nil {
		return err
	}
	k := &kubelets{Cluster: c, seen: seen, clients: map[string]client.Client{}, startedIn: map[types.UID]int{}}
	for _, h := range c.Hosts {
		config := rest.CopyConfig(c.env.Config)
		config.Impersonate = rest.ImpersonationConfig{UserName: "system:node:" + h.Name, Groups: []string{"system:nodes"}}
		if k.clients[h.Name], err = client.New(config, client.Options{Mapper: c.Admin.RESTMapper()}); err != nil {
			return err
		}
	}
	go func() { _ = seen.Start(c.ctx) }() // it ends with the cluster
	go wait.UntilWithContext(c.ctx, k.playRound, 200*time.Millisecond)
	return nil
}

func (k *kubelets) playRound(ctx context.Context) {
	var pods corev1.PodList
	var attachments storagev1.VolumeAttachmentList
	if errors.Join(k.seen.List(ctx, &pods), k.seen.List(ctx, &attachments)) != nil {
		return
	}
	for i := range attachments.Items {
		_ = k.attach(ctx, &attachments.Items[i])
	}
	for _, h := range k.Hosts {
		for i := range pods.Items {
			if p := &pods.Items[i]; p.Spec.NodeName == h.Name {
				_ = k.runPod(ctx, h, p, attachments.Items)
			}
		}
	}
}

func (k *kubelets) attach(ctx context.Context, a *storagev1.VolumeAttachment) error {
	switch has := slices.Contains(a.Finalizers, attacherFinalizer); {
	case a.DeletionTimestamp != nil && has:
		a.Finalizers = slices.DeleteFunc(a.Finalizers, func(f string) bool { return f == attacherFinalizer })
		return k.Admin.Update(ctx, a)
	case a.DeletionTimestamp != nil, a.Status.Attached:
		return nil
	case !has:
		a.Finalizers = append(a.Finalizers, attacherFinalizer)
		return k.Admin.Update(ctx, a)
	default:
		attached := a.DeepCopy()
		attached.Status.Attached = true
		return k.Admin.Status().Update(ctx, attached)
	}
}

func (k *kubelets) runPod(ctx context.Context, h *Host, p *corev1.Pod, attachments []storagev1.VolumeAttachment) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	kubelet := k.clients[h.Name]
	boot, started := k.startedIn[p.UID]
	switch {
	case h.lost:
		return nil
	case p.DeletionTimestamp != nil:
		return kubelet.Delete(ctx, p, client.GracePeriodSeconds(0), client.Preconditions{UID: &p.UID})
	case started && boot == h.boots, p.Status.Phase == corev1.PodFailed:
		return nil
	case k.rejects(ctx, p):
		p.Status = corev1.PodStatus{Phase: corev1.PodFailed, Reason: "TaintToleration"}
		return kubelet.Status().Update(ctx, p)
	case !k.canMount(ctx, p, attachments):
		return nil
	}
	k.addresses++
	ip := address(byKubelet, k.addresses)
	p.Status = runningStatus(p, h.number, ip)
	if err := kubelet.Status().Update(ctx, p); err != nil {
		return err
	}
	k.startedIn[p.UID] = h.boots
	h.podAddresses = append(h.podAddresses, ip)
	return nil
}

// rejects reports whether the pod's Node has a NoExecute taint that the pod does not tolerate.
func (k *kubelets) rejects(ctx context.Context, p *corev1.Pod) bool {
	var n corev1.Node
	_ = k.seen.Get(ctx, client.ObjectKey{Name: p.Spec.NodeName}, &n) // the Nodes stay
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Effect == corev1.TaintEffectNoExecute && !scheduling.TolerationsTolerateTaint(klog.Background(), p.Spec.Tolerations, &t, false)
	})
}

// canMount reports whether every claim of the pod is bound, and its volume is attached to the pod's host.
func (k *kubelets) canMount(ctx context.Context, p *corev1.Pod, attachments []storagev1.VolumeAttachment) bool {
	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim == nil {
			continue
		}
		var claim corev1.PersistentVolumeClaim
		err := k.seen.Get(ctx, client.ObjectKey{Namespace: p.Namespace, Name: v.PersistentVolumeClaim.ClaimName}, &claim)
		attached := slices.ContainsFunc(attachments, func(a storagev1.VolumeAttachment) bool {
			usable := a.Status.Attached && a.DeletionTimestamp == nil
			return usable && a.Spec.NodeName == p.Spec.NodeName && *a.Spec.Source.PersistentVolumeName == claim.Spec.VolumeName
		})
		if err != nil || claim.Status.Phase != corev1.ClaimBound || !attached {
			return false
		}
	}
	return true
}
