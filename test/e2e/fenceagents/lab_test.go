// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package fenceagents

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// virsh passes its arguments to playLibvirt, and prints the answer without its header.
const virsh = `#!/bin/bash
exec 3<>/dev/tcp/127.0.0.1/16509
printf 'GET /%s/%s HTTP/1.0\r\n\r\n' "$1" "$2" >&3
sed '1,/^\r$/d' <&3
`

func playLibvirt(host *lab.Host) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var err error
		switch r.URL.Path {
		case "/domstate/" + host.Name():
			fmt.Fprintln(w, map[bool]string{true: "running", false: "shut off"}[host.Powered()])
		case "/destroy/" + host.Name():
			err = host.PowerOff(r.Context())
		case "/start/" + host.Name():
			err = host.SwitchOn(r.Context())
		default:
			err = errors.New("failed to get domain")
		}
		if err != nil {
			fmt.Fprintln(w, "error:", err)
		}
	}
}

// startHypervisor starts Debian's SSH server at the address of the host's BMC, and returns a key for root and its line for known_hosts.
func startHypervisor(t *testing.T, l *lab.Lab, host *lab.Host) (key, knownHost string) {
	t.Helper()
	keys, programs := t.TempDir(), t.TempDir()
	c := container{image: hypervisor, network: l.NetNS("bmc"), mounts: map[string]string{"/run/keys": keys, "/usr/local/bin": programs, "/run/sshd": t.TempDir()}}
	must(t, os.WriteFile(programs+"/virsh", []byte(virsh), 0o755))
	must(t, run(c.command(limited(t), "sh", "-c", "cd /run/keys && ssh-keygen -q -t ed25519 -N '' -f key && cp key.pub authorized_keys && ssh-keygen -q -t ed25519 -N '' -f host")))
	serve(t, listen(t, c.network, "127.0.0.1:16509"), playLibvirt(host))
	c.start(t, "/usr/sbin/sshd", "-D", "-e", "-h", "/run/keys/host", "-o", "UsePAM=no", "-o", "PidFile=none", "-o", "AuthorizedKeysFile=/run/keys/authorized_keys", "-o", "ListenAddress="+host.BMCAddress())
	must(t, await.Until(limited(t), "the SSH server", func() (bool, error) {
		connection, err := l.Dialer("client")(t.Context(), "tcp", host.BMCAddress()+":22")
		return err == nil && connection.Close() == nil, nil
	}))
	text, err := os.ReadFile(keys + "/key")
	must(t, err)
	public, err := os.ReadFile(keys + "/host.pub")
	must(t, err)
	return string(text), host.BMCAddress() + " " + string(public)
}

// otherHostKey is a valid key whose bytes are all zero.
var otherHostKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + strings.Repeat("A", 43)

func TestLabHostIsSwitchedOffAndOn(t *testing.T) {
	l, err := lab.Up(t.Context(), lab.Options{Name: "fence-agents", Hosts: 1, Progress: t.Output()})
	if l != nil {
		t.Cleanup(func() { must(t, l.Down(context.WithoutCancel(t.Context()))) })
	}
	must(t, err)
	host := l.Hosts()[0]
	key, knownHost := startHypervisor(t, l, host)
	p := startPod(t, l.NetNS("client"))
	libvirt := options{"agent": "fence_virsh", "plug": host.Name()}
	for name, secret := range map[string]options{"missing": {}, "changed": {"known_hosts": host.BMCAddress() + " " + otherHostKey}} {
		t.Run("the host key is "+name, func(t *testing.T) {
			secret["username"], secret["identity_file"] = "root", key
			_, err := p.Isolate(limited(t), p.target(host.BMCAddress(), 0, libvirt, secret), permit)
			if err == nil || !strings.Contains(err.Error(), "known_hosts") || !host.Powered() {
				t.Fatalf("error %v, and the host has power: %v", err, host.Powered())
			}
		})
	}
	for _, device := range []fencing.Target{
		p.target(host.BMCAddress(), 0, libvirt, options{"username": "root", "identity_file": key, "known_hosts": knownHost}),
		p.target(host.BMCAddress(), 0, options{"agent": "fence_ipmilan", "lanplus": "1", "cipher": "3"}, options{"username": bmc.User, "password": bmc.Password(host.Name())}),
	} {
		t.Run(device.Options["agent"], func(t *testing.T) {
			r, err := p.Isolate(limited(t), device, permit)
			if err != nil || r.Before != fencing.PowerOn || r.After.Power != fencing.PowerOff || host.Powered() {
				t.Fatalf("receipt %+v (%v), and the host has power: %v", r, err, host.Powered())
			}
			if _, err := p.Release(limited(t), device); err != nil || !host.Powered() {
				t.Fatalf("error %v, and the host has power: %v", err, host.Powered())
			}
		})
	}
}
