// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package rules

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
)

var shapes = flag.String("shapes", "", "a folder of further manifests, each of which gets a namespace")

// heldBack has the workloads of testdata that stay in mode Observe, with words of the reason.
var heldBack = map[string]string{
	"charts/rolling":     "maxUnavailable",
	"charts/abrupt":      "terminationGracePeriodSeconds is 0",
	"charts/replicas":    "the copy would wait",
	"protected/archived": `"archives" refuses that`,
}

// keepArchives lets no ServiceAccount delete a pod in the namespace protected.
const keepArchives = `
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: archives}, spec: {
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}]},
  validations: [{message: archives are not deleted,
    expression: "request.namespace != 'protected' || !request.userInfo.username.startsWith('system:serviceaccount:')"}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: archives},
  spec: {policyName: archives, validationActions: [Deny]}}`

func TestRuleOnManyShapes(t *testing.T) {
	s := startSite(t)
	for _, o := range s.parse(keepArchives) {
		s.ensure(o)
	}
	own := s.installAll("testdata")
	if *shapes != "" {
		s.installAll(*shapes)
	}
	s.awaitRunning(nil)

	want := s.printedByAdd()
	delete(want, "kube-system/registry")
	want["operators/inner"] = want["operators/outer"] // the manager may not read the inner resource
	want["operators/inner"].WorkloadRef.Kind, want["operators/inner"].WorkloadRef.Name = "Shard", "inner"
	delete(want, "operators/outer")
	s.setRule("{}", "Observe")
	s.eventually(func() error { return differences(s.apps(), want) })
	t.Logf("the rule has created %d apps", len(want))

	s.setRule("{}", "Enforce")
	s.eventually(func() error { return unjudged(s.apps()) })
	for key, app := range s.apps() {
		why := ""
		if c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionEnforceable); c != nil {
			why = c.Message
			t.Logf("%s stays in mode Observe: %s", key, why)
		}
		if words := heldBack[key]; own[app.Namespace] && ((words == "") != (why == "") || !strings.Contains(why, words)) {
			t.Errorf("%s is in mode %s (%s), want %q", key, app.Spec.Mode, why, words)
		}
	}
	s.restartAll()

	s.setRule(`{"matchLabels":{"not a key":"x"}}`, "Observe")
	config := s.awaitConfig(v1alpha1.ConditionRulesValid, metav1.ConditionFalse)
	s.setRule("{}", "Enforce")
	counts := []v1alpha1.Unguarded{{Reason: "NoGuardableOwner", Workloads: 1}, {Reason: "OptedOut", Workloads: 1}, {Reason: "StorageDaemon", Workloads: 1}}
	s.eventually(func() error {
		err := s.Admin.Get(t.Context(), client.ObjectKeyFromObject(config), config)
		if *shapes == "" && !reflect.DeepEqual(config.Status.Unguarded, counts) {
			return fmt.Errorf("the GuardConfig counts %v as unguarded", config.Status.Unguarded)
		}
		return err
	})
}

// installAll returns the namespaces.
func (s *site) installAll(dir string) map[string]bool {
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	s.must(err)
	namespaces := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		s.must(err)
		namespace := strings.TrimSuffix(filepath.Base(file), ".yaml")
		s.install(namespace, strings.ReplaceAll(string(text), "[HOST]", "["+s.Hosts[2].Name+"]"))
		namespaces[namespace] = true
	}
	return namespaces
}

func (s *site) setRule(selector, mode string) {
	s.must(s.Configure(s.t.Context(), fmt.Sprintf(`{"spec":{"guard":[{"namespaceSelector":%s,"template":{"mode":%q}}]}}`, selector, mode)))
}

func keyOf(app *v1alpha1.GuardedStatefulApp) string {
	return app.Namespace + "/" + strings.TrimSuffix(app.Name, ".auto")
}

func (s *site) apps() map[string]*v1alpha1.GuardedStatefulApp {
	var list v1alpha1.GuardedStatefulAppList
	s.must(s.Admin.List(s.t.Context(), &list))
	apps := map[string]*v1alpha1.GuardedStatefulApp{}
	for i := range list.Items {
		apps[keyOf(&list.Items[i])] = &list.Items[i]
	}
	return apps
}

// printedByAdd returns the specs of kubectl guard add --all -A, with the API's defaults.
func (s *site) printedByAdd() map[string]*v1alpha1.GuardedStatefulAppSpec {
	plugin := filepath.Join(s.t.TempDir(), "kubectl-guard")
	kubeconfig, err := s.Kubeconfig()
	s.must(errors.Join(err, gobuild.Program(s.t.Context(), "", "github.com/holdfast-dev/holdfast/cmd/kubectl-guard", plugin)))
	add := exec.CommandContext(s.t.Context(), plugin, "add", "--all", "-A")
	add.Env = []string{"KUBECONFIG=" + kubeconfig, "HOME=" + filepath.Dir(plugin)}
	text, err := add.Output()
	s.must(err)
	specs := map[string]*v1alpha1.GuardedStatefulAppSpec{}
	for _, o := range s.parse(string(text)) {
		var app v1alpha1.GuardedStatefulApp
		s.must(s.Admin.Create(s.t.Context(), o, client.DryRunAll))
		s.must(runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &app))
		specs[keyOf(&app)] = &app.Spec
	}
	return specs
}

func differences(apps map[string]*v1alpha1.GuardedStatefulApp, want map[string]*v1alpha1.GuardedStatefulAppSpec) (err error) {
	for key, app := range apps {
		if !reflect.DeepEqual(&app.Spec, want[key]) {
			err = errors.Join(err, fmt.Errorf("the rule gives %s %+v, and add %+v", key, app.Spec, want[key]))
		}
	}
	for key := range want {
		if apps[key] == nil {
			err = errors.Join(err, fmt.Errorf("the rule has no app for %s", key))
		}
	}
	return err
}

// unjudged names the apps that are neither protected nor held back for a reason that lasts.
func unjudged(apps map[string]*v1alpha1.GuardedStatefulApp) (err error) {
	for key, app := range apps {
		conditions := app.Status.Conditions
		if !meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionProtected) && !meta.IsStatusConditionFalse(conditions, v1alpha1.ConditionEnforceable) {
			err = errors.Join(err, fmt.Errorf("%s has %v", key, conditions))
		}
	}
	return err
}

// restartAll replaces every pod, and then rolls out the enforced Deployments.
func (s *site) restartAll() {
	ctx := s.t.Context()
	gone := map[types.UID]bool{}
	for _, p := range s.awaitRunning(nil) {
		if p.Name != "shell" && !strings.HasPrefix(p.Name, "replicas-") { // the scheduler may part those two, also without Holdfast
			gone[p.UID] = true
			s.must(s.Admin.Delete(ctx, &p))
		}
	}
	s.awaitRunning(gone)
	for _, p := range s.operated {
		s.ensure(p)
	}
	s.awaitRunning(gone)
	for _, app := range s.apps() {
		if ref := app.Spec.WorkloadRef; ref.Kind == "Deployment" && app.Spec.Mode == v1alpha1.ModeEnforce {
			restart := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"template":{"metadata":{"annotations":{"restarted":"once"}}}}}`))
			s.must(s.Admin.Patch(ctx, &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: app.Namespace, Name: ref.Name}}, restart))
		}
	}
	s.t.Logf("%d pods have started again", len(s.awaitRunning(gone)))
}
