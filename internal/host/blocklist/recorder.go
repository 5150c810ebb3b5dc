// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

const (
	// recordEvery is how often the reports of csi-addons are read.
	recordEvery = 30 * time.Second
	// testStepTakes is how soon they are read again after a test was given its next step.
	testStepTakes = 3 * time.Second
)

// Recorder copies the client addresses of healthy hosts to their Nodes, because csi-addons may delete its report once a
// host has stopped answering. It runs on the leader.
type Recorder struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	Clock  clock.WithTicker
	// Events may be nil.
	Events events.EventRecorder
}

// Start implements manager.Runnable.
func (r Recorder) Start(ctx context.Context) error {
	tick := r.Clock.NewTicker(recordEvery)
	defer tick.Stop()
	for {
		round, done := context.WithTimeout(ctx, recordEvery)
		var testChanged atomic.Bool
		if err := r.record(round, &testChanged); err != nil && ctx.Err() == nil {
			logf.FromContext(ctx).Error(err, "Cannot record the addresses of storage clients, retrying")
		}
		done()
		var soon <-chan time.Time
		if testChanged.Load() {
			soon = r.Clock.After(testStepTakes)
		}
		select {
		case <-soon:
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}

// Record updates the record of every healthy Node. Without csi-addons or the right to read its reports, it removes
// their records. The record of any other Node keeps its addresses, because nobody could report them again. Record also tests whether
// bans can be set and lifted, and lifts those that no incident will lift.
func (r Recorder) Record(ctx context.Context) error { return r.record(ctx, new(atomic.Bool)) }

func (r Recorder) record(ctx context.Context, testChanged *atomic.Bool) error {
	reports, err := list(ctx, r.Live, "CSIAddonsNodeList")
	var fences []unstructured.Unstructured
	if err == nil {
		fences, err = list(ctx, r.Live, "NetworkFenceList")
	}
	off := meta.IsNoMatchError(err) || apierrors.IsForbidden(err) || apierrors.IsNotFound(err)
	if err != nil && !off {
		return err
	}
	var nodes corev1.NodeList
	incidents, err := history.List(ctx, r.Client)
	if err := errors.Join(err, r.Client.List(ctx, &nodes, client.UnsafeDisableDeepCopy)); err != nil {
		return err
	}
	failing, quiet, others := map[string]bool{}, true, othersAmong(fences)
	for _, h := range incidents {
		if h.InForce() {
			failing[h.Spec.NodeName], quiet = true, quiet && journal.Vacated(&h.Status, r.Clock.Now())
		}
	}
	var reported map[string]Record
	var writes []func() error
	tests := liftTests{Recorder: r, fences: fences, nodes: nodes.Items, quiet: quiet, changed: testChanged}
	if !off {
		reported = recordsByHost(reports, tests.result)
		if tests.classes, err = r.classesToTest(ctx, reported); err != nil {
			return err
		}
		writes = append(tests.writes(ctx), func() error { return r.liftLeftovers(ctx, fences, nodes.Items, failing) })
	}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; isReady(n) && !failing[n.Name] {
			writes = append(writes, func() error { return r.write(ctx, n, r.recordFor(ctx, n, reported[n.Name], others)) })
		} else if kept := RecordOf(n); len(kept.Clients) > 0 {
			writes = append(writes, func() error { return r.write(ctx, n, kept.withResults(tests.result)) })
		}
	}
	return workers.Each(writes, func(write func() error) error { return write() })
}

func list(ctx context.Context, live client.Reader, kind string) ([]unstructured.Unstructured, error) {
	all := &unstructured.UnstructuredList{}
	all.SetAPIVersion(apiVersion)
	all.SetKind(kind)
	err := live.List(ctx, all)
	return all.Items, err
}

// classesToTest returns the classes that hosts report. Holdfast leaves Ceph alone until an app is enforced, or a rule waits
// for the result in order to enforce one.
func (r Recorder) classesToTest(ctx context.Context, reported map[string]Record) (classes []string, err error) {
	var apps v1alpha1.GuardedStatefulAppList
	if err := r.Client.List(ctx, &apps, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	enforces := func(g v1alpha1.GuardedStatefulApp) bool {
		return g.Spec.Mode == v1alpha1.ModeEnforce || guardedapp.AwaitsEnforce(&g)
	}
	if !slices.ContainsFunc(apps.Items, enforces) {
		return nil, nil
	}
	for _, record := range reported {
		for _, c := range record.Clients {
			if !slices.Contains(classes, c.Class) {
				classes = append(classes, c.Class)
			}
		}
	}
	return classes, nil
}

func isReady(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// recordFor returns the next record of a healthy Node.
func (r Recorder) recordFor(ctx context.Context, n *corev1.Node, reported Record, others Others) Record {
	if len(reported.Clients) == 0 {
		return Record{}
	}
	next := nextRecord(n, reported, reportedMappings(ctx, r.Client, n.Name, observation.BootID(n)), r.Clock.Now())
	next.LiftedBy, _ = others.Of(n, next)
	return next
}

// write changes a Node's record, unless the Node has changed since the cache saw it.
func (r Recorder) write(ctx context.Context, cached *corev1.Node, next Record) error {
	var value []byte
	if len(next.Clients) > 0 {
		var err error
		if value, err = json.Marshal(next); err != nil {
			return err
		}
	}
	if string(value) == cached.Annotations[v1alpha1.AnnotationStorageClients] {
		return nil
	}
	n := cached.DeepCopy()
	if delete(n.Annotations, v1alpha1.AnnotationStorageClients); value != nil {
		metav1.SetMetaDataAnnotation(&n.ObjectMeta, v1alpha1.AnnotationStorageClients, string(value))
	}
	err := r.Client.Patch(ctx, n, client.MergeFromWithOptions(cached, client.MergeFromWithOptimisticLock{}))
	if !eventqueue.IsRefusal(err) {
		return nil // after a conflict, the next round has the new Node
	}
	err = fmt.Errorf("record the storage clients of node %s: %w", n.Name, err)
	eventqueue.TellRefusal(r.Events, n, err)
	return err
}
