// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestCase11NeverWorseOff has failures in which a careless fence, or a fence that never comes, leaves people worse off
// than Kubernetes alone.
func TestCase11NeverWorseOff(t *testing.T) {
	runCase(t, 11,
		variant{"a volume of one host, and a stall", false, localVolumeStalls},
		variant{"a volume of one host, and a hang", false, localVolumeHangs},
		variant{"a second fence in a day", false, fencedTwice},
		variant{"a blocked probe, and then a frozen and a dead kubelet", false, probeBlockedFirst},
		variant{"a cold start with a slow host", false, coldStart},
		variant{"the storage path is cut", false, storagePathCut},
		variant{"a neighbour that nobody guards", false, unguardedNeighbour},
	)
}

// allowPowerOn gives the FencingProfile the default for afterRelease, and the given awaitRebootSeconds, until the scenario ends.
func (s *scenario) allowPowerOn(awaitRebootSeconds int32) {
	s.Helper()
	var before v1alpha1.FencingProfileSpec
	s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) {
		before = *p
		p.AfterRelease, p.AwaitRebootSeconds = v1alpha1.AfterReleasePowerOn, awaitRebootSeconds
	}))
	s.Cleanup(func() {
		if err := s.changeProfile(func(p *v1alpha1.FencingProfileSpec) {
			p.AfterRelease, p.AwaitRebootSeconds = before.AfterRelease, before.AwaitRebootSeconds
		}); err != nil {
			s.Error(err)
		}
	})
	s.Must(s.AwaitProfileChecked(s.waitContext()))
}

// makeVolumeLocal lets only the scenario's host use the ledger's volume until the scenario ends. The nodeAffinity of a
// volume cannot be taken back, so it rules out a label that the other hosts get for that time.
func (s *scenario) makeVolumeLocal() {
	s.Helper()
	const noDisk = "e2e.holdfast.dev/no-disk"
	_, err := s.Kubectl(s.ctx, "patch", "pv", cluster.LedgerVolume, "--type=merge", "-p",
		`{"spec":{"nodeAffinity":{"required":{"nodeSelectorTerms":[{"matchExpressions":[{"key":"`+noDisk+`","operator":"DoesNotExist"}]}]}}}}`)
	s.Must(err)
	_, err = s.Kubectl(s.ctx, "label", "nodes", "-l", corev1.LabelHostname+"!="+s.host.Name(), noDisk+"=true")
	s.Must(err)
	s.Cleanup(func() {
		if _, err := s.Kubectl(context.Background(), "label", "nodes", "--all", noDisk+"-"); err != nil {
			s.Error(err)
		}
	})
}

// localVolumeStalls: the host stands still for 40 s. A fence would move nothing, so there is none.
func localVolumeStalls(t *testing.T) {
	s := startScenario(t, freeHost)
	s.makeVolumeLocal()
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	s.sleep(40 * time.Second)
	s.awaitIncident("Suspected", stepIs(v1alpha1.StepSuspected))
	s.Must(s.host.EndHang(s.ctx))
	s.Must(s.AwaitServed(s.waitContext()))
	s.markTime("recovered")
	s.awaitIncidentsClosed()
	s.checkSameContainers()
	s.checkNothingFenced()
	s.checkLedgers()
}

// localVolumeHangs: the host hangs for good. Holdfast switches it off and on, and the ledger starts there again.
func localVolumeHangs(t *testing.T) {
	s := startScenario(t, freeHost)
	s.makeVolumeLocal()
	s.allowPowerOn(45)
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	s.checkProof(s.awaitIncident("proof", conditionIsTrue(v1alpha1.ConditionProofEstablished)))
	s.markTime("proven")
	s.awaitRebooted()
	s.Must(s.AwaitServed(s.waitContext()))
	s.markTime("recovered")
	s.awaitIncidentsClosed()
	s.checkOnePowerLoss()
	s.checkLedgers()
}

