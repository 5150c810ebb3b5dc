// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package guardedapp finds what a GuardedStatefulApp guards: its workload, pods and claims, the other apps on its volumes, and
// the pods that have to run again after a loss.
package guardedapp

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// App is one accepted GuardedStatefulApp with the claims that it guards.
type App struct {
	v1alpha1.GuardedStatefulApp
	// Workload is nil if it does not exist.
	Workload *workloads.Workload
	// Claims has the names of the claims that the app guards: existing claims that its workload names, claims that its
	// own pods use, and claims that it guarded before.
	Claims map[string]bool
	// Pods has the app's own pods.
	Pods []corev1.Pod
	// ForeignPods has pods of other owners that use one of these claims or carry the app's label.
	ForeignPods []corev1.Pod
	// SharesWith has the keys of other apps that guard one of its volumes, and were found before it by [GuardingApps].
	SharesWith []string
}

// Key returns "namespace/name".
func (a App) Key() string { return a.Namespace + "/" + a.Name }

// All returns every app that guards or is observed, with its workload and pods, sorted by key. An app stays guarded after
// its acceptance until it is deleted, because a workload that was deleted or changed may still have pods that write.
//
// The apps are read from specs, so that a new restriction counts at once. Their pods and workloads are read from c.
func All(ctx context.Context, c, specs client.Reader) ([]App, error) {
	var list v1alpha1.GuardedStatefulAppList
	if err := specs.List(ctx, &list); err != nil {
		return nil, fmt.Errorf("list guarded apps: %w", err)
	}
	var out []App
	for _, g := range list.Items {
		if !Guards(&g) && !Observes(&g) {
			continue
		}
		app, err := Resolve(ctx, c, g)
		if err != nil {
			return nil, err
		}
		out = append(out, app)
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Key() < out[j].Key() })
	return out, nil
}

// Guards reports whether an app guards its volumes: it is or was accepted. An app in mode Observe guards nothing, once it
// has taken back what it set in another mode. It has its finalizer until then.
func Guards(g *v1alpha1.GuardedStatefulApp) bool {
	return controllerutil.ContainsFinalizer(g, v1alpha1.FinalizerApp) || g.Spec.Mode != v1alpha1.ModeObserve && IsAccepted(g)
}

// Observes reports whether an app is only observed.
func Observes(g *v1alpha1.GuardedStatefulApp) bool { return IsAccepted(g) && !Guards(g) }

// IsAccepted reports whether the manager has accepted an app when it last looked.
func IsAccepted(g *v1alpha1.GuardedStatefulApp) bool {
	return meta.IsStatusConditionTrue(g.Status.Conditions, v1alpha1.ConditionAccepted)
}

// HostsOf returns the hosts on which an app has pods, by its status.
func HostsOf(g *v1alpha1.GuardedStatefulApp) (hosts []string) {
	for _, m := range g.Status.Members {
		if m.Host != "" && !slices.Contains(hosts, m.Host) {
			hosts = append(hosts, m.Host)
		}
	}
	return hosts
}

// On returns the apps that pass the test and have a pod on a host, by their status. The caller must not change them.
// The reader must have [indexers.All].
func On(ctx context.Context, c client.Reader, host string, test func(*v1alpha1.GuardedStatefulApp) bool) (out []App, err error) {
	var list v1alpha1.GuardedStatefulAppList
	err = c.List(ctx, &list, client.MatchingFields{indexed.AppHost: host}, client.UnsafeDisableDeepCopy)
	out = make([]App, 0, len(list.Items)+1)
	for i := range list.Items {
		if test(&list.Items[i]) {
			out = append(out, App{GuardedStatefulApp: list.Items[i]})
		}
	}
	return out, err
}

