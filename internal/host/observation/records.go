// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Records stores in the API which kubelet ports and pods answered this host while their kubelets reported. A new
// process on the same host, which sees the same network, then knows whose silence counts. That holds even if it started
// after the kubelet of a host had stopped reporting.
type Records struct {
	Load func(context.Context) (StoredRecords, error)
	Save func(context.Context, string) error
	Log  logr.Logger

	clock  *monotonic.Clock
	leases *Leases
	prober *Prober

	mu    sync.Mutex
	hosts map[string]hostRecord
	// loaded is true if the stored records could be read, and firstStored is their Since.
	loaded      bool
	firstStored time.Time
}

// StoredRecords is what the earlier processes on a host have stored. The zero value means that there were none.
type StoredRecords struct {
	Text string
	// Since is when the first of them stored anything, by the clock of the API server.
	Since time.Time
}

// RecordsLeasePrefix, followed by the name of a Node, names the Lease that has the records of the managers on that node.
const RecordsLeasePrefix = "heard-from-"

// hostRecord is the record of one host. Its JSON names are a stored format, which the package comment describes.
type hostRecord struct {
	// Renewed is when the kubelet had last renewed its lease when this was written, by the kubelet's own clock. It is
	// compared only with other renewals.
	Renewed time.Time `json:"renewed"`
	// Boot is the boot ID that the manager's own host had when a renewal was last seen.
	Boot string `json:"boot,omitempty"`
	// Port is true when the kubelet's port answered.
	Port bool `json:"port,omitempty"`
	// Certificates are the digests of those that the kubelet has shown.
	Certificates []string `json:"certificates,omitempty"`
	// Pods holds bits by pod UID: podPassed if a failure of the pod's probes counts, podReplied if anything answered at its address.
	Pods map[string]int `json:"pods,omitempty"`
}

const (
	podPassed  = 1
	podReplied = 2
	// compareEvery is how often the observations are compared with the record; a change is written at once. saveEvery
	// is how often an unchanged record is written: it is valid for evidence.AnswerValidFor after the last renewal in
	// it.
	compareEvery = 2 * time.Second
	saveEvery    = 20 * time.Second
	// maxRecordBytes is the limit for the stored text; the API accepts 256 KiB of annotations. A text longer than
	// maxPlainBytes is compressed.
	maxRecordBytes = 200 << 10
	maxPlainBytes  = 16 << 10
	// maxUnpackedBytes is the limit for the text after decompression.
	maxUnpackedBytes = 16 << 20
)

// NewRecords returns the records of a Prober. They are empty until Start.
func NewRecords(c *monotonic.Clock, l *Leases, b *Prober) *Records {
	return &Records{clock: c, leases: l, prober: b, hosts: map[string]hostRecord{}}
}

// NeedLeaderElection is false: standbys keep records too.
func (r *Records) NeedLeaderElection() bool { return false }

// Start loads the records, and then saves them until the context ends.
func (r *Records) Start(ctx context.Context) error {
	loaded := r.load(ctx)
	tick := r.clock.NewTicker(compareEvery)
	defer tick.Stop()
	saved := -evidence.Instant(saveEvery) // even an empty record shows that a manager has run here
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
		if loaded = loaded || r.load(ctx); !loaded {
			continue
		}
		now := r.clock.Instant()
		news := r.update()
		if !news && now.Sub(saved) < saveEvery {
			continue
		}
		saved = now
		if err := r.save(ctx); err != nil && ctx.Err() == nil {
			r.Log.Error(err, "Cannot save the record of reachable hosts; the next process on this host starts without it")
		}
	}
}

// load reports whether the API server has answered. A damaged record counts as none.
func (r *Records) load(ctx context.Context) bool {
	const unread = "Cannot read the record of reachable hosts; the silence of a host counts only after it has answered this process"
	stored, err := r.Load(ctx)
	if err != nil {
		r.Log.Error(err, unread)
		return false
	}
	hosts := map[string]hostRecord{}
	if stored.Text != "" {
		if hosts, err = unpack(stored.Text); err != nil {
			r.Log.Error(err, unread)
			hosts = map[string]hostRecord{}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hosts = hosts
	r.loaded, r.firstStored = true, stored.Since
	return true
}

func (r *Records) save(ctx context.Context) error {
	r.mu.Lock()
	text, err := pack(r.hosts)
	if len(text) > maxRecordBytes {
		text, err = pack(withoutCertificates(r.hosts))
	}
	r.mu.Unlock()
	if err != nil {
		return err
	}
	if len(text) > maxRecordBytes {
		return fmt.Errorf("the record has %d bytes, the limit is %d", len(text), maxRecordBytes)
	}
	return r.Save(ctx, text)
}

// withoutCertificates makes room in the records of a very large cluster.
func withoutCertificates(hosts map[string]hostRecord) map[string]hostRecord {
	less := make(map[string]hostRecord, len(hosts))
	for host, one := range hosts {
		one.Certificates = nil
		less[host] = one
	}
	return less
}

// pack writes the records as JSON. If that is longer than maxPlainBytes, it is compressed by gzip and encoded as
// base64.
func pack(hosts map[string]hostRecord) (string, error) {
	text, err := json.Marshal(hosts)
	if err != nil || len(text) <= maxPlainBytes {
		return string(text), err
	}
	var packed bytes.Buffer
	to := gzip.NewWriter(&packed)
	if _, err := to.Write(text); err != nil {
		return "", err
	}
	if err := to.Close(); err != nil {
		return "", err
	}
	return base64.StdEncoding.EncodeToString(packed.Bytes()), nil
}

func unpack(text string) (hosts map[string]hostRecord, err error) {
	if text[0] == '{' {
		return hosts, json.Unmarshal([]byte(text), &hosts)
	}
	from, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(text)))
	if err != nil {
		return nil, err
	}
	return hosts, json.NewDecoder(io.LimitReader(from, maxUnpackedBytes)).Decode(&hosts)
}

