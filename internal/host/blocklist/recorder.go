// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// recordEvery is how often the reports of csi-addons are read.
const recordEvery = 30 * time.Second

// Recorder copies the client addresses of healthy hosts to their Nodes, because csi-addons deletes its report when a
// host stops answering. It runs on the leader.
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
		if err := r.Record(round); err != nil && ctx.Err() == nil {
			logf.FromContext(ctx).Error(err, "Cannot record the addresses of storage clients, retrying")
		}
		done()
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
	}
}

// Record updates the record of every healthy Node. Without csi-addons or the right to read its reports, it removes all
// records. It also lifts the bans that no incident will lift.
func (r Recorder) Record(ctx context.Context) error {
	reports := &unstructured.UnstructuredList{}
	reports.SetAPIVersion(apiVersion)
	reports.SetKind("CSIAddonsNodeList")
	err := r.Live.List(ctx, reports)
	off := meta.IsNoMatchError(err) || apierrors.IsForbidden(err) || apierrors.IsNotFound(err)
	if err != nil && !off {
		return err
	}
	var nodes corev1.NodeList
	var incidents v1alpha1.HostIncidentList
	if err := errors.Join(r.Client.List(ctx, &nodes, client.UnsafeDisableDeepCopy), r.Client.List(ctx, &incidents, client.UnsafeDisableDeepCopy)); err != nil {
		return err
	}
	failing := map[string]bool{}
	for i := range incidents.Items {
		if h := &incidents.Items[i]; h.InForce() {
			failing[h.Spec.NodeName] = true
		}
	}
	reported := clientsByHost(reports.Items)
	var writes []func() error
	if !off {
		writes = append(writes, func() error { return r.liftLeftovers(ctx, nodes.Items, failing) })
	}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; off || isReady(n) && !failing[n.Name] {
			writes = append(writes, func() error { return r.write(ctx, n, reported[n.Name]) })
		}
	}
	return workers.Each(writes, func(write func() error) error { return write() })
}

func isReady(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// write changes a Node's record, unless the Node has changed since the cache saw it.
func (r Recorder) write(ctx context.Context, cached *corev1.Node, reported []Client) error {
	var value []byte
	if len(reported) > 0 {
		var err error
		if value, err = json.Marshal(nextRecord(cached, reported, r.Clock.Now())); err != nil {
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

// report is what Holdfast reads of a CSIAddonsNode.
type report struct {
	Spec struct {
		Driver struct {
			NodeID string `json:"nodeID"`
		} `json:"driver"`
	} `json:"spec"`
	Status struct {
		Classes []struct {
			Name    string `json:"networkFenceClassName"`
			Details []struct {
				CIDRs []string `json:"cidrs"`
			} `json:"ClientDetails"`
		} `json:"networkFenceClientStatus"`
	} `json:"status"`
}

// clientsByHost returns the single addresses that the hosts' plugins report. The report of a driver's controller does not
// count, because its address is that of a pod, which another pod may get.
func clientsByHost(reports []unstructured.Unstructured) map[string][]Client {
	out := map[string][]Client{}
	for _, o := range reports {
		var r report
		ofController := slices.ContainsFunc(o.GetOwnerReferences(), func(owner metav1.OwnerReference) bool { return owner.Kind != "DaemonSet" })
		if ofController || runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &r) != nil {
			continue
		}
		for _, class := range r.Status.Classes {
			for _, details := range class.Details {
				for _, cidr := range details.CIDRs {
					if p, err := netip.ParsePrefix(cidr); err == nil && p.IsSingleIP() && p.Addr().IsGlobalUnicast() && class.Name != "" {
						out[r.Spec.Driver.NodeID] = append(out[r.Spec.Driver.NodeID], Client{Class: class.Name, Address: p.Addr().Unmap().String()})
					}
				}
			}
		}
	}
	return out
}
