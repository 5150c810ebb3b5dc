// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// runBeside lets time pass while the manager also looks at another node, as it does for one with an incident.
func (p *process) runBeside(s *slowStory, other string, span time.Duration) {
	for end := p.Now + span; p.Now < end; {
		p.run(func() { p.hosts.Cached(p.ctx, other) })
		s.run(time.Second)
	}
}

// proveOff gives another node an incident with a proof.
func (p *process) proveOff(other string) {
	p.Store(&v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: other + "-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: other, BootID: "b1"},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved, Proof: &v1alpha1.Proof{Strength: v1alpha1.ProofPowerOff}}})
}

func TestFirstFailureDoesNotBlindToTheSecond(t *testing.T) {
	for name, c := range map[string]struct {
		later          time.Duration
		proven, fenced bool
	}{
		"the first node is proven off":           {20 * time.Second, true, true},
		"the first node has been away for long":  {5 * time.Minute, false, true},
		"half of the nodes fall silent together": {0, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			const first = "other-1"
			s, leader := atRest(t, "app db-0; device ipmi; cluster of 4 hosts", "host thaws")
			s.mustExecute("1 other hosts fall silent")
			if c.proven {
				leader.proveOff(first)
			}
			leader.runBeside(s, first, c.later)
			s.mustExecute("host hangs")
			leader.runBeside(s, first, time.Minute)
			if fenced := s.Host.Interruptions > 0; fenced != c.fenced || s.Serves("shop/db-0") != c.fenced {
				t.Errorf("%s: the second is fenced: %v, and its application serves: %v", name, fenced, s.Serves("shop/db-0"))
			}
		})
	}
}

func TestIncidentNamesTheThirdNodeThatIsOff(t *testing.T) {
	for _, proven := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			s, leader := atRest(t, "app db-0; device ipmi", "1 other hosts fall silent")
			if proven {
				leader.proveOff("other-1")
			}
			s.mustExecute("host hangs")
			s.run(time.Minute)
			status := s.OpenIncident().Status
			if !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionBlocked) || !strings.Contains(status.Next, "Switch other-1 on") {
				t.Errorf("with a proof for the other node (%v), the incident is not blocked, or says: %s", proven, status.Next)
			}
		})
	}
}
