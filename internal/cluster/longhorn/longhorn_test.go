// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package longhorn_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

var attachedAt = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// objects answers with the replicas of the volume v, each written as NODE:STATE, and with a timeout that was set at some time.
type objects struct {
	replicas string
	err      error
	timeout  string
	setAgo   time.Duration
}

func (o objects) List(_ context.Context, to client.ObjectList, opts ...client.ListOption) error {
	list, selector := &unstructured.UnstructuredList{}, (&client.ListOptions{}).ApplyOptions(opts).LabelSelector
	for one := range strings.FieldsSeq(o.replicas) {
		node, state, _ := strings.Cut(one, ":")
		spec := map[string]any{"volumeName": "v", "nodeID": node, "active": state != "inactive", "healthyAt": "2025-01-01T00:00:00Z", "dataEngine": "v1"}
		r := unstructured.Unstructured{Object: map[string]any{"spec": spec}}
		r.SetNamespace("storage")
		r.SetName(node)
		switch state {
		case "rebuilding":
			spec["healthyAt"] = ""
		case "deleted":
			r.SetDeletionTimestamp(new(metav1.NewTime(attachedAt)))
		case "failed-early":
			spec["failedAt"] = attachedAt.Add(-time.Hour).Format(time.RFC3339)
		case "rebuilt":
			spec["healthyAt"] = attachedAt.Add(time.Hour).Format(time.RFC3339)
			fallthrough
		case "revived":
			spec["lastFailedAt"] = attachedAt.Format(time.RFC3339)
		case "failed":
			spec["failedAt"] = attachedAt.Format(time.RFC3339)
		}
		if selector.Matches(labels.Set{longhorn.LabelNode: node, longhorn.LabelVolume: "v"}) {
			list.Items = append(list.Items, r)
		}
	}
	text, err := list.MarshalJSON()
	return errors.Join(err, json.Unmarshal(text, to), o.err)
}

func (o objects) Get(_ context.Context, _ client.ObjectKey, to client.Object, _ ...client.GetOption) error {
	to.(*unstructured.Unstructured).Object["value"] = o.timeout
	to.SetManagedFields([]metav1.ManagedFieldsEntry{
		{Time: new(metav1.NewTime(attachedAt.Add(-24 * time.Hour))), FieldsV1: metav1.NewFieldsV1(`{"f:status":{}}`)},
		{Time: new(metav1.NewTime(attachedAt.Add(-o.setAgo))), FieldsV1: metav1.NewFieldsV1(`{"f:value":{}}`)}})
	return nil
}

func TestReplicas(t *testing.T) {
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv", Labels: map[string]string{v1alpha1.LabelGuardedVolume: "true"}}}
	pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: evidence.LonghornDriver, VolumeHandle: "v"}
	cache := fake.NewClientBuilder().WithObjects(pv, &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: evidence.LonghornDriver}}).
		WithIndex(pv, indexed.VolumeStorage, func(o client.Object) []string { return []string{storage.VolumeKey(o.(*corev1.PersistentVolume))} }).Build()
	attachment := storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(attachedAt)},
		Spec: storagev1.VolumeAttachmentSpec{Attacher: evidence.LonghornDriver, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv.Name}}}
	read := func(o objects, attached ...storagev1.VolumeAttachment) evidence.Replicas {
		return longhorn.Reader{Cache: cache, Live: o}.Replicas(t.Context(), "a", attached)
	}
	const healthy, short, long = "a:good b:good", 8 * time.Second, 30 * time.Second
	b := []string{"b"}
	for name, c := range map[string]struct {
		objects
		want evidence.ReplicatedVolume
	}{
		"the timeout is one number":         {objects{replicas: healthy, timeout: "30", setAgo: time.Hour}, evidence.ReplicatedVolume{Here: true, Others: b, Patience: long}},
		"it has a number for each engine":   {objects{replicas: healthy, timeout: `{"v1":"30","v2":"8"}`, setAgo: time.Hour}, evidence.ReplicatedVolume{Here: true, Others: b, Patience: long}},
		"it was raised after the attach":    {objects{replicas: healthy, timeout: "30", setAgo: -time.Hour}, evidence.ReplicatedVolume{Here: true, Others: b, Patience: short}},
		"it is no number":                   {objects{replicas: healthy, timeout: "-1", setAgo: time.Hour}, evidence.ReplicatedVolume{Here: true, Others: b, Patience: short}},
		"the host has no replica":           {objects{replicas: "b:good"}, evidence.ReplicatedVolume{Others: b, Single: true, Patience: short}},
		"the newest failed replica counts":  {objects{replicas: "a:good b:failed c:failed-early"}, evidence.ReplicatedVolume{Here: true, StaleSince: attachedAt, Stale: []string{"b", "c"}, Patience: short}},
		"no other has data that would last": {objects{replicas: "a:good b:rebuilding c:deleted d:inactive"}, evidence.ReplicatedVolume{Here: true, Patience: short}},
	} {
		c.want.Name, c.want.Guarded, c.want.Attached, c.want.InUse = "v", true, true, true
		if diff := cmp.Diff(evidence.Replicas{Namespace: "storage", Volumes: []evidence.ReplicatedVolume{c.want}}, read(c.objects, attachment)); diff != "" {
			t.Errorf("%s: %s", name, diff)
		}
	}
	if got := read(objects{replicas: "a:good"}); len(got.Volumes) != 1 || !got.Volumes[0].HasNoOther() || got.Volumes[0].InUse {
		t.Errorf("a detached volume: %+v", got)
	}
	if got := read(objects{err: &meta.NoKindMatchError{}}, attachment); got.Unread != "" || got.Volumes != nil {
		t.Errorf("without the CRD: %+v", got)
	}
	if got := read(objects{err: errors.New("forbidden")}, attachment); got.Unread != "forbidden" || len(got.Volumes) != 1 || !got.Volumes[0].Guarded {
		t.Errorf("without the right: %+v", got)
	}
}

func TestSetBackTo(t *testing.T) {
	for replicas, want := range map[string]time.Time{
		"a:failed b:revived":          attachedAt,
		"a:rebuilt b:revived":         attachedAt,
		"a:good b:failed":             {},
		"a:good b:revived":            {},
		"a:failed b:rebuilt":          {},
		"a:failed b:failed c:revived": {},
	} {
		got, err := longhorn.Reader{Live: objects{replicas: replicas}}.SetBackTo(t.Context(), "a", []string{"b"})
		if err != nil || !got.Equal(want) {
			t.Errorf("%s: %s, want %s (%v)", replicas, got, want, err)
		}
	}
}
