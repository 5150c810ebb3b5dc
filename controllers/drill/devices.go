// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

const (
	// strayMaxAge is how old the reading of another host's device may be, and maxStrayReads how many are read at a time.
	strayMaxAge   = time.Minute
	maxStrayReads = 16
)

// gatherMethods reads the devices of the journal's methods. Until the journal has any, they are the profile's.
func (r *Reconciler) gatherMethods(ctx context.Context, s *state) error {
	journal := s.profile.Status.Drill
	methods := journal.Methods
	if len(methods) == 0 {
		methods = firstMethods(journal, r.Devices.ForDrill(ctx, s.profile, s.node, s.host))
	}
	for _, m := range methods {
		key, dev := methodKey(m.NodeName, m.Method), r.deviceOf(ctx, s, m)
		one := drill.Method{Host: m.NodeName, Name: m.Method, TurnedOff: m.TurnedOff, Result: drill.Result(m.Result), Message: m.Message,
			Verified: power.IsVerified(s.profile, s.host, m.Method, m.Device), CallTime: memory.SessionPause + dev.Timeout + dev.Settle,
			Off: r.lastCall(s, drill.SwitchOff, key), On: r.lastCall(s, drill.SwitchOn, key)}
		if (m.Result == "" || m.TurnedOff) && (s.drill.Step != drill.Draining || s.drill.Left == "") {
			one.Reading = r.Devices.ReadForDrill(ctx, dev, 0)
		}
		if one.On.Given {
			s.drill.SwitchedOnFor = s.facts.For(commandedOn, r.Clock.Instant())
		}
		s.drill.Methods = append(s.drill.Methods, one)
	}
	if s.drill.NeedsStrays() {
		return r.gatherStrays(ctx, s)
	}
	return nil
}

// firstMethods returns the methods of a journal that has none. In a later step, that is the journal of a release which
// tested all methods as one.
func firstMethods(journal *v1alpha1.Drill, devices []power.Device) (out []v1alpha1.DrillMethod) {
	for _, dev := range devices {
		m := v1alpha1.DrillMethod{NodeName: journal.NodeName, Method: dev.Method, Device: dev.Address()}
		switch journal.Step {
		case v1alpha1.DrillTesting: // the devices may have been commanded on already
			m.TurnedOff, m.Result, m.Message = true, string(drill.Untested), "the test was interrupted"
		case v1alpha1.DrillAwaitingReturn:
			m.TurnedOff, m.Result = true, string(drill.Works)
		}
		out = append(out, m)
	}
	return out
}

// deviceOf returns the device that the journal names: the profile's, or else the one that this process remembers.
func (r *Reconciler) deviceOf(ctx context.Context, s *state, m v1alpha1.DrillMethod) power.Device {
	node, host := s.node, s.host
	if m.NodeName != host.Node {
		node = &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: m.NodeName}}
		_ = r.Client.Get(ctx, client.ObjectKeyFromObject(node), node) // its name is enough for a host that the profile lists
		host = power.HostOf(node)
	}
	key, found := methodKey(m.NodeName, m.Method), power.Device{Method: m.Method, Err: errors.New("the profile does not have this device any more")}
	for _, dev := range r.Devices.ForDrill(ctx, s.profile, node, host) {
		if dev.Method == m.Method && (dev.Err != nil || dev.Address() == m.Device) {
			found = dev
		}
	}
	if known, has := s.devices[key]; !has || found.Err == nil || known.Err != nil {
		s.devices[key] = found
	}
	return s.devices[key]
}

// gatherStrays finds the devices of other hosts that have turned off, although those hosts run.
func (r *Reconciler) gatherStrays(ctx context.Context, s *state) error {
	var nodes corev1.NodeList
	if err := r.Client.List(ctx, &nodes); err != nil {
		return err
	}
	var mu sync.Mutex
	var reading errgroup.Group
	reading.SetLimit(maxStrayReads)
	selects := fenceprofile.Selector(s.profile)
	for i := range nodes.Items {
		n := &nodes.Items[i]
		if n.Name == s.host.Node || !nodefacts.Ready(n) || !selects(n) {
			continue
		}
		reading.Go(func() error {
			for _, dev := range r.Devices.ForDrill(ctx, s.profile, n, power.HostOf(n)) {
				if got := r.Devices.ReadForDrill(ctx, dev, strayMaxAge); got.State != evidence.PowerOff || got.NamesHost || !got.WasOn {
					continue
				}
				lease, err := r.Leases.ReadLive(ctx, r.Live, n.Name)
				if err != nil || !lease.Moved || (verdict.Policy{}).LeaseLate(lease) {
					return err
				}
				mu.Lock()
				s.drill.Strays, s.devices[methodKey(n.Name, dev.Method)] = append(s.drill.Strays, drill.Method{Host: n.Name, Name: dev.Method}), dev
				mu.Unlock()
			}
			return nil
		})
	}
	return reading.Wait()
}
