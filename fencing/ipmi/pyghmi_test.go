// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// These tests start the BMC of Debian's python3-pyghmi, on which VirtualBMC is built.
//go:build servers

package ipmi

import (
	"context"
	"crypto/rand"
	"flag"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
)

const pyghmiScript = `
import os, subprocess, sys, threading, uuid
from pyghmi.ipmi.bmc import Bmc

user, password, port, guid, switch = sys.argv[1:]

class Host(Bmc):
    def get_power_state(self): return int(subprocess.check_output([switch, "get", "power"]).split(b":")[1])
    def power_off(self): subprocess.check_call([switch, "set", "power", "0"])
    def power_on(self): subprocess.check_call([switch, "set", "power", "1"])

threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0)), daemon=True).start()
Host({user: password}, port=int(port), bmcuuid=uuid.UUID(guid), address="::ffff:127.0.0.1").listen()
`

func (s *sim) pyghmi(_ testing.TB, want setting) *exec.Cmd {
	return exec.Command("/usr/bin/python3", "-c", pyghmiScript, simUser, want.password, strconv.Itoa(s.port), want.guid, filepath.Join(s.dir, "power"))
}

func TestPyghmiConformance(t *testing.T) {
	t.Parallel()
	a, b := newSimOf(t, (*sim).pyghmi, machineA), newSimOf(t, (*sim).pyghmi, machineB)
	conformance.Run(t, conformance.Rig{
		TellsRejection: true,
		Driver:         New(),
		Hosts:          []conformance.Host{{Target: a.target(), Truth: a}, {Target: b.target(), Truth: b}},
		WaitLimit:      waitLimit,
		Protocol:       conformance.UDP,
	})
}

var readings = flag.Int("readings", 20, "how many readings in a row TestPyghmiAnswersEveryReading takes in each case")

func TestPyghmiAnswersEveryReading(t *testing.T) {
	t.Parallel()
	s := newSimOf(t, (*sim).pyghmi, machineA)
	a, err := accessOf(s.target())
	if err != nil {
		t.Fatal(err)
	}
	read := func(ctx context.Context, from *net.UDPAddr) (chassis, error) {
		conn, err := net.DialUDP("udp", from, s.address())
		if err != nil {
			return chassis{}, err
		}
		l, hangUp := newLine(ctx, conn)
		defer hangUp()
		opened, err := openSession(ctx, l, a, rand.Reader)
		if err != nil {
			return chassis{}, err
		}
		defer opened.close()
		return opened.chassis(ctx)
	}
	for name, from := range map[string]*net.UDPAddr{"any port": nil, "one port": {IP: net.IPv4(127, 0, 0, 3), Port: freePort(t)}} {
		for i := range *readings {
			if now, err := read(within(t), from); err != nil || now.power != fencing.PowerOn {
				t.Fatalf("reading %d from %s: %v, %v", i+1, name, now.power, err)
			}
		}
	}
}

// TestPyghmiThatPausesRejectsNoPassword keeps one answer back until the BMC has answered the repetition of its question too.
func TestPyghmiThatPausesRejectsNoPassword(t *testing.T) {
	t.Parallel()
	s := newSimOf(t, (*sim).pyghmi, machineA)
	for _, late := range []byte{payloadOpenResponse, payloadRAKP2, payloadRAKP4} {
		var mu sync.Mutex
		var answers [][]byte
		s.wire.back(func(answer []byte) [][]byte {
			mu.Lock()
			defer mu.Unlock()
			if answer[5] != late {
				return [][]byte{answer}
			}
			if answers = append(answers, answer); len(answers) == 1 {
				return nil
			}
			return answers
		})
		if _, err := New().Observe(within(t), s.target()); err != nil {
			t.Errorf("with a late answer of the type %02Xh: %v", late, err)
		}
	}
}

func TestPyghmiSurvivesAnUnknownUser(t *testing.T) {
	t.Parallel()
	s := newSimOf(t, (*sim).pyghmi, machineA)
	stranger := s.target()
	stranger.Credentials.Username = "mistyped"
	ctx, done := context.WithTimeout(t.Context(), 11*firstWait) // into the last handshake
	defer done()
	if _, err := New().Observe(ctx, stranger); err == nil || !strings.Contains(err.Error(), "username") {
		t.Errorf("error %v, want it to name the key username", err)
	}
	if _, err := New().Observe(within(t), s.target()); err != nil {
		t.Error(err)
	}
}
