// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// In this file, a user has only kubectl and the role holdfast-on-call, and pastes what the status says.

// onCallAttests: the BMC dies with its host.
func onCallAttests(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Dead))
	s.loseHostAndAttest()
}

// onCallAttestsWithoutProfile: a host that no FencingProfile selects loses its power.
func onCallAttestsWithoutProfile(t *testing.T) {
	s := startScenario(t, freeHost)
	s.leaveProfile()
	s.loseHostAndAttest()
}

func (s *scenario) loseHostAndAttest() {
	s.Helper()
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkNoMethod()
	s.pasteAttestation()
	s.markTime("recovered")
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.Must(s.BringBack(s.ctx, s.host))
	s.checkLedgers()
}

// attestedHostReturns: somebody attests without cutting the power. The host's path to the storage stays cut, because other
// scenarios need the ledger.
func attestedHostReturns(t *testing.T) {
	s := startScenario(t, freeHost)
	s.leaveProfile()
	s.markFault()
	for _, path := range []fault.NetworkPath{fault.Storage, fault.API, fault.Peers} {
		s.Must(s.host.Cut(s.ctx, path, fault.Both))
	}
	s.pasteAttestation()
	s.Must(s.host.Heal(s.ctx, fault.Peers, fault.Both))
	s.Must(s.host.Heal(s.ctx, fault.API, fault.Both))
	h := s.awaitIncident("the refutation", cluster.BlockedBy(advice.BlockProofRefuted))
	app, err := s.AwaitGuard(s.waitContext(), "the refutation", func(g *v1alpha1.GuardedStatefulApp) bool {
		c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionBlocked)
		return c != nil && c.Reason == v1alpha1.ReasonProofRefuted && !cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionReady)
	})
	s.Must(err)
	t.Logf("the incident says: %s\nthe app says: %s", h.Status.Next, meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionReady).Message)
	s.sleep(unprovenPeriod)
	if h = s.awaitIncident("the refutation to last", cluster.BlockedBy(advice.BlockProofRefuted)); h.Status.Steps[0].Kind != v1alpha1.HelpKind(advice.DoBoot) {
		s.Fatalf("the steps are %v", h.Status.Steps)
	}
	s.Must(s.host.PowerOff(s.ctx))
	s.Must(s.host.Heal(s.ctx, fault.All, fault.Both))
	s.Must(s.BringBack(s.ctx, s.host))
	s.checkLedgers()
}

// leaveProfile takes the host out of the FencingProfile for this scenario.
func (s *scenario) leaveProfile() {
	s.Helper()
	selectNodes := func(expressions string) {
		_, err := s.Kubectl(context.Background(), "patch", "fencingprofile", "lab", "--type=merge", "-p", `{"spec":{"nodeSelector":{"matchExpressions":`+expressions+`}}}`)
		s.Must(err)
	}
	selectNodes(`[{"key":"kubernetes.io/hostname","operator":"NotIn","values":["` + s.host.Name() + `"]}]`)
	s.Cleanup(func() { selectNodes("null") })
	s.Must(s.AwaitProfileChecked(s.waitContext()))
}

// pasteAttestation takes the command from kubectl describe, writes a reason into it, and waits until the pod serves elsewhere.
func (s *scenario) pasteAttestation() {
	s.Helper()
	const onCall = "kubectl() { command kubectl --as=on-call \"$@\"; }\n"
	_, err := s.Shell(s.ctx, "kubectl create clusterrolebinding on-call --clusterrole=holdfast-on-call --user=on-call --dry-run=client -o yaml | kubectl apply -f -")
	s.Must(err)
	h := s.awaitIncident("the step Attest", func(h *v1alpha1.HostIncident) bool {
		return slices.ContainsFunc(h.Status.Steps, func(step v1alpha1.HelpStep) bool { return step.Kind == v1alpha1.HelpKind(advice.DoAttest) })
	})
	described, err := s.Shell(s.ctx, onCall+"kubectl get gsa -A -o wide; kubectl describe hi "+h.Name)
	s.Must(err)
	s.Log(described)
	command := regexp.MustCompile(`Command: +(.*)\n +Kind: +Attest\n`).FindStringSubmatch(described)
	if command == nil {
		s.Fatal("the description has no attestation")
	}
	_, err = s.Shell(s.ctx, onCall+strings.Replace(command[1], report.ReasonPlaceholder, "both of the server's power cords are pulled", 1))
	s.Must(err)
	if proof := s.awaitIncident("Resolved", stepIs(v1alpha1.StepResolved)).Status.Proof; proof.Strength != v1alpha1.ProofAttested {
		s.Errorf("the proof is %+v", proof)
	}
}
