// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package support

import (
	"maps"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// What names are called, as their substitutes begin.
const (
	kindNode      = "node"
	kindNamespace = "namespace"
	kindApp       = "app"
	kindPod       = "pod"
	kindClaim     = "claim"
	kindVolume    = "volume"
	kindAddress   = "address"
)

// kind is a kind of objects that a maintainer needs.
type kind struct {
	schema.GroupVersionKind
	// called is what their names are called. Without it they contain nothing that has to go, or the name of a host.
	called string
	// keeps are the fields that are kept, beside a few of the metadata. The others may have passwords in them.
	keeps []string
	// wants says which objects are needed. Nil means all.
	wants func(*unstructured.Unstructured) bool
	// among are the selections that the API server is asked for. Nil means one of all objects.
	among []client.ListOption
}

func ofHoldfast(k, called string, keeps ...string) kind {
	return kind{v1alpha1.GroupVersion.WithKind(k), called, append(keeps, "status"), nil, nil}
}

var kinds = []kind{
	{schema.GroupVersionKind{Version: "v1", Kind: "Node"}, kindNode,
		[]string{"spec.taints", "spec.unschedulable", "status.conditions", "status.nodeInfo", "status.volumesAttached"}, nil, nil},
	ofHoldfast("GuardConfig", "", "spec"),
	ofHoldfast("GuardedStatefulApp", kindApp, "spec"),
	ofHoldfast("FencingProfile", "profile", "spec"),
	ofHoldfast("HostIncident", "", "spec"),
	ofHoldfast("HostAttestation", "", "spec.nodeName", "spec.bootID", "spec.confirmsOff", "spec.machineRemoved", "spec.expiresInSeconds"),
	{schema.GroupVersionKind{Version: "v1", Kind: "Pod"}, kindPod,
		[]string{"spec.nodeName", "spec.schedulingGates", "spec.terminationGracePeriodSeconds", "spec.hostNetwork", "status"}, nil,
		[]client.ListOption{client.InNamespace(admission.DefaultNamespace), client.HasLabels{v1alpha1.LabelApp}, managerLabels}},
	{schema.GroupVersionKind{Group: "storage.k8s.io", Version: "v1", Kind: "VolumeAttachment"}, "", []string{"spec", "status.attached", "status.attachError", "status.detachError"}, nil, nil},
	{schema.GroupVersionKind{Group: "coordination.k8s.io", Version: "v1", Kind: "Lease"}, "", []string{"spec"}, func(o *unstructured.Unstructured) bool {
		return o.GetNamespace() == admission.DefaultNamespace || o.GetNamespace() == "kube-node-lease" || o.GetName() == admission.ManagersLease
	}, nil},
	{schema.GroupVersionKind{Version: "v1", Kind: "Event"}, "",
		[]string{"involvedObject", "reason", "message", "type", "count", "firstTimestamp", "lastTimestamp", "eventTime"}, fromHoldfast, nil},
}

// fromHoldfast reports whether Holdfast wrote an event.
func fromHoldfast(o *unstructured.Unstructured) bool {
	reporter, _, _ := unstructured.NestedString(o.Object, "reportingComponent")
	return strings.HasPrefix(reporter, "holdfast") || o.GetNamespace() == admission.DefaultNamespace
}

// fields are those that have the names of other objects, or addresses, with what these are called.
var fields = map[string]string{
	"nodeName": kindNode, "host": kindNode, "namespace": kindNamespace, "app": kindApp, "pod": kindPod, "claim": kindClaim, "claims": kindClaim, "address": kindAddress,
	"volumeName": kindVolume, "persistentVolumeName": kindVolume, "storageClassName": "class",
}

// file returns the name of the file with the objects of a kind.
func (k kind) file() string { return strings.ToLower(k.Kind) + "s.json" }

// trim returns an object with the fields that are kept. Of labels and annotations, it keeps those of Holdfast.
func (k kind) trim(o *unstructured.Unstructured) map[string]any {
	metadata := map[string]any{}
	for _, field := range []string{"name", "namespace", "uid", "generation", "creationTimestamp", "deletionTimestamp", "finalizers"} {
		if v, ok, _ := unstructured.NestedFieldCopy(o.Object, "metadata", field); ok {
			metadata[field] = v
		}
	}
	for _, field := range []string{"labels", "annotations"} {
		pairs, _, _ := unstructured.NestedMap(o.Object, "metadata", field)
		maps.DeleteFunc(pairs, func(key string, _ any) bool { return !strings.HasPrefix(key, v1alpha1.GroupVersion.Group+"/") })
		if len(pairs) > 0 {
			metadata[field] = pairs
		}
	}
	out := map[string]any{"apiVersion": o.GetAPIVersion(), "kind": o.GetKind(), "metadata": metadata}
	for _, path := range k.keeps {
		fields := strings.Split(path, ".")
		if v, ok, _ := unstructured.NestedFieldNoCopy(o.Object, fields...); ok {
			_ = unstructured.SetNestedField(out, v, fields...) // it fails only where a parent is no object, and here none is set yet
		}
	}
	return blank(out).(map[string]any)
}

// blanked are fields whose texts people write freely, or that may have a secret in them.
var blanked = map[string]bool{"send": true, "expect": true, "path": true, "options": true, "nodeSelector": true,
	"httpHeaders": true, "image": true, "imageID": true, "warning": true, v1alpha1.AnnotationOverride: true}

// blank replaces the texts in the fields that are blanked.
func blank(v any) any {
	switch v := v.(type) {
	case []any:
		for i := range v {
			v[i] = blank(v[i])
		}
	case map[string]any:
		if ended, isContainerState := v["terminated"].(map[string]any); isContainerState {
			delete(ended, "message") // the application's last words, or the end of its log
		}
		for key := range v {
			if blanked[key] {
				v[key] = "(left out)"
			} else {
				v[key] = blank(v[key])
			}
		}
	}
	return v
}
