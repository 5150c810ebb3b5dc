// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// TestDrillFindsSwappedDevices: both plugs were right, and verified or trusted by their address. Then the cables are swapped.
func TestDrillFindsSwappedDevices(t *testing.T) {
	for _, check := range []v1alpha1.IdentityCheck{"", v1alpha1.IdentityCheckAddressOnly} {
		s := newRack(t, [2]string{"pdu-a", "pdu-b"})
		s.edit(func(p *v1alpha1.FencingProfile) {
			for i := range 2 {
				p.Spec.Levels[0].Methods[0].IPMI.Hosts[i].IdentityCheck = check
			}
		})
		s.pass()
		s.reading("b") // as the check of readiness does
		s.powers["a"], s.powers["b"] = s.powers["b"], s.powers["a"]
		s.edit(func(p *v1alpha1.FencingProfile) { p.Annotations[v1alpha1.AnnotationDrill] = "a again" })
		before := len(s.world.Calls())
		s.runUntil(v1alpha1.DrillAwaitingReturn)
		s.run(lookEvery)
		s.boot("a")
		p := s.runUntil(v1alpha1.DrillFailed)
		s.expect(p, v1alpha1.DrillFailed, "of node b, which runs, has turned off with node a: the two may be swapped")
		if off := slices.ContainsFunc(s.world.Calls()[before:], func(c fake.Call) bool { return c.Operation == fake.Off }); off || s.powers["a"].Power() != fencing.PowerOn {
			t.Errorf("a device was commanded off: %v; host a is %s", off, s.powers["a"].Power())
		}
		for _, host := range []string{"a", "b"} {
			if got := s.reading(host); got.State != evidence.PowerUnread || !strings.Contains(got.UnreadReason, "drill node "+host) || len(p.Status.Verified) != 0 {
				t.Errorf("the device of host %s can still be used: %+v, verified %v", host, got, p.Status.Verified)
			}
		}
		s.powers["a"], s.powers["b"] = s.powers["b"], s.powers["a"]
		s.edit(func(p *v1alpha1.FencingProfile) { p.Annotations[v1alpha1.AnnotationDrill] = "a after the repair" })
		if p := s.pass(); s.reading("a").State != evidence.PowerOn || len(p.Status.Refuted) != 1 {
			t.Errorf("after the repair, the refuted devices are %v, want that of host b alone", p.Status.Refuted)
		}
	}
}

func TestDrillOfAHostThatStaysAwayVerifiesNothing(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.pass()
	s.edit(func(p *v1alpha1.FencingProfile) { p.Annotations[v1alpha1.AnnotationDrill] = "a again" })
	if p := s.runUntil(v1alpha1.DrillFailed); len(p.Status.Verified) != 0 || s.node("a").Spec.Unschedulable {
		t.Errorf("verified %v, cordoned %v", p.Status.Verified, s.node("a").Spec.Unschedulable)
	}
}

func trustedOutlet(address string) v1alpha1.DeviceMethod {
	return v1alpha1.DeviceMethod{Driver: "ipmi", CredentialsSecretRef: &v1alpha1.SecretReference{Name: "pdu"},
		Hosts: []v1alpha1.HostDevice{{NodeName: "a", Address: address, IdentityCheck: v1alpha1.IdentityCheckAddressOnly}}}
}

func TestDrillRefusesAnOutletThatIsOff(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.world.Add("unused", "", credentials).SetPower(fencing.PowerOff)
	s.edit(func(p *v1alpha1.FencingProfile) {
		p.Spec.Levels[0].Methods[0] = v1alpha1.FencingMethod{Name: "supplies", Devices: []v1alpha1.DeviceMethod{trustedOutlet("pdu-a"), trustedOutlet("unused")}}
	})
	s.expect(s.run(time.Minute), v1alpha1.DrillRefused, "only some devices of method supplies read On")
}

func TestDrillJudgesEachMethodAlone(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.world.Add("outlet", "", credentials) // it stays on when its host shuts down
	s.edit(func(p *v1alpha1.FencingProfile) {
		p.Spec.Levels = append(p.Spec.Levels, v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{{Name: "fallback", Device: new(trustedOutlet("outlet"))}}})
	})
	p := s.pass()
	s.expect(p, v1alpha1.DrillPassed, "method fallback reads On")
	if len(p.Status.Verified) != 1 || len(p.Status.Refuted) != 0 || s.commands("outlet") != 0 {
		t.Errorf("%d commands to the outlet, status %+v", s.commands("outlet"), p.Status)
	}
}

func TestDrillWaitsForADeviceThatCannotBeRead(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.run(3 * lookEvery)
	s.powers["a"].SetFault(fake.FaultUnreadable)
	s.run(5 * time.Minute)
	s.powers["a"].SetFault(fake.FaultNone)
	s.pass()
}

func TestDrillIsRefusedIfItsResultHasNoRoom(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.edit(func(p *v1alpha1.FencingProfile) { p.Annotations["note"] = strings.Repeat("x", 1500<<10) })
	s.expect(s.run(time.Minute), v1alpha1.DrillRefused, "split the profile")
}
