// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package bundle validates the OLM bundle with the library of the operator framework: what OLM would refuse is
// refused here, and what it would warn of fails too.
package bundle

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/operator-framework/api/pkg/manifests"
	"github.com/operator-framework/api/pkg/operators/v1alpha1"
	"github.com/operator-framework/api/pkg/validation"
	validator "github.com/operator-framework/api/pkg/validation/interfaces"
	registry "github.com/operator-framework/operator-registry/pkg/lib/bundle"
	"github.com/sirupsen/logrus"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

const dir = "../../../bundle"

var kinds = []string{"FencingProfile", "GuardConfig", "GuardedStatefulApp", "HostAttestation", "HostIncident", "HostRemediation", "HostRemediationTemplate"}

func TestTheBundleHasTheFormatAndOnlyKindsThatOLMInstalls(t *testing.T) {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	image := registry.NewImageValidator(nil, logrus.NewEntry(quiet))
	if err := image.ValidateBundleFormat(dir); err != nil {
		t.Errorf("format: %v", err)
	}
	if err := image.ValidateBundleContent(filepath.Join(dir, "manifests")); err != nil {
		t.Errorf("content: %v", err)
	}
}

func TestAnUnsupportedKindIsRefused(t *testing.T) {
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(filepath.Join(dir, "manifests"))); err != nil {
		t.Fatal(err)
	}
	policy := `{"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingAdmissionPolicy", "metadata": {"name": "p"}, "spec": {}}`
	if err := os.WriteFile(filepath.Join(copied, "policy.yaml"), []byte(policy), 0o644); err != nil {
		t.Fatal(err)
	}
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	err := registry.NewImageValidator(nil, logrus.NewEntry(quiet)).ValidateBundleContent(copied)
	if err == nil || !strings.Contains(err.Error(), "ValidatingAdmissionPolicy") {
		t.Errorf("a policy in the bundle: %v", err)
	}
}

func TestNoValidatorErrsOrWarns(t *testing.T) {
	bundle := load(t)
	objects := append(bundle.ObjectsToValidate(), map[string]string{"k8s-version": "1.37"})
	validators := map[string]validator.Validators{
		"default":         validation.DefaultBundleValidators,
		"operatorhub":     {validation.OperatorHubV2Validator},
		"capabilities":    {validation.StandardCapabilitiesValidator},
		"categories":      {validation.StandardCategoriesValidator},
		"objects":         {validation.ObjectValidator},
		"good practices":  {validation.GoodPracticesValidator},
		"deprecated APIs": {validation.AlphaDeprecatedAPIsValidator},
	}
	for name, list := range validators {
		t.Run(name, func(t *testing.T) {
			results := list.Validate(objects...)
			if len(results) == 0 {
				t.Error("nothing was validated")
			}
			for _, result := range results {
				for _, e := range result.Errors {
					t.Errorf("%s: %v", result.Name, e)
				}
				for _, w := range result.Warnings {
					if strings.Contains(w.Error(), "permissions to create CRD") && onlyLabelsItsOwnKinds(bundle) {
						continue // the validator takes patch for create
					}
					t.Errorf("%s: warning: %v", result.Name, w)
				}
			}
		})
	}
}

// onlyLabelsItsOwnKinds reports whether the operator may read and patch definitions that it owns, by name, and may do nothing else with any.
func onlyLabelsItsOwnKinds(bundle *manifests.Bundle) bool {
	owned := func(name string) bool {
		return slices.ContainsFunc(bundle.V1CRDs, func(crd *apiextensionsv1.CustomResourceDefinition) bool { return crd.Name == name })
	}
	for _, permissions := range bundle.CSV.Spec.InstallStrategy.StrategySpec.ClusterPermissions {
		for _, rule := range permissions.Rules {
			if !slices.Contains(rule.Resources, "customresourcedefinitions") {
				continue
			}
			if !slices.Equal(rule.Verbs, []string{"get", "patch"}) || len(rule.ResourceNames) == 0 || slices.ContainsFunc(rule.ResourceNames, func(name string) bool { return !owned(name) }) {
				return false
			}
		}
	}
	return true
}

// hasFields reports whether the part of the kind, spec or status, has any fields.
func hasFields(bundle *manifests.Bundle, kind, part string) bool {
	return slices.ContainsFunc(bundle.V1CRDs, func(crd *apiextensionsv1.CustomResourceDefinition) bool {
		return crd.Spec.Names.Kind == kind && len(crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties[part].Properties) > 0
	})
}

func TestEveryKindIsOwnedDescribedAndShown(t *testing.T) {
	bundle := load(t)
	csv := bundle.CSV
	var examples []struct {
		Kind string
		Spec map[string]any
	}
	if err := json.Unmarshal([]byte(csv.Annotations["alm-examples"]), &examples); err != nil {
		t.Fatal(err)
	}
	var owned, shown []string
	for _, crd := range csv.Spec.CustomResourceDefinitions.Owned {
		owned = append(owned, crd.Kind)
		if crd.DisplayName == "" || crd.Description == "" || len(crd.Resources) == 0 {
			t.Errorf("%s has no display name, no description or no resources", crd.Kind)
		}
		if len(crd.SpecDescriptors) == 0 && hasFields(bundle, crd.Kind, "spec") || len(crd.StatusDescriptors) == 0 && hasFields(bundle, crd.Kind, "status") {
			t.Errorf("%s has no descriptors", crd.Kind)
		}
	}
	for _, example := range examples {
		shown = append(shown, example.Kind)
		if len(example.Spec) == 0 && hasFields(bundle, example.Kind, "spec") {
			t.Errorf("the example of %s has no spec", example.Kind)
		}
	}
	slices.Sort(owned)
	slices.Sort(shown)
	if !slices.Equal(owned, kinds) || !slices.Equal(shown, kinds) {
		t.Errorf("owned are %v, shown are %v, want %v", owned, shown, kinds)
	}
}

