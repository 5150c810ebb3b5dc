// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

func newClient(t *testing.T, objects ...client.Object) client.Client {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return clientfake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).WithIndex(MachineIndex.Object, MachineIndex.Name, MachineIndex.Values).Build()
}

const password = "correct-horse-battery"

func ipmiMethod(nodes ...string) *v1alpha1.IPMIMethod {
	m := &v1alpha1.IPMIMethod{Port: 623, CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"}}
	for _, n := range nodes {
		m.Hosts = append(m.Hosts, v1alpha1.HostDevice{NodeName: n, Address: "bmc-" + n})
	}
	return m
}

func profile(name string, m *v1alpha1.IPMIMethod) *v1alpha1.FencingProfile {
	return &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "r1"}},
		Levels:       []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "power", IPMI: m}}}},
	}}
}

func secret(data map[string]string) *corev1.Secret {
	s := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "holdfast-system", Name: "bmc"}, Data: map[string][]byte{}}
	for k, v := range data {
		s.Data[k] = []byte(v)
	}
	return s
}

func nodeInRack(name string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"rack": "r1"}}}
}

// fakeDrivers returns a registry with the fake driver in place of IPMI.
func fakeDrivers() fencing.Registry { return fencing.Registry{"ipmi": fake.NewWorld().Driver()} }

func devices(t *testing.T, objects ...client.Object) *Devices {
	t.Helper()
	c := newClient(t, objects...)
	return &Devices{Secrets: c, Namespace: "holdfast-system", Drivers: DriversOf(fakeDrivers()), Cache: c, Clock: monotonic.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))}
}

func TestProfileMustBeUniqueForNode(t *testing.T) {
	one, two := profile("one", ipmiMethod("a")), profile("two", ipmiMethod("a"))
	if p, err := fenceprofile.Of(t.Context(), newClient(t, one), nodeInRack("a")); err != nil || p.Name != "one" {
		t.Errorf("got %v, %v", p, err)
	}
	_, err := fenceprofile.Of(t.Context(), newClient(t, one, two), nodeInRack("a"))
	if !errors.Is(err, fenceprofile.ErrConflicted) || !strings.Contains(err.Error(), "one and two") || !strings.Contains(err.Error(), "nodeSelector") {
		t.Errorf("two profiles: %v", err)
	}
	if _, err := fenceprofile.Of(t.Context(), newClient(t, one), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "elsewhere"}}); !errors.Is(err, fenceprofile.ErrNoProfile) {
		t.Errorf("no profile: %v", err)
	}
}

func TestDevicesForHostCredentials(t *testing.T) {
	good := map[string]string{"username": "admin", "password": password}
	tests := []struct {
		name   string
		node   string
		secret *corev1.Secret
		want   error
		says   []string
	}{
		{"valid", "a", secret(good), nil, nil},
		{"from a file", "a", secret(map[string]string{"username": "admin", "password": password + "\n"}), nil, nil},
		{"only a newline", "a", secret(map[string]string{"username": "admin", "password": "\n"}), fencing.ErrSecretMalformed, []string{"holdfast-system/bmc", "password"}},
		{"unlisted", "b", secret(good), ErrUnlisted, []string{"b", "power"}},
		{"no secret", "a", nil, fencing.ErrSecretMissing, []string{"holdfast-system/bmc", "username", "password"}},
		{"no username", "a", secret(map[string]string{"password": password}), fencing.ErrSecretMalformed, []string{"holdfast-system/bmc", "username"}},
		{"empty password", "a", secret(map[string]string{"username": "root-of-all", "password": ""}), fencing.ErrSecretMalformed, []string{"holdfast-system/bmc", "password"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var objects []client.Object
			if test.secret != nil {
				objects = append(objects, test.secret)
			}
			got := devices(t, objects...).ForHost(t.Context(), profile("one", ipmiMethod("a")), host(test.node), evidence.Host{SystemUUID: "node-uuid"})
			if len(got) != 1 || got[0].Method != "power" || got[0].Level != 1 || !errors.Is(got[0].Err, test.want) {
				t.Fatalf("got %+v", got)
			}
			words := fmt.Sprintf("%v %+v %#v", got[0].Err, got[0], got[0].target)
			for _, s := range test.says {
				if !strings.Contains(got[0].Err.Error(), s) {
					t.Errorf("%q does not name %s", got[0].Err, s)
				}
			}
			if strings.Contains(words, password) || strings.Contains(words, "root-of-all") {
				t.Errorf("the content of the Secret is shown: %s", words)
			}
			if test.want == nil && (got[0].target.Credentials.Password != password || got[0].SystemUUID != "node-uuid" || got[0].target.Address != "bmc-a") {
				t.Errorf("got %+v", got[0])
			}
		})
	}
}

