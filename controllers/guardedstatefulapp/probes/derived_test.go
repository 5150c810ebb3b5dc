// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func container(name string, mounts bool, ports ...int32) corev1.Container {
	c := corev1.Container{Name: name}
	for _, p := range ports {
		c.Ports = append(c.Ports, corev1.ContainerPort{ContainerPort: p})
	}
	if mounts {
		c.VolumeMounts = []corev1.VolumeMount{{Name: "data"}}
	}
	return c
}

func httpProbe(path string, timeout int32, headers ...corev1.HTTPHeader) *corev1.Probe {
	return &corev1.Probe{TimeoutSeconds: timeout,
		ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(80), Path: path, HTTPHeaders: headers}}}
}

func TestProbeIsDerivedFromThePod(t *testing.T) {
	with := func(c corev1.Container, change func(*corev1.Container)) corev1.Container {
		change(&c)
		return c
	}
	ready := func(c corev1.Container, p *corev1.Probe) corev1.Container {
		return with(c, func(c *corev1.Container) { c.ReadinessProbe = p })
	}
	script := &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{}}}
	elsewhere := httpProbe("/", 1)
	elsewhere.HTTPGet.Host = "127.0.0.1"
	for want, containers := range map[string][]corev1.Container{
		"httpGet HTTP /ready at port 80, header Host, timeout 5 s, from the readinessProbe of container web": {
			ready(container("reloader", false), httpProbe("/reloads", 1)),
			ready(container("web", true, 5432), httpProbe("ready?token=secret", 5, corev1.HTTPHeader{Name: "Host", Value: "secret"}))},
		"httpGet HTTP /live at port 80, timeout 7 s, from the livenessProbe of container web": {
			with(ready(container("web", true), script), func(c *corev1.Container) { c.LivenessProbe = httpProbe("/live", 30) })},
		"grpc at port 9, timeout 1 s, from the readinessProbe of container rpc": {ready(container("rpc", true),
			&corev1.Probe{ProbeHandler: corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: 9}}})},
		"mysql at port 3306, timeout 1 s, from a port of container db": {ready(container("db", true, 9104, 3306), elsewhere),
			ready(container("exporter", false), httpProbe("/metrics", 1))},
		"redis at port 6379, timeout 1 s, from the readinessProbe of container db": {
			ready(container("db", true), &corev1.Probe{ProbeHandler: corev1.ProbeHandler{
				TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(6379)}}})},
		"postgresql at port 6543, timeout 1 s, from a port of container db": {with(container("db", true, 6543),
			func(c *corev1.Container) { c.Ports[0].Name = "tcp-postgresql" })},
		"mysql at port 3307, timeout 1 s, from a port of container mariadb": {container("mariadb", true, 3307)},
		"tcpSocket at port 9200 with TLS, timeout 1 s, from a port of container db": {with(container("db", true, 9200),
			func(c *corev1.Container) { c.Ports[0].Name = "https" })},
		"mongodb at port 27017, timeout 1 s, from a port of Service db":                               {container("db", true)},
		"httpGet HTTP /readiness at port 8008, timeout 1 s, from the ports of PostgreSQL and Patroni": {container("db", true, 5432, 8008)},
		"tcpSocket at port 5672, timeout 1 s, from a port of container mq":                            {container("mq", true, 5672, 15672)},
	} {
		t.Run(want, func(t *testing.T) {
			s := apptest.NewCluster()
			s.App.Spec.OnHostLoss.ConfirmAfterSeconds, s.Pod.Spec.Containers = 15, containers
			s.Services = []*corev1.Service{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"},
				Spec: corev1.ServiceSpec{Selector: s.Pod.Labels, Ports: []corev1.ServicePort{{Port: 53, Protocol: corev1.ProtocolUDP}, {Port: 27017}}}}}
			s.StartPod()
			s.Pod.ManagedFields = []metav1.ManagedFieldsEntry{{}}
			trim.ForCache(s.Pod) // as in mode Observe
			s.Pod.ManagedFields = nil
			saw := s.Reconcile(t)
			if got := saw.App.Status.Members[0].DerivedProbe; got != want {
				t.Errorf("the derived probe is %q", got)
			}
			if targets := saw.Reconciler.Prober.Targets("node-1"); len(targets) != 1 || !targets[0].Derived || len(targets[0].Health.Probes) != 1 {
				t.Errorf("the prober's targets are %+v", targets)
			}
		})
	}
}

// Until a derived probe has passed, and without one, the kubelet's word counts.
func TestUnprovenProbeKeepsNoAppFromBeingHealthy(t *testing.T) {
	for _, ports := range [][]int32{nil, {5432}} {
		s := apptest.NewCluster()
		s.Pod.Spec.Containers = []corev1.Container{container("db", true, ports...)}
		s.StartPod()
		s.Reconcile(t).ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionUnknown, v1alpha1.ReasonNotProbed)
		s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		s.App.ResourceVersion, s.App.Finalizers = "", nil
		s.Reconcile(t).ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionTrue, v1alpha1.ReasonProbesPass)
	}
}
