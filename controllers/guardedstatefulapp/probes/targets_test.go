// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestOnlyTheProbedContainerCountsAsUnready(t *testing.T) {
	for name, c := range map[string]struct {
		port    int32
		unready []string
		want    bool
	}{
		"the database is unready":                  {5432, []string{"db"}, true},
		"only the others are unready":              {5432, []string{"exporter", "istio-proxy"}, false},
		"nobody declares the port":                 {8008, []string{"db"}, false},
		"all that could have the port are unready": {8008, []string{"db", "exporter"}, true},
	} {
		var pod corev1.Pod
		pod.Spec.Containers = []corev1.Container{{Name: "exporter"}, {Name: "db", Ports: []corev1.ContainerPort{{ContainerPort: 5432}}}, {Name: "istio-proxy"}}
		for _, container := range pod.Spec.Containers {
			status := corev1.ContainerStatus{Name: container.Name, Ready: !slices.Contains(c.unready, container.Name)}
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
		}
		probes := []v1alpha1.Probe{{PostgreSQL: &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(c.port)}}}
		if got := reportedUnready(&pod, probes); got != c.want {
			t.Errorf("%s: reported as unready: %t", name, got)
		}
	}
}
