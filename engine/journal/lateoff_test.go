// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// TestOnlyALateOffIsInherited has a boot report at 20 s, and the last boot's command settle at 30 s.
func TestOnlyALateOffIsInherited(t *testing.T) {
	type past struct {
		Earlier
		status *v1alpha1.HostIncidentStatus
		now    Moment
	}
	const owed = "nothing else"
	for name, change := range map[string]func(*past){
		owed:                                    func(*past) {},
		"this boot has begun after the command": func(p *past) { p.BootSeen = at(40 * time.Second).Instant },
		"nobody has seen this boot begin":       func(p *past) { p.BootSeen = 0 },
		"the device has read On since":          func(p *past) { p.LastOn = at(35 * time.Second).Instant },
		"two minutes have passed":               func(p *past) { p.now = at(150 * time.Second) },
		"the command has ended its own boot":    func(p *past) { p.status.Proof = &v1alpha1.Proof{} },
		"the device has ignored the command":    func(p *past) { p.status.Attempts[0].State = v1alpha1.AttemptSuperseded },
		"the machine was off before":            func(p *past) { p.status.Attempts[0].PowerBefore = "Off" },
		"the command went to another device":    func(p *past) { p.status.Attempts[0].Device = "other" },
	} {
		j := journalWith(new(memory.Host))
		last := Incidents{{ObjectMeta: metav1.ObjectMeta{Name: "last"}, Spec: j.incident.Spec, Status: v1alpha1.HostIncidentStatus{PowerBack: &v1alpha1.PowerBack{},
			Attempts: []v1alpha1.Attempt{{Method: "pve", State: v1alpha1.AttemptSettled, PowerBefore: "On", SettledAt: at(30 * time.Second).stamp()}}}}}
		p := past{Earlier{last, at(20 * time.Second).Instant, at(25 * time.Second).Instant}, &last[0].Status, at(50 * time.Second)}
		change(&p)
		j.IntendOff(OffIntent{Action: plan.Action{Target: "pve"}, Before: evidence.PowerOff, Earlier: p.Earlier}, p.now)
		if (j.status.PowerBack != nil) != (name == owed) {
			t.Errorf("%s, and the debt is %+v", name, j.status.PowerBack)
		}
	}
}
