// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package longhorn reads where the replicas of Longhorn's volumes are. It sends no request in a cluster without Longhorn.
package longhorn

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Longhorn's names.
const (
	APIVersion = "longhorn.io/v1beta2"
	// LabelVolume and LabelNode are on each Replica.
	LabelVolume = "longhornvolume"
	LabelNode   = "longhornnode"
	// LabelComponent has the value InstanceManager on the pods that serve the volumes of a host.
	LabelComponent  = "longhorn.io/component"
	InstanceManager = "instance-manager"
	// TimeoutSetting says for how many seconds a write waits for a replica.
	TimeoutSetting = "engine-replica-timeout"
)

// Reader reads from the manager's cache, and Longhorn's own objects from the API server.
type Reader struct{ Cache, Live client.Reader }

// Replicas reads those of the volumes that are attached to a host or have a replica there. attached has all attachments of the host.
func (r Reader) Replicas(ctx context.Context, host string, attached []storagev1.VolumeAttachment) (found evidence.Replicas) {
	volumes, attachedAt := map[string]*evidence.ReplicatedVolume{}, map[string]time.Time{}
	for i := range attached {
		if a := &attached[i]; a.Spec.Attacher == evidence.LonghornDriver {
			seen := storage.DescribeAttachment(ctx, r.Cache, a)
			name := cmp.Or(seen.Handle, seen.Volume)
			volumes[name] = &evidence.ReplicatedVolume{Name: name, Attached: true, InUse: true, Patience: evidence.LeastPatience}
			attachedAt[name] = a.CreationTimestamp.Time
		}
	}
	if len(volumes) == 0 && r.Cache.Get(ctx, client.ObjectKey{Name: evidence.LonghornDriver}, &storagev1.CSIDriver{}) != nil {
		return found
	}
	all, err := r.list(ctx, host, slices.Collect(maps.Keys(volumes)))
	switch {
	case meta.IsNoMatchError(err), apierrors.IsNotFound(err):
		return found // without the kind, Longhorn has no replica to choose
	case err != nil:
		found.Unread = foreign.Text(err.Error())
	}
	engines, counts := map[string]string{}, map[string]int{}
	for _, one := range all {
		name := one.Spec.VolumeName
		volumes[name] = cmp.Or(volumes[name], &evidence.ReplicatedVolume{Name: name})
		one.addTo(volumes[name], host)
		counts[name]++
		found.Namespace, engines[name] = one.Namespace, one.Spec.DataEngine
	}
	var timeout *Timeout
	for _, name := range slices.Sorted(maps.Keys(volumes)) {
		v := volumes[name]
		if v.Attached && v.Here && len(v.Others) > 0 {
			if timeout == nil {
				timeout = new(ReadTimeout(ctx, r.Live, found.Namespace))
			}
			v.Patience = timeout.Of(engines[name], attachedAt[name])
		}
		v.Guarded = r.isGuarded(ctx, name)
		v.Single = counts[name] == 1
		found.Volumes = append(found.Volumes, *v)
	}
	return found
}

func (r *Replica) addTo(v *evidence.ReplicatedVolume, host string) {
	v.InUse = v.InUse || r.Spec.DesireState == "running"
	switch {
	case r.Spec.HealthyAt == "" || r.DeletionTimestamp != nil:
	case r.Spec.FailedAt != "":
		failed := timeOf(r.Spec.FailedAt)
		if r.Spec.NodeID == host || failed.IsZero() { // Longhorn does not go back to a replica whose time it cannot parse either
			return
		}
		v.Stale = append(v.Stale, r.Name)
		if failed.After(v.StaleSince) {
			v.StaleSince = failed
		}
	case !r.Spec.Active:
	case r.Spec.NodeID == host:
		v.Here = true
	default:
		v.Others = append(v.Others, r.Spec.NodeID)
	}
}

// timeOf returns zero for a text that is no time.
func timeOf(text string) time.Time {
	parsed, _ := time.Parse(time.RFC3339, text)
	return parsed
}

