// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package chart renders the Helm chart with Helm's own library and compares it with what kubectl apply would install.
// It also tests the overlays of kustomize, and how Flux and Argo CD judge Holdfast's objects.
package chart

import (
	"bytes"
	"context"
	"maps"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/chart/common/util"
	chart "helm.sh/helm/v4/pkg/chart/v2"
	"helm.sh/helm/v4/pkg/chart/v2/loader"
	"helm.sh/helm/v4/pkg/engine"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

const root = "../../.."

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

// committed returns the chart as a clone of the repository has it.
func committed(t *testing.T) *chart.Chart {
	t.Helper()
	holdfast, err := loader.LoadDir(root + "/config/chart")
	if err != nil {
		t.Fatal(err)
	}
	return holdfast
}

// TestPackageEqualsCommittedChart fails too if make manifests has not run since a change to config.
func TestPackageEqualsCommittedChart(t *testing.T) {
	folder := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), root+"/hack/chart", "1.2.3", "v1.2.3", folder).CombinedOutput(); err != nil {
		t.Fatalf("hack/chart: %v: %s", err, out)
	}
	packaged, err := loader.LoadFile(filepath.Join(folder, "holdfast-1.2.3.tgz"))
	if err != nil {
		t.Fatal(err)
	}
	if m := packaged.Metadata; m.Version != "1.2.3" || m.AppVersion != "v1.2.3" {
		t.Errorf("the package has version %s and images of %s", m.Version, m.AppVersion)
	}
	for _, want := range committed(t).Raw {
		same := func(f *common.File) bool { return f.Name == want.Name && bytes.Equal(f.Data, want.Data) }
		if want.Name != "Chart.yaml" && !slices.ContainsFunc(packaged.Raw, same) {
			t.Errorf("%s differs in the package: run make manifests", want.Name)
		}
	}
}

// render returns the objects of helm template, without the hooks of the chart's test.
func render(t *testing.T, namespace string, set values) (objects, error) {
	t.Helper()
	return renderFor(t, common.DefaultCapabilities, namespace, set)
}

