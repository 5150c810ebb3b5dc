// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

func TestSidecarCanPassTheProbesThatBeginWithTLS(t *testing.T) {
	port := intstr.FromInt32(6379)
	secure := &v1alpha1.DatabaseProbe{Port: port, TLS: true}
	all := []v1alpha1.Probe{
		{Name: "tcpSocket", TCPSocket: &v1alpha1.TCPProbe{Port: port, TLS: true}},
		{Name: "expect", TCPSocket: &v1alpha1.TCPProbe{Port: port, TLS: true, Send: "PING", Expect: "PONG"}},
		{Name: "redis", Redis: secure}, {Name: "mongodb", MongoDB: secure}, {Name: "kafka", Kafka: secure},
		{Name: "postgresql", PostgreSQL: secure}, {Name: "plain", Redis: &v1alpha1.DatabaseProbe{Port: port}},
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db"}, {Name: "istio-proxy"}}}}
	const handshake = observation.ProxiedHandshake
	want := map[string]observation.Proxied{"tcpSocket": handshake, "expect": handshake, "redis": handshake, "mongodb": handshake, "kafka": handshake}
	if got := proxied(pod, all); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	pod.Annotations = map[string]string{meshProxies["istio-proxy"]: "6379"}
	if got := proxied(pod, all); len(got) > 0 {
		t.Errorf("at a port outside the mesh: %v", got)
	}
}

// Istio turns each probe of a pod into a request to its own agent.
func TestRewrittenProbeIsTheProxysOnlyIfItWasAConnection(t *testing.T) {
	const path = "/app-health/db/readyz"
	for original, want := range map[string]observation.Proxied{`{"tcpSocket":{"port":5432}}`: observation.ProxiedWholly, `{"httpGet":{"port":80}}`: 0, `nonsense`: 0} {
		rewritten := corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(15020)}}
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{
			{Name: "db", ReadinessProbe: &corev1.Probe{ProbeHandler: rewritten}},
			{Name: "istio-proxy", Env: []corev1.EnvVar{{Name: "ISTIO_KUBE_APP_PROBERS", Value: `{"` + path + `":` + original + `}`}}},
		}}}
		derived := deriveProbe(pod, func() []*corev1.Service { return nil }).Probe
		if got := proxied(pod, []v1alpha1.Probe{derived})[derived.Name]; got != want {
			t.Errorf("%s: got %v, want %v", original, got, want)
		}
	}
}

// Kuma names the kind of the original probe in the path.
func TestKumasProbeIsTheProxysOnlyIfItWasAConnection(t *testing.T) {
	for path, want := range map[string]observation.Proxied{"/tcp/5432": observation.ProxiedWholly, "/8080/healthz": 0} {
		rewritten := corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(9001)}}
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{
			{Name: "db", ReadinessProbe: &corev1.Probe{ProbeHandler: rewritten}},
			{Name: "kuma-sidecar"},
		}}}
		derived := deriveProbe(pod, func() []*corev1.Service { return nil }).Probe
		if got := proxied(pod, []v1alpha1.Probe{derived})[derived.Name]; got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}
