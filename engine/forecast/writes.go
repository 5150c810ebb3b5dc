// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"
)

// Write is a write to the API server that a failover needs. Its value completes the sentence "Holdfast cannot …".
type Write string

// The writes, in the order of a failover.
const (
	LabelNode         Write = "label the Node"
	TakeLead          Write = "write its leader Lease"
	OpenIncident      Write = "create a HostIncident"
	WriteJournal      Write = "write the status of a HostIncident"
	HoldPod           Write = "hold the pod"
	SetReadiness      Write = "set the pod's readiness"
	KeepAttachment    Write = "add its finalizer to the VolumeAttachment"
	TaintFenced       Write = "taint the Node as fenced"
	TaintOutOfService Write = "taint the Node as out of service"
	DeleteAttachment  Write = "delete the VolumeAttachment"
	DeletePod         Write = "delete the pod"
	AdmitPod          Write = "list the next pod in its Namespace"
	RemoveGate        Write = "remove the next pod's scheduling gate"
)

// Cause is why a write would fail.
type Cause uint8

const (
	// Denied is the answer of a webhook or a policy.
	Denied Cause = iota + 1
	// Unauthorized means that a permission is missing.
	Unauthorized
	// Mutated means that a mutation undoes the write, or makes it invalid.
	Mutated
	// WebhookFails means that a webhook which fails closed does not work now.
	WebhookFails
	// WebhookMoves and WebhookStays mean that all servers of such a webhook would die with the host. They tell whether a
	// taint on the Node would bring a server up elsewhere.
	WebhookMoves
	WebhookStays
)

// DiesWithHost reports whether the write works for as long as the host does.
func (c Cause) DiesWithHost() bool { return c == WebhookMoves || c == WebhookStays }

// Refusal is a write that would fail after the death of the host.
type Refusal struct {
	Write Write
	Cause Cause
	// By names who refuses, as in `webhook "policy.example.org"`. Its words are left out, because they may name another tenant.
	By string
}

// Why says who stands in the way, and how.
func (r Refusal) Why() string {
	switch {
	case r.Cause == Mutated:
		return r.By + " undoes the change or makes it invalid"
	case r.Cause == WebhookFails:
		return r.By + " fails"
	case r.Cause.DiesWithHost():
		return r.By + " fails closed and has all its servers on the node"
	default:
		return r.By + " refuses that"
	}
}

func (r Refusal) String() string { return "Holdfast cannot " + string(r.Write) + " (" + r.Why() + ")" }

// lasts reports whether the refusal ends only with a person's help. A webhook for Nodes refuses every taint that would move it,
// also that of Kubernetes.
func (r Refusal) lasts() bool { return r.Cause != WebhookMoves || r.Write == TaintFenced }

const (
	// webhookStart is assumed for the start of a webhook's server, and for the retry of the write.
	webhookStart = time.Minute
	// kubernetesEvicts is the default of --node-monitor-grace-period plus the default toleration of an unreachable Node.
	kubernetesEvicts = 50*time.Second + 5*time.Minute
	// kubernetesDetaches is how long the attach/detach controller waits for an unmount without the out-of-service taint.
	kubernetesDetaches = 6 * time.Minute
)

// lastingRefusal returns the first refusal of one of the writes that does not end by itself.
func (p Pod) lastingRefusal(writes ...Write) (Refusal, bool) {
	for _, r := range p.Refusals {
		if r.lasts() && slices.Contains(writes, r.Write) {
			return r, true
		}
	}
	return Refusal{}, false
}

// After returns the forecast for one way to die.
func (h Host) After(death Death, p Pod) Result {
	if h.OnlyControlPlane {
		return Result{Outcome: StaysHeld, Reason: ReasonOnlyControlPlane,
			Message: "the pod is down until the node is back, because the cluster's only API server dies with the node: " + obstacles[ReasonOnlyControlPlane]}
	}
	if death == Dark {
		h.Methods = h.methodsInTheDark()
	}
	result := h.ifWritesSucceed(death, p)
	if why := h.whyDetachIsRefused(p); why != "" && result.Reason == ReasonDetached {
		tried := h.Methods
		h.Methods = slices.DeleteFunc(slices.Clone(tried), func(m Method) bool { return m.Detaches != nil })
		next := h.ifWritesSucceed(death, p)
		if next.Outcome == StaysHeld {
			return held(advice.BlockWriteRefused, why)
		}
		next.Terms = slices.MaxFunc([]Result{result, next}, func(a, b Result) int { return cmp.Compare(a.Within(), b.Within()) }).Terms
		result = next
	}
	if result.Outcome == StaysHeld || len(p.Refusals) == 0 {
		return result
	}
	if r, found := p.lastingRefusal(OpenIncident, WriteJournal, TaintFenced); found {
		return held(advice.BlockWriteRefused, r.String())
	}
	if r, found := p.lastingRefusal(TakeLead); found && r.Cause.DiesWithHost() { // otherwise the present leader gets through
		return held(advice.BlockWriteRefused, r.String())
	}
	if r, found := p.lastingRefusal(DeletePod); found { // after a fence, the kubelet fails the pod, and it has to be deleted too
		return held(advice.BlockWriteRefused, r.String())
	}
	if r, found := p.lastingRefusal(AdmitPod, RemoveGate); found {
		return Result{Outcome: StaysHeld, Reason: string(advice.BlockWriteRefused), Message: "the pod's replacement does not start, because " + r.String()}
	}
	result.Message += ", although " + p.Refusals[0].String()
	return result
}

// whyDetachIsRefused explains to the app of a pod why not all guarded volumes of the host can be detached, or returns "".
func (h Host) whyDetachIsRefused(p Pod) string {
	if r, found := p.lastingRefusal(KeepAttachment, DeleteAttachment); found {
		return r.String()
	}
	if h.DetachRefused {
		return "the API server does not let Holdfast detach the volume of another pod on the node"
	}
	return ""
}

// refusalTerms returns the waits that refused writes add to a failover that succeeds.
func (p Pod) refusalTerms() (terms []Term) {
	var webhook Term
	for _, r := range p.Refusals {
		wait := Term{Setting: "the start of " + r.By + " on another node", Takes: webhookStart}
		if slices.Contains([]Write{TakeLead, OpenIncident, WriteJournal, KeepAttachment}, r.Write) { // these come before any taint
			wait = Term{Setting: "the eviction of " + r.By + " by Kubernetes, and its start", Takes: kubernetesEvicts + webhookStart}
		}
		if !r.lasts() && wait.Takes > webhook.Takes {
			webhook = wait
		}
	}
	if webhook.Takes > 0 {
		terms = append(terms, webhook)
	}
	if _, found := p.lastingRefusal(TaintOutOfService); found {
		terms = append(terms, Term{Setting: "Kubernetes' wait for an unmount without the out-of-service taint", Takes: kubernetesDetaches})
	}
	return terms
}
