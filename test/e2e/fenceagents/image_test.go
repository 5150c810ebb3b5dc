// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package fenceagents tests the image of the fence agents without a container engine: it runs the Dockerfile's commands
// in a root from debootstrap, and starts that root as the manager's pod does. It needs root.
//
// Devices and clouds are played by servers of the tests, in a network namespace that has no way out.
package fenceagents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab/debianroot"
)

const checkout = "../../.."

// image is a stage of a Dockerfile.
type image struct {
	suite, user string
	commands    []string
	entrypoint  []string
	// root is the directory with its files.
	root string
}

var (
	agentImage image
	// hypervisor has Debian's SSH server, which this machine then does not need to install.
	hypervisor = image{suite: "trixie", user: "0:0", commands: []string{"apt-get install --yes --no-install-recommends openssh-server"}}
)

func TestMain(m *testing.M) {
	if err := buildImages(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

func buildImages() (err error) {
	if agentImage, err = readStage("fence-agents"); err != nil {
		return err
	}
	if err := errors.Join(agentImage.build("agents"), hypervisor.build("hypervisor")); err != nil {
		return err
	}
	return run(exec.Command("go", "build", "-o", agentImage.root+"/fence-agents", checkout+"/cmd/fence-agents"))
}

func readStage(name string) (image, error) {
	text, err := os.ReadFile(checkout + "/Dockerfile")
	if err != nil {
		return image{}, err
	}
	_, stage, found := strings.Cut(strings.ReplaceAll(string(text), "\\\n", ""), "FROM debian:13-slim AS "+name+"\n")
	if !found {
		return image{}, fmt.Errorf("the Dockerfile has no stage %s on Debian 13: name its suite in readStage", name)
	}
	stage, _, _ = strings.Cut(stage, "\nFROM ")
	i := image{suite: "trixie"}
	for line := range strings.Lines(stage) {
		switch instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case instruction == "RUN":
			i.commands = append(i.commands, rest)
		case instruction == "USER":
			i.user = rest
		case instruction == "ENTRYPOINT":
			err = errors.Join(err, json.Unmarshal([]byte(rest), &i.entrypoint))
		case rest == "--from=build /licenses/fence-agents /licenses": // no agent reads them
		case instruction != "" && instruction != "#" && rest != "--from=build /fence-agents /fence-agents":
			err = errors.Join(err, fmt.Errorf("readStage cannot carry out %q of the Dockerfile: add it there", line))
		}
	}
	return i, err
}

// build makes the root, unless the cache has one from the same commands.
func (i *image) build(name string) (err error) {
	i.root, err = debianroot.Ensure(context.Background(), "fence-agents/"+name, i.suite, i.commands)
	return err
}

func run(command *exec.Cmd) error {
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", command, err, out)
	}
	return nil
}

// container is an image with what a pod adds to it.
type container struct {
	image
	network string
	env     []string
	// mounts has directories of this machine by their paths in the container.
	mounts map[string]string
}

// command runs a program as the image's user. Only the mounts are writable.
func (c container) command(ctx context.Context, args ...string) *exec.Cmd {
	script := "set -e; root=$1 user=$2; shift 2\n"
	for target := range c.mounts {
		script += fmt.Sprintf("mkdir -p \"$root\"%q\n", target)
	}
	script += `mount --bind -o ro "$root" "$root"; mount -t proc proc "$root/proc"; mount --rbind /dev "$root/dev"` + "\n"
	for target, source := range c.mounts {
		script += fmt.Sprintf("mount --bind %q \"$root\"%q\n", source, target)
	}
	script += `exec chroot --userspec="$user" "$root" "$@"`
	command := debianroot.Isolated(ctx, append([]string{"nsenter", "--net=" + c.network, "sh", "-c", script, "sh", c.root, c.user}, args...)...)
	command.Env = append([]string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}, c.env...)
	return command
}

// start runs a program until the test ends.
func (c container) start(t *testing.T, args ...string) {
	t.Helper()
	command := c.command(t.Context(), args...)
	command.Stdout, command.Stderr = t.Output(), t.Output()
	must(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // it is killed
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
