// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// A drill tests the devices of a host without the risk of switching off another machine. The host is drained and shuts
// itself down. Only a device that turns off then is commanded.

const (
	// drillStepTimeout is how long pods may take to leave, the host to shut down, and again to come back.
	drillStepTimeout = 15 * time.Minute
	// silentWhenOff is how long the kubelet must have been silent before a device that reads Off is the host's. A kubelet
	// renews its lease every 10 s.
	silentWhenOff = 20 * time.Second
	// lateDevices is how long the other devices get to turn off or to answer, once one shows that the host is off.
	lateDevices = 2 * time.Minute
)

// DecideDrill returns the next step of a drill. It is a pure function.
func DecideDrill(d Drill) DrillPlan {
	p := &drillPlanner{Drill: d, out: DrillPlan{Step: d.Step, Methods: slices.Clone(d.Methods)}}
	switch d.Step {
	case "":
		if p.refused(beforeShutdown, beforeDrill, beforePowerTest) {
			p.out.Step = DrillRefused
		} else {
			p.goTo(DrillDraining, "pods leave the host")
		}
	case DrillDraining:
		p.drain()
	case DrillAwaitingShutdown:
		p.awaitShutdown()
	case DrillTesting:
		p.test()
	case DrillAwaitingReturn:
		p.awaitReturn()
	}
	return p.out
}

type drillPlanner struct {
	Drill
	out DrillPlan
}

func (p *drillPlanner) goTo(step DrillStep, message string) {
	p.out.Step, p.out.Message = step, message
}

func (p *drillPlanner) drain() {
	switch {
	case p.refused(beforeShutdown):
		p.out.Step = DrillRefused
	case p.StepFor > drillStepTimeout:
		p.goTo(DrillRefused, strings.TrimSuffix(fmt.Sprintf("the host was not drained within %s: %s", drillStepTimeout, cmp.Or(p.Undrainable, p.Left)), ": "))
	case p.Left != "":
		p.out.Action, p.out.Message = DrillEvict, cmp.Or(p.Undrainable, p.Left)
	case p.refused(beforePowerTest):
		p.out.Step = DrillRefused
	default:
		for i, m := range p.Methods {
			if !m.readsOn() {
				p.out.Methods[i].Result, p.out.Methods[i].Message = DrillUntested, m.describeReading()+" before the drill"
			}
		}
		p.goTo(DrillAwaitingShutdown, p.describeShutdown())
	}
}

func (p *drillPlanner) describeShutdown() string {
	switch {
	case !p.HasAgent && !p.Shutdown.Given:
		return fmt.Sprintf("shut the host down now, for example by: ssh %s sudo systemctl poweroff", p.Host)
	case p.Shutdown.Failure != "":
		return "the host's agent has not shut it down yet: " + p.Shutdown.Failure
	default:
		return "the host shuts down"
	}
}

func (d Drill) hostIsSilent() bool { return d.SilentFor >= silentWhenOff }

// NeedsStrays reports whether the plan needs to know the devices of other hosts.
func (d Drill) NeedsStrays() bool {
	return d.Step == DrillAwaitingShutdown && d.SilentFor >= lateDevices && slices.ContainsFunc(d.Methods, func(m DrillMethod) bool { return m.Result == "" && m.readsOn() })
}

// awaitShutdown ends the drill early only while the host is known not to shut down. Another leader may have asked for that.
func (p *drillPlanner) awaitShutdown() {
	p.out.Message = p.describeShutdown()
	switch {
	case p.OtherBoot:
		p.goTo(DrillFailed, "the host has booted again: it has to stay off until Holdfast switches it on")
	case p.hostIsSilent():
		p.judgeDevices()
	case p.Renews && p.StepFor > drillStepTimeout:
		p.goTo(DrillRefused, strings.TrimSuffix(fmt.Sprintf("the host was not shut down within %s: %s", drillStepTimeout, p.Shutdown.Failure), ": "))
	case p.Shutdown.Given && p.Shutdown.Failure == "":
	case p.refused(beforeShutdown):
		if p.Shutdown.Failure != "" {
			p.out.Step = DrillRefused
		}
	case p.HasAgent && p.StepFor <= drillStepTimeout && p.Left == "":
		p.out.Action = DrillShutDown
	}
}

// judgeDevices compares each device with the silent host.
func (p *drillPlanner) judgeDevices() {
	off, others := len(p.Strays), ""
	for _, m := range p.Methods {
		if m.Result == "" && m.Reading.State == evidence.PowerOff {
			off++
		} else if m.Result == "" {
			others = m.describeReading()
		}
	}
	if others != "" && (p.SilentFor < lateDevices || off == 0 && p.SilentFor < drillStepTimeout) {
		p.out.Message = "the host's kubelet is silent, and " + others
		return
	}
	for i := range p.out.Methods {
		if m := &p.out.Methods[i]; m.Result == "" {
			p.judge(m, off > 0)
		}
	}
	for _, m := range p.Strays {
		m.TurnedOff, m.Result, m.Message = true, DrillWrong, fmt.Sprintf("method %s of host %s, which runs, has turned off with host %s: the two may be swapped", m.Name, m.Host, p.Host)
		p.out.Methods = append(p.out.Methods, m)
	}
	if slices.ContainsFunc(p.out.Methods, func(m DrillMethod) bool { return m.TurnedOff }) {
		p.goTo(DrillTesting, "the devices are commanded off")
	} else {
		p.goTo(DrillFailed, p.findings()+". Nothing was commanded: switch the host on, and correct the device in the FencingProfile")
	}
}