// Resolve finds the workload, pods and claims of an app. If the workload does not exist, the app keeps the pods that
// carry its label.
func Resolve(ctx context.Context, c client.Reader, g v1alpha1.GuardedStatefulApp) (App, error) {
	trim.App(&g) // if it was read past the cache
	app := App{GuardedStatefulApp: g, Claims: map[string]bool{}}
	var err error
	if app.Workload, err = workloads.Of(ctx, c, &g); err != nil {
		return app, err
	}
	pods, err := app.findPods(ctx, c, nil, app.podQueries()...)
	if err != nil {
		return app, fmt.Errorf("list pods of %s: %w", app.Key(), err)
	}
	for _, p := range pods {
		if !app.owns(&p) {
			continue
		}
		app.Pods = append(app.Pods, p)
		for _, claim := range podfacts.ClaimsOf(&p) {
			if !Excludes(&g, claim) {
				app.Claims[claim] = true
			}
		}
	}
	if app.Workload != nil && app.Workload.Kind == workloads.KindPods && len(app.Pods) > 0 {
		youngest := slices.MaxFunc(app.Pods, func(a, b corev1.Pod) int {
			return cmp.Or(cmp.Compare(lasts(&a), lasts(&b)), a.CreationTimestamp.Compare(b.CreationTimestamp.Time))
		})
		app.Workload.Template = corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: youngest.Labels}, Spec: youngest.Spec}
	}
	if err := app.addClaims(ctx, c); err != nil {
		return app, err
	}
	var onClaims []client.ListOption
	for claim := range app.Claims {
		onClaims = append(onClaims, client.MatchingFields{indexed.PodClaim: g.Namespace + "/" + claim})
	}
	if pods, err = app.findPods(ctx, c, pods, onClaims...); err != nil {
		return app, fmt.Errorf("list pods on the claims of %s: %w", app.Key(), err)
	}
	app.ForeignPods = slices.DeleteFunc(pods, func(p corev1.Pod) bool { return app.owns(&p) })
	return app, nil
}

// lasts is 0 for the pod of a Job, which says little about the other pods of its app, and 1 for these.
func lasts(p *corev1.Pod) int {
	if owner := metav1.GetControllerOfNoCopy(p); owner != nil && owner.Kind == "Job" {
		return 0
	}
	return 1
}

// Excludes reports whether an app's spec.excludeClaims names a claim, or an entry for the claims of a StatefulSet's
// template.
func Excludes(g *v1alpha1.GuardedStatefulApp, claim string) bool {
	return slices.ContainsFunc(g.Spec.ExcludeClaims, func(name string) bool {
		prefix, wild := strings.CutSuffix(name, "*")
		return name == claim || wild && strings.HasPrefix(claim, prefix)
	})
}

// workloadEntries returns the entries of the claims that the app's workload names, but for those that the app excludes.
func (a App) workloadEntries() []admission.Claim {
	if a.Workload == nil {
		return nil
	}
	return slices.DeleteFunc(a.Workload.ClaimEntries(a.Name), func(e admission.Claim) bool { return Excludes(&a.GuardedStatefulApp, e.Name) })
}

// podQueries returns the queries that find the pods which may be the app's own.
func (a App) podQueries() []client.ListOption {
	out := []client.ListOption{client.MatchingFields{indexed.PodApp: a.Name}}
	if a.Workload != nil {
		out = append(out, a.Workload.PodQueries()...)
	}
	return out
}

// isUsedBy reports whether a pod carries the app's label or uses one of its claims.
func (a App) isUsedBy(p *corev1.Pod) bool {
	return p.Labels[v1alpha1.LabelApp] == a.Name || slices.ContainsFunc(podfacts.ClaimsOf(p), func(claim string) bool { return a.Claims[claim] })
}

