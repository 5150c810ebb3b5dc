// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// recoveryTimeout bounds the cases that are expected to recover. The longest waits for a lease of 137 s.
const recoveryTimeout = 5 * time.Minute

// storageBench runs the cases of "bench storage".
type storageBench struct {
	*bench
	options storageOptions
	// refuges are never lost, and take the ledgers of those that are.
	refuges                       []*lab.Host
	withBMC, withoutBMC, baseline *lab.Host
	// attacher has a token while a case uses the attacher of the class hosted, which both lanes share.
	attacher chan struct{}
}

// assignHosts gives each host its role.
func (b *storageBench) assignHosts(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	refuges, others, err := b.cluster.SplitHosts(ctx)
	if err != nil {
		return err
	}
	if len(refuges) == 0 || len(others) < 3 {
		return fmt.Errorf("%d hosts have no manager, and three are needed: use a lab of %d hosts", len(others), storageHosts)
	}
	b.refuges, b.withBMC, b.withoutBMC, b.baseline = refuges, others[0], others[1], others[2]
	addons := lab.AddonsHosts{Controller: refuges[0], Leader: refuges[0], Standby: refuges[len(refuges)-1]}
	return errors.Join(b.cluster.FenceByDetach(ctx, b.withoutBMC), b.parkAttacher(ctx), b.cluster.Lab.PlaceAddons(ctx, addons))
}

// parkAttacher takes the attacher off the hosts that are lost.
func (b *storageBench) parkAttacher(ctx context.Context) error {
	return b.cluster.Lab.PlaceAttacher(ctx, b.refuges[0], b.refuges[0])
}

func (b *storageBench) hostOf(c storageCase) *lab.Host {
	switch {
	case !c.Kind.ByHoldfast():
		return b.baseline
	case c.storages[0] == figures.Detach:
		return b.withoutBMC
	default:
		return b.withBMC
	}
}

// ledger returns the spec of the ledger that all cases of a cell use.
func (b *storageBench) ledger(c storageCase, storage figures.Storage) cluster.AppSpec {
	spec := cluster.AppSpec{Name: strings.ToLower(fmt.Sprint(c.Kind, "-", storage)), Kind: "StatefulSet", Unguarded: !c.Kind.ByHoldfast(),
		Class:    map[figures.Storage]string{figures.CephFS: lab.CephClass, figures.Attacher: lab.HostedClass, figures.Detach: "enforcing"}[storage],
		Interval: "100ms", Placement: cluster.Prefer(b.hostOf(c), b.refuges)}
	if storage == figures.Detach {
		spec.MinimumProof = v1alpha1.MinimumProofDetached
	}
	return spec
}

