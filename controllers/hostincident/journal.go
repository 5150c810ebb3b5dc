// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/eventqueue"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// openIncident creates the incident. The object is the lock for its host. Its name has the node, the boot, and a number
// that grows with each incident of that boot. Deleted incidents count if the host or a pod still refers to them.
func (r *Reconciler) openIncident(ctx context.Context, w *hostState) error {
	if !w.incidentsRead {
		return errors.New("the incidents could not be read")
	}
	episode := int32(1)
	for _, name := range w.referencedIncidents() {
		episode = max(episode, episodeOf(name, w.snapshot.Host)+1)
	}
	for i := range w.allIncidents {
		if h := &w.allIncidents[i]; h.Spec.NodeName == w.snapshot.Host.Node && h.Spec.BootID == w.snapshot.Host.BootID && h.Spec.ObserveOnly == r.observing {
			episode = max(episode, h.Spec.Episode+1)
		}
	}
	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: incidentName(w.snapshot.Host, episode), Labels: map[string]string{v1alpha1.LabelNoBackup: "true"}},
		Spec: v1alpha1.HostIncidentSpec{NodeName: w.snapshot.Host.Node, NodeUID: w.snapshot.Host.NodeUID, BootID: w.snapshot.Host.BootID,
			SystemUUID: w.snapshot.Host.SystemUUID, ProviderID: w.snapshot.Host.ProviderID, Episode: episode, ObserveOnly: r.observing}}
	if r.observing {
		h.Name = fmt.Sprintf("%so%d", incidentNamePrefix(w.snapshot.Host), episode)
	}
	if err := r.Client.Create(ctx, h); err != nil {
		return err // AlreadyExists means that another process has the lock; the next reconcile reads its incident
	}
	w.incident = h
	r.event(w, "Warning", "IncidentOpened", "incident %s opened for host %s", h.Name, h.Spec.NodeName)
	return nil
}

// referencedIncidents returns the names of the incidents that the Node and its pods refer to.
func (w *hostState) referencedIncidents() []string {
	var names []string
	for _, wr := range w.snapshot.Writers {
		names = append(names, wr.HeldBy)
	}
	if w.node != nil {
		names = append(names, fencedBy(w.node))
	}
	return names
}

// incidentName returns the node's name, cut to fit a label value, with a hash of the boot ID and the episode.
func incidentName(h evidence.Host, episode int32) string {
	return fmt.Sprintf("%s%d", incidentNamePrefix(h), episode)
}

func incidentNamePrefix(h evidence.Host) string {
	sum := sha256.Sum256([]byte(h.Node + "\n" + h.BootID))
	node := h.Node
	if len(node) > 40 {
		node = strings.TrimRight(node[:40], ".-") // the suffix begins with a dash
	}
	return node + "-" + hex.EncodeToString(sum[:4]) + "-"
}

// episodeOf returns the episode in the name of an incident of this host and boot, and 0 for any other name.
func episodeOf(name string, h evidence.Host) int32 {
	number, ok := strings.CutPrefix(name, incidentNamePrefix(h))
	n, err := strconv.ParseInt(number, 10, 32)
	if !ok || err != nil || n < 1 {
		return 0
	}
	return int32(n)
}

// advance moves the incident to a step and ends the phase of the step before.
func (r *Reconciler) advance(w *hostState, to v1alpha1.IncidentStep) {
	r.phases.startPhase(w.incident, to, r.Clock)
	w.incident.Status.Step = to
	kind := "Normal"
	if to == v1alpha1.StepFencing || to == v1alpha1.StepConfirmed {
		kind = "Warning"
	}
	r.event(w, kind, string(to), "host %s: incident %s is %s: %s", w.snapshot.Host.Node, w.incident.Name, to, report.StepMeaning(to))
}

