// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// Inquiry answers one reconcile of an app from memory, and notes which writes the app needs to have tried.
type Inquiry struct {
	tester *Tester
	app    *guardedapp.App
	// claims is the app's part of its Namespace's list of claims.
	claims  string
	targets []target
	// refused counts the refusals among its answers, and config is the version of the webhooks that they rest on.
	refused int
	config  string
}

// Inquire begins an inquiry. The caller ends it with Close.
func (t *Tester) Inquire(app *guardedapp.App) *Inquiry {
	q := &Inquiry{tester: t, app: app, claims: admission.FormatClaims(app.ClaimEntries())}
	if t != nil {
		q.config = t.currentConfig().Version
	}
	return q
}

// Close has exactly the writes tried that were asked about. It returns true while the refusals in the app's status are those of
// an earlier leader, and this one has not tried all writes yet.
func (q *Inquiry) Close() (inherited bool) {
	wasRefused := guardedapp.Guards(&q.app.GuardedStatefulApp) && HasRefusal(&q.app.GuardedStatefulApp)
	return q.tester.set(client.ObjectKeyFromObject(q.app), q.targets, wasRefused)
}

// TryNow does not wait for the turn of the writes that have never been tried, and reports whether the inquiry's answers still hold.
// If they do not, the app is woken once there are better ones. It follows Close.
func (q *Inquiry) TryNow(ctx context.Context) (holds bool) {
	t := q.tester
	if t == nil {
		return true
	}
	if q.config == "" && t.ReadConfig(ctx) == nil { // the answers lack the webhooks
		t.mu.Lock()
		defer t.mu.Unlock()
		t.wake(client.ObjectKeyFromObject(q.app))
		return false
	}
	refused := 0
	holds = true
	for _, of := range q.targets {
		found := t.tryOnce(ctx, of)
		if found.refusal != nil {
			refused++
		}
		holds = holds && found.suspect == (found.refusal != nil)
	}
	return holds && refused == q.refused
}

// tryOnce returns what is known of a target, after at least one dry run.
func (t *Tester) tryOnce(ctx context.Context, of target) trial {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.schedule.trials[of]
	if !known.tried {
		t.mu.Unlock()
		got := t.try(ctx, of, taintWithin)
		t.mu.Lock()
		if known.note(got, t.clock.Instant()) {
			got.log(ctx, of)
			t.wakeAppsOf(of)
		}
	}
	return *known
}

// HasRefusal reports whether an app has the finding WriteRefused.
func HasRefusal(app *v1alpha1.GuardedStatefulApp) bool {
	return slices.ContainsFunc(app.Status.Findings, func(f v1alpha1.Finding) bool { return f.Reason == v1alpha1.ReasonWriteRefused })
}

// Forget ends the dry runs for an app that is gone.
func (t *Tester) Forget(app types.NamespacedName) { t.set(app, nil, false) }

func (t *Tester) set(app types.NamespacedName, targets []target, wasRefused bool) (inherited bool) {
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.schedule.set(app, targets, wasRefused, t.clock.Instant())
}

// Refusals returns the writes that would fail for a pod if its host died. gates is true if the cluster can make a new pod wait.
func (q *Inquiry) Refusals(ctx context.Context, p *corev1.Pod, host forecast.Host, gates bool) []forecast.Refusal {
	if q.tester == nil {
		return nil
	}
	ofPod := func(write forecast.Write) target { return target{write, p.Namespace, p.Name, p.UID} }
	ofHost := func(write forecast.Write) target { return target{write: write, name: host.Name} }
	targets := []target{ // the gravest first
		ofHost(forecast.TaintFenced), ofPod(forecast.DeletePod), ofHost(forecast.OpenIncident), {write: forecast.WriteJournal},
		ofHost(forecast.TaintOutOfService), {write: forecast.TakeLead, namespace: q.tester.account.Namespace, name: admission.ManagersLease},
		ofPod(forecast.HoldPod), ofPod(forecast.SetReadiness),
	}
	if gates && admission.MustWait(q.claims, p.Name, podfacts.ClaimsOf(p)) {
		targets = append(targets, ofPod(forecast.RemoveGate), target{write: forecast.AdmitPod, namespace: p.Namespace, name: p.Namespace})
	}
	for _, name := range q.attachmentsOf(ctx, p) {
		if targets = append(targets, target{write: forecast.DeleteAttachment, name: name}); host.Detaches() {
			targets = append(targets, target{write: forecast.KeepAttachment, name: name})
		}
	}
	var node corev1.Node
	err := q.tester.cache.Get(ctx, types.NamespacedName{Name: host.Name}, &node, client.UnsafeDisableDeepCopy)
	if err == nil && !metav1.HasLabel(node.ObjectMeta, v1alpha1.LabelCarries) {
		targets = append(targets, ofHost(forecast.LabelNode))
	}
	return append(q.refusalsOf(targets...), q.tester.lostWith(ctx, host.Name, targets)...)
}

// DetachRefused reports whether one of the attachments that a method of the host would delete cannot be.
func (q *Inquiry) DetachRefused(host forecast.Host) bool {
	var targets []target
	for _, a := range host.Attachments {
		targets = append(targets, target{write: forecast.KeepAttachment, name: a.Name}, target{write: forecast.DeleteAttachment, name: a.Name})
	}
	return q.tester != nil && len(q.refusalsOf(targets...)) > 0
}

func (q *Inquiry) refusalsOf(targets ...target) (out []forecast.Refusal) {
	q.targets = append(q.targets, targets...)
	q.tester.mu.Lock()
	defer q.tester.mu.Unlock()
	for _, of := range targets {
		if known := q.tester.schedule.trials[of]; known != nil && known.refusal != nil {
			out = append(out, *known.refusal)
		}
	}
	q.refused += len(out)
	return out
}

// attachmentsOf returns the names of the VolumeAttachments of a pod's guarded volumes on its host.
func (q *Inquiry) attachmentsOf(ctx context.Context, p *corev1.Pod) (names []string) {
	cache := q.tester.cache
	for _, claim := range podfacts.ClaimsOf(p) {
		var list storagev1.VolumeAttachmentList
		volume, err := storage.VolumeOf(ctx, cache, p.Namespace, claim)
		if err != nil || !q.app.Claims[claim] ||
			cache.List(ctx, &list, client.MatchingFields{indexed.AttachmentVolume: volume.Name}, client.UnsafeDisableDeepCopy) != nil {
			continue
		}
		for i := range list.Items {
			if list.Items[i].Spec.NodeName == p.Spec.NodeName {
				names = append(names, list.Items[i].Name)
			}
		}
	}
	return names
}

// lostWith returns the writes that need a webhook which would die with a host.
func (t *Tester) lostWith(ctx context.Context, host string, targets []target) (out []forecast.Refusal) {
	there := t.currentConfig().OnlyOn[host]
	if len(there) == 0 {
		return nil
	}
	for _, of := range targets {
		request, err := t.request(ctx, of)
		if err != nil || of.write == forecast.LabelNode { // the label is set while the host lives
			continue
		}
		for _, webhook := range there {
			may, certain := webhook.Matches(request)
			refusal := forecast.Refusal{Write: of.write, Cause: forecast.WebhookStays, By: webhook.Name}
			if webhook.Moves {
				refusal.Cause = forecast.WebhookMoves
			}
			if !certain {
				refusal.By += ", whose matchConditions Holdfast cannot evaluate,"
			}
			if may {
				out = append(out, refusal)
			}
		}
	}
	return out
}
