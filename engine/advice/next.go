// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/plan"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file turns advice into the text of status.next.

// Advice is what people are told about an incident. It has no remedies if no incident is open and nobody is needed.
type Advice struct {
	// Blocked says why a person is needed, and is empty if none is.
	Blocked BlockReason
	// Stalled says that the incident has been at its step for longer than StepTimeouts allows. It is empty otherwise.
	Stalled  string
	Failures []Failure
	// Outage says whether the applications are down, and Serves is true if none is.
	Outage string
	Serves bool
	// Situation says what is wrong. It is empty if Holdfast only waits, which the refusals explain. NamesRemedy is true if it ends
	// with what to do.
	Situation   string
	NamesRemedy bool
	// SituationFirst is true if it ends at a known time, which then comes before the outage.
	SituationFirst bool
	// Remedies begin with the quickest safe one.
	Remedies []Remedy
}

// Released plugins look for these texts in status.next, and for [evidence.MayServe].
const (
	// VolumesAwaitKubelet is for a living host on which only volumes are left. No setting has it fenced, because it has no
	// application that could fail.
	VolumesAwaitKubelet = "the node's guarded pods have ended, and only its kubelet can report their volumes as unmounted: restart the kubelet, or "
	// KubeletCutOff is for a kubelet that does not report, and answers on its port.
	KubeletCutOff = "the kubelet runs and does not reach the API server: check the network between them and the kubelet's certificate, or restart the kubelet"
	// WatchdogDue begins the text while an incident waits for nothing but the node's watchdog.
	WatchdogDue = "no fence device can be used, and the proof by the node's watchdog is due"
)

// nextLength is the length up to which the text has a second remedy.
const nextLength = 300

// String returns the outage, the situation and what to do first. An attesting remedy is never part of it.
func (a Advice) String() string {
	var text string
	switch {
	case a.Outage == "" && a.Remedies == nil:
		return a.Situation
	case a.Outage == "":
		text = a.Situation + "."
	case a.SituationFirst:
		text = a.Situation + ". Until then, " + a.Outage + "."
	case a.Serves:
		text = a.Outage + ", but " + a.Situation + "."
	default:
		text = a.Outage + ": " + a.Situation + "."
	}
	for i, r := range a.Remedies {
		secondFits := i == 1 && len(text)+len(r.Text) < nextLength && !r.Kind.Attests() && a.Remedies[0].Kind != DoWait
		bootsFirst := a.Remedies[0].Kind == DoBoot && a.Blocked == BlockNoMethod
		if i == 1 && r.Kind == DoAttest && bootsFirst {
			return text + " To move the pods instead, see status.steps."
		}
		if a.NamesRemedy || i > 0 && !secondFits {
			return text + " See status.steps."
		}
		hasCondition := strings.HasPrefix(r.Text, "If ") || strings.HasPrefix(r.Text, "Unless ") || r.Kind == DoCheck
		if i > 0 && !hasCondition {
			r.Text = "Or " + strings.ToLower(r.Text[:1]) + r.Text[1:]
		}
		text += " " + r.Text
	}
	return text
}

// Request returns the text if a person is needed, and nothing otherwise.
func (a Advice) Request() string {
	if a.Blocked == "" {
		return ""
	}
	return a.String()
}

// StateOf says how a node with this verdict is, in words that name nothing else.
func StateOf(node, verdictName string) string {
	return node + " " + cmp.Or(states[verdictName], "is in trouble")
}

var states = map[string]string{
	verdict.Healthy.String():     "reports",
	verdict.KubeletDown.String(): "runs without a kubelet that reports",
	verdict.Hung.String():        "hangs",
	verdict.RuntimeDown.String(): "has lost its container runtime",
	verdict.AppDown.String():     "reports",
	verdict.Isolated.String():    "runs and is cut off",
	verdict.Silent.String():      "is silent and may still write",
	verdict.Lost.String():        "is fenced",
	verdict.Blind.String():       "is not heard and may still write",
	verdict.Unknown.String():     "is in doubt and may still write",
}

// KubeletCrashes follows the name of a node with [evidence.Snapshot.KubeletMayCrash].
const KubeletCrashes = " has a kubelet that probably crashes at its start"

func (f *facts) state() string {
	if f.seen.KubeletMayCrash() && f.found.Class != verdict.Lost {
		return f.seen.Host.Node + KubeletCrashes
	}
	return StateOf(f.seen.Host.Node, f.found.Class.String())
}

// stateAnd adds a clause to the state, which is left out if the node is well.
func (f *facts) stateAnd(clause string) string {
	if f.found.Class == verdict.Healthy {
		return clause
	}
	return f.state() + ", and " + clause
}

