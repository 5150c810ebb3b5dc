// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package recorded is for tests. It plays a failure with the engine, and returns the objects that a manager would have stored.
package recorded

import (
	"fmt"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

// Names of the objects. The app has one pod, on Host. Other is a host without guarded pods.
const (
	Namespace    = "shop"
	App          = "orders-db"
	Pod          = "orders-db-0"
	Host         = "node-3"
	Other        = "node-4"
	Boot         = "2f0b7f6e-9f4e-4c55-8a8e-0d7f6f1c9e11"
	IncidentName = "node-3-2f0b7f6e-1"
)

// Began is when the failure begins.
var Began = time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)

// Objects are the objects of a cluster, at the time Now.
type Objects struct {
	App      *v1alpha1.GuardedStatefulApp
	Incident *v1alpha1.HostIncident
	Profile  *v1alpha1.FencingProfile
	Config   *v1alpha1.GuardConfig
	Now      time.Time
}

// Play returns the objects some time after sentences of the scenario language came true, such as "kubelet dies". If nothing is wrong then, the incident is closed.
func Play(t *testing.T, lasted time.Duration, sentences ...string) (o Objects, err error) {
	t.Helper()
	key := fmt.Sprint(lasted, sentences)
	if known, found := played.Load(key); found {
		return known.(Objects).deepCopy(), nil
	}
	reconcilers.Play(t, func(start scenario.Start) { o, err = play(scenario.New(start, Host, Boot), lasted, sentences) })
	if err == nil {
		played.Store(key, o.deepCopy())
	}
	return o, err
}

// played has the Objects of each story, because hundreds of tests begin with the same few.
var played sync.Map

func (o Objects) deepCopy() Objects {
	return Objects{App: o.App.DeepCopy(), Incident: o.Incident.DeepCopy(), Profile: o.Profile.DeepCopy(), Config: o.Config.DeepCopy(), Now: o.Now}
}

func play(w *scenario.Simulation, lasted time.Duration, sentences []string) (Objects, error) {
	w.AddPod(Pod, "csi.example.com")
	w.AddDevice("bmc")
	forever := func(time.Duration, scenario.Round) bool { return false }
	w.Watch(10*time.Second, forever) // the sources have to be heard first
	if err := w.Execute(sentences...); err != nil {
		return Objects{}, err
	}
	w.Watch(lasted, forever)
	round := w.Look()
	o := healthy(Began.Add(lasted))
	o.App.Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeMoves, Host: Host, Reason: "Fenced", Message: "the pod serves on another node within 2m49s", WithinSeconds: 169}
	o.App.Status.IfHostGoesDark = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Host: Host, Reason: v1alpha1.ReasonNoMethod,
		Message: "the pod stays held, because method bmc dies with the node", Step: "AddOutlets", Remedy: "add switched power outlets"}
	o.App.Status.Members[0].IfHostDies, o.App.Status.Members[0].IfHostGoesDark = o.App.Status.IfHostDies, o.App.Status.IfHostGoesDark
	wall := func(at evidence.Instant) time.Time { return o.Now.Add(time.Duration(at - round.Seen.At)) }
	st := &o.Incident.Status
	st.Step = v1alpha1.IncidentStep(round.Seen.Journal.Step)
	st.Phases = []v1alpha1.Phase{{Name: string(st.Step), StartedAt: metav1.Time{Time: Began}, DurationMillis: -1}}
	st.Pods = []v1alpha1.IncidentPod{{Namespace: Namespace, Name: Pod, UID: "uid-1", App: App}}
	st.LastObserved = &metav1.Time{Time: o.Now}
	report.UpdateStatus(st, &round, wall)
	st.Since = &metav1.Time{Time: Began}
	if !round.Seen.Journal.Open() {
		st.Step, st.Phases[0].Name, st.Phases[0].DurationMillis = v1alpha1.StepClosed, string(v1alpha1.StepHolding), lasted.Milliseconds()
		return o, nil
	}
	o.App.Status.Members[0].Held = IncidentName
	o.App.Status.Verdict, o.App.Status.Members[0].Verdict = st.Verdict, st.Verdict
	o.App.Status.Conditions = append(o.App.Status.Conditions, metav1.Condition{Type: v1alpha1.ConditionHeld, Status: metav1.ConditionTrue, Reason: st.Verdict,
		Message: fmt.Sprintf("%s held on %s by incident %s: %s. Next: %s", Pod, Host, IncidentName, st.Findings[0].Because, st.Next)})
	return o, nil
}

// HealthyState returns the state of a cluster in which nothing is wrong.
func HealthyState(t *testing.T) *cluster.State {
	t.Helper()
	o, err := Play(t, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.State{Now: o.Now, Apps: []v1alpha1.GuardedStatefulApp{*o.App}, Profiles: []v1alpha1.FencingProfile{*o.Profile}, Config: o.Config, Maintenance: map[string]string{}}
}

// healthy returns a cluster in which nothing is wrong, with an empty incident.
func healthy(now time.Time) Objects {
	at := &metav1.Time{Time: now.Add(-10 * time.Second)}
	yes := func(kind string) metav1.Condition {
		return metav1.Condition{Type: kind, Status: metav1.ConditionTrue, Reason: "AllWell", Message: "AllWell"}
	}
	return Objects{
		Now: now,
		App: &v1alpha1.GuardedStatefulApp{
			ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: App},
			Spec: v1alpha1.GuardedStatefulAppSpec{Mode: v1alpha1.ModeEnforce,
				OnHostLoss: v1alpha1.OnHostLoss{Action: "FenceAndMigrate", ConfirmAfterSeconds: 15, Approval: "Automatic", MinimumProof: v1alpha1.MinimumProofPowerOff}},
			Status: v1alpha1.GuardedStatefulAppStatus{Healthy: "1/1", Verdict: "Healthy", LastObserved: at,
				Members:    []v1alpha1.Member{{Pod: Pod, PodUID: "uid-1", Host: Host, Healthy: "True", Verdict: "Healthy"}},
				Conditions: []metav1.Condition{yes(v1alpha1.ConditionAccepted), yes(v1alpha1.ConditionProtected), yes(v1alpha1.ConditionFencingReady), yes(v1alpha1.ConditionObservable)}},
		},
		Incident: &v1alpha1.HostIncident{
			ObjectMeta: metav1.ObjectMeta{Name: IncidentName},
			Spec:       v1alpha1.HostIncidentSpec{NodeName: Host, BootID: Boot, SystemUUID: "4c4c4544-0042-3510-8052-b4c04f4a4e32", Episode: 1},
		},
		Profile: &v1alpha1.FencingProfile{
			ObjectMeta: metav1.ObjectMeta{Name: "rack-a"},
			Status: v1alpha1.FencingProfileStatus{Hosts: 2, Ready: 2, Readiness: []v1alpha1.HostReadiness{
				{NodeName: Host, Ready: "True", Reason: v1alpha1.ReasonDeviceReady}, {NodeName: Other, Ready: "True", Reason: v1alpha1.ReasonDeviceReady}}},
		},
		Config: &v1alpha1.GuardConfig{
			ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName},
			Spec:       v1alpha1.GuardConfigSpec{FenceBudget: v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}},
			Status:     v1alpha1.GuardConfigStatus{LastObserved: at, PolicyVersion: admission.Current().String(), Conditions: []metav1.Condition{yes(v1alpha1.ConditionPoliciesEffective)}},
		},
	}
}
