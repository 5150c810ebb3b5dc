// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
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

// presence says whether an object exists.
type presence int

const (
	exists presence = iota
	gone
	// hidden is an object of a kind that the manager may not read.
	hidden
)

// gather returns nil if rules have nothing to do in the namespace. With an error, a state lacks only what could not be read.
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
	if s.template == nil && len(s.appsOfRules()) == 0 {
		return nil, nil
	}
	objects, err := r.readObjects(ctx, namespace)
	if err != nil {
		return nil, err
	}
	s.survey, err = objects.Survey()
	s.matchApps()
	return s, errors.Join(err, r.gatherStrays(ctx, s))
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

func (r *Reconciler) readObjects(ctx context.Context, namespace string) (stateful.Objects, error) {
	var pods corev1.PodList
	var sets appsv1.StatefulSetList
	var deployments appsv1.DeploymentList
	var claims corev1.PersistentVolumeClaimList
	for _, list := range []client.ObjectList{&pods, &sets, &deployments, &claims} {
		if err := r.Client.List(ctx, list, client.InNamespace(namespace), client.UnsafeDisableDeepCopy); err != nil {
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
		read := r.ownerOf(ctx, namespace, stateful.Ref{APIVersion: ref.APIVersion, Kind: ref.Kind, Name: ref.Name})
		return read.Owner, read.err
	}
	return stateful.Objects{Pods: pods.Items, StatefulSets: sets.Items, Deployments: deployments.Items, Claims: claims.Items, Volume: volume, Owner: owner}, nil
}

// readOwner is an answer about an owner.
type readOwner struct {
	stateful.Owner
	presence presence
	err      error
}

const (
	// ownerMaxAge is how long an answer of the API server counts. It is shorter than reconcileEvery.
	ownerMaxAge = 4 * time.Minute
	// ownerWithin keeps an owner whose API does not answer from delaying the other workloads for long.
	ownerWithin = 5 * time.Second
)

// ownerOf reads the kinds that the cache has from there, and remembers the others.
func (r *Reconciler) ownerOf(ctx context.Context, namespace string, ref stateful.Ref) readOwner {
	if cached := cachedKind(ref); cached != nil {
		err := r.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ref.Name}, cached, client.UnsafeDisableDeepCopy)
		return answer(ref, stateful.OwnerOf(cached), err)
	}
	key := namespace + "/" + ref.String()
	read := r.owners.Get(key, r.Clock.Instant(), ownerMaxAge, func() readOwner {
		ctx, cancel := context.WithTimeout(ctx, ownerWithin)
		defer cancel()
		owner, err := stateful.ReadOwner(ctx, r.Live, r.Client, namespace, ref)
		return answer(ref, owner, err)
	})
	if read.err != nil || read.presence == gone {
		r.owners.Forget(key)
	}
	return read
}

func cachedKind(ref stateful.Ref) client.Object {
	if ref.APIVersion != appsv1.SchemeGroupVersion.String() {
		return nil
	}
	switch ref.Kind {
	case "StatefulSet":
		return &appsv1.StatefulSet{}
	case "Deployment":
		return &appsv1.Deployment{}
	case "ReplicaSet":
		return &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: ref.APIVersion, Kind: ref.Kind}}
	default:
		return nil
	}
}

func answer(ref stateful.Ref, owner stateful.Owner, err error) readOwner {
	switch {
	case apierrors.IsNotFound(err):
		return readOwner{presence: gone}
	case apierrors.IsForbidden(err):
		return readOwner{presence: hidden}
	case err != nil:
		return readOwner{err: fmt.Errorf("get %s: %w", ref, err)}
	default:
		return readOwner{Owner: owner}
	}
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

func (r *Reconciler) gatherStrays(ctx context.Context, s *state) error {
	var failed []error
	s.strays = map[types.UID]stray{}
	for _, app := range s.appsOfRules() {
		if s.workloadOf[app.UID] != nil {
			continue
		}
		owner := r.ownerOf(ctx, app.Namespace, stateful.Ref(*app.Spec.WorkloadRef))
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