// coldStart: all hosts lose their power and get it back. The ledger's host needs 150 s to boot, and is left alone.
func coldStart(t *testing.T) {
	s := startScenario(t, freeHost)
	s.extraWait = 150 * time.Second
	s.Must(s.host.SetBootTime(s.extraWait))
	s.Cleanup(func() {
		if err := s.host.SetBootTime(0); err != nil {
			s.Error(err)
		}
	})
	s.awaitPodRecorded()
	s.markFault()
	for _, h := range s.Lab.Hosts() {
		s.Must(h.PowerOff(s.ctx))
	}
	s.sleep(time.Minute)
	for _, h := range s.Lab.Hosts() {
		s.Must(h.SwitchOn(s.ctx))
	}
	s.awaitIncident("the wait for the boot", func(h *v1alpha1.HostIncident) bool { return strings.Contains(h.Status.Next, "CommonOutage") })
	s.markTime("detected")
	s.awaitRebooted()
	s.Must(s.AwaitServed(s.waitContext()))
	s.markTime("recovered")
	s.awaitIncidentsClosed()
	s.checkNothingFenced()
	s.checkLedgers()
}

// awaitPodRecorded waits until each manager has stored that the ledger's pod answers. A standby learns of a new pod only at its
// next list. Without that record it would not find the host silent after a restart, and so would have no fence to refuse.
func (s *scenario) awaitPodRecorded() {
	s.Helper()
	withManager, _, err := s.SplitHosts(s.ctx)
	s.Must(err)
	for _, h := range withManager {
		key := client.ObjectKey{Namespace: cluster.HoldfastNamespace, Name: observation.RecordsLeasePrefix + h.Name()}
		s.Poll("the pod in the Lease "+key.Name, func(ctx context.Context) (bool, error) {
			var record coordinationv1.Lease
			err := s.Client.Get(ctx, key, &record)
			return strings.Contains(record.Annotations["guard.holdfast.dev/heard"], string(s.pod.UID)), client.IgnoreNotFound(err)
		})
	}
}

// storagePathCut: a host that is well loses its path to the storage. The two apps that ask for it are moved.
func storagePathCut(t *testing.T) {
	s := startScenario(t, freeHost, hangingApp("parcels"), hangingApp("bills"))
	for _, p := range s.apps[1:] {
		s.Must(p.PatchGuard(s.ctx, `{"spec":{"onApplicationFailure":{"action":"Migrate","afterSeconds":10}}}`))
	}
	s.markFault()
	s.Must(s.host.Cut(s.ctx, fault.Storage, fault.Both))
	for _, p := range s.apps[1:] {
		s.awaitServedElsewhere(p)
		_, err := p.AwaitGuard(s.waitContext(), "one verified move", func(g *v1alpha1.GuardedStatefulApp) bool {
			r := g.Status.Repairs
			return len(r) == 1 && r[0].Action == "Migrate" && r[0].State == "Verified" && r[0].HostFault != ""
		})
		s.Must(err)
	}
	s.markTime("recovered")
	s.checkNothingFenced()
	s.Must(s.host.Heal(s.ctx, fault.Storage, fault.Both))
	s.Must(s.AwaitServed(s.waitContext()))
	s.checkLedgers()
}

// awaitServedElsewhere waits until the app's client is served by a pod on another host.
func (s *scenario) awaitServedElsewhere(p testApp) {
	s.Helper()
	_, err := p.AwaitPod(s.waitContext(), p.Name+" to run on another host", func(now *corev1.Pod) bool {
		return now.Spec.NodeName != s.host.Name() && cluster.PodReady(now)
	})
	s.Must(err)
	s.Must(p.AwaitServed(s.waitContext()))
}

// unguardedNeighbour: the proof that the host is off frees a StatefulSet that nobody guards too.
func unguardedNeighbour(t *testing.T) {
	s := startScenario(t, freeHost, cluster.AppSpec{Name: "neighbour", Kind: "StatefulSet", Class: "enforcing", Interval: "50ms", Unguarded: true})
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkFailover(1)
	s.awaitServedElsewhere(s.apps[1])
	s.Logf("the neighbour serves elsewhere after %v", time.Duration(mono.Nanoseconds()-s.faultAt))
	s.powerOnAndAwaitReturn()
}
