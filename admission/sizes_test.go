// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	sizesPolicy = "holdfast-sizes/"
	tooLarge    = sizesPolicy + "TooLarge"
)

// words returns different names of ten characters.
func words(n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("w/%08d", i))
	}
	return all
}

func pairs(n int) map[string]string {
	all := map[string]string{}
	for _, key := range words(n) {
		all[key] = ""
	}
	return all
}

func among(n int) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "runs", Operator: "In", Values: slices.Repeat([]string{"a"}, n)}}}
}

func sizedApp(change func(*v1alpha1.GuardedStatefulApp)) client.Object {
	g := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, GenerateName: "large-"},
		Spec: v1alpha1.GuardedStatefulAppSpec{PodSelector: among(1)}}
	change(g)
	return g
}

func sizedProfile(change func(*v1alpha1.FencingProfile)) client.Object {
	p := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{GenerateName: "large-"}, Spec: v1alpha1.FencingProfileSpec{NodeSelector: *among(1),
		Levels: []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "ec2", Device: &v1alpha1.DeviceMethod{Driver: "ec2"}}}}}}}
	change(p)
	return p
}

// managedBy returns an entry for fields that no object has. The API server keeps it.
func managedBy(manager, subresource string, bytes int) metav1.ManagedFieldsEntry {
	return metav1.ManagedFieldsEntry{Manager: manager, Operation: metav1.ManagedFieldsOperationApply, APIVersion: v1alpha1.GroupVersion.String(),
		Subresource: subresource, FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:` + strings.Repeat("x", bytes) + `":{}}`)}
}

// withField makes an object for each limit, whose field has about so many bytes.
var withField = map[string]func(bytes int) client.Object{
	"metadata.labels": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) { g.Labels = pairs(n / 16) })
	},
	"metadata.finalizers": func(n int) client.Object {
		return sizedProfile(func(p *v1alpha1.FencingProfile) { p.Finalizers = words(n / 13) })
	},
	"metadata.ownerReferences": func(n int) client.Object {
		return &v1alpha1.HostAttestation{Spec: v1alpha1.HostAttestationSpec{NodeName: hostName, BootID: "boot", Reason: "both power cords are pulled"},
			ObjectMeta: metav1.ObjectMeta{GenerateName: "large-", OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", UID: "u", Name: strings.Repeat("x", n)}}}}
	},
	"metadata.annotations": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) {
			g.Annotations = map[string]string{"note": strings.Repeat("ü", min(n, 250<<10)/2)} // Kubernetes allows 256 KiB
		})
	},
	"metadata.managedFields": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) {
			for i := range n / 1000 {
				g.ManagedFields = append(g.ManagedFields, managedBy(fmt.Sprint("tool-", i), "", 880))
			}
		})
	},
	"metadata.managedFields of the status": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) {
			g.ManagedFields = []metav1.ManagedFieldsEntry{managedBy("manager", "status", n)}
		})
	},
	"spec.podSelector": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) { g.Spec.PodSelector = among(n / 4) })
	},
	"a port in spec.health.probes": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) {
			g.Spec.Health.Probes = []v1alpha1.Probe{{Name: "first", Etcd: &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(2379)}},
				{Name: "second", GRPC: &v1alpha1.GRPCProbe{Port: intstr.FromString(strings.Repeat("x", n))}}}
		})
	},
	"a port in spec.connections.recycle.ports": func(n int) client.Object {
		return sizedApp(func(g *v1alpha1.GuardedStatefulApp) {
			g.Spec.Connections.Recycle = &v1alpha1.Recycle{After: []v1alpha1.RecycleAfter{v1alpha1.RecycleAfterFailover},
				Ports: []intstr.IntOrString{intstr.FromInt32(5432), intstr.FromString(strings.Repeat("x", n))}}
		})
	},
	"spec.guard": func(n int) client.Object {
		return &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName},
			Spec: v1alpha1.GuardConfigSpec{Guard: []v1alpha1.GuardRule{{NamespaceSelector: *among(n / 4)}}}}
	},
	"spec": func(n int) client.Object {
		return sizedProfile(func(p *v1alpha1.FencingProfile) {
			p.Spec.Levels[0].Methods[0].Device.Options = map[string]string{"region": strings.Repeat("x", n)}
		})
	},
	"annotation " + v1alpha1.AnnotationDrill: func(n int) client.Object {
		return sizedProfile(func(p *v1alpha1.FencingProfile) {
			p.Annotations = map[string]string{v1alpha1.AnnotationDrill: strings.Repeat("x", n)}
		})
	},
}

