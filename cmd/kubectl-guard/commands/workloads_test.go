// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	fakediscovery "k8s.io/client-go/discovery/fake"
	"k8s.io/client-go/restmapper"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

// served are the types that the cluster of newWorkloadBench tells its clients of.
var served = []*metav1.APIResourceList{
	{GroupVersion: "v1", APIResources: []metav1.APIResource{{Name: "pods", SingularName: "pod", Kind: "Pod", Namespaced: true, ShortNames: []string{"po"}}}},
	{GroupVersion: "apps/v1", APIResources: []metav1.APIResource{
		{Name: "statefulsets", SingularName: "statefulset", Kind: "StatefulSet", Namespaced: true, ShortNames: []string{"sts"}},
		{Name: "deployments", SingularName: "deployment", Kind: "Deployment", Namespaced: true, ShortNames: []string{"deploy"}}}},
	{GroupVersion: "db.example.com/v1", APIResources: []metav1.APIResource{
		{Name: "clusters", SingularName: "cluster", Kind: "Cluster", Namespaced: true, ShortNames: []string{"dbc"}},
		{Name: "podsets", SingularName: "podset", Kind: "PodSet", Namespaced: true},
		{Name: "platforms", SingularName: "platform", Kind: "Platform"}}},
}

// newWorkloadBench returns a cluster with a working manager and a guarded StatefulSet orders-db in the namespace shop.
func newWorkloadBench(t *testing.T) *bench {
	t.Helper()
	b := newBench(t)
	discovery := &fakediscovery.FakeDiscovery{Fake: &clienttesting.Fake{Resources: served}}
	groups, err := restmapper.GetAPIGroupResources(discovery)
	if err != nil {
		t.Fatal(err)
	}
	b.types = restmapper.NewShortcutExpander(restmapper.NewDiscoveryRESTMapper(groups), discovery, nil)
	b.objects.App.ResourceVersion, b.objects.Config.ResourceVersion = "", ""
	b.objects.App.Spec.WorkloadRef = &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: recorded.App}
	b.client = fake.NewClientBuilder().WithScheme(b.client.Scheme()).WithRESTMapper(b.types).WithObjects(b.objects.App, b.objects.Config).
		WithInterceptorFuncs(refusing(func(list any) error {
			if strings.Contains(typeName(list), "Lease") {
				return apierrors.NewForbidden(schema.GroupResource{Resource: "leases"}, "", nil)
			}
			return nil
		})).Build()
	b.statefulSet(recorded.App, "")
	return b
}

// put creates an object in the namespace shop. owner is the kind and the name of its controller, or empty.
func (b *bench) put(kind, name, owner, fields string) {
	b.t.Helper()
	versions := map[string]string{"StatefulSet": "apps/v1", "Deployment": "apps/v1", "ReplicaSet": "apps/v1", "Job": "batch/v1", "CSIDriver": "storage.k8s.io/v1",
		"Pod": "v1", "PersistentVolumeClaim": "v1", "PersistentVolume": "v1", "Cluster": "db.example.com/v1", "PodSet": "db.example.com/v1", "Platform": "db.example.com/v1",
		"StorageCluster": "ocs.openshift.io/v1"}
	o := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, %s}", versions[kind], kind, fields), &o.Object); err != nil {
		b.t.Fatal(err)
	}
	o.SetName(name)
	if kind != "PersistentVolume" && kind != "CSIDriver" {
		o.SetNamespace(recorded.Namespace)
	}
	if kind, name, has := strings.Cut(owner, " "); has {
		o.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: versions[kind], Kind: kind, Name: name, Controller: new(true)}})
	}
	if err := b.client.Create(b.t.Context(), o); err != nil {
		b.t.Fatal(err)
	}
}

func mounts(claim string) string {
	return "volumes: [{name: data, persistentVolumeClaim: {claimName: " + claim + "}}]"
}

func (b *bench) pod(name, owner, host string) {
	b.put("Pod", name, owner, "spec: {nodeName: "+host+", "+mounts("data-"+name)+"}")
}

func (b *bench) statefulSet(name, owner string) {
	b.put("StatefulSet", name, owner, "spec: {volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce]}}]}")
	b.pod(name+"-0", "StatefulSet "+name, recorded.Host)
}

// deployment creates one with a pod, and a claim of an access mode on a volume with this spec.
func (b *bench) deployment(name, mode, volume string) {
	b.put("Deployment", name, "", "spec: {template: {spec: {"+mounts("data-"+name+"-1-a")+"}}}")
	b.put("ReplicaSet", name+"-1", "Deployment "+name, "")
	b.pod(name+"-1-a", "ReplicaSet "+name+"-1", "node-1")
	b.put("PersistentVolumeClaim", "data-"+name+"-1-a", "", "spec: {accessModes: ["+mode+"], volumeName: "+name+"}")
	b.put("PersistentVolume", name, "", "spec: {"+volume+"}")
}

// operated creates a Cluster whose pods on two hosts are controlled by a PodSet.
func (b *bench) operated(name string) {
	b.put("Cluster", name, "", "")
	b.put("PodSet", name+"-set", "Cluster "+name, "")
	b.pod(name+"-1", "PodSet "+name+"-set", "node-1")
	b.pod(name+"-2", "PodSet "+name+"-set", "node-2")
}

// removeHoldfast makes the cluster one that does not know Holdfast's kinds.
func (b *bench) removeHoldfast() {
	funcs := refusing(func(list any) error {
		if strings.Contains(typeName(list), "v1alpha1") {
			return &meta.NoKindMatchError{}
		}
		return nil
	})
	funcs.Create = func(context.Context, client.WithWatch, client.Object, ...client.CreateOption) error {
		return &meta.NoKindMatchError{}
	}
	b.client = interceptor.NewClient(b.client, funcs)
}

// onlyIn refuses all lists but those of one namespace.
func (b *bench) onlyIn(namespace string) {
	b.client = interceptor.NewClient(b.client, interceptor.Funcs{List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
		if (&client.ListOptions{}).ApplyOptions(opts).Namespace != namespace {
			return apierrors.NewForbidden(schema.GroupResource{}, "", nil)
		}
		return c.List(ctx, list, opts...)
	}})
}

// expectRows runs a scan, and compares the rows of its table without the namespace.
func (b *bench) expectRows(want ...string) {
	b.t.Helper()
	b.expect(0, "scan")
	var got []string
	for line := range strings.Lines(b.out) {
		if cells := strings.Fields(line); len(cells) > 0 && cells[0] == recorded.Namespace {
			got = append(got, strings.Join(cells[1:], " "))
		}
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		b.t.Errorf("the scan has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