// Descriptors are written by hand, so each path is looked up in the schema.
func TestEveryDescriptorIsAFieldOfItsKind(t *testing.T) {
	bundle := load(t)
	schemas := map[string]map[string]any{}
	for _, crd := range bundle.V1CRDs {
		content, err := json.Marshal(crd.Spec.Versions[0].Schema.OpenAPIV3Schema)
		if err != nil {
			t.Fatal(err)
		}
		schema := map[string]any{}
		if err := json.Unmarshal(content, &schema); err != nil {
			t.Fatal(err)
		}
		schemas[crd.Spec.Names.Kind] = schema
	}
	for _, crd := range bundle.CSV.Spec.CustomResourceDefinitions.Owned {
		for _, d := range crd.SpecDescriptors {
			if !has(schemas[crd.Kind], "spec."+d.Path) {
				t.Errorf("%s has no field spec.%s", crd.Kind, d.Path)
			}
		}
		for _, d := range crd.StatusDescriptors {
			if !has(schemas[crd.Kind], "status."+d.Path) {
				t.Errorf("%s has no field status.%s", crd.Kind, d.Path)
			}
		}
	}
}

func has(schema map[string]any, path string) bool {
	for name := range strings.SplitSeq(path, ".") {
		properties, ok := schema["properties"].(map[string]any)
		if !ok {
			return false
		}
		if schema, ok = properties[name].(map[string]any); !ok {
			return false
		}
	}
	return true
}

func TestTheIconAndTheImageAreTheOnesOfTheSources(t *testing.T) {
	csv := load(t).CSV
	svg, err := os.ReadFile("../../../config/manifests/icon.svg")
	if err != nil {
		t.Fatal(err)
	}
	if len(csv.Spec.Icon) != 1 || csv.Spec.Icon[0].Data != base64.StdEncoding.EncodeToString(svg) {
		t.Error("the icon is not config/manifests/icon.svg in base64")
	}
	image := "holdfast.dev/manager:v" + csv.Spec.Version.String()
	if got := csv.Annotations["containerImage"]; got != image {
		t.Errorf("containerImage is %s, want %s", got, image)
	}
	for _, container := range containers(csv) {
		if container != image {
			t.Errorf("the Deployment runs %s, want %s", container, image)
		}
	}
	agents := "holdfast.dev/witness:v" + csv.Spec.Version.String()
	if related := csv.Spec.RelatedImages; len(related) != 2 || related[0].Image != image || related[1].Image != agents {
		t.Errorf("the related images are %+v, want %s and %s", related, image, agents)
	}
	for _, deployment := range csv.Spec.InstallStrategy.StrategySpec.DeploymentSpecs {
		env := deployment.Spec.Template.Spec.Containers[0].Env
		if !slices.ContainsFunc(env, func(e corev1.EnvVar) bool { return e.Name == "RELATED_IMAGE_WITNESS" && e.Value == agents }) {
			t.Errorf("the manager is not told that its agents' image is %s: %+v", agents, env)
		}
	}
}

// TestDisconnectedOnlyWithDigests: OpenShift mirrors images for a disconnected cluster by their digests.
func TestDisconnectedOnlyWithDigests(t *testing.T) {
	csv := load(t).CSV
	for _, image := range containers(csv) {
		if csv.Annotations["features.operators.openshift.io/disconnected"] == "true" && !strings.Contains(image, "@sha256:") {
			t.Errorf("the bundle claims to work in disconnected clusters, but names %s by its tag", image)
		}
	}
}

func load(t *testing.T) *manifests.Bundle {
	t.Helper()
	bundle, err := manifests.GetBundleFromDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	if bundle.CSV == nil {
		t.Fatal("the bundle has no ClusterServiceVersion")
	}
	return bundle
}

func containers(csv *v1alpha1.ClusterServiceVersion) []string {
	var images []string
	for _, deployment := range csv.Spec.InstallStrategy.StrategySpec.DeploymentSpecs {
		for _, container := range deployment.Spec.Template.Spec.Containers {
			images = append(images, container.Image)
		}
	}
	return images
}

// OpenShift's community catalog has these checks beyond those of the operator framework.
func TestACatalogOfOpenShiftTakesItAsTheFirstVersion(t *testing.T) {
	csv := load(t).CSV
	if got, want := csv.Annotations["olm.skipRange"], "<"+csv.Spec.Version.String(); got != want || csv.Spec.Replaces != "" {
		t.Errorf("it skips %q and replaces %q, want it to skip %q and to need no other version", got, csv.Spec.Replaces, want)
	}
	first, known := map[string]string{"1.30.0": "v4.17"}[csv.Spec.MinKubeVersion]
	for file, want := range map[string]string{"metadata/annotations.yaml": ": " + first, "../bundle.Dockerfile": "=" + first} {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil || !known || strings.Count(string(text), "com.redhat.openshift.versions"+want+"\n") != 1 {
			t.Errorf("%s does not name the first OpenShift with Kubernetes %s once: %v", file, csv.Spec.MinKubeVersion, err)
		}
	}
}
