// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/simulate"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// stateAfterReconcile returns what the plugin reads once the controller has written the app's status.
func stateAfterReconcile(t *testing.T, s *apptest.Cluster) *cluster.State {
	t.Helper()
	saw := s.Reconcile(t)
	saw.Reconcile()
	apptest.Must(t, saw.Err)
	config := &v1alpha1.GuardConfig{Spec: v1alpha1.GuardConfigSpec{FenceBudget: s.Budget}}
	config.Status.LastObserved = &metav1.Time{Time: apptest.Now}
	return &cluster.State{Now: apptest.Now, Config: config,
		Apps: []v1alpha1.GuardedStatefulApp{saw.App}, Profiles: []v1alpha1.FencingProfile{*s.Profile}}
}

func simulated(s *cluster.State, fault string) *simulate.Result {
	i := slices.IndexFunc(simulate.Faults, func(f simulate.Fault) bool { return f.Name == fault })
	return simulate.Run(s, "node-1", simulate.Faults[i])
}

func addVolumeThatFenceErases(s *apptest.Cluster) {
	s.Profile.Status.Readiness[0].Erases = "the instance store"
	s.Profile.Status.Readiness[0].Reboots = true
	here := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{
		{Key: "topology.topolvm.io/node", Operator: corev1.NodeSelectorOpIn, Values: []string{"node-1"}}}}
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "scratch"}}
	volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "team", Name: "scratch"}
	volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{here}}}
	s.More = append(s.More, volume)
}

func TestSimulateAgreesWithStatus(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*apptest.Cluster)
		reason string
	}{
		"nothing is in the way": {func(*apptest.Cluster) {}, forecast.ReasonFenced},
		"the node has the only good Longhorn replica": {func(s *apptest.Cluster) {
			useLonghorn(s, "2026-01-01T00:00:00Z")
		}, string(plan.WritesAtStake)},
		"the node runs the only API server": {func(s *apptest.Cluster) {
			s.Hosts[0].Labels["node-role.kubernetes.io/control-plane"] = "true"
		}, forecast.ReasonOnlyControlPlane},
		"the fence would erase a local volume": {addVolumeThatFenceErases, forecast.ReasonWouldErase},
		"a share has a writer on a cordoned node": {func(s *apptest.Cluster) {
			s.Hosts[1].Spec.Unschedulable = true
			addWriters(s, mountMedia(s, false), "node-2")
			guardMediaByNeighbour(s)
		}, forecast.ReasonSuccessorWaits},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			c.change(s)
			state := stateAfterReconcile(t, s)
			status := state.Apps[0].Status
			if status.IfHostDies.Reason != c.reason {
				t.Fatalf("the forecast is %+v, and should have the reason %s", status.IfHostDies, c.reason)
			}
			for fault, f := range map[string]*v1alpha1.Forecast{
				"power": status.IfHostDies, "hang": status.IfHostDies, "partition": status.IfHostDies, "dark": status.IfHostGoesDark,
			} {
				if said := simulated(state, fault).Outcome; !strings.HasSuffix(said, "shop/db-0: "+f.Message) {
					t.Errorf("%s: the status says %q, and simulate says %q", fault, f.Message, said)
				}
			}
		})
	}
}

func TestSimulateAgreesWithStatusOfDarkNode(t *testing.T) {
	s := apptest.NewCluster()
	s.AimFor(3600, v1alpha1.FencingMethod{Name: "outlets", Device: &v1alpha1.DeviceMethod{Driver: "agent",
		Options: map[string]string{"agent": "fence_apc_snmp"}, Hosts: apptest.IPMI("outlets", "node-1", 5, 20).IPMI.Hosts}})
	s.Profile.Status.OtherMethods = []v1alpha1.HostReadiness{{NodeName: "node-1", Method: "outlets", Ready: "True"}}
	if dark := stateAfterReconcile(t, s).Apps[0].Status.IfHostGoesDark; dark.Outcome != v1alpha1.OutcomeMoves {
		t.Fatalf("with outlets, the forecast is %+v", dark)
	}
	s.Hosts[0].Labels["node-role.kubernetes.io/control-plane"] = "true"
	state := stateAfterReconcile(t, s)
	dark := state.Apps[0].Status.IfHostGoesDark
	said := simulated(state, "dark")
	if dark.Outcome != v1alpha1.OutcomeStaysHeld || said.Outcome != "shop/db-0: "+dark.Message {
		t.Errorf("the status says %+v, and simulate says %q", dark, said.Outcome)
	}
	if !slices.Equal(said.Remedies, []string{dark.Remedy}) {
		t.Errorf("the status has the remedy %q, and simulate has %q", dark.Remedy, said.Remedies)
	}
}
