// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// AddReplicas gives each host that many replicas of Longhorn's volumes, each of which has three. They have the usual 3 kB.
func (c *Cluster) AddReplicas(ctx context.Context, perHost int) error {
	const namespace, copies = "longhorn-system", 3
	kind := &apiextensionsv1.CustomResourceDefinition{ObjectMeta: metav1.ObjectMeta{Name: "replicas.longhorn.io"}, Spec: apiextensionsv1.CustomResourceDefinitionSpec{
		Group: "longhorn.io", Scope: apiextensionsv1.NamespaceScoped, Names: apiextensionsv1.CustomResourceDefinitionNames{Kind: "Replica", Plural: "replicas"},
		Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1beta2", Served: true, Storage: true,
			Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: new(true)}}}}}}
	driver := &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: evidence.LonghornDriver}}
	if err := c.create(ctx, "kubectl", kind, driver, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}); err != nil {
		return err
	}
	if err := await.Every(ctx, time.Second, "the kind Replica", func() (bool, error) {
		return c.Admin.List(ctx, &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": longhorn.APIVersion, "kind": "ReplicaList"}}) == nil, nil
	}); err != nil {
		return err
	}
	return forEach(ctx, perHost*c.Size.Hosts, func(ctx context.Context, i int) error {
		volume, host := "pvc-"+uuid(7, i/copies), HostName(i%c.Size.Hosts)
		spec := map[string]any{"volumeName": volume, "nodeID": host, "active": true, "healthyAt": "2026-01-01T00:00:00Z", "desireState": "running"}
		for k := range 40 {
			spec[fmt.Sprint("otherSetting", k)] = hash[:24]
		}
		replica := &unstructured.Unstructured{Object: map[string]any{"apiVersion": longhorn.APIVersion, "kind": "Replica", "spec": spec}}
		replica.SetNamespace(namespace)
		replica.SetName(fmt.Sprint(volume, "-r-", i%copies))
		replica.SetLabels(map[string]string{longhorn.LabelVolume: volume, longhorn.LabelNode: host})
		return c.Admin.Create(ctx, replica)
	})
}
