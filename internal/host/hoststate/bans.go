// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
)

// gatherBans reads the host's addresses at the storage, the journal's bans, and who else has these addresses.
func (l *look) gatherBans(ctx context.Context) {
	var record blocklist.Record
	if l.Node != nil {
		record = blocklist.RecordOf(l.Node)
	}
	mayFence := len(l.Journal.Bans()) == 0 && slices.ContainsFunc(l.storageMethods(), func(m evidence.Power) bool { return m.Blocklists })
	if len(record.Clients) == 0 && len(l.Journal.Bans()) == 0 && !mayFence {
		return
	}
	var nodes corev1.NodeList
	unread := l.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy) != nil
	hosts, host, storage := blocklist.Hosts{Nodes: nodes.Items, Incidents: l.Incidents, Unread: unread}, l.Seen.Host.Node, &l.Seen.Storage
	if mayFence {
		hosts = hosts.WithAgents(ctx, l.Cache)
		l.Journal.NoteOutOfService(l.Seen.Node)
		storage.OutOfServiceFirst = l.Journal.CameOutOfServiceFirst()
		l.gatherMappings(ctx, hosts, record)
	}
	storage.Clients = hosts.ClientsOf(host, record)
	requests := l.Journal.ObserveFenceBans(func(b v1alpha1.Ban) journal.BanReading { return l.readFenceBan(ctx, b) }, l.Now())
	for _, ban := range l.Journal.Bans() {
		// Only the status needs the answer, so no release waits for it.
		if ban.AsFence == nil && ban.State == v1alpha1.BanRequested && len(l.Policy.ToRelease(l.Seen)) == 0 {
			l.noteBanInForce(ctx, ban)
		}
		seen := l.Journal.BanEvidence(ban.Class, l.Now())
		seen.Request = requests[ban.Class]
		for _, address := range ban.Addresses {
			seen.TakenBy = cmp.Or(seen.TakenBy, blocklist.OtherUser(address, host, hosts.Nodes))
		}
		storage.Bans = append(storage.Bans, seen)
	}
}

// gatherMappings reads what a ban needs to be a fence. Without the other NetworkFences it leaves the mappings out, and so the proof.
func (l *look) gatherMappings(ctx context.Context, hosts blocklist.Hosts, record blocklist.Record) {
	if l.Node == nil {
		return
	}
	storage := &l.Seen.Storage
	_, _ = request(ctx, func(c context.Context) error {
		others, err := blocklist.Fences{Live: l.Live}.Others(c)
		if err == nil {
			storage.LiftedBy, storage.FencedBefore = others.Of(l.Node, record)
			storage.Mappings = hosts.MappingsOf(c, l.Live, l.Node, l.Seen.Host.BootID)
		}
		return err
	})
}

func (l *look) noteBanInForce(ctx context.Context, ban v1alpha1.Ban) {
	ctx, done := context.WithTimeout(ctx, storageWithin)
	defer done()
	state, err := blocklist.Fences{Live: l.Live}.Read(ctx, ban)
	l.Journal.NoteBan(ban.Class, journal.BanStep{To: v1alpha1.BanInForce, Reached: state == evidence.RequestConfirmed, Err: err}, l.Now())
}

// readFenceBan reads the NetworkFence of a ban that is the host's fence. After its first confirmation it reads the Node again,
// because only that shows that no out-of-service taint came before.
func (l *look) readFenceBan(ctx context.Context, ban v1alpha1.Ban) (reading journal.BanReading) {
	_, reading.Err = request(ctx, func(c context.Context) (err error) {
		reading.Request, err = blocklist.Fences{Live: l.Live}.Read(c, ban)
		return err
	})
	if l.Node != nil && hasTaint(l.Node, v1alpha1.TaintOutOfService) {
		reading.InService = evidence.No
	} else if reading.Request == evidence.RequestConfirmed && ban.State != v1alpha1.BanInForce {
		var node corev1.Node
		_, err := request(ctx, func(c context.Context) error { return l.Live.Get(c, client.ObjectKey{Name: l.Seen.Host.Node}, &node) })
		if err == nil {
			reading.InService = evidence.FactOf(!hasTaint(&node, v1alpha1.TaintOutOfService))
		}
	}
	return reading
}
