// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// haManager plays Proxmox's HA manager with the driver before it. A stop is only queued. The cluster's daemon makes it the VM's wanted state
// at its next round, and the host's daemon starts or stops the VM at its own. A start sets the wanted state at once.
type haManager struct {
	*world.World
	wantsOff, stopQueued bool
	stop                 func()
}

func startHAManager(w *world.World, clusterRound, hostRound time.Duration) {
	ha := &haManager{World: w}
	w.Devices[0].OnCommand = ha.command
	ha.repeat(clusterRound, func() { ha.wantsOff, ha.stopQueued = ha.wantsOff || ha.stopQueued, false })
	ha.repeat(hostRound, func() {
		switch {
		case !ha.wantsOff && !w.Host.Powered:
			w.Reboot()
		case ha.wantsOff && w.Host.Powered:
			ha.stop()
		}
	})
}

func (ha *haManager) command(_ *world.World, effect func()) evidence.AttemptState {
	if back := ha.OpenIncident().Status.PowerBack; back != nil && back.State == v1alpha1.PowerBackIntended {
		ha.wantsOff = false
	} else if ha.Host.Powered { // as TestStopUnderHA shows of the driver
		ha.stopQueued, ha.stop = true, effect
	}
	return evidence.AttemptAccepted
}

func (ha *haManager) repeat(first time.Duration, round func()) {
	ha.Schedule(first, func() { round(); ha.repeat(10*time.Second, round) })
}

// TestNoVMStaysOffUnderHA plays three faults with 30 timings of the HA manager and of the boot.
func TestNoVMStaysOffUnderHA(t *testing.T) {
	t.Parallel()
	faults := map[string]func(twice){
		"the hypervisor dies": func(s twice) { s.play("host goes dark", 2*time.Minute); s.Host.Dark = false },
		"the VM is killed":    func(s twice) { s.play("host loses power", 0) },
		"the VM reboots":      func(s twice) { s.play("host reboots", 0) },
	}
	for name, fault := range faults {
		inBubble(t, name, func(t *testing.T) {
			fenced := 0
			for timing := range time.Duration(30) {
				s := twice{t, newRun(reconcilers.Start(t.Context()), "b1").Story}
				s.Host.BootTime = (20 + timing/10*5) * time.Second
				s.play("app db-0; unguarded app files-0; unguarded apps have local volumes; device pve; 2 witnesses watch", world.WarmUp)
				fault(s)
				startHAManager(s.World, (1+timing%10)*time.Second, (1+timing*3%10)*time.Second+time.Second/2)
				if _, commanded := s.play("others renew", 4*time.Minute)[plan.SwitchOff]; commanded {
					fenced++
				}
				if !s.Host.Powered || !s.Serves("shop/db-0") || !s.Serves("shop/files-0") || len(s.Violations) > 0 {
					t.Errorf("timing %d: the VM has power: %t, step %s, violations %v", timing, s.Host.Powered, s.CurrentStep(), s.Violations)
				}
			}
			if fenced < 15 {
				t.Errorf("only %d of the timings have an Off command", fenced)
			}
		})
	}
}