func renderFor(t *testing.T, cluster *common.Capabilities, namespace string, set values) (objects, error) {
	t.Helper()
	holdfast := committed(t)
	all, err := util.ToRenderValues(holdfast, set, common.ReleaseOptions{Name: "holdfast", Namespace: namespace}, cluster)
	if err != nil {
		return nil, err
	}
	files, err := engine.Engine{}.RenderWithContext(t.Context(), holdfast, all)
	if err != nil {
		return nil, err
	}
	result := objects{}
	result.add(t, files["holdfast/templates/objects.yaml"]+files["holdfast/templates/bindings.yaml"])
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
		"default":                 {config: []string{"default"}},
		"fence agents":            {set: values{"fenceAgents": values{"enabled": true}}, config: []string{"fence-agents"}},
		"Prometheus":              {set: values{"prometheus": values{"enabled": true}}, config: []string{"default", "prometheus"}},
		"no agents":               {set: values{"witness": values{"enabled": false}}, config: []string{"default"}, without: agents},
		"no FlowSchemas":          {set: values{"flowSchemas": values{"enabled": false}}, config: []string{"default"}, without: kustomized(t, "flowcontrol")},
		"no agents, by Kustomize": {set: values{"witness": values{"enabled": false}}, config: []string{"without-witness"}},
		"only fence agents":       {set: values{"witness": values{"enabled": false}, "fenceAgents": values{"enabled": true}}, config: []string{"fence-agents/without-witness"}},
		"bindings": {set: values{"bindings": values{"blocklist": true, "csiLeases": []any{"rook-ceph"}, "controlPlaneLeases": []any{"kube-system"},
			"metal3": []any{"metal3"}, "witnessSCC": true, "onCall": []any{values{"kind": "Group", "name": "on-call"}},
			"metricsReaders": []any{values{"kind": "ServiceAccount", "namespace": "monitoring", "name": "prometheus-k8s"}}}},
			config: []string{"default", "bindings/blocklist", "bindings/csi-leases", "bindings/control-plane-leases", "bindings/metal3",
				"bindings/witness-scc", "bindings/on-call", "bindings/metrics-reader"}},
	} {
		t.Run(name, func(t *testing.T) {
			got, want := installed(t, c.set), kustomized(t, c.config...)
			maps.DeleteFunc(want, func(key string, _ *unstructured.Unstructured) bool { return c.without[key] != nil })
			for _, key := range slices.Sorted(maps.Keys(want)) {
				if got[key] == nil {
					t.Errorf("the chart lacks %s", key)
					continue
				}
				unstructured.RemoveNestedField(got[key].Object, "metadata", "annotations", "helm.sh/resource-policy")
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

func TestGKEGetsNoFlowSchemas(t *testing.T) {
	gke := common.DefaultCapabilities.Copy()
	gke.KubeVersion.Version = "v1.36.2-gke.1234000"
	got, err := renderFor(t, gke, "holdfast-system", nil)
	if err != nil || got[managers] == nil {
		t.Fatalf("the chart has no managers: %v", err)
	}
	for key := range kustomized(t, "flowcontrol") {
		if got[key] != nil {
			t.Errorf("the chart has %s", key)
		}
	}
}

// TestUninstallKeeps: Helm, Argo CD and Flux must not delete records, nor what agents need to go on.
func TestUninstallKeeps(t *testing.T) {
	agents := kustomized(t, "witness")
	for key, object := range installed(t, nil) {
		kind := object.GetKind()
		want := agents[key] != nil || kind == "CustomResourceDefinition" || kind == "Namespace" || kind == "PriorityClass"
		for annotation, keep := range map[string]string{
			"helm.sh/resource-policy":           "keep",
			"argocd.argoproj.io/sync-options":   "Prune=false,Delete=false",
			"kustomize.toolkit.fluxcd.io/prune": "disabled",
		} {
			if got := object.GetAnnotations()[annotation] == keep; got != want {
				t.Errorf("%s is kept by %s: %v, want %v", key, annotation, got, want)
			}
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
	convert(t, got[managers], &deployment)
	pod := deployment.Spec.Template.Spec
	manager := pod.Containers[0]
	env := func(name string) string { return variable(deployment.Spec.Template, name) }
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

// TestCommitAsTag: --set makes an integer of a commit that has only digits, and a stored release a float.
func TestCommitAsTag(t *testing.T) {
	for _, tag := range []any{"4637911", int64(4637911), float64(4637911)} {
		pod := managerPod(t, installed(t, values{"images": values{"tag": tag}}))
		if got := pod.Spec.Containers[0].Image; got != "holdfast.dev/manager:4637911" {
			t.Errorf("a tag of type %T gives %s", tag, got)
		}
	}
}

func TestConditionOfAnUmbrellaChart(t *testing.T) {
	if !reflect.DeepEqual(installed(t, values{"enabled": true}), installed(t, nil)) {
		t.Error("enabled changes the objects")
	}
}

func TestAffinityAddsToHoldfastsOwn(t *testing.T) {
	const required = "requiredDuringSchedulingIgnoredDuringExecution"
	role := func(name string) values {
		return values{"matchExpressions": []any{values{"key": name, "operator": "Exists"}}}
	}
	got := managerPod(t, installed(t, values{"affinity": values{
		"podAntiAffinity": values{required: []any{values{"topologyKey": "rack"}}},
		"nodeAffinity":    values{required: values{"nodeSelectorTerms": []any{role("infra"), role("edge")}}},
	}})).Spec.Affinity

	want := managerPod(t, installed(t, nil)).Spec.Affinity
	apart := &want.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	*apart = append(*apart, corev1.PodAffinityTerm{TopologyKey: "rack"})
	hosts := want.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	own := hosts.NodeSelectorTerms[0].MatchExpressions
	hosts.NodeSelectorTerms = nil
	for _, name := range []string{"infra", "edge"} {
		both := append(slices.Clone(own), corev1.NodeSelectorRequirement{Key: name, Operator: corev1.NodeSelectorOpExists})
		hosts.NodeSelectorTerms = append(hosts.NodeSelectorTerms, corev1.NodeSelectorTerm{MatchExpressions: both})
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the affinity is\n%v\nwant\n%v", got, want)
	}
}

func TestValuesOfFenceAgents(t *testing.T) {
	got := installed(t, values{"fenceAgents": values{
		"enabled": true, "env": []any{values{"name": "HTTPS_PROXY", "value": "http://proxy:3128"}},
		"volumes": []any{values{"name": "hosts", "configMap": values{"name": "hosts"}}}, "volumeMounts": []any{values{"name": "hosts", "mountPath": "/hosts"}},
		"serviceAccountAnnotations": values{"eks.amazonaws.com/role-arn": "role"}, "podLabels": values{"identity": "yes", "app.kubernetes.io/name": "other"},
	}})
	var deployment, want appsv1.Deployment
	convert(t, got[managers], &deployment)
	convert(t, kustomized(t, "fence-agents")[managers], &want)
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
}

// anyCluster has every object that a template looks up.
type anyCluster struct {
	dynamic.NamespaceableResourceInterface
}

func (c anyCluster) GetClientFor(_, _ string) (dynamic.NamespaceableResourceInterface, bool, error) {
	return c, false, nil
}

func (anyCluster) Get(_ context.Context, name string, _ metav1.GetOptions, _ ...string) (*unstructured.Unstructured, error) {
	return &unstructured.Unstructured{Object: values{"metadata": values{"name": name}}}, nil
}

// TestNamespaceIsNeverDefault: without -n, helm template writes holdfast-system, and helm install refuses.
func TestNamespaceIsNeverDefault(t *testing.T) {
	if got, err := render(t, "default", nil); err != nil || !reflect.DeepEqual(got, installed(t, nil)) {
		t.Errorf("helm template without a namespace differs from that for holdfast-system (%v)", err)
	}
	holdfast := committed(t)
	all, err := util.ToRenderValues(holdfast, nil, common.ReleaseOptions{Name: "holdfast", Namespace: "default"}, common.DefaultCapabilities)
	if err != nil {
		t.Fatal(err)
	}
	_, err = engine.RenderWithClientProvider(holdfast, all, anyCluster{})
	if err == nil || !strings.Contains(err.Error(), "-n holdfast-system --create-namespace") {
		t.Errorf("installation into the namespace default: %v", err)
	}
}

func TestTheManagerGetsAnIAMRoleWithoutFenceAgents(t *testing.T) {
	const key = "eks.amazonaws.com/role-arn"
	var annotated []string
	for _, o := range installed(t, values{"serviceAccountAnnotations": values{key: "role"}}) {
		if o.GetAnnotations()[key] == "role" {
			annotated = append(annotated, o.GetKind()+" "+o.GetName())
		}
	}
	if !slices.Equal(annotated, []string{"ServiceAccount holdfast-manager"}) {
		t.Errorf("these objects have the role: %q", annotated)
	}
}
