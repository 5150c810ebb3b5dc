// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Others are the NetworkFences that a new ban would collide with, because Ceph has one entry for an address: those that lift,
// and those that are a fence.
type Others []otherFence

type otherFence struct {
	name     string
	networks []netip.Prefix
	lifts    bool
}

// Others lists them.
func (f Fences) Others(ctx context.Context) (Others, error) {
	all, err := list(ctx, f.Live, "NetworkFenceList")
	return othersAmong(all), err
}

func othersAmong(all []unstructured.Unstructured) (others Others) {
	for i := range all {
		o := &all[i]
		other := otherFence{name: o.GetName(), networks: networksOf(o), lifts: field(o, "spec", "fenceState") == unfenced}
		if other.lifts && o.GetDeletionTimestamp() == nil || !other.lifts && o.GetLabels()[v1alpha1.LabelFence] != "" {
			others = append(others, other)
		}
	}
	return others
}

func networksOf(o *unstructured.Unstructured) (networks []netip.Prefix) {
	for _, cidr := range cidrsOf(o) {
		if p, err := netip.ParsePrefix(cidr); err == nil {
			networks = append(networks, p)
		}
	}
	return networks
}

// Of names one that lifts an address of a host, and reports whether one is that host's fence.
func (others Others) Of(n *corev1.Node, record Record) (liftedBy string, fenced bool) {
	if len(others) == 0 {
		return "", false
	}
	var addresses []netip.Addr // one that cannot be parsed is in no network
	for _, a := range n.Status.Addresses {
		address, _ := netip.ParseAddr(a.Address)
		addresses = append(addresses, address)
	}
	for _, c := range record.Clients {
		address, _ := netip.ParseAddr(c.Address)
		addresses = append(addresses, address)
	}
	for _, o := range others {
		switch {
		case !slices.ContainsFunc(o.networks, func(p netip.Prefix) bool { return slices.ContainsFunc(addresses, p.Contains) }):
		case o.lifts:
			liftedBy = o.name
		default:
			fenced = true
		}
	}
	return liftedBy, fenced
}
