// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"os"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// asTenant makes kubectl and its plugin act as the admin of the namespace tenant, whose context has another namespace.
const asTenant = `kubectl() {
	case "$1" in
	guard) shift; PLUGIN "$@" --yes --as tenant ;;
	*) command kubectl "$@" --as tenant ;;
	esac
}
`

// printedCommand is a command in a refusal. It ends with its sentence or clause.
var printedCommand = regexp.MustCompile(`(whole cluster )?(kubectl .*?)(?:, |\. |\n|$)`)

// TestTenantCanFollowTheRefusalsForPods runs the commands that the refusals print, with rights in only one namespace.
func TestTenantCanFollowTheRefusalsForPods(t *testing.T) {
	holdfast, shell := installPolicies(t), cluster.Shell(t)
	self, err := os.Executable()
	must(t, err)
	must(t, holdfast.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "tenant", Annotations: map[string]string{v1alpha1.AnnotationClaims: "db=data"}}}))
	must(t, holdfast.Create(t.Context(), &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: "db"},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"}}}))
	for name, change := range map[string]func(*corev1.Pod){
		"abrupt": func(p *corev1.Pod) { p.Spec.TerminationGracePeriodSeconds = new(int64(0)) },
		"held":   func(p *corev1.Pod) { p.Labels[v1alpha1.LabelHold] = "node-1-boot" },
		"gated": func(p *corev1.Pod) {
			p.Spec.NodeName, p.Spec.SchedulingGates = "", []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		},
	} {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "tenant", Name: name, Labels: map[string]string{v1alpha1.LabelApp: "db"}},
			Spec: corev1.PodSpec{NodeName: "node-1", Containers: []corev1.Container{{Name: "db", Image: "db"}}}}
		change(pod)
		must(t, holdfast.Create(t.Context(), pod))
	}
	// No controller aggregates the role admin here, so its parts are bound.
	if out, err := shell(`for role in system:aggregate-to-view system:aggregate-to-edit holdfast-app-admin holdfast-break-glass; do
			kubectl create rolebinding -n tenant $role --clusterrole=$role --user=tenant
		done
		until kubectl auth can-i override guardedstatefulapps.guard.holdfast.dev -n tenant --as tenant; do :; done`); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	run := func(commands string) (string, error) {
		out, err := shell(strings.ReplaceAll(asTenant, "PLUGIN", beThePlugin+"=1 "+self) + commands)
		return string(out), err
	}

	for rule, c := range map[string]struct{ request, worked string }{
		"RemovalGradeDelete": {"kubectl delete pod -n tenant abrupt", `test "$(kubectl get pod -n tenant abrupt -o jsonpath='{.metadata.deletionGracePeriodSeconds}')" = 1`},
		"HeldDelete":         {"kubectl delete pod -n tenant held", `test -z "$(kubectl get pod -n tenant held --ignore-not-found)"`},
		"NewcomerGate": {`kubectl patch pod -n tenant gated -p '{"spec":{"schedulingGates":null}}'`,
			`test -z "$(kubectl get pod -n tenant gated -o jsonpath='{.spec.schedulingGates}')"`},
	} {
		refusal, _ := run(c.request)
		if !strings.Contains(refusal, "["+rule+"]") {
			t.Fatalf("%s: %s", c.request, refusal)
		}
		for _, found := range printedCommand.FindAllStringSubmatch(refusal, -1) {
			if forAdministrator := found[1] != ""; forAdministrator {
				continue
			}
			// No kubelet ends a pod here.
			if out, err := run(strings.Replace(found[2], "kubectl delete", "kubectl delete --wait=false", 1)); err != nil {
				t.Errorf("%s: %s ends with %v: %s", rule, found[2], err, out)
			}
		}
		if out, err := run(c.worked); err != nil {
			t.Errorf("the commands of this refusal have not helped: %s%s", refusal, out)
		}
	}
}
