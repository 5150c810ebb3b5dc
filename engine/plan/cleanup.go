// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import "github.com/holdfast-dev/holdfast/engine/evidence"

// KeepsHostOff returns a method whose Off command has left something behind that keeps the host off, and why the last try
// to remove that has failed. The method is empty if there is none.
func (d Devices) KeepsHostOff() (method, failure string) {
	for _, a := range d.attempts {
		if !a.CleanedUp && a.State != evidence.AttemptFailed && d.KeepsOffAdvice(a.Method) != "" {
			return a.Method, a.CleanUpError
		}
	}
	return "", ""
}

// KeepsOffAdvice returns what a method's driver says about whoever keeps the host off.
func (d Devices) KeepsOffAdvice(method string) string {
	for _, device := range d.readings {
		if device.Method == method {
			return device.KeepsOff
		}
	}
	return ""
}

func (p *planner) cleanUp() {
	method, _ := p.Devices.KeepsHostOff()
	p.add(Action{Kind: CleanUp, Target: method})
}

// mayHavePower reports whether only the journal and the device's readings keep Holdfast from switching the host on.
func (f *Facts) mayHavePower() bool {
	return beforeSwitchOn.except(CheckNotSwitchedOff, CheckDeviceNotOff).ask(MethodFacts{Facts: f}) == nil
}
