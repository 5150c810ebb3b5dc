// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestForecastSaysThatItLeavesOutTheAttacher(t *testing.T) {
	for _, attaches := range []bool{true, false} {
		s := apptest.NewCluster()
		s.AimFor(3600)
		s.Driver.Spec.AttachRequired = &attaches
		if f := s.Reconcile(t).App.Status.IfHostDies; f.Outcome != v1alpha1.OutcomeMoves || strings.Contains(f.Message, "leaves out the wait for another CSI attacher") != attaches {
			t.Errorf("with attachRequired %t: %+v", attaches, f)
		}
	}
}

func TestForecastInStatus(t *testing.T) {
	const moves, inPlace, held = v1alpha1.OutcomeMoves, v1alpha1.OutcomeRestartsInPlace, v1alpha1.OutcomeStaysHeld
	for name, test := range map[string]struct {
		change        func(*apptest.Cluster)
		outcome       v1alpha1.Outcome
		reason, words string
	}{
		"all is well": {func(*apptest.Cluster) {}, moves, "Fenced",
			"within 1m59s; it typically starts there after 13s if the node loses power, and after 30s if it hangs"},
		"a local volume": {func(s *apptest.Cluster) {
			s.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a")
		}, inPlace, "NoOtherHost", "node-2 cannot use its volume"},
		"a ResourceClaim": {func(s *apptest.Cluster) {
			s.Pod.Spec.ResourceClaims = []corev1.PodResourceClaim{{Name: "gpu"}}
		}, moves, "Fenced", "device of its ResourceClaim was not checked"},
		"no profile": {func(s *apptest.Cluster) { s.Profile = nil }, held, "NoFencingMethod", "no FencingProfile"},
		"an unready device": {func(s *apptest.Cluster) {
			s.Profile.Status.Readiness[0].Ready, s.Profile.Status.Readiness[0].Reason = "False", "DeviceDenied"
		}, held, "NoFencingMethod", "bmc: DeviceDenied"},
		"no budget": {func(s *apptest.Cluster) { s.Budget.Count = 0 }, held, "BudgetSpent", "if it loses power, the pod serves on another node"},
		"two hosts": {func(s *apptest.Cluster) { s.Hosts = s.Hosts[:2] }, held, "NoContrast", "no third node"},
		"maintenance": {func(s *apptest.Cluster) {
			s.Hosts[0].Annotations = map[string]string{v1alpha1.AnnotationMaintenance: "1h"}
		}, held, "Maintenance", ""},
		"its own mode": {func(s *apptest.Cluster) { s.App.Spec.Mode = v1alpha1.ModeShadow }, held, "ModeShadow", ""},
		"a neighbour": {func(s *apptest.Cluster) {
			s.AddNeighbour("shop", v1alpha1.ModeShadow)
		}, held, v1alpha1.ReasonNeighbour, "has mode Shadow; if it loses power, the pod serves on another node within 1m59s. The cause is shop/trial"},
		"another team": {func(s *apptest.Cluster) {
			s.AddNeighbour("team", v1alpha1.ModePaused)
		}, held, v1alpha1.ReasonNeighbour, "The cause is an app of another namespace"},
		"one that observes": {func(s *apptest.Cluster) { s.AddNeighbour("team", v1alpha1.ModeObserve) }, moves, "Fenced", ""},
		"one without a veto": {func(s *apptest.Cluster) {
			s.AddNeighbour("team", v1alpha1.ModeShadow)
			s.Profile.Spec.Apps.PreventFence = v1alpha1.RightDeny
		}, moves, "Fenced", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			test.change(s)
			saw := s.Reconcile(t)
			f := saw.App.Status.IfHostDies
			if f == nil || f.Outcome != test.outcome || f.Reason != test.reason || !strings.Contains(f.Message, test.words) ||
				strings.Contains(f.Message, "team/") {
				t.Fatalf("forecast %+v (%v)", f, saw.Err)
			}
			if test.reason == v1alpha1.ReasonNeighbour {
				saw.ExpectCondition(v1alpha1.ConditionFencingReady, metav1.ConditionFalse, test.reason, test.words)
				saw.ExpectCondition(v1alpha1.ConditionReady, metav1.ConditionFalse, v1alpha1.ReasonNotAllWell)
			}
		})
	}
}

