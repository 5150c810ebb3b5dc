// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

// What keeps a successor from starting although a node has room for it.

var successorPhrases = []Phrase{
	{"app <pod> violates Pod Security", onPod(func(_ *World, p *Pod) {
		p.SuccessorRefusal = violatesPodSecurity
		p.creationRefused = true
	})},
	{"app <pod> is not created again", onPod(func(_ *World, p *Pod) {
		p.SuccessorRefusal = notCreatedAgain
		p.creationRefused = true
	})},
	{"app <pod> is exempt from Pod Security", onPod(func(_ *World, p *Pod) { p.creationRefused = false })},
	{"app <pod> exceeds a quota", onPod(func(_ *World, p *Pod) { p.creationRefused = true })},
	{"image of <pod> is only on this host", onPod(func(_ *World, p *Pod) { p.imageVanished = true })},
	{"volume of <pod> is marked for deletion", onPod(func(_ *World, p *Pod) {
		if !p.OnShare() {
			p.VolumeDeleted, p.NoOtherHost = true, "its volume is marked for deletion"
		}
	})},
	{"app <pod> names its node", onPod(func(_ *World, p *Pod) { p.tie(true) })},
	{"app <pod> is given its node by an operator", onPod(func(_ *World, p *Pod) { p.tie(false) })},
	{"app <pod> may run anywhere", onPod(func(_ *World, p *Pod) { p.ComesBack, p.NamesHost, p.NoOtherHost = false, false, "" })},
	{"successors are never Ready", noArgs(func(w *World) { w.NeverReady = true })},
	{"successors can start", noArgs(func(w *World) {
		if w.NeverReady {
			w.NeverReady = false
			for n := range w.Successors {
				w.successorServes(n)
			}
		}
		for _, p := range w.Workloads {
			p.SuccessorRefusal = ""
			p.creationRefused = false
			p.imageVanished = false
			if p.VolumeDeleted {
				p.VolumeDeleted, p.NoOtherHost = false, ""
			}
		}
	})},
}

// tie binds the pod's successors to the host, without the scheduler.
func (p *Pod) tie(byTemplate bool) {
	p.ComesBack = true
	p.NamesHost = byTemplate
	if byTemplate {
		p.NoOtherHost = "its template names this one in spec.nodeName"
	}
}

// waitsHere reports whether the pod has come back to the fenced host, and has neither started nor been held.
func (p *Pod) waitsHere() bool { return p.ComesBack && p.Boot == "" && p.HeldBy == "" }

const (
	violatesPodSecurity = `it violates PodSecurity "baseline:latest": privileged`
	notCreatedAgain     = "no owner would replace it"
)

// IsOrphan reports whether nobody would create the pod again.
func (p *Pod) IsOrphan() bool { return p.SuccessorRefusal == notCreatedAgain }

// StartFailure returns Kubernetes' word for why the pod's successor does not start, or "".
func (p *Pod) StartFailure() string {
	switch {
	case p.IsOrphan():
		return "nobody creates it"
	case p.creationRefused:
		return "FailedCreate"
	case p.VolumeDeleted:
		return "FailedAttachVolume"
	case p.imageVanished && p.NoOtherHost == "":
		return "ImagePullBackOff"
	default:
		return ""
	}
}
