// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"slices"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// maxExplained is how many entries that are not ready keep their message and their untrusted certificate for as long
	// as any entry can.
	maxExplained = 500
	// pinBytes is what the spec grows by when such a certificate is pinned.
	pinBytes = 128
)

// shortenings are what an entry gives up, in this order. A device that reads Off and the reason always stay.
var shortenings = []func(*v1alpha1.HostReadiness){
	func(h *v1alpha1.HostReadiness) { h.LastGoodRead = nil },
	func(h *v1alpha1.HostReadiness) { h.Message = "" },
	func(h *v1alpha1.HostReadiness) { h.UntrustedCertificate = "" },
	func(h *v1alpha1.HostReadiness) {
		if h.Identity == "Matches" && h.Account == "" { // a new leader does not need the reading of On
			dropReading(h)
		}
	},
	dropReading,
	func(h *v1alpha1.HostReadiness) { h.Method, h.Erases, h.Reboots = "", "", false },
}

func dropReading(h *v1alpha1.HostReadiness) {
	h.Device, h.Identity, h.OnInBoot, h.Account = "", "", "", ""
	if h.Power != evidence.PowerOff.String() && h.Power != evidence.PowerGone.String() {
		h.Power = ""
	}
}

// fit returns the lists of the status within room bytes, and whether they are whole. It shortens the last entries first, and leaves
// entries out only if the shortest ones do not fit.
func fit(readiness, otherMethods []v1alpha1.HostReadiness, room int) (first, others []v1alpha1.HostReadiness, whole bool) {
	all := slices.Concat(readiness, otherMethods)
	var explained, rest []*v1alpha1.HostReadiness
	for i := range all {
		if room -= sizeOf(&all[i]); !isReady(all[i]) && len(explained) < maxExplained {
			explained = append(explained, &all[i])
		} else {
			rest = append(rest, &all[i])
		}
	}
	if room >= 0 {
		return readiness, otherMethods, true
	}
	for _, entries := range [][]*v1alpha1.HostReadiness{rest, explained} {
		for _, shorten := range shortenings {
			for i := len(entries) - 1; i >= 0 && room < 0; i-- {
				room += sizeOf(entries[i])
				shorten(entries[i])
				room -= sizeOf(entries[i])
			}
		}
	}
	for ; room < 0 && len(all) > 0; all = all[:len(all)-1] {
		room += sizeOf(&all[len(all)-1])
	}
	n := min(len(all), len(readiness))
	return all[:n:n], all[n:], false
}

func sizeOf(h *v1alpha1.HostReadiness) int {
	size := admission.JSONSize(h) + len(",")
	if h.UntrustedCertificate != "" {
		size += pinBytes
	}
	return size
}
