// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/internal/cluster/defences"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// Status is what `kubectl guard status` shows.
type Status struct {
	Workloads v1alpha1.WorkloadCounts `json:"workloads"`
	// Warnings concern everything else: that no manager runs, for example, or that something could not be read.
	Warnings  []string          `json:"warnings"`
	Incidents []IncidentSummary `json:"troubles"`
	// HeldVolumes may still be mounted, although their pods have ended.
	HeldVolumes []v1alpha1.HeldVolume `json:"heldVolumes,omitempty"`
	Apps        []App                 `json:"apps"`
	Hosts       []Host                `json:"hosts"`
	Problems    []Problem             `json:"weaknesses"`
	// Observed are the failures of hosts with apps in mode Observe.
	Observed []Observation `json:"observed"`
	// ManagerVersion is empty if the GuardConfig tells none.
	ManagerVersion string `json:"managerVersion,omitempty"`
}

// IncidentSummary describes an incident that is open, or still holds pods.
type IncidentSummary struct {
	Host     string       `json:"host"`
	Incident string       `json:"incident"`
	Verdict  string       `json:"verdict"`
	Since    *metav1.Time `json:"since,omitempty"`
	// Held are the held pods, as namespace/name.
	Held []string `json:"held"`
	// WithoutTraffic are those of them that answer, and are out of their Services.
	WithoutTraffic []string `json:"withoutTraffic,omitempty"`
	Why            string   `json:"why"`
	Next           string   `json:"next"`
	// Blocked is the reason if a person has to help.
	Blocked string `json:"blocked,omitempty"`
	// StaleFor is the age of all this if no manager updates it.
	StaleFor string `json:"old,omitempty"`
}

// App is one GuardedStatefulApp.
type App struct {
	Name      string `json:"name"`
	Mode      string `json:"mode"`
	Healthy   string `json:"healthy"`
	Protected string `json:"protected"`
	Held      int    `json:"heldPods"`
	Verdict   string `json:"verdict"`
	// DownSince is absent while it serves.
	DownSince *metav1.MicroTime `json:"downSince,omitempty"`
	// NotStarted says why a pod is missing or has never started.
	NotStarted string `json:"notStarted,omitempty"`
	// IfHostDies is the outcome of its forecast.
	IfHostDies v1alpha1.Outcome `json:"ifHostDies,omitempty"`
	// StaleFor is the age of this if no manager updates it.
	StaleFor string `json:"old,omitempty"`
}

// Host is a host that runs guarded pods.
type Host struct {
	Name    string `json:"name"`
	Pods    int    `json:"guardedPods"`
	Verdict string `json:"verdict"`
	// IfLost says what would happen if the host died now.
	IfLost string `json:"ifLost"`
}

