// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package webhooks

import (
	"context"
	"net/url"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// servers describes the ready servers of a webhook. It is the zero value unless all are on one host.
type servers struct {
	host string
	// pod is one of them, if they are pods.
	pod       *corev1.Pod
	namespace corev1.Namespace
}

// byOnlyHost returns the webhooks whose servers are all on one host, by that host.
func (r Reader) byOnlyHost(ctx context.Context, all []Webhook) (map[string][]Webhook, error) {
	out, services := map[string][]Webhook{}, map[types.NamespacedName]servers{}
	find := func(address admissionv1.WebhookClientConfig) (_ servers, err error) {
		if address.Service == nil {
			return r.atURL(ctx, ptr.Deref(address.URL, ""))
		}
		service := types.NamespacedName{Namespace: address.Service.Namespace, Name: address.Service.Name}
		if _, known := services[service]; !known {
			services[service], err = r.behind(ctx, service)
		}
		return services[service], err
	}
	for _, w := range all {
		found, err := find(w.address)
		if err != nil {
			return nil, err
		}
		if found.host != "" {
			w.Moves = found.areReplaced() && !found.dependOn(w)
			out[found.host] = append(out[found.host], w)
		}
	}
	return out, nil
}

// atURL finds the Node whose address a URL names.
func (r Reader) atURL(ctx context.Context, address string) (servers, error) {
	parsed, err := url.Parse(address)
	if err != nil {
		return servers{}, err
	}
	var nodes corev1.NodeList
	err = r.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy)
	for i := range nodes.Items {
		if slices.ContainsFunc(nodes.Items[i].Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == parsed.Hostname() }) {
			return servers{host: nodes.Items[i].Name}, nil
		}
	}
	return servers{}, err
}

// behind finds the servers of a Service.
func (r Reader) behind(ctx context.Context, service types.NamespacedName) (found servers, err error) {
	var list discoveryv1.EndpointSliceList
	ofService := client.MatchingLabels{discoveryv1.LabelServiceName: service.Name}
	if err := r.Live.List(ctx, &list, client.InNamespace(service.Namespace), ofService); err != nil {
		return servers{}, err
	}
	var target *corev1.ObjectReference
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			switch host := ptr.Deref(endpoint.NodeName, ""); {
			case !ptr.Deref(endpoint.Conditions.Ready, true):
			case host == "", found.host != "" && host != found.host:
				return servers{}, nil
			default:
				found.host, target = host, endpoint.TargetRef
			}
		}
	}
	if target == nil || target.Kind != "Pod" || target.Name == "" {
		return found, nil
	}
	var pod corev1.Pod
	if err := r.Live.Get(ctx, types.NamespacedName{Namespace: service.Namespace, Name: target.Name}, &pod); err != nil {
		return found, client.IgnoreNotFound(err)
	}
	found.pod = &pod
	return found, client.IgnoreNotFound(r.Cache.Get(ctx, types.NamespacedName{Name: service.Namespace}, &found.namespace))
}

// areReplaced reports whether Holdfast's taint evicts the servers, and their controller then starts one on another host.
func (s servers) areReplaced() bool {
	if s.pod == nil {
		return false
	}
	owner, fenced := metav1.GetControllerOfNoCopy(s.pod), corev1.Taint{Key: v1alpha1.TaintFenced, Effect: corev1.TaintEffectNoExecute}
	stays := slices.ContainsFunc(s.pod.Spec.Tolerations, func(t corev1.Toleration) bool {
		return t.TolerationSeconds == nil && t.ToleratesTaint(klog.Background(), &fenced, false)
	})
	return owner != nil && owner.Kind != "DaemonSet" && owner.Kind != "Node" && !stays
}

// dependOn reports whether a webhook has to admit the eviction or the replacement of the servers.
func (s servers) dependOn(w Webhook) bool {
	pods := corev1.SchemeGroupVersion.WithResource("pods")
	return slices.ContainsFunc([]Request{
		{Verb: Verb{Operation: admissionv1.Delete}, Old: s.pod, Account: types.NamespacedName{Name: "node-controller"}},
		{Verb: Verb{Operation: admissionv1.Create}, New: s.pod, Account: types.NamespacedName{Name: "replicaset-controller"}},
	}, func(r Request) bool {
		r.GroupVersionResource, r.Kind, r.NamespaceLabels, r.Account.Namespace = pods, "Pod", s.namespace.Labels, metav1.NamespaceSystem
		may, certain := w.Matches(r)
		return may && certain
	})
}
