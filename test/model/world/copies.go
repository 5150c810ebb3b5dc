// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// podCopy is a further pod that truly runs an app's program on its files, whatever the gate makes of it. With Kubernetes alone it
// lands on another host and never gets the volume. That is the best case, so Holdfast is compared with it.
type podCopy struct {
	of     *Pod
	object *corev1.Pod
	// judged: the gate's last decision was that it is a copy. told: a message has said so.
	judged, told bool
}

var copyPhrases = []Phrase{
	{"app <pod> is scaled up", onPod(func(w *World, p *Pod) { w.addCopy("replica", replica, p) })},
	{"app <pod> is copied for debugging", onPod(func(w *World, p *Pod) { w.addCopy("debug", debugCopy, p) })},
	{"app <pod> is rolled out with other arguments", onPod(func(w *World, p *Pod) {
		w.rollouts++
		if p.HeldBy == "" && w.mayDelete(p) {
			w.DeleteGracefully(p)
		}
	})},
	{"copies are deleted", noArgs(func(w *World) { w.copies = nil })},
}

func (w *World) addCopy(name string, from origin, of *Pod) {
	if w.Alone {
		return
	}
	w.copies = append(w.copies, &podCopy{of: of, object: w.newObject(fmt.Sprintf("%s-%d", name, len(w.copies)+1), from, of)})
	w.runCopies()
}

// runCopies brings the waiting copies before the gate.
func (w *World) runCopies() {
	for _, c := range w.copies {
		if !placement.Gated(c.object) {
			continue
		}
		decision := w.askGate(c.object, c.of)
		c.judged = decision.Copy != nil
		if record := decision.Copy.Record(); record != nil {
			c.object.Status.Conditions = record
		}
		switch {
		case c.judged && !c.told:
			c.told = true
			w.Logf("%s waits as a copy of %s", c.object.Name, c.of.Name)
		case !decision.Admitted:
		case isReplica(c.object) && !w.hasProgram(c.of):
			// It becomes the successor, and the pod that the workload creates waits in its place.
		default:
			w.startCopy(c, decision.Host)
		}
	}
}

// startCopy starts a copy on the host that it is bound to, or else on another, and checks the first law.
func (w *World) startCopy(c *podCopy, host string) {
	if host == "" {
		host = otherHost
	}
	bind(c.object, host)
	w.Logf("%s starts on node %s", c.object.Name, host)
	w.never(w.hasProgram(c.of), fmt.Sprintf("pod %s is a second process of %s on claim %s", c.object.Name, c.of.App, c.of.Volumes[0].Claim))
}

// hasProgram reports the truth: a pod of the app runs its program on the volume, or a kubelet may start it there again.
func (w *World) hasProgram(of *Pod) bool {
	here := slices.ContainsFunc(w.Pods, func(p *Pod) bool { return p.App == of.App && p.Controller != Job && !p.Finished })
	return here || w.runsElsewhere(of)
}

// runsElsewhere reports whether a successor has the pod's volume. An operator's standby has one of its own.
func (w *World) runsElsewhere(of *Pod) bool {
	return slices.ContainsFunc(w.Successors, func(s evidence.Successor) bool { return s.App == of.App && s.Pod != of.Name+"-standby" })
}