// judge decides about one device of the silent host. provenOff is true if some device has shown that the host is off.
func (p *drillPlanner) judge(m *DrillMethod, provenOff bool) {
	r, says := m.Reading, "the host is down, but "+m.describeReading()
	switch {
	case r.State == evidence.PowerOff:
		m.TurnedOff = true
	case r.NamesHost && m.readsOn() && !provenOff: // the host hangs in its shutdown
		if m.TurnedOff = p.Left == ""; !m.TurnedOff {
			m.Result, m.Message = DrillUntested, says+", and "+p.Left
		}
	case r.State != evidence.PowerOn && !r.Foreign:
		m.Result, m.Message = DrillUntested, says
	case provenOff && len(p.Strays) == 0 && !r.Foreign && !r.NamesHost && !m.Verified:
		m.TurnedOff, m.Result, m.Message = r.Partly, DrillUntested, says+", as a power outlet does"
	default:
		m.TurnedOff, m.Result, m.Message = r.Partly, DrillWrong, says
	}
}

// test commands each device off that has turned off. No device is commanded on before all that is over.
func (p *drillPlanner) test() {
	p.out.Message = "the devices are commanded off"
	for i := range p.out.Methods {
		if m := &p.out.Methods[i]; m.TurnedOff && (m.Result == "" || m.Result == DrillCommanded) {
			if p.testMethod(i, m); m.Result == "" || m.Result == DrillCommanded {
				return
			}
		}
	}
	p.goTo(DrillAwaitingReturn, "the devices are commanded on; waiting until the host is Ready")
}

func (p *drillPlanner) testMethod(i int, m *DrillMethod) {
	off, hangs := m.Reading.State == evidence.PowerOff, m.Reading.NamesHost && m.readsOn() && p.SilentFor >= drillStepTimeout
	switch {
	case m.Off.Given && m.Off.Failure == "" && off:
		m.Result = DrillWorks
	case m.Off.Given && m.Off.Ago >= m.CallTime:
		m.Result, m.Message = DrillBroken, cmp.Or(m.Off.Failure, m.describeReading()+" after an Off command")
	case m.Off.Given, m.Result == DrillCommanded && p.StepSeenFor < m.CallTime: // an Off command may still take effect
	case p.OtherBoot, p.Renews && !p.hostIsSilent():
		m.Result, m.Message = DrillUntested, "the host was switched on during the test"
	case !p.hostIsSilent(), p.refused(beforeDrillCommand):
	case off, hangs:
		m.Result, p.out.Action, p.out.Method = DrillCommanded, DrillSwitchOff, i
	case p.StepSeenFor >= lateDevices:
		m.Result, m.Message = DrillUntested, m.describeReading()+" during the test"
	}
}

// awaitReturn commands on every device that has turned off, and again while it does not read On.
func (p *drillPlanner) awaitReturn() {
	p.out.Message = "the devices are commanded on; waiting until the host is Ready"
	due := slices.IndexFunc(p.Methods, func(m DrillMethod) bool { return m.TurnedOff && !m.On.Given })
	if due < 0 {
		due = slices.IndexFunc(p.Methods, func(m DrillMethod) bool { return m.TurnedOff && m.On.Ago >= retryOnAfter && !m.readsOn() })
	}
	switch {
	case p.OtherBoot && p.Ready:
		p.finish()
	case p.refused(beforeDrillCommand):
	case p.SwitchedOnFor > drillStepTimeout:
		why := "look at its console"
		for _, m := range p.Methods {
			if m.TurnedOff && !m.readsOn() {
				why = cmp.Or(m.On.Failure, m.describeReading()) + ". Switch it on by hand"
			}
		}
		p.goTo(DrillFailed, fmt.Sprintf("the host is not back %s after it was commanded on: %s", drillStepTimeout, why))
	case due >= 0:
		p.out.Action, p.out.Method = DrillSwitchOn, due
	}
}

// finish ends a drill whose host is back.
func (p *drillPlanner) finish() {
	p.out.Returned = true
	has := func(r DrillResult) bool {
		return slices.ContainsFunc(p.Methods, func(m DrillMethod) bool { return m.Result == r })
	}
	switch {
	case has(DrillWrong) || has(DrillBroken) || !has(DrillWorks):
		p.goTo(DrillFailed, p.findings()+". The host is back: correct that, and request another drill")
	case has(DrillUntested):
		p.goTo(DrillPassed, "host "+p.Host+" can be switched off and on. Not all of its methods were tested: "+p.findings())
	default:
		p.goTo(DrillPassed, "the devices of host "+p.Host+" switch it off and on")
	}
}

// findings says what is not well with the methods.
func (p *drillPlanner) findings() string {
	var all []string
	for _, m := range p.out.Methods {
		if m.Message != "" {
			all = append(all, m.Message)
		}
	}
	return strings.Join(all, "; ")
}

func (m DrillMethod) readsOn() bool { return m.Reading.State == evidence.PowerOn && !m.Reading.Partly }

func (m DrillMethod) describeReading() string {
	switch r := m.Reading; {
	case r.Partly:
		return "only some devices of method " + m.Name + " read On"
	case r.State == evidence.PowerUnread:
		return "method " + m.Name + " cannot be used (" + r.Problem + ")"
	default:
		return "method " + m.Name + " reads " + r.State.String()
	}
}
