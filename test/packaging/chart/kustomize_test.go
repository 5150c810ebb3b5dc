// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

const managers = "Deployment holdfast-system/holdfast-manager"

func managerPod(t *testing.T, all objects) corev1.PodTemplateSpec {
	t.Helper()
	var deployment appsv1.Deployment
	convert(t, all[managers], &deployment)
	return deployment.Spec.Template
}

// variable returns a variable of the first container as the kubelet sets it: a value may refer to earlier variables.
func variable(pod corev1.PodTemplateSpec, name string) string {
	set := map[string]string{}
	for _, v := range pod.Spec.Containers[0].Env {
		for earlier, value := range set {
			v.Value = strings.ReplaceAll(v.Value, "$("+earlier+")", value)
		}
		for key, value := range pod.Annotations {
			if v.ValueFrom != nil && v.ValueFrom.FieldRef.FieldPath == "metadata.annotations['"+key+"']" {
				v.Value = value
			}
		}
		set[v.Name] = v.Value
	}
	return set[name]
}

// overlay returns what kustomize builds from a user's overlay of a folder of config, which has a Deployment of its own.
func overlay(t *testing.T, folder, fields string) objects {
	t.Helper()
	dir := t.TempDir()
	config, err := filepath.Abs(root + "/config")
	if err != nil {
		t.Fatal(err)
	}
	there, err := filepath.Rel(dir, filepath.Join(config, folder))
	if err != nil {
		t.Fatal(err)
	}
	back, err := filepath.Rel(config, dir)
	if err != nil {
		t.Fatal(err)
	}
	for file, text := range map[string]string{
		"kustomization.yaml": "resources: [" + there + ", db.yaml]\n" + fields,
		"db.yaml": "{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, " +
			"spec: {template: {spec: {containers: [{name: db, image: postgres, env: [{name: USER, value: postgres}]}]}}}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return kustomized(t, back)
}

func TestImagesOfAnOverlayReachTheAgents(t *testing.T) {
	for _, folder := range []string{"default", "fence-agents"} {
		got := overlay(t, folder, "images: [{name: holdfast.dev/witness, newName: registry.example.com/witness, newTag: v9}, {name: postgres, newTag: '18'}]")
		if image := variable(managerPod(t, got), "RELATED_IMAGE_WITNESS"); image != "registry.example.com/witness:v9" {
			t.Errorf("with config/%s the agents' image is %s", folder, image)
		}
		var db appsv1.Deployment
		convert(t, got["Deployment /db"], &db)
		if user := variable(db.Spec.Template, "USER"); user != "postgres" {
			t.Errorf("with config/%s a variable of another Deployment became %s", folder, user)
		}
	}
}

// TestPatchOfTheAgentsImageStillWorks has the only way that overlays had in e327ae03.
func TestPatchOfTheAgentsImageStillWorks(t *testing.T) {
	pod := managerPod(t, overlay(t, "default", `patches: [{patch: '{apiVersion: apps/v1, kind: Deployment, metadata: {name: holdfast-manager, namespace: holdfast-system},
  spec: {template: {spec: {containers: [{name: manager, env: [{name: RELATED_IMAGE_WITNESS, value: mine}]}]}}}}'}]`))
	if !slices.Contains(pod.Spec.Containers[0].Env, corev1.EnvVar{Name: "RELATED_IMAGE_WITNESS", Value: "mine"}) {
		t.Errorf("the variables are %v", pod.Spec.Containers[0].Env)
	}
}

func TestInstallYAMLIsCurrent(t *testing.T) {
	committed := objects{}
	committed.add(t, string(read(t, "config/install.yaml")))
	if !reflect.DeepEqual(committed, kustomized(t, "default")) {
		t.Error("config/install.yaml differs from config/default: run make manifests")
	}
}

// TestPodsLeaveTheirUserToOpenShift checks what the SCC restricted-v2 demands beyond the Pod Security level restricted.
func TestPodsLeaveTheirUserToOpenShift(t *testing.T) {
	pod := managerPod(t, kustomized(t, "fence-agents")).Spec
	nonRoot := true
	want := &corev1.PodSecurityContext{RunAsNonRoot: &nonRoot, SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}
	if !reflect.DeepEqual(pod.SecurityContext, want) {
		t.Errorf("the pod has %v, want %v", pod.SecurityContext, want)
	}
	for _, c := range pod.Containers {
		if s := c.SecurityContext; s.RunAsUser != nil || s.RunAsGroup != nil || s.SELinuxOptions != nil {
			t.Errorf("container %s chooses its user or its SELinux context: %v", c.Name, s)
		}
	}
}

// TestImagesHaveANumericUser: without runAsUser, the kubelet starts a container only if its image has one that is not 0.
// The tests of hack/images check the images that are built without Docker.
func TestImagesHaveANumericUser(t *testing.T) {
	for _, pattern := range []string{`USER [1-9]\d*:\d+\nENTRYPOINT \["/manager"\]`, `USER [1-9]\d*:\d+\nENTRYPOINT .*"/fence-agents"`} {
		if !regexp.MustCompile(pattern).Match(read(t, "Dockerfile")) {
			t.Errorf("the Dockerfile has no match of %s", pattern)
		}
	}
}
