// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

// Failures that come by degrees, and what a kubelet or a probe can see of them.
var gradualPhrases = []Phrase{
	{"app <pod> hangs", onPod(func(_ *World, p *Pod) { p.hangs, p.Serves = p.listens(), false })},
	{"app <pod> has no readiness probe", onPod(func(_ *World, p *Pod) { p.NoReadinessProbe = true })},
	{"app <pod> has a readiness probe", onPod(func(_ *World, p *Pod) { p.NoReadinessProbe = false })},
	{"app <pod> becomes a standby that answers with an error", onPod(func(_ *World, p *Pod) { p.isFollower, p.declines = true, true })},
	{"app <pod> has probes of its own", onPod(func(_ *World, p *Pod) { p.hasOwnProbes = true })},
	{"app <pod> is in a mesh", onPod(func(_ *World, p *Pod) { p.InMesh = true })},
	{"kubelet freezes", noArgs(func(w *World) { w.Host.kubeletFrozen = true })},
	{"host boots, and its kubelet does not start", noArgs(func(w *World) {
		w.Reboot()
		w.Host.bootWithoutKubelet = w.Host.Boot
	})},
	{"kubelet crashes at every start", noArgs(func(w *World) { w.Host.kubeletCrashes = true })},
	{"unguarded apps have local volumes", noArgs(func(w *World) {
		for _, p := range w.Unguarded {
			p.NoOtherHost = "its volume is local"
		}
	})},
}

// listens reports whether the application's port is open.
func (p *Pod) listens() bool { return p.Serves || p.hangs }

// stopListening closes the application's port.
func (p *Pod) stopListening() { p.Serves, p.hangs = false, false }

// seemsReady reports whether a working kubelet finds the pod's container ready.
func (w *World) seemsReady(p *Pod) bool {
	if p.NoReadinessProbe {
		return p.Boot == w.Host.Boot && !p.Finished
	}
	return p.Serves && !w.Host.NoStorage && !p.isFollower
}

// appReply is what a probe gets from a pod's address.
type appReply uint8

const (
	replyNone appReply = iota
	replyRefused
	// replyMute: the connection is accepted, and nothing follows.
	replyMute
	// replyDeclines: the application answers with an error, such as the status 503.
	replyDeclines
	replyPasses
)

// replyOf returns the pod's reply to a probe that arrives at its host.
func (w *World) replyOf(p *Pod) appReply {
	switch h := &w.Host; {
	case !h.Powered || !h.Kernel:
		return replyNone
	case p.InMesh && p.ProbesBlocked:
		return replyMute
	case !w.letsProbeIn(p):
		return replyNone
	case !p.listens():
		return replyRefused
	case p.declines && !p.TCPOnly && p.Serves && h.Userspace:
		return replyDeclines
	case p.TCPOnly, p.Serves && h.Userspace:
		return replyPasses
	default:
		return replyMute
	}
}