// runCase cuts the power of the case's host, appends the rows, and brings the host back. apps are the lane's ledgers.
func (b *storageBench) runCase(ctx context.Context, c storageCase, apps map[string]*cluster.App) error {
	host, losesAttacher := b.hostOf(c), slices.Contains(c.storages, figures.Attacher)
	if losesAttacher {
		b.attacher <- struct{}{}
		defer func() { <-b.attacher }()
	}
	cases, err := b.prepareStorage(ctx, c, apps)
	if err != nil {
		return err
	}
	if cases, err = b.applyFault(ctx, host, cases...); err != nil {
		return err
	}
	if c.Kind == figures.ManualTaint {
		if err := b.taintWhenUnknown(ctx, host.Name()); err != nil {
			return err
		}
	}
	var all errgroup.Group
	for i, p := range cases {
		all.Go(func() error { return b.measureStorage(ctx, p, c.storages[i]) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if !c.Kind.ByHoldfast() {
		if err := errors.Join(b.checkLeftAlone(cases[0]), host.PowerOn(ctx), host.WaitReady(ctx), b.untaint(ctx, host.Name())); err != nil {
			return err
		}
	}
	if err := b.cluster.BringBack(ctx, host); err != nil {
		return err
	}
	if c.Kind == figures.StatefulSet {
		return cases[0].app.Remove(ctx)
	}
	if losesAttacher {
		return b.parkAttacher(ctx)
	}
	return nil
}

// prepareStorage puts the case's ledgers, and the attacher's leader if it is to be lost, on the host. It returns at the
// time of the fault.
func (b *storageBench) prepareStorage(ctx context.Context, c storageCase, apps map[string]*cluster.App) ([]runningCase, error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	host, cases := b.hostOf(c), make([]runningCase, len(c.storages))
	if slices.Contains(c.storages, figures.Attacher) {
		if err := b.cluster.Lab.PlaceAttacher(ctx, host, b.refuges[0]); err != nil {
			return nil, err
		}
	}
	var all errgroup.Group
	for i, storage := range c.storages {
		spec := b.ledger(c, storage)
		p := &cases[i]
		*p = runningCase{Case: c.Case, app: apps[spec.Name], volume: spec.Volume()}
		all.Go(func() (err error) {
			if p.app == nil {
				if p.app, err = b.cluster.StartApp(ctx, spec); err != nil {
					return err
				}
			}
			p.pod, err = p.app.SendHome(ctx, host)
			return err
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	for _, p := range cases {
		apps[p.app.Name] = p.app
	}
	if err := b.awaitAgent(ctx, host); err != nil {
		return nil, err
	}
	if c.Kind.ByHoldfast() && c.storages[0] == figures.CephFS {
		if err := b.cluster.AwaitBannable(ctx, host); err != nil {
			return nil, err
		}
	}
	return cases, b.awaitFaultTime(ctx, c.Case, host.Name())
}

// awaitAgent waits for the agent of this boot on one host. The other lane's host may be off.
func (b *storageBench) awaitAgent(ctx context.Context, host *lab.Host) error {
	others := &bench{cluster: b.cluster}
	for _, h := range b.cluster.Lab.Hosts() {
		if h.Name() != host.Name() {
			others.poweredOff = append(others.poweredOff, h.Name())
		}
	}
	return errors.Join(b.cluster.AwaitAgents(ctx, others.poweredOff...), others.awaitAgents(ctx))
}

// checkLeftAlone returns an error if Holdfast had a part in a baseline.
func (b *storageBench) checkLeftAlone(p runningCase) error {
	opened, err := b.cluster.Requests(p.t0.Mono, events.Query{Verbs: []string{"create"}, Resource: "hostincidents",
		Match: func(r events.Request) bool { return returnedObject(r).node == p.host }})
	if len(opened) > 0 {
		return fmt.Errorf("%s had an incident, so its last rows are no baseline: delete them", p.host)
	}
	return err
}

// measureStorage waits for the first acknowledgement from another host or the end of the time limit, and appends the row.
func (b *storageBench) measureStorage(ctx context.Context, p runningCase, storage figures.Storage) error {
	row := figures.StorageRow{Storage: storage, Row: figures.Row{Commit: b.commit, Case: p.Case, Timings: string(b.cluster.Lab.Timings()),
		T0: p.t0.Wall, LeaseAge: p.leaseAge, Host: p.host, Outcome: figures.Recovered, Marks: map[figures.Mark]time.Duration{}}}
	within := recoveryTimeout
	if p.Kind == figures.StatefulSet {
		within = b.options.censor
	}
	limit, cancel := context.WithDeadline(ctx, p.t0.Wall.Add(within))
	defer cancel()
	first, err := p.app.AwaitAckElsewhere(limit, p.host, p.t0.Mono)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, context.DeadlineExceeded):
		row.Outcome, row.CensoredAt = figures.Censored, within
	case err != nil:
		return err
	default:
		row.NewHost, row.Marks[figures.FirstAck] = first.Host, time.Duration(first.Mono-p.t0.Mono)
		b.markStart(ctx, p, row.Row)
	}
	row.Load, _ = strconv.ParseFloat(loadAverage(), 64) // zero if the kernel does not report it
	found, err := p.app.CheckLedger(ctx)
	if err := errors.Join(err, b.markPath(p, row.Row), b.markStorage(p, row)); err != nil {
		return err
	}
	row.Interleavings, row.LostAcks = len(found.Interleavings), len(found.LostAcks)
	var way []string
	for _, m := range figures.StorageMarks {
		if d, ok := row.Marks[m]; ok {
			way = append(way, fmt.Sprintf("%s %.2f", m, d.Seconds()))
		}
	}
	campaign.Logf("%s case %d on %s: %s at a load of %.1f; %s", row.Kind, row.Number, storage, row.Outcome, row.Load, strings.Join(way, ", "))
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := found.Violation(); err != nil { // it fails the run, but later cases can still be measured
		b.failed = errors.Join(b.failed, fmt.Errorf("%s case %d on %s: %w", row.Kind, row.Number, storage, err))
	}
	return figures.AppendStorage(b.options.rows(), row)
}

// markStorage records the marks that only cases of storage have, from the API's audit log.
func (b *storageBench) markStorage(p runningCase, row figures.StorageRow) error {
	host, err := b.cluster.Lab.Host(p.host)
	if err != nil {
		return err
	}
	asked, err := b.cluster.Requests(p.t0.Mono, events.Query{Match: func(r events.Request) bool { return r.Mutating() && r.Code < 300 }})
	for _, r := range asked {
		has := func(text string) bool { return bytes.Contains(r.Returned, []byte(text)) }
		lease := row.Storage == figures.Attacher && r.Resource == "leases" && r.Name == lab.AttacherLease
		var m figures.Mark
		switch {
		case r.Resource == "networkfences" && r.Subresource == "status" && has(`"`+host.Address()+`/32"`) && has(`"fencing operation successful"`):
			m = figures.Blocklisted
		case lease && cluster.ByHoldfast(r):
			m = figures.LeaseEnded
		case lease && r.Received > p.t0.Mono+int64(time.Second): // a renewal of the lost leader may have been on its way
			m = figures.AttacherLeads
		case r.Resource == "volumeattachments" && has(`"`+p.volume+`"`) && has(`"attached":true`) && returnedObject(r).node != p.host:
			m = figures.Attached
		default:
			continue
		}
		if _, seen := row.Marks[m]; !seen {
			row.Marks[m] = time.Duration(r.Mono - p.t0.Mono)
		}
	}
	return err
}
