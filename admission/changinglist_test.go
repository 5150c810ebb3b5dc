// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"encoding/pem"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	webhook "sigs.k8s.io/controller-runtime/pkg/webhook/admission"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The API server reads the list of claims once to mutate a pod, and again to validate it. A pod whose claim is listed in
// between is refused, and the next attempt succeeds.
func TestClaimIsListedWhileItsPodIsCreated(t *testing.T) {
	for rule, c := range map[string]struct {
		list  string
		gated bool
	}{
		"UngatedNewcomer": {"db=data", true},
		"BornUnguarded":   {"db=data@db-0", false},
	} {
		t.Run(rule, func(t *testing.T) {
			ctx, user, us := withPolicies(t), alice.client(t), holdfast.client(t)
			ns := namespace(nil)(server{cluster}.newNamespace(t, v1alpha1.AnnotationClaims, ""))
			pod := podOn(ns.GetName(), []string{"data"}, nil, nil)
			pod.Name = "db-0"

			err := createInterrupted(t, user, pod, func() {
				must(t, us.Get(ctx, client.ObjectKeyFromObject(ns), ns))
				ns.SetAnnotations(map[string]string{v1alpha1.AnnotationClaims: c.list})
				must(t, us.Update(ctx, ns))
				eventually(t, "effect of the new list", func() bool {
					other := pod.DeepCopy()
					return user.Create(ctx, other, client.DryRunAll) == nil && other.Labels[v1alpha1.LabelApp] != ""
				})
			})
			checkRefusal(t, err, gatedWaitingPodPolicy+rule, []string{"Try again"})

			must(t, user.Create(ctx, pod, client.DryRunAll))
			gated := slices.Contains(pod.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer})
			if pod.Labels[v1alpha1.LabelApp] != "db" || gated != c.gated {
				t.Errorf("the second attempt has labels %v and gates %v", pod.Labels, pod.Spec.SchedulingGates)
			}
		})
	}
}

// createInterrupted creates a copy of the pod in a dry run. It calls meanwhile between the API server's mutating
// policies and its validating ones. The mutating policies run again after the webhooks, so that moment is the second
// call of a webhook, which happens if another one has changed the pod.
func createInterrupted(t *testing.T, user client.Client, pod *corev1.Pod, meanwhile func()) error {
	t.Helper()
	pod = pod.DeepCopy()
	pod.Labels = map[string]string{"example.com/interrupted": pod.Namespace}
	called, answer := make(chan struct{}), make(chan error, 1)
	paused, resume := context.WithCancel(t.Context())
	defer resume()
	var calls atomic.Int32
	hook := httptest.NewTLSServer(&webhook.Webhook{Handler: webhook.HandlerFunc(func(context.Context, webhook.Request) webhook.Response {
		switch calls.Add(1) {
		case 2:
			return webhook.PatchResponseFromRaw([]byte(`{"spec":{}}`), []byte(`{"spec":{"hostname":"changed"}}`))
		case 3:
			close(called)
			<-paused.Done()
		}
		return webhook.Allowed("")
	})})
	t.Cleanup(hook.Close)
	changing := admissionv1.MutatingWebhook{
		Name:           "changing.example.com",
		ClientConfig:   admissionv1.WebhookClientConfig{URL: &hook.URL, CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hook.Certificate().Raw})},
		ObjectSelector: &metav1.LabelSelector{MatchLabels: pod.Labels},
		Rules: []admissionv1.RuleWithOperations{{Operations: []admissionv1.OperationType{admissionv1.Create},
			Rule: admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}}}},
		SideEffects: new(admissionv1.SideEffectClassNone), TimeoutSeconds: new(int32(30)), AdmissionReviewVersions: []string{"v1"},
	}
	pausing := changing
	pausing.Name, pausing.ReinvocationPolicy = "pausing.example.com", new(admissionv1.IfNeededReinvocationPolicy)
	config := &admissionv1.MutatingWebhookConfiguration{ObjectMeta: metav1.ObjectMeta{Name: pod.Namespace}, Webhooks: []admissionv1.MutatingWebhook{pausing, changing}}
	must(t, cluster.Client.Create(t.Context(), config))
	defer func() { must(t, cluster.Client.Delete(t.Context(), config)) }()

	eventually(t, "call of the webhook", func() bool {
		go func() { answer <- user.Create(t.Context(), pod.DeepCopy(), client.DryRunAll) }()
		select {
		case <-called:
			return true
		case err := <-answer:
			must(t, err)
			return false
		}
	})
	meanwhile()
	resume()
	return <-answer
}
