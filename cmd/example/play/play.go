// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package play plays three failures on a made-up cluster, with Kubernetes alone and with Holdfast. It is what a new user runs first,
// so it must compile quickly: it uses no client of Kubernetes.
package play

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/scenario"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// Example is what three failures do to a made-up cluster, with Kubernetes alone and with Holdfast.
type Example struct {
	// Setting says that this is a simulation, and of what.
	Setting  []string     `json:"setting"`
	Failures []Comparison `json:"failures"`
	// Notes say what the simulation assumes.
	Notes []string `json:"notes"`
}

// Comparison is one failure, played twice.
type Comparison struct {
	Fault string `json:"fault"`
	Means string `json:"means"`
	Alone Course `json:"kubernetesAlone"`
	With  Course `json:"withHoldfast"`
	// Remarks say what Holdfast had said beforehand, if the pod stays held.
	Remarks []string `json:"remarks,omitempty"`
	// sentence is the failure in the language of the simulation.
	sentence string
}

// Event is something that happens, After the failure.
type Event struct {
	After float64 `json:"afterSeconds"`
	What  string  `json:"what"`
}

// Course is what happens after a failure.
type Course struct {
	Events []Event `json:"events"`
	// DownSeconds is how long clients got no answer, and Serves whether they get one in the end.
	DownSeconds float64 `json:"downSeconds"`
	Serves      bool    `json:"serves"`
	Outcome     string  `json:"outcome"`
}

const (
	examplePod = "db-0"
	// longest is how long a failure is followed.
	longest = 30 * time.Minute
)

var (
	// exampleCluster has three nodes, and all settings at their defaults.
	exampleCluster = []string{"app " + examplePod, "device bmc"}
	// exampleWatchdog takes the step forecast.AddWatchdog, with the defaults.
	exampleWatchdog = []string{"2 witnesses watch", "host has a watchdog that is no longer fed after 20s and resets after 60s", "policy minimumProof=SelfFenced"}
	exampleFailures = []Comparison{
		{Fault: "kubelet", sentence: "kubelet dies", Means: "The kubelet dies, and the database keeps running"},
		{Fault: "power", sentence: "host loses power", Means: "The node loses power, and its BMC still answers"},
		{Fault: "dark", sentence: "host goes dark", Means: "The node dies together with its BMC, as after a pulled power cord"},
	}
)

// Failures plays the example.
func Failures() (*Example, error) {
	out := &Example{
		Setting: []string{
			"A simulation: Holdfast's real engine decides in a model of Kubernetes. No cluster is touched.",
			"The database " + examplePod + " is a StatefulSet's pod, on one of three servers. Each server has a BMC,",
			"the controller through which Holdfast can power it off. All settings are the defaults."},
		Notes: []string{"Times count from the failure. Real API servers, BMCs, storage and databases add their own time."},
	}
	for _, c := range exampleFailures {
		if err := c.play(); err != nil {
			return nil, fmt.Errorf("cannot play the example's fault %s: %w", c.Fault, err)
		}
		out.Failures = append(out.Failures, c)
	}
	return out, nil
}

func (c *Comparison) play() error {
	alone, err := startExample(c.sentence)
	if err != nil {
		return err
	}
	with, err := startExample(c.sentence)
	if err != nil {
		return err
	}
	c.Alone = alone.withoutHoldfast()
	c.With = with.withHoldfast()
	if c.With.Serves || with.ifDark.Step != forecast.AddWatchdog {
		return nil
	}
	helped, err := startExample(c.sentence, exampleWatchdog...)
	if err != nil {
		return err
	}
	c.Remarks = []string{
		fmt.Sprintf("Holdfast does not guess: a silent node may still write. It had forecast this (%s)", with.ifDark.Outcome),
		"and named the remedy, a hardware watchdog. With one, " + examplePod + " moves by itself and is " + helped.withHoldfast().Outcome + "."}
	return nil
}

