// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package pinned

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
)

// work knows which packages the missing binaries consist of, and which of them are compiled.
type work struct {
	mu sync.Mutex
	// packages has the packages of each binary by its name. It is nil until all are listed.
	packages map[string][]string
	compiled map[string]bool
	built    map[string]bool
}

func newWork() *work { return &work{compiled: map[string]bool{}, built: map[string]bool{}} }

// download fetches the sources of the binaries, so that the later ones are there when their builds begin.
// It ignores errors, which those builds will report.
func (w *work) download(ctx context.Context, missing []entry) {
	packages := map[string][]string{}
	for _, e := range missing {
		cmd := exec.CommandContext(ctx, "go", "list", "-deps", "-buildvcs=false", "-tags="+strings.Join(e.spec.Tags, ","), e.spec.Package)
		cmd.Dir = e.module
		cmd.Env = buildEnv(e.spec.CGO)
		text, err := cmd.Output()
		if err != nil {
			return
		}
		packages[e.spec.Name] = strings.Fields(string(text))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.packages = packages
}

// noteCompiled takes a line that go build -v has printed, and reports whether it names a package.
func (w *work) noteCompiled(line string) bool {
	if strings.ContainsAny(line, " \t:") {
		return false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.compiled[line] = true
	return true
}

// noteBuilt counts all packages of a binary as compiled. go build does not print those that its cache had.
func (w *work) noteBuilt(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.built[name] = true
}

// left says how much is still to do for all binaries.
func (w *work) left() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.packages == nil {
		return "downloads go on beside it"
	}
	done := map[string]bool{}
	for name, packages := range w.packages {
		for _, p := range packages {
			done[p] = done[p] || w.built[name] || w.compiled[p]
		}
	}
	left := 0
	for _, is := range done {
		if !is {
			left++
		}
	}
	return fmt.Sprintf("at most %d of %d packages are left for all programs", left, len(done))
}
