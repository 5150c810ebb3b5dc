// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Pods whose files are in a directory of the host, which the scheduler does not know.

var hostPathPhrases = []Phrase{
	{"app <pod> is on a hostPath volume", func(w *World, a []string) error {
		p := w.PodNamed(a[0])
		if p == nil {
			return fmt.Errorf("no app %q on the host", a[0])
		}
		w.removeAttachment(p)
		delete(w.mounts, p.attachmentName())
		p.LooseClaim = p.Volumes[0].Claim
		p.Volumes[0] = evidence.Volume{Claim: p.LooseClaim, Name: p.Volumes[0].Name, OneHost: true}
		return nil
	}},
}

// noteFilesLost records that a pod starts on another host.
func (w *World) noteFilesLost(p *Pod) {
	if p.LooseClaim != "" {
		w.Logf("%s has lost its files", p.Name)
		w.WithoutFiles = append(w.WithoutFiles, p.App)
	}
}

// PodNamed returns a guarded or unguarded pod of the host, or nil.
func (w *World) PodNamed(name string) *Pod {
	for _, p := range w.AllPods() {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// OutlastsNotReady is that of [evidence.BoundPod].
func (p *Pod) OutlastsNotReady() bool {
	return !p.KeptOutByTaint || p.ToleratesNotReady || p.Controller != StatefulSet
}
