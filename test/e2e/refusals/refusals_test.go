// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package refusals

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/util/cert"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

const frozenPod = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: frozen}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [pods], resourceNames: [archive-0]}]
  validations: [{expression: "false", message: the pod is older than this policy}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: frozen}
spec: {policyName: frozen, validationActions: [Deny]}
`

// TestRefusedPod: a policy refuses every update of one tenant's pod, which Holdfast meets first.
func TestRefusedPod(t *testing.T) {
	s, further := newStage(t, cluster.AppSpec{Name: "archive", Kind: "StatefulSet", Class: "enforcing"})
	s.apply(frozenPod, "validatingadmissionpolicybinding/frozen", "validatingadmissionpolicy/frozen")
	s.awaitRefusal("archive-0", "frozen")
	lost := s.cutPower()
	s.awaitMove(s.App, lost, 30*time.Second)
	// A pod that could not be held has no finalizer, so its deletion needs no update.
	s.awaitMove(further[0], lost, 2*time.Minute)
}

// awaitRefusal waits until an update of the pod is refused with a message that has these words.
func (s *stage) awaitRefusal(pod, words string) {
	s.T.Helper()
	s.Must(await.Every(s.Ctx, time.Second, "the refusal of "+pod+" by "+words, func() (bool, error) {
		out, _ := s.Kubectl(s.Ctx, "label", "--dry-run=server", "-n", cluster.Namespace, "pod/"+pod, "tried=yes")
		return strings.Contains(out, words), nil
	}))
}

// guardian is a webhook for pods that fails closed. As usual, it exempts its own namespace.
const guardian = `
apiVersion: v1
kind: Namespace
metadata: {name: policy-system}
---
apiVersion: v1
kind: Service
metadata: {name: guardian, namespace: policy-system}
spec: {selector: {app: guardian}, ports: [{port: 443, targetPort: 8443}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: guardian, namespace: policy-system}
spec:
  selector: {matchLabels: {app: guardian}}
  template:
    metadata: {labels: {app: guardian}}
    spec:
      %s
      containers:
      - name: webhook
        image: holdfast.dev/lab/webhook:dev
        imagePullPolicy: Never
        readinessProbe: {tcpSocket: {port: 8443}, periodSeconds: 1}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: guardian}
webhooks:
- name: guardian.example.org
  clientConfig: {service: {namespace: policy-system, name: guardian}, caBundle: %s}
  rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE, DELETE], resources: [pods]}]
  namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: [policy-system]}]}
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]
`

// TestWebhookDiesWithTheHost: Kubernetes alone would move the webhook's only server after six minutes.
func TestWebhookDiesWithTheHost(t *testing.T) {
	s, _ := newStage(t)
	authority := s.loadWebhookImage()
	s.apply(fmt.Sprintf(guardian, cluster.Prefer(s.host, s.Lab.Hosts()), base64.StdEncoding.EncodeToString(authority)),
		"validatingwebhookconfiguration/guardian", "namespace/policy-system")
	_, err := s.AwaitAnyPod(s.Ctx, "the webhook's server beside the ledger", func(p *corev1.Pod) bool {
		return p.Labels["app"] == "guardian" && p.Spec.NodeName == s.host.Name() && cluster.PodReady(p)
	})
	s.Must(err)
	_, err = s.AwaitGuard(s.Ctx, "a finding that names the webhook", func(g *v1alpha1.GuardedStatefulApp) bool {
		return strings.Contains(fmt.Sprint(g.Status.Findings), "guardian.example.org")
	})
	s.Must(err)
	s.awaitMove(s.App, s.cutPower(), 3*time.Minute)
	_, err = s.AwaitIncident(s.Ctx, s.host.Name(), "an incident that nothing blocks", func(i *v1alpha1.HostIncident) bool {
		return !i.Status.Step.Over() && meta.IsStatusConditionFalse(i.Status.Conditions, v1alpha1.ConditionBlocked)
	})
	s.Must(err)
}

// loadWebhookImage returns the authority of the server's certificate.
func (s *stage) loadWebhookImage() (authority []byte) {
	s.T.Helper()
	dir := s.T.TempDir()
	program, crt, key, tar := filepath.Join(dir, "webhook"), filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"), filepath.Join(dir, "webhook.tar")
	chain, private, err := cert.GenerateSelfSignedCertKey("guardian.policy-system.svc", nil, nil)
	s.Must(errors.Join(err, os.WriteFile(crt, chain, 0o600), os.WriteFile(key, private, 0o600),
		gobuild.Program(s.Ctx, s.Lab.Root(), "./test/e2e/refusals/webhook", program)))
	image := mkimage.Image{Reference: "holdfast.dev/lab/webhook:dev", Entrypoint: []string{"/webhook"}, Files: []mkimage.File{
		{Source: program, Target: "/webhook", Mode: 0o755}, {Source: crt, Target: "/tls.crt", Mode: 0o644}, {Source: key, Target: "/tls.key", Mode: 0o600}}}
	s.Must(image.WriteFile(tar))
	s.Must(s.Lab.LoadImage(s.Ctx, tar))
	return chain
}

// TestTaintMovesThePod: an administrator's NoExecute taint moves a guarded pod off a healthy host, without an incident.
func TestTaintMovesThePod(t *testing.T) {
	s, _ := newStage(t)
	taint := func(as string) {
		_, err := s.Kubectl(s.Ctx, "taint", "node", s.host.Name(), as)
		s.Must(err)
	}
	tainted := mono.Nanoseconds()
	taint("example.org/retired:NoExecute")
	defer taint("example.org/retired-")
	s.awaitMove(s.App, tainted, time.Minute)
	open, err := s.OpenIncidents(s.Ctx)
	if s.Must(err); len(open) > 0 {
		t.Errorf("the move has opened the incident %s", open[0].Name)
	}
}