// smallerThanRequest has the fields that the API server itself refuses, or takes long for, at the size of a whole request.
var smallerThanRequest = map[string]int{
	"metadata.labels": 200 << 10, "metadata.finalizers": 100 << 10, "spec.podSelector": 500 << 10, "spec.guard": 500 << 10,
	"annotation " + v1alpha1.AnnotationDrill: 250 << 10,
}

// TestLimits also sends nearly the largest request that an API server takes. The policy fails open, so it would admit that if it
// exceeded the cost limit of CEL.
func TestLimits(t *testing.T) {
	ctx, user := withPolicies(t), alice.client(t)
	for _, limit := range admission.Limits() {
		t.Run(limit.Field, func(t *testing.T) {
			sized, named := withField[limit.Field], []string{limit.Field + " has ", fmt.Sprint("the limit is ", limit.Bytes)}
			below := sized(limit.Bytes * 3 / 4)
			checkRefusal(t, user.Create(ctx, below, client.DryRunAll), "", nil)
			if excesses := admission.Excesses(below); len(excesses) > 0 {
				t.Errorf("the manager objects to what is admitted: %v", excesses)
			}
			above := sized(limit.Bytes * 9 / 8)
			checkRefusal(t, user.Create(ctx, above, client.DryRunAll), tooLarge, named)
			if excesses := admission.Excesses(above); len(excesses) == 0 && !strings.HasSuffix(limit.Field, "status") {
				t.Error("the manager does not notice the excess")
			}
			largest := cmp.Or(smallerThanRequest[limit.Field], 2800<<10)
			checkRefusal(t, user.Create(ctx, sized(largest), client.DryRunAll), tooLarge, named[:1])
		})
	}
}

// TestStoredLargeAppStaysUsable stores the app as Holdfast, which is exempt.
func TestStoredLargeAppStaysUsable(t *testing.T) {
	ctx, user, manager := withPolicies(t), alice.client(t), holdfast.client(t)
	g := sizedApp(func(g *v1alpha1.GuardedStatefulApp) {
		g.Spec.PodSelector, g.Labels, g.Finalizers = among(10_000), pairs(2_000), []string{"example.com/backup"}
		g.ManagedFields = []metav1.ManagedFieldsEntry{managedBy("tool", "", 200<<10)}
		g.Spec.Health.Probes = []v1alpha1.Probe{{Name: "sql", MySQL: &v1alpha1.DatabaseProbe{Port: intstr.FromString(strings.Repeat("x", 1000))}}}
	})
	must(t, manager.Create(ctx, g))
	must(t, manager.Status().Patch(ctx, g, rawPatch(`{"status":{"healthy":"1/1"}}`)))
	secondProbe := `[{"op":"add","path":"/spec/health/probes/-","value":{"name":"more","redis":{"port":"` + strings.Repeat("x", 64) + `"}}}]`
	for _, c := range []struct {
		patch     client.Patch
		refusedBy string
	}{
		{rawPatch(`{"spec":{"mode":"Paused"}}`), ""},
		{rawPatch(`{"metadata":{"annotations":{"note":"too large"}}}`), ""},
		{rawPatch(`{"metadata":{"labels":{"one":"more"}}}`), tooLarge},
		{client.RawPatch(types.JSONPatchType, []byte(secondProbe)), tooLarge},
		{rawPatch(`{"metadata":{"labels":{"` + words(1)[0] + `":null}}}`), ""},
		{rawPatch(`{"spec":{"health":{"probes":null}}}`), ""},
	} {
		checkRefusal(t, user.Patch(ctx, g, c.patch), c.refusedBy, nil)
	}
	must(t, user.Delete(ctx, g))
	must(t, user.Patch(ctx, g, rawPatch(`{"metadata":{"finalizers":null}}`)))
	if err := user.Get(ctx, client.ObjectKeyFromObject(g), g); err == nil || client.IgnoreNotFound(err) != nil {
		t.Errorf("the app is not gone: %v", err)
	}
}

// TestProfileOfLargestClusterIsAdmitted has a fingerprint for each of 5,000 nodes.
func TestProfileOfLargestClusterIsAdmitted(t *testing.T) {
	device := &v1alpha1.DeviceMethod{Driver: "redfish", CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmcs"}}
	for n := range 5000 {
		device.Hosts = append(device.Hosts, v1alpha1.HostDevice{NodeName: fmt.Sprintf("worker-%04d.dc1.example.com", n),
			Address: fmt.Sprintf("bmc-%04d.dc1.example.com", n), Options: map[string]string{"certificateSHA256": strings.Repeat("ab:", 32)[:95]}})
	}
	must(t, alice.client(t).Create(withPolicies(t), sizedProfile(func(p *v1alpha1.FencingProfile) {
		p.Spec.NodeSelector = metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelOSStable: "linux"}}
		p.Spec.Levels[0].Methods[0].Device = device
	}), client.DryRunAll))
}
