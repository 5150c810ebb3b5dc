// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/blocklist"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

func (r *Reconciler) fences(w *hostState) blocklist.Fences {
	return blocklist.Fences{Client: r.Client, Live: r.Live, Host: w.incident.Spec.NodeName, BootID: w.incident.Spec.BootID}
}

func (w *hostState) bans() []v1alpha1.Ban {
	if w.incident.Status.AfterProof == nil {
		return nil
	}
	return w.incident.Status.AfterProof.Bans
}

// journalVersionForBans keeps an older manager from closing an incident whose ban it would not lift.
func journalVersionForBans(bans []v1alpha1.Ban) int32 {
	if slices.ContainsFunc(bans, func(b v1alpha1.Ban) bool { return !evidence.BanState(b.State).Ended() }) {
		return v1alpha1.JournalVersionStorage
	}
	return v1alpha1.JournalVersion
}

// gatherBans reads the host's recorded addresses, the journal's bans, and who else has these addresses.
func (r *Reconciler) gatherBans(ctx context.Context, w *hostState) {
	var record blocklist.Record
	if w.node != nil {
		record = blocklist.RecordOf(w.node)
	}
	bans, host, s := w.bans(), w.snapshot.Host.Node, &w.snapshot.Storage
	if len(record.Clients) == 0 && len(bans) == 0 {
		return
	}
	var nodes corev1.NodeList
	unread := r.Client.List(ctx, &nodes, client.UnsafeDisableDeepCopy) != nil
	for _, c := range record.Clients {
		seen := evidence.StorageClient{Class: c.Class, Address: c.Address, Shared: unread || blocklist.OtherUser(c.Address, host, nodes.Items) != ""}
		if !c.Inherited {
			seen.BootID = record.BootID
		}
		s.Clients = append(s.Clients, seen)
	}
	for i := range bans {
		b := &bans[i]
		if b.State == v1alpha1.BanRequested && len(w.policy.ToRelease(w.snapshot)) == 0 { // only status needs the answer, so no release waits for it
			done, err := r.fences(w).InForce(ctx, *b)
			r.noteBan(w, b, v1alpha1.BanInForce, done, err)
		}
		seen := evidence.Ban{Class: b.Class, Object: b.NetworkFence, State: evidence.BanState(b.State), For: r.Clock.Since(b.Since.Time), Failure: b.Message}
		for _, address := range b.Addresses {
			seen.TakenBy = cmp.Or(seen.TakenBy, blocklist.OtherUser(address, host, nodes.Items))
		}
		s.Bans = append(s.Bans, seen)
	}
}

// intendBan adds a ban to the journal. A later reconcile, which has read it there, creates the NetworkFence. The dry run
// keeps a ban that could never be set or lifted from holding up the host's return.
func (r *Reconciler) intendBan(ctx context.Context, w *hostState, class string) {
	after := w.afterProof()
	uid, _, _ := strings.Cut(string(w.incident.UID), "-")
	b := v1alpha1.Ban{Class: class, NetworkFence: fmt.Sprintf("holdfast-%s-%s-%d", w.incident.Name, uid, len(after.Bans)+1),
		Addresses: w.snapshot.BannableAddresses(class), State: v1alpha1.BanIntended, Since: metav1.NewTime(r.Clock.Now())}
	if err := r.fences(w).DryRun(ctx, b); err != nil {
		r.noteBan(w, &b, v1alpha1.BanFailed, true, err)
	}
	after.Bans = append(after.Bans, b)
}

// changeBan requests or lifts a ban of the journal.
func (r *Reconciler) changeBan(ctx context.Context, w *hostState, s plan.Action) {
	bans := w.bans()
	b := &bans[slices.IndexFunc(bans, func(b v1alpha1.Ban) bool { return b.Class == s.Target })]
	if s.Kind == plan.RequestBan {
		if b.Message != "" && len(w.policy.ToRelease(w.snapshot)) > 0 {
			return // the next try comes after the release
		}
		err := r.fences(w).Request(ctx, *b)
		r.noteBan(w, b, v1alpha1.BanRequested, err == nil, err)
		return
	}
	r.noteBan(w, b, v1alpha1.BanLifting, b.State != v1alpha1.BanLifting, nil)
	done, err := r.fences(w).Lift(ctx, *b)
	r.noteBan(w, b, v1alpha1.BanLifted, done, err)
}

// noteBan journals a ban's last error, and its next state if that is reached.
func (r *Reconciler) noteBan(w *hostState, b *v1alpha1.Ban, next v1alpha1.BanState, reached bool, err error) {
	if b.Message = ""; err != nil {
		b.Message = err.Error()
	}
	if !reached {
		return
	}
	b.State, b.Since = next, metav1.NewTime(r.Clock.Now())
	switch addresses := strings.Join(b.Addresses, ", "); next {
	case v1alpha1.BanRequested:
		r.event(w, "Warning", "BanRequested", "NetworkFence %s bans %s of host %s from the storage", b.NetworkFence, addresses, w.snapshot.Host.Node)
	case v1alpha1.BanLifted:
		r.event(w, "Normal", "BanLifted", "%s of host %s may use the storage again", addresses, w.snapshot.Host.Node)
	case v1alpha1.BanFailed:
		r.event(w, "Warning", "BanFailed", "%s of host %s cannot be banned, so the storage may wait for it: %s", addresses, w.snapshot.Host.Node, b.Message)
	}
}
