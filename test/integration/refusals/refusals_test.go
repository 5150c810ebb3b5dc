// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package refusals

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	hook "sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const strict, hookName = `ValidatingAdmissionPolicy "strict" refuses`, `webhook "hook.example.org"`

// startGuarding returns a leader once both tenants are guarded and nothing is refused.
func startGuarding(t *testing.T) *leader {
	t.Helper()
	l := startLeader(t)
	l.expect(t, "shop", "guards=true", moves, noFinding)
	l.expect(t, "bank", "guards=true", moves, noFinding)
	return l
}

// alsoDetach gives the hosts a second method, which detaches, until the end of the test.
func alsoDetach(t *testing.T) {
	change := func(operation string) {
		profile := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "all"}}
		must(t, cluster.Client.Patch(context.Background(), profile, client.RawPatch(types.JSONPatchType, fmt.Appendf(nil,
			`[{"op":%q,"path":"/spec/levels/1","value":{"methods":[{"name":"volumes","detach":{"drivers":["csi.example.org"]}}]}}]`, operation))))
	}
	change("add")
	t.Cleanup(func() { change("remove") })
}

func TestDryRunsChangeNothing(t *testing.T) {
	l := startLeader(t)
	for _, tenant := range []string{"shop", "bank"} {
		await(t, func() string { return summary(t, tenant) }, "guards=true", "Accepted=True")
		l.reconcile(t, tenant)
	}
	versions := func() (all string) {
		for kind, version := range map[string]string{"Pod": "v1", "Node": "v1", "VolumeAttachment": "storage.k8s.io/v1",
			"HostIncident": v1alpha1.GroupVersion.String()} {
			list := unstructured.UnstructuredList{Object: map[string]any{"apiVersion": version, "kind": kind + "List"}}
			must(t, cluster.Client.List(t.Context(), &list))
			for _, o := range list.Items {
				all += fmt.Sprintf("%s/%s/%s ", kind, o.GetName(), o.GetResourceVersion())
			}
		}
		return strings.Join(slices.Sorted(strings.FieldsSeq(all)), " ")
	}
	before := versions()
	if sent, after := l.tryAll(t), versions(); sent == 0 || after != before {
		t.Errorf("%d dry runs have turned\n%s into\n%s", sent, before, after)
	}
}

func TestRefusals(t *testing.T) {
	policy := func(operation, resource, allow string) func(*testing.T) {
		return func(t *testing.T) { denyUnless(t, rule(operation, resource), allow) }
	}
	webhook := func(sort, operation, resource string, handler http.Handler) func(*testing.T) {
		return func(t *testing.T) { addWebhook(t, sort, serve(t, handler), rule(operation, resource)) }
	}
	mutation := func(resource, path string) func(*testing.T) {
		return func(t *testing.T) {
			addPolicy(t, "Mutating", "tidy", rule("UPDATE", resource), fmt.Sprintf(`reinvocationPolicy: Never,
 mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '%s'}]"}}]`, path))
		}
	}
	l := startGuarding(t)
	for _, c := range []struct {
		name       string
		cause      func(*testing.T)
		shop, bank []string
	}{
		{"deletion of one tenant's pod", policy("DELETE", "pods", "request.namespace != 'shop' || request.options.gracePeriodSeconds > 0"),
			[]string{staysHeld, "FencingReady=False/WriteRefused", "could not delete the pod, because " + strict,
				"exempt the ServiceAccount holdfast-manager"}, []string{moves, noFinding}},
		{"every update of pods", webhook("Validating", "UPDATE", "pods", answering(hook.Denied("reserved for acme"))),
			[]string{moves, "although Holdfast cannot hold the pod", hookName + " refuses"},
			[]string{staysHeld, "1 findings", "hold the pod, nor remove the next pod's scheduling gate"}},
		{"only the hold", policy("UPDATE", "pods", "!has(object.metadata.finalizers)"),
			[]string{moves, "hold the pod, because " + strict}, []string{moves, strict}},
		{"a mutation that makes updates invalid",
			webhook("Mutating", "UPDATE", "pods", patching(`[{"op":"add","path":"/spec/containers/0/env","value":[{"name":"acme"}]}]`)),
			[]string{moves, "hold the pod, because " + hookName + " undoes"}, []string{moves, hookName}},
		{"a mutation that strips the label", mutation("pods", "/metadata/labels/guard.holdfast.dev~1hold"),
			[]string{moves, `hold the pod, because MutatingAdmissionPolicy "tidy" undoes`},
			[]string{`MutatingAdmissionPolicy "tidy" refuses`}}, // it fails where the label is missing
		{"a mutation that strips the taints", webhook("Mutating", "UPDATE", "nodes", patching(`[{"op":"add","path":"/spec/taints","value":[]}]`)),
			[]string{staysHeld, "taint the Node as fenced", hookName + " undoes"}, nil},
		{"the status of pods", policy("UPDATE", "pods/status", "object.status == oldObject.status"), []string{moves, "readiness", strict}, nil},
		{"a webhook that is down", webhook("Validating", "DELETE", "pods", unavailable),
			[]string{staysHeld, hookName + " fails: repair the webhook"}, nil},
		{"one Node", policy("UPDATE", "nodes", "request.name != 'node-1'"),
			[]string{staysHeld, "as fenced", "label the Node", strict + " that: exempt"}, []string{moves, noFinding}},
		{"only the out-of-service taint", policy("UPDATE", "nodes", "!object.spec.?taints.orValue([]).exists(t, t.key.endsWith('service'))"),
			[]string{moves, "could not taint the Node as out of service, because"}, nil},
		{"attachments", policy("DELETE", "volumeattachments", "false"), []string{moves, "delete the VolumeAttachment"}, nil},
		{"the finalizer for detaching", func(t *testing.T) {
			alsoDetach(t)
			denyUnless(t, rule("UPDATE", "volumeattachments"), "false")
		}, []string{moves, "add its finalizer to the VolumeAttachment"}, nil},
		{"new incidents", policy("CREATE", "hostincidents", "false"), []string{staysHeld, "create a HostIncident"}, nil},
		{"the status of incidents", policy("UPDATE", "hostincidents/status", "false"), []string{staysHeld, "status of a HostIncident"}, nil},
		{"another leader", policy("UPDATE", "leases", "request.namespace != 'holdfast-system' || object.spec == oldObject.spec"),
			[]string{moves, "leader Lease"}, nil},
		{"Namespaces", policy("UPDATE", "namespaces", "false"), []string{moves, noFinding}, []string{staysHeld, "in its Namespace"}},
		{"a missing permission", func(t *testing.T) { revoke(t, "delete", "pods") }, []string{staysHeld, "its permissions back"}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.cause(t)
			l.expect(t, "bank", c.bank...)
			l.expect(t, "shop", c.shop...)
		})
	}
	l.expect(t, "shop", moves, noFinding)
	l.expect(t, "bank", moves, noFinding)
}

