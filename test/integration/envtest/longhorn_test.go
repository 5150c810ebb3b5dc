// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package envtest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/hack/pages"
)

func longhornPod(name, label, value string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "longhorn-system", Name: name, Labels: map[string]string{label: value}},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "longhorn"}}}}
}

// outlasted returns the taints of a lost node that never evict the pod. Kubernetes goes by the first toleration that matches.
func outlasted(p *corev1.Pod) (taints []string) {
	for _, taint := range []string{corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady, corev1.TaintNodeOutOfService} {
		i := slices.IndexFunc(p.Spec.Tolerations, func(t corev1.Toleration) bool { return t.Key == taint || t.Key == "" })
		if i >= 0 && p.Spec.Tolerations[i].TolerationSeconds == nil {
			taints = append(taints, taint)
		}
	}
	return taints
}

// TestLonghornGuideKeepsOnlyInstanceManagers runs the commands of the guide's first step.
func TestLonghornGuideKeepsOnlyInstanceManagers(t *testing.T) {
	const component, instanceManager = "longhorn.io/component", "instance-manager"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(cluster.Client.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "longhorn-system"}}))
	running, attacher := longhornPod("running", component, instanceManager), longhornPod("attacher", "app", "csi-attacher")
	must(cluster.Client.Create(t.Context(), running))
	must(cluster.Client.Create(t.Context(), attacher))

	step, _, _ := strings.Cut(string(read(t, "../../../docs/guides/longhorn.md")), "\n### 2.")
	shell := cluster.Shell(t)
	for _, block := range pages.Blocks(step, "sh") {
		if out, err := shell(block); err != nil {
			t.Fatalf("%s: %v\n%s", block, err, out)
		}
	}

	want := []string{corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady}
	must(cluster.Client.Get(t.Context(), client.ObjectKeyFromObject(running), running))
	if got := outlasted(running); !slices.Equal(got, want) {
		t.Errorf("a running instance manager outlasts %v, want %v", got, want)
	}
	var next *corev1.Pod
	if err := wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		next = longhornPod("next", component, instanceManager)
		err := cluster.Client.Create(ctx, next, client.DryRunAll)
		return slices.Equal(outlasted(next), want), err
	}); err != nil {
		t.Fatalf("a new instance manager outlasts %v, want %v: %v", outlasted(next), want, err)
	}
	nextAttacher := longhornPod("next-attacher", "app", "csi-attacher")
	must(cluster.Client.Create(t.Context(), nextAttacher, client.DryRunAll))
	must(cluster.Client.Get(t.Context(), client.ObjectKeyFromObject(attacher), attacher))
	if got := slices.Concat(outlasted(attacher), outlasted(nextAttacher)); len(got) > 0 {
		t.Errorf("attachers outlast %v", got)
	}
}
