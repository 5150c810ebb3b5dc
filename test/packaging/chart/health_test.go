// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	lua "github.com/yuin/gopher-lua"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// health is what Flux and Argo CD make of an object. Argo is empty for a kind without a health check.
type health struct{ Flux, Argo string }

func expectHealth(t *testing.T, object *unstructured.Unstructured, want health) {
	t.Helper()
	flux, err := status.Compute(object)
	if err != nil {
		t.Fatal(err)
	}
	if got := (health{flux.Status.String(), argoHealth(t, object)}); got != want {
		t.Errorf("%s %s is %+v, want %+v", object.GetKind(), object.GetName(), got, want)
	}
}

// argoHealth runs the check of config/argocd as Argo CD does: with the object in obj, and without the string library.
func argoHealth(t *testing.T, object *unstructured.Unstructured) string {
	t.Helper()
	var checks corev1.ConfigMap
	if err := yaml.UnmarshalStrict(read(t, "config/argocd/health.yaml"), &checks); err != nil {
		t.Fatal(err)
	}
	script := checks.Data["resource.customizations.health."+object.GroupVersionKind().Group+"_"+object.GetKind()]
	if script == "" {
		return ""
	}
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	lua.OpenBase(state)
	lua.OpenTable(state)
	state.SetContext(t.Context())
	state.SetGlobal("obj", toLua(state, object.Object))
	if err := state.DoString(script); err != nil {
		t.Fatal(err)
	}
	result, ok := state.Get(-1).(*lua.LTable)
	if !ok || lua.LVAsString(result.RawGetString("message")) == "" {
		t.Fatalf("the check of %s returns no table with a message", object.GetName())
	}
	return lua.LVAsString(result.RawGetString("status"))
}

func toLua(state *lua.LState, value any) lua.LValue {
	table := state.NewTable()
	switch value := value.(type) {
	case bool:
		return lua.LBool(value)
	case int64:
		return lua.LNumber(value)
	case string:
		return lua.LString(value)
	case []any:
		for _, item := range value {
			table.Append(toLua(state, item))
		}
	case values:
		for key, item := range value {
			table.RawSetString(key, toLua(state, item))
		}
	default:
		return lua.LNil
	}
	return table
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	text, err := os.ReadFile(root + "/" + file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// reported returns an object whose manager has set the named conditions to True, and the others to False.
func reported(kind string, yes ...string) *unstructured.Unstructured {
	kinds := []string{"Ready"}
	if kind == "GuardedStatefulApp" {
		kinds = []string{"Stalled", "Reconciling", "Blocked", "Held", "Ready"}
	}
	var conditions []any
	for _, name := range kinds {
		is := map[bool]string{true: "True", false: "False"}[slices.Contains(yes, name)]
		conditions = append(conditions, values{"type": name, "status": is, "reason": "Any", "message": "why"})
	}
	return &unstructured.Unstructured{Object: values{"apiVersion": "guard.holdfast.dev/v1alpha1", "kind": kind,
		"metadata": values{"name": "it", "generation": int64(2)}, "status": values{"observedGeneration": int64(2), "conditions": conditions}}}
}

// TestHealthOfApps continues the cases for which the reconciler's own test checks the conditions.
func TestHealthOfApps(t *testing.T) {
	var cases map[string]struct {
		Conditions []string
		Flux, Argo string
	}
	if err := yaml.UnmarshalStrict(read(t, "controllers/guardedstatefulapp/testdata/health.yaml"), &cases); err != nil || len(cases) == 0 {
		t.Fatalf("no cases (%v)", err)
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			expectHealth(t, reported("GuardedStatefulApp", c.Conditions...), health{c.Flux, c.Argo})
		})
	}
}

func TestHealthWaitsForTheManager(t *testing.T) {
	for _, kind := range []string{"GuardedStatefulApp", "FencingProfile", "GuardConfig"} {
		t.Run(kind, func(t *testing.T) {
			expectHealth(t, reported(kind), health{"InProgress", "Progressing"})
			changed := reported(kind, "Ready")
			changed.SetGeneration(3)
			expectHealth(t, changed, health{"InProgress", "Progressing"})
			delete(changed.Object, "status")
			if got := argoHealth(t, changed); got != "Progressing" {
				t.Errorf("without a status it is %s", got)
			}
		})
	}
}

// TestHealthOfStoredObjects judges objects that a real manager wrote.
func TestHealthOfStoredObjects(t *testing.T) {
	want := map[string]health{
		"GuardConfig cluster":               {"Current", "Healthy"},
		"FencingProfile lab-0":              {"Current", "Healthy"},
		"GuardedStatefulApp ledger-6":       {"Current", "Healthy"},
		"GuardedStatefulApp ledger-5":       {"InProgress", "Progressing"},
		"GuardedStatefulApp ledger-9":       {"InProgress", "Degraded"}, // its pod is held
		"HostIncident host-1-484258e6-1-22": {"Current", ""},
	}
	var stored []unstructured.Unstructured
	if err := json.Unmarshal(read(t, "test/compat/testdata/e327ae03/stored.json"), &stored); err != nil {
		t.Fatal(err)
	}
	for _, object := range stored {
		key := object.GetKind() + " " + object.GetName()
		if health, listed := want[key]; listed {
			observed, _, _ := unstructured.NestedInt64(object.Object, "status", "observedGeneration")
			object.SetGeneration(observed) // the file leaves it out
			expectHealth(t, &object, health)
			delete(want, key)
		}
	}
	if len(want) > 0 {
		t.Errorf("not among the stored objects: %v", want)
	}
}

// TestKindsWithoutStatusBlockNothing: no manager reports on these, so nobody may wait for one.
func TestKindsWithoutStatusBlockNothing(t *testing.T) {
	samples := kustomized(t, "samples")
	found := 0
	for _, object := range samples {
		if kind := object.GetKind(); kind == "HostAttestation" || kind == "HostRemediationTemplate" {
			expectHealth(t, object, health{Flux: "Current"})
			found++
		}
	}
	if found != 2 {
		t.Errorf("%d samples of the two kinds", found)
	}
}
