// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package csiaddons

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// report publishes the address of a host that is Ready. Otherwise it deletes the host's CSIAddonsNode, as csi-addons
// does when it cannot reach the sidecar.
func (c Controller) report(ctx context.Context, host string) error {
	all, name := c.Client.Resource(addonsNodes).Namespace(c.Namespace), host+"-"+c.Namespace+"-daemonset-"+c.Class
	node, err := c.Client.Resource(nodes).Get(ctx, host, metav1.GetOptions{})
	if ignoreNotFound(err) != nil {
		return err
	}
	address, known := c.Addresses[host]
	if err != nil || !known || !ready(node) {
		return ignoreNotFound(all.Delete(ctx, name, metav1.DeleteOptions{}))
	}
	object := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": group.String(), "kind": "CSIAddonsNode", "metadata": map[string]any{"name": name},
		"spec": map[string]any{"driver": map[string]any{"name": c.Driver, "nodeID": host, "endpoint": address + ":9070"}},
		"status": map[string]any{"state": "Connected", "networkFenceClientStatus": []any{map[string]any{
			"networkFenceClassName": c.Class,
			"ClientDetails":         []any{map[string]any{"id": "lab", "cidrs": []any{address + "/32"}}},
		}}},
	}}
	options := metav1.ApplyOptions{FieldManager: "csi-addons", Force: true}
	if _, err := all.Apply(ctx, name, object, options); err != nil {
		return err
	}
	_, err = all.ApplyStatus(ctx, name, object, options)
	return err
}

func ready(node *unstructured.Unstructured) bool {
	conditions, _, _ := unstructured.NestedSlice(node.Object, "status", "conditions") // a new Node has none
	return slices.ContainsFunc(conditions, func(c any) bool {
		condition, _ := c.(map[string]any)
		return condition["type"] == "Ready" && condition["status"] == "True"
	})
}
