// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package refusals

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	hook "sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun/webhooks"
)

func TestWebhookOnOneHost(t *testing.T) {
	l := startGuarding(t)
	server := serve(t, answering(hook.Allowed("")))
	for name, tolerations := range map[string]string{"server": "", "tolerant": "{operator: Exists}"} {
		temporary(t, `{apiVersion: v1, kind: Pod, metadata: {namespace: engine, name: %s,
 ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: hook, uid: a, controller: true}]},
 spec: {nodeName: node-1, tolerations: [%s], containers: [{name: hook, image: hook}]}}`, name, tolerations)
	}
	const here, found = "nodeName: node-1, targetRef: {kind: Pod, name: server}", "{WebhookOnOneHost"
	except := func(namespace string) string {
		return ", namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [" + namespace + "]}]}"
	}
	pods, alone, nothing := rule("UPDATE, DELETE", "pods")+except("engine"), []string{here}, []string{moves, noFinding}
	for _, c := range []struct {
		name, rules     string
		endpoints, want []string
	}{
		{"for pods", pods, []string{here, here}, []string{moves, "although", found, hookName + " fails closed", "on a second node"}},
		{"with a server elsewhere", pods, []string{here, "nodeName: node-3"}, nothing},
		{"whose other server is not ready", pods, []string{here, "nodeName: node-3, conditions: {ready: false}"}, []string{moves, found}},
		{"with a server outside the cluster", pods, []string{here, ""}, nothing},
		{"for its own pod too", rule("DELETE", "pods"), alone, []string{staysHeld, found}},
		{"on the host of another tenant", pods, []string{"nodeName: node-2"}, nothing},
		{"that tolerates the taint", pods, []string{"nodeName: node-1, targetRef: {kind: Pod, name: tolerant}"}, []string{staysHeld, found}},
		{"that fails open", pods + ", failurePolicy: Ignore", alone, nothing},
		{"for Nodes, which are in no namespace", rule("UPDATE", "nodes") + ", namespaceSelector: {matchLabels: {a: b}}", alone,
			[]string{staysHeld, found, "as fenced"}},
		{"for other namespaces", rule("DELETE", "pods") + except("shop"), alone, nothing},
		{"for Leases", rule("UPDATE", "leases"), alone, []string{moves, found, "leader Lease"}},
		{"for other pods", pods + ", objectSelector: {matchLabels: {runs: web}}", alone, nothing},
		{"for every status", rule("UPDATE", `"*/status"`), alone, []string{found, "status of a HostIncident, nor set the pod's readiness"}},
		{"for new pods", rule("CREATE", "pods"), alone, nothing},
		{"with an elaborate condition", pods + ", " + onlyIf("size(object.spec.containers) > 0"), alone, []string{found, "cannot evaluate"}},
		{"that exempts Holdfast", pods + ", " + onlyIf(exemption(t)), alone, nothing},
	} {
		t.Run(c.name, func(t *testing.T) {
			addEndpoints(t, c.endpoints...)
			addWebhook(t, "Validating", server, c.rules)
			l.expect(t, "shop", c.want...)
		})
	}
	atNodeAddress := regexp.MustCompile(`service: .*port: (\d+)}`).ReplaceAllString(server, `url: "https://127.0.0.1:$1"`)
	addWebhook(t, "Mutating", atNodeAddress, pods)
	l.expect(t, "shop", staysHeld, found)
}

// TestConditionsAgreeWithAPIServer compares which webhooks Holdfast expects a request to pass with those that the API server calls.
func TestConditionsAgreeWithAPIServer(t *testing.T) {
	understood := []string{
		exemption(t),
		`!((object.apiVersion == 'v1' && object.kind =='Pod')) || (` + exemption(t) + `)`, // as Kyverno rewrites it
		`!(request.userInfo.username in ['a', "system:serviceaccount:holdfast-system:holdfast-manager"])`,
		`!("system:nodes" in request.userInfo.groups)`,
		`!('system:serviceaccounts:holdfast-system' in request.userInfo.groups)`,
		`'system:authenticated' in request.userInfo.groups`,
		`!request.userInfo.username.startsWith('system:serviceaccount:holdfast-system:')`,
		`request.name.endsWith('-0') && request.namespace.contains('ho')`,
		`!(request.resource.group == "coordination.k8s.io" && request.resource.resource == "leases")`,
		`request.operation == 'UPDATE' || request.kind.kind == 'Node' && false`,
		`has(request.subResource) || has(object.metadata.annotations) || has(object.metadata.labels.other)`,
		`has(object.metadata.labels) && 'runs' in object.metadata.labels && oldObject.metadata.labels['runs'] == 'db'`,
		`object.spec.containers.exists(c, c.name == 'db') && request.operation == 'CREATE'`,
		`request.name.matches('^x') || request.name != 'a || b'`,
		`false && true ? false : true`, `request.name + 'x' == 'db-0'`, `request.name == 'db\x2d0'`, "false // comment\n || true",
		`object.metadata.?labels.hasValue()`, `request.userInfo.groups == ['a']`, `request.userInfo.groups.exists(g, g.endsWith('-system'))`,
		`object == null`,
	}
	all := append([]string{
		`has(object.spec.nodeName)`, `has(object.spec)`, `!has(object.metadata.ownerReferences)`, `'spec' in object`, `size(object) > 3`,
		`object.?spec.hasValue()`, `object.metadata == oldObject.metadata`, `object != oldObject`,
		`authorizer.group('').resource('pods').check('get').allowed()`,
	}, understood...)

	filled.Do(func() { fill(t) })
	var called sync.Map
	server := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		called.Store(r.URL.Path, true)
		answering(hook.Allowed("")).ServeHTTP(w, r)
	}))
	addEndpoints(t, "nodeName: node-1")
	var entries string
	for i, expression := range all {
		entries += fmt.Sprintf(`{name: h%d.example.org, sideEffects: None, admissionReviewVersions: [v1], clientConfig: %s, rules: %s, %s},`,
			i, strings.Replace(server, "port:", fmt.Sprintf("path: /%d, port:", i), 1), rule("UPDATE", "pods"), onlyIf(expression))
	}
	temporary(t, `{%s, kind: ValidatingWebhookConfiguration, metadata: {name: many}, webhooks: [%s]}`, registration, entries)
	holdfast, err := client.New(asHoldfast(), client.Options{DryRun: new(true)})
	must(t, err)
	pod := &corev1.Pod{}
	must(t, holdfast.Get(t.Context(), client.ObjectKey{Namespace: "shop", Name: "db-0"}, pod))
	await(t, func() string {
		err := holdfast.Patch(t.Context(), pod, client.MergeFrom(pod))
		_, inForce := called.Load("/0")
		return fmt.Sprint(inForce, err)
	}, "true <nil>")

	update := webhooks.Verb{Operation: admissionv1.Update, GroupVersionResource: corev1.SchemeGroupVersion.WithResource("pods"), Kind: "Pod"}
	config, err := webhooks.Reader{Cache: holdfast, Live: holdfast, Verbs: []webhooks.Verb{update}}.Read(t.Context())
	must(t, err)
	for i, expression := range all {
		_, was := called.Load(fmt.Sprint("/", i))
		may, certain := config.OnlyOn["node-1"][i].Matches(webhooks.Request{Verb: update, Old: pod, New: pod,
			Account: types.NamespacedName{Namespace: admission.DefaultNamespace, Name: admission.DefaultManager}})
		if certain != slices.Contains(understood, expression) || may != (was || !certain) {
			t.Errorf("%s: the webhook was called: %t; Holdfast expects that: %t, for certain: %t", expression, was, may, certain)
		}
	}
}
