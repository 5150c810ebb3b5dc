// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package chart renders the Helm chart with Helm's own library and compares it with what kubectl apply would install.
package chart

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"
)

const root = "../.."

type values = map[string]any

// objects by kind, namespace and name.
type objects map[string]*unstructured.Unstructured

func (o objects) add(t *testing.T, text string) {
	t.Helper()
	for one := range strings.SplitSeq("\n"+text, "\n---\n") {
		var object unstructured.Unstructured
		if err := yaml.Unmarshal([]byte(one), &object.Object); err != nil {
			t.Fatalf("%v in:\n%s", err, one)
		}
		if object.Object == nil {
			continue
		}
		key := object.GetKind() + " " + object.GetNamespace() + "/" + object.GetName()
		if o[key] != nil {
			t.Errorf("%s twice", key)
		}
		o[key] = &object
	}
}

// kustomized returns what kustomize builds from folders of config.
func kustomized(t *testing.T, folders ...string) objects {
	t.Helper()
	result := objects{}
	for _, folder := range folders {
		var problem bytes.Buffer
		build := exec.CommandContext(t.Context(), root+"/bin/kustomize", "build", root+"/config/"+folder)
		build.Stderr = &problem
		out, err := build.Output()
		if err != nil {
			t.Fatalf("%v (make bin/kustomize builds it): %s", err, &problem)
		}
		result.add(t, string(out))
	}
	return result
}

// built returns the chart as hack/chart packages it. Its images have the same tag as those of config.
var built = sync.OnceValues(func() (*chart.Chart, error) {
	folder, err := os.MkdirTemp("", "chart")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	if out, err := exec.Command(root+"/hack/chart", "1.2.3", "dev", folder).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("hack/chart: %w: %s", err, out)
	}
	return loader.LoadFile(filepath.Join(folder, "holdfast-1.2.3.tgz"))
})

// render returns the objects of the chart, without the hooks of its test.
func render(t *testing.T, namespace string, set values) (objects, error) {
	t.Helper()
	holdfast, err := built()
	if err != nil {
		t.Fatal(err)
	}
	all, err := util.ToRenderValues(holdfast, set, common.ReleaseOptions{Name: "holdfast", Namespace: namespace}, common.DefaultCapabilities)
	if err != nil {
		return nil, err
	}
	files, err := engine.Engine{}.RenderWithContext(t.Context(), holdfast, all)
	if err != nil {
		return nil, err
	}
	result := objects{}
	result.add(t, files["holdfast/templates/objects.yaml"])
	return result, nil
}

// installed returns the objects for valid values.
func installed(t *testing.T, set values) objects {
	t.Helper()
	result, err := render(t, "holdfast-system", set)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// TestChartEqualsConfig: what Helm installs is what kubectl apply installs.
func TestChartEqualsConfig(t *testing.T) {
	agents := kustomized(t, "witness")
	for name, c := range map[string]struct {
		set     values
		config  []string
		without objects
	}{
		"default":      {config: []string{"default"}},
		"fence agents": {set: values{"fenceAgents": values{"enabled": true}}, config: []string{"fence-agents"}},
		"Prometheus":   {set: values{"prometheus": values{"enabled": true}}, config: []string{"default", "prometheus"}},
		"no agents":    {set: values{"witness": values{"enabled": false}}, config: []string{"default"}, without: agents},
	} {
		t.Run(name, func(t *testing.T) {
			got, want := installed(t, c.set), kustomized(t, c.config...)
			maps.DeleteFunc(want, func(key string, _ *unstructured.Unstructured) bool { return c.without[key] != nil })
			for _, key := range slices.Sorted(maps.Keys(want)) {
				if got[key] == nil {
					t.Errorf("the chart lacks %s", key)
					continue
				}
				unstructured.RemoveNestedField(got[key].Object, "metadata", "annotations")
				unstructured.RemoveNestedField(want[key].Object, "metadata", "annotations")
				if !reflect.DeepEqual(got[key].Object, want[key].Object) {
					t.Errorf("%s is\n%v\nwant\n%v", key, got[key].Object, want[key].Object)
				}
				delete(got, key)
			}
			for key := range got {
				t.Errorf("only the chart has %s", key)
			}
		})
	}
}

// TestUninstallKeeps: helm uninstall must not delete records, nor what agents need to go on.
func TestUninstallKeeps(t *testing.T) {
	agents := kustomized(t, "witness")
	for key, object := range installed(t, nil) {
		kind := object.GetKind()
		want := agents[key] != nil || kind == "CustomResourceDefinition" || kind == "Namespace" || kind == "PriorityClass"
		if got := object.GetAnnotations()["helm.sh/resource-policy"] == "keep"; got != want {
			t.Errorf("%s is kept: %v, want %v", key, got, want)
		}
	}
}

func TestValuesChangeTheDeployment(t *testing.T) {
	got := installed(t, values{
		"images":   values{"registry": "registry.example.com/holdfast", "tag": "v9", "pullSecrets": []any{"pull"}},
		"replicas": 3, "goMemLimit": "900MiB", "priorityClassName": "mine", "verbose": true, "apiServers": []any{"10.0.0.1:6443", "10.0.0.2:6443"},
		"nodeSelector": values{"role": "infra"}, "tolerations": []any{values{"key": "infra", "operator": "Exists"}},
		"affinity": values{"nodeAffinity": values{"preferredDuringSchedulingIgnoredDuringExecution": []any{}}},
	})
	var deployment appsv1.Deployment
	convert(t, got["Deployment holdfast-system/holdfast-manager"], &deployment)
	pod := deployment.Spec.Template.Spec
	manager := pod.Containers[0]
	env := func(name string) string {
		i := slices.IndexFunc(manager.Env, func(e corev1.EnvVar) bool { return e.Name == name })
		return manager.Env[i].Value
	}
	for what, c := range map[string]struct{ got, want any }{
		"image":         {manager.Image, "registry.example.com/holdfast/manager:v9"},
		"agents' image": {env("RELATED_IMAGE_WITNESS"), "registry.example.com/holdfast/witness:v9"},
		"memory":        {env("GOMEMLIMIT"), "900MiB"},
		"flags":         {manager.Args[len(manager.Args)-2:], []string{"--verbose", "--api-servers=10.0.0.1:6443,10.0.0.2:6443"}},
		"replicas":      {*deployment.Spec.Replicas, int32(3)},
		"priority":      {pod.PriorityClassName, "mine"},
		"node selector": {pod.NodeSelector["role"], "infra"},
		"tolerations":   {len(pod.Tolerations), 3},
		"own affinity":  {len(pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution), 1},
		"more affinity": {pod.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution != nil, true},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("%s: %v, want %v", what, c.got, c.want)
		}
	}
	var account corev1.ServiceAccount
	convert(t, got["ServiceAccount holdfast-witness/holdfast-witness"], &account)
	if !reflect.DeepEqual(account.ImagePullSecrets, []corev1.LocalObjectReference{{Name: "pull"}}) {
		t.Errorf("the agents pull with %v", account.ImagePullSecrets)
	}
}

