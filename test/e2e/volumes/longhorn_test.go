// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package volumes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// onLonghorn starts an app at home. Its volume has a good replica there, and on some other hosts.
func (s stage) onLonghorn(name string, others ...*lab.Host) (*cluster.App, *lab.LonghornVolume) {
	spec := cluster.AppSpec{Name: name, Kind: "StatefulSet", Class: lab.LonghornClass, Placement: cluster.Prefer(s.home, s.others)}
	s.Must(s.Lab.StartInstanceManager(s.Wait(), s.home))
	volume, err := s.home.NewLonghornVolume(s.Wait(), spec.Volume(), append([]*lab.Host{s.home}, others...)...)
	s.Must(err)
	s.T.Cleanup(func() { s.Run("delete", "-n", lab.LonghornNamespace, "replicas.longhorn.io", "--all") })
	return s.start(spec), volume
}

// onLastReplica starts an app whose replicas on the other hosts have failed.
func (s stage) onLastReplica(name string) (*cluster.App, *lab.LonghornVolume) {
	app, volume := s.onLonghorn(name, s.others...)
	volume.Drop(s.others...)
	s.wantGoodOn(volume, s.home)
	return app, volume
}

// wantGoodOn lets Longhorn's manager look at the volume, and expects that it then takes the replicas on these hosts for good.
func (s stage) wantGoodOn(volume *lab.LonghornVolume, hosts ...*lab.Host) {
	s.T.Helper()
	s.Must(volume.Reconcile(s.Wait()))
	var want []string
	for _, h := range hosts {
		want = append(want, h.Name())
	}
	if got := volume.GoodOn(); !slices.Equal(got, want) {
		s.T.Fatalf("the good replicas are on %v, want %v", got, want)
	}
}

// outlastEviction kills the kubelet at home. It expects that the instance manager stays after Kubernetes' eviction, and repeats a check meanwhile.
func (s stage) outlastEviction(app *cluster.App, check func(context.Context)) {
	s.T.Helper()
	// A tenant's pod with Longhorn's label gains nothing, and so shows when Kubernetes evicts.
	pretender := "pretender-" + app.Name
	s.Run("run", "-n", cluster.Namespace, pretender, "--image="+lab.PauseImage, "--labels=longhorn.io/component=instance-manager",
		`--overrides={"spec":{"nodeName":"`+s.home.Name()+`"}}`)
	s.KillKubeletAndHold(s.home)
	_, err := s.AwaitAnyPod(s.Wait(), "Kubernetes' eviction", func(p *corev1.Pod) bool { return p.Name == pretender && p.DeletionTimestamp != nil })
	s.Must(err)
	s.staysFor(15*time.Second, "the instance manager and the app", func(ctx context.Context) {
		if ended := s.Run("get", "pods", "-n", lab.LonghornNamespace, "-o", "jsonpath={.items[*].metadata.deletionTimestamp}"); ended != "" {
			s.T.Fatal("the instance manager was evicted at ", ended)
		}
		check(ctx)
	})
}

func TestLonghornOutlastsADeadKubelet(t *testing.T) {
	s := newStage(t)
	app, _ := s.onLonghorn("lh-kubelet") // with a single replica
	begin := mono.Nanoseconds()
	s.outlastEviction(app, func(ctx context.Context) { s.Must(app.AwaitServed(ctx)) })
	t.Logf("the Service had no ready endpoint for %s", app.Endpoints.NotReadyFor(begin, mono.Nanoseconds()))
	s.Must(s.home.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	s.WantOneWriter(app)
}

func TestLonghornTakesNoTrafficWhileItsRecordsAreFrozen(t *testing.T) {
	s := newStage(t)
	app, volume := s.onLonghorn("lh-frozen", s.others...)
	pod, err := app.CurrentPod(s.Ctx)
	s.Must(err)
	s.outlastEviction(app, func(ctx context.Context) {
		now, err := app.CurrentPod(ctx)
		s.Must(err)
		if now.UID != pod.UID || now.DeletionTimestamp != nil || now.Labels[v1alpha1.LabelHold] == "" {
			t.Fatalf("the pod is not held: %+v", now.ObjectMeta)
		}
		changes := app.Endpoints.Changes()
		if ready := changes[len(changes)-1].Ready; len(ready) > 0 {
			t.Fatal("the Service has the endpoints ", ready)
		}
	})
	s.OpenIncident(s.home, "the note of the unwatched writes", func(i *v1alpha1.HostIncident) bool { return i.Status.WritesUnwatchedSince != nil })
	volume.Drop(s.others...)
	s.wantGoodOn(volume, append([]*lab.Host{s.home}, s.others...)...)

	s.Must(s.home.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	_, err = s.AwaitNode(s.Wait(), s.home.Name(), "the kubelet's report", cluster.NodeReady)
	s.Must(err)
	s.wantGoodOn(volume, s.home)
	s.Must(app.AwaitServed(s.Wait()))
	s.WantOneWriter(app)
}

func TestLonghornFailsOverAfterALossOfPower(t *testing.T) {
	s := newStage(t)
	app, _ := s.onLonghorn("lh-power", s.others...)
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
	app, volume := s.onLastReplica("lh-last")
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
	incident = s.OpenIncident(s.home, "the block under the new leader", cluster.BlockedBy(advice.BlockWritesAtStake))

	switchOff := incident.Status.Steps[0].Command
	s.shell(switchOff)
	s.Must(s.BringBack(s.Wait(), s.home))
	s.wantGoodOn(volume)
	s.shell(strings.Replace(switchOff, "false", "true", 1))
	s.wantGoodOn(volume, s.home)
	s.Must(app.AwaitServed(s.Wait()))
	s.WantOneWriter(app)
	s.staysFor(10*time.Second, "the incident's silence about lost writes", func(ctx context.Context) {
		s.Must(s.Client.Get(ctx, client.ObjectKeyFromObject(incident), incident))
		if incident.Status.WritesAtRiskSince != nil {
			t.Fatal("the incident says: ", incident.Status.Next)
		}
	})
}

func TestIncidentSaysThatLonghornHasSetAVolumeBack(t *testing.T) {
	s := newStage(t)
	app, volume := s.onLastReplica("lh-back")
	failedAt := s.Run("get", "-n", lab.LonghornNamespace, "replicas.longhorn.io", app.Volume()+"-"+s.others[0].Name(), "-o", "jsonpath={.spec.failedAt}")
	s.Must(s.home.PowerOff(s.Ctx))
	open := s.OpenIncident(s.home, "the note of the stale replicas", func(i *v1alpha1.HostIncident) bool { return len(i.Status.StaleReplicas) > 0 })

	s.Must(s.BringBack(s.Wait(), s.home))
	s.wantGoodOn(volume, s.others...)
	closed, err := s.AwaitIncident(s.Wait(), s.home.Name(), "the news", func(i *v1alpha1.HostIncident) bool { return i.Name == open.Name && i.Status.VolumeSetBack })
	s.Must(err)
	t.Log(closed.Status.Next)
	failed, err := time.Parse(time.RFC3339, strings.TrimSpace(failedAt))
	s.Must(err)
	if !strings.Contains(closed.Status.Next, failed.Add(-time.Minute).Format(time.RFC3339)) {
		t.Error("the incident does not name the minute before the replicas failed at", failedAt)
	}
}

func TestCheckFailsWithoutTheRightToReadReplicas(t *testing.T) {
	s := newStage(t)
	s.onLonghorn("lh-right", s.others...)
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
