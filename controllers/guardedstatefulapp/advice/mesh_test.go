// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
)

func sidecar(name string) corev1.Container {
	always := corev1.ContainerRestartPolicyAlways
	return corev1.Container{Name: name, RestartPolicy: &always}
}

// TestProbesBehindMeshProxy covers TCP probes of pods in a service mesh, whose proxy accepts every connection.
func TestProbesBehindMeshProxy(t *testing.T) {
	plain := v1alpha1.Probe{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}
	web := v1alpha1.Probe{Name: "web", HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt32(8080)}}
	db := corev1.Container{Name: "db", Ports: []corev1.ContainerPort{{Name: "sql", ContainerPort: 5432}}}
	for what, c := range map[string]struct {
		spec        corev1.PodSpec
		annotations map[string]string
		asked       int
		finding     string
	}{
		"no mesh": {corev1.PodSpec{Containers: []corev1.Container{db}}, nil, 2, ""},
		"the ambient mode": {corev1.PodSpec{Containers: []corev1.Container{db}},
			map[string]string{"ambient.istio.io/redirection": "enabled"}, 1, "ztunnel"},
		"the ambient mode only for outgoing connections": {corev1.PodSpec{Containers: []corev1.Container{db}},
			map[string]string{"ambient.istio.io/redirection": "enabled", "ambient.istio.io/bypass-inbound-capture": "true"}, 2, ""},
		"a proxy beside the application": {corev1.PodSpec{Containers: []corev1.Container{db, {Name: "linkerd-proxy"}}}, nil, 1, "linkerd-proxy"},
		"a proxy as native sidecar": {corev1.PodSpec{Containers: []corev1.Container{db},
			InitContainers: []corev1.Container{sidecar("istio-proxy")}}, nil, 1, "istio-proxy"},
		"an init container that has ended": {corev1.PodSpec{Containers: []corev1.Container{db},
			InitContainers: []corev1.Container{{Name: "istio-proxy"}}}, nil, 2, ""},
		"the port is left out of the mesh": {corev1.PodSpec{Containers: []corev1.Container{db, {Name: "istio-proxy"}}},
			map[string]string{"traffic.sidecar.istio.io/excludeInboundPorts": "8080, 5432"}, 2, ""},
		"its range is left out of the mesh": {corev1.PodSpec{Containers: []corev1.Container{db, {Name: "linkerd-proxy"}}},
			map[string]string{"config.linkerd.io/skip-inbound-ports": "5000-6000"}, 2, ""},
		"another port is left out of the mesh": {corev1.PodSpec{Containers: []corev1.Container{db, {Name: "istio-proxy"}}},
			map[string]string{"traffic.sidecar.istio.io/excludeInboundPorts": "543,x,"}, 1, "istio-proxy"},
		"every port of the pod is left out of it": {corev1.PodSpec{Containers: []corev1.Container{db, {Name: "istio-proxy"}}},
			map[string]string{"traffic.sidecar.istio.io/excludeInboundPorts": "*"}, 2, ""},
	} {
		t.Run(what, func(t *testing.T) {
			p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Annotations: c.annotations}, Spec: c.spec}
			health := v1alpha1.Health{Probes: []v1alpha1.Probe{plain, web}}
			if got := probes.WithoutIntercepted(p, health).Probes; len(got) != c.asked {
				t.Errorf("%d probes are used, want %d", len(got), c.asked)
			}
			if len(health.Probes) != 2 {
				t.Error("the app's own probes were changed")
			}
			s := &subject{State: &appstate.State{App: v1alpha1.GuardedStatefulApp{Spec: v1alpha1.GuardedStatefulAppSpec{Health: health}}}}
			found := ""
			for _, f := range s.probeFindings(p) {
				found += f.Message
			}
			if !strings.Contains(found, c.finding) || c.finding == "" && found != "" {
				t.Errorf("findings %q, want %q", found, c.finding)
			}
		})
	}
}
