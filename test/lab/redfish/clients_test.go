// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build servers

package redfish

import (
	"context"
	"errors"
	"net"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
)

// machine is a Machine in memory.
type machine struct{ on atomic.Bool }

func (m *machine) On(context.Context) (bool, error) { return m.on.Load(), nil }

func (m *machine) Set(_ context.Context, on bool) error {
	m.on.Store(on)
	return nil
}

// fenceInput is the input of Debian's fence_redfish, without the action.
const fenceInput = `ip=HOST
ipport=PORT
username=fencer
password=opensesame
ssl_insecure=1
systems_uri=/redfish/v1/Systems/System.Embedded.1
`

// sushyScript switches the first system with the library that OpenStack uses. It logs in with a session.
const sushyScript = `
import sys, sushy
s = sushy.Sushy("https://HOST:PORT/redfish/v1", "fencer", "opensesame", verify=False)
m = s.get_system_collection().get_members()[0]
if sys.argv[1] != "status":
    m.reset_system({"off": sushy.RESET_FORCE_OFF, "on": sushy.RESET_ON}[sys.argv[1]])
    m.refresh(force=True)
print(m.uuid, "Status:", m.power_state.value.upper())
`

// TestClients has clients of others read and switch the machine.
func TestClients(t *testing.T) {
	m := &machine{}
	m.on.Store(true)
	service := &Service{UUID: "00112233-4455-4677-8899-aabbccddeeff", User: "fencer", Password: "opensesame", Machine: m}
	server := httptest.NewTLSServer(service)
	defer server.Close()
	host, port, err := net.SplitHostPort(server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	filled := strings.NewReplacer("HOST", host, "PORT", port)
	run := func(input, program string, args ...string) string {
		t.Helper()
		command := exec.CommandContext(t.Context(), program, args...)
		command.Env, command.Stdin = []string{"PATH=/usr/sbin:/usr/bin:/bin"}, strings.NewReader(input)
		output, err := command.CombinedOutput()
		if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 2 && strings.Contains(string(output), "OFF") {
			err = nil // how fence agents report a machine that is off
		}
		if err != nil {
			t.Fatalf("%s %v: %v (make test-servers installs it)\n%s", program, args, err, output)
		}
		return string(output)
	}
	for name, do := range map[string]func(action string) string{
		"fence_redfish": func(action string) string {
			return run(filled.Replace(fenceInput)+"action="+action+"\n", "/usr/sbin/fence_redfish")
		},
		"sushy": func(action string) string {
			return run("", "/usr/bin/python3", "-W", "ignore", "-c", filled.Replace(sushyScript), action)
		},
	} {
		for _, action := range []string{"off", "on"} {
			do(action)
			if m.on.Load() != (action == "on") {
				t.Errorf("%s: after %s the machine is on: %v", name, action, m.on.Load())
			}
			if said := do("status"); !strings.Contains(said, "Status: "+strings.ToUpper(action)) {
				t.Errorf("%s: after %s the status is %q", name, action, said)
			}
		}
	}
}
