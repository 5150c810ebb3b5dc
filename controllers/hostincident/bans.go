// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

func (r *round) fences() blocklist.Fences {
	return blocklist.Fences{Client: r.reconciler.Client, Live: r.reconciler.Hosts.Live, Host: r.state.Seen.Host}
}

// banHost is the Off command of a method with a blocklist. Its bans are in the journal. It tries them as dry runs, checks the host
// once more, taints the Node, and creates their NetworkFences.
func (r *round) banHost(ctx context.Context, grant permit.Cut, call offCall) power.Result {
	ctx, cancel := context.WithTimeout(ctx, r.timeLeft(call))
	defer cancel()
	bans := r.state.Journal.FenceBans()
	if len(bans) == 0 {
		return power.Withdraw(errors.New("the journal has lost the bans: apply the HostIncident CRD of this version of Holdfast"))
	}
	forEach := func(send func(context.Context, v1alpha1.Ban) error) error {
		return r.write(ctx, plan.CreateBans, func(ctx context.Context) error {
			for _, ban := range bans {
				if err := send(ctx, ban); err != nil {
					return fmt.Errorf("create NetworkFence %s: %w", ban.NetworkFence, err)
				}
			}
			return nil
		})
	}
	err := forEach(r.fences().DryRun)
	if err == nil {
		err = r.beginCut(ctx, call)
	}
	if err != nil {
		return power.Withdraw(err)
	}
	request := func(ctx context.Context, ban v1alpha1.Ban) error { return r.fences().Request(ctx, grant, ban) }
	if err := forEach(request); err != nil {
		return power.Answered(evidence.AttemptUnclear, err.Error())
	}
	return power.Answered(evidence.AttemptAccepted, fmt.Sprintf("NetworkFences created: %d", len(bans)))
}

// intendBan adds a ban to the journal. A later reconcile, which has read it there, creates the NetworkFence. The dry run
// keeps a ban that could never be set or lifted from holding up the host's return.
func (r *round) intendBan(ctx context.Context, class string) {
	r.state.Journal.IntendBan(class, r.state.Seen.BannableAddresses(class), r.reconciler.Hosts.Now())
	if err := r.fences().DryRun(ctx, r.state.Journal.Ban(class)); err != nil {
		r.noteBan(class, journal.BanStep{To: v1alpha1.BanFailed, Reached: true, Err: err})
	}
}

// requestBan creates the NetworkFence of a ban that follows a proof. A failure is noted in the ban, and does not stop the plan.
func (r *round) requestBan(ctx context.Context, grant permit.Cut, action plan.Action) error {
	ctx, _, end := r.beginAfterProof(ctx, action)
	defer end()
	ban := r.state.Journal.Ban(action.Target)
	if ban.Message != "" && len(r.state.Policy.ToRelease(r.state.Seen)) > 0 {
		return nil // the next try comes after the release
	}
	err := r.fences().Request(ctx, grant, ban)
	r.noteBan(ban.Class, journal.BanStep{To: v1alpha1.BanRequested, Reached: err == nil, Err: err})
	return nil
}

// liftBan takes the next step to end a ban of the journal. A failure is noted in the ban, and does not stop the plan.
func (r *round) liftBan(ctx context.Context, grant permit.Lift, action plan.Action) error {
	ctx, _, end := r.beginAfterProof(ctx, action)
	defer end()
	ban := r.state.Journal.Ban(action.Target)
	r.noteBan(ban.Class, journal.BanStep{To: v1alpha1.BanLifting, Reached: true})
	done, err := r.fences().Lift(ctx, grant, ban)
	r.noteBan(ban.Class, journal.BanStep{To: v1alpha1.BanLifted, Reached: done, Err: err})
	return nil
}

// noteBan journals a step of a ban, and sends an event if it has reached its state.
func (r *round) noteBan(class string, step journal.BanStep) {
	r.state.Journal.NoteBan(class, step, r.reconciler.Hosts.Now())
	if !step.Reached {
		return
	}
	ban := r.state.Journal.Ban(class)
	host := r.state.Seen.Host.Node
	switch addresses := strings.Join(ban.Addresses, ", "); step.To {
	case v1alpha1.BanRequested:
		r.event("Warning", "BanRequested", "NetworkFence %s bans %s of node %s from the storage", ban.NetworkFence, addresses, host)
	case v1alpha1.BanLifted:
		r.event("Normal", "BanLifted", "%s of node %s may use the storage again", addresses, host)
	case v1alpha1.BanFailed:
		r.event("Warning", "BanFailed", "%s of node %s cannot be banned, so the storage may wait for it: %s", addresses, host, ban.Message)
	}
}
