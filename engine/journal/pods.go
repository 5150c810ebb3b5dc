// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/report"
)

func (j *Journal) pod(uid string) *v1alpha1.IncidentPod {
	return find(j.status.Pods, func(p *v1alpha1.IncidentPod) bool { return p.UID == uid })
}

// AppOf returns the app of a pod in a journal, as "namespace/name".
func AppOf(p v1alpha1.IncidentPod) string { return p.Namespace + "/" + p.App }

// notePods adds the pods of the incident's boot, with their addresses, which nothing else records once a pod is deleted.
func (j *Journal) notePods(seen *evidence.Snapshot) {
	if !seen.SameBoot() {
		return
	}
	for _, w := range seen.Writers {
		switch known := j.pod(w.UID); {
		case known == nil && w.Gone():
		case known == nil:
			_, app, _ := strings.Cut(w.App, "/")
			j.status.Pods = append(j.status.Pods, v1alpha1.IncidentPod{Namespace: w.Namespace,
				Name: w.Name, UID: w.UID, App: app, Addresses: w.Addresses})
		case len(known.Addresses) == 0:
			known.Addresses = w.Addresses
		}
	}
}

// Released notes that a pod was deleted after the proof.
func (j *Journal) Released(uid string, now Moment) {
	if p := j.pod(uid); p != nil {
		p.ReleasedAt = now.stamp()
	}
}

// NoteGone completes a release that a crash interrupted: it marks the pods as released that are gone after the proof.
func (j *Journal) NoteGone(seen *evidence.Snapshot, now Moment) {
	for i := range j.status.Pods {
		if p := &j.status.Pods[i]; p.ReleasedAt == nil && j.status.Proof != nil && isGone(p.UID, seen) {
			p.ReleasedAt = now.stamp()
		}
	}
}

func isGone(uid string, seen *evidence.Snapshot) bool {
	return seen.Listed && find(seen.Writers, func(w *evidence.Writer) bool { return w.UID == uid }) == nil
}

// NoteRecovered notes that these apps have recovered.
func (j *Journal) NoteRecovered(apps []string, now Moment) {
	for i := range j.status.Pods {
		if p := &j.status.Pods[i]; report.AwaitsSuccessor(*p) && slices.Contains(apps, AppOf(*p)) {
			p.RecoveredAt = now.stamp()
		}
	}
	for i := range j.status.Outages {
		o := &j.status.Outages[i]
		o.EndedPods = o.EndedPods && !slices.Contains(apps, o.App)
	}
}