// outage says whether the applications of the incident are down. Of several states, it names the worst.
func (f *facts) outage() (words string, serves bool) {
	pods := map[evidence.Serving][]string{}
	writers := evidence.PodsIfAny(f.seen.Unreleased())
	for _, w := range writers {
		state := f.serving(w)
		pods[state] = append(pods[state], nameOf(w))
	}
	j := &f.seen.Journal
	if j.ProofRecorded && len(writers) == 0 {
		for _, pod := range f.seen.Unrecovered() {
			pods[evidence.ServingNo] = append(pods[evidence.ServingNo], nameOfExpected(pod))
		}
	}
	switch down, unsure, up := pods[evidence.ServingNo], pods[evidence.ServingUnread], pods[evidence.ServingYes]; {
	case f.found.ProofRefuted:
		return "two pods may write to one volume", false
	case len(down) > 0:
		return subjectOf(down, "is", "are") + " down", false
	case len(unsure) > 0:
		return subjectOf(unsure, "may", "may") + " be down", false
	case len(up) > 0:
		return subjectOf(up, "serves", "serve"), true
	case j.ProofRecorded && f.seen.Listed:
		return "the applications serve again", true
	case !f.seen.Listed:
		return "the node's applications may be down", false
	default:
		return "no guarded pod is left on the node", true
	}
}

// serving says whether the writer's application serves its clients, as far as that is known.
func (f *facts) serving(w evidence.Writer) evidence.Serving {
	a := f.appOf(w.UID)
	unreachable := f.found.Class == verdict.Isolated || f.found.Class == verdict.Blind // others may still reach it
	mayBeBlocked := f.showsLife() && (!f.seen.FailureCounts(a.Passed, a.Signs) || f.seen.FailedLongBeforeRuntime(a))
	failed := a.Serving == evidence.ServingNo && !mayBeBlocked && !unreachable
	onlyKernel := a.TCPOnly && f.found.Class == verdict.Hung
	missesProbes := a.FailingFor > 0 && (f.found.Class == verdict.Hung || !f.showsLife())
	isSilent := f.found.Class == verdict.Silent || missesProbes // its probes may not have failed often enough yet
	switch {
	case !w.IsPod() || f.LostWithHost(w) || failed, f.KeptFromClients(w):
		return evidence.ServingNo
	case f.OfApp(a).Serves() && !onlyKernel && !isSilent:
		return evidence.ServingYes
	default:
		return evidence.ServingUnread
	}
}

// Members counts the pods of one app on the host.
type Members struct {
	// Serving are in their Services and serve, Down are not or do not, and Unsure are the rest.
	Serving, Down, Unsure int
	// Heard is true if a probe of this observer was answered. LastAnswer is the last one of a pod that fails them now.
	Heard      bool
	LastAnswer evidence.Instant
}

// MembersHere returns them by app.
func MembersHere(d *plan.Decision) map[string]Members {
	f, all := factsOf(d), map[string]Members{}
	for _, w := range f.seen.Unreleased() {
		if !w.IsPod() {
			continue
		}
		m, probes, state := all[w.App], f.appOf(w.UID), f.serving(w)
		reported := f.found.Class == verdict.Healthy && probes.Serving == evidence.ServingUnread // where probes cannot reach, Ready counts
		switch {
		case state == evidence.ServingNo || !w.InService:
			m.Down++
			if probes.FailingFor > 0 {
				m.LastAnswer = max(m.LastAnswer, probes.LastAnswer)
			}
		case state == evidence.ServingYes || reported:
			m.Serving++
		default:
			m.Unsure++
		}
		m.Heard = m.Heard || probes.HasAnswer
		all[w.App] = m
	}
	return all
}

func nameOf(w evidence.Writer) string {
	if w.IsPod() {
		return w.Namespace + "/" + w.Name
	}
	return "a pod of " + w.App
}

// nameOfExpected takes an entry of [evidence.Journal.ExpectedPods].
func nameOfExpected(entry string) string {
	parts := strings.Split(entry, "/")
	return "a pod of " + strings.Join(parts[:min(2, len(parts))], "/")
}

func subjectOf(pods []string, singular, plural string) string {
	if len(pods) == 1 {
		return pods[0] + " " + singular
	}
	return fmt.Sprintf("%d pods %s", len(pods), plural)
}

// maxQuote limits a quoted error. The evidence, the attempts or the object that reports it has all of it.
const maxQuote = 140

// technical matches addresses, the names of a protocol's requests, such as "Get Chassis Status", and Go's words for a timeout.
var technical = regexp.MustCompile(`://|\d+\.\d+\.\d+\.\d+|\[[0-9a-f:]+\]|[a-z]:\d+\b|^[A-Z]\w+( [A-Z0-9]\w*)+$|^context deadline exceeded$`)

// quote shortens somebody's error to what explains it. Errors are chains, of which the first link has the kind of the fault, and the
// last its cause.
func quote(message string) string {
	all := strings.Split(strings.TrimSuffix(message, "."), ": ")
	links := slices.DeleteFunc(slices.Clone(all), technical.MatchString)
	if len(links) == 0 {
		links = all
	}
	for len(links) > 2 && len(strings.Join(links, ": ")) > maxQuote {
		links = slices.Delete(links, 1, 2)
	}
	text := strings.Join(links, ": ")
	if len(text) > maxQuote {
		return strings.ToValidUTF8(text[:maxQuote], "") + "…"
	}
	return text
}
