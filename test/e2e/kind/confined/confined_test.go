// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package confined runs make demo-kind and the tutorial under podman, in a network namespace without an uplink and with storage of
// its own. make test-kind runs it.
package confined

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/hack/pages"
	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

var publishedImage = flag.String("image", "", "a published image for the nodes. The test then uses the machine's own engine and network")

func TestKind(t *testing.T) {
	m := newMachine(t)
	before := m.census(t)
	leavesNothing := func(t *testing.T) {
		t.Helper()
		if after := m.census(t); after != before {
			t.Errorf("the engine had\n%s\nand now has\n%s", before, after)
		}
		if _, err := os.Stat(filepath.Join(m.root, "out/kind")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("out/kind is left (%v)", err)
		}
	}
	for _, name := range []string{"the demo", "the demo again"} {
		t.Run(name, func(t *testing.T) {
			m.confined(t, "make demo-kind")
			leavesNothing(t)
		})
	}
	t.Run("the tutorial", func(t *testing.T) {
		out := m.confined(t, tutorialForKind(t, m.root))
		for _, words := range []string{"KubeletDown", "Delete]", "Resolved", "PowerOff by bmc"} {
			if !strings.Contains(out, words) {
				t.Errorf("the output lacks %q", words)
			}
		}
		leavesNothing(t)
	})
}

// inPlaceOf has what the reader does for the lines that do not end by themselves, or are meant to fail.
var inPlaceOf = map[string]string{
	"delete pod diary-0 --force": `if LINE; then exit 1; fi`,
	"get pods -o wide --watch":   `until [ "$(diary | wc -l)" = 2 ]; do sleep 1; done`,
	"get hostincidents --watch":  `kubectl wait hostincidents --all --for 'jsonpath={.status.step}=Closed' --timeout 5m; kubectl get hostincidents`,
}

// tutorialForKind returns the tutorial's commands, without the blocks for the other clusters.
func tutorialForKind(t *testing.T, root string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs/tutorial.md"))
	must(t, err)
	var script strings.Builder
	for _, block := range pages.Blocks(string(text), "sh") {
		has := func(words string) bool { return strings.Contains(block, words) }
		if slices.ContainsFunc([]string{"export REGISTRY=", "password=lab-", "make undeploy"}, has) {
			continue
		}
		for line := range strings.Lines(block) {
			for words, instead := range inPlaceOf {
				if strings.Contains(line, words) {
					line = strings.Replace(instead, "LINE", strings.TrimSpace(line), 1) + "\n"
				}
			}
			script.WriteString(line)
		}
	}
	return script.String()
}

// machine runs shell commands in the root of the repository.
type machine struct {
	root string
	// enter precedes the commands that are confined, and variables are their environment.
	enter, variables []string
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	root, err := filepath.Abs("../../../..")
	must(t, err)
	m, scratch := &machine{root: root}, t.TempDir()
	kubectl, err := pinned.Select(components.Specs(), []string{"kubectl"})
	must(t, err)
	programs, err := pinned.Ensure(t.Context(), root, kubectl, os.Stderr)
	must(t, err)
	must(t, pinned.Install(programs, scratch))
	// The tutorial installs the plugin, which must not land in the user's GOPATH.
	m.variables = []string{"PATH=" + scratch + ":" + os.Getenv("PATH"), "GOBIN=" + scratch, "MAKEFLAGS=", "KIND_IMAGE=" + *publishedImage}
	if *publishedImage == "" {
		m.run(t, "make bin/kind bin/kustomize image && go list -deps ./cmd/kubectl-guard ./test/e2e/kind/... >/dev/null") // nothing can be downloaded later
		m.confine(t, scratch)
		m.importNodeImage(t)
	}
	t.Cleanup(func() { _ = m.command(context.Background(), m.enter, "make demo-kind DEMOFLAGS=--down").Run() })
	return m
}

