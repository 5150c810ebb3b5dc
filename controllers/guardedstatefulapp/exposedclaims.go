// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// Before Kubernetes 1.36, the rule ClaimHasWriter refuses a second writer of an exposed claim. It spares the workloads that shared
// the claim when it was first listed. Only the list remembers them, because a workload that was refused looks just like one whose
// pod is being replaced. No workload is added later.

// maxSpared bounds the entries for one claim, because all lists of a Namespace must fit into its annotations. A claim with more
// writers is not listed.
const maxSpared = 16

// exposedEntries returns the entries for the app's exposed claims. They take their names from the app's entries in the list of
// guarded claims, so that all ordinals of a StatefulSet need only one.
func (r *Reconciler) exposedEntries(ctx context.Context, s *state, ns *corev1.Namespace, guarded []admission.Claim) (out []admission.Claim, err error) {
	if s.Capable.MutatingPolicies {
		return nil, nil
	}
	shared := admission.ParseClaims(ns.Annotations[v1alpha1.AnnotationShared])
	for _, entry := range guarded {
		var exposed []string
		var before admission.Exposure
		for claim := range s.Guarded.Claims {
			if !entry.Covers(claim) {
				continue
			}
			was := admission.ExposureOf(shared, claim)
			if s.Claims.IsExposed(ctx, r.Client, client.ObjectKey{Namespace: ns.Name, Name: claim}, was.Listed) {
				exposed = append(exposed, claim)
				before.Listed = before.Listed || was.Listed
				before.Spared = append(before.Spared, was.Spared...)
			}
		}
		if len(exposed) == 0 {
			continue
		}
		spared, err := r.sparedWorkloads(ctx, s, exposed, before)
		if err != nil {
			return nil, err
		}
		if len(spared) > maxSpared {
			continue
		}
		for _, who := range append(spared, admission.Nobody) {
			out = append(out, admission.Claim{App: s.App.Name, Name: entry.Name, ExpectedPod: who})
		}
	}
	return out, nil
}