// Problem is a condition of an object that would make a failure worse.
type Problem struct {
	Object  string `json:"object"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// NewStatus describes a state.
func NewStatus(s *cluster.State) Status {
	out := Status{Warnings: Warnings(s), Incidents: summarizeIncidents(s), Apps: []App{}, Hosts: []Host{}, Problems: problems(s),
		Observed: observations(s), HeldVolumes: heldVolumes(s), Workloads: guardedapp.Count(s.Apps, s.Unguarded)}
	if s.Config != nil {
		out.ManagerVersion = s.Config.Status.ManagerVersion
	}
	for i := range s.Apps {
		out.Apps = append(out.Apps, describeApp(s, &s.Apps[i]))
	}
	for _, name := range guardedHosts(s) {
		out.Hosts = append(out.Hosts, describeHost(s, name))
	}
	return out
}

// Warnings says why the state may be old or incomplete.
func Warnings(s *cluster.State) []string {
	out := []string{}
	for _, w := range []string{s.Old(), s.OldManager()} {
		if w != "" {
			out = append(out, w)
		}
	}
	for _, u := range s.Unread {
		out = append(out, u.Message)
	}
	return out
}

func describeApp(s *cluster.State, app *v1alpha1.GuardedStatefulApp) App {
	held := 0
	for _, m := range app.Status.Members {
		if m.Held != "" {
			held++
		}
	}
	protected := "Unknown"
	if c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionProtected); c != nil {
		protected = string(c.Status)
	}
	return App{Name: nameOf(app), Mode: string(app.Spec.Mode), Healthy: app.Status.Healthy, Protected: protected, Held: held, NotStarted: whyNotStarted(app),
		DownSince: app.Status.DownSince, Verdict: app.Status.Verdict, StaleFor: s.OldApp(), IfHostDies: ptr.Deref(app.Status.IfHostDies, v1alpha1.Forecast{}).Outcome}
}

func whyNotStarted(app *v1alpha1.GuardedStatefulApp) string {
	c := healthOf(app)
	if c.Reason != v1alpha1.ReasonPodNotStarted {
		return ""
	}
	return c.Message
}

func nameOf(app *v1alpha1.GuardedStatefulApp) string { return app.Namespace + "/" + app.Name }

// guardedHosts returns the hosts on which apps have pods.
func guardedHosts(s *cluster.State) []string {
	hosts := map[string]bool{}
	for i := range s.Apps {
		for _, m := range s.Apps[i].Status.Members {
			if m.Host != "" {
				hosts[m.Host] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(hosts))
}

func describeHost(s *cluster.State, name string) Host {
	h := Host{Name: name, IfLost: ifLost(s, name, inFull), Verdict: "Unknown"}
	for i := range s.Apps {
		for _, m := range s.Apps[i].Status.Members {
			if m.Host == name {
				h.Pods++
				if m.Verdict != "Unknown" && h.Verdict != "AppDown" { // a pod that starts says nothing about its host
					h.Verdict = cmp.Or(m.Verdict, h.Verdict)
				}
			}
		}
	}
	if incident := OpenIncident(s, name); incident != nil {
		h.Verdict = cmp.Or(incident.Status.Verdict, h.Verdict)
	}
	return h
}

// OpenIncident returns the open incident of a host, or nil.
func OpenIncident(s *cluster.State, host string) *v1alpha1.HostIncident {
	for i := range s.Incidents {
		if h := &s.Incidents[i]; h.Spec.NodeName == host && !h.Status.Step.Over() {
			return h
		}
	}
	return nil
}

// summarizeIncidents returns the open incidents, those that hold pods first.
// For a caller who may not read incidents, the apps tell which there are.
func summarizeIncidents(s *cluster.State) []IncidentSummary {
	found := map[string]*IncidentSummary{}
	for i := range s.Incidents {
		h := &s.Incidents[i]
		if !h.Status.Step.Over() && concerns(h, s.Namespace) {
			found[h.Name] = summarize(s, h)
		}
	}
	for i := range s.Apps {
		app := &s.Apps[i]
		for _, m := range app.Status.Members {
			if m.Held == "" {
				continue
			}
			if found[m.Held] == nil {
				found[m.Held] = summarizeByApp(s, app, m)
			}
			found[m.Held].Held = append(found[m.Held].Held, app.Namespace+"/"+m.Pod)
			if m.Traffic == v1alpha1.TrafficWithheld {
				found[m.Held].WithoutTraffic = append(found[m.Held].WithoutTraffic, app.Namespace+"/"+m.Pod)
			}
		}
	}
	holding, others := []IncidentSummary{}, []IncidentSummary{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if summary := *found[name]; len(summary.Held) > 0 {
			holding = append(holding, summary)
		} else {
			others = append(others, summary)
		}
	}
	return append(holding, others...)
}

// concerns reports whether an incident has a pod or a held volume in a namespace; the empty one stands for all.
func concerns(h *v1alpha1.HostIncident, namespace string) bool {
	return namespace == "" || len(volumesIn(h, namespace)) > 0 ||
		slices.ContainsFunc(h.Status.Pods, func(p v1alpha1.IncidentPod) bool { return p.Namespace == namespace })
}

func summarize(s *cluster.State, h *v1alpha1.HostIncident) *IncidentSummary {
	summary := &IncidentSummary{Host: h.Spec.NodeName, Incident: h.Name, Verdict: cmp.Or(h.Status.Verdict, "Unknown"), Since: h.Status.Since,
		Held: []string{}, Next: h.Status.Next, StaleFor: s.OldIncident(h)}
	if len(h.Status.Findings) > 0 {
		summary.Why = h.Status.Findings[0].Because
	}
	if c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked); c != nil && c.Status == metav1.ConditionTrue {
		summary.Blocked = c.Reason
	}
	return summary
}

// summarizeByApp describes an incident by what an app says of it.
func summarizeByApp(s *cluster.State, app *v1alpha1.GuardedStatefulApp, m v1alpha1.Member) *IncidentSummary {
	summary := &IncidentSummary{Host: m.Host, Incident: m.Held, Verdict: cmp.Or(m.Verdict, "Unknown"), Held: []string{}, StaleFor: s.OldApp()}
	if c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionHeld); c != nil {
		summary.Why, summary.Since = c.Message, &c.LastTransitionTime
	}
	return summary
}

// harmless are the reasons of false conditions that somebody has chosen, that pass, or that only follow from a node which is down.
var harmless = []string{v1alpha1.ReasonModeObserve, v1alpha1.ReasonWitnessesDisabled, v1alpha1.ReasonRollingOut, v1alpha1.ReasonWitnessesUnready}

// problems returns the conditions that say that something cannot be guarded, observed or fenced.
func problems(s *cluster.State) []Problem {
	out := []Problem{}
	add := func(object string, conditions []metav1.Condition, kinds ...string) {
		for _, kind := range kinds {
			if c := meta.FindStatusCondition(conditions, kind); c != nil && c.Status == metav1.ConditionFalse &&
				!slices.Contains(harmless, c.Reason) {
				out = append(out, Problem{object, c.Reason, c.Message})
				if kind == v1alpha1.ConditionAccepted {
					return // the others follow from it
				}
			}
		}
	}
	if s.Config != nil {
		add("the cluster", s.Config.Status.Conditions, v1alpha1.ConditionPoliciesEffective, v1alpha1.ConditionWitnessesReady, v1alpha1.ConditionHistoryFits,
			v1alpha1.ConditionRulesValid)
		for _, left := range s.Config.Status.Unguarded {
			if left.Reason == v1alpha1.UnguardedNoOwner || left.Reason == v1alpha1.UnguardedWriteRefused {
				out = append(out, Problem{"the cluster", left.Reason, fmt.Sprintf("workloads for which their rule has no app: %d; kubectl guard scan lists them", left.Workloads)})
			}
		}
	}
	for i := range s.Profiles {
		add("FencingProfile "+s.Profiles[i].Name, s.Profiles[i].Status.Conditions, v1alpha1.ConditionFencingReady, v1alpha1.ConditionObservable)
		if broken := defences.BrokenMethods(&s.Profiles[i].Status); len(broken) > 0 {
			out = append(out, Problem{"FencingProfile " + s.Profiles[i].Name, broken[0].Reason, describeBroken(broken)})
		}
		if st := &s.Profiles[i].Status; st.DrillFailedAt != nil {
			out = append(out, Problem{"FencingProfile " + s.Profiles[i].Name, "DrillFailed", describeFailedDrill(st)})
		}
	}
	for i := range s.Apps {
		app := &s.Apps[i]
		if c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionEnforceable); c != nil && c.Status == metav1.ConditionFalse {
			out = append(out, Problem{nameOf(app), c.Reason, "it stays in mode Observe: " + c.Message})
			continue
		}
		add(nameOf(app), app.Status.Conditions, v1alpha1.ConditionAccepted, v1alpha1.ConditionProtected,
			v1alpha1.ConditionFencingReady, v1alpha1.ConditionObservable)
		for _, f := range app.Status.Findings {
			if f.BlocksPods {
				out = append(out, Problem{nameOf(app), f.Reason, f.WithFix()})
			}
		}
	}
	return out
}

func describeBroken(broken []v1alpha1.HostReadiness) string {
	first := broken[0]
	text := fmt.Sprintf("node %s can still be fenced, but not by method %s: %s", first.NodeName, first.Method, first.Message)
	if len(broken) > 1 {
		text += fmt.Sprintf(". status.otherMethods has %d more such entries", len(broken)-1)
	}
	return text
}

func describeFailedDrill(st *v1alpha1.FencingProfileStatus) string {
	const remedy = "No drill is scheduled until one that you request has passed: kubectl guard drill NODE"
	if d := st.Drill; d != nil && d.Step == v1alpha1.DrillFailed {
		return "the drill of node " + d.NodeName + " has failed: " + d.Message + ". " + remedy
	}
	return "a drill has failed. " + remedy
}

// Plural returns a number with a noun whose plural ends in s.
func Plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
