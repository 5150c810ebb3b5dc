// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package stored creates objects and sample manifests of earlier releases on an API server with the current CRDs.
package stored

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

func TestMain(m *testing.M) { os.Exit(envtest.Main(m, &cluster)) }

// strict refuses fields that the API does not know.
func strict(t *testing.T) client.Client {
	t.Helper()
	shop := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}
	if err := cluster.Client.Create(t.Context(), shop); err != nil && !apierrors.IsAlreadyExists(err) {
		t.Fatal(err)
	}
	return client.WithFieldValidation(cluster.Client, metav1.FieldValidationStrict)
}

// eachRelease runs a subtest for each release that has this file or folder.
func eachRelease(t *testing.T, name string, test func(t *testing.T, path string)) {
	t.Helper()
	paths, err := filepath.Glob("../../compat/testdata/*/" + name)
	if err != nil || len(paths) == 0 {
		t.Fatalf("no releases in testdata (%v)", err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(filepath.Dir(path)), func(t *testing.T) { test(t, path) })
	}
}

func TestStoredObjectsComeBackWhole(t *testing.T) {
	eachRelease(t, "stored.json", func(t *testing.T, file string) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var objects []unstructured.Unstructured
		if err := json.Unmarshal(text, &objects); err != nil || len(objects) == 0 {
			t.Fatalf("%d objects in stored.json (%v)", len(objects), err)
		}
		for _, stored := range objects {
			t.Run(stored.GetKind()+"/"+stored.GetName(), func(t *testing.T) {
				for _, difference := range lost("", stored.Object, store(t, stored).Object) {
					t.Error(difference)
				}
			})
		}
	})
}

// store creates an object with its status, and returns it as the API server has it.
func store(t *testing.T, stored unstructured.Unstructured) *unstructured.Unstructured {
	t.Helper()
	api, object := strict(t), stored.DeepCopy()
	if err := api.Create(t.Context(), object); err != nil {
		t.Fatalf("it is refused: %v", err)
	}
	defer remove(t, object.DeepCopy())
	if status, has := stored.DeepCopy().Object["status"]; has {
		object.Object["status"] = status
		if err := api.Status().Update(t.Context(), object); err != nil {
			t.Fatalf("its status is refused: %v", err)
		}
	}
	if err := api.Get(t.Context(), client.ObjectKeyFromObject(object), object); err != nil {
		t.Fatal(err)
	}
	return object
}

// remove deletes an object at once, because the next one may have the same name.
func remove(t *testing.T, object *unstructured.Unstructured) {
	t.Helper()
	free := client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`))
	if err := cluster.Client.Patch(t.Context(), object, free); err != nil {
		t.Error(err)
	}
	if err := cluster.Client.Delete(t.Context(), object); err != nil {
		t.Error(err)
	}
}

// lost returns the paths that an object no longer has, or has with another value. Additional fields are allowed.
func lost(path string, had, has any) []string {
	switch had := had.(type) {
	case map[string]any:
		now, ok := has.(map[string]any)
		if !ok {
			return []string{fmt.Sprintf("%s is %v, it was an object", path, has)}
		}
		var differences []string
		for _, key := range slices.Sorted(maps.Keys(had)) {
			if path == ".metadata" && reflect.DeepEqual(had[key], map[string]any{}) {
				continue // the API server omits empty labels and annotations
			}
			if _, there := now[key]; !there {
				differences = append(differences, fmt.Sprintf("%s.%s is gone, it was %v", path, key, had[key]))
				continue
			}
			differences = append(differences, lost(path+"."+key, had[key], now[key])...)
		}
		return differences
	case []any:
		now, ok := has.([]any)
		if !ok || len(now) != len(had) {
			return []string{fmt.Sprintf("%s is %v, it was %v", path, has, had)}
		}
		var differences []string
		for i := range had {
			differences = append(differences, lost(fmt.Sprintf("%s[%d]", path, i), had[i], now[i])...)
		}
		return differences
	}
	if !reflect.DeepEqual(had, has) {
		return []string{fmt.Sprintf("%s is %v, it was %v", path, has, had)}
	}
	return nil
}

func TestSampleManifestsApply(t *testing.T) {
	eachRelease(t, "samples", func(t *testing.T, dir string) {
		samples, err := envtest.Objects(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, sample := range samples {
			t.Run(sample.GetKind()+"/"+sample.GetName(), func(t *testing.T) {
				api := strict(t)
				if err := api.Create(t.Context(), sample.DeepCopy()); err != nil {
					t.Fatalf("kubectl create: %v", err)
				}
				defer remove(t, sample.DeepCopy())
				applied := client.ApplyConfigurationFromUnstructured(sample)
				if err := api.Apply(t.Context(), applied, client.FieldOwner("user"), client.ForceOwnership); err != nil {
					t.Fatalf("kubectl apply --server-side: %v", err)
				}
			})
		}
	})
}
