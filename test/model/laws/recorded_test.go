// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/model/alone"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// TestModelMatchesRecording plays every fault that the lab has recorded without Holdfast, for each workload. The model must show
// what the real Kubernetes has shown at every moment.
func TestModelMatchesRecording(t *testing.T) {
	t.Parallel()
	faults, err := alone.Read(filepath.Join("../../..", alone.File))
	if err != nil || len(faults) == 0 {
		t.Fatalf("%d faults are recorded (%v)", len(faults), err)
	}
	for _, fault := range faults {
		for i, workload := range alone.Workloads {
			t.Run(fault.Name+"/"+workload.String(), func(t *testing.T) {
				w, first := worldWith(workload)
				for _, step := range fault.Steps {
					for w.Now < world.WarmUp+step.At {
						w.Pass(world.Tick)
					}
					for _, sentence := range step.Sentences {
						if err := w.Execute(strings.ReplaceAll(sentence, alone.EachPod, first.Name)); err != nil {
							t.Fatal(err)
						}
					}
					node, outcome := nodeIn(w), outcomeIn(w, first)
					if want := step.Seen; step.Moment != "" && (node != want.Node || outcome != want.Outcomes[i]) {
						t.Errorf("at %s (%s)\n  model: node %-9s %s\n  lab:   node %-9s %s", step.At, step.Moment, node, outcome, want.Node, want.Outcomes[i])
					}
				}
			})
		}
	}
}

// worldWith returns a cluster without Holdfast that runs a workload, and its pod.
func worldWith(workload alone.Workload) (*world.World, *world.Pod) {
	w := world.New("node-3", "b1")
	w.Alone = true
	w.AddPod("db-0", map[alone.Storage]string{alone.Attached: "csi.example.org", alone.Share: world.FileShareDriver}[workload.Storage])
	w.Pods[0].Controller = map[alone.Kind]world.Controller{alone.StatefulSet: world.StatefulSet, alone.Deployment: world.Deployment}[workload.Kind]
	return w, w.Pods[0]
}

func nodeIn(w *world.World) alone.Node {
	if w.Host.Node.Missing {
		return alone.NodeGone
	}
	return map[evidence.Ready]alone.Node{
		evidence.ReadyTrue: alone.NodeReady, evidence.ReadyFalse: alone.NodeNotReady, evidence.ReadyUnknown: alone.NodeUnknown,
	}[w.Host.Node.Ready]
}

func outcomeIn(w *world.World, first *world.Pod) alone.Outcome {
	o := alone.Outcome{Phase: alone.Gone, Attached: len(w.Attached) > 0, Replacement: alone.None}
	if slices.Contains(w.Pods, first) {
		o.Phase, o.Terminating, o.Traffic = alone.Phase(first.Phase()), first.Terminating, first.InServices()
	}
	switch {
	case slices.ContainsFunc(w.Successors, func(s evidence.Successor) bool { return s.Serving == evidence.ServingYes }):
		o.Replacement = alone.OnOtherNode
	case slices.ContainsFunc(w.Pods, func(p *world.Pod) bool { return p != first && p.InServices() }):
		o.Replacement = alone.OnSameNode
	case o.Phase == alone.Gone, first.Controller == world.Deployment && (first.Terminating || first.HasEnded()):
		o.Replacement = alone.Waiting
	}
	return o
}
