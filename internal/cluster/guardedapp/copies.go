// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// CopyPolicy is what an app's annotation guard.holdfast.dev/allow-copies says.
type CopyPolicy uint8

// With CopyPolicyInvalid, copies wait.
const (
	CopiesWait CopyPolicy = iota
	CopiesAllowed
	CopyPolicyInvalid
)

// CopyPolicyOf reads the annotation of an app. It ignores case, and the spaces and quotes that a template or a shell may leave.
func CopyPolicyOf(app client.Object) CopyPolicy {
	value, annotated := app.GetAnnotations()[v1alpha1.AnnotationAllowCopies]
	switch value = strings.ToLower(strings.Trim(value, "\"' \t\r\n")); {
	case value == "true":
		return CopiesAllowed
	case value == "false", !annotated:
		return CopiesWait
	default:
		return CopyPolicyInvalid
	}
}

// GuardedVolume returns what tells the copies on a claim for one host, which is given as "namespace/claim". The apps guard it.
func GuardedVolume(c *storage.ClaimIndex, claim string, rules *scheduling.HostRules, apps ...*App) placement.Volume {
	_, name, _ := strings.Cut(claim, "/")
	v := placement.Volume{Claim: name, Claims: c.SameVolume(claim), OnePod: c.OnePod(claim), BondOf: rules.BondOf}
	for _, a := range apps {
		w := placement.Workload{App: a.Key(), AllowsCopies: CopyPolicyOf(a) == CopiesAllowed, Owns: a.ownsOrWill}
		for _, same := range v.Claims {
			if own, here := strings.CutPrefix(same, a.Namespace+"/"); here {
				w.Next = append(w.Next, a.Workload.NextPods(a.Namespace, own)...)
				w.MayReturn = w.MayReturn || a.Workload.LacksTemplateFor(own)
			}
		}
		v.Workloads = append(v.Workloads, w)
	}
	return v
}

// ownsOrWill also counts a pod whose ReplicaSet the cache does not have yet.
func (a *App) ownsOrWill(p *corev1.Pod) bool {
	if p.Namespace != a.Namespace {
		return false
	}
	w := a.Workload
	return a.owns(p) || (w != nil && placement.OwnerOf(p) == placement.Owner{Namespace: a.Namespace, Kind: w.Kind, Name: w.Name})
}

func (a App) waitingCopies() (pods []*corev1.Pod) {
	for i := range a.Pods {
		if p := &a.Pods[i]; placement.WaitsAsCopy(p) && p.DeletionTimestamp == nil {
			pods = append(pods, p)
		}
	}
	return pods
}

// RunnableReplicas returns the wanted number of pods without those that wait as copies. One of these starts when its original is
// gone, unless all give way to another guarded workload. The app must have a workload.
func (a App) RunnableReplicas() int {
	copies := a.waitingCopies()
	least := min(a.Workload.Replicas, 1)
	mayRun := func(p corev1.Pod) bool {
		givesWay := placement.WaitsAsCopy(&p) && placement.CopyOf(&p) != ""
		return !givesWay && !placement.TerminalPhase(&p)
	}
	if len(copies) > 0 && !slices.ContainsFunc(a.Pods, mayRun) {
		least = 0
	}
	return max(a.Workload.Replicas-len(copies), least)
}
