// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

// What keeps a successor from starting although a node has room for it.

var successorPhrases = []Phrase{
	{"app <pod> violates Pod Security", onPod(func(_ *World, p *Pod) {
		p.SuccessorRefusal = violatesPodSecurity
		p.creationRefused = true
	})},
	{"app <pod> is exempt from Pod Security", onPod(func(_ *World, p *Pod) { p.creationRefused = false })},
	{"app <pod> exceeds a quota", onPod(func(_ *World, p *Pod) { p.creationRefused = true })},
	{"image of <pod> is only on this host", onPod(func(_ *World, p *Pod) { p.imageVanished = true })},
	{"successors can start", noArgs(func(w *World) {
		for _, p := range w.Workloads {
			p.SuccessorRefusal = ""
			p.creationRefused = false
			p.imageVanished = false
		}
	})},
}

const violatesPodSecurity = `it violates PodSecurity "baseline:latest": privileged`

// StartFailure returns Kubernetes' word for why the pod's successor does not start, or "".
func (p *Pod) StartFailure() string {
	switch {
	case p.creationRefused:
		return "FailedCreate"
	case p.imageVanished && p.NoOtherHost == "":
		return "ImagePullBackOff"
	default:
		return ""
	}
}
