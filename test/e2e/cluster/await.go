// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
)

// watchUntil calls on with all objects of the list's kind, by "namespace/name", at the start and after every change,
// until on returns true or ctx ends. The map belongs to watchUntil: on must not keep it. A broken watch is restarted,
// and an API server that does not answer is asked again. One that does not know the kind is not.
func watchUntil[T client.Object](ctx context.Context, c client.WithWatch, list client.ObjectList, where []client.ListOption, on func(map[string]T) bool) error {
	var unanswered error
	for ctx.Err() == nil {
		now := map[string]T{}
		if err := c.List(ctx, list, where...); err != nil {
			if status := apierrors.APIStatus(nil); errors.As(err, &status) || meta.IsNoMatchError(err) {
				return err
			}
			unanswered = err
			select {
			case <-time.After(250 * time.Millisecond):
			case <-ctx.Done():
			}
			continue
		}
		unanswered = nil
		items, err := meta.ExtractList(list)
		if err != nil {
			return err
		}
		for _, item := range items {
			applyEvent(now, watch.Added, item)
		}
		if on(now) {
			return nil
		}
		from := append(slices.Clone(where), &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: list.GetResourceVersion()}})
		w, err := c.Watch(ctx, list, from...)
		if err != nil {
			continue // a lasting error is returned by the next list
		}
		done := readEvents(w, now, on)
		w.Stop()
		if done {
			return nil
		}
	}
	return errors.Join(ctx.Err(), unanswered)
}

// readEvents passes events to on until it returns true or the watch ends.
func readEvents[T client.Object](w watch.Interface, now map[string]T, on func(map[string]T) bool) bool {
	for e := range w.ResultChan() {
		if e.Type == watch.Error {
			return false
		}
		if e.Type == watch.Bookmark {
			continue
		}
		applyEvent(now, e.Type, e.Object)
		if on(now) {
			return true
		}
	}
	return false
}

func applyEvent[T client.Object](now map[string]T, kind watch.EventType, object runtime.Object) {
	o, ok := object.(T)
	if !ok {
		return
	}
	key := client.ObjectKeyFromObject(o).String()
	if kind == watch.Deleted {
		delete(now, key)
		return
	}
	now[key] = o
}

// awaitObject returns the first object for which reached is true. Errors name it as what.
func awaitObject[T client.Object](ctx context.Context, s *Cluster, list client.ObjectList, what string, reached func(T) bool) (T, error) {
	var found T
	var last []T
	err := watchUntil(ctx, s.Client, list, nil, func(now map[string]T) bool {
		last = slices.Collect(maps.Values(now))
		for _, o := range now {
			if reached(o) {
				found = o
				return true
			}
		}
		return false
	})
	if err != nil {
		err = fmt.Errorf("waiting for %s: %w; last state: %s", what, err, summaries(last))
	}
	return found, err
}

func summaries[T client.Object](objects []T) string {
	var out []string
	for _, o := range objects {
		out = append(out, summary(o))
	}
	slices.Sort(out)
	return strings.Join(out, "; ")
}

// summary describes an object briefly, for errors.
func summary(o client.Object) string {
	switch o := o.(type) {
	case *v1alpha1.HostIncident:
		return fmt.Sprintf("hi %s: %s %s %q, next %q", o.Name, o.Status.Verdict, o.Status.Step, o.Status.Doing, o.Status.Next)
	case *v1alpha1.GuardedStatefulApp:
		return fmt.Sprintf("gsa %s: %s %q", o.Name, o.Status.Verdict, conditionTexts(o.Status.Conditions))
	case *v1alpha1.GuardConfig:
		return fmt.Sprintf("gc %s: %q", o.Name, conditionTexts(o.Status.Conditions))
	case *corev1.Pod:
		if o.Namespace != Namespace && o.Namespace != HoldfastNamespace {
			return "pod " + o.Namespace + "/" + o.Name
		}
		return fmt.Sprintf("pod %s/%s on %s: %s, deleted %v", o.Namespace, o.Name, o.Spec.NodeName, o.Status.Phase, o.DeletionTimestamp != nil)
	case *corev1.Node:
		return fmt.Sprintf("node %s: ready %v, taints %v", o.Name, NodeReady(o), o.Spec.Taints)
	default:
		return o.GetName()
	}
}

func conditionTexts(conditions []metav1.Condition) []string {
	var out []string
	for _, c := range conditions {
		out = append(out, fmt.Sprintf("%s=%s (%s: %s)", c.Type, c.Status, c.Reason, c.Message))
	}
	return out
}

// AwaitIncident waits until the condition is true for an incident of the host. Closed incidents count too, so the
// condition has to exclude them.
func (s *Cluster) AwaitIncident(ctx context.Context, host, what string, reached func(*v1alpha1.HostIncident) bool) (*v1alpha1.HostIncident, error) {
	return awaitObject(ctx, s, &v1alpha1.HostIncidentList{}, what, func(h *v1alpha1.HostIncident) bool { return h.Spec.NodeName == host && reached(h) })
}

// AwaitProfileChecked waits until Holdfast has checked the hosts of every FencingProfile since its last change.
func (s *Cluster) AwaitProfileChecked(ctx context.Context) error {
	_, err := s.AwaitProfile(ctx, "the changed FencingProfile to be checked", func(p *v1alpha1.FencingProfile) bool {
		return p.Status.ObservedGeneration == p.Generation
	})
	return err
}

