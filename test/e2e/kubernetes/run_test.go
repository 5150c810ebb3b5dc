// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package kubernetes

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// programs has the path of each of [components.KubernetesTestSpecs].
type programs map[string]string

func build(t *testing.T) programs {
	t.Helper()
	paths, err := pinned.Ensure(t.Context(), "../../..", components.KubernetesTestSpecs(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// loadImages gives the hosts one image with agnhost and BusyBox, under the names that the cases ask for.
func (s stage) loadImages(p programs) {
	debian, err := s.Lab.Debian(s.Ctx, "busybox-static")
	s.Must(err)
	files := []mkimage.File{{Source: p["agnhost"], Target: "/agnhost"}}
	for _, command := range []string{"sh", "sleep", "test"} { // the shell has the others built in
		files = append(files, mkimage.File{Source: debian.Path("/bin/busybox"), Target: "/bin/" + command})
	}
	// The cases of StatefulSets make a pod unready by moving the first of these to /tmp.
	for _, path := range []string{"/localhost.crt", "/tmp/keep"} {
		files = append(files, mkimage.File{Source: "testdata/driver.yaml", Target: path})
	}
	listed, err := exec.CommandContext(s.Wait(), p["e2e.test"], "--list-images").Output()
	s.Must(err)
	for i, reference := range strings.Fields(string(listed)) {
		image := mkimage.Image{Reference: reference, Env: []string{"PATH=/bin:/"}, Files: files}
		name, _, _ := strings.Cut(filepath.Base(reference), ":")
		switch name {
		case "agnhost", "glibc-dns-testing", "pause", "nginx":
			image.Entrypoint = []string{"/agnhost"}
			image.Cmd = []string{"pause"}
		case "busybox":
			image.Cmd = []string{"sh"}
		default:
			continue
		}
		tar := filepath.Join(s.T.TempDir(), fmt.Sprintf("kubernetes-%d.tar", i))
		s.Must(image.WriteFile(tar))
		s.Must(s.Lab.LoadImage(s.Ctx, tar))
	}
}

type result struct {
	passed  bool
	failure string
	// namespace is known only after a failure.
	namespace string
	// output is the log of the case. After a failure it has the Events of the namespace, as "{source} reason: message".
	output string
}

// results has the cases that have run, by name.
type results map[string]result

func (all results) failed() (names []string) {
	for name, r := range all {
		if !r.passed {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// runCases runs the cases that match a pattern. The log and the report stay in a folder with the run's name.
func (s stage) runCases(p programs, run string, patterns []string) results {
	dir := filepath.Join(s.Lab.Root(), "out", "test-kubernetes", run)
	s.Must(os.RemoveAll(dir))
	s.Must(os.MkdirAll(dir, 0o755))
	log, err := os.Create(filepath.Join(dir, "log"))
	s.Must(err)
	defer log.Close()
	s.T.Log("running the cases, with their output in", log.Name())
	driver, err := filepath.Abs("testdata/driver.yaml")
	s.Must(err)

	ginkgo := exec.CommandContext(s.Ctx, p["ginkgo"], "--procs=6", "--seed=1", "--timeout=90m", "--no-color", "-v", "--silence-skips",
		"--output-dir="+dir, "--json-report=report.json",
		"--focus="+strings.Join(patterns, "|"), "--skip="+strings.Join(beyondTheLab, "|"),
		p["e2e.test"], "--", "--provider=skeleton", "--kubeconfig="+s.Lab.Kubeconfig(),
		"--kubectl-path="+filepath.Join(s.Lab.StateDir(), "bin", "kubectl"), "--storage.testdriver="+driver)
	ginkgo.Env = append(os.Environ(), "HOME="+s.Lab.StateDir())
	ginkgo.Stdout = log
	ginkgo.Stderr = log
	exit := ginkgo.Run()
	all, err := readReport(filepath.Join(dir, "report.json"))
	if err != nil || len(all) == 0 {
		s.T.Fatalf("%d cases have run (%v, %v): see %s", len(all), exit, err, log.Name())
	}
	return all
}

// readReport reads Ginkgo's report. A run that was cut short is an error, because its other cases count as skipped.
func readReport(file string) (results, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var suites []struct {
		SpecialSuiteFailureReasons []string
		SpecReports                []struct {
			ContainerHierarchyTexts           []string
			LeafNodeType, LeafNodeText, State string
			CapturedGinkgoWriterOutput        string
			Failure                           struct{ Message string }
			SpecEvents                        []step
		}
	}
	if err := json.Unmarshal(text, &suites); err != nil {
		return nil, err
	}
	all := results{}
	for _, suite := range suites {
		if len(suite.SpecialSuiteFailureReasons) > 0 {
			return all, fmt.Errorf("the run has failed: %q", suite.SpecialSuiteFailureReasons)
		}
		for _, c := range suite.SpecReports {
			if c.LeafNodeType != "It" || c.State == "skipped" || c.State == "pending" {
				continue
			}
			texts := slices.DeleteFunc(append(c.ContainerHierarchyTexts, c.LeafNodeText), func(s string) bool { return s == "" })
			all[strings.Join(texts, " ")] = result{passed: c.State == "passed", failure: c.Failure.Message,
				namespace: dumpedNamespace(c.SpecEvents), output: c.CapturedGinkgoWriterOutput}
		}
	}
	return all, nil
}

type step struct{ Message string }

// dumpedNamespace returns the first namespace whose Events a case has printed after its failure.
func dumpedNamespace(steps []step) string {
	for _, s := range steps {
		if quoted, ok := strings.CutPrefix(s.Message, "Collecting events from namespace "); ok {
			return strings.Trim(quoted, `".`)
		}
	}
	return ""
}
