// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// The simulation has no hypervisors, so TestForecastComesTrue cannot check this.
func TestDetachOfDarkHost(t *testing.T) {
	for driver, want := range map[string]string{
		"ebs.csi.aws.com":          "method volumes may never detach a volume from a dead machine",
		"csi.trident.netapp.io":    "after its volumes are detached",
		"csi.vsphere.vmware.com":   "method volumes needs the node's hypervisor to detach a volume",
		"cinder.csi.openstack.org": "method volumes needs the node's hypervisor to detach a volume",
	} {
		pod := Pod{App: "shop/db", Name: "db-0", Volumes: []evidence.Volume{{Claim: "data", Driver: driver, Handle: "1"}}}
		h := Host{Name: "node-1", Nodes: 3, Budget: plan.Budget{Max: 1}, Pods: []Pod{pod},
			Policy: verdict.Policy{BlindPercent: 50, BlindAPISilent: time.Second,
				Settings: verdict.Settings{ConfirmAfter: 15 * time.Second, MinimumProof: evidence.StrengthDetached}},
			Methods:     []Method{{Name: "volumes", Detaches: []string{driver}}},
			Attachments: []evidence.Attachment{{Name: "a", App: pod.App, Driver: driver, Handle: "1", Attached: true, OneHost: true, DriverFinalizer: true}}}
		if r := h.Worst(pod); r.Outcome != Moves {
			t.Errorf("%s, while the hypervisor lives: %s", driver, r.Message)
		}
		if r := h.IfDark(pod); !strings.Contains(r.Message, want) {
			t.Errorf("%s: got %q, want %q", driver, r.Message, want)
		}
	}
}