func TestValuesOfFenceAgents(t *testing.T) {
	got := installed(t, values{"fenceAgents": values{
		"enabled": true, "env": []any{values{"name": "HTTPS_PROXY", "value": "http://proxy:3128"}},
		"volumes": []any{values{"name": "hosts", "configMap": values{"name": "hosts"}}}, "volumeMounts": []any{values{"name": "hosts", "mountPath": "/hosts"}},
		"serviceAccountAnnotations": values{"eks.amazonaws.com/role-arn": "role"}, "podLabels": values{"identity": "yes", "app.kubernetes.io/name": "other"},
	}})
	const manager = "Deployment holdfast-system/holdfast-manager"
	var deployment, want appsv1.Deployment
	convert(t, got[manager], &deployment)
	convert(t, kustomized(t, "fence-agents")[manager], &want)
	pod := &want.Spec.Template
	pod.Labels["identity"] = "yes" // and the labels that the Deployment selects by stay
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: "hosts",
		VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "hosts"}}}})
	agents := &pod.Spec.Containers[slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == "fence-agents" })]
	agents.Env = append(agents.Env, corev1.EnvVar{Name: "HTTPS_PROXY", Value: "http://proxy:3128"})
	agents.VolumeMounts = append(agents.VolumeMounts, corev1.VolumeMount{Name: "hosts", MountPath: "/hosts"})
	if !reflect.DeepEqual(deployment.Spec.Template, *pod) {
		t.Errorf("the pod is\n%v\nwant\n%v", deployment.Spec.Template, *pod)
	}
	for key, object := range got {
		if has := object.GetAnnotations()["eks.amazonaws.com/role-arn"] == "role"; has != (key == "ServiceAccount holdfast-system/holdfast-manager") {
			t.Errorf("%s has the role: %v", key, has)
		}
	}
}

func convert(t *testing.T, object *unstructured.Unstructured, into any) {
	t.Helper()
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, into); err != nil {
		t.Fatal(err)
	}
}

func TestWrongValuesAreRefused(t *testing.T) {
	for want, set := range map[string]values{
		"additional properties 'image' not allowed":     {"image": "x"},
		"at '/replicas': minimum: got 1, want 2":        {"replicas": 1},
		"at '/apiServers/0': '10.0.0.1' does not match": {"apiServers": []any{"10.0.0.1"}},
		"at '/prometheus/enabled': got string":          {"prometheus": values{"enabled": "yes"}},
	} {
		if _, err := render(t, "holdfast-system", set); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: error %v, want %q", set, err, want)
		}
	}
}

func TestNamespace(t *testing.T) {
	got, err := render(t, "databases", nil)
	if err != nil {
		t.Fatal(err)
	}
	for key, object := range got {
		text, err := yaml.Marshal(object.Object)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("holdfast-system")) {
			t.Errorf("%s names another namespace than that of the release:\n%s", key, text)
		}
	}
	if _, err := render(t, "default", nil); err == nil || !strings.Contains(err.Error(), "-n holdfast-system --create-namespace") {
		t.Errorf("installation into the namespace default: %v", err)
	}
}
