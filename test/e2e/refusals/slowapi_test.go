// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package refusals

import (
	"net"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// TestSlowUpdates: when the ledger's host loses power, a webhook begins to hang. It fails open after 3 s, as Gatekeeper's.
func TestSlowUpdates(t *testing.T) { loseHostOnSlowAPI(t, admissionv1.Update, 3, 2*time.Minute) }

// TestSlowWrites is the slowest API server that Holdfast is made for.
func TestSlowWrites(t *testing.T) { loseHostOnSlowAPI(t, admissionv1.OperationAll, 5, 5*time.Minute) }

func loseHostOnSlowAPI(t *testing.T, delayed admissionv1.OperationType, seconds int32, servesWithin time.Duration) {
	s, _ := newStage(t)
	before := s.managersLease()
	webhook := s.hangingWebhook(delayed, seconds)
	s.Must(s.Client.Create(s.Ctx, webhook))
	t.Cleanup(func() { s.Must(s.Client.Delete(s.Ctx, webhook)) })
	lost := s.cutPower()
	s.awaitMove(s.App, lost, servesWithin)

	s.Must(s.BringBack(s.Ctx, s.host))
	t.Logf("the host is back in service after %s", elapsed(lost).Round(time.Second))
	after := s.managersLease()
	if changes := *after.LeaseTransitions - *before.LeaseTransitions; changes > 1 || *after.LeaseDurationSeconds <= 2*seconds {
		t.Errorf("the leader has changed %d times, and its Lease lasts %d s", changes, *after.LeaseDurationSeconds)
	}
}

func (s *stage) managersLease() coordinationv1.LeaseSpec {
	var lease coordinationv1.Lease
	s.Must(s.Client.Get(s.Ctx, client.ObjectKey{Namespace: cluster.HoldfastNamespace, Name: admission.ManagersLease}, &lease))
	return lease.Spec
}

// hangingWebhook returns a webhook for all resources that fails open. Its server never answers, and listens beside the BMCs,
// so that the delay is the same whatever becomes of the host.
func (s *stage) hangingWebhook(on admissionv1.OperationType, seconds int32) client.Object {
	listener, err := netns.Listen(s.host.BMC().NetNS, "tcp", net.JoinHostPort(s.host.BMCAddress(), "0"))
	s.Must(err)
	s.T.Cleanup(func() { s.Must(listener.Close()) })
	everything := admissionv1.Rule{APIGroups: []string{"*"}, APIVersions: []string{"*"}, Resources: []string{"*/*"}}
	return &admissionv1.ValidatingWebhookConfiguration{
		ObjectMeta: metav1.ObjectMeta{Name: "hanging"},
		Webhooks: []admissionv1.ValidatingWebhook{{
			Name:          "hanging.example.org",
			ClientConfig:  admissionv1.WebhookClientConfig{URL: new("https://" + listener.Addr().String())},
			Rules:         []admissionv1.RuleWithOperations{{Operations: []admissionv1.OperationType{on}, Rule: everything}},
			FailurePolicy: new(admissionv1.Ignore), TimeoutSeconds: &seconds,
			SideEffects: new(admissionv1.SideEffectClassNone), AdmissionReviewVersions: []string{"v1"},
		}},
	}
}