func closeAttempt(h *v1alpha1.HostIncident, s plan.Action, now time.Time) {
	for i := range h.Status.Attempts {
		if a := &h.Status.Attempts[i]; a.ID == s.Target {
			a.State, a.SettledAt = v1alpha1.AttemptState(s.NewState), &metav1.Time{Time: now}
			a.Message += "; " + s.Because
		}
	}
}

func (r *Reconciler) recordProof(w *hostState, found verdict.Result) {
	proof := v1alpha1.Proof{Strength: v1alpha1.ProofStrength(found.Proof.Strength.String()), Method: found.Proof.Methods(), BootID: w.incident.Spec.BootID,
		EstablishedAt: metav1.Time{Time: r.Clock.Now()}}
	for _, part := range found.Proof.Parts {
		p, ok := w.proofPart(part)
		if !ok {
			return // cannot happen: this reconcile has read the device
		}
		if provenWithoutDevice(part) {
			p.Identity = power.FormatIdentity(w.snapshot.Host.SystemUUID)
		}
		proof.Parts = append(proof.Parts, p)
		for _, c := range p.Covers {
			if !slices.Contains(proof.Covers, c) {
				proof.Covers = append(proof.Covers, c)
			}
		}
	}
	if len(proof.Parts) == 0 {
		return
	}
	proof.Identity, proof.AttemptID = proof.Parts[0].Identity, proof.Parts[0].AttemptID
	w.incident.Status.Proof = &proof
	r.event(w, "Warning", "ProofEstablished", "host %s is lost: %s", w.snapshot.Host.Node, found.Findings[0].Because)
}

// provenWithoutDevice reports whether a part of a proof is a human's attestation, a provider's report or the host's own
// watchdog.
func provenWithoutDevice(part verdict.Part) bool {
	return part.Strength == evidence.StrengthAttested || part.Strength == evidence.StrengthSelfFenced || evidence.IsStrongAttestation(part.Method) || part.Method == evidence.MethodProvider
}

// coversHost stands for the whole host in what a proof covers.
const coversHost = "Host"

// proofPart returns what one method contributes to a proof. An attestation, a watchdog and a removed machine cover the
// whole host.
func (w *hostState) proofPart(part verdict.Part) (v1alpha1.ProofPart, bool) {
	out := v1alpha1.ProofPart{Method: part.Method, Strength: v1alpha1.ProofStrength(part.Strength.String()), Covers: []string{coversHost}, AttemptID: part.Attempt}
	if provenWithoutDevice(part) {
		return out, true
	}
	i := slices.IndexFunc(w.snapshot.Power, func(p evidence.Power) bool { return p.Method == part.Method })
	if i < 0 {
		return out, false
	}
	if p := w.snapshot.Power[i]; !p.CoversHost && part.Strength != evidence.StrengthGone {
		out.Covers = p.CoversDrivers
	}
	out.Identity = power.FormatIdentity(w.snapshot.Host.SystemUUID)
	if d, has := w.device(part.Method); has {
		out.Identity = power.FormatIdentity(d.SystemUUID)
	}
	return out, true
}

// statusInterval is how often an unchanged status is written, to show that the incident is still handled.
const statusInterval = 30 * time.Second

