// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package sweep removes the labels and annotations of Holdfast that nothing accounts for. It starts from the object that
// has a key, because the app, the workload or the claim that led there may be gone.
//
// The cache is enough to keep a key. Before a key is removed, what could account for it is read from the API server.
// Holds are left to package hostincident, the lists of a Namespace to their writers, and gates to package podgate.
package sweep

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// Sweeper removes keys.
type Sweeper struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	// Events may be nil.
	Events events.EventRecorder

	// leaving is an app that accounts for nothing, although it still has its finalizer. It may be empty.
	leaving client.ObjectKey
	// unlabelled has the PersistentVolumes whose label the cache may still show.
	unlabelled map[string]bool
	// neighbours has the apps of each namespace that TakeBack has listed. Elsewhere it is nil.
	neighbours map[string]*v1alpha1.GuardedStatefulAppList
}

// outcome says whether an object has to be looked at again without an event.
type outcome int

const (
	// settled: the keys are gone, or an event will tell when they can go.
	settled outcome = iota
	// pending: a key stays for a reason whose end causes no event.
	pending
)

// TakeBack removes the keys of an app that is about to lose its finalizer from its pods, and from its PersistentVolumes
// with their attachments and drivers. What another app guards stays guarded.
func (s Sweeper) TakeBack(ctx context.Context, app *v1alpha1.GuardedStatefulApp, pods []*corev1.Pod, volumes []string) error {
	s.leaving, s.unlabelled, s.neighbours = client.ObjectKeyFromObject(app), map[string]bool{}, map[string]*v1alpha1.GuardedStatefulAppList{}
	var failed []error
	note := func(_ outcome, err error) { failed = append(failed, client.IgnoreNotFound(err)) }
	drivers := map[string]bool{}
	for _, name := range volumes {
		var pv corev1.PersistentVolume
		var attachments storagev1.VolumeAttachmentList
		if err := s.Live.Get(ctx, client.ObjectKey{Name: name}, &pv); err != nil {
			note(settled, err)
			continue
		}
		note(s.sweepVolume(ctx, &pv))
		s.unlabelled[name] = !hasVolumeLabel(&pv)
		note(settled, s.Client.List(ctx, &attachments, client.MatchingFields{indexed.AttachmentVolume: name}))
		for i := range attachments.Items {
			note(s.sweepAttachment(ctx, &attachments.Items[i]))
		}
		if driver := storage.IDOf(&pv).Driver; driver != "" {
			drivers[driver] = true
		}
	}
	for name := range drivers {
		var driver storagev1.CSIDriver
		if err := s.Client.Get(ctx, client.ObjectKey{Name: name}, &driver); err != nil {
			note(settled, err)
			continue
		}
		note(s.sweepDriver(ctx, &driver))
	}
	for _, p := range pods {
		note(s.sweepPod(ctx, p))
	}
	return errors.Join(failed...)
}

// patch changes an object, unless somebody else has changed it since it was read.
func (s Sweeper) patch(ctx context.Context, o client.Object, change func()) error {
	base := o.DeepCopyObject().(client.Object)
	change()
	if err := s.Client.Patch(ctx, o, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); client.IgnoreNotFound(err) != nil {
		err = fmt.Errorf("remove keys of Holdfast from %T %s: %w", o, o.GetName(), err)
		eventqueue.TellRefusal(s.Events, o, err)
		return err
	}
	return nil
}