func TestDarkForecastInStatus(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*apptest.Cluster)
		// step is empty for a pod that moves.
		step, words string
	}{
		"a BMC":          {func(*apptest.Cluster) {}, "AddWatchdog", "method bmc dies with the node"},
		"no profile":     {func(s *apptest.Cluster) { s.Profile = nil }, "AddWatchdog", "minimumProof: SelfFenced"},
		"outlets":        {func(s *apptest.Cluster) { s.AddDevice("fence_apc_snmp") }, "", "serves on another node within"},
		"a second BMC":   {func(s *apptest.Cluster) { s.AddDevice("fence_ilo5") }, "AddWatchdog", "method second dies with the node"},
		"a hypervisor":   {func(s *apptest.Cluster) { s.AddDevice("fence_pve") }, "UsePlatformHA", "method second needs the node's hypervisor"},
		"a virtual disk": {func(s *apptest.Cluster) { s.UseDriver("csi.vsphere.vmware.com") }, "UsePlatformHA", "if the platform restarts"},
		"an ARM server": {func(s *apptest.Cluster) {
			metav1.SetMetaDataLabel(&s.Hosts[0].ObjectMeta, corev1.LabelArchStable, "arm64")
		}, "AddOutlets", "switched power outlets"},
		"an instance": {func(s *apptest.Cluster) {
			s.Profile, s.Hosts[0].Spec.ProviderID = nil, "aws:///eu-west-1a/i-1"
		}, "AddCloudDevice", "the cloud's API"},
		"a disk that a cloud detaches": {func(s *apptest.Cluster) { s.UseDriver("pd.csi.storage.gke.io"); attach(s) }, "AddDetach", "Detached"},
		"a local volume": {func(s *apptest.Cluster) {
			s.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a")
		}, "RemoveObstacle", "no single step is enough; first give the pod a controller that creates it again, and another node"},
		"outlets that need an approval": {func(s *apptest.Cluster) {
			s.AddDevice("fence_apc_snmp")
			s.App.Spec.OnHostLoss.Approval = "Manual"
		}, "RemoveObstacle", "| set onHostLoss.approval to Automatic"},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			test.change(s)
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			f := saw.App.Status.IfHostGoesDark
			if f == nil || f.Step != test.step || (f.Outcome == v1alpha1.OutcomeMoves) != (test.step == "") ||
				!strings.Contains(f.Message+" | "+f.Remedy, test.words) {
				t.Fatalf("forecast %+v", f)
			}
			if own := saw.App.Status.Members[0].IfHostGoesDark; own == nil || *own != *f {
				t.Errorf("the only pod has the forecast %+v, and its app %+v", own, f)
			}
		})
	}
}

// A node arms its watchdog when the first volume is mounted. Until then the app is neither warned nor promised anything.
func TestForecastBeforeWatchdogIsArmed(t *testing.T) {
	for name, test := range map[string]struct {
		phase    corev1.PodPhase
		accepts  v1alpha1.MinimumProof
		foretold bool
	}{
		"the pod starts":                   {corev1.PodPending, v1alpha1.MinimumProofSelfFenced, false},
		"the pod runs on an unarmed node":  {corev1.PodRunning, v1alpha1.MinimumProofSelfFenced, true},
		"the app would not accept a reset": {corev1.PodPending, v1alpha1.MinimumProofPowerOff, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			s.Witness = v1alpha1.Witness{Enabled: true, Watchdog: &v1alpha1.WitnessWatchdog{}}
			s.Profile, s.Pod.Status.Phase, s.App.Spec.OnHostLoss.MinimumProof = nil, test.phase, test.accepts
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			f := saw.App.Status.IfHostGoesDark
			if (f != nil) != test.foretold {
				t.Fatalf("forecast %+v", f)
			}
			if f != nil && (f.Outcome != v1alpha1.OutcomeStaysHeld || !strings.Contains(f.Remedy, "it is armed only while")) {
				t.Errorf("forecast %+v", f)
			}
		})
	}
}

