// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package refusals

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/client-go/util/cert"
	"sigs.k8s.io/controller-runtime/pkg/client"
	hook "sigs.k8s.io/controller-runtime/pkg/webhook/admission"
)

const registration = "apiVersion: admissionregistration.k8s.io/v1"

func rule(operation, resource string) string {
	return fmt.Sprintf(`[{apiGroups: ["*"], apiVersions: ["*"], operations: [%s], resources: [%s]}]`, operation, resource)
}

// addPolicy adds a Validating or Mutating policy, and returns it.
func addPolicy(t *testing.T, sort, name, rules, spec string) client.Object {
	t.Helper()
	actions := map[string]string{"Validating": "validationActions: [Deny]"}[sort]
	temporary(t, `{%s, kind: %sAdmissionPolicyBinding, metadata: {name: %s}, spec: {policyName: %[3]s, %s}}`, registration, sort, name, actions)
	return temporary(t, `{%s, kind: %sAdmissionPolicy, metadata: {name: %s}, spec: {matchConstraints: {resourceRules: %s}, %s}}`,
		registration, sort, name, rules, spec)
}

// denyUnless adds the policy "strict". Its message names another tenant.
func denyUnless(t *testing.T, rules, allow string) client.Object {
	t.Helper()
	return addPolicy(t, "Validating", "strict", rules, fmt.Sprintf(`validations: [{expression: %q, message: reserved for acme}]`, allow))
}

// answering returns a webhook with one answer.
func answering(answer hook.Response) http.Handler {
	return &hook.Webhook{Handler: hook.HandlerFunc(func(context.Context, hook.Request) hook.Response { return answer })}
}

func patching(jsonPatch string) http.Handler {
	answer := hook.Allowed("")
	answer.Patch, answer.PatchType = []byte(jsonPatch), new(admissionv1.PatchTypeJSONPatch)
	return answering(answer)
}

var unavailable = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })

// serve starts a server on loopback, which the Service engine/hook leads to, and returns the clientConfig of a webhook for it.
func serve(t *testing.T, handler http.Handler) string {
	t.Helper()
	certificate, key, err := cert.GenerateSelfSignedCertKey("hook.engine.svc", []net.IP{net.IPv4(127, 0, 0, 1)}, nil)
	must(t, err)
	pair, err := tls.X509KeyPair(certificate, key)
	must(t, err)
	server := httptest.NewUnstartedServer(handler)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	t.Cleanup(server.Close)
	temporary(t, `{apiVersion: v1, kind: Service, metadata: {namespace: engine, name: hook}, spec: {type: ExternalName, externalName: localhost}}`)
	return fmt.Sprintf(`{caBundle: %s, service: {namespace: engine, name: hook, port: %d}}`,
		base64.StdEncoding.EncodeToString(certificate), server.Listener.Addr().(*net.TCPAddr).Port)
}

// addWebhook adds the Validating or Mutating webhook hook.example.org. Further fields may follow its rules.
func addWebhook(t *testing.T, sort, clientConfig, rules string) client.Object {
	t.Helper()
	return temporary(t, `{%s, kind: %sWebhookConfiguration, metadata: {name: hook}, webhooks: [{name: hook.example.org, sideEffects: None,
 admissionReviewVersions: [v1], clientConfig: %s, rules: %s}]}`, registration, sort, clientConfig, rules)
}

// addEndpoints says where the servers of the Service engine/hook are. Nobody calls these addresses.
func addEndpoints(t *testing.T, endpoints ...string) {
	t.Helper()
	for i, endpoint := range endpoints {
		temporary(t, `{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
 metadata: {namespace: engine, name: hook-%d, labels: {kubernetes.io/service-name: hook}},
 endpoints: [{addresses: [192.0.2.1], %s}]}`, i, endpoint)
	}
}

// revoke takes a permission from the manager until the end of the test.
func revoke(t *testing.T, verb, resource string) {
	t.Helper()
	var role rbacv1.ClusterRole
	must(t, cluster.Client.Get(t.Context(), client.ObjectKey{Name: "holdfast-manager"}, &role))
	before := role.DeepCopy().Rules
	for i, r := range role.Rules {
		if slices.Contains(r.Resources, resource) {
			role.Rules[i].Verbs = slices.DeleteFunc(r.Verbs, func(v string) bool { return v == verb })
		}
	}
	must(t, cluster.Client.Update(t.Context(), &role))
	t.Cleanup(func() { role.Rules = before; must(t, cluster.Client.Update(context.Background(), &role)) })
}

// exemption returns the expression with which the manual exempts Holdfast everywhere.
func exemption(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/policy-engines.md")
	must(t, err)
	all := slices.Compact(regexp.MustCompile(`request\.userInfo.*`).FindAllString(string(page), -1))
	if len(all) != 1 {
		t.Fatalf("the manual has the exemptions %q, want one", all)
	}
	return all[0]
}

func onlyIf(expression string) string {
	return fmt.Sprintf(`"matchConditions": [{"name": "only", "expression": %q}]`, expression)
}
