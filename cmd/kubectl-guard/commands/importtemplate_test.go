// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/medik8s"
)

// newTemplateBench has a template of medik8s whose BMCs have a Secret each.
func newTemplateBench(t *testing.T) *bench {
	t.Helper()
	b := newBench(t)
	text, err := os.ReadFile("../medik8s/testdata/ipmilan.yaml")
	if err != nil {
		t.Fatal(err)
	}
	template := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(text, &template.Object); err != nil {
		t.Fatal(err)
	}
	objects := []client.Object{template}
	for _, node := range []string{"node-1", "node-2"} {
		objects = append(objects, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "medik8s", Name: "bmc-" + node}, Data: map[string][]byte{"--password": []byte("swordfish-" + node)}})
	}
	for _, o := range objects {
		if err := b.client.Create(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// refuseGets has the API server answer all questions for an object with an error.
func (b *bench) refuseGets(err error) {
	b.client = interceptor.NewClient(b.client, interceptor.Funcs{
		Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
			return err
		},
	})
}

func TestImportTemplate(t *testing.T) {
	b := newTemplateBench(t)
	b.expect(0, "import-template -n medik8s reboot", "# The driver ipmi replaces fence_ipmilan", "# Create its Secrets first: kubectl guard import-secrets -n medik8s reboot\n")
	profile := &v1alpha1.FencingProfile{}
	if err := yaml.UnmarshalStrict([]byte(b.out), profile); err != nil {
		t.Fatal(err)
	}
	if err := b.client.Create(t.Context(), profile); err != nil {
		t.Error(err)
	}
	b.expect(cluster.CodeNotFound, "import-template -n medik8s other", `namespace medik8s has no FenceAgentsRemediationTemplate "other"`)
	b.refuseGets(apierrors.NewForbidden(schema.GroupResource{}, "reboot", nil))
	b.expect(cluster.CodeForbidden, "import-template -n medik8s reboot", "you may not read a template of medik8s: ask")
	b.refuseGets(&meta.NoKindMatchError{})
	b.expect(cluster.CodeNotFound, "import-template -n medik8s reboot", "this cluster has no FenceAgentsRemediationTemplates")
}

func TestImportSecrets(t *testing.T) {
	b := newTemplateBench(t)
	copied := func(name string) map[string][]byte {
		s := &corev1.Secret{}
		if err := b.client.Get(t.Context(), client.ObjectKey{Namespace: "holdfast-system", Name: name}, s); client.IgnoreNotFound(err) != nil {
			t.Fatal(err)
		}
		return s.Data
	}
	b.expect(cluster.CodeNotConfirmed, "import-secrets -n medik8s reboot", "Secret holdfast-system/reboot-node-1 will be created.")
	if got := copied("reboot-node-1"); got != nil {
		t.Fatal("a Secret was created although nobody agreed")
	}
	own := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "holdfast-system", Name: "reboot-node-2"}, Data: map[string][]byte{"password": []byte("newer")}}
	if err := b.client.Create(t.Context(), own); err != nil {
		t.Fatal(err)
	}
	b.expect(0, "import-secrets -n medik8s reboot --yes", "reboot-node-2 exists and stays as it is", "import-template -n medik8s reboot")
	if strings.Contains(b.out+b.errOut, "swordfish") {
		t.Error("the command shows a password")
	}
	if got := copied("reboot-node-1"); string(got["username"]) != "admin" || string(got["password"]) != "swordfish-node-1" {
		t.Errorf("the Secret has %d keys, want the user of the template and the password of bmc-node-1", len(got))
	}
	if got := copied("reboot-node-2"); string(got["password"]) != "newer" {
		t.Error("a Secret that existed was changed")
	}
	b.expect(cluster.CodeNotNeeded, "import-secrets -n medik8s reboot --yes", "has all Secrets")
}

func TestImportSecretsWithoutSource(t *testing.T) {
	b := newTemplateBench(t)
	if err := b.client.Delete(t.Context(), &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "medik8s", Name: "bmc-node-1"}}); err != nil {
		t.Fatal(err)
	}
	b.expect(cluster.CodeNotFound, "import-secrets -n medik8s reboot --yes", "namespace medik8s has no Secret bmc-node-1")
}

func TestImportTemplateSelectsNodesByTheirLabels(t *testing.T) {
	b := newTemplateBench(t)
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-1", Labels: map[string]string{corev1.LabelHostname: "first"}}}
	if err := b.client.Create(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	b.expect(0, "import-template -n medik8s reboot", "nodeName: node-1", "- first\n", "the cluster has no Node node-2")
}

func TestImportSecretsWithoutTheDefaultSharedSecret(t *testing.T) {
	for name, code := range map[string]int{medik8s.DefaultSharedSecret: 0, "chosen": cluster.CodeNotFound} {
		b := newTemplateBench(t)
		template := &unstructured.Unstructured{}
		template.SetGroupVersionKind(medik8s.TemplateKind)
		template.SetNamespace("medik8s")
		template.SetName("reboot")
		shared := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"sharedSecretName":"`+name+`"}}}}`))
		if err := b.client.Patch(t.Context(), template, shared); err != nil {
			t.Fatal(err)
		}
		b.expect(code, "import-secrets -n medik8s reboot --yes")
	}
}
