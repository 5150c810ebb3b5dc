// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// terms adds up the silence before a fence, every usable method in case only the last one works, the snapshots, the
// storage, and the start of the application.
func (h Host) terms(death Death, p Pod, seen evidence.Snapshot, reason string) []Term {
	byWatchdog := reason == ReasonSelfFenced
	l := evidence.Lease{Read: true, Duration: leaseDuration}
	// Another host has to renew its lease after the contrast, and does so once in a quarter of the lease's duration.
	byLeases := max(h.Policy.LeaseLateIn(l), h.Policy.Contrast(l)+leaseDuration/4).Truncate(time.Second) + 2*time.Second
	waits := []Term{{Setting: "the wait for the nodes' leases", Takes: byLeases}}
	if (death != PowerLoss || reason == ReasonDetached || reason == ReasonBlocklisted) && !byWatchdog { // without a device, a loss of power looks like a hang
		waits = append(waits, Term{Setting: "the node's confirmAfterSeconds", Takes: h.Policy.ConfirmAfter})
	}
	writers := h.Policy.ToRelease(seen)
	mayAwaitReboot := !byWatchdog || slices.ContainsFunc(writers, func(w evidence.Writer) bool { return w.SuccessorRefusal != "" })
	if mayAwaitReboot && !slices.ContainsFunc(writers, evidence.Writer.WouldMove) {
		waits = append(waits, Term{Setting: "awaitRebootSeconds", Takes: h.Policy.AwaitReboot})
	}
	veto, _ := Veto(h.Policy.Settings) // of another app, which only the watchdog's reset overrules if no device reads Off
	if byWatchdog || veto != "" && h.ResetWithin > 0 && (reason == ReasonDetached || reason == ReasonBlocklisted) {
		waits = append(waits, Term{Setting: "onHostLoss.confirmAfterSeconds", Takes: h.Policy.Of(p.App).ConfirmAfter}, Term{Setting: "the reset by the watchdog", Takes: seen.AgentLease.ResetCertainAfter().Round(time.Second) + time.Second})
	}
	if wait := h.replicaWait(death, max(byLeases, h.Policy.ConfirmAfter), byWatchdog); wait.Takes > 0 {
		wait.Takes += byLeases // it begins with the incident
		waits = append(waits, wait)
	}
	terms := []Term{slices.MaxFunc(waits, func(a, b Term) int { return cmp.Compare(a.Takes, b.Takes) })}
	// A device that is ready needs at most half its timeout for a call. It is read before and after the command and the
	// taint. It takes more calls to switch the host on again.
	calls := time.Duration(6)
	if p.NoOtherHost != "" {
		calls += 3
	}
	for _, m := range h.Methods {
		if m.Problem == "" {
			terms = append(terms, Term{Setting: "the calls to method " + m.Name + " and its settleSeconds", Takes: calls*m.Timeout/2 + m.Settle})
		} else if m.lost {
			terms = append(terms, Term{Setting: "the timeoutSeconds of method " + m.Name, Takes: m.Timeout})
		}
	}
	snapshots := p.SnapshotWithin
	for _, other := range h.Pods {
		if p.NoOtherHost != "" { // the host is switched on when all pods are released
			snapshots = max(snapshots, other.SnapshotWithin)
		}
	}
	if snapshots > 0 {
		terms = append(terms, Term{Setting: "onHostLoss.restorePoint.withinSeconds", Takes: snapshots})
	}
	if t := h.storageTerm(p, reason); t.Takes > 0 {
		terms = append(terms, t)
	}
	if p.Attacher.Takes > 0 {
		terms = append(terms, p.Attacher)
	}
	if reason == ReasonBlocklisted {
		terms = append(terms, attachmentsChecked)
	}
	if reason == ReasonBlocklisted && h.CSIAddons.Takes > 0 {
		terms = append(terms, h.CSIAddons)
	}
	if h.Leaders.Takes > 0 {
		terms = append(terms, h.Leaders)
	}
	terms = append(terms, p.refusalTerms()...)
	return append(terms, Term{Setting: "health.startupSeconds", Takes: p.StartsWithin})
}

// cloudControllerLooksAfter is Kubernetes' grace period for a Node, the period of its check, and that of the cloud controller.
const cloudControllerLooksAfter = (50 + 5 + 5) * time.Second

// OnceGone returns the forecast if the host's instance is terminated, and the cloud controller reports that. trusted is false
// if such a report is no proof.
func (h Host) OnceGone(p Pod) (r Result, trusted bool) {
	r = Result{Outcome: Moves, Terms: []Term{{Setting: "the report of the cloud controller", Takes: cloudControllerLooksAfter}}}
	if t := h.storageTerm(p, ReasonFenced); t.Takes > 0 {
		r.Terms = append(r.Terms, t)
	}
	if p.Attacher.Takes > 0 {
		r.Terms = append(r.Terms, p.Attacher)
	}
	r.Terms = append(r.Terms, Term{Setting: "health.startupSeconds", Takes: p.StartsWithin})
	r.Message = fmt.Sprintf("the pod serves on another node within %s", r.Within())
	return r, h.Policy.Trusts(evidence.Host{ProviderID: h.ProviderID})
}

// storageTerm returns the longest wait for one of the pod's volumes, after a proof of that kind. They wait at the same time.
func (h Host) storageTerm(p Pod, reason string) (longest Term) {
	blocklisted := reason == ReasonBlocklisted || h.bansAtOnce() && reason != ReasonDetached
	for _, v := range p.Volumes {
		s := StorageOf(v.Driver)
		if blocklisted && s.WaitsFor == oldClient {
			s.WaitsFor, s.Wait = "the blocklist", blocklistTakes
		}
		if s.Wait > longest.Takes {
			longest = Term{Setting: s.WaitsFor + " in driver " + v.Driver, Takes: s.Wait}
			if s.WaitsFor == oldClient && !h.Blocklists {
				longest.ShortenedBy = "holdfast-blocklist"
			}
		}
	}
	return longest
}
