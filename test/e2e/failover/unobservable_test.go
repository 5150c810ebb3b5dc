// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// TestKubeletDownBehindFirewall: Holdfast never reached the kubelet's port or the application, and the app asks for
// Fence when it does not serve. Their silence is no evidence, so the host is held. This is the last scenario of an
// ordinary run, because managers reach the ports again only some time after its end.
func TestKubeletDownBehindFirewall(t *testing.T) {
	s := startScenario(t, freeHost)
	s.setWhenNotServing(v1alpha1.NotServingFence)
	s.Must(s.KillHoldfast(s.waitContext()))
	s.Must(s.host.CloseFirewall())
	s.Must(s.Scale(s.waitContext(), cluster.Replicas))
	_, err := s.AwaitGuard(s.waitContext(), "the app to report that its probes are unheard", func(g *v1alpha1.GuardedStatefulApp) bool {
		c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionObservable)
		return c != nil && c.Reason == v1alpha1.ReasonProbesUnheard
	})
	s.Must(err)
	s.sleep(10 * time.Second) // the kubelet keeps reporting, so Holdfast learns that the ports were silent before
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	s.awaitIncident("blocked", func(h *v1alpha1.HostIncident) bool {
		c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked)
		return c != nil && c.Status == metav1.ConditionTrue && c.Reason == v1alpha1.ReasonNotObservable
	})
	s.markTime("detected")
	s.sleep(20 * time.Second) // longer than the app's confirmAfterSeconds
	if offs := s.offCommands(); len(offs) > 0 || !s.host.Powered() {
		t.Errorf("the host is alive, has power: %v, and its device was commanded: %+v", s.host.Powered(), offs)
	}
	s.checkPodsUnchanged("a while behind the firewall")
	s.Must(s.host.OpenFirewall())
	s.checkKubeletReturn()
}
