// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory/inventorytest"
)

func newClient(t *testing.T, objects ...client.Object) client.Client {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return inventorytest.WithIndexes(clientfake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...)).Build()
}

func newApp(change func(*v1alpha1.GuardedStatefulAppSpec)) inventory.App {
	a := inventory.App{}
	a.Spec.Mode = v1alpha1.ModeEnforce
	a.Spec.OnHostLoss = v1alpha1.OnHostLoss{Action: "FenceAndMigrate", ConfirmAfterSeconds: 10, Approval: "Automatic"}
	a.Spec.OnKubeletFailure = v1alpha1.OnKubeletFailure{Traffic: "Keep", WhenNotServing: v1alpha1.NotServingFence}
	a.Spec.OnIsolation.WhenNotServing = v1alpha1.NotServingFence
	a.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofAttested
	if change != nil {
		change(&a.Spec)
	}
	return a
}

func TestPolicyForTakesStrictestApp(t *testing.T) {
	bold := newApp(nil)
	bold.Name = "bold"
	tests := []struct {
		name   string
		change func(*v1alpha1.GuardedStatefulAppSpec)
		was    func(verdict.Policy) bool
	}{
		{"confirmAfter is the largest", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.ConfirmAfterSeconds = 30 },
			func(p verdict.Policy) bool { return p.ConfirmAfter == 30*time.Second }},
		{"one Shadow is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModeShadow }, func(p verdict.Policy) bool { return p.Shadow }},
		{"one Paused is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModePaused }, func(p verdict.Policy) bool { return p.Paused }},
		{"one Manual is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.Approval = "Manual" }, func(p verdict.Policy) bool { return p.ManualApproval }},
		{"one Hold is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.Action = "Hold" }, func(p verdict.Policy) bool { return p.OnLoss == verdict.Hold }},
		{"one Follow is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnKubeletFailure.Traffic = "Follow" }, func(p verdict.Policy) bool { return !p.KeepTraffic }},
		{"whenNotServing unset holds", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnKubeletFailure.WhenNotServing = "" },
			func(p verdict.Policy) bool { return p.OnNotServing == verdict.Hold }},
		{"onIsolation.whenNotServing unset holds", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnIsolation.WhenNotServing = "" },
			func(p verdict.Policy) bool { return p.OnIsolation == verdict.Hold }},
		{"one minimumProof unset requires PowerOff", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.MinimumProof = "" },
			func(p verdict.Policy) bool { return p.MinimumProof == evidence.StrengthPowerOff }},
	}
	before := inventory.PolicyFor([]inventory.App{bold, bold}, nil, v1alpha1.GuardConfigSpec{})
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if test.was(before) {
				t.Fatalf("the policy is already so without the stricter app: %+v", before)
			}
			for _, order := range [][]inventory.App{{bold, newApp(test.change)}, {newApp(test.change), bold}} {
				if p := inventory.PolicyFor(order, nil, v1alpha1.GuardConfigSpec{}); !test.was(p) {
					t.Errorf("the stricter app does not win: %+v", p)
				}
			}
		})
	}
}

func TestAppsThatShareAVolumeShareTheirSettings(t *testing.T) {
	apps := []inventory.App{newApp(nil), newApp(nil), newApp(func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModeShadow })}
	apps[0].Name, apps[1].Name, apps[2].Name, apps[2].SharesWith = "alone", "shares", "careful", []string{"/shares"}
	if p := inventory.PolicyFor(apps, nil, v1alpha1.GuardConfigSpec{}); !p.Of("/alone").Moves() || p.Of("/shares").Moves() {
		t.Errorf("%+v", p.Apps)
	}
}

// TestAppOnItsWayOutIsInNobodysWay: it keeps its own pods where they are, and lets their holds end with the incident.
func TestAppOnItsWayOutIsInNobodysWay(t *testing.T) {
	for _, mode := range []v1alpha1.Mode{v1alpha1.ModeObserve, v1alpha1.ModePaused} {
		leaving := newApp(func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = mode })
		leaving.Name, leaving.Finalizers = "leaving", []string{v1alpha1.FinalizerApp}
		if mode == v1alpha1.ModePaused {
			leaving.DeletionTimestamp = &metav1.Time{}
		}
		p := inventory.PolicyFor([]inventory.App{newApp(nil), leaving}, nil, v1alpha1.GuardConfigSpec{})
		if own := p.Of("/leaving"); !p.Moves() || own.Moves() || own.Paused {
			t.Errorf("%s: host %+v, app %+v", mode, p.Settings, own)
		}
	}
}

