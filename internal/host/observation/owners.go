// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"cmp"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file finds out who has an address of a host, by the kubelets' certificates and by what the API lists. The manager's
// probes and those of the agents both add to it.

// PodAt is a pod that has an address of its own, and has not ended.
type PodAt struct{ Name, Node string }

// certificates are those that were seen at the addresses of one host, as digests.
type certificates struct {
	// own are those that the host has shown while its kubelet reported, the newest last.
	own []string
	// latest has the last one at each address.
	latest map[string]sighting
}

// sighting is a certificate, with the first and the last probe of an unbroken run that has found it.
type sighting struct {
	certificate string
	first, last evidence.Instant
}

// maxOwnCertificates bounds the certificates that are kept of a host.
const maxOwnCertificates = 4

// observe notes a certificate at an address. It is the host's own once the kubelet has reported between two sightings of it.
func (c *certificates) observe(address, certificate string, asked evidence.Instant, lease evidence.Lease) (confirmed bool) {
	seen := c.latest[address]
	if seen.certificate != certificate {
		seen = sighting{certificate: certificate, first: asked}
	}
	seen.last = max(seen.last, asked)
	if c.latest == nil {
		c.latest = map[string]sighting{}
	}
	c.latest[address] = seen
	return lease.RenewedAfter(seen.first)
}

func (c *certificates) addOwn(certificate string) {
	if !slices.Contains(c.own, certificate) {
		c.own = append(slices.Clip(c.own[max(0, len(c.own)+1-maxOwnCertificates):]), certificate)
	}
}

// LeaseOf returns what is known of the Lease of a host's kubelet.
func (b *Prober) LeaseOf(host string) evidence.Lease {
	if b.Leases == nil {
		return evidence.Lease{}
	}
	return b.Leases.Lease(host, true, false)
}

// reports tells whether a host's kubelet is seen to renew its Lease on time.
func (b *Prober) reports(host string) bool {
	lease := b.LeaseOf(host)
	return lease.Moved && !verdict.Policy{}.LeaseLate(lease)
}

// OwnerOf notes the certificate that a probe has found at an address of a host, and says who has that address. Without a
// certificate it goes by the one that another probe has just found there.
func (b *Prober) OwnerOf(host, address, certificate string, asked evidence.Instant) memory.Owner {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, known := b.ports[host]
	if !known || !slices.Contains(p.kubelet.Addresses, address) {
		return memory.Owner{}
	}
	if certificate == "" {
		if seen := p.certificates.latest[address]; asked.Sub(seen.last) <= evidence.PeerAnswerMaxAge {
			certificate = seen.certificate
		}
	} else if p.certificates.observe(address, certificate, asked, b.LeaseOf(host)) && b.sharerOf(host, address) == "" {
		b.adopt(host, certificate)
	}
	if certificate == "" {
		return memory.Owner{Heir: b.listedBy(host, address)}
	}
	own := p.certificates.own
	if len(own) == 0 {
		own = b.Records.certificates(host)
	}
	if len(own) == 0 || slices.Contains(own, certificate) { // clones of one image may all have the same
		return memory.Owner{}
	}
	heir := cmp.Or(b.shownBy(host, certificate), b.listedBy(host, address))
	return memory.Owner{Heir: heir, Stranger: heir == ""}
}

// adopt takes a certificate for the host's own, unless another node shows it: a host may report before its address is back from
// its heir. It also forgets one that was taken before that heir was known. The caller holds the lock.
func (b *Prober) adopt(host, certificate string) {
	known := &b.ports[host].certificates
	if slices.Equal(known.own, []string{certificate}) {
		return
	}
	isAnothers := func(one string) bool { return b.shownBy(host, one) != "" }
	if !isAnothers(certificate) {
		known.own = slices.DeleteFunc(slices.Clone(known.own), isAnothers)
		known.addOwn(certificate)
	}
}

// shownBy names another node that reports, and at whose own address the certificate was last seen. The caller holds the lock.
func (b *Prober) shownBy(host, certificate string) string {
	for name, p := range b.ports {
		for _, seen := range p.certificates.latest {
			if seen.certificate == certificate && name != host && b.reports(name) {
				return "node " + name
			}
		}
	}
	return ""
}

// listedBy names another node that reports and lists the address, or a pod on such a node. The caller holds the lock.
func (b *Prober) listedBy(host, address string) string {
	if other := b.sharerOf(host, address); other != "" {
		return "node " + other
	}
	if b.PodsAt == nil {
		return ""
	}
	for _, pod := range b.PodsAt(b.ctx, address) {
		if pod.Node != host && b.reports(pod.Node) {
			return "pod " + pod.Name
		}
	}
	return ""
}

func (b *Prober) sharerOf(host, address string) string {
	for _, other := range b.listers[address] {
		if other != host && b.reports(other) {
			return other
		}
	}
	return ""
}

// SharedAddress says why no answer at the addresses of a host that reports can be known to be its own: other nodes list them
// all, or answer there. It is empty if the host has an address to itself.
func (b *Prober) SharedAddress(host string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, known := b.ports[host]
	if !known || !b.reports(host) {
		return ""
	}
	other := func(address string) string {
		if sharer := b.sharerOf(host, address); sharer != "" {
			return "node " + sharer
		}
		own, shown := p.certificates.own, p.certificates.latest[address].certificate
		if len(own) == 0 || slices.Contains(own, shown) {
			return ""
		}
		return b.shownBy(host, shown)
	}
	addresses := p.kubelet.Addresses
	if slices.ContainsFunc(addresses, func(address string) bool { return other(address) == "" }) {
		return ""
	}
	return "node " + host + " shares its address " + addresses[0] + " with " + other(addresses[0])
}
