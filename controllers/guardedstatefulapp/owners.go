// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// ownerChains finds the custom resources between an operator's resource and its pods, such as the VirtualMachineInstance of
// a VirtualMachine. They are not in the cache, so it remembers what it has read. The zero value is ready to use.
type ownerChains struct {
	mu       sync.Mutex
	read     map[types.UID]readOwners
	prunedAt evidence.Instant
}

type readOwners struct {
	owners    []metav1.OwnerReference
	forbidden bool
	at        evidence.Instant
}

const (
	ownersMaxAge = 5 * time.Minute
	// maxOwnerDepth ends a search in references that form a circle.
	maxOwnerDepth = 4
	// maxOwnerReads is how many custom resources one reconcile reads. The next one goes on with the others.
	maxOwnerReads = 200
)

// gatherOwners finds what becomes status.owners of an app that names an operator's resource.
func (r *Reconciler) gatherOwners(ctx context.Context, s *state) error {
	ref := s.App.Spec.WorkloadRef
	if ref == nil || workloads.BuiltInKind(ref) != workloads.KindPods {
		return nil
	}
	direct, err := workloads.CustomOwners(ctx, r.Client, s.App.Namespace)
	if err != nil {
		return err
	}
	var owners []v1alpha1.Owner
	search := ownerSearch{chains: &r.owners, live: r.Live, now: r.Clock.Instant(), namespace: s.App.Namespace, top: v1alpha1.Owner(*ref)}
	for _, d := range direct {
		if workloads.Names(v1alpha1.Owner(*ref), d) || strings.EqualFold(d.Kind, ref.Kind) {
			s.otherOwners = append(s.otherOwners, d.Kind+" "+d.Name)
			continue
		}
		owner := v1alpha1.Owner{APIVersion: d.APIVersion, Kind: d.Kind, Name: d.Name}
		switch below, forbidden, err := search.isBelow(ctx, d, maxOwnerDepth); {
		case below, (forbidden || err != nil) && slices.Contains(s.App.Status.Owners, owner): // in doubt, pods stay guarded
			owners = append(owners, owner)
		case forbidden:
			s.otherOwners = append(s.otherOwners, d.Kind+" "+d.Name+" (whose own owners the manager may not get)")
		default:
			s.otherOwners = append(s.otherOwners, d.Kind+" "+d.Name)
		}
	}
	s.owners = owners
	return nil
}

// ownerSearch is the search of one reconcile for what top owns.
type ownerSearch struct {
	chains    *ownerChains
	live      client.Reader
	now       evidence.Instant
	namespace string
	top       v1alpha1.Owner
	reads     int
}

var errTooManyOwners = errors.New("too many custom resources own pods in this namespace")

// isBelow reports whether top owns a custom resource, directly or not. forbidden is true if a right was missing to tell.
func (s *ownerSearch) isBelow(ctx context.Context, of metav1.OwnerReference, depth int) (below, forbidden bool, err error) {
	read, err := s.ownersOf(ctx, of)
	if err != nil || read.forbidden || depth == 0 {
		return false, read.forbidden, err
	}
	if slices.ContainsFunc(read.owners, func(o metav1.OwnerReference) bool { return workloads.Names(s.top, o) }) {
		return true, false, nil
	}
	for _, o := range read.owners {
		below, hidden, failed := s.isBelow(ctx, o, depth-1)
		if below {
			return true, false, nil
		}
		forbidden, err = forbidden || hidden, cmp.Or(err, failed)
	}
	return false, forbidden, err
}

// ownersOf returns the owners of the object of a reference.
func (s *ownerSearch) ownersOf(ctx context.Context, ref metav1.OwnerReference) (readOwners, error) {
	c, expired := s.chains, func(r readOwners) bool { return s.now.Sub(r.at) > ownersMaxAge }
	c.mu.Lock()
	if s.now.Sub(c.prunedAt) > ownersMaxAge {
		maps.DeleteFunc(c.read, func(_ types.UID, r readOwners) bool { return expired(r) })
		c.prunedAt = s.now
	}
	read, known := c.read[ref.UID]
	c.mu.Unlock()
	if known && !expired(read) {
		return read, nil
	}
	if s.reads++; s.reads > maxOwnerReads {
		return readOwners{}, errTooManyOwners
	}
	o := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: ref.APIVersion, Kind: ref.Kind}}
	err := s.live.Get(ctx, types.NamespacedName{Namespace: s.namespace, Name: ref.Name}, o)
	if err != nil && !apierrors.IsForbidden(err) {
		return readOwners{}, err
	}
	read = readOwners{trim.FewOwners(o.OwnerReferences), err != nil, s.now}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.read == nil {
		c.read = map[types.UID]readOwners{}
	}
	c.read[ref.UID] = read
	return read, nil
}
