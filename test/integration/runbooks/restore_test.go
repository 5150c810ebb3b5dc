// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// modifier has the fields of Velero's resource modifiers that the page uses.
type modifier struct {
	Version string
	Rules   []struct {
		Conditions struct {
			GroupResource string
			LabelSelector *metav1.LabelSelector
		}
		MergePatches, StrategicPatches []struct{ PatchData string }
	} `json:"resourceModifierRules"`
}

// modified returns a copy of an object after the page's resource modifier. As in Velero, conditions see the object as it
// is in the backup, and a rule has one kind of patch.
func modified(t *testing.T, backup client.Object) client.Object {
	t.Helper()
	var m modifier
	must(t, yaml.UnmarshalStrict([]byte(block(t, "restore.md", "resourceModifierRules")), &m))
	if m.Version != "v1" {
		t.Fatalf("the modifier has version %q, and Velero knows only v1", m.Version)
	}
	text, err := json.Marshal(backup)
	must(t, err)
	for _, rule := range m.Rules {
		if (len(rule.MergePatches) == 0) == (len(rule.StrategicPatches) == 0) {
			t.Fatalf("rule %+v needs exactly one kind of patch", rule)
		}
		if rule.Conditions.GroupResource != groupResource(t, backup) || !selects(t, rule.Conditions.LabelSelector, backup) {
			continue
		}
		for _, p := range slices.Concat(rule.MergePatches, rule.StrategicPatches) {
			patch, err := yaml.YAMLToJSON([]byte(p.PatchData))
			must(t, err)
			if len(rule.MergePatches) > 0 {
				text, err = jsonpatch.MergePatch(text, patch)
			} else {
				text, err = strategicpatch.StrategicMergePatch(text, patch, backup)
			}
			must(t, err)
		}
	}
	restored := reflect.New(reflect.TypeOf(backup).Elem()).Interface().(client.Object)
	must(t, yaml.UnmarshalStrict(text, restored))
	return restored
}

func groupResource(t *testing.T, o client.Object) string {
	t.Helper()
	kind, err := cluster.Client.GroupVersionKindFor(o)
	must(t, err)
	mapping, err := cluster.Client.RESTMapper().RESTMapping(kind.GroupKind())
	must(t, err)
	return mapping.Resource.GroupResource().String()
}

func selects(t *testing.T, selector *metav1.LabelSelector, o client.Object) bool {
	t.Helper()
	s, err := metav1.LabelSelectorAsSelector(selector)
	must(t, err)
	return selector == nil || s.Matches(labels.Set(o.GetLabels()))
}

// keysOf returns the names of an object's labels, annotations and finalizers, sorted.
func keysOf(o client.Object) []string {
	return slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Keys(o.GetLabels())), slices.Collect(maps.Keys(o.GetAnnotations())), o.GetFinalizers())))
}

func isHoldfastKey(key string) bool { return strings.HasPrefix(key, v1alpha1.GroupVersion.Group+"/") }

// create tries to create an object as a cluster administrator, as Velero is one. It stores nothing.
func create(t *testing.T, o client.Object) error {
	t.Helper()
	return cluster.Client.Create(t.Context(), o.DeepCopyObject().(client.Object), client.DryRunAll)
}

// checkRefused checks that one of the rules refuses a new object.
func checkRefused(t *testing.T, o client.Object, rules ...string) {
	t.Helper()
	err := create(t, o)
	if !apierrors.IsForbidden(err) || !slices.ContainsFunc(rules, func(rule string) bool { return strings.Contains(err.Error(), "["+rule+"]") }) {
		t.Errorf("as it is in the backup: %v, want a refusal by %v", err, rules)
	}
}

// checkModified checks that the modifier removes Holdfast's keys and no others, and that the result is admitted.
func checkModified(t *testing.T, backup client.Object) {
	t.Helper()
	restored := modified(t, backup)
	if got, want := keysOf(restored), slices.DeleteFunc(keysOf(backup), isHoldfastKey); !slices.Equal(got, want) {
		t.Errorf("after the modifier it has the keys %v, want %v", got, want)
	}
	if err := create(t, restored); err != nil {
		t.Errorf("after the modifier: %v", err)
	}
}

func TestModifierFreesHeldPod(t *testing.T) {
	installPolicies(t)
	checkModified(t, &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "db"}}}, ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "db-0",
		Labels:      labels.Set{"app": "db", v1alpha1.LabelApp: "db", v1alpha1.LabelHold: "node-1-boot-1"},
		Annotations: map[string]string{"backup.velero.io/backup-volumes": "data", v1alpha1.AnnotationOverride: "the host is gone"},
		Finalizers:  []string{"example.com/first", v1alpha1.FinalizerHold, "example.com/last"}}})
}

// sample reads the object of a kind from config/samples.
func sample(t *testing.T, kind string, into client.Object) {
	t.Helper()
	root, err := envtest.Root()
	must(t, err)
	all, err := envtest.Objects(filepath.Join(root, "config", "samples"))
	must(t, err)
	for _, o := range all {
		if o.GetKind() == kind {
			must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, into))
			return
		}
	}
	t.Fatalf("config/samples has no %s", kind)
}

func TestRestoredObjectsOfHoldfast(t *testing.T) {
	installPolicies(t)
	t.Run("a profile asks for no drill", func(t *testing.T) {
		profile := &v1alpha1.FencingProfile{}
		sample(t, "FencingProfile", profile)
		profile.Annotations = map[string]string{v1alpha1.AnnotationDrill: "node-1 first"}
		checkModified(t, profile)
	})
	t.Run("an app is admitted with its finalizer", func(t *testing.T) {
		app := &v1alpha1.GuardedStatefulApp{}
		sample(t, "GuardedStatefulApp", app)
		app.Namespace, app.Finalizers = "default", []string{v1alpha1.FinalizerApp}
		must(t, create(t, modified(t, app)))
	})
	t.Run("an incident is refused", func(t *testing.T) {
		incident := &v1alpha1.HostIncident{}
		sample(t, "HostIncident", incident)
		checkRefused(t, incident, "IncidentBirth")
	})
}
