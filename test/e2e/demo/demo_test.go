// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// setupTimeout includes the builds of the lab's components with empty caches.
const setupTimeout = 35 * time.Minute

// TestDemoFails shows that the demo detects a broken promise. Its subtests use one lab.
func TestDemoFails(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Fatal("the demo needs a lab: run this as root")
	}
	ctx, cancel := context.WithTimeout(t.Context(), setupTimeout)
	defer cancel()
	name := fmt.Sprintf("demo-%d", os.Getpid())
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		defer cancel()
		if _, err := lab.Down(ctx, name); err != nil {
			t.Error(err)
		}
	})
	t.Run("without Holdfast", func(t *testing.T) {
		expectFailure(ctx, t, []string{"--lab", name, "--keep", "--without-holdfast"},
			"demo: the first promise does not hold: nothing holds the ledger: Holdfast is not installed",
			"kubectl delete --force was carried out", "still writes")
	})
	startKubelets(ctx, t, name)
	t.Run("with a dead BMC", func(t *testing.T) { checkDeadBMC(ctx, t, name) })
}

// checkDeadBMC plays only the second fault: the first one needs no BMC.
func checkDeadBMC(ctx context.Context, t *testing.T, name string) {
	var out bytes.Buffer
	c, err := cluster.SetUp(ctx, cluster.Options{Lab: name})
	if c != nil {
		defer c.Detach()
	}
	if err != nil {
		t.Fatal(err)
	}
	d := &demo{printer: newPrinter(&out), cluster: c, o: options{bmcDead: true}}
	if err := d.chooseHost(ctx); err != nil {
		t.Fatal(err)
	}
	err = d.cutPower(ctx)
	t.Log(out.String())
	if err == nil || !strings.Contains(err.Error(), "the ledger was not migrated") || !strings.Contains(err.Error(), "cannot be fenced") {
		t.Errorf("the second promise: %v", err)
	}
	if story := out.String(); strings.Contains(story, "step Releasing") || strings.Contains(story, "pod shop/ledger-0 released") {
		t.Error("a pod was released without proof")
	}
}

// expectFailure runs the demo, which has to exit with 1 and end with the given sentence and texts.
func expectFailure(ctx context.Context, t *testing.T, args []string, sentence string, words ...string) string {
	t.Helper()
	var out bytes.Buffer
	code := run(ctx, args, &out)
	t.Log(out.String())
	if code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	// The output is wrapped, so the words are compared.
	story := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range append(words, sentence) {
		if !strings.Contains(story, strings.Join(strings.Fields(want), " ")) {
			t.Errorf("the output does not have %q", want)
		}
	}
	if strings.Contains(story, "both promises held") {
		t.Error("the output claims that both promises held")
	}
	return out.String()
}

// startKubelets starts the kubelets that a run of the demo left stopped.
func startKubelets(ctx context.Context, t *testing.T, name string) {
	t.Helper()
	l, err := lab.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range l.Hosts() {
		if err := h.StartKubelet(ctx); err != nil {
			t.Fatal(err)
		}
		if err := h.WaitReady(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWideTableKeepsItsColumns(t *testing.T) {
	got := narrow([]string{
		"NAME                NODE     VERDICT   STEP       PROOF            APPS   SINCE   AGE   BLOCKED      HOST-BACK   OBSERVE-ONLY",
		"host-3-2f0b7f6e-1   host-3   Lost      Resolved   PowerOff (bmc)   1      12s     14s   NotBlocked               ",
	})
	want := []string{
		"NAME                NODE     VERDICT   STEP       PROOF            SINCE   BLOCKED      HOST-BACK   ",
		"host-3-2f0b7f6e-1   host-3   Lost      Resolved   PowerOff (bmc)   12s     NotBlocked               ",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the table is\n%s", strings.Join(got, "\n"))
	}
	if padded := want[0] + "   "; !slices.Equal(wrap(padded, "  ", "    "), []string{"  " + strings.TrimSpace(padded)}) {
		t.Error("a row that fits without its padding was wrapped")
	}
	fits := []string{"NAME   AGE", "a      1s"}
	if got := narrow(slices.Clone(fits)); !slices.Equal(got, fits) {
		t.Errorf("a table that fits was changed: %q", got)
	}
}

func TestForecastThatHoldsOnlyForAHangIsExplained(t *testing.T) {
	var out bytes.Buffer
	p := newPrinter(&out)
	p.explainForecast(nil)
	p.explainForecast(&v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Host: "host-1"})
	p.explainForecast(&v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Host: "host-2", OnlyIfHung: true, Message: "why"})
	if want := "\nStaysHeld is the forecast for a further failure, of host-2, and holds only for a hang: why.\n"; out.String() != want {
		t.Errorf("the demo says %q, want %q", out.String(), want)
	}
}

func TestWrap(t *testing.T) {
	word := strings.Repeat("x", 60)
	for _, c := range []struct {
		text string
		want []string
	}{
		{"short", []string{"> short"}},
		{"a   table   row", []string{"> a   table   row"}},
		{word + " " + word, []string{"> " + word, "  " + word}},
		{strings.Repeat("y", 120), []string{"> " + strings.Repeat("y", 120)}},
	} {
		if got := wrap(c.text, "> ", "  "); strings.Join(got, "\n") != strings.Join(c.want, "\n") {
			t.Errorf("wrap %q: got %q, want %q", c.text, got, c.want)
		}
	}
}