// update renews the record of every host whose kubelet has reported since, and reports whether any record has changed.
func (r *Records) update() (news bool) {
	now, boot := r.prober.contacts(), r.leases.BootOf(r.prober.OwnHost)
	r.mu.Lock()
	defer r.mu.Unlock()
	for host, c := range now {
		renewed, before := r.leases.RenewedAt(host), r.hosts[host]
		if renewed.IsZero() || len(c.pods) == 0 {
			continue // nothing is decided about a host without a guarded pod; its pods may not be listed yet
		}
		seen := evidence.Snapshot{Lease: r.leases.Lease(host, true, false), Port: c.port}
		reachable := func(c evidence.ProbeHistory, was bool) bool {
			c.Recorded = was && stillValid(before, renewed)
			return seen.WasReachable(c)
		}
		one := hostRecord{Renewed: renewed, Boot: boot, Port: reachable(c.port.ProbeHistory, before.Port), Pods: map[string]int{}}
		one.Certificates = c.certificates
		if len(c.certificates) == 0 && stillValid(before, renewed) {
			one.Certificates = before.Certificates
		}
		if !seen.Lease.Moved && stillValid(before, renewed) {
			maps.Copy(one.Pods, before.Pods) // the pods may not be listed yet
			one.Boot = cmp.Or(before.Boot, boot)
		}
		for uid, p := range c.pods {
			bits := 0
			if reachable(p.passed, before.Pods[uid]&podPassed != 0) || seen.FailureCounts(p.passed, p.signs) {
				bits |= podPassed
			}
			if reachable(p.replied, before.Pods[uid]&podReplied != 0) {
				bits |= podReplied
			}
			if bits != 0 {
				one.Pods[uid] = bits
			}
		}
		if !seen.Lease.Moved && !stillValid(before, renewed) && !one.Port && len(one.Pods) == 0 {
			continue // a record would say that a manager here has seen the host report
		}
		news = news || before.Port != one.Port || !maps.Equal(before.Pods, one.Pods) || !slices.Equal(before.Certificates, one.Certificates)
		r.hosts[host] = one
	}
	for host, one := range r.hosts {
		c, there := now[host]
		renewed := r.leases.RenewedAt(host)
		if len(now) > 0 && (!there || len(c.pods) == 0 && !renewed.IsZero() && !stillValid(one, renewed)) {
			delete(r.hosts, host)
			news = true
		}
	}
	return news
}

// validRecord returns the record of a host. The second result is false once the kubelet has reported for longer than
// evidence.AnswerValidFor since the record was written.
func (r *Records) validRecord(host string) (hostRecord, bool) {
	if r == nil {
		return hostRecord{}, false
	}
	r.mu.Lock()
	one, known := r.hosts[host]
	r.mu.Unlock()
	return one, known && stillValid(one, r.leases.RenewedAt(host))
}

// stillValid reports whether a record is valid for a host whose kubelet last renewed its lease at the given time.
func stillValid(one hostRecord, renewed time.Time) bool {
	since := renewed.Sub(one.Renewed)
	return since >= 0 && since <= evidence.AnswerValidFor
}

// RebootedSinceHeard reports whether the manager's own host has rebooted since a manager on it last saw the host renew
// its lease.
func (r *Records) RebootedSinceHeard(host string) bool {
	one, known := r.validRecord(host)
	if !known || one.Boot == "" {
		return false
	}
	now := r.leases.BootOf(r.prober.OwnHost)
	return now != "" && now != one.Boot
}

func (r *Records) port(host string) bool {
	one, known := r.validRecord(host)
	return known && one.Port
}

func (r *Records) certificates(host string) []string {
	if one, known := r.validRecord(host); known {
		return one.Certificates
	}
	return nil
}

func (r *Records) pod(host, uid string) (passed, replied bool) {
	one, known := r.validRecord(host)
	return known && one.Pods[uid]&podPassed != 0, known && one.Pods[uid]&podReplied != 0
}

// contacts is the probe history of one host.
type contacts struct {
	port         evidence.Port
	certificates []string
	pods         map[string]podContacts
}

type podContacts struct {
	passed, replied evidence.ProbeHistory
	signs           evidence.FailureSigns
}

// contacts returns the probe histories of all hosts whose ports are probed.
func (b *Prober) contacts() map[string]contacts {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := map[string]contacts{}
	for host, p := range b.ports {
		out[host] = contacts{port: p.heard.Seen, certificates: p.certificates.own, pods: map[string]podContacts{}}
	}
	for uid, p := range b.pods {
		if c, known := out[p.target.Host]; known {
			c.pods[uid] = podContacts{p.passed, p.replied, p.signs}
		}
	}
	return out
}

// RebootedSinceHeard is [Records.RebootedSinceHeard] of the prober's records.
func (b *Prober) RebootedSinceHeard(host string) bool { return b.Records.RebootedSinceHeard(host) }

// CameLate reports whether no manager on this one's node has recorded the host's last renewals of its lease. It is false in doubt.
func (b *Prober) CameLate(host string) bool {
	r := b.Records
	if r == nil || b.LeaseOf(host).Moved {
		return false
	}
	renewed := r.leases.RenewedAt(host)
	_, recorded := r.validRecord(host)
	r.mu.Lock()
	defer r.mu.Unlock()
	missedThem := !renewed.IsZero() && (r.firstStored.After(renewed) || !recorded)
	return r.loaded && (r.firstStored.IsZero() || missedThem)
}
