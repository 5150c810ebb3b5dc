// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// maxExcluded is the API's limit for spec.excludeClaims.
const maxExcluded = 16

// shareID is the same for all claims on one share.
type shareID string

// share is a claim of a part on a file system for many hosts.
type share struct {
	claim string
	id    shareID
	// written is true if the part writes to it, is not scaled to zero, and does not end by itself.
	written bool
}

func (s surveyor) sharesOf(from source, names []string) (shares []share) {
	replicas := ptr.Deref(from.replicas, 1)
	p := &corev1.Pod{ObjectMeta: from.template.ObjectMeta, Spec: from.template.Spec}
	p.Namespace = from.namespace
	p.OwnerReferences = nil
	for _, name := range names {
		key := client.ObjectKey{Namespace: from.namespace, Name: name}
		pvc := s.claims[key]
		if pvc == nil || !storage.IsShare(pvc) {
			continue
		}
		written := placement.Volume{Claims: []string{key.String()}}.IsWrittenBy(p)
		found := share{claim: name, id: shareID(key.String()), written: written && replicas > 0 && !placement.EndsByItself(p)}
		if pv := s.volumeOf(pvc); pv != nil {
			found.id = shareID(storage.VolumeKey(pv))
		}
		shares = append(shares, found)
	}
	return shares
}

// WritesAlone reports whether one pod of the workload is the only writer of a share.
func (s *Survey) WritesAlone(w *Workload) bool {
	pods := map[shareID]int{}
	for _, p := range w.Parts {
		for _, on := range p.shares {
			if on.written && p.Pod != nil && p.Pod.DeletionTimestamp == nil {
				pods[on.id]++
			}
		}
	}
	for id, n := range pods {
		if n == 1 && slices.Equal(s.shareWriters[id], []*Workload{w}) {
			return true
		}
	}
	return false
}

func (w *Workload) shares() (shares []share) {
	for _, p := range w.Parts {
		shares = append(shares, p.shares...)
	}
	return shares
}

// shareWriters does not count a pod without a controller, such as a shell beside a database.
func shareWriters(all []*Workload) map[shareID][]*Workload {
	writers := map[shareID][]*Workload{}
	for _, w := range all {
		for _, s := range w.shares() {
			if s.written && w.Kind != "Pod" && !slices.Contains(writers[s.id], w) {
				writers[s.id] = append(writers[s.id], w)
			}
		}
	}
	return writers
}

// ToExclude returns the workload's claims on shares that several long-running workloads write to, if it has another claim to guard.
func (s *Survey) ToExclude(w *Workload) []string {
	common, keepsAnother := s.commonShares(w)
	if !keepsAnother {
		return nil
	}
	return common[:min(len(common), maxExcluded)]
}

func (s *Survey) commonShares(w *Workload) (claims []string, hasOther bool) {
	hasOther = w.HasDisk()
	for _, on := range w.shares() {
		if len(s.shareWriters[on.id]) > 1 {
			claims = append(claims, on.claim)
		} else {
			hasOther = true
		}
	}
	slices.Sort(claims)
	return slices.Compact(claims), hasOther
}

// CommonShares returns a warning for each claim on a common share that one of the workloads has, and does not exclude yet.
func (s *Survey) CommonShares(workloads []*Workload, all Apps) (warnings []string) {
	excluding := map[string][]string{}
	for _, w := range workloads {
		apps := all.Of(w)
		claims, hasOther := s.commonShares(w)
		for _, claim := range claims {
			switch key := w.Namespace + "/" + claim; {
			case len(apps) == 0 && !w.Guardable():
			case slices.ContainsFunc(apps, func(app *v1alpha1.GuardedStatefulApp) bool { return guardedapp.Excludes(app, claim) }):
			case hasOther:
				excluding[key] = append(excluding[key], w.String())
			default:
				warnings = append(warnings, fmt.Sprintf("several workloads write to the share %s, and %s has no other claim: "+
					"while it is guarded, they all wait for each other", key, w))
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(excluding)) {
		warnings = append(warnings, fmt.Sprintf("several workloads write to the share %s, and under guard they would wait for each other. "+
			"Name it in spec.excludeClaims for %s, as kubectl guard add does in a new app. "+
			"If a database keeps its files there, do not exclude it, because an excluded claim can get a second writer", key, strings.Join(excluding[key], ", ")))
	}
	return warnings
}