// writeJournal writes the incident's status under its optimistic lock, unless it equals the status last written, and
// reports whether it did.
func (r *Reconciler) writeJournal(ctx context.Context, w *hostState, found verdict.Result, todo plan.Plan, same func(a, b *v1alpha1.HostIncidentStatus) bool) (written bool, err error) {
	h := w.incident
	if h == nil {
		return false, nil
	}
	before := h.Status.DeepCopy()
	if h.Status.Step == "" {
		r.advance(w, v1alpha1.StepSuspected)
	}
	r.notePods(w)
	r.noteRecovered(w)
	r.noteResets(w)
	noteShutdown(&h.Status, w.snapshot, r.Clock.Now())
	report.UpdateStatus(&h.Status, w.snapshot, found, todo, r.Clock.Wall)
	r.reportConditions(w, before.Conditions)
	h.Status.Attempts = compactAttempts(h.Status.Attempts, h.Status.Proof, w.budgetSince)
	h.Status.ObservedBy, h.Status.JournalVersion = r.Self, journalVersionFor(h.Status.Attempts)
	h.Status.JournalVersion = max(h.Status.JournalVersion, journalVersionForBans(w.bans()))
	if w.settings != nil {
		h.Status.Settings = w.settings
	}
	latest, known := r.phases.lastStatus(h.Name)
	if known && same(latest, &h.Status) && r.Clock.Since(h.Status.LastObserved.Time) < statusInterval {
		h.Status = *before
		return false, nil
	}
	h.Status.LastObserved = &metav1.Time{Time: r.Clock.Now()}
	if err := r.Client.Status().Update(ctx, h); err != nil {
		return true, err
	}
	if h.Status.Step.Over() {
		r.phases.forget(h.Name)
	} else {
		r.phases.setLastStatus(h.Name, h.Status.DeepCopy())
	}
	return true, nil
}

// reportConditions sends an event when the condition Blocked or Stalled becomes true or gets a new reason.
func (r *Reconciler) reportConditions(w *hostState, before []metav1.Condition) {
	for _, kind := range []string{v1alpha1.ConditionBlocked, v1alpha1.ConditionStalled} {
		if c := eventqueue.Turned(kind, metav1.ConditionTrue, before, w.incident.Status.Conditions); c != nil {
			r.event(w, "Warning", kind, "host %s: %s: %s", w.snapshot.Host.Node, c.Reason, c.Message)
		}
	}
}

// notePods adds the host's pods to the journal, with their addresses, which nothing else records once a pod is deleted.
func (r *Reconciler) notePods(w *hostState) {
	pods := &w.incident.Status.Pods
	for _, wr := range w.snapshot.Writers {
		if !w.snapshot.SameBoot() {
			continue
		}
		if i := slices.IndexFunc(*pods, func(p v1alpha1.IncidentPod) bool { return p.UID == wr.UID }); i >= 0 {
			if len((*pods)[i].Addresses) == 0 {
				(*pods)[i].Addresses = wr.Addresses
			}
			continue
		}
		_, app, _ := strings.Cut(wr.App, "/")
		*pods = append(*pods, v1alpha1.IncidentPod{Namespace: wr.Namespace, Name: wr.Name, UID: wr.UID, App: app, Addresses: wr.Addresses})
	}
}

// noteResets updates the progress of the connection resets.
func (r *Reconciler) noteResets(w *hostState) {
	for i := range w.incident.Status.Resets {
		c := &w.incident.Status.Resets[i]
		if now, known := r.Resetter.Progress(c.Address); known && c.EndedAt == nil {
			// An earlier leader may have reached more hosts.
			c.Hosts, c.Done, c.Connections = max(c.Hosts, clampInt32(now.Hosts)), max(c.Done, clampInt32(now.Done)), max(c.Connections, clampInt32(now.Connections))
		}
	}
}

func clampInt32(n int) int32 { return int32(min(n, 1<<30)) } //nolint:gosec // it fits

const (
	// maxAttempts is the length from which the list of attempts is shortened by those that are no longer needed.
	maxAttempts = 24
	// keptInRow and keptIneffective are how many of a method's latest attempts the plan needs to count failures in a
	// row and commands without effect.
	keptInRow, keptIneffective = 2, 3
)

// compactAttempts removes the oldest attempts that neither the budget (which counts from the given time), the proof,
// nor the plan needs.
func compactAttempts(attempts []v1alpha1.Attempt, proof *v1alpha1.Proof, counting time.Time) []v1alpha1.Attempt {
	excess := len(attempts) - maxAttempts
	var out []v1alpha1.Attempt
	for i, a := range attempts {
		if excess > 0 && (proof == nil || proof.AttemptID != a.ID) && attemptUnneeded(a, attempts[i+1:], counting) {
			excess--
			continue
		}
		out = append(out, a)
	}
	return out
}

