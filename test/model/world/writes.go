// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Write is a request that changes an object.
type Write struct {
	// Verb is create, update or delete. Kind may name a subresource, as in "Pod/status".
	Verb, Kind, Name string
}

// Errors of a write. None of them changes the object.
var (
	ErrRefused  = errors.New(`admission webhook "policy.example.org" denied the request`)
	ErrTimedOut = errors.New(`failed calling webhook "policy.example.org": context deadline exceeded`)
	ErrNoAnswer = errors.New("the API server does not answer")
)

// WriteTimeout is how long a write takes that ends with ErrTimedOut. It is the default of a webhook's timeoutSeconds.
const WriteTimeout = 10 * time.Second

// writtenKinds are the kinds that a manager writes during an incident.
var writtenKinds = []string{"Pod", "Pod/status", "Node", "Node/status", "VolumeAttachment", "HostIncident", "HostIncident/status", "Lease",
	"NetworkFence", "VolumeSnapshot"}

// writeFault fails the writes that it matches. Without a name, it matches every object of its kind.
type writeFault struct {
	Write
	err error
}

var writePhrases = []Phrase{
	{"API refuses to <verb> any <kind>", failWrites(ErrRefused)},
	{"API refuses to <verb> <kind> <name>", failWrites(ErrRefused)},
	{"API times out when asked to <verb> any <kind>", failWrites(ErrTimedOut)},
	{"API times out when asked to <verb> <kind> <name>", failWrites(ErrTimedOut)},
	{"webhook for pods runs only on the host", noArgs(func(w *World) { w.webhookOnHost = true })},
	{"API accepts all writes", noArgs(func(w *World) { w.writeFaults, w.webhookOnHost = nil, false })},
}

func failWrites(err error) func(*World, []string) error {
	return func(w *World, words []string) error {
		write := Write{Verb: words[0], Kind: words[1], Name: strings.Join(words[2:], "")}
		if !slices.Contains([]string{"create", "update", "delete"}, write.Verb) || !slices.Contains(writtenKinds, write.Kind) {
			return fmt.Errorf("the API can be asked to create, update or delete one of %v, not to %s %s", writtenKinds, write.Verb, write.Kind)
		}
		w.writeFaults = append(w.writeFaults, writeFault{write, err})
		return nil
	}
}

// Fails reports whether the cluster's own policies refuse a write, or let it time out.
func (w *World) Fails(verb, kind, name string) bool {
	return w.admission(Write{verb, kind, name}) != nil
}

// Admit returns the error with which a write of the manager ends, if it does.
func (w *World) Admit(write Write) error {
	if w.Cluster.APISilent {
		return ErrNoAnswer
	}
	err := w.admission(write)
	if errors.Is(err, ErrTimedOut) {
		w.Schedule(WriteTimeout, func() {}) // no step of the time passes over the answer
	}
	return err
}

// admission is what the cluster's own policies and webhooks say to a write, whoever sends it.
func (w *World) admission(write Write) error {
	if write.Kind == "Pod" && w.webhookIsDown() {
		return ErrTimedOut
	}
	for _, f := range w.writeFaults {
		if f.Verb == write.Verb && f.Kind == write.Kind && (f.Name == "" || f.Name == write.Name) {
			return f.err
		}
	}
	return nil
}

// WebhookOnHost reports whether the only server of a webhook for pods runs on the host.
func (w *World) WebhookOnHost() bool { return w.webhookOnHost }

// webhookIsDown reports whether the only server of a webhook that fails closed is on the host, and does not answer.
func (w *World) webhookIsDown() bool {
	h := &w.Host
	return w.webhookOnHost && !(h.Kernel && h.Userspace && h.Reachable)
}

// moveWebhook is that server's Deployment, which starts another pod when a taint evicts the first.
func (w *World) moveWebhook() {
	if w.webhookOnHost && !w.webhookMoves && (w.Host.Node.FencedTaint || w.Host.Node.OutOfService || w.EvictionDue()) {
		w.webhookMoves = true
		w.Schedule(StartTime, func() {
			w.Logf("the webhook serves on another node")
			w.webhookOnHost, w.webhookMoves = false, false
		})
	}
}

// SetTaints gives the Node Holdfast's taint in the name of an incident, or takes it off if that is empty. It also sets or
// removes the out-of-service taint.
func (w *World) SetTaints(fencedBy string, outOfService bool) {
	n := &w.Host.Node
	if fencedBy != "" {
		w.checkWritesBeforeFence()
	}
	if outOfService && !n.OutOfService {
		for _, p := range w.Pods {
			w.checkCannotWrite(p, volumesTaken)
		}
	}
	w.never(n.ForeignOutOfService && !outOfService, "somebody else's out-of-service taint is removed")
	w.Host.FencedBy, n.FencedTaint, n.OutOfService = fencedBy, fencedBy != "", outOfService
}

// Release is the manager's deletion of a pod with grace period 0.
func (w *World) Release(p *Pod) {
	own := w.SettingsOf(p.App)
	own.Shadow = own.Shadow && !w.Journal.MachineGone()
	w.never(own.Paused || !own.Moves() && w.Host.Node.BootID == w.IncidentHost.BootID,
		"pod "+p.Name+" is moved although its app does not want that")
	w.deletePod(p)
}

// EndHold removes the finalizer of a hold, which may be all that keeps the pod's object.
func (w *World) EndHold(p *Pod) {
	if p.HoldFinalizer = false; p.Forced {
		w.removePod(p)
	}
}
