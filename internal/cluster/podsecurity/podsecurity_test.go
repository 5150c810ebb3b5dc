// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podsecurity_test

import (
	"cmp"
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	psapi "k8s.io/pod-security-admission/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/podsecurity"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// labelledNamespace is a cache that has only a Namespace.
type labelledNamespace struct {
	client.Reader
	level, version string
}

func (n labelledNamespace) Get(_ context.Context, _ client.ObjectKey, o client.Object, _ ...client.GetOption) error {
	if n.level != "" {
		o.SetLabels(map[string]string{psapi.EnforceLevelLabel: n.level, psapi.EnforceVersionLabel: cmp.Or(n.version, "latest")})
	}
	return nil
}

func TestSuccessorRefusal(t *testing.T) {
	debugger := corev1.EphemeralContainerCommon{SecurityContext: &corev1.SecurityContext{Privileged: new(true)}}
	for name, test := range map[string]struct {
		level, version, want string
		large                bool
	}{
		"a namespace without a level admits the pod":    {},
		"a privileged debugger does not count":          {level: "baseline"},
		"a violation is named":                          {level: "restricted", want: `it violates PodSecurity "restricted:latest": unrestricted capabilities, seccompProfile`},
		"a pinned version has fewer rules":              {level: "restricted", version: "v1.18"},
		"a pod that the cache has shrunk is not judged": {level: "restricted", large: true},
	} {
		t.Run(name, func(t *testing.T) {
			security := &corev1.SecurityContext{RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false)}
			pod := &corev1.Pod{Spec: corev1.PodSpec{
				Containers:          []corev1.Container{{Image: "db", SecurityContext: security}},
				EphemeralContainers: []corev1.EphemeralContainer{{EphemeralContainerCommon: debugger}}}}
			if test.large {
				pod.Annotations = map[string]string{"notes": strings.Repeat("x", 100<<10)}
			}
			trim.ForCache(pod)
			if got := podsecurity.SuccessorRefusal(t.Context(), labelledNamespace{level: test.level, version: test.version}, pod); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