// attemptUnneeded reports whether neither the budget nor the plan needs an attempt, given the later ones.
func attemptUnneeded(a v1alpha1.Attempt, later []v1alpha1.Attempt, counting time.Time) bool {
	same, spent := 0, 0
	for _, l := range later {
		if l.Method == a.Method {
			same++
			if l.State == v1alpha1.AttemptSuperseded {
				spent++
			}
		}
	}
	switch a.State {
	case v1alpha1.AttemptFailed:
		return same >= keptInRow
	case v1alpha1.AttemptSuperseded:
		counts := a.PowerBefore != evidence.PowerOff.String() && a.IntendedAt.After(counting)
		return same >= keptInRow && spent >= keptIneffective && !counts
	default:
		return false
	}
}

// maxRepairs is how many kubelet restarts a journal keeps. There are at least ten minutes between two completed ones.
const maxRepairs = 8

// pruneRepairs removes the withdrawn restarts, and the oldest ones until there is room for one more.
func pruneRepairs(repairs []v1alpha1.Repair) []v1alpha1.Repair {
	out := slices.DeleteFunc(slices.Clone(repairs), func(p v1alpha1.Repair) bool { return p.State == v1alpha1.RepairWithdrawn })
	return out[max(0, len(out)+1-maxRepairs):]
}

// nextRepairID returns an ID that no restart in the journal has.
func nextRepairID(repairs []v1alpha1.Repair) string {
	last := 0
	for _, p := range repairs {
		if n, err := strconv.Atoi(strings.TrimPrefix(p.ID, "restart-")); err == nil {
			last = max(last, n)
		}
	}
	return fmt.Sprintf("restart-%d", last+1)
}

// nextAttemptID returns an ID that no attempt of the incident ever had.
func nextAttemptID(attempts []v1alpha1.Attempt) string {
	last := 0
	for _, a := range attempts {
		if n, err := strconv.Atoi(strings.TrimPrefix(a.ID, "off-")); err == nil {
			last = max(last, n)
		}
	}
	return fmt.Sprintf("off-%d", last+1)
}

// equalStatus reports whether two statuses are equal apart from values that change all the time, such as ages.
func equalStatus(a, b *v1alpha1.HostIncidentStatus) bool {
	return reflect.DeepEqual(withoutVolatile(a), withoutVolatile(b)) && adviceOf(a) == adviceOf(b)
}

// numbers matches numbers and durations.
var numbers = regexp.MustCompile(`[0-9][0-9.hms]*`)

// adviceOf returns status.next without its numbers, if the incident waits for a person or for successors. People must
// see at once what their action has changed. Other steps are not delayed by a write for it.
func adviceOf(s *v1alpha1.HostIncidentStatus) string {
	if s.Step != v1alpha1.StepResolved && s.Step != v1alpha1.StepRecovering && !meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionBlocked) {
		return ""
	}
	return numbers.ReplaceAllString(s.Next, "")
}

// equalDecision is like equalStatus, but ignores all findings except the deciding one. No action depends on the others,
// so they may be written afterwards.
func equalDecision(a, b *v1alpha1.HostIncidentStatus) bool {
	first := func(s *v1alpha1.HostIncidentStatus) *v1alpha1.HostIncidentStatus {
		c := withoutVolatile(s)
		c.Findings = c.Findings[:min(1, len(c.Findings))]
		return c
	}
	return reflect.DeepEqual(first(a), first(b))
}

// withoutVolatile returns a copy without the values that change at every reconcile.
func withoutVolatile(s *v1alpha1.HostIncidentStatus) *v1alpha1.HostIncidentStatus {
	c := s.DeepCopy()
	c.Evidence, c.LastObserved, c.Next, c.Doing = nil, nil, "", ""
	for i := range c.Findings {
		c.Findings[i].Because = ""
	}
	for i := range c.Conditions {
		c.Conditions[i].Message = ""
	}
	return c
}
