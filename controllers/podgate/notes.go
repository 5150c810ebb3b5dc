// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// note is what this process remembers of a pod.
type note struct {
	// closedSince is since when it has seen the pod's admission in the Namespace, and its claims listed without an expected
	// pod. It counts if closed is true.
	closed      bool
	closedSince evidence.Instant
	// inTheWay has the unscheduled pods that keep it from starting, and since when. The map is replaced, never changed.
	inTheWay map[types.UID]evidence.Instant
	// strandedSince is since when it has been [placement.Stranded], or nil.
	strandedSince *evidence.Instant
	// hasTurn is [placement.WaitingPod.HasTurn].
	hasTurn bool
	// preferredInVain is true if another pod has preferred hosts for its sake, and could not be scheduled.
	preferredInVain bool
	// message is the last one in the pod's condition.
	message string
	// write is the last refusal of a write that the pod waits for, and condition that of its condition.
	write, condition refusal
}

// refusal is a failed write. The zero value is none.
type refusal struct {
	err error
	at  evidence.Instant
}

// pauses reports whether it is too early to try again. The write may be slow, and every change of a pod causes a reconcile.
func (f refusal) pauses(now evidence.Instant) bool {
	return f.err != nil && now.Sub(f.at) < requeueInterval
}

// waitReason describes the refusal as the reason for which a pod waits.
func (f refusal) waitReason() string {
	if f.err == nil {
		return ""
	}
	return "for a write that fails: " + f.err.Error() +
		". If a webhook or policy refuses it, repair that, or exempt the ServiceAccount holdfast-manager from it"
}

// notes are those of one namespace during its reconcile, by pod.
type notes map[types.UID]*note

func (n notes) of(p *corev1.Pod) *note {
	if n[p.UID] == nil {
		n[p.UID] = &note{}
	}
	return n[p.UID]
}

// notebook keeps the notes between reconciles, by namespace. What it has is never changed, so anybody may read it.
type notebook struct{ sync.Map }

func (b *notebook) read(namespace string) map[types.UID]note {
	entry, _ := b.Load(namespace)
	kept, _ := entry.(map[types.UID]note)
	return kept
}

func (b *notebook) open(namespace string) notes {
	out := notes{}
	for pod, copied := range b.read(namespace) {
		out[pod] = &copied
	}
	return out
}

// keep replaces the notes of a namespace by those of these pods.
func (b *notebook) keep(namespace string, pods []*gatedPod) {
	kept := map[types.UID]note{}
	for _, w := range pods {
		kept[w.pod.UID] = *w.note
	}
	b.Store(namespace, kept)
}

// Refusal says which failing write keeps a pod at the gate. It is empty if none does.
func (r *Reconciler) Refusal(p *corev1.Pod) string {
	return r.notebook.read(p.Namespace)[p.UID].write.waitReason()
}

// noteRefusal makes a refusal the matter of one pod and its app. It returns every other error.
func (r *Reconciler) noteRefusal(ctx context.Context, w *gatedPod, err error) error {
	if !eventqueue.IsRefusal(err) {
		return err
	}
	w.note.write = refusal{err, r.Clock.Instant()}
	logf.FromContext(ctx).Error(err, "A write fails, and is tried again", "pod", w.pod.Name)
	eventqueue.TellRefusal(r.Events, w.pod, err)
	if w.app != nil {
		eventqueue.TellRefusal(r.Events, &w.app.GuardedStatefulApp, err)
	}
	return nil
}