// exposedUnderGuard returns the Namespace's list of shared claims. For an app in mode Observe, it has what Enforce would add.
func (r *Reconciler) exposedUnderGuard(ctx context.Context, s *state) []admission.Claim {
	var ns corev1.Namespace
	if s.Capable.MutatingPolicies || r.Client.Get(ctx, client.ObjectKey{Name: s.App.Namespace}, &ns, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	listed := admission.ParseClaims(ns.Annotations[v1alpha1.AnnotationShared])
	if !s.onlyObserves() {
		return listed
	}
	added, _ := r.exposedEntries(ctx, s, &ns, s.Guarded.ClaimEntries()) // only advice depends on it
	return append(listed, added...)
}

// sparedWorkloads returns the keys of the workloads that share some claims. If the claims are listed, these are the listed workloads
// that may still need it.
func (r *Reconciler) sparedWorkloads(ctx context.Context, s *state, claims []string, before admission.Exposure) ([]string, error) {
	if before.Listed && len(before.Spared) == 0 {
		return nil, nil
	}
	writers, err := r.findWriters(ctx, s, claims)
	if err != nil {
		return nil, err
	}
	var spared []string
	if before.Listed {
		listed := slices.Compact(slices.Sorted(slices.Values(before.Spared)))
		spared = slices.DeleteFunc(slices.Clone(listed), func(key string) bool { return !maySpare(key, writers) })
		if len(spared) == len(listed) {
			return spared, nil
		}
	} else {
		spared = slices.DeleteFunc(slices.Collect(maps.Keys(writers)), func(key string) bool { return !writers[key].writes || !admission.IsName(key) })
	}
	if len(spared) == 1 && writers[spared[0]].pods < 2 {
		return nil, nil // it shares with nobody
	}
	return spared, nil
}

// maySpare reports whether a listed workload may still create a pod without the gate. A Deployment or a StatefulSet that is missing
// may be about to be created again, and the cache has no CronJobs, DaemonSets or custom resources.
func maySpare(key string, writers map[string]writer) bool {
	kind, _, _ := strings.Cut(key, ".")
	w := writers[key]
	switch kind {
	case "deployment", "statefulset":
		return w.ungated || !w.exists
	case "job", "pod":
		return w.ungated
	}
	return true
}

// writer is what the pods and the template of one workload show.
type writer struct {
	// exists is true if the cache has its template.
	exists bool
	// writes is true if it is seen to write to one of the claims.
	writes bool
	// ungated is true if it may do so without the gate. A cached template does not tell a read-only mount from none.
	ungated bool
	// pods is the most that it has or wants on one claim.
	pods int
}

// findWriters returns the workloads on some claims, by their keys. The app's own is among them even while it has no pod.
func (r *Reconciler) findWriters(ctx context.Context, s *state, claims []string) (map[string]writer, error) {
	templates, err := r.podTemplates(ctx, s.App.Namespace)
	if err != nil {
		return nil, err
	}
	writers := map[string]writer{}
	note := func(key string, seen writer) {
		w := writers[key]
		writers[key] = writer{exists: w.exists || seen.exists, writes: w.writes || seen.writes, ungated: w.ungated || seen.ungated, pods: max(w.pods, seen.pods)}
	}
	if w := s.Guarded.Workload; w != nil && w.Kind != workloads.KindPods {
		note(admission.WorkloadKey(w.Kind, w.Name), writer{writes: true, ungated: !placement.Gated(&corev1.Pod{Spec: w.Template.Spec})})
	}
	for _, t := range templates {
		note(t.key, writer{exists: true})
	}
	pods := s.AllPods()
	for _, claim := range claims {
		for _, t := range templates {
			if podfacts.MayWrite(t.pod, claim) {
				writes := placement.Volume{Claims: []string{s.App.Namespace + "/" + claim}}.IsWrittenBy(t.pod)
				note(t.key, writer{writes: writes, ungated: !placement.Gated(t.pod), pods: t.replicas})
			}
		}
		running := map[string]int{}
		for _, p := range pods {
			if p.Namespace != s.App.Namespace || !podfacts.MayWrite(p, claim) {
				continue
			}
			key := admission.WorkloadOf(p)
			switch {
			case !placement.TerminalPhase(p):
				if p.DeletionTimestamp == nil {
					running[key]++
				}
				note(key, writer{writes: true, ungated: !podfacts.CameByGate(p), pods: running[key]})
			case strings.HasPrefix(key, "cronjob."): // it comes again
				note(key, writer{writes: true})
			}
		}
	}
	return writers, nil
}

// podTemplate is that of a Deployment or a StatefulSet. Its pod shares memory with the cache.
type podTemplate struct {
	key      string
	pod      *corev1.Pod
	replicas int
}

func (r *Reconciler) podTemplates(ctx context.Context, namespace string) (out []podTemplate, err error) {
	var deployments appsv1.DeploymentList
	var sets appsv1.StatefulSetList
	err = errors.Join(r.Client.List(ctx, &deployments, client.InNamespace(namespace), client.UnsafeDisableDeepCopy),
		r.Client.List(ctx, &sets, client.InNamespace(namespace), client.UnsafeDisableDeepCopy))
	add := func(key string, template *corev1.PodTemplateSpec, replicas *int32) {
		pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
		pod.Namespace = namespace
		out = append(out, podTemplate{key, pod, int(ptr.Deref(replicas, 1))})
	}
	for i := range deployments.Items {
		d := &deployments.Items[i]
		add(admission.WorkloadKey(workloads.KindDeployment, d.Name), &d.Spec.Template, d.Spec.Replicas)
	}
	for i := range sets.Items {
		set := &sets.Items[i]
		add(admission.WorkloadKey(workloads.KindStatefulSet, set.Name), &set.Spec.Template, set.Spec.Replicas)
	}
	return out, err
}