// exampleRun is the example's cluster from the moment of a failure.
type exampleRun struct {
	*scenario.Simulation
	// ifDark is the forecast from before the failure.
	ifDark forecast.Result
	pod    *world.Pod
	course Course
	// seenAt is when a client last asked, and downAt when one first got no answer.
	failedAt, seenAt, downAt, down time.Duration
}

func startExample(fault string, more ...string) (*exampleRun, error) {
	r := &exampleRun{Simulation: scenario.New("node-3", "1")}
	if err := r.Execute(slices.Concat(exampleCluster, more)...); err != nil {
		return nil, err
	}
	r.Advance(world.WarmUp)
	host := r.Forecast()
	r.ifDark, r.pod, r.failedAt, r.seenAt, r.course.Serves = host.IfDark(host.Pods[0]), r.Pods[0], r.Now, r.Now, true
	return r, r.Execute(fault)
}

// tellOnce adds an event the first time that it is so.
func (r *exampleRun) tellOnce(so bool, what string) {
	if so && !slices.ContainsFunc(r.course.Events, func(e Event) bool { return e.What == what }) {
		r.course.Events = append(r.course.Events, Event{wholeSeconds(r.Now - r.failedAt), what})
	}
}

// ask is a client of the database. It reports whether the simulation is over.
func (r *exampleRun) ask() (over bool) {
	if !r.course.Serves {
		r.down += r.Now - r.seenAt
	}
	if r.seenAt, r.course.Serves = r.Now, r.Serves(r.pod.App); !r.course.Serves && r.down == 0 {
		r.downAt = r.Now - r.failedAt
	}
	r.tellOnce(r.moved(), examplePod+" serves on another node")
	return r.moved() || r.Now-r.failedAt >= longest
}

func (r *exampleRun) moved() bool {
	return slices.ContainsFunc(r.Successors, func(s evidence.Successor) bool { return s.Serving == evidence.ServingYes })
}

func (r *exampleRun) withoutHoldfast() Course {
	for r.Alone = true; !r.ask(); r.Pass(world.Tick) {
		r.tellOnce(r.Host.Node.Ready == evidence.ReadyUnknown, "the node is NotReady")
		r.tellOnce(!r.pod.InServices(), examplePod+" is taken out of its Service")
		r.tellOnce(r.pod.Terminating && !r.pod.Removed, examplePod+" is stuck in Terminating")
	}
	return r.end()
}

// saidBriefly has the actions of the example, in words that fit its column.
var saidBriefly = map[plan.Kind]string{
	plan.ArmHold:     "holds " + examplePod + ": nobody may delete or replace it",
	plan.PinEndpoint: "keeps " + examplePod + " in its Service, since it answers",
	plan.SwitchOff:   "sends the BMC a power-off command, to be sure",
	plan.RecordProof: "has proof that the node cannot write",
	plan.DeletePod:   "releases " + examplePod + " and its volume",
}

func (r *exampleRun) withHoldfast() Course {
	for !r.ask() {
		round := r.Act()
		for _, a := range round.Done {
			r.tellOnce(saidBriefly[a.Kind] != "", saidBriefly[a.Kind])
		}
		r.tellOnce(round.Advice().Blocked == advice.BlockNoMethod, "has no proof, and asks a person to confirm")
		r.Wait(round.Next(), func() bool { return r.ask() || r.Changed })
	}
	return r.end()
}

func (r *exampleRun) end() Course {
	c, minutes := r.course, int(longest/time.Minute)
	switch c.DownSeconds = wholeSeconds(r.down); {
	case !c.Serves && r.downAt > 0:
		c.Outcome = fmt.Sprintf("down from %.0f s, and still after %d min", wholeSeconds(r.downAt), minutes)
	case !c.Serves:
		c.Outcome = fmt.Sprintf("still down after %d min", minutes)
	case !r.moved():
		c.Outcome = fmt.Sprintf("down for %.0f s in %d min", c.DownSeconds, minutes)
	default:
		c.Outcome = fmt.Sprintf("down for %.0f s", c.DownSeconds)
	}
	return c
}

// wholeSeconds rounds up.
func wholeSeconds(d time.Duration) float64 { return math.Ceil(d.Seconds()) }
