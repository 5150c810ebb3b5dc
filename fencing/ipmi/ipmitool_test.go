// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build servers

package ipmi

import (
	"bytes"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"testing"
)

// takeLogin returns the questions outside a session since its last call, without repetitions, and without the parts that differ
// each time: session numbers, random numbers and codes. It also leaves out the tag, which ipmitool never changes.
func (w *wire) takeLogin() (questions []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, datagram := range w.asked {
		switch body := datagram[payloadAt:]; datagram[5] {
		case sealed | payloadMessage:
			continue
		case payloadOpenRequest:
			clear(body[4:8])
		case payloadRAKP1:
			clear(body[4:24])
		case payloadRAKP3:
			clear(body[4:])
		}
		if !bytes.Equal(datagram, capabilitiesRequest) {
			datagram[payloadAt] = 0
		}
		questions = append(questions, fmt.Sprintf("%x\n", datagram))
	}
	w.asked = nil
	return slices.Compact(questions)
}

// TestLoginIsThatOfIpmitool compares with the client against which the makers of BMCs test.
func TestLoginIsThatOfIpmitool(t *testing.T) {
	for name, p := range map[string]program{"ipmi_sim": (*sim).openIPMI, "pyghmi": (*sim).pyghmi} {
		s := newSimOf(t, p, machineA)
		if said, err := exec.CommandContext(within(t), "ipmitool", "-I", "lanplus", "-H", "127.0.0.1", "-p", strconv.Itoa(s.wire.port), "-N", "20",
			"-C", defaultCipherSuite, "-L", "OPERATOR", "-U", simUser, "-P", simPassword, "power", "status").CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", name, err, said)
		}
		theirs := s.wire.takeLogin()
		if _, err := New().Observe(within(t), s.target()); err != nil {
			t.Fatal(err)
		}
		if ours := s.wire.takeLogin(); len(theirs) < 4 || !slices.Equal(ours[:min(len(ours), len(theirs))], theirs) {
			t.Errorf("%s: the driver sends\n%s\nand ipmitool\n%s", name, ours, theirs)
		}
	}
}
