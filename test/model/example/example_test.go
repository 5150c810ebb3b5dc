// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package example records what cmd/example and kubectl guard simulate --example print.
package example

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-dev/holdfast/cmd/example/recording"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/story"
)

var update = flag.Bool("update", false, "write the recording")

const (
	file    = "../../../cmd/example/recording/example.json"
	command = "go test ./test/model/example -v"
	pod     = "db-0"
	// defaults is a cluster of three nodes with all settings at their defaults.
	defaults     = "app " + pod + "; device bmc"
	withWatchdog = defaults + "; 2 witnesses watch; policy minimumProof=SelfFenced; " +
		"host has a watchdog that is no longer fed after 20s and resets after 60s"
	// longest is how long a failure is followed, and askEvery how often a client asks while no manager runs.
	longest  = 30 * time.Minute
	askEvery = 250 * time.Millisecond
)

func TestRecordingIsCurrent(t *testing.T) {
	played := playAll(t)
	t.Log("\n", played)
	if *update {
		text, err := json.MarshalIndent(played, "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		err = os.WriteFile(file, append(text, '\n'), 0o644)
		if err != nil {
			t.Fatal(err)
		}
		return
	}
	recorded, err := recording.Read()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(recorded, played); diff != "" {
		t.Errorf("the example has changed (- recorded, + played). If that is right, run %s -update\n%s", command, diff)
	}
}

func playAll(t *testing.T) *recording.Example {
	t.Helper()
	compare := func(fault, sentence, means string) recording.Comparison {
		return recording.Comparison{Fault: fault, Means: means,
			Alone: play(t, defaults, sentence, (*run).withoutHoldfast),
			With:  play(t, defaults, sentence, (*run).withHoldfast)}
	}
	kubelet := compare("kubelet", "kubelet dies", "The kubelet dies, and the database keeps running")
	power := compare("power", "host loses power", "The node loses power, and its BMC still answers")
	dark := compare("dark", "host goes dark", "The node dies together with its BMC, as after a pulled power cord")
	helped := play(t, withWatchdog, "host goes dark", (*run).withHoldfast)
	if dark.With.Serves || !helped.Serves {
		t.Fatalf("the remarks need a pod that only a watchdog moves. Without one it is %s, and with one %s", dark.With.Outcome, helped.Outcome)
	}
	dark.Remarks = []string{
		"Holdfast does not guess: a silent node may still write. An app's status warns of this case.",
		"With a hardware watchdog, " + pod + " moves by itself and is " + helped.Outcome + "."}
	return &recording.Example{
		Setting: []string{
			"A recording: Holdfast's real controllers ran in a model of Kubernetes. No cluster is touched.",
			"The database " + pod + " is a StatefulSet's pod, on one of three servers. Each server has a BMC,",
			"the controller through which Holdfast can power it off. All settings are the defaults."},
		Failures: []recording.Comparison{kubelet, power, dark},
		Notes: []string{
			"Times count from the failure. Real API servers, BMCs, storage and databases add their own time.",
			"To run it yourself, in Holdfast's repository: " + command},
	}
}

// run is the example's cluster from the moment of a failure.
type run struct {
	*story.Story
	course recording.Course
	// askedAt is when a client last asked. downAt is how long after the failure one first got no answer, and down for how long in all.
	failedAt, askedAt, downAt, down time.Duration
}

func play(t *testing.T, cluster, fault string, follow func(*run)) recording.Course {
	t.Helper()
	r := &run{course: recording.Course{Serves: true}}
	synctest.Test(t, func(t *testing.T) {
		teller := story.Teller{Start: reconcilers.Start(t.Context()), OnStory: func(s *story.Story) { r.Story = s }}
		_, err := teller.Rewrite("host node-3 boot b1\n" + cluster + "\nat 0s " + fault)
		if err != nil {
			t.Fatal(err)
		}
		r.failedAt = r.Now
		r.askedAt = r.Now
		follow(r)
	})
	r.course.DownSeconds = wholeSeconds(r.down)
	r.course.Outcome = r.outcome()
	return r.course
}

func (r *run) withoutHoldfast() {
	r.Alone = true
	db := r.Pods[0]
	for r.ask(); !r.over(); r.ask() {
		r.tellOnce(r.Host.Node.Ready == evidence.ReadyUnknown, "the node is NotReady")
		r.tellOnce(!db.InServices(), pod+" is taken out of its Service")
		r.tellOnce(db.Terminating && !db.Removed, pod+" is stuck in Terminating")
		r.Pass(askEvery)
	}
}

// saidBriefly has the actions of the example, in words that fit its column.
var saidBriefly = map[plan.Kind]string{
	plan.ArmHold:     "holds " + pod + ": nobody may delete or replace it",
	plan.PinEndpoint: "keeps " + pod + " in its Service, since it answers",
	plan.SwitchOff:   "sends the BMC a power-off command, to be sure",
	plan.RecordProof: "has proof that the node cannot write",
	plan.DeletePod:   "releases " + pod + " and its volume",
}

func (r *run) withHoldfast() {
	for r.ask(); !r.over(); r.ask() {
		round := r.Act()
		for _, a := range round.Done {
			r.tellOnce(saidBriefly[a.Kind] != "", saidBriefly[a.Kind])
		}
		r.tellOnce(round.Advice().Blocked == advice.BlockNoMethod, "has no proof, and asks a person to confirm")
		r.Wait(round.Next(), func() bool {
			r.ask()
			return r.over() || r.Changed
		})
	}
}

// ask is a client of the database.
func (r *run) ask() {
	if !r.course.Serves {
		r.down += r.Now - r.askedAt
	}
	r.askedAt = r.Now
	r.course.Serves = r.Serves("shop/" + pod)
	if !r.course.Serves && r.down == 0 {
		r.downAt = r.Now - r.failedAt
	}
	r.tellOnce(r.moved(), pod+" serves on another node")
}

func (r *run) over() bool { return r.moved() || r.Now-r.failedAt >= longest }

func (r *run) moved() bool {
	return slices.ContainsFunc(r.Successors, func(s evidence.Successor) bool { return s.Serving == evidence.ServingYes })
}

// tellOnce adds an event the first time that it is so.
func (r *run) tellOnce(so bool, what string) {
	if so && !slices.ContainsFunc(r.course.Events, func(e recording.Event) bool { return e.What == what }) {
		r.course.Events = append(r.course.Events, recording.Event{After: wholeSeconds(r.Now - r.failedAt), What: what})
	}
}

func (r *run) outcome() string {
	switch {
	case !r.course.Serves && r.downAt > 0:
		return fmt.Sprintf("down from %.0f s, and still after %.0f min", wholeSeconds(r.downAt), longest.Minutes())
	case !r.course.Serves:
		return fmt.Sprintf("still down after %.0f min", longest.Minutes())
	case !r.moved():
		return fmt.Sprintf("down for %.0f s in %.0f min", wholeSeconds(r.down), longest.Minutes())
	}
	return fmt.Sprintf("down for %.0f s", wholeSeconds(r.down))
}

// wholeSeconds rounds up.
func wholeSeconds(d time.Duration) float64 { return math.Ceil(d.Seconds()) }
