// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podsecurity_test

import (
	"cmp"
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psapi "k8s.io/pod-security-admission/api"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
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
		level, version, app, want string
	}{
		"a namespace without a level admits the pod":     {app: "db"},
		"a privileged debugger does not count":           {app: "db", level: "baseline"},
		"a violation is named":                           {app: "db", level: "restricted", want: `it violates PodSecurity "restricted:latest": unrestricted capabilities, seccompProfile`},
		"a pinned version has fewer rules":               {app: "db", level: "restricted", version: "v1.18"},
		"a pod that the cache has trimmed is not judged": {level: "restricted"},
	} {
		t.Run(name, func(t *testing.T) {
			security := &corev1.SecurityContext{RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false)}
			pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{v1alpha1.LabelApp: test.app}}, Spec: corev1.PodSpec{
				Containers:          []corev1.Container{{Image: "db", SecurityContext: security}},
				EphemeralContainers: []corev1.EphemeralContainer{{EphemeralContainerCommon: debugger}}}}
			trim.ForCache(pod)
			if got := podsecurity.SuccessorRefusal(t.Context(), labelledNamespace{level: test.level, version: test.version}, pod); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
