// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package clusterdns

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

func TestResolverFindsServicesAndTheirPods(t *testing.T) {
	r := Records{cache.NewStore(cache.MetaNamespaceKeyFunc), cache.NewStore(cache.MetaNamespaceKeyFunc)}
	service := func(name, address string) error {
		return r.services.Add(&corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
			Spec: corev1.ServiceSpec{ClusterIP: address, ClusterIPs: []string{address}}})
	}
	endpoint := func(namespace, service, pod, address string, ready bool) error {
		return r.slices.Add(&discoveryv1.EndpointSlice{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: pod, Labels: map[string]string{discoveryv1.LabelServiceName: service}},
			Endpoints:  []discoveryv1.Endpoint{{Addresses: []string{address}, Hostname: &pod, Conditions: discoveryv1.EndpointConditions{Ready: &ready}}}})
	}
	socket, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err := errors.Join(err, service("front", "10.92.0.7"), service("db", corev1.ClusterIPNone),
		endpoint("shop", "db", "db-0", "10.91.1.2", true), endpoint("shop", "db", "db-1", "10.91.2.2", true),
		endpoint("shop", "db", "db-2", "10.91.3.2", false), endpoint("bank", "db", "db-0", "10.91.1.3", true),
		endpoint("shop", "front", "web-0", "10.91.1.4", true)); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- r.Serve(socket) }()
	t.Cleanup(func() {
		if err := errors.Join(socket.Close(), <-ended); err != nil {
			t.Error(err)
		}
	})
	resolver := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		conn, err := net.Dial("udp4", socket.LocalAddr().String())
		if err == nil {
			_, err = conn.Write([]byte("no query")) // the server has to go on
		}
		return conn, err
	}}
	for name, want := range map[string][]string{
		"front.shop.svc.cluster.local.":       {"10.92.0.7"},
		"Front.Shop.svc.cluster.local.":       {"10.92.0.7"},
		"db.shop.svc.cluster.local.":          {"10.91.1.2", "10.91.2.2"},
		"db-0.db.shop.svc.cluster.local.":     {"10.91.1.2"},
		"db-2.db.shop.svc.cluster.local.":     nil,
		"web-0.front.shop.svc.cluster.local.": nil,
		"front.bank.svc.cluster.local.":       nil,
		"front.shop.":                         nil,
	} {
		got, err := resolver.LookupHost(t.Context(), name)
		if unknown := (*net.DNSError)(nil); errors.As(err, &unknown) && unknown.IsNotFound {
			err = nil
		}
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s is %v, %v; want %v", name, got, err, want)
		}
	}
}