func TestDeviceWhoseSecretIsRefusedWasNotAsked(t *testing.T) {
	d := devices(t)
	d.Secrets = interceptor.NewClient(nil, interceptor.Funcs{
		Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
			return apierrors.NewForbidden(corev1.Resource("secrets"), "bmc", errors.New("no"))
		}})
	got := d.ForHost(t.Context(), profile("one", ipmiMethod("a")), host("a"), evidence.Host{SystemUUID: "node-uuid"})
	if reading := d.Last(got[0]); !reading.NotAsked {
		t.Errorf("the device counts as dead: %+v", reading)
	}
}

func TestDevicesForHostPrefersHostEntry(t *testing.T) {
	m := ipmiMethod("a")
	m.Hosts[0].CredentialsSecretRef = &v1alpha1.SecretReference{Name: "own"}
	m.Hosts[0].PinnedSystemUUID = "pinned"
	own := secret(map[string]string{"username": "u", "password": "p"})
	own.Name = "own"
	got := devices(t, own).ForHost(t.Context(), profile("one", m), host("a"), evidence.Host{SystemUUID: "node-uuid"})
	if got[0].Err != nil || got[0].target.Credentials.Username != "u" || got[0].SystemUUID != "pinned" {
		t.Errorf("got %+v", got[0])
	}
	world := fake.NewWorld()
	world.Add("bmc-a", "pinned", fencing.Credentials{Username: "u", Password: "new"})
	got[0].driver = world.Driver()
	if err := devices(t).ask(t.Context(), got[0], false).err; !errors.Is(err, fencing.ErrDenied) || !strings.Contains(err.Error(), "(Secret holdfast-system/own)") {
		t.Errorf("a device with another password: %v; this does not name the Secret", err)
	}
}

// host returns a Node that the profiles of these tests select.
func host(name string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"rack": "r1"}}}
}

func TestDeviceMethodOptionsOfHostWin(t *testing.T) {
	p := profile("one", nil)
	p.Spec.Levels[0].Methods[0].Device = &v1alpha1.DeviceMethod{Driver: "ipmi", Port: 624, Options: map[string]string{"a": "method", "b": "method"},
		CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"}, Hosts: []v1alpha1.HostDevice{{NodeName: "a", Address: "bmc-a", Options: map[string]string{"b": "host"}}}}
	got := devices(t, secret(map[string]string{"username": "u", "password": "p"})).ForHost(t.Context(), p, host("a"), evidence.Host{SystemUUID: "node-uuid"})[0]
	want := map[string]string{"a": "method", "b": "host"}
	if got.Err != nil || !maps.Equal(got.target.Options, want) || got.Address() != "bmc-a:624" || got.target.Identity != "node-uuid" {
		t.Errorf("got %+v, want the options %v", got, want)
	}
	p.Spec.Levels[0].Methods[0].Device.Driver = "telnet"
	got = devices(t).ForHost(t.Context(), p, host("a"), evidence.Host{SystemUUID: "node-uuid"})[0]
	if !errors.Is(got.Err, fencing.ErrUnsupported) || !strings.Contains(got.Err.Error(), "telnet") {
		t.Errorf("a driver that does not exist: error %v", got.Err)
	}
}

func TestHostTemplate(t *testing.T) {
	p := profile("one", nil)
	m := &v1alpha1.DeviceMethod{Driver: "ipmi", Port: 624, Options: map[string]string{"pve_node_auto": "1"}, CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"},
		Hosts: []v1alpha1.HostDevice{{NodeName: "old", Address: "pve-2", Options: map[string]string{"plug": "7"}}}}
	p.Spec.Levels[0].Methods[0].Device = m
	node, twin, old := host("worker-1"), host("worker-2"), host("old")
	for _, n := range []*corev1.Node{node, twin} {
		n.Annotations, n.Spec.ProviderID = map[string]string{"example.com/vm": "101"}, "aws:///eu-1/i-0"+n.Name
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeHostName, Address: "x"}, {Type: corev1.NodeInternalIP, Address: "192.0.2.7"}}
	}
	all := devices(t, secret(map[string]string{"username": "u", "password": "p"}), p, node, twin, old)
	for plug, want := range map[string]string{
		"${metadata.name}": "worker-1",
		"${metadata.labels['rack']}-${metadata.name}": "r1-worker-1",
		"${metadata.annotations['example.com/vm']}":   "101",
		"${spec.providerID.last}":                     "i-0worker-1",
		"${spec.providerID}":                          "aws:///eu-1/i-0worker-1",
		"${status.addresses['InternalIP']}":           "192.0.2.7",
		"${metadata.labels['none']}":                  "",
		"${status.phase}":                             "",
	} {
		m.HostTemplate = &v1alpha1.HostTemplate{Address: "pve-1", Options: map[string]string{"plug": plug}}
		got := all.ForHost(t.Context(), p, node, evidence.Host{SystemUUID: "node-uuid"})[0]
		if want == "" {
			if !errors.Is(got.Err, fencing.ErrInvalidTarget) || !strings.Contains(got.Err.Error(), plug) {
				t.Errorf("%s: error %v, want one that names it", plug, got.Err)
			}
			continue
		}
		if got.Err != nil || got.Address() != "pve-1:624/"+want || got.target.Options["pve_node_auto"] != "1" {
			t.Errorf("%s: device %q with %v (%v), want plug %s", plug, got.Address(), got.target.Options, got.Err, want)
		}
		if now := Addresses(p, node)["power"]; now != got.Address() {
			t.Errorf("%s: the address is %s in one place and %s in the other", plug, now, got.Address())
		}
	}
	if got := all.ForHost(t.Context(), p, old, evidence.Host{SystemUUID: "node-uuid"})[0]; got.Err != nil || got.Address() != "pve-2:624/7" {
		t.Errorf("a listed host: device %q (%v)", got.Address(), got.Err)
	}
}

