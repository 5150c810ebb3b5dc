// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	crenvtest "sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const fencePolicy, otherFencePolicy = "holdfast-networkfences/", "holdfast-other-networkfences/"

func installNetworkFences(t *testing.T) {
	t.Helper()
	type schema = apiextensionsv1.JSONSchemaProps
	text := schema{Type: "string"}
	spec := schema{Type: "object", Properties: map[string]schema{"fenceState": text, "networkFenceClassName": text,
		"cidrs": {Type: "array", Items: &apiextensionsv1.JSONSchemaPropsOrArray{Schema: &text}}}, XPreserveUnknownFields: new(true)}
	fields := &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &schema{Type: "object", Properties: map[string]schema{"spec": spec,
		"metadata": {Type: "object"}}, XPreserveUnknownFields: new(true)}}
	_, err := crenvtest.InstallCRDs(cluster.Config, crenvtest.CRDInstallOptions{CRDs: []*apiextensionsv1.CustomResourceDefinition{{
		ObjectMeta: metav1.ObjectMeta{Name: "networkfences.csiaddons.openshift.io"},
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{Group: "csiaddons.openshift.io", Scope: apiextensionsv1.ClusterScoped,
			Names:    apiextensionsv1.CustomResourceDefinitionNames{Kind: "NetworkFence", Plural: "networkfences"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{Name: "v1alpha1", Served: true, Storage: true, Schema: fields}}},
	}}})
	must(t, err)
}

func networkFence(name, state, cidr string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "csiaddons.openshift.io/v1alpha1", "kind": "NetworkFence",
		"metadata": map[string]any{"name": name},
		"spec":     map[string]any{"networkFenceClassName": "ceph", "fenceState": state, "cidrs": []any{cidr}}}}
}

func TestNobodyElseLiftsABanThatIsAFence(t *testing.T) {
	ctx := withPolicies(t)
	installNetworkFences(t)
	us, them, onCall := holdfast.client(t), alice.client(t), overrider.client(t)
	fence := networkFence("the-fence", "Fenced", "10.0.0.3/32")
	fence.SetLabels(map[string]string{v1alpha1.LabelFence: "true"})
	must(t, us.Create(ctx, fence))
	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "banned-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "banned", NodeUID: "uid", BootID: "boot", Episode: 1}}
	must(t, us.Create(ctx, h))
	journal := func(state v1alpha1.BanState) {
		h.Status.AfterProof = &v1alpha1.AfterProof{Bans: []v1alpha1.Ban{{Class: "ceph", NetworkFence: fence.GetName(), Addresses: []string{"10.0.0.3"},
			State: state, Since: metav1.Now(), AsFence: &v1alpha1.BanAsFence{Mounts: []string{"pod/volume"}}}}}
		must(t, us.Status().Update(ctx, h))
	}
	patch := func(by client.Client, text string, opts ...client.PatchOption) error {
		return by.Patch(ctx, fence.DeepCopy(), client.RawPatch(types.MergePatchType, []byte(text)), opts...)
	}
	liftByAnother := func(cidr string) error {
		return them.Create(ctx, networkFence("another", "Unfenced", cidr), client.DryRunAll)
	}
	const lift = `{"spec":{"fenceState":"Unfenced"}}`

	journal(v1alpha1.BanInForce)
	eventually(t, "the refusal of another NetworkFence", func() bool { return liftByAnother("10.0.0.3/32") != nil })
	checkRefusal(t, liftByAnother("10.0.0.3/32"), otherFencePolicy+"LiftFencedAddress", []string{"host banned", "kubectl get hi banned-1"})
	must(t, liftByAnother("10.0.0.30/32"))
	for text, refusedBy := range map[string]string{
		lift:                                 fencePolicy + "FenceBan",
		`{"spec":{"cidrs":["10.0.0.4/32"]}}`: fencePolicy + "FenceBan",
		`{"metadata":{"labels":null}}`:       fencePolicy + "FenceKeys",
		`{"metadata":{"annotations":{"` + v1alpha1.AnnotationOverride + `":"mine"}}}`: fencePolicy + "OverrideKey",
		// This is how csi-addons sets its finalizer.
		`{"metadata":{"finalizers":["csiaddons.openshift.io/network-fence"]},"spec":{"driver":"","secret":{}}}`: "",
	} {
		checkRefusal(t, patch(them, text, client.DryRunAll), refusedBy, nil)
	}
	checkRefusal(t, them.Delete(ctx, fence), fencePolicy+"FenceBan", []string{"Reboot that host"})
	must(t, patch(us, lift, client.DryRunAll))

	must(t, patch(onCall, `{"metadata":{"annotations":{"`+v1alpha1.AnnotationOverride+`":"it has rebooted"}}}`))
	must(t, patch(onCall, lift))
	must(t, them.Delete(ctx, fence))
	journal(v1alpha1.BanLifting)
	eventually(t, "another NetworkFence after the ban", func() bool { return liftByAnother("10.0.0.3/32") == nil })
	must(t, us.Delete(ctx, h))
}
