// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Explanation is what `kubectl guard explain` shows of an app, a host or an incident.
type Explanation struct {
	Warnings []string `json:"warnings"`
	// App is there if the subject is an app, and Host if it is a host.
	App  *AppState  `json:"app,omitempty"`
	Host *HostState `json:"host,omitempty"`
	// Incidents are those that concern the subject: the open ones, or the one that was named.
	Incidents []Incident `json:"incidents"`
}

// Incident is an incident with its reasons.
type Incident struct {
	IncidentSummary `json:",inline"`
	Step            string `json:"step"`
	// Summary says what has failed, and for how long the apps were down.
	Summary string `json:"summary,omitempty"`
	// Means takes the place of the usual meaning of the verdict. Proof is what shows that the host cannot write.
	Means string `json:"-"`
	Proof string `json:"proof,omitempty"`
	// Rule decided, and Others applied too.
	Rule   string                 `json:"rule"`
	Others []v1alpha1.RuleFinding `json:"otherRules"`
	Doing  string                 `json:"doing"`
	// Help says what a person can do, with one line for each of Steps.
	Help  []string            `json:"help"`
	Steps []v1alpha1.HelpStep `json:"-"`
	// Warnings are those of the successors that are late, if the caller may read their apps.
	Warnings []Problem                 `json:"warnings,omitempty"`
	Evidence []v1alpha1.EvidenceRecord `json:"evidence"`
	Settings []v1alpha1.DecidedSetting `json:"settings"`
	// InEnforce is what mode Enforce would have done, if the apps are only observed.
	InEnforce []v1alpha1.EnforceAction `json:"inEnforce,omitempty"`
}

// AppState is what an app's own status says.
type AppState struct {
	App      `json:",inline"`
	Problems []Problem          `json:"problems"`
	Findings []v1alpha1.Finding `json:"findings"`
	// Forecast says what would happen if the worst of its hosts died now.
	Forecast string `json:"forecast,omitempty"`
	// IfDark is the same for a host that dies together with its BMC or hypervisor.
	IfDark   string                    `json:"ifDark,omitempty"`
	Evidence []v1alpha1.EvidenceRecord `json:"evidence"`
	// Past are its last incidents, the newest first. It is nil if the caller may not read them.
	Past []Past `json:"past"`
}

// HostState is what is known of a host.
type HostState struct {
	Host `json:",inline"`
	// IfDark says what would happen if the host died together with its BMC or hypervisor.
	IfDark string `json:"ifDark,omitempty"`
	// Past are the incidents that are over, the newest first.
	Past []string `json:"past"`
	// Problems say why apps with a pod there are not healthy.
	Problems []Problem `json:"problems,omitempty"`
	// Drill is how far the last drill of the host is.
	Drill string `json:"drill,omitempty"`
}

// Explain describes what a name stands for.
func Explain(s *cluster.State, of cluster.Subject) Explanation {
	out := Explanation{Warnings: Warnings(s), Incidents: []Incident{}}
	switch {
	case of.Incident != nil:
		out.Incidents = append(out.Incidents, explainIncident(s, of.Incident))
	case of.App != nil:
		out.App = explainApp(s, of.App)
		if h := s.Incident(of.App.Status.Incident); h != nil && h.Spec.ObserveOnly {
			out.Incidents = append(out.Incidents, explainIncident(s, h))
		}
		for _, summary := range summarizeIncidents(s) {
			if slices.ContainsFunc(of.App.Status.Members, func(m v1alpha1.Member) bool { return m.Held == summary.Incident }) ||
				of.App.Status.Incident == summary.Incident {
				out.Incidents = append(out.Incidents, explainSummary(s, summary))
			}
		}
	default:
		out.Host = &HostState{IfDark: ifDark(s, of.Host, inFull), Host: describeHost(s, of.Host), Past: []string{}, Drill: drillOf(s, of.Host)}
		for _, app := range s.AppsOn(of.Host) {
			if c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionApplicationHealthy); c != nil && c.Status == metav1.ConditionFalse {
				out.Host.Problems = append(out.Host.Problems, Problem{nameOf(app), c.Reason, c.Message})
			}
		}
		for _, h := range s.IncidentsOf(of.Host) {
			if h.Status.Step.Over() {
				out.Host.Past = append(out.Host.Past, h.Name)
			} else {
				out.Incidents = append(out.Incidents, explainIncident(s, h))
			}
		}
	}
	return out
}

