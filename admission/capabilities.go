// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"context"
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// All API servers read the same validating policies, but only those from Kubernetes 1.36 on run the mutating ones. This file
// chooses the policies so that each server of a mixed control plane admits guarded pods and protects them as well as it
// can. See docs/adr/0022-refuse-where-no-gate-can-be-added.md.

// Capabilities are the optional features that all API servers of a cluster have.
type Capabilities struct {
	// MutatingPolicies is true if MutatingAdmissionPolicy is served as admissionregistration.k8s.io/v1. Without it the
	// manager labels pods after their creation, and pods that would have to wait at a gate are refused.
	MutatingPolicies bool
}

// MutatingPolicyKind is the kind whose presence is the capability MutatingPolicies.
var MutatingPolicyKind = admissionv1.SchemeGroupVersion.WithKind("MutatingAdmissionPolicy")

// CapabilitiesOf returns the capabilities that the leader has recorded in the GuardConfig's status. In the seconds before its
// first record, they are those of the one API server that the mapper has asked.
func CapabilitiesOf(status v1alpha1.GuardConfigStatus, mapper meta.RESTMapper) (Capabilities, error) {
	if c := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionMutatingPolicies); c != nil {
		return Capabilities{MutatingPolicies: c.Status == metav1.ConditionTrue}, nil
	}
	_, err := mapper.RESTMapping(MutatingPolicyKind.GroupKind(), MutatingPolicyKind.Version)
	if meta.IsNoMatchError(err) {
		return Capabilities{}, nil
	}
	if err != nil {
		return Capabilities{}, fmt.Errorf("check whether the API server has MutatingAdmissionPolicy: %w", err)
	}
	return Capabilities{MutatingPolicies: true}, nil
}

// InstalledCapabilities returns the capabilities for which the stored policies were last installed.
func InstalledCapabilities(ctx context.Context, c client.Reader) (Capabilities, error) {
	var stored admissionv1.ValidatingAdmissionPolicy
	if err := c.Get(ctx, client.ObjectKey{Name: gatedWaitingPodsName}, &stored); err != nil {
		return Capabilities{}, client.IgnoreNotFound(err)
	}
	return Capabilities{MutatingPolicies: !isIdle(&stored)}, nil
}

// stage is where a cluster stands between API servers without MutatingAdmissionPolicy and those with it. The past counts,
// because the manager cannot delete a policy.
type stage int

const (
	// older: a server lacks the kind.
	older stage = iota + 1
	// upgraded: all servers have the kind, and one has lacked it before. The policies that replace it stay in force, for a
	// server that steps back, or that the manager has not seen.
	upgraded
	// steppedBack: a server lacks the kind, and all have had it before.
	steppedBack
	// newer: no server was ever seen to lack the kind. Such a cluster is spared the policies that replace it, which look at
	// every guarded pod of a namespace for each new pod.
	newer
)

var stages = []stage{older, upgraded, steppedBack, newer}

func (s stage) mutates() bool { return s == upgraded || s == newer }

// firstStage returns the stage of a cluster that has no policies yet.
func firstStage(caps Capabilities) stage {
	if caps.MutatingPolicies {
		return newer
	}
	return older
}

// readStage returns the stage, for which it looks for the policies of the other capabilities.
func readStage(ctx context.Context, c client.Reader, caps Capabilities) (stage, error) {
	for _, p := range policies(Identity{}, "") {
		if _, wanted := p.at(firstStage(caps)); wanted {
			continue
		}
		err := c.Get(ctx, client.ObjectKey{Name: p.name}, &admissionv1.ValidatingAdmissionPolicy{})
		switch {
		case client.IgnoreNotFound(err) != nil:
			return 0, fmt.Errorf("read ValidatingAdmissionPolicy/%s: %w", p.name, err)
		case err == nil && caps.MutatingPolicies:
			return upgraded, nil
		case err == nil:
			return steppedBack, nil
		}
	}
	return firstStage(caps), nil
}

// matchesNothing is the match condition of an idle policy: one that is stored, but not in force.
const matchesNothing = "false"

func isIdle(o client.Object) bool {
	p, ok := o.(*admissionv1.ValidatingAdmissionPolicy)
	return ok && slices.ContainsFunc(p.Spec.MatchConditions, func(m admissionv1.MatchCondition) bool { return m.Expression == matchesNothing })
}

// at returns the form that the policy has at a stage, and whether it is installed there.
func (p policy) at(s stage) (policy, bool) {
	switch {
	case p.replacesMutatingPolicies:
		return p, s != newer
	case !p.needsMutatingPolicies, s == newer:
		return p, true
	case s == upgraded:
		// An API server that does not know a policy's paramKind applies the failure policy, which is Ignore here. So each server
		// decides for itself, at once and with no manager running. The binding names no parameter, so none is ever read.
		p.paramKind = &admissionv1.ParamKind{APIVersion: MutatingPolicyKind.GroupVersion().String(), Kind: MutatingPolicyKind.Kind}
		return p, true
	default:
		// An older server does not let the manager write that paramKind, and would log an error about it every second.
		p.matchCondition = matchesNothing
		return p, s == steppedBack
	}
}
