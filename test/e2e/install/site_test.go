// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package install

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/hack/pages"
	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

const (
	lastVersion = "0.10.0"
	newVersion  = "0.11.0"
)

var helm = components.HelmSpec()

// site is a lab with the ledger and without Holdfast, and a shell for it.
type site struct {
	*testing.T
	*cluster.Stage
	// dir is for files of the test. checkout is a copy of this checkout, in which commands run. released has the
	// released commit.
	dir, checkout, released string
	// registry stands for the reader's own, with its path.
	registry string
	// objectsOfLab have Holdfast's name, and exist without Holdfast.
	objectsOfLab []string
}

// newSite starts a lab with a registry, whose hosts have the images of the released commit. The programs are in the shell's PATH.
func newSite(t *testing.T, programs ...pinned.Spec) *site {
	s := &site{T: t, Stage: cluster.NewStage(t, nil, 2*time.Hour), dir: t.TempDir()}
	s.WaitLimit = 3 * time.Minute
	s.checkout, s.released = filepath.Join(s.dir, "checkout"), filepath.Join(s.dir, "released")
	root, err := filepath.Abs("../../..")
	s.Must(err)
	paths, err := pinned.Ensure(t.Context(), root, programs, os.Stderr)
	s.Must(err)
	s.Must(pinned.Install(paths, filepath.Join(s.dir, "bin")))

	name := fmt.Sprintf("install-%d", os.Getpid())
	t.Cleanup(func() {
		s.DiagnoseFailure()
		s.Must(cluster.TearDown(context.Background(), s.Cluster, name))
	})
	s.Cluster, err = cluster.SetUp(t.Context(), cluster.Options{Lab: name, WithoutHoldfast: true})
	s.Must(err)
	s.Must(os.Mkdir(s.checkout, 0o700))
	s.shell(fmt.Sprintf("cd %s\ngit ls-files --cached --others --exclude-standard | tar -c -T - | tar -x -C %s\n"+
		"git archive --prefix released/ %s | tar -x -C %s", root, s.checkout, gobuild.LastRelease, s.dir))
	s.loadReleasedImages()
	address, err := s.Lab.Registry(t.Context())
	s.Must(err)
	s.registry = address + "/holdfast"
	s.objectsOfLab = s.objectsOfHoldfast()
	return s
}

func (s *site) loadReleasedImages() {
	s.shell(fmt.Sprintf("make -C %s image IMG=holdfast.dev/manager:v%s WITNESS_IMG=holdfast.dev/witness:v%[2]s", s.released, lastVersion))
	for _, image := range []string{"manager", "witness"} {
		s.Must(s.Lab.LoadImage(s.Wait(), filepath.Join(s.released, "out", image+".tar")))
	}
}

func (s *site) program(name string) string { return filepath.Join(s.dir, "bin", name) }

func (s *site) spawn(name, namespace string, args ...string) process.ID {
	id, err := s.Lab.Spawn(s.Wait(), lab.Process{Name: name, NetNS: s.Lab.NetNS(namespace), Args: args})
	s.Must(err)
	return id
}

// objectsOfHoldfast lists the cluster-wide objects whose name says that they belong to Holdfast.
func (s *site) objectsOfHoldfast() []string {
	out, _ := s.run("kubectl get $(kubectl api-resources --namespaced=false --verbs=list -o name | grep -v certificatesigningrequests | paste -sd,) -o name 2>/dev/null")
	if !strings.Contains(out, "namespace/"+cluster.Namespace) { // a kind that has just been deleted is no error
		s.Fatal("cannot list the cluster's objects: ", out)
	}
	return slices.DeleteFunc(strings.Fields(out), func(name string) bool { return !strings.Contains(name, "holdfast") })
}

func (s *site) page(name string) string {
	s.Helper()
	text, err := os.ReadFile(filepath.Join(s.checkout, name))
	s.Must(err)
	return string(text)
}

// commands returns the only block of commands on the page that contains the words.
func (s *site) commands(page, words string) string {
	s.Helper()
	block, err := pages.Block(s.page(page), "sh", words)
	s.Must(err)
	leftToReader := strings.NewReplacer("registry.example.com/holdfast", s.registry, "NAMESPACE", cluster.HoldfastNamespace)
	return strings.TrimSpace(leftToReader.Replace(block))
}

// manual runs a block of commands of the manual.
func (s *site) manual(page, words string) {
	s.Helper()
	s.shell(s.commands(page, words))
}

// shell runs a script that has to succeed.
func (s *site) shell(script string) {
	s.Helper()
	s.Log(script)
	if out, err := s.run(script); err != nil {
		s.Fatalf("%v:\n%s", err, out)
	}
}

// eventually repeats a script until it succeeds.
func (s *site) eventually(script string) {
	s.Helper()
	s.Log(script)
	s.poll(func() (string, bool) {
		out, err := s.run(script)
		return out, err == nil
	})
}

// poll calls try once a second until it is done. If that takes too long, the test fails with the last state.
func (s *site) poll(try func() (state string, done bool)) {
	s.Helper()
	var last string
	err := await.Every(s.Wait(), time.Second, "success", func() (done bool, _ error) {
		last, done = try()
		return done, nil
	})
	if err != nil {
		s.Fatalf("%v: %s", err, last)
	}
}

func (s *site) run(script string) (string, error) {
	out, err := s.command(script).CombinedOutput()
	return string(out), err
}

// command stops at the first line that fails. With set -e alone, a shell goes on after a failure on the left of &&.
func (s *site) command(script string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(s.Context(), 20*time.Minute) // make may have to build a tool
	s.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "bash", "-ec", strings.ReplaceAll(script, " && ", "\n"))
	cmd.Dir, cmd.WaitDelay = s.checkout, time.Second
	cmd.Env = append(os.Environ(), "REGISTRY=", "VERSION="+newVersion, "KUBECONFIG="+s.Lab.Kubeconfig(), "KUBECACHEDIR="+filepath.Join(s.dir, "kubectl"),
		"GOBIN="+filepath.Join(s.dir, "bin"), "PATH="+filepath.Join(s.dir, "bin")+":"+filepath.Join(s.Lab.StateDir(), "bin")+":"+os.Getenv("PATH"))
	return cmd
}
