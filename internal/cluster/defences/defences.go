// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package defences tells from the statuses whether the second lines of defence still stand.
package defences

import (
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// AgentsAnswer reports whether witness agents are enabled, and not known to be all missing.
func AgentsAnswer(config *v1alpha1.GuardConfig) bool {
	c := meta.FindStatusCondition(config.Status.Conditions, v1alpha1.ConditionWitnessesReady)
	missing := c != nil && (c.Reason == v1alpha1.ReasonAllWitnessesSilent || c.Reason == v1alpha1.ReasonNamespaceMissing)
	return config.Spec.Witness.Enabled && !missing
}

// BrokenMethods returns the fencing methods that do not work for a node which another method can still fence. A method that does
// not list the node is not meant for it.
func BrokenMethods(status *v1alpha1.FencingProfileStatus) (broken []v1alpha1.HostReadiness) {
	fenceable := map[string]bool{}
	for _, h := range status.Readiness {
		fenceable[h.NodeName] = h.Ready == "True"
	}
	for _, h := range status.OtherMethods {
		if fenceable[h.NodeName] && h.Ready != "True" && h.Reason != v1alpha1.ReasonHostUnlisted {
			broken = append(broken, h)
		}
	}
	return broken
}
