// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"maps"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// slowAttacher is the delay from which a higher rate is worth a change of the driver.
const slowAttacher = 20 * time.Second

// planAttacherRates only prints its steps, because the driver's installer manages the attacher.
func (p *planner) planAttacherRates() {
	var attached storagev1.VolumeAttachmentList
	p.read("VolumeAttachment", p.from.List(p.ctx, &attached))
	for _, driver := range p.drivers {
		node, volumes := fullestNode(attached.Items, driver)
		if !forecast.AttacherHasQueue(volumes) {
			continue
		}
		queue := forecast.AttacherQueue(driver, volumes, leaders.AttacherRate(p.ctx, p.from, p.attacherLeases(driver)))
		if queue.Takes >= slowAttacher {
			p.step(fmt.Sprintf("Node %s has %d volumes of driver %s, and the driver's attacher needs up to %s to move them. "+
				"Give its container csi-attacher the flags %s=100 and --kube-api-burst=200, in the driver's chart or operator.",
				node, volumes, driver, queue.Takes, leaders.RateFlag))
		}
	}
}

// fullestNode returns the node with the most volumes of a driver.
func fullestNode(attached []storagev1.VolumeAttachment, driver string) (node string, volumes int) {
	counts := map[string]int{}
	for i := range attached {
		if spec := &attached[i].Spec; spec.Attacher == driver {
			counts[spec.NodeName]++
		}
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if counts[name] > volumes {
			node, volumes = name, counts[name]
		}
	}
	return node, volumes
}

func (p *planner) attacherLeases(driver string) (found []coordinationv1.Lease) {
	for i := range p.leases {
		if p.leases[i].GetName() == leaders.AttacherPrefix+leaders.Sanitized(driver) {
			found = append(found, typed[coordinationv1.Lease](p, &p.leases[i]))
		}
	}
	return found
}