// engineSettings keep podman within the limits of this process, which may lack the right to raise them.
const engineSettings = `[containers]
default_ulimits = ["nofile=%[2]d:%[2]d", "nproc=%[3]s:%[3]s"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
runtime = "runc"
tmp_dir = "%[1]s/tmp"
[network]
network_backend = "netavark"
network_config_dir = "%[1]s/networks"
`

const storageSettings = `[storage]
driver = "overlay"
graphroot = "%[1]s/storage"
runroot = "%[1]s/run"
`

const socket = "/run/podman/podman.sock"

// confine gives podman namespaces for its network and its mounts, and storage of its own, and starts its API service there.
func (m *machine) confine(t *testing.T, scratch string) {
	t.Helper()
	if os.Mkdir("/lib/modules", 0o755) == nil { // kind mounts it
		t.Cleanup(func() { must(t, os.Remove("/lib/modules")) })
	}
	var files syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	processes := m.run(t, "{ ulimit -Hu; cat /proc/sys/kernel/pid_max; } | grep '^[0-9]' | sort -n | sed -n 1p") // podman lowers its own limit to the second
	engine, storage := filepath.Join(scratch, "containers.conf"), filepath.Join(scratch, "storage.conf")
	must(t, errors.Join(os.WriteFile(engine, fmt.Appendf(nil, engineSettings, scratch, files.Max, processes), 0o600), os.WriteFile(storage, fmt.Appendf(nil, storageSettings, scratch), 0o600)))
	m.variables = append(m.variables, "CONTAINERS_CONF="+engine, "CONTAINERS_STORAGE_CONF="+storage, "KIND_EXPERIMENTAL_PROVIDER=podman", "KIND_IMAGE="+nodeImage,
		"HTTP_PROXY=", "HTTPS_PROXY=", "http_proxy=", "https_proxy=")
	service := m.command(context.Background(), nil, "mount -t tmpfs run /run && mkdir /run/podman /run/lock && ip link set lo up && exec podman system service --time 0 unix://"+socket)
	service.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	service.Stderr = os.Stderr
	must(t, service.Start())
	t.Cleanup(func() {
		_ = service.Process.Signal(syscall.SIGTERM)
		_ = service.Wait()
	})
	pid := strconv.Itoa(service.Process.Pid)
	m.enter = []string{"nsenter", "--target", pid, "--net", "--mount", "--wdns=" + m.root}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, await.Until(ctx, "podman's socket", func() (bool, error) {
		_, err := os.Stat(filepath.Join("/proc", pid, "root", socket))
		return err == nil, nil
	}))
}

// census lists the engine's containers, volumes and networks.
func (m *machine) census(t *testing.T) string {
	t.Helper()
	return m.confined(t, `engine=${KIND_EXPERIMENTAL_PROVIDER:-docker}; $engine ps -aq; $engine volume ls -q; $engine network ls --format {{.Name}}`)
}

func (m *machine) command(ctx context.Context, enter []string, script string, args ...string) *exec.Cmd {
	all := slices.Concat(enter, []string{"bash", "-eo", "pipefail", "-c", script, "bash"}, args)
	cmd := exec.CommandContext(ctx, all[0], all[1:]...)
	cmd.Dir, cmd.Env = m.root, append(os.Environ(), m.variables...)
	return cmd
}

// run returns what a script prints, outside the namespace.
func (m *machine) run(t *testing.T, script string, args ...string) string {
	t.Helper()
	cmd := m.command(t.Context(), nil, script, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	must(t, err)
	return strings.TrimSpace(string(out))
}

// confined runs a script inside it. It shows and returns all output.
func (m *machine) confined(t *testing.T, script string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	var out bytes.Buffer
	cmd := m.command(ctx, m.enter, script, args...)
	cmd.Stdout = io.MultiWriter(&out, os.Stdout)
	cmd.Stderr, cmd.WaitDelay = cmd.Stdout, time.Minute
	must(t, cmd.Run())
	return out.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