// SetBackTo returns the time of the failure of a stale replica that is in use again without a rebuild, and without the data of the
// host's replica beside it. Of several it returns the earliest, and zero if there is none.
func (r Reader) SetBackTo(ctx context.Context, host string, stale []string) (earliest time.Time, err error) {
	all, err := r.list(ctx, host, nil)
	for _, one := range all {
		failed := timeOf(one.Spec.LastFailedAt)
		isOriginal := func(other Replica) bool {
			return other.Spec.VolumeName == one.Spec.VolumeName && other.Spec.NodeID == host && other.isGoodSince(failed)
		}
		revived := slices.Contains(stale, one.Name) && one.isGoodSince(failed) && !slices.ContainsFunc(all, isOriginal)
		if revived && (earliest.IsZero() || failed.Before(earliest)) {
			earliest = failed
		}
	}
	return earliest, err
}

// isGoodSince reports whether the replica is good, and has not been rebuilt after a time.
func (r *Replica) isGoodSince(at time.Time) bool {
	return r.Spec.FailedAt == "" && r.Spec.HealthyAt != "" && !timeOf(r.Spec.HealthyAt).After(at)
}

// list returns all replicas of these volumes, and of those that have a replica on the host.
func (r Reader) list(ctx context.Context, host string, volumes []string) ([]Replica, error) {
	local, err := r.listBy(ctx, LabelNode, host)
	for _, one := range local {
		volumes = append(volumes, one.Spec.VolumeName)
	}
	if err != nil || len(volumes) == 0 {
		return nil, err
	}
	return r.listBy(ctx, LabelVolume, volumes...)
}

func (r Reader) listBy(ctx context.Context, label string, values ...string) ([]Replica, error) {
	among, err := labels.NewRequirement(label, selection.In, slices.Compact(slices.Sorted(slices.Values(values))))
	if err != nil {
		return nil, err
	}
	var list ReplicaList
	err = r.Live.List(ctx, &list, client.MatchingLabelsSelector{Selector: labels.NewSelector().Add(*among)})
	return list.Items, err
}

// isGuarded takes a volume for guarded if the cache cannot tell.
func (r Reader) isGuarded(ctx context.Context, volume string) bool {
	var same corev1.PersistentVolumeList
	err := r.Cache.List(ctx, &same, client.MatchingFields{indexed.VolumeStorage: evidence.LonghornDriver + "/" + volume}, client.UnsafeDisableDeepCopy)
	return err != nil || slices.ContainsFunc(same.Items, func(pv corev1.PersistentVolume) bool { return pv.Labels[v1alpha1.LabelGuardedVolume] != "" })
}

// Setting reads one of Longhorn's settings. Its value is empty if it cannot be read.
func Setting(ctx context.Context, live client.Reader, namespace, name string) (value string, written []metav1.ManagedFieldsEntry) {
	setting := &unstructured.Unstructured{Object: map[string]any{"apiVersion": APIVersion, "kind": "Setting"}}
	if live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, setting) != nil {
		return "", nil
	}
	value, _ = setting.Object["value"].(string)
	return value, setting.GetManagedFields()
}

// Timeout is the setting [TimeoutSetting].
type Timeout struct {
	// Value is a number of seconds. From Longhorn 1.10 on, it is JSON with such a number for each data engine.
	Value string
	// since is the latest time at which it may have got that value. It is zero if that is not known.
	since time.Time
}

// ReadTimeout returns the zero value if the setting cannot be read.
func ReadTimeout(ctx context.Context, live client.Reader, namespace string) (t Timeout) {
	var written []metav1.ManagedFieldsEntry
	t.Value, written = Setting(ctx, live, namespace, TimeoutSetting)
	for _, w := range written {
		ownsValue := w.FieldsV1 != nil && w.Time != nil && bytes.Contains(w.FieldsV1.GetRawBytes(), []byte(`"f:value"`))
		if ownsValue && (t.since.IsZero() || w.Time.Time.Before(t.since)) {
			t.since = w.Time.Time
		}
	}
	return t
}

// Of returns the timeout that a volume of a data engine has at least, if it was attached at that time. Longhorn reads the setting
// only when it attaches a volume.
func (t Timeout) Of(engine string, attached time.Time) time.Duration {
	value := t.Value
	var byEngine map[string]string
	if json.Unmarshal([]byte(value), &byEngine) == nil {
		value = byEngine[cmp.Or(engine, "v1")]
	}
	seconds, err := strconv.ParseUint(value, 10, 8)
	if err != nil || t.since.IsZero() || !t.since.Before(attached) {
		return evidence.LeastPatience
	}
	return max(evidence.LeastPatience, time.Duration(seconds)*time.Second)
}
