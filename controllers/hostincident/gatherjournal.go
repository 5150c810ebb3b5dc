// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"maps"
	"slices"
	"time"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// budgetOf counts the other hosts that were switched off in the window.
// Without a GuardConfig no budget is left: deleting it must not allow more.
func (w *hostState) budgetOf(b v1alpha1.FenceBudget, now time.Time) plan.Budget {
	if b.WindowSeconds == 0 || !w.incidentsRead {
		return plan.Budget{} // nothing left: what cannot be counted is not spent
	}
	return inventory.BudgetFor(w.snapshot.Host.Node, b, w.allIncidents, now)
}

// repairs returns the latest kubelet restarts in all journals, without the current one. A restart that may have been
// done counts. A time in the future counts as now.
func (w *hostState) repairs(now time.Time) evidence.Repairs {
	out := evidence.Repairs{Read: true}
	for _, h := range w.allIncidents {
		for _, p := range h.Status.Repairs {
			ours := w.incident != nil && h.Name == w.incident.Name && p.ID == w.ignoredCommand
			if ours || p.State == v1alpha1.RepairWithdrawn {
				continue
			}
			ago := max(0, now.Sub(p.IntendedAt.Time))
			if h.Spec.NodeName == w.snapshot.Host.Node {
				if !out.Tried || ago < out.Ago {
					out.Tried, out.Ago, out.Failed = true, ago, p.State == v1alpha1.RepairFailed
				}
			} else if out.OtherHost == "" || ago < out.OtherHostAgo {
				out.OtherHost, out.OtherHostAgo = h.Spec.NodeName, ago
			}
		}
	}
	return out
}

func (r *Reconciler) gatherJournal(w *hostState) evidence.Journal {
	r.calls.addAnswers(w.incident)
	s := w.incident.Status
	j := evidence.Journal{Name: w.incident.Name, Step: evidence.IncidentStep(s.Step), ProofRecorded: s.Proof != nil, Distrusted: w.distrusted(),
		Approved: w.incident.Annotations[v1alpha1.AnnotationApproved] == w.incident.Spec.BootID && w.incident.Spec.BootID != ""}
	if j.Step == evidence.StepNone {
		j.Step = evidence.StepSuspected
	}
	j.StepFor, j.OpenFor = r.phases.elapsed(w.incident, r.Clock), r.Timers.KnownFor("incident/"+string(w.incident.UID))
	if s.Proof != nil {
		j.DevicelessProof = map[v1alpha1.ProofStrength]string{v1alpha1.ProofAttested: evidence.MethodAttestation, v1alpha1.ProofSelfFenced: evidence.MethodSelfFence}[s.Proof.Strength]
		if evidence.IsStrongAttestation(s.Proof.Method) || s.Proof.Method == evidence.MethodProvider {
			j.DevicelessProof = s.Proof.Method
		}
		j.MachineGone = s.Proof.Strength == v1alpha1.ProofGone && !evidence.IsStrongAttestation(s.Proof.Method)
		j.OnlyVolumesCut = !slices.Contains(s.Proof.Covers, coversHost)
		j.ProvenSince = r.Clock.Instant() - evidence.Instant(r.Timers.KnownFor(w.incident.Name+"/proof/"+s.Proof.EstablishedAt.String()))
	}
	for _, a := range s.Attempts {
		if a.ID == w.ignoredCommand {
			continue
		}
		j.Attempts = append(j.Attempts, r.attemptEvidence(w, a))
	}
	for _, p := range s.Pods {
		j.Pods++
		if p.ReleasedAt != nil {
			j.Released++
		}
	}
	j.ExpectedPods, j.PowerBack, j.Shutdown = w.expectedPods(), r.powerBack(w), journalledShutdown(s, r.Clock.Now())
	return j
}

// attemptMethod returns the method that an attempt counts for: the one that now reaches the device that was commanded.
// If the profile has another device for the method, and no method for the device, it returns a name of its own. No new
// reading can then close the attempt or use it as proof. A distrusted method keeps its name.
func (w *hostState) attemptMethod(a v1alpha1.Attempt) string {
	now := w.deviceAddresses()
	if a.Device == "" || now[a.Method] == a.Device || slices.Contains(w.incident.Status.Distrusted, a.Method) {
		return a.Method
	}
	for _, method := range slices.Sorted(maps.Keys(now)) {
		if now[method] == a.Device {
			return method
		}
	}
	if now[a.Method] == "" {
		return a.Method
	}
	return methodAtDevice(a)
}

// distrusted returns the distrusted methods, and the methods that now reach a device that was distrusted under another
// name.
func (w *hostState) distrusted() []string {
	s := w.incident.Status
	out := slices.Clone(s.Distrusted)
	now := w.deviceAddresses()
	for _, method := range slices.Sorted(maps.Keys(now)) {
		lied := func(a v1alpha1.Attempt) bool {
			return a.Device == now[method] && (slices.Contains(s.Distrusted, a.Method) || slices.Contains(s.Distrusted, methodAtDevice(a)))
		}
		if !slices.Contains(out, method) && slices.ContainsFunc(s.Attempts, lied) {
			out = append(out, method)
		}
	}
	return out
}

func methodAtDevice(a v1alpha1.Attempt) string { return a.Method + " at " + a.Device }

// expectedPods returns the lost pods that their apps still expect to be replaced. If the apps could not be listed, that
// is every pod in the journal.
func (w *hostState) expectedPods() []string {
	var out []string
	if !w.snapshot.Listed {
		for _, p := range w.incident.Status.Pods {
			out = append(out, p.Namespace+"/"+p.App+"/"+p.Name)
		}
		return out
	}
	for _, app := range w.apps {
		if lost := w.lostPods(app.Key()); len(lost) > 0 {
			out = append(out, app.ExpectedPods(lost)...)
		}
	}
	slices.Sort(out)
	return out
}

// gatherAttestations reads the attestations for the host. If they cannot be read, there are none.
func (r *Reconciler) gatherAttestations(ctx context.Context, w *hostState) {
	at := r.Clock.Instant()
	shared := r.sharedReads.Batch(r.Live)
	shared.WillListShared(ctx, &v1alpha1.HostAttestationList{})
	var list v1alpha1.HostAttestationList
	if _, err := r.read(ctx, func(c context.Context) error { return shared.List(c, &list) }); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot list attestations; they do not count in this reconcile")
		return
	}
	for i := range list.Items {
		a := &list.Items[i]
		if a.Spec.NodeName != w.snapshot.Host.Node {
			continue
		}
		watched := r.Timers.KnownFor("attestation/" + string(a.UID))
		w.snapshot.Attestations = append(w.snapshot.Attestations, evidence.Attestation{Name: a.Name, BootID: a.Spec.BootID, ConfirmsOff: a.Spec.ConfirmsOff, MachineRemoved: a.Spec.MachineRemoved, At: at,
			FirstSeen: r.Clock.Instant() - evidence.Instant(watched), Expired: inventory.AttestationExpired(a, r.Clock.Now(), watched)})
	}
}
