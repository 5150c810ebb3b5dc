// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/x509"
	"errors"
	"reflect"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
)

var _ call.Identity = &clientCertificate{}

func newAuthority(t *testing.T, at time.Time) *authority.Authority {
	t.Helper()
	a, err := authority.New(at)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestClientCertificateRenewal(t *testing.T) {
	source := clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))
	kept, unread, wanted := newAuthority(t, source.Now()), error(nil), false
	reads := 0
	b := &clientCertificate{clock: source, firstRefresh: make(chan struct{}), needed: func(context.Context) (bool, error) { return wanted, nil },
		readAuthority: func(context.Context) (*authority.Authority, error) { reads++; return kept, unread }}
	look := func() *identity.Identity {
		b.refresh(t.Context())
		own, _ := b.Identity()
		return own
	}
	if own := look(); own != nil || reads > 0 {
		t.Fatal("the authority was read although agents are disabled")
	}
	wanted, unread = true, errors.New("forbidden")
	if look() != nil {
		t.Fatal("got a certificate although the authority could not be read")
	}
	if _, err := b.Identity(); !errors.Is(err, unread) || !errors.Is(err, errNoCertificate) {
		t.Errorf("error %v, want errNoCertificate and the cause", err)
	}
	unread = nil
	first := look()
	leaf, err := x509.ParseCertificate(first.Certificate().Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if name, err := first.Name([]*x509.Certificate{leaf}, x509.ExtKeyUsageClientAuth, source.Now()); name != wire.ManagerName || err != nil {
		t.Errorf("certificate for %q, %v", name, err)
	}
	source.Step(authority.CertificateLifetime / 3)
	if look() != first {
		t.Error("renewed too early: all connections would be closed and opened again")
	}
	unread = errors.New("the API is away")
	source.Step(authority.CertificateLifetime / 3)
	if look() != first {
		t.Error("the certificate changed although the authority could not be read")
	}
	unread = nil
	second := look()
	if second == first || second == nil {
		t.Error("not renewed after half of its lifetime")
	}
	kept = newAuthority(t, source.Now())
	third := look()
	if third == second || third.Authorities().Equal(second.Authorities()) {
		t.Error("not renewed after the authority changed")
	}
}

func TestListHosts(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	node := func(name string, ready corev1.ConditionStatus, addresses ...corev1.NodeAddress) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelTopologyZone: "z-" + name, corev1.LabelOSStable: "linux"}},
			Status: corev1.NodeStatus{Addresses: addresses, Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}}}
	}
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	nodes := []client.Object{
		node("a", corev1.ConditionTrue, corev1.NodeAddress{Type: corev1.NodeHostName, Address: "a"}, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "10.0.0.1"},
			corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: "fd00::1"}),
		node("b", corev1.ConditionUnknown),
		node("w", corev1.ConditionTrue),
	}
	nodes[0].(*corev1.Node).Status.DaemonEndpoints.KubeletEndpoint.Port = 10350
	nodes[2].SetLabels(map[string]string{corev1.LabelOSStable: "windows"})
	read := func(objects ...client.Object) (agentclient.HostList, error) {
		return listHosts(t.Context(), fake.NewClientBuilder().WithScheme(scheme).WithObjects(append(nodes, objects...)...).Build())
	}
	if got, err := read(); err == nil {
		t.Errorf("got %+v without a GuardConfig, want an error, so that the last list stays in use", got)
	}
	if got, err := read(config.DeepCopy()); err != nil || got.On || len(got.Hosts) != 0 {
		t.Errorf("%+v, %v", got, err)
	}
	config.Spec.Witness = v1alpha1.Witness{Enabled: true, Port: 4711}
	want := agentclient.HostList{On: true, Port: 4711, Hosts: []agentclient.Host{{Node: "a", Address: "10.0.0.1", Zone: "z-a", Ready: true, KubeletPort: 10350}, {Node: "b", Zone: "z-b", KubeletPort: 10250}, {Node: "w", Ready: true, NoAgent: true, KubeletPort: 10250}}}
	if got, err := read(config); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
}

// A leader starts with its clock ahead, and the clock is then corrected.
func TestClientCertificateIsValidAfterClockStep(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	kept := newAuthority(t, now.AddDate(0, -1, 0))
	for _, ahead := range []time.Duration{8 * time.Hour, 400 * 24 * time.Hour} {
		source := clocktesting.NewFakeClock(now.Add(ahead))
		b := &clientCertificate{clock: source, needed: func(context.Context) (bool, error) { return true, nil },
			readAuthority: func(context.Context) (*authority.Authority, error) { return kept, nil }}
		b.refresh(t.Context())
		source.SetTime(now)
		b.refresh(t.Context())
		own, err := b.Identity()
		if err != nil {
			t.Fatal(err)
		}
		if from := own.Certificate().Leaf.NotBefore; from.After(now) {
			t.Errorf("the clock was %s ahead, and the agents refuse the manager until %s", ahead, from)
		}
	}
}
