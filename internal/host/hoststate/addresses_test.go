// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

func TestOwnAddresses(t *testing.T) {
	ips := func(all ...string) (out []corev1.PodIP) {
		for _, ip := range all {
			out = append(out, corev1.PodIP{IP: ip})
		}
		return out
	}
	for name, c := range map[string]struct {
		pod  corev1.Pod
		want []string
	}{
		"both families": {corev1.Pod{Status: corev1.PodStatus{HostIP: "10.0.0.1", PodIP: "10.1.0.1", PodIPs: ips("10.1.0.1", "fd00::1")}},
			[]string{"10.1.0.1", "fd00::1"}},
		"one address": {corev1.Pod{Status: corev1.PodStatus{HostIP: "10.0.0.1", PodIP: "10.1.0.1"}}, []string{"10.1.0.1"}},
		"the host's network, without the host's address": {
			corev1.Pod{Spec: corev1.PodSpec{HostNetwork: true}, Status: corev1.PodStatus{PodIP: "10.0.0.1", PodIPs: ips("10.0.0.1")}}, nil},
		"the host's addresses": {corev1.Pod{Status: corev1.PodStatus{HostIP: "10.0.0.1",
			HostIPs: []corev1.HostIP{{IP: "10.0.0.1"}, {IP: "fd00::1"}},
			PodIP:   "10.0.0.1", PodIPs: ips("10.0.0.1", "fd00::1")}}, nil},
		"addresses that an agent would refuse": {corev1.Pod{Status: corev1.PodStatus{PodIP: "127.0.0.1",
			PodIPs: ips("127.0.0.1", "::ffff:10.1.0.1", "no address")}}, nil},
	} {
		if got := ownAddresses(&c.pod); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// TestNoOtherPodAnswers checks pods with the same address, and on the host's network pods with the same port. A CNI
// agent and kube-proxy use every host's network.
func TestNoOtherPodAnswers(t *testing.T) {
	const host, otherHost, own, otherOwn = "192.0.2.1", "192.0.2.2", "198.51.100.1", "198.51.100.2"
	pod := func(node, address string, port, hostPort int32) *corev1.Pod {
		return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "other", UID: "other"},
			Status: corev1.PodStatus{PodIP: address}, Spec: corev1.PodSpec{NodeName: node,
				HostNetwork: strings.HasPrefix(address, "192."),
				Containers:  []corev1.Container{{Name: "c", Ports: []corev1.ContainerPort{{ContainerPort: port, HostPort: hostPort}}}}}}
	}
	ended, sidecar := pod("h", host, 5432, 0), pod("h", host, 10256, 0)
	ended.Status.Phase = corev1.PodSucceeded
	sidecar.Spec.InitContainers = []corev1.Container{{Name: "s", RestartPolicy: ptr.To(corev1.ContainerRestartPolicyAlways),
		Ports: []corev1.ContainerPort{{ContainerPort: 5432}}}}
	for says, c := range map[string]struct {
		address string // address of the database, which uses port 5432
		other   *corev1.Pod
		want    bool
	}{
		"both on the host's network, with different ports":            {host, pod("h", host, 10256, 0), false},
		"both on the host's network, with the same port":              {host, pod("h", host, 5432, 0), true},
		"both on the host's network, with the same port of a sidecar": {host, sidecar, true},
		"both on the host's network, and the other has ended":         {host, ended, false},
		"both on a host's network, on two hosts":                      {host, pod("x", otherHost, 5432, 0), false},
		"the other has the port at its own address":                   {host, pod("h", own, 5432, 0), false},
		"the other has the port as hostPort":                          {host, pod("h", own, 80, 5432), true},
		"both have the same pod address":                              {own, pod("x", own, 80, 0), true},
		"each has its own address":                                    {own, pod("h", otherOwn, 5432, 0), false},
	} {
		db := pod("h", c.address, 5432, 0)
		db.Name, db.UID = "db", "db"
		r := newIdleReader(fakeapi.New(t, db, c.other), nil)
		r.Prober.(*observation.Prober).SetTargets("shop/db", []observation.Target{{UID: "db",
			Health: v1alpha1.Health{Probes: []v1alpha1.Probe{{TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}}}}}})
		if got := !r.noOtherPodAnswers(t.Context(), db); got != c.want {
			t.Errorf("%s: the other pod may answer: %v", says, got)
		}
	}
}

// When a host is lost again, its pods may have the same addresses as before. Earlier resets must not count.
func TestAddressResetIsPerIncident(t *testing.T) {
	clock := monotonic.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
	resets := agentclient.NewResetter(agentclient.NewAgents(clock, func(string) {}), func(string) {})
	resets.Stop("a", "10.1.0.1", "its host is back")
	l := NewReader(Sources{Clock: clock, Cache: fakeapi.New(t), Resets: resets}).newLook("a", live, nil)
	incident := &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{
		Pods: []v1alpha1.IncidentPod{{UID: "u", Addresses: []string{"10.1.0.1"}, ReleasedAt: &metav1.Time{Time: clock.Now()}}}}}
	l.Opened(l.State, incident)
	l.gatherAddresses(t.Context())
	if a := l.Seen.Addresses; len(a) != 1 || a[0].StopReason != "" || a[0].ResetStarted || a[0].Resetting || !a[0].Gone {
		t.Errorf("the incident has no resets, and the addresses are %+v", a)
	}
	incident.Status.Resets = []v1alpha1.ConnectionReset{{Address: "10.1.0.1"}}
	l.Opened(l.State, incident)
	l.gatherAddresses(t.Context())
	if a := l.Seen.Addresses; len(a) != 1 || a[0].StopReason != "its host is back" || !a[0].ResetStarted {
		t.Errorf("the incident has a reset, and the addresses are %+v", a)
	}
}
