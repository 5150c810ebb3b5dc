// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package clusterdns plays the name server of a cluster. It knows the IPv4 addresses of Services, and of the pods
// behind headless ones. CoreDNS would do the same, and take minutes to build.
package clusterdns

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
)

// Domain is the cluster's domain.
const Domain = "cluster.local"

// Records are the objects that names are looked up in.
type Records struct{ services, slices cache.Store }

// Watch returns records that follow the API until ctx ends. They stay as they are while the API does not answer.
func Watch(ctx context.Context, client kubernetes.Interface) (Records, error) {
	watch := func(api cache.Getter, resource string, kind runtime.Object) cache.SharedInformer {
		informer := cache.NewSharedInformer(cache.NewListWatchFromClient(api, resource, "", fields.Everything()), kind, 0)
		go informer.RunWithContext(ctx)
		return informer
	}
	services := watch(client.CoreV1().RESTClient(), "services", &corev1.Service{})
	slices := watch(client.DiscoveryV1().RESTClient(), "endpointslices", &discoveryv1.EndpointSlice{})
	if !cache.WaitForCacheSync(ctx.Done(), services.HasSynced, slices.HasSynced) {
		return Records{}, fmt.Errorf("reading Services and EndpointSlices: %w", ctx.Err())
	}
	return Records{services.GetStore(), slices.GetStore()}, nil
}

// lookup returns the addresses of [HOSTNAME.]SERVICE.NAMESPACE.svc.cluster.local., and none for any other name.
func (r Records) lookup(name string) []netip.Addr {
	name, inCluster := strings.CutSuffix(strings.ToLower(name), ".svc."+Domain+".")
	labels, hostname := strings.Split(name, "."), ""
	if len(labels) == 3 {
		hostname, labels = labels[0], labels[1:]
	}
	if !inCluster || len(labels) != 2 {
		return nil
	}
	object, _, _ := r.services.GetByKey(labels[1] + "/" + labels[0]) // a store in memory has no errors
	service, found := object.(*corev1.Service)
	switch {
	case found && service.Spec.ClusterIP == corev1.ClusterIPNone:
		return ipv4(r.readyEndpoints(service, hostname))
	case found && hostname == "":
		return ipv4(service.Spec.ClusterIPs)
	}
	return nil
}

// readyEndpoints returns the addresses of the Service's ready endpoints: all, or those with the hostname.
func (r Records) readyEndpoints(service *corev1.Service, hostname string) []string {
	var addresses []string
	for _, object := range r.slices.List() {
		slice, ok := object.(*discoveryv1.EndpointSlice)
		if !ok || slice.Namespace != service.Namespace || slice.Labels[discoveryv1.LabelServiceName] != service.Name {
			continue
		}
		for _, e := range slice.Endpoints {
			if ptr.Deref(e.Conditions.Ready, true) && (hostname == "" || hostname == ptr.Deref(e.Hostname, "")) {
				addresses = append(addresses, e.Addresses...)
			}
		}
	}
	return addresses
}

func ipv4(texts []string) []netip.Addr {
	var addresses []netip.Addr
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil && a.Is4() {
			addresses = append(addresses, a)
		}
	}
	return addresses
}
