// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// This file has the input of package placement that the gate and the forecast have in common.

// GatedClaims returns the claims on which a pod waits for others: those that an app guards, or that the namespace's list has.
// A claim that many hosts may mount is left out if the pod only reads it, or if its app has several replicas, because these are
// meant to run at the same time. An app with one replica has one writer, whatever the volume allows.
func (g GuardingApps) GatedClaims(p *corev1.Pod, listed string) (claims []string) {
	for _, claim := range g.claims.WrittenBy(p) {
		apps := g.OfClaim(p.Namespace + "/" + claim)
		several := len(apps) > 0 && !slices.ContainsFunc(apps, func(a *App) bool { return a.Workload == nil || a.Workload.Replicas < 2 })
		if several && g.claims.ManyHosts(p.Namespace+"/"+claim) {
			continue
		}
		if len(apps) > 0 || admission.AppOf(listed, []string{claim}) != "" {
			claims = append(claims, claim)
		}
	}
	return claims
}

// Sharing is who else uses and guards the volumes of an app's pods, also those that the app excludes. The zero value is nobody.
type Sharing struct {
	Guards GuardingApps
	// Others are the pods of other workloads.
	Others []*corev1.Pod
}

// ReadSharing counts the app itself as a guard even in mode Observe.
func (a App) ReadSharing(ctx context.Context, c client.Reader) (s Sharing, err error) {
	if s.Guards, err = FindGuardingApps(ctx, c, c, a.Pods); err != nil {
		return s, err
	}
	for claim, apps := range s.Guards.byClaim { // the namespace's list may not show the app's latest spec yet
		s.Guards.byClaim[claim] = slices.DeleteFunc(apps, func(other *App) bool { return other.Key() == a.Key() })
	}
	for _, other := range s.Guards.Apps() {
		if other.Workload, err = workloads.Of(ctx, c, &other.GuardedStatefulApp); err != nil {
			return s, err
		}
	}
	for _, claim := range a.ClaimKeys() {
		s.Guards.add(claim, &a)
	}
	users, err := storage.PodsUsing(ctx, c, slices.Collect(maps.Keys(s.Guards.byClaim)))
	s.Others = slices.DeleteFunc(users, a.ownsOrWill)
	return s, err
}

// Successor returns the pod that comes to the gate after the loss of a pod's host. Pods of other hosts are in its way, unless they
// are about to end.
func (s Sharing) Successor(p *corev1.Pod, workload *workloads.Workload) placement.WaitingPod {
	next := scheduling.WithoutGateRules(p, workload).DeepCopy()
	next.Spec.NodeName = ""
	claims := s.Guards.GatedClaims(p, "")
	out := placement.WaitingPod{Pod: next, OfWorkload: true, Shares: s.Guards.SharesAmong(p.Namespace, claims)}
	for _, other := range s.Others {
		elsewhere := other.Spec.NodeName != "" && other.Spec.NodeName != p.Spec.NodeName
		stays := other.DeletionTimestamp == nil || other.Labels[v1alpha1.LabelHold] != ""
		if user, found := s.Guards.claims.UserOf(p.Namespace, claims, other); found && elsewhere && stays {
			out.OtherUsers = append(out.OtherUsers, user)
		}
	}
	return out
}