func drillOf(s *cluster.State, host string) string {
	for i := range s.Profiles {
		if d := s.Profiles[i].Status.Drill; d != nil && d.NodeName == host {
			return fmt.Sprintf("%s: %s", d.Step, d.Message)
		}
	}
	return ""
}

// explainSummary returns the incident of a summary, or what is known of it by a caller who may not read incidents.
func explainSummary(s *cluster.State, summary IncidentSummary) Incident {
	if h := s.Incident(summary.Incident); h != nil {
		return explainIncident(s, h)
	}
	const help = "Show this to those who administer the cluster."
	return Incident{IncidentSummary: summary, Help: []string{help}, Steps: []v1alpha1.HelpStep{{Text: help}}}
}

func explainIncident(s *cluster.State, h *v1alpha1.HostIncident) Incident {
	out := Incident{IncidentSummary: *summarize(s, h), Step: string(h.Status.Step), Doing: h.Status.Doing, Help: Advice(h), Steps: stepsOf(h), Evidence: h.Status.Evidence, Settings: h.Status.Settings,
		InEnforce: h.Status.InEnforce, Summary: Summary(s.Now, h)}
	if p := h.Status.Proof; p != nil {
		out.Proof = describeProof(p)
		if out.Verdict == "Lost" {
			out.Means = wordingOf(s, h).lost
		}
	}
	for i := range s.Apps {
		if _, awaited := journal.AwaitedLoss(h, nameOf(&s.Apps[i])); awaited {
			out.Warnings = append(out.Warnings, lateWarnings(&s.Apps[i])...)
		}
	}
	if len(h.Status.Findings) > 0 {
		out.Rule, out.Others = h.Status.Findings[0].Rule, h.Status.Findings[1:]
	}
	for _, p := range h.Status.Pods {
		if p.ReleasedAt == nil && h.InForce() {
			out.Held = append(out.Held, p.Namespace+"/"+p.Name)
		}
	}
	for _, v := range h.Status.HeldVolumes {
		out.Held = append(out.Held, v.String())
	}
	return out
}

func lateWarnings(app *v1alpha1.GuardedStatefulApp) []Problem {
	warnings := []Problem{}
	for _, m := range app.Status.Members {
		if m.Warning != "" {
			warnings = append(warnings, Problem{"pod " + app.Namespace + "/" + m.Pod, "Warning", m.Warning})
		}
	}
	return warnings
}

func explainApp(s *cluster.State, app *v1alpha1.GuardedStatefulApp) *AppState {
	out := &AppState{App: describeApp(s, app), Findings: app.Status.Findings, Evidence: app.Status.Evidence}
	out.Problems = lateWarnings(app)
	if s.MayRead("HostIncidents") {
		out.Past = pastOf(s, app)
	}
	if f := app.Status.IfHostDies; f != nil {
		out.Forecast = f.Host + ": " + DescribeForecast(s, app, f)
	}
	if f := app.Status.IfHostGoesDark; f != nil {
		out.IfDark = f.Host + ": " + withRemedy(s, app, f)
	}
	goodIfTrue := []string{v1alpha1.ConditionAccepted, v1alpha1.ConditionProtected, v1alpha1.ConditionApplicationHealthy, v1alpha1.ConditionFencingReady, v1alpha1.ConditionObservable}
	goodIfFalse := []string{v1alpha1.ConditionReconciling} // Stalled and Conflicted repeat the message of Accepted
	for _, c := range app.Status.Conditions {
		if c.Type == v1alpha1.ConditionReconciling && c.Reason == v1alpha1.ReasonWorkloadMissing {
			continue // and so does this
		}
		if slices.Contains(goodIfTrue, c.Type) && c.Status != metav1.ConditionTrue || slices.Contains(goodIfFalse, c.Type) && c.Status != metav1.ConditionFalse {
			out.Problems = append(out.Problems, Problem{c.Type, c.Reason, c.Message})
		}
	}
	return out
}
