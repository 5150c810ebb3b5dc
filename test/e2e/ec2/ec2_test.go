// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package ec2 tests the EC2 driver against moto, a double of AWS that is not ours, and Holdfast with the real controller of
// the EBS CSI driver. `make test-ec2` runs it.
package ec2

import (
	"bufio"
	"context"
	"flag"
	"io"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
	"github.com/holdfast-dev/holdfast/test/doubles/ec2front"
)

var motoServer = flag.String("moto", "moto_server", "the program moto_server")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startMoto runs moto on loopback until the test and its later cleanups have ended, and returns a front for it.
func startMoto(t *testing.T) *ec2front.Front {
	ctx, kill := context.WithCancel(context.Background())
	server := exec.CommandContext(ctx, *motoServer, "--host", "127.0.0.1", "--port", "0")
	server.Env = []string{"AWS_EC2_METADATA_DISABLED=true", "HOME=" + t.TempDir()}
	log, err := server.StderrPipe()
	must(t, err)
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // it is killed
	t.Cleanup(kill)
	var said strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(log, &said)); lines.Scan(); {
		if at := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(lines.Text()); at != "" {
			go func() { _, _ = io.Copy(io.Discard, log) }() // it logs every request
			return &ec2front.Front{EC2: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: at})}
		}
	}
	t.Fatalf("moto has ended: %s", &said)
	return nil
}

func TestConformance(t *testing.T) {
	rig := startMoto(t).Rig(t)
	conformance.Run(t, rig)
	t.Run("a reboot leaves the instance running", func(t *testing.T) {
		host := rig.Hosts[0]
		host.Truth.SetOn(t, true)
		if _, err := ec2.New().Reboot(t.Context(), host.Target, func(string) error { return nil }); err != nil || !host.Truth.On(t) {
			t.Errorf("the reboot says %v, and the instance runs: %v", err, host.Truth.On(t))
		}
	})
	for action, want := range map[string]fencing.Power{ec2.ActionStop: fencing.PowerOff, ec2.ActionTerminate: fencing.PowerGone} {
		t.Run(action+" is tried by a dry run, and then done", func(t *testing.T) {
			driver, host := ec2.New(), rig.Hosts[0]
			host.Truth.SetOn(t, true)
			host.Target.Options[ec2.OptionAction] = action
			if err := driver.CheckRights(t.Context(), host.Target); err != nil || !host.Truth.On(t) {
				t.Errorf("the dry run says %v, and the instance runs: %v", err, host.Truth.On(t))
			}
			_, err := driver.Isolate(t.Context(), host.Target, func(string) error { return nil })
			must(t, err)
			if r, err := driver.Observe(t.Context(), host.Target); err != nil || r.Power != want || r.Account == "" {
				t.Errorf("the instance reads %+v (%v), want %v with an account", r, err, want)
			}
		})
	}
}
