// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

const (
	// listedAfter is how long after its Node was created a machine may still be missing in some answers of its provider.
	listedAfter = 10 * time.Minute
	// maxNeighbours is how many other machines are asked for when one is not found.
	maxNeighbours = 3
)

// judgeNotFound returns a reading of Gone for a machine that its provider does not list, or else notFound with the reason
// why that proves nothing. Wrong credentials and a provider in trouble also answer "not found". So the machine must have
// read On in this boot, and the account in which it did must still show another Node's machine.
func (d *Devices) judgeNotFound(ctx context.Context, dev Device, notFound error) (fencing.Reading, error) {
	unread := fencing.Reading{Power: fencing.PowerUnreadable}
	if !dev.onPlatform || !dev.driver.Describe().ForgetsOnlyGone {
		return unread, notFound
	}
	d.mu.Lock()
	account := d.record(dev).accountInBoot(dev)
	d.mu.Unlock()
	var why string
	switch {
	case account == "":
		why = "it has not read On in this boot of the node"
	case d.Clock.Now().Sub(dev.nodeCreated) < listedAfter:
		why = "its Node is less than ten minutes old"
	case !d.seesNeighbour(ctx, dev, account):
		why = "no other Node's machine reads On in account " + account
	default:
		return fencing.Reading{Power: fencing.PowerGone, Identity: dev.SystemUUID, Detail: "account " + account + " no longer lists the machine, and lists others"}, nil
	}
	return unread, fmt.Errorf("%w. The machine does not count as gone, because %s", notFound, why)
}

// seesNeighbour reports whether another Node's machine reads On in the account, with the device's address and credentials.
func (d *Devices) seesNeighbour(ctx context.Context, dev Device, account string) bool {
	asked := 0
	for _, h := range slices.Concat(dev.checked.Readiness, dev.checked.OtherMethods) {
		if h.Account != account || h.Power != fencing.PowerOn.String() || h.NodeName == dev.target.Node {
			continue
		}
		if d.readsOnIn(ctx, dev, h, account) {
			return true
		}
		if asked++; asked == maxNeighbours {
			break
		}
	}
	return false
}

func (d *Devices) readsOnIn(ctx context.Context, dev Device, neighbour v1alpha1.HostReadiness, account string) bool {
	var node corev1.Node
	if err := d.Cache.Get(ctx, client.ObjectKey{Name: neighbour.NodeName}, &node); err != nil {
		return false
	}
	t := dev.target
	t.Node, t.ProviderID, t.Identity = node.Name, node.Spec.ProviderID, observation.SystemUUID(&node)
	r, err := dev.driver.Observe(ctx, t)
	return err == nil && r.Power == fencing.PowerOn && r.Account == account
}