func TestPolicyForProfileFloorsAndDefaults(t *testing.T) {
	profile := &v1alpha1.FencingProfile{Spec: v1alpha1.FencingProfileSpec{Floors: v1alpha1.Floors{ConfirmAfterSeconds: 60}}}
	p := inventory.PolicyFor([]inventory.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{})
	if p.ConfirmAfter != time.Minute || p.BlindPercent != 50 || p.BlindAPISilent != 5*time.Second || p.StaleAfter != 0 || p.MinimumProof != evidence.StrengthPowerOff {
		t.Errorf("got %+v", p)
	}
	profile.Spec.AwaitRebootSeconds = 600
	if p := inventory.PolicyFor(nil, profile, v1alpha1.GuardConfigSpec{}); p.AwaitReboot != 10*time.Minute {
		t.Errorf("awaitRebootSeconds is 600, but the policy has %s", p.AwaitReboot)
	}
	profile.Spec.MinimumProof = v1alpha1.MinimumProofAttested
	if p := inventory.PolicyFor([]inventory.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{}); p.MinimumProof != evidence.StrengthAttested {
		t.Errorf("app and profile accept an attestation, but the policy requires %s", p.MinimumProof)
	}
	profile.Spec.MinimumProof = v1alpha1.MinimumProofSelfFenced
	if p := inventory.PolicyFor([]inventory.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{}); p.MinimumProof != evidence.StrengthSelfFenced {
		t.Errorf("the app accepts an attestation and the profile a watchdog, but the policy requires %s", p.MinimumProof)
	}
	if p := inventory.PolicyFor(nil, profile, v1alpha1.GuardConfigSpec{}); p.MinimumProof != evidence.StrengthPowerOff {
		t.Errorf("without apps, the policy requires only %s", p.MinimumProof)
	}
	profile.Spec.Floors.ConfirmAfterSeconds = 5
	if p := inventory.PolicyFor([]inventory.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{}); p.ConfirmAfter != 10*time.Second {
		t.Errorf("a lower floor of the profile reduces the app's confirmAfter to %s", p.ConfirmAfter)
	}
}

func podWithClaims(claims ...string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", Labels: map[string]string{}}}
	for _, c := range claims {
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: c, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: c}}})
	}
	return p
}

func TestVolumesOfUnresolvedClaimHasNoDriver(t *testing.T) {
	bound := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv-1"}}
	pending := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "pending"}}
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"}, Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{
		CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "h-1"}}}}
	got := inventory.VolumesOf(t.Context(), newClient(t, bound, pending, pv), podWithClaims("data", "pending", "missing"))
	want := []evidence.Volume{{Claim: "data", Driver: "csi.example.com", Handle: "h-1", Name: "pv-1", OneHost: true}, {Claim: "pending", Unattached: true}, {Claim: "missing", Unattached: true}}
	if !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestAppsKeepsAcceptedAppWithoutWorkload(t *testing.T) {
	guarded := v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", Finalizers: []string{v1alpha1.FinalizerApp}},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"}}}
	refused := *guarded.DeepCopy()
	refused.Name, refused.Finalizers = "never-accepted", nil
	pod := podWithClaims("data")
	pod.Labels[v1alpha1.LabelApp] = "db"
	c := newClient(t, &guarded, &refused, pod)
	apps, err := inventory.Apps(t.Context(), c, c)
	if err != nil || len(apps) != 1 || apps[0].Key() != "shop/db" || !apps[0].Claims["data"] || len(apps[0].Pods) != 1 {
		t.Errorf("got %+v, %v", apps, err)
	}
}

func TestResolveAppFindsUnlabelledPod(t *testing.T) {
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "set-1"}}
	pod := podWithClaims("data")
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
	other := podWithClaims("data")
	other.Name = "other"
	g := v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"},
		Spec: v1alpha1.GuardedStatefulAppSpec{WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"}}}
	app, err := inventory.ResolveApp(t.Context(), newClient(t, set, pod, other), g)
	if err != nil || len(app.Pods) != 1 || app.Pods[0].Name != "db-0" || len(app.ForeignPods) != 1 || app.ForeignPods[0].Name != "other" {
		t.Errorf("got %+v, %+v, %v", app.Pods, app.ForeignPods, err)
	}
}
