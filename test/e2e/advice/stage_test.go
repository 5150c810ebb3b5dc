// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package advice follows the manual's pages for Flux, Kyverno, Velero and Node Health Check with the real programs. make test-advice
// runs it. The environment variable HOLDFAST_E2E_LAB names a lab to use, which stays up afterwards.
package advice

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// The addresses, in the lab's network, of its API server and of its client, where the programs outside of the cluster run.
const (
	apiServer     = "https://10.90.0.2:6443"
	clientAddress = "10.90.0.20"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("advice", m.Run)) }

func setUp(ctx context.Context) (err error) {
	if !lab.IsUp(shared.LabName) {
		if _, err := lab.Up(ctx, lab.Options{Name: shared.LabName, Timings: lab.FastTimings, AddOns: true, Progress: os.Stderr}); err != nil {
			return err
		}
	}
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, FenceBudget: 50,
		Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	return shared.InstallPlugin(ctx)
}

// stage is the shared cluster for one neighbour.
type stage struct {
	*cluster.Stage
	// programs has the path of each of the neighbour's programs. source is the directory of its module.
	programs map[string]string
	source   string
}

func newStage(t *testing.T, n components.Neighbour, further ...pinned.Spec) *stage {
	t.Helper()
	return newStageOn(t, &shared, setUp, n, further...)
}

// newStageOn builds a neighbour and further programs. It does so first, because a cold build takes longer than a test may.
func newStageOn(t *testing.T, on *cluster.Shared, setUp func(context.Context) error, n components.Neighbour, further ...pinned.Spec) *stage {
	t.Helper()
	const root = "../../.."
	programs, err := pinned.Ensure(t.Context(), root, append(n.Specs(), further...), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	s := &stage{Stage: on.Stage(t, 30*time.Minute, setUp), programs: programs}
	s.WaitLimit = 5 * time.Minute
	s.source, err = n.Source(s.Ctx, root)
	s.Must(err)
	return s
}

// step runs a part of a test, and ends the test if it fails.
func (s *stage) step(name string, part func(*stage)) {
	s.T.Helper()
	passed := s.T.Run(name, func(t *testing.T) {
		own := &stage{Stage: cluster.NewStage(t, s.Cluster, 15*time.Minute), programs: s.programs, source: s.source}
		own.WaitLimit = s.WaitLimit
		part(own)
	})
	if !passed {
		s.T.FailNow()
	}
}

// path returns the name of a file in the shell's directory.
func (s *stage) path(name ...string) string {
	return filepath.Join(append([]string{s.Lab.StateDir()}, name...)...)
}

func (s *stage) write(name, text string) {
	s.T.Helper()
	s.Must(os.WriteFile(s.path(name), []byte(text), 0o700)) //nolint:gosec // some are scripts
}

// shell runs commands that have to succeed, and returns their output.
func (s *stage) shell(commands string) string {
	s.T.Helper()
	s.T.Log(commands)
	out, err := s.Shell(s.Wait(), commands)
	s.Must(err)
	return out
}

// eventually repeats commands until they succeed.
func (s *stage) eventually(commands string) {
	s.T.Helper()
	s.Poll(commands, func(ctx context.Context) (bool, error) {
		_, err := s.Shell(ctx, commands)
		return err == nil, nil
	})
}

// expectRefusal waits until a command fails with these words.
func (s *stage) expectRefusal(command, words string) {
	s.T.Helper()
	s.Poll("the refusal of "+command, func(ctx context.Context) (bool, error) {
		out, err := s.Shell(ctx, command)
		return err != nil && strings.Contains(out, words), nil
	})
}

// undo runs commands when the test ends.
func (s *stage) undo(commands string) {
	s.T.Cleanup(func() {
		s.DiagnoseFailure()
		s.shell(commands)
	})
}

func (s *stage) testdata(name string) string {
	return filepath.Join(s.Lab.Root(), "test/e2e/advice/testdata", name)
}

func (s *stage) program(name, target string) mkimage.File {
	return mkimage.File{Source: s.programs[name], Target: target, Mode: 0o755}
}

func (s *stage) load(image mkimage.Image) {
	s.T.Helper()
	tar := filepath.Join(s.T.TempDir(), filepath.Base(image.Reference)+".tar")
	s.Must(image.WriteFile(tar))
	s.Must(s.Lab.LoadImage(s.Wait(), tar))
	s.Must(os.Remove(tar))
}

// spawn runs a program in the network of the lab's client until the test ends.
func (s *stage) spawn(name string, args ...string) {
	s.T.Helper()
	id, err := s.Lab.Spawn(s.Ctx, lab.Process{Name: name, NetNS: s.Lab.NetNS("client"), Args: args})
	s.Must(err)
	s.T.Cleanup(func() { s.Must(id.Kill(s.Ctx)) })
}

// kubeconfigInside writes the administrator's kubeconfig for a program in that network.
func (s *stage) kubeconfigInside(name string) string {
	s.T.Helper()
	s.shell(fmt.Sprintf("kubectl config view --flatten | sed 's|server: .*|server: %s|' > %s", apiServer, name))
	return s.path(name)
}

// ledgerHost moves the ledger to a host without a manager, and returns that host.
func (s *stage) ledgerHost() *lab.Host {
	s.T.Helper()
	name, err := s.FreeHost(s.Ctx)
	s.Must(err)
	_, err = s.MoveApps(s.Wait(), name, s.App)
	s.Must(err)
	s.Must(s.AwaitReady(s.Wait()))
	return s.host(name)
}

func (s *stage) host(name string) *lab.Host {
	s.T.Helper()
	h, err := s.Lab.Host(name)
	s.Must(err)
	return h
}

// loseHost cuts the power of the ledger's host, and waits until the ledger serves elsewhere.
func (s *stage) loseHost(h *lab.Host) {
	s.T.Helper()
	s.T.Cleanup(func() {
		if s.DiagnoseFailure(); !h.Powered() {
			s.Must(s.BringBack(s.Ctx, h))
		}
	})
	lost := mono.Nanoseconds()
	s.Must(h.PowerOff(s.Ctx))
	ack, err := s.AwaitAckElsewhere(s.Wait(), h.Name(), lost)
	s.Must(err)
	s.T.Logf("the ledger serves elsewhere after %s", time.Duration(ack.Mono-lost).Round(100*time.Millisecond))
	s.WantOneWriter(s.App)
}

// killKubelet returns a function that starts the kubelet again. That also runs when the test ends.
func (s *stage) killKubelet(h *lab.Host) (restart func()) {
	s.T.Helper()
	restart = func() {
		s.DiagnoseFailure()
		s.Must(h.StartKubelet(s.Ctx))
		s.Must(h.WaitReady(s.Wait()))
		s.Must(s.AwaitNoOpenIncident(s.Wait()))
	}
	s.T.Cleanup(restart)
	s.Must(h.KillKubelet(s.Ctx))
	s.AwaitNotReady(h)
	return restart
}
