// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"context"
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// state is what one reconcile has read about a namespace. It shares its objects with the cache.
type state struct {
	now       evidence.Instant
	before    remembered
	config    v1alpha1.GuardConfig
	namespace corev1.Namespace
	isOfUsers bool
	// template is nil if no rule selects the namespace.
	template *v1alpha1.AppTemplate
	survey   *stateful.Survey
	apps     []v1alpha1.GuardedStatefulApp
	// appsOf has the apps of each workload, and workloadOf the workload of each app that has one.
	appsOf     map[*stateful.Workload][]*v1alpha1.GuardedStatefulApp
	workloadOf map[types.UID]*stateful.Workload
	// strays are the apps of rules for which the survey has no workload.
	strays map[types.UID]stray
}

// stray is what is left of an app's workload.
type stray struct {
	workload presence
	// pods are on the app's claims.
	pods []*corev1.Pod
}

// gather returns nil if there is nothing to keep or to count in the namespace. With an error, a state lacks only what could not be read.
func (r *Reconciler) gather(ctx context.Context, namespace string) (*state, error) {
	s := &state{now: r.Clock.Instant(), before: r.memory.of(namespace)}
	if err := r.readRule(ctx, r.Client, namespace, s); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	var apps v1alpha1.GuardedStatefulAppList
	if err := r.Client.List(ctx, &apps, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	s.apps = apps.Items
	s.isOfUsers = r.isOfUsers(&s.namespace)
	if !s.isOfUsers && len(s.appsOfRules()) == 0 {
		return nil, nil
	}
	owners := &ownerReader{Reconciler: r, namespace: namespace}
	objects, err := r.readObjects(ctx, owners)
	if err != nil {
		return nil, err
	}
	s.survey, err = objects.Survey()
	s.matchApps()
	return s, errors.Join(err, r.gatherStrays(ctx, s, owners))
}

// readRule reads the GuardConfig and the Namespace, and finds its template.
func (r *Reconciler) readRule(ctx context.Context, from client.Reader, namespace string, into *state) error {
	if err := from.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &into.config, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	if err := from.Get(ctx, client.ObjectKey{Name: namespace}, &into.namespace, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	into.template = r.templateFor(&into.namespace, into.config.Spec.Guard)
	return nil
}

// appsOfRules leaves out those that are being deleted.
func (s *state) appsOfRules() (apps []*v1alpha1.GuardedStatefulApp) {
	for i := range s.apps {
		if app := &s.apps[i]; guardedapp.IsOfRule(app) && app.DeletionTimestamp == nil && app.Spec.WorkloadRef != nil {
			apps = append(apps, app)
		}
	}
	return apps
}

func (r *Reconciler) readObjects(ctx context.Context, owners *ownerReader) (stateful.Objects, error) {
	var pods corev1.PodList
	var sets appsv1.StatefulSetList
	var deployments appsv1.DeploymentList
	var claims corev1.PersistentVolumeClaimList
	for _, list := range []client.ObjectList{&pods, &sets, &deployments, &claims} {
		if err := r.Client.List(ctx, list, client.InNamespace(owners.namespace), client.UnsafeDisableDeepCopy); err != nil {
			return stateful.Objects{}, err
		}
	}
	volume := func(name string) *corev1.PersistentVolume {
		var pv corev1.PersistentVolume
		if r.Client.Get(ctx, client.ObjectKey{Name: name}, &pv, client.UnsafeDisableDeepCopy) != nil {
			return nil
		}
		return &pv
	}
	owner := func(_ string, ref metav1.OwnerReference) (stateful.Owner, error) {
		read := owners.read(ctx, stateful.Ref{APIVersion: ref.APIVersion, Kind: ref.Kind, Name: ref.Name}, ref.UID)
		return read.Owner, read.err
	}
	return stateful.Objects{Pods: pods.Items, StatefulSets: sets.Items, Deployments: deployments.Items, Claims: claims.Items, Volume: volume, Owner: owner}, nil
}

func (s *state) matchApps() {
	index := stateful.IndexApps(s.apps)
	s.appsOf = map[*stateful.Workload][]*v1alpha1.GuardedStatefulApp{}
	s.workloadOf = map[types.UID]*stateful.Workload{}
	for _, w := range s.survey.Workloads {
		s.appsOf[w] = index.Of(w)
		for _, app := range s.appsOf[w] {
			if s.workloadOf[app.UID] == nil || w.Guardable() { // a pod that has lost its owner counts as a workload too
				s.workloadOf[app.UID] = w
			}
		}
	}
}

func (r *Reconciler) gatherStrays(ctx context.Context, s *state, owners *ownerReader) error {
	var failed []error
	s.strays = map[types.UID]stray{}
	for _, app := range s.appsOfRules() {
		if s.workloadOf[app.UID] != nil {
			continue
		}
		owner := owners.read(ctx, stateful.Ref(*app.Spec.WorkloadRef), app.UID)
		resolved, err := guardedapp.Resolve(ctx, r.Client, *app)
		if err := errors.Join(owner.err, err); err != nil {
			failed = append(failed, err)
			continue
		}
		hasGone := func(p *corev1.Pod) bool { return placement.Finished(p) && p.Labels[v1alpha1.LabelHold] == "" }
		s.strays[app.UID] = stray{owner.presence, slices.DeleteFunc(resolved.AllPods(), hasGone)}
	}
	return errors.Join(failed...)
}