func TestFindingOutlastsLeaderAndEndsWithExemption(t *testing.T) {
	l := startGuarding(t)
	policy := denyUnless(t, rule("DELETE", "pods"), "false")
	before := await(t, func() string { l.tryAll(t); return summary(t, "shop") }, staysHeld, strict)
	l.stop()
	l = startLeader(t)
	if l.reconcile(t, "shop"); summary(t, "shop") != before {
		t.Errorf("before its first dry run, the next leader says %s", summary(t, "shop"))
	}
	patch(t, policy, `{"spec":{`+onlyIf(exemption(t))+`}}`)
	l.expect(t, "shop", moves, noFinding)
}

func TestOwnPolicyIsNoFinding(t *testing.T) {
	l := startGuarding(t)
	const own, refuses = "holdfast-unlabelled-pods", `validations: [{expression: "false"}]` // one that this version of Kubernetes lacks
	addPolicy(t, "Validating", own, rule("DELETE", "pods"), refuses)
	addPolicy(t, "Validating", "holdfast-by-others", rule("UPDATE", "pods/status"), refuses)
	l.expect(t, "shop", "holdfast-by-others")
	l.expect(t, "shop", moves, "1 findings")
}

func TestNewAppNeedsANodeThatCanBeTainted(t *testing.T) {
	l := startGuarding(t)
	policy := denyUnless(t, rule("UPDATE", "nodes"), "false")
	l.expect(t, "shop", "guards=true", "Accepted=True", staysHeld, "{WriteRefused")
	refused := []string{"guards=false", "Accepted=False/PreflightFailed", "{WriteRefused Holdfast can taint no Node", strict}
	addTenant(t, "new", "node-3", byWorkload)
	l.expect(t, "new", refused...)
	var pod corev1.Pod
	if must(t, cluster.Client.Get(t.Context(), client.ObjectKey{Namespace: "new", Name: "db-0"}, &pod)); pod.Labels[v1alpha1.LabelApp] != "" {
		t.Error("the pod of a refused app is guarded")
	}
	observed := addTenant(t, "observed", "node-3", byWorkload+", mode: Observe")
	l.expect(t, "observed", "Accepted=True", staysHeld)
	patch(t, observed, `{"spec":{"mode":"Enforce"}}`)
	l.expect(t, "observed", refused...)

	t.Run("a failure that hides the refusal lets no app in", func(t *testing.T) {
		addWebhook(t, "Mutating", serve(t, unavailable), rule("UPDATE", "nodes"))
		l.expect(t, "shop", hookName+" fails")
		l.expect(t, "new", refused...)
	})
	for i := range 20 { // more than one sample
		temporary(t, `{apiVersion: v1, kind: Node, metadata: {name: spare-%d}}`, i)
	}
	patch(t, policy, `{"spec":{`+onlyIf("request.name != 'spare-17'")+`}}`)
	l.expect(t, "new", "guards=true", "Accepted=True", staysHeld)
}

func TestFailingWebhookRefusesNoApp(t *testing.T) {
	l := startGuarding(t)
	addWebhook(t, "Validating", serve(t, answering(hook.Errored(http.StatusInternalServerError, errors.New("busy")))), rule("UPDATE", "nodes"))
	l.expect(t, "shop", hookName+" fails")
	addTenant(t, "unlucky", "node-3", byWorkload)
	l.expect(t, "unlucky", "guards=true", "Accepted=True")
}