// AwaitProfile waits until the condition is true for the FencingProfile.
func (s *Cluster) AwaitProfile(ctx context.Context, what string, reached func(*v1alpha1.FencingProfile) bool) (*v1alpha1.FencingProfile, error) {
	return awaitObject(ctx, s, &v1alpha1.FencingProfileList{}, what, reached)
}

// AwaitNoOpenIncident waits until every incident is closed, except those of some hosts.
func (s *Cluster) AwaitNoOpenIncident(ctx context.Context, but ...string) error {
	open := []*v1alpha1.HostIncident{}
	err := watchUntil(ctx, s.Client, &v1alpha1.HostIncidentList{}, nil, func(now map[string]*v1alpha1.HostIncident) bool {
		open = slices.DeleteFunc(slices.Collect(maps.Values(now)), func(h *v1alpha1.HostIncident) bool {
			return h.Status.Step.Over() || slices.Contains(but, h.Spec.NodeName)
		})
		return len(open) == 0
	})
	if err != nil {
		err = fmt.Errorf("waiting until every incident is closed: %w; last state: %s", err, summaries(open))
	}
	return err
}

// OpenIncidents returns the incidents that are not closed.
func (s *Cluster) OpenIncidents(ctx context.Context) ([]v1alpha1.HostIncident, error) {
	var list v1alpha1.HostIncidentList
	err := s.Client.List(ctx, &list)
	return slices.DeleteFunc(list.Items, func(h v1alpha1.HostIncident) bool {
		return h.Status.Step.Over()
	}), err
}

// AwaitAnyPod waits until the condition is true for a pod of the cluster.
func (s *Cluster) AwaitAnyPod(ctx context.Context, what string, reached func(*corev1.Pod) bool) (*corev1.Pod, error) {
	return awaitObject(ctx, s, &corev1.PodList{}, what, reached)
}

// AwaitGone waits until no pod has the UID.
func (s *Cluster) AwaitGone(ctx context.Context, pod *corev1.Pod) error {
	err := watchUntil(ctx, s.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(pod.Namespace)}, func(now map[string]*corev1.Pod) bool {
		p, ok := now[client.ObjectKeyFromObject(pod).String()]
		return !ok || p.UID != pod.UID
	})
	if err != nil {
		err = fmt.Errorf("waiting until pod %s/%s (%s) is gone: %w", pod.Namespace, pod.Name, pod.UID, err)
	}
	return err
}

// AwaitNode waits until the condition is true for the host's Node.
func (s *Cluster) AwaitNode(ctx context.Context, host, what string, reached func(*corev1.Node) bool) (*corev1.Node, error) {
	return awaitObject(ctx, s, &corev1.NodeList{}, what, func(n *corev1.Node) bool { return n.Name == host && reached(n) })
}

// AwaitLease waits until the condition is true for the Lease of the host's kubelet.
func (s *Cluster) AwaitLease(ctx context.Context, host, what string, reached func(*coordinationv1.Lease) bool) (*coordinationv1.Lease, error) {
	return awaitObject(ctx, s, &coordinationv1.LeaseList{}, what, func(l *coordinationv1.Lease) bool {
		return l.Namespace == corev1.NamespaceNodeLease && l.Name == host && reached(l)
	})
}

// AwaitLeader waits until a pod of Holdfast other than those named leads, and returns its name.
func (s *Cluster) AwaitLeader(ctx context.Context, but ...string) (string, error) {
	lease, err := awaitObject(ctx, s, &coordinationv1.LeaseList{}, "another leader", func(l *coordinationv1.Lease) bool {
		holder := leaderOf(l)
		return holder != "" && !slices.Contains(but, holder)
	})
	if err != nil {
		return "", err
	}
	return leaderOf(lease), nil
}

// ReplaceCrashLooping deletes managers whose restart is delayed. Scenarios kill managers, and the kubelet delays each
// restart longer than the one before.
func (s *Cluster) ReplaceCrashLooping(ctx context.Context) error {
	var pods corev1.PodList
	if err := s.Client.List(ctx, &pods, client.InNamespace(HoldfastNamespace)); err != nil {
		return err
	}
	for i := range pods.Items {
		delayed := func(c corev1.ContainerStatus) bool {
			return c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
		}
		if slices.ContainsFunc(pods.Items[i].Status.ContainerStatuses, delayed) {
			if err := client.IgnoreNotFound(s.Client.Delete(ctx, &pods.Items[i])); err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitManager waits until Holdfast has this number of ready replicas.
func (s *Cluster) awaitManager(ctx context.Context, replicas int32) error {
	_, err := awaitObject(ctx, s, &appsv1.DeploymentList{}, fmt.Sprintf("%d replicas of Holdfast", replicas), func(d *appsv1.Deployment) bool {
		return d.Namespace == HoldfastNamespace && d.Status.ObservedGeneration >= d.Generation && d.Status.ReadyReplicas == replicas &&
			d.Status.UpdatedReplicas == replicas && d.Status.Replicas == replicas
	})
	return err
}

// BlockedBy returns a condition that is true for an incident which is Blocked for this reason.
func BlockedBy(reason advice.BlockReason) func(*v1alpha1.HostIncident) bool {
	return func(i *v1alpha1.HostIncident) bool {
		c := meta.FindStatusCondition(i.Status.Conditions, v1alpha1.ConditionBlocked)
		return c != nil && c.Status == metav1.ConditionTrue && c.Reason == string(reason)
	}
}
