// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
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
	// Lift says whether a ban of the class can be lifted.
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

func hasAddress(n *corev1.Node, address string) bool {
	return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == address })
}

// refreshedWithin is the time within which csi-addons asks every plugin for its address again: an hour, and a margin.
const refreshedWithin = 65 * time.Minute

// nextRecord returns the record for what csi-addons reports about a healthy host. A report outlasts a reboot and has no
// date. So an address of the boot before counts only if the Node has it too, or once csi-addons must have asked again. It asks
// when the sidecar starts, but keeps the old report if that fails. So the start counts only if the host's kernel uses the address.
func nextRecord(n *corev1.Node, reported Record, mappings func() []wire.Mapping, now time.Time) Record {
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
			if !restarted || !slices.ContainsFunc(mappings(), func(m wire.Mapping) bool { return m.Address == c.Address }) {
				c.Inherited, c.Sidecar = true, before
			}
		}
		next.Clients = append(next.Clients, c)
	}
	slices.SortFunc(next.Clients, func(a, b Client) int { return strings.Compare(a.Class+" "+a.Address, b.Class+" "+b.Address) })
	next.Clients = slices.Compact(next.Clients)
	return next
}