// findPods adds to known the pods that match any of the searches and concern the app, each pod once, and sorts them by name.
func (a App) findPods(ctx context.Context, c client.Reader, known []corev1.Pod, searches ...client.ListOption) ([]corev1.Pod, error) {
	out, seen := known, map[string]bool{}
	for i := range known {
		seen[known[i].Name] = true
	}
	for _, search := range searches {
		var found corev1.PodList
		if err := c.List(ctx, &found, client.InNamespace(a.Namespace), client.UnsafeDisableDeepCopy, search); err != nil {
			return nil, err
		}
		for i := range found.Items {
			if p := &found.Items[i]; !seen[p.Name] && (a.owns(p) || a.isUsedBy(p)) {
				out, seen[p.Name] = append(out, *p.DeepCopy()), true
			}
		}
	}
	slices.SortFunc(out, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// owns reports whether the pod is one of the app's own, including pods that the workload has orphaned. A pod without
// claims never is, nor is a debugging copy, whatever its labels and its name.
func (a App) owns(p *corev1.Pod) bool {
	if len(p.OwnerReferences) == 0 && placement.CopyOf(p) == a.Key() {
		return false
	}
	if w := a.Workload; w != nil && w.Owns(p) {
		return slices.ContainsFunc(podfacts.ClaimsOf(p), func(claim string) bool {
			return w.Kind != workloads.KindPods || !Excludes(&a.GuardedStatefulApp, claim)
		})
	}
	left := metav1.GetControllerOfNoCopy(p) == nil || a.Workload == nil
	return left && p.Labels[v1alpha1.LabelApp] == a.Name && workloads.LooksOwnedBy(a.Spec.WorkloadRef, p)
}

// addClaims adds the existing claims that the template or the namespace's list names. A claim whose last pod is deleted
// still belongs to the app.
func (a App) addClaims(ctx context.Context, c client.Reader) error {
	list, err := ReadClaimList(ctx, c, a.Namespace)
	if err != nil {
		return err
	}
	entries := a.workloadEntries()
	for _, e := range admission.ParseClaimsOf(a.Name, list) {
		if !Excludes(&a.GuardedStatefulApp, e.Name) {
			entries = append(entries, e)
		}
	}
	byStem := map[string][]admission.Claim{}
	for _, e := range entries {
		byStem[admission.Stem(e.Name)] = append(byStem[admission.Stem(e.Name)], e)
	}
	for stem, alike := range byStem {
		var claims corev1.PersistentVolumeClaimList
		if err := c.List(ctx, &claims, client.InNamespace(a.Namespace), client.MatchingFields{indexed.ClaimStem: stem}, client.UnsafeDisableDeepCopy); err != nil {
			return fmt.Errorf("list claims of %s: %w", a.Key(), err)
		}
		for i := range claims.Items {
			if name := claims.Items[i].Name; slices.ContainsFunc(alike, func(e admission.Claim) bool { return e.Covers(name) }) {
				a.Claims[name] = true
			}
		}
	}
	return nil
}

// ClaimEntries returns the app's entries for the namespace's list of guarded claims: the claims that its workload
// names, and every other claim that it guards. The admission policies use the list while no Holdfast process runs.
func (a App) ClaimEntries() []admission.Claim {
	named := a.workloadEntries()
	out := named
	for _, claim := range slices.Sorted(maps.Keys(a.Claims)) {
		if !slices.ContainsFunc(named, func(e admission.Claim) bool { return e.Covers(claim) }) {
			out = append(out, admission.Claim{App: a.Name, Name: claim})
		}
	}
	return out
}

// ClaimKeys returns the claims that the app guards or its template names, as "namespace/claim".
func (a App) ClaimKeys() []string {
	var out []string
	for _, claim := range slices.Sorted(maps.Keys(a.Claims)) {
		out = append(out, a.Namespace+"/"+claim)
	}
	if a.Workload != nil {
		for _, claim := range podfacts.ClaimsIn(&a.Workload.Template.Spec) {
			if !a.Claims[claim] && !Excludes(&a.GuardedStatefulApp, claim) {
				out = append(out, a.Namespace+"/"+claim)
			}
		}
	}
	return out
}

// Deployments returns the Deployment that the app names, or else those of its pods that can be read.
func (a App) Deployments(ctx context.Context, c client.Reader) (out []*workloads.Workload) {
	if a.Workload.Kind == workloads.KindDeployment {
		return []*workloads.Workload{a.Workload}
	}
	for i := range a.Pods {
		owner := placement.OwnerOf(&a.Pods[i])
		if owner.Kind != workloads.KindDeployment || slices.ContainsFunc(out, func(w *workloads.Workload) bool { return w.Name == owner.Name }) {
			continue
		}
		if w, err := workloads.ReadDeployment(ctx, c, types.NamespacedName{Namespace: a.Namespace, Name: owner.Name}); err == nil {
			out = append(out, w)
		}
	}
	return out
}

// AllPods returns the app's own pods and its ForeignPods.
func (a *App) AllPods() []*corev1.Pod {
	var out []*corev1.Pod
	for _, list := range [][]corev1.Pod{a.Pods, a.ForeignPods} {
		for i := range list {
			out = append(out, &list[i])
		}
	}
	return out
}
