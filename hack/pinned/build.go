// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package pinned

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// shownOutput is how much of a failed build's output an error carries, in
// bytes from its end.
const shownOutput = 4096

// SharedFlags are the flags of every build, also of those that make starts. Go compiles a package again for other flags.
var SharedFlags = []string{"-trimpath", "-gcflags=all=-dwarf=false"}

// build makes the entry's directory. The caller holds the entry's lock.
func (e entry) build(ctx context.Context, w *work) error {
	partial := e.dir + ".partial"
	if err := os.RemoveAll(partial); err != nil {
		return err
	}
	if err := os.MkdirAll(partial, 0o755); err != nil {
		return err
	}
	defer os.RemoveAll(partial)
	if err := e.compile(ctx, filepath.Join(partial, e.spec.Name), w); err != nil {
		return err
	}
	if err := os.RemoveAll(e.dir); err != nil {
		return err
	}
	return os.Rename(partial, e.dir)
}

// compile runs go build, at a low priority where nice exists, in a process
// group of its own that ends with ctx.
func (e entry) compile(ctx context.Context, output string, w *work) error {
	argv := []string{"go", "build", "-v"}
	if e.spec.Test {
		argv = []string{"go", "test", "-c", "-vet=off"}
	}
	argv = append(argv, SharedFlags...)
	argv = append(argv,
		"-buildvcs=false",
		"-tags="+strings.Join(e.spec.Tags, ","),
		"-ldflags="+strings.Join(append([]string{"-s", "-w"}, e.spec.LDFlags...), " "),
		"-o", output, e.spec.Package,
	)
	if _, err := exec.LookPath("nice"); err == nil {
		argv = append([]string{"nice", "-n", "10"}, argv...)
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.Dir = e.module
	cmd.Env = buildEnv(e.spec.CGO)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	out := &buildOutput{work: w}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Run(); err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		return fmt.Errorf("build %s in %s: %w\n%s", e.spec.Package, e.spec.Dir, err, tail(append(out.messages, out.partial...), shownOutput))
	}
	return nil
}

// buildOutput separates the messages of go build -v from the names of the packages that it compiles.
type buildOutput struct {
	work              *work
	messages, partial []byte
}

func (o *buildOutput) Write(text []byte) (int, error) {
	o.partial = append(o.partial, text...)
	for {
		line, rest, complete := bytes.Cut(o.partial, []byte("\n"))
		if !complete {
			return len(text), nil
		}
		if !o.work.noteCompiled(string(line)) {
			o.messages = fmt.Appendf(o.messages, "%s\n", line)
		}
		o.partial = rest
	}
}

// buildEnv is the caller's environment with the settings that a pinned build
// must not take from it.
func buildEnv(cgo bool) []string {
	enabled := "CGO_ENABLED=0"
	if cgo {
		enabled = "CGO_ENABLED=1"
	}
	// The compiler and the linker collect garbage less often, until they have 2 GiB.
	return append(os.Environ(), "GOFLAGS=-mod=readonly", "GOWORK=off", "GOGC=400", "GOMEMLIMIT=2GiB", enabled)
}

func tail(b []byte, n int) []byte {
	b = bytes.TrimSpace(b)
	if len(b) > n {
		b = append([]byte("…"), b[len(b)-n:]...)
	}
	return b
}
