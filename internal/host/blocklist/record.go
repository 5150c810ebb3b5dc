// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// Record is the value of v1alpha1.AnnotationStorageClients.
type Record struct {
	BootID string `json:"bootID"`
	// Since is when the first record of this boot was made.
	Since   metav1.Time `json:"since"`
	Clients []Client    `json:"clients"`
	// Controllers names the CSI drivers that have a controller pod on the host, whose sidecar may lead.
	Controllers []string `json:"controllers,omitempty"`
	// LiftedBy names a NetworkFence that asks to lift one of the host's addresses. Only the forecast reads it.
	LiftedBy string `json:"liftedBy,omitempty"`
}

// Client is an address at which the storage of a NetworkFenceClass sees a host.
type Client struct {
	Class   string `json:"class"`
	Address string `json:"address"`
	// Driver is the CSI driver of the class, and Cluster the fsid of its Ceph cluster.
	Driver  string `json:"driver,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	// Lift says whether a ban of the class can be set and lifted.
	Lift Lift `json:"lift,omitempty"`
	// Sidecar is when the host's sidecar had last started, by the host's own clock. An inherited address keeps the value of the
	// earlier boot.
	Sidecar string `json:"sidecar,omitempty"`
	// Inherited is true while csi-addons may still be reporting the address of an earlier boot.
	Inherited bool `json:"inherited,omitempty"`
}

// RecordOf returns a Node's record. It is empty if the Node has none that can be read.
func RecordOf(n *corev1.Node) Record {
	var r Record
	if json.Unmarshal([]byte(n.Annotations[v1alpha1.AnnotationStorageClients]), &r) != nil {
		return Record{}
	}
	return r
}

// OtherUser returns the name of another Node that has an address, as its own or in its record of any boot.
func OtherUser(address, host string, nodes []corev1.Node) string {
	quoted := strconv.Quote(address) // cheaper than decoding the record of every Node
	for i := range nodes {
		if n := &nodes[i]; n.Name != host && (hasAddress(n, address) || strings.Contains(n.Annotations[v1alpha1.AnnotationStorageClients], quoted)) {
			return n.Name
		}
	}
	return ""
}

// refreshedWithin is the time within which csi-addons asks every plugin for its address again: an hour, and a margin.
const refreshedWithin = 65 * time.Minute

// nextRecord returns the record for what csi-addons reports about a healthy host. A report outlasts a reboot and has no
// date. So an address of the boot before counts only if the Node has it too, or once csi-addons must have asked again. It asks
// when the sidecar starts, but keeps the old report if that fails. So the start counts only if the host's kernel uses the address.
func nextRecord(n *corev1.Node, reported Record, mappings []wire.Mapping, now time.Time) Record {
	old := RecordOf(n)
	next := Record{BootID: observation.BootID(n), Since: old.Since, Controllers: slices.Compact(slices.Sorted(slices.Values(reported.Controllers)))}
	if old.BootID != next.BootID {
		next.Since = metav1.NewTime(now)
	}
	for _, c := range reported.Clients {
		i := slices.IndexFunc(old.Clients, func(o Client) bool { return o.Address == c.Address && (o.Inherited || old.BootID != next.BootID) })
		if i >= 0 && !hasAddress(n, c.Address) && now.Sub(next.Since.Time) < refreshedWithin {
			before := old.Clients[i].Sidecar
			restarted := before != "" && before != c.Sidecar
			if !restarted || !slices.ContainsFunc(mappings, func(m wire.Mapping) bool { return m.Address == c.Address }) {
				c.Inherited, c.Sidecar = true, before
			}
		}
		next.Clients = append(next.Clients, c)
	}
	next.Clients = withOtherAddresses(n, next, old, mappings)
	slices.SortFunc(next.Clients, func(a, b Client) int { return strings.Compare(a.Class+" "+a.Address, b.Class+" "+b.Address) })
	next.Clients = slices.Compact(next.Clients)
	return next
}

// withOtherAddresses returns the clients of a record, and those at the host's other addresses. Each Ceph client takes the address
// at which its first monitor sees it, so the kernel's may differ from the plugin's, and the plugin's may change. An address
// counts if a mount uses it, and the Node or an earlier report of this boot names it.
func withOtherAddresses(n *corev1.Node, next, old Record, mappings []wire.Mapping) []Client {
	all := slices.Clone(next.Clients)
	for _, c := range next.Clients {
		for _, m := range mappings {
			same := func(o Client) bool { return o.Class == c.Class && o.Address == m.Address }
			reportedBefore := old.BootID == next.BootID && slices.ContainsFunc(old.Clients, func(o Client) bool { return same(o) && !o.Inherited })
			if m.Cluster == c.Cluster && !slices.ContainsFunc(all, same) && (reportedBefore || hasAddress(n, m.Address)) {
				other := c
				other.Address, other.Inherited = m.Address, false
				all = append(all, other)
			}
		}
	}
	return all
}

// withResults returns the record with the latest results of the classes' tests.
func (r Record) withResults(of func(class string) Lift) Record {
	r.Clients = slices.Clone(r.Clients)
	for i := range r.Clients {
		r.Clients[i].Lift = cmp.Or(of(r.Clients[i].Class), r.Clients[i].Lift)
	}
	return r
}
