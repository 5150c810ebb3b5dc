// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/engine/journal"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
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
		out.Host = &HostState{IfDark: ifDark(s, of.Host), Host: describeHost(s, of.Host), Past: []string{}, Drill: drillOf(s, of.Host)}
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
		out.IfDark = f.Host + ": " + describeDark(s, app, f)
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

// Print writes the explanation as text.
func (e Explanation) Print(p *Page, s *cluster.State) {
	for _, w := range e.Warnings {
		p.Warn(w)
	}
	for _, i := range e.Incidents {
		i.print(p, s)
	}
	if e.App != nil {
		e.App.print(p, s, len(e.Incidents) == 0)
	}
	if e.Host != nil {
		e.Host.print(p)
	}
}

func (i Incident) print(p *Page, s *cluster.State) {
	over := v1alpha1.IncidentStep(i.Step).Over()
	head := fmt.Sprintf("%s is %s", i.Host, i.Verdict)
	if over {
		head = fmt.Sprintf("The incident of %s is over (%s)", i.Host, i.Step)
	} else if means := cmp.Or(i.Means, meanings[i.Verdict]); means != "" {
		head += ": " + means
	}
	p.Title(head)
	rows := [][2]string{{"held", strings.Join(i.Held, ", ")}, {"why", i.Why}, {"rule", i.Rule}, {"proof", i.Proof}, {"doing", i.Doing}, {"next", i.Next}, {"step", i.Step}, {"incident", i.Incident}}
	if over {
		rows = [][2]string{{"what", i.Summary}, {"ended", i.Why}, {"rule", i.Rule}, {"next", i.Next}, {"incident", i.Incident}, {"history", "kubectl guard timeline " + i.Incident}}
	}
	if i.Since != nil {
		rows = slices.Insert(rows, 1, [2]string{"since", s.Age(*i.Since) + " ago"})
	}
	if i.StaleFor != "" {
		rows = append(rows, [2]string{"old", "not updated for " + i.StaleFor})
	}
	p.pairs(rows)
	printProblems(p, i.Warnings)
	if len(i.Help) > 0 {
		p.Title("What you can do")
	}
	for _, step := range i.Steps {
		p.Line("  - %s", step.Text)
		if step.Command != "" {
			p.Line("      %s", step.Command)
		}
	}
	if len(i.Held) > 0 {
		p.Line("  Do not delete the pods by force, nor the Node: two pods could then write to one volume.")
	}
	printInEnforce(p, i.InEnforce)
	printEvidence(p, s, i.Evidence)
	i.printReasons(p)
}

func (i Incident) printReasons(p *Page) {
	var rows [][]string
	for _, f := range i.Others {
		rows = append(rows, []string{f.Rule, f.Says, f.Because})
	}
	if len(rows) > 0 {
		p.Title("Other rules that apply")
		p.Table([]string{"RULE", "VERDICT", "BECAUSE"}, rows)
	}
	rows = nil
	for _, d := range i.Settings {
		rows = append(rows, []string{d.Setting, d.Value, strings.Join(d.By, ", ")})
	}
	if len(rows) > 0 {
		p.Title("Settings for this node, and who asks for them")
		p.Table([]string{"SETTING", "VALUE", "BY"}, rows)
	}
}

func printEvidence(p *Page, s *cluster.State, evidence []v1alpha1.EvidenceRecord) {
	if len(evidence) == 0 {
		return
	}
	p.Title("Evidence")
	var rows [][]string
	for _, e := range evidence {
		rank := e.Rank
		if rank == "None" {
			rank = ""
		}
		rows = append(rows, []string{e.Source, s.Age(e.ObservedAt), rank, e.Reading})
	}
	p.Table([]string{"SOURCE", "AGE", "LAST SHOWED", "READING"}, rows)
}

// withItsDevice names the line for a dark host. It continues the line "if it died".
const withItsDevice = "with its BMC"

func (a AppState) print(p *Page, s *cluster.State, alone bool) {
	p.Title("App " + a.Name)
	p.pairs([][2]string{{"verdict", cmp.Or(a.Verdict, "none")}, {"healthy", a.Healthy}, {"held", Plural(a.Held, "pod")}, {"mode", a.Mode}, {"if it died", a.Forecast},
		{withItsDevice, a.IfDark}, {"old", a.StaleFor}})
	printProblems(p, a.Problems)
	for _, f := range a.Findings {
		p.Line("  - %s: %s", f.Reason, f.Message)
		if f.Fix != "" {
			p.Line("      %s", f.Fix)
		}
	}
	if alone { // otherwise the incident has it
		printEvidence(p, s, a.Evidence)
	}
	if a.Past == nil || len(a.Past) > 0 {
		p.Title("Last incidents")
	}
	if a.Past == nil {
		p.Line("  You may not read incidents. Ask an administrator for the ClusterRole holdfast-view in the whole cluster.")
	}
	for _, past := range a.Past {
		p.Line("  - %s UTC, %s: %s", past.Began.UTC().Format(time.DateTime), past.Incident, past.Summary)
	}
}

func (h HostState) print(p *Page) {
	p.Title("Node " + h.Name)
	p.pairs([][2]string{{"verdict", h.Verdict}, {"guarded", Plural(h.Pods, "pod")}, {"if it died", h.IfLost},
		{withItsDevice, h.IfDark}, {"drill", h.Drill}, {"past", strings.Join(h.Past, ", ")}})
	printProblems(p, h.Problems)
}

func printProblems(p *Page, problems []Problem) {
	for _, problem := range problems {
		p.Line("  - %s: %s: %s", problem.Object, problem.Reason, problem.Message)
	}
}