// attach gives the pod's volume an attachment that its driver has made.
func attach(s *apptest.Cluster) {
	s.Volume.Spec.CSI.VolumeHandle = "disk-1"
	s.More = append(s.More, &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: "attachment", Finalizers: []string{"external-attacher/driver"}},
		Spec: storagev1.VolumeAttachmentSpec{Attacher: s.Driver.Name, NodeName: s.Pod.Spec.NodeName,
			Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &s.Volume.Name}},
		Status: storagev1.VolumeAttachmentStatus{Attached: true}})
}

// Right after a failover, the Lease of the lost node is not late yet. Soon it is, and the forecast has to be the same.
func TestNodeThatIsProvenOffDoesNotCountInTheForecast(t *testing.T) {
	proven := v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved, Proof: &v1alpha1.Proof{}}
	for name, test := range map[string]struct {
		hosts    int
		silent   time.Duration
		incident v1alpha1.HostIncidentStatus
		reason   string
	}{
		"one of four is proven off":              {4, time.Minute, proven, "Fenced"},
		"one of four is only silent":             {4, time.Minute, v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding}, "Blind"},
		"the proof is that of a closed incident": {4, time.Minute, v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed, Proof: proven.Proof}, "Blind"},
		"one of three is proven off":             {3, time.Minute, proven, "NoContrast"},
		"its Lease is not late yet":              {3, time.Second, proven, "NoContrast"},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			s.Hosts = append(s.Hosts, apptest.NewHost("node-4", "b"))[:test.hosts]
			s.ReadySince(time.Time{})
			s.More = append(s.More, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "lost"},
				Spec: v1alpha1.HostIncidentSpec{NodeName: "node-3"}, Status: test.incident})
			saw := s.Reconcile(t)

			passing := clocktesting.NewFakeClock(apptest.Now)
			clock := monotonic.NewClock(passing)
			leases := observation.NewLeases(clock)
			leases.ObserveRenewal("node-3", apptest.Now, 40*time.Second, memory.Read{Asked: clock.Instant(), Live: true})
			passing.Step(test.silent)
			saw.Reconciler.Prober.Leases = leases
			saw.Reconcile()
			if f := saw.App.Status.IfHostDies; f == nil || f.Reason != test.reason {
				t.Errorf("forecast %+v, want the reason %s (%v)", f, test.reason, saw.Err)
			}
		})
	}
}

func TestForecastSaysIfItHoldsOnlyForAHang(t *testing.T) {
	twoHosts := func(s *apptest.Cluster) { s.Hosts = s.Hosts[:2] }
	for name, test := range map[string]struct {
		change     func(*apptest.Cluster)
		onlyIfHung bool
	}{
		"the pod moves":               {func(*apptest.Cluster) {}, false},
		"no third node reports":       {twoHosts, true},
		"the node has no device":      {func(s *apptest.Cluster) { s.Profile = nil }, false},
		"a second node has no device": {func(s *apptest.Cluster) { twoHosts(s); s.RunReplicas("node-1", "node-2") }, false},
		"the first node has no device": {func(s *apptest.Cluster) {
			twoHosts(s)
			s.RunReplicas("node-2", "node-1")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			test.change(s)
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			f := saw.App.Status.IfHostDies
			says := strings.HasPrefix(f.Message, "if the node hangs, the pod stays held") && strings.Contains(f.Message, "; if it loses power, the pod serves")
			if f.OnlyIfHung != test.onlyIfHung || says != test.onlyIfHung {
				t.Errorf("forecast %+v", f)
			}
		})
	}
}
