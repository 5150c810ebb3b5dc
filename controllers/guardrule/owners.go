// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// presence says whether an object exists.
type presence int

const (
	exists presence = iota
	gone
	// hidden is an object of a kind that the manager may not read.
	hidden
)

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
	// maxOwnerRequests is for one reconcile. The next goes on with the other owners.
	maxOwnerRequests = 200
)

// ownerReader reads the owners of one reconcile.
type ownerReader struct {
	*Reconciler
	namespace string
	requests  int
}

var errTooManyOwners = errors.New("more owners of pods are new than one reconcile reads")

// read takes the kinds that the cache has from there. It remembers the others for a UID, which is the owner's or its app's.
func (r *ownerReader) read(ctx context.Context, ref stateful.Ref, uid types.UID) readOwner {
	if cached := cachedKind(ref); cached != nil {
		err := r.Client.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: ref.Name}, cached, client.UnsafeDisableDeepCopy)
		return answer(ref, stateful.OwnerOf(cached), err)
	}
	key := fmt.Sprint(r.namespace, "/", ref, "/", uid)
	read := r.owners.Get(key, r.Clock.Instant(), ownerMaxAge, func() readOwner {
		r.requests++
		if r.requests > maxOwnerRequests {
			return readOwner{err: errTooManyOwners}
		}
		ctx, cancel := context.WithTimeout(ctx, ownerWithin)
		defer cancel()
		owner, err := stateful.ReadOwner(ctx, r.Live, r.Client, r.namespace, ref)
		return answer(ref, owner, err)
	})
	if read.err != nil {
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
