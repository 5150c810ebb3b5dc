// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// fullHost returns a host with a BMC as one of its apps sees it: its own pod comes first, and only that has volumes.
func fullHost(apps, own int) Host {
	h := Host{Name: "node-1", Nodes: 3, Budget: plan.Budget{Max: 1}, Methods: []Method{{Name: "bmc"}},
		Policy: verdict.Policy{BlindPercent: 50, BlindAPISilent: time.Second,
			Settings: verdict.Settings{ConfirmAfter: 15 * time.Second, MinimumProof: evidence.StrengthPowerOff}}}
	h.Policy.Apps = map[string]verdict.Settings{}
	for i := range apps {
		p := Pod{App: fmt.Sprint("shop/db-", i), Name: fmt.Sprint("pod-", i)}
		h.Policy.Apps[p.App] = h.Policy.Settings
		if i != own {
			h.Pods = append(h.Pods, p)
			continue
		}
		p.Volumes = []evidence.Volume{{Claim: "data", Driver: "csi.example.com", Handle: p.Name}}
		h.Pods = slices.Insert(h.Pods, 0, p)
	}
	return h
}

func TestAppsOfAHostSharePlans(t *testing.T) {
	const apps = 6
	shared, ofFirstApp := &Plans{}, 0
	for own := range apps {
		h := fullHost(apps, own)
		alone := []Result{h.Worst(h.Pods[0]), h.IfDark(h.Pods[0])}
		h.Plans = shared
		if got := []Result{h.Worst(h.Pods[0]), h.IfDark(h.Pods[0])}; !reflect.DeepEqual(got, alone) || got[0].Outcome != Moves {
			t.Errorf("app %d has the forecasts %+v, and without shared plans %+v", own, got, alone)
		}
		if own == 0 {
			ofFirstApp = len(shared.latest)
		}
	}
	if len(shared.latest) != ofFirstApp || ofFirstApp == 0 {
		t.Errorf("the first app has made %d plans, and all together %d", ofFirstApp, len(shared.latest))
	}
	h := fullHost(apps, 0)
	h.Plans, h.Budget.Max = shared, 0
	if r := h.After(Hang, h.Pods[0]); r.Outcome != StaysHeld {
		t.Errorf("without a budget, the forecast is still: %s", r.Message)
	}
}

func BenchmarkForecastOnFullHost(b *testing.B) {
	for name, plans := range map[string]*Plans{"alone": nil, "shared": {}} {
		b.Run(name, func(b *testing.B) {
			h := fullHost(60, 0)
			h.Plans = plans
			for b.Loop() {
				h.Worst(h.Pods[0])
				h.IfDark(h.Pods[0])
			}
		})
	}
}
