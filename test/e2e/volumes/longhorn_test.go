// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package volumes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// onLonghorn starts an app at home, whose volume has a good replica on every host.
func (s stage) onLonghorn(name string) *cluster.App {
	spec := cluster.AppSpec{Name: name, Kind: "StatefulSet", Class: lab.LonghornClass, Placement: cluster.Prefer(s.home, s.others)}
	s.Must(s.Lab.StartInstanceManager(s.Wait(), s.home))
	s.Must(s.Lab.SetReplicas(s.Wait(), spec.Volume()))
	s.T.Cleanup(func() { s.Run("delete", "-n", lab.LonghornNamespace, "replicas.longhorn.io", "--all") })
	return s.start(spec)
}

func TestLonghornOutlastsADeadKubelet(t *testing.T) {
	s := newStage(t)
	app := s.onLonghorn("lh-kubelet")
	// A tenant's pod with Longhorn's label gains nothing, and so shows when Kubernetes evicts.
	s.Run("run", "-n", cluster.Namespace, "pretender", "--image="+lab.PauseImage, "--labels=longhorn.io/component=instance-manager",
		`--overrides={"spec":{"nodeName":"`+s.home.Name()+`"}}`)
	begin := mono.Nanoseconds()
	s.KillKubeletAndHold(s.home)
	_, err := s.AwaitAnyPod(s.Wait(), "Kubernetes' eviction", func(p *corev1.Pod) bool { return p.Name == "pretender" && p.DeletionTimestamp != nil })
	s.Must(err)
	s.staysFor(15*time.Second, "the instance manager and the app", func(ctx context.Context) {
		if ended := s.Run("get", "pods", "-n", lab.LonghornNamespace, "-o", "jsonpath={.items[*].metadata.deletionTimestamp}"); ended != "" {
			t.Fatal("the instance manager was evicted at ", ended)
		}
		s.Must(app.AwaitServed(ctx))
	})
	t.Logf("the Service had no ready endpoint for %s", app.Endpoints.NotReadyFor(begin, mono.Nanoseconds()))
	s.Must(s.home.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	s.WantOneWriter(app)
}

func TestLonghornFailsOverAfterALossOfPower(t *testing.T) {
	s := newStage(t)
	app := s.onLonghorn("lh-power")
	lost := time.Now()
	s.survives(app, func(*corev1.Pod) { s.Must(s.home.PowerOff(s.Ctx)) }) // within the limit of a wait, which is below six minutes
	t.Logf("it served again after %s", time.Since(lost).Round(time.Second))
	if incident := s.OpenIncident(s.home, "the incident", (*v1alpha1.HostIncident).InForce); incident.Status.WritesAtRiskSince != nil {
		t.Errorf("writes are said to be at risk since %s", incident.Status.WritesAtRiskSince)
	}
	s.Must(s.BringBack(s.Wait(), s.home))
}

func TestLonghornKeepsTheOnlyGoodReplica(t *testing.T) {
	s := newStage(t)
	app := s.onLonghorn("lh-last")
	s.Must(s.Lab.SetReplicas(s.Wait(), app.Volume(), s.others...))
	s.shell(`kubectl get fencingprofiles -o name | xargs kubectl patch --type merge -p '{"spec":{"awaitRebootSeconds":60}}'`)
	defer s.shell(`kubectl get fencingprofiles -o name | xargs kubectl patch --type merge -p '{"spec":{"awaitRebootSeconds":null}}'`)
	pod, err := app.CurrentPod(s.Ctx)
	s.Must(err)
	nothingIsReleased := func(ctx context.Context) {
		now, err := app.CurrentPod(ctx)
		s.Must(err)
		taints := s.Run("get", "node", s.home.Name(), "-o", "jsonpath={.spec.taints[*].key}")
		if now.UID != pod.UID || strings.Contains(taints, corev1.TaintNodeOutOfService) || strings.Contains(taints, v1alpha1.TaintFenced) {
			t.Fatalf("the pod is %s on %s, and the node has the taints %s", now.UID, now.Spec.NodeName, taints)
		}
	}

	s.Must(s.home.PowerOff(s.Ctx))
	incident := s.OpenIncident(s.home, "the block", cluster.BlockedBy(advice.BlockWritesAtStake))
	t.Log(incident.Status.Next)
	nothingIsReleased(s.Ctx)

	leader, err := s.Leader(s.Ctx)
	s.Must(err)
	s.Must(s.Client.Delete(s.Ctx, leader))
	_, err = s.AwaitLeader(s.Wait(), leader.Name)
	s.Must(err)
	s.staysFor(80*time.Second, "the pod under the new leader", nothingIsReleased)
	s.OpenIncident(s.home, "the block under the new leader", cluster.BlockedBy(advice.BlockWritesAtStake))

	s.Must(s.BringBack(s.Wait(), s.home))
	s.Must(app.AwaitServed(s.Wait()))
	s.WantOneWriter(app)
}

func TestCheckFailsWithoutTheRightToReadReplicas(t *testing.T) {
	s := newStage(t)
	s.onLonghorn("lh-right")
	check := func(want string, passes bool) {
		s.Poll("the check to say "+want, func(ctx context.Context) (bool, error) {
			out, err := s.Shell(ctx, "kubectl guard status --check")
			return (err == nil) == passes && strings.Contains(out, want), nil
		})
	}
	const rename = "kubectl get clusterrole holdfast-manager -o yaml | sed 's/- %s$/- %s/' | kubectl replace -f -"
	check("lh-right", true)
	s.shell(fmt.Sprintf(rename, "replicas", "withheld"))
	defer s.shell(fmt.Sprintf(rename, "withheld", "replicas"))
	check("list replicas.longhorn.io", false)
}
