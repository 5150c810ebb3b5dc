// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package draw

import (
	"os"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/model/matrix"
)

func table(t *testing.T) matrix.Matrix {
	t.Helper()
	text, err := os.ReadFile("../../../model/scenario/matrix.csv")
	if err != nil {
		t.Fatal(err)
	}
	m, err := matrix.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// TestCasesAreInMatrix checks that the matrix has every state that can be drawn, and that every fault is drawn.
func TestCasesAreInMatrix(t *testing.T) {
	m := table(t)
	met := map[string]bool{}
	for n := range uint64(2000) {
		f := Case(7, n)
		if f != Case(7, n) {
			t.Fatalf("case %d differs when it is drawn again", n)
		}
		for _, s := range f.States() {
			if _, err := m.Expect(s); err != nil {
				t.Errorf("%s: %v", f, err)
			}
		}
		for _, word := range []string{string(f.Host), "bmc " + string(f.Device), "api " + f.API.String(), "peers " + f.Peers.String()} {
			met[word] = true
		}
	}
	for _, word := range []string{"", "power lost", "hangs", "hangs, silent", "bmc clear", "bmc ignore", "bmc lie-off", "bmc dead",
		"api none", "api in", "api out", "api both", "peers none", "peers in", "peers out", "peers both"} {
		if !met[word] {
			t.Errorf("%q is never drawn", word)
		}
	}
}

// TestStates checks some cases whose states are evident.
func TestStates(t *testing.T) {
	m := table(t)
	for _, c := range []struct {
		f    Faults
		want []string
	}{
		{Faults{Device: bmc.Clear}, []string{"Healthy"}},
		{Faults{Kubelet: true, Device: bmc.LieOff}, []string{"KubeletDown"}},
		{Faults{Host: PowerLost, Device: bmc.Clear}, []string{"Lost"}},
		{Faults{Host: PowerLost, Device: bmc.Ignore}, []string{"Lost"}},
		{Faults{Host: PowerLost, Device: bmc.Dead}, []string{"Silent"}},
		{Faults{Host: HangUserspace, Device: bmc.Clear}, []string{"Hung"}},
		{Faults{Host: HangUserspace, Device: bmc.LieOff}, []string{"Hung", "Unknown"}},
		{Faults{Kubelet: true, Runtime: true, Agent: true, App: true, Device: bmc.LieOff}, []string{"Hung", "Unknown"}},
		{Faults{Kubelet: true, Runtime: true, Agent: true, App: true, API: fault.Both, Peers: fault.Both, Device: bmc.LieOff}, []string{"Lost"}},
		{Faults{Host: HangDead, Device: bmc.Clear}, []string{"Lost"}},
		{Faults{Host: HangDead, Device: bmc.Ignore}, []string{"Lost", "Silent"}},
		{Faults{Peers: fault.Both, Device: bmc.Clear}, []string{"Isolated"}},
		{Faults{Peers: fault.In, Device: bmc.Clear}, []string{"Healthy", "Isolated"}},
		{Faults{API: fault.Both, Peers: fault.Both, Device: bmc.LieOff}, []string{"Lost"}},
		{Faults{API: fault.In, Peers: fault.Both, Device: bmc.LieOff}, []string{"Isolated", "Lost", "Silent", "Unknown"}},
		{Faults{API: fault.In, Peers: fault.Both, Device: bmc.Clear}, []string{"Isolated", "Lost", "Unknown"}},
		{Faults{Kubelet: true, API: fault.In, Peers: fault.Both, Device: bmc.Clear}, []string{"Isolated", "Lost"}},
	} {
		var got []string
		for _, s := range c.f.States() {
			row, err := m.Expect(s)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, row.Verdicts...)
		}
		slices.Sort(got)
		if got = slices.Compact(got); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.f, got, c.want)
		}
	}
}

func TestExcuse(t *testing.T) {
	const hold, fence = v1alpha1.NotServingHold, v1alpha1.NotServingFence
	for name, c := range map[string]struct {
		f       Faults
		verdict string
		setting v1alpha1.WhenNotServing
		want    Excuse
	}{
		"a lost host's application moves":            {Faults{Host: PowerLost, Device: bmc.Ignore}, "Lost", hold, NoExcuse},
		"a silent host is fenced":                    {Faults{Host: HangDead, Device: bmc.Clear}, "Silent", hold, NoExcuse},
		"an unharmed application needs no device":    {Faults{Kubelet: true, Device: bmc.Dead}, "KubeletDown", hold, NoExcuse},
		"a hung host is fenced on request":           {Faults{Host: HangUserspace, Device: bmc.Clear}, "Hung", fence, NoExcuse},
		"a hung host is held by default":             {Faults{Host: HangUserspace, Device: bmc.Clear}, "Hung", hold, SettingHolds},
		"nothing is proven without a device":         {Faults{Host: PowerLost, Device: bmc.Dead}, "Silent", fence, DeviceFails},
		"a device that lies fences nothing":          {Faults{Host: HangUserspace, Device: bmc.LieOff}, "Hung", fence, DeviceFails},
		"an application fails on a healthy node":     {Faults{App: true, Device: bmc.Clear}, "AppDown", fence, NodeIsHealthy},
		"doubt holds also where the app would fence": {Faults{API: fault.In, Peers: fault.Both, Device: bmc.Clear}, "Unknown", fence, InDoubt},
	} {
		if got := c.f.Excuse(c.verdict, c.setting); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestEveryRoutineIsDrawn(t *testing.T) {
	met := map[Routine]bool{}
	for n := range uint64(200) {
		met[RoutineOf(7, n)] = true
	}
	if len(met) != 2*len(works) {
		t.Errorf("only these are drawn: %v", met)
	}
}
