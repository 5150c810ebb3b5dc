// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// report is what Holdfast reads of a CSIAddonsNode.
type report struct {
	Spec struct {
		Driver struct {
			Name   string `json:"name"`
			NodeID string `json:"nodeID"`
		} `json:"driver"`
	} `json:"spec"`
	Status struct {
		Classes []struct {
			Name    string `json:"networkFenceClassName"`
			Details []struct {
				ID    string   `json:"id"`
				CIDRs []string `json:"cidrs"`
			} `json:"ClientDetails"`
		} `json:"networkFenceClientStatus"`
	} `json:"status"`
}

// annotationSidecarStart on a CSIAddonsNode changes whenever its sidecar starts.
const annotationSidecarStart = "sidecar.csiaddons.openshift.io/lastUpdatedAt"

// recordsByHost returns the single addresses that the hosts' plugins report, and where the drivers' controllers run. The address
// that a controller reports does not count, because it is that of a pod, which another pod may get.
func recordsByHost(reports []unstructured.Unstructured, liftOf func(class string) Lift) map[string]Record {
	out := map[string]Record{}
	for _, o := range reports {
		var r report
		if runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &r) != nil {
			continue
		}
		host, driver := r.Spec.Driver.NodeID, foreign.ID(r.Spec.Driver.Name, foreign.MaxID)
		record := out[host]
		if slices.ContainsFunc(o.GetOwnerReferences(), func(owner metav1.OwnerReference) bool { return owner.Kind != "DaemonSet" }) {
			record.Controllers = append(record.Controllers, driver)
		} else {
			for _, c := range r.clients() {
				c.Driver, c.Lift, c.Sidecar = driver, liftOf(c.Class), foreign.ID(o.GetAnnotations()[annotationSidecarStart], foreign.MaxID)
				record.Clients = append(record.Clients, c)
			}
		}
		out[host] = record
	}
	return out
}

func (r report) clients() (all []Client) {
	for _, class := range r.Status.Classes {
		for _, details := range class.Details {
			for _, cidr := range details.CIDRs {
				if p, err := netip.ParsePrefix(cidr); err == nil && p.IsSingleIP() && p.Addr().IsGlobalUnicast() && class.Name != "" {
					all = append(all, Client{Class: class.Name, Cluster: foreign.ID(details.ID, foreign.MaxID), Address: p.Addr().Unmap().String()})
				}
			}
		}
	}
	return all
}
