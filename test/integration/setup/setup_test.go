// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package setup tests kubectl guard setup on an API server, which validates what it writes. No manager runs, and the kinds of
// other projects have definitions without a schema.
package setup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"

	plugin "github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/commands"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

func TestMain(m *testing.M) { os.Exit(envtest.Main(m, &cluster)) }

// site is the cluster of one test. Its methods fail the test.
type site struct {
	t               *testing.T
	dir, kubeconfig string
	shell           func(string) ([]byte, error)
}

// newSite returns a cluster with three Nodes. node is further YAML of each, in which NAME stands for its name.
func newSite(t *testing.T, labels, node string) *site {
	s := &site{t, t.TempDir(), cluster.Kubeconfig(t), cluster.Shell(t)}
	s.run("kubectl delete nodes,fencingprofiles,guardconfigs,csidrivers,storageclasses --all")
	for i := range 3 {
		s.apply(strings.ReplaceAll(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: NAME, labels: {kubernetes.io/os: linux, kubernetes.io/hostname: NAME, %s}}, %s}",
			labels, node), "NAME", fmt.Sprint("node-", i+1)))
	}
	s.apply("{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: csi.example.com}}")
	return s
}

func (s *site) install() {
	if _, err := cluster.Apply(s.t.Context(), "manager", "rbac", "witness"); err != nil {
		s.t.Fatal(err)
	}
	s.apply("{apiVersion: guard.holdfast.dev/v1alpha1, kind: GuardConfig, metadata: {name: cluster}, spec: {fenceBudget: {count: 7}}}")
}

func (s *site) run(commands string) string {
	s.t.Helper()
	out, err := s.shell(commands)
	if err != nil {
		s.t.Fatalf("%s: %v\n%s", commands, err, out)
	}
	return string(out)
}

func (s *site) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *site) apply(objects string) {
	s.t.Helper()
	s.run("kubectl apply --server-side --force-conflicts --validate=strict -f " + s.write("objects.yaml", objects))
}

// define creates a kind of another project.
func (s *site) define(group, version, kind, plural, scope string) {
	s.apply(fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[4]s.%[1]s}, spec: {group: %[1]s, scope: %[5]s,
		names: {kind: %[3]s, plural: %[4]s}, versions: [{name: %[2]s, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`,
		group, version, kind, plural, scope))
	s.run("kubectl wait --for=condition=Established crd/" + plural + "." + group)
}

// grant gives a ServiceAccount in the namespace default a verb in the whole cluster.
func (s *site) grant(account, verb, resource string) {
	s.run(fmt.Sprintf(`kubectl create clusterrole %s --verb=%s --resource=%s
		kubectl create clusterrolebinding %[1]s --clusterrole=%[1]s --serviceaccount=default:%[1]s`, account, verb, resource))
}

// guard runs the plugin, which must succeed.
func (s *site) guard(args ...string) string {
	s.t.Helper()
	var out, errOut bytes.Buffer
	args = append([]string{"kubectl-guard", "--kubeconfig", s.kubeconfig, "--cache-dir", s.dir}, args...)
	if code := commands.Run(args, genericiooptions.IOStreams{In: strings.NewReader(""), Out: &out, ErrOut: &errOut}, plugin.Connect); code != 0 {
		s.t.Fatalf("%q ends with %d:\n%s", args, code, &errOut)
	}
	return out.String()
}

var lineBreak = regexp.MustCompile(`\n# +`)

// want checks that a plan has all words, and none of those that begin with "no ".
func (s *site) want(plan string, words ...string) {
	s.t.Helper()
	unwrapped := lineBreak.ReplaceAllString(plan, " ")
	for _, word := range words {
		if word, absent := strings.CutPrefix(word, "no "); strings.Contains(unwrapped, word) == absent {
			s.t.Errorf("%q is wanted: %t, in:\n%s", word, !absent, plan)
		}
	}
}

var patch = regexp.MustCompile(`(?m)^# +\$ (kubectl (?:-n [a-z-]+ )?patch .*)$`)

// follow applies a plan and its patches, and returns the plan that is left.
func (s *site) follow(args ...string) string {
	s.t.Helper()
	plan := s.guard(args...)
	s.apply(plan)
	for _, found := range patch.FindAllStringSubmatch(plan, -1) {
		s.run(found[1])
	}
	left := s.guard(args...)
	s.want(left, "no Apply this file")
	again := s.guard("setup")
	s.want(again, "no Apply this file")
	if strings.Count(again, "\n---\n") != strings.Count(plan, "\n---\n") {
		s.t.Errorf("without flags, the objects are others than in the first plan:\n%s\n%s", again, plan)
	}
	const stored = "kubectl get guardconfigs,fencingprofiles -o jsonpath='{.items[*].spec}'"
	before := s.run(stored)
	if s.apply(again); s.run(stored) != before {
		s.t.Errorf("applying the plan again changes %s to %s", before, s.run(stored))
	}
	return left
}
