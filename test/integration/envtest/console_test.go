// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package envtest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func TestUntouchedFormStoresItsExample(t *testing.T) {
	for _, kind := range []string{"GuardedStatefulApp", "FencingProfile", "GuardConfig", "HostRemediationTemplate"} {
		t.Run(kind, func(t *testing.T) {
			example, form := bundleExample(t, kind), untouchedForm(t, kind)
			if err := cluster.Client.Create(t.Context(), example, client.DryRunAll); err != nil {
				t.Fatalf("the example is refused: %v", err)
			}
			if err := cluster.Client.Create(t.Context(), form, client.DryRunAll); err != nil {
				t.Fatalf("the form is refused: %v", err)
			}
			if diff := cmp.Diff(example.Object["spec"], form.Object["spec"]); diff != "" {
				t.Errorf("the form turns something on, so give it null in config/manifests/kustomization.yaml (-example +form):\n%s", diff)
			}
		})
	}
}

func TestAttestationFormNeedsAReason(t *testing.T) {
	form := untouchedForm(t, "HostAttestation")
	if err := cluster.Client.Create(t.Context(), form, client.DryRunAll); err == nil || !strings.Contains(err.Error(), "spec.reason") {
		t.Fatalf("the untouched form gets %v, want a refusal of spec.reason", err)
	}
	form.Object["spec"].(map[string]any)["reason"] = "I have pulled both power cords."
	if err := cluster.Client.Create(t.Context(), form, client.DryRunAll); err != nil {
		t.Errorf("the form is refused although it has a reason: %v", err)
	}
}

// bundleExample returns the object with which the bundle prefills the form of a kind in OpenShift's console.
func bundleExample(t *testing.T, kind string) *unstructured.Unstructured {
	t.Helper()
	csv := object(t, string(read(t, "../../../bundle/manifests/holdfast.clusterserviceversion.yaml")))
	var examples []*unstructured.Unstructured
	if err := json.Unmarshal([]byte(csv.GetAnnotations()["alm-examples"]), &examples); err != nil {
		t.Fatal(err)
	}
	for _, example := range examples {
		if example.GetKind() != kind {
			continue
		}
		if example.GetNamespace() != "" {
			example.SetNamespace("default")
		}
		return example
	}
	t.Fatalf("the bundle has no example of %s", kind)
	return nil
}

// untouchedForm returns what the console sends if its user only clicks on Create.
func untouchedForm(t *testing.T, kind string) *unstructured.Unstructured {
	t.Helper()
	form := bundleExample(t, kind)
	for _, crd := range crds(t) {
		if crd.Spec.Names.Kind == kind {
			form.Object["spec"] = prefill(t, crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"], form.Object["spec"])
		}
	}
	return form
}

// prefill adds defaults as the console's library for forms does, which is rjsf 4.2. Unlike the API server, it also
// descends into an object that is absent. It stops only at an explicit null.
func prefill(t *testing.T, schema apiextensionsv1.JSONSchemaProps, value any) any {
	t.Helper()
	if value == nil && schema.Default != nil {
		if err := json.Unmarshal(schema.Default.Raw, &value); err != nil {
			t.Fatal(err)
		}
	}
	if items, isList := value.([]any); isList {
		for i := range items {
			items[i] = prefill(t, *schema.Items.Schema, items[i])
		}
		return items
	}
	fields, _ := value.(map[string]any)
	for name, property := range schema.Properties {
		given, present := fields[name]
		if present && given == nil {
			delete(fields, name)
			continue
		}
		filled := prefill(t, property, given)
		if filled == nil {
			continue
		}
		if fields == nil {
			fields = map[string]any{}
			value = fields
		}
		fields[name] = filled
	}
	return value
}
