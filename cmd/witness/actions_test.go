// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/agent/facts"
	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/agent/reset"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

func TestKubeletRestartFlag(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "<nil>",
		"systemd":                "systemd unit kubelet.service",
		"systemd:k3s.service":    "systemd unit k3s.service",
		"systemd:":               "",
		"systemd:kubelet":        "",
		"systemd:kubelet.target": "",
		"kubelet.service":        "",
		"exec:/bin/sh":           "",
	} {
		got, err := options{kubeletRestart: text, bus: "/nowhere"}.kubeletUnit()
		if (err == nil) != (want != "") || err == nil && fmt.Sprint(got) != want {
			t.Errorf("%q is %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestDetectCapabilitiesWithoutFlags(t *testing.T) {
	e, err := options{}.detectCapabilities(t.Context(), facts.NewRuntime("", "/nowhere"), logr.Discard())
	if err != nil || e.Connections != nil || e.Kubelet != nil || len(e.unavailable) != 0 {
		t.Errorf("%+v, %v", e, err)
	}
	if err := e.cleanup(); err != nil {
		t.Error(err)
	}
}

// The agent must work without what its host lacks, and its Lease must name that with the remedy.
func TestDetectCapabilitiesReportsMissing(t *testing.T) {
	dir := t.TempDir()
	o := options{kubeletRestart: "systemd:kubelet.service", bus: filepath.Join(dir, "no-bus")}
	runtime := facts.NewRuntime("uid", filepath.Join(dir, "none"), filepath.Join(dir, "neither"))
	e, err := o.detectCapabilities(t.Context(), runtime, logr.Discard())
	if err != nil {
		t.Fatal(err)
	}
	e.enableResets(func() (*reset.Table, error) { return nil, fmt.Errorf("nftables: %w", unix.EOPNOTSUPP) }, runtime, logr.Discard())
	if e.Connections != nil || e.Recycling != nil || !errors.Is(e.ConnectionsErr, unix.EOPNOTSUPP) {
		t.Errorf("without nf_tables the actions are %+v", e.Actions)
	}
	must(t, e.cleanup())

	s, l := newFakeLeaseAPI(t)
	certificateSource{leases: l}.setUnavailable(e.unavailable)
	must(t, l.Write(t.Context(), lease.Renewal{BootID: "b1", Interval: time.Second}))
	says := s.lease.Annotations[wire.AnnotationUnable]
	for _, want := range []string{"no systemd", "spec.witness.runtimeSocket", "nf_tables", "spec.witness.resetConnections"} {
		if !strings.Contains(says, want) {
			t.Errorf("the Lease has the annotation %q, want %q in it", says, want)
		}
	}
}
