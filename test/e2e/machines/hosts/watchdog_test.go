// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package hosts

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/guest"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

const releasedAgent = "holdfast.dev/witness:released"

// TestSelfFenceIsProvenAfterTheReset plays an upgrade, in which the agents are replaced by hand. The database first loses a host
// that still has the armed agent of the last release, and then one with this checkout's.
//
// It comes last, because it leaves the guests' watchdogs armed.
func TestSelfFenceIsProvenAfterTheReset(t *testing.T) {
	s := newStage(t)
	s.Run("delete", "fencingprofile", "--all")
	for _, h := range s.guests() {
		_, err := h.Guest().Run(s.Ctx, guest.ConfigureSystemd("RebootWatchdogSec=0"))
		s.Must(err)
	}
	s.loadReleasedAgent()
	s.setAgentImage(releasedAgent)
	db := s.startDatabase("self-fenced")
	db.guard("{minimumProof: SelfFenced}")
	s.Run("patch", "guardconfig", v1alpha1.GuardConfigName, "--type=merge", "--patch", `{"spec":{"witness":{"enabled":true,"watchdog":{"device":"`+
		guest.WatchdogDevice+`","identities":["`+guest.WatchdogIdentity+`"],"timeoutSeconds":20,"contactSeconds":40}}}}`)
	s.Run("wait", "guardconfig", v1alpha1.GuardConfigName, "--for=condition=WitnessesReady", "--timeout=5m")

	const image = "holdfast.dev/witness:dev"
	s.setAgentImage(image)
	s.Run("wait", "-n", manifest.Namespace, "daemonset/"+manifest.Name, "--for=jsonpath={.spec.template.spec.containers[0].image}="+image, "--timeout=3m")
	_, first := db.awaitRows()
	s.Run("delete", "pod", "-n", manifest.Namespace, "--field-selector=spec.nodeName!="+first.Name())
	s.checkSelfFence(db, releasedAgent)
	s.awaitNextBoot(first)
	s.checkSelfFence(db, image)
	if state := db.examine(); state.damaged() {
		t.Error(state)
	}
}

func (s *stage) loadReleasedAgent() {
	dir := s.T.TempDir()
	program, tar := filepath.Join(dir, "witness"), filepath.Join(dir, "released-witness.tar")
	s.Must(gobuild.Released(s.Ctx, s.Lab.Root(), "./cmd/witness", program))
	image := mkimage.Image{Reference: releasedAgent, Entrypoint: []string{"/witness"}, Files: []mkimage.File{{Source: program, Target: "/witness", Mode: 0o755}}}
	s.Must(image.WriteFile(tar))
	s.Must(s.Lab.LoadImage(s.Ctx, tar))
}

// setAgentImage restarts the managers with another image for new agents.
func (s *stage) setAgentImage(image string) {
	s.Run("set", "env", "-n", cluster.HoldfastNamespace, "deployment/holdfast-manager", "RELATED_IMAGE_WITNESS="+image)
	s.Run("rollout", "status", "-n", cluster.HoldfastNamespace, "deployment/holdfast-manager", "--timeout=3m")
}

// checkSelfFence cuts off the database's host, whose agent must have that image, until the database serves elsewhere.
func (s *stage) checkSelfFence(db *database, image string) {
	s.T.Helper()
	_, host := db.awaitRows()
	s.Run("wait", "-n", manifest.Namespace, "pod", "--field-selector=spec.nodeName="+host.Name(), "--for=jsonpath={.spec.containers[0].image}="+image, "--timeout=0")
	s.awaitBound(host)
	events, err := host.Guest().Watch(s.Ctx)
	s.Must(err)
	s.Must(host.Cut(s.Ctx, fault.All, fault.Both))
	proof, err := s.AwaitProof(s.Ctx, host.Name())
	s.Must(err)
	fired, err := events.Await(guest.WatchdogFired)
	s.Must(err)
	if proof.Strength != v1alpha1.ProofSelfFenced || !proof.EstablishedAt.After(fired) {
		s.T.Errorf("the watchdog of %s fired at %s, and the proof is %+v", image, fired, proof)
	}
	db.awaitRowsBeside(host)
	s.Must(host.Heal(s.Ctx, fault.All, fault.Both))
}

// awaitBound waits until the host's witness agent promises a reset.
func (s *stage) awaitBound(host *lab.Host) {
	s.T.Helper()
	s.Run("wait", "-n", manifest.Namespace, "lease/"+host.Name(), "--timeout=3m",
		"--for=jsonpath={.metadata.annotations."+strings.ReplaceAll(wire.AnnotationSelfFence, ".", `\.`)+"}")
}