// TestDevicesThatMustAllBeOff has a host with two power supplies.
func TestDevicesThatMustAllBeOff(t *testing.T) {
	p := profile("one", nil)
	method := func(address string) v1alpha1.DeviceMethod {
		return v1alpha1.DeviceMethod{Driver: "ipmi", CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"}, Hosts: []v1alpha1.HostDevice{{NodeName: "a", Address: address}}}
	}
	p.Spec.Levels[0].Methods[0].Devices = []v1alpha1.DeviceMethod{method("pdu-a"), method("pdu-b")}
	all := devices(t, secret(map[string]string{"username": "u", "password": "p"}), p)
	got := all.ForHost(t.Context(), p, host("a"), evidence.Host{SystemUUID: "node-uuid"})
	if len(got) != 1 || got[0].Err != nil || got[0].Address() != "pdu-a and pdu-b" || got[0].SystemUUID != "node-uuid" || Addresses(p, host("a"))["power"] != got[0].Address() {
		t.Errorf("got %+v, want one device of both", got)
	}
	if err := got[0].nameSecrets(fencing.ErrDenied); !strings.Contains(err.Error(), "pdu-b uses Secret holdfast-system/bmc") {
		t.Errorf("%v: this does not name the Secrets", err)
	}
	before := got[0].fingerprint()
	p.Spec.Levels[0].Methods[0].Devices[1].Hosts[0].Options = map[string]string{"plug": "4"}
	if got := all.ForHost(t.Context(), p, host("a"), evidence.Host{SystemUUID: "node-uuid"}); got[0].fingerprint() == before {
		t.Error("the fingerprint stays although a device has changed")
	}
	p.Spec.Levels[0].Methods[0].Devices[1].Hosts[0].NodeName = "b"
	if got := all.ForHost(t.Context(), p, host("a"), evidence.Host{SystemUUID: "node-uuid"}); !errors.Is(got[0].Err, ErrUnlisted) {
		t.Errorf("one of the devices does not list the host: error %v", got[0].Err)
	}
}

// TestHostTemplateSharedPlug: two Nodes with one value in their annotation would share a machine.
func TestHostTemplateSharedPlug(t *testing.T) {
	p := profile("one", nil)
	p.Spec.Levels[0].Methods[0].Device = &v1alpha1.DeviceMethod{Driver: "ipmi", CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"},
		HostTemplate: &v1alpha1.HostTemplate{Address: "pve-1", IdentityCheck: v1alpha1.IdentityCheckAddressOnly, Options: map[string]string{"plug": "${metadata.annotations['vm']}"}}}
	a, b := host("a"), host("b")
	a.Annotations, b.Annotations = map[string]string{"vm": "101"}, map[string]string{"vm": "101"}
	got := devices(t, secret(map[string]string{"username": "u", "password": "p"}), p, a, b).ForHost(t.Context(), p, a, evidence.Host{SystemUUID: "node-uuid"})[0]
	if !errors.Is(got.Err, ErrAddressShared) || !strings.Contains(got.Err.Error(), "node b") {
		t.Errorf("error %v, want one that names host b", got.Err)
	}
}
