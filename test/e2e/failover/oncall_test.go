// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"regexp"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// onCallAttests: the BMC dies with its host, and a user with only the role holdfast-on-call does what the plugin says.
func onCallAttests(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.InstallPlugin(s.ctx))
	_, err := s.Kubectl(s.ctx, "create", "clusterrolebinding", "on-call", "--clusterrole=holdfast-on-call", "--user=on-call")
	s.Must(err)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Dead))
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkNoMethod()

	explained, err := s.Shell(s.ctx, "kubectl guard explain --as=on-call "+s.host.Name())
	s.Must(err)
	command := regexp.MustCompile(`(kubectl guard attest \S+ --override --reason) TEXT`).FindStringSubmatch(explained)
	if command == nil {
		s.Fatalf("explain names no attestation:\n%s", explained)
	}
	_, err = s.Shell(s.ctx, command[1]+" 'both power cords are pulled' --yes --as=on-call")
	s.Must(err)
	if proof := s.awaitIncident("Resolved", stepIs(v1alpha1.StepResolved)).Status.Proof; proof.Strength != v1alpha1.ProofAttested {
		s.Errorf("the proof is %+v", proof)
	}
	s.markTime("recovered")

	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.Must(s.BringBack(s.ctx, s.host))
	s.checkLedgers()
	_, err = s.Kubectl(s.ctx, "delete", "clusterrolebinding", "on-call")
	s.Must(err)
}
