// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// Timeline is what `kubectl guard timeline` shows of an incident.
type Timeline struct {
	Incident string `json:"incident"`
	// Summary is one sentence for a post-mortem.
	Summary string                   `json:"summary"`
	Cause   v1alpha1.IncidentCause   `json:"cause,omitempty"`
	Outcome v1alpha1.IncidentOutcome `json:"outcome,omitempty"`
	Outages []v1alpha1.Outage        `json:"outages,omitempty"`
	Host    string                   `json:"host"`
	Step    string                   `json:"step"`
	Began   metav1.Time              `json:"began"`
	Pods    []string                 `json:"pods"`
	Phases  []Phase                  `json:"phases"`
	Events  []Event                  `json:"events"`
	// StaleFor is the age of all this if the incident is open and no manager updates it.
	StaleFor string `json:"old,omitempty"`
}

// Phase is one phase of an incident.
type Phase struct {
	Name      string      `json:"name"`
	Means     string      `json:"means"`
	StartedAt metav1.Time `json:"startedAt"`
	Millis    int64       `json:"durationMillis"`
	Running   bool        `json:"running"`
	// From and To are where its bar begins and ends, from 0 to 1. Both are 0 for a phase that is not drawn to scale.
	From float64 `json:"-"`
	To   float64 `json:"-"`
}

// Event is something that was done at a known time.
type Event struct {
	At   metav1.Time `json:"at"`
	What string      `json:"what"`
}

// NewTimeline describes an incident.
func NewTimeline(s *cluster.State, h *v1alpha1.HostIncident) Timeline {
	out := Timeline{Incident: h.Name, Host: h.Spec.NodeName, Step: string(h.Status.Step), Began: h.CreationTimestamp, Pods: []string{}, Phases: phases(s.Now, h.Status.Phases, wordingOf(s, h)), Events: events(&h.Status), StaleFor: s.OldIncident(h)}
	out.Summary, out.Cause, out.Outcome, out.Outages = Summary(s.Now, h), h.Status.Cause, h.Status.Outcome, h.Status.Outages
	if len(out.Phases) > 0 {
		out.Began = out.Phases[0].StartedAt
	}
	for _, p := range h.Status.Pods {
		out.Pods = append(out.Pods, p.Namespace+"/"+p.Name)
	}
	return out
}

// phases places the phases one after the other. Their times of day have no fractions of a second, but their durations do.
func phases(now time.Time, recorded []v1alpha1.Phase, words wording) []Phase {
	out := []Phase{}
	var starts []time.Duration
	var end, scale time.Duration
	for _, p := range recorded {
		step, _, _ := strings.Cut(p.Name, "-") // the second Holding is Holding-2
		phase := Phase{Name: p.Name, Means: cmp.Or(words.steps[v1alpha1.IncidentStep(step)], report.StepMeaning(v1alpha1.IncidentStep(step))), StartedAt: p.StartedAt, Millis: p.DurationMillis, Running: p.DurationMillis < 0}
		if phase.Running {
			phase.Millis = max(0, now.Sub(p.StartedAt.Time).Milliseconds())
		}
		start := max(end, p.StartedAt.Sub(recorded[0].StartedAt.Time))
		end = start + phase.took()
		if step != string(v1alpha1.StepResolved) {
			scale = end
		}
		out, starts = append(out, phase), append(starts, start)
	}
	for i := range out {
		if end := starts[i] + out[i].took(); end <= scale && scale > 0 {
			out[i].From, out[i].To = float64(starts[i])/float64(scale), float64(end)/float64(scale)
		}
	}
	return out
}

func (p Phase) took() time.Duration { return time.Duration(p.Millis) * time.Millisecond }

// Took is the duration in words.
func (p Phase) Took() string {
	if p.Running {
		return inWords(p.took()) + " so far"
	}
	return inWords(p.took())
}

func inWords(d time.Duration) string {
	switch {
	case d < time.Second:
		return d.String()
	case d < 10*time.Minute:
		return d.Round(100 * time.Millisecond).String()
	default:
		return duration.HumanDuration(d)
	}
}

// Recovered says how long after its opening an incident without outages was resolved. It is empty for any other.
func (t Timeline) Recovered() string {
	if len(t.Outages) > 0 {
		return ""
	}
	var took time.Duration
	for _, p := range t.Phases {
		if p.Name == string(v1alpha1.StepResolved) {
			return "after " + inWords(took)
		}
		took += p.took()
	}
	return ""
}

// events returns what the journal has a time for, in order.
func events(st *v1alpha1.HostIncidentStatus) []Event {
	out := []Event{}
	add := func(at *metav1.Time, format string, args ...any) {
		if at != nil {
			out = append(out, Event{*at, strings.TrimSuffix(fmt.Sprintf(format, args...), ": ")})
		}
	}
	add(st.ShutdownAnnouncedAt, "the node announced its shutdown")
	for _, r := range st.Repairs {
		add(new(r.IntendedAt), "restart of the kubelet (%s): %s", r.State, r.Because)
	}
	for _, a := range st.Attempts {
		if a.Blocklist {
			add(new(a.IntendedAt), "ban by %s (%s): %s", a.Method, a.State, a.Because)
			add(a.SettledAt, "csi-addons has confirmed the ban of %s", a.Method)
			continue
		}
		if a.Detach {
			add(new(a.IntendedAt), "detach by %s (%s): %s", a.Method, a.State, a.Because)
			add(a.SettledAt, "the drivers of %s have confirmed the detach", a.Method)
			continue
		}
		add(new(a.IntendedAt), "Off by %s (%s): %s", a.Method, a.State, a.Because)
		add(a.SettledAt, "%s reads Off", a.Method)
	}
	if st.Proof != nil {
		add(new(st.Proof.EstablishedAt), "proof: %s", describeProof(st.Proof))
	}
	for _, p := range st.Pods {
		add(p.ReleasedAt, "%s/%s may start elsewhere", p.Namespace, p.Name)
	}
	if st.PowerBack != nil {
		add(st.PowerBack.IntendedAt, "On by %s (%s)", st.PowerBack.Method, st.PowerBack.State)
	}
	slices.SortStableFunc(out, func(a, b Event) int { return a.At.Compare(b.At.Time) })
	return out
}

// barWidth is the width of all bars together, in characters.
const barWidth = 40

func (p Phase) bar() string {
	if p.To == 0 {
		return ""
	}
	from := min(int(p.From*barWidth), barWidth-1)
	return strings.Repeat(" ", from) + strings.Repeat("█", max(1, int(p.To*barWidth+0.5)-from))
}

const timeOfDay = "15:04:05"

// Head returns the title of the timeline.
func (t Timeline) Head() string {
	return fmt.Sprintf("Incident %s of node %s, from %s (times are UTC)", t.Incident, t.Host, t.Began.UTC().Format("2006-01-02 "+timeOfDay))
}

// Print writes the timeline as text.
func (t Timeline) Print(p *Page) {
	if t.StaleFor != "" {
		p.Warn("no manager has updated this incident for " + t.StaleFor)
	}
	p.Title(t.Summary)
	p.Title(t.Head())
	p.pairs([][2]string{{"step", t.Step}, {"outcome", string(t.Outcome)}, {"pods", strings.Join(t.Pods, ", ")}, {"recovered", t.Recovered()}})
	p.Title("Phases")
	var rows [][]string
	for _, phase := range t.Phases {
		rows = append(rows, []string{phase.Name, phase.StartedAt.UTC().Format(timeOfDay), phase.Took(), phase.bar(), phase.Means})
	}
	p.Table([]string{"PHASE", "BEGAN", "TOOK", "", ""}, rows)
	if len(t.Events) == 0 {
		return
	}
	p.Title("Events")
	for _, e := range t.Events {
		p.Line("  %s  %s", e.At.UTC().Format(timeOfDay), e.What)
	}
}
