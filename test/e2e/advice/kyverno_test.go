// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package advice

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

const policyPage = "docs/guides/policy-engines.md"

var helmCommand = regexp.MustCompile(`(?m)^# +\$ (helm upgrade .*kyverno.*)$`)

// TestKyverno runs one pod of Kyverno's admission controller, from its chart, on the ledger's host.
func TestKyverno(t *testing.T) {
	s := newStage(t, components.Kyverno, components.HelmSpec())
	h := s.ledgerHost()
	version := s.installKyverno(h)
	s.undo("kubectl delete --ignore-not-found -f " + s.testdata("policies.yaml"))
	s.eventually("kubectl apply -f " + s.testdata("policies.yaml"))
	s.expectPoliciesInForce()
	const explain = "kubectl guard explain shop/ledger -o wide > explained || true\n"
	s.eventually(explain + "grep WriteRefused explained")

	s.step("setup's steps exempt Holdfast", func(s *stage) {
		plan := s.shell("kubectl guard setup 2>/dev/null")
		command := helmCommand.FindStringSubmatch(plan)
		if command == nil || !strings.Contains(plan, "does not reach") {
			s.T.Fatalf("want a command for Helm, and a step for single policies:\n%s", plan)
		}
		s.shell(strings.NewReplacer("RELEASE", "kyverno", "VERSION", version).Replace(command[1]))
		s.exemptFrom("clusterpolicy/own-conditions", "/spec/webhookConfiguration/matchConditions")
		s.exemptFrom("validatingpolicy/in-cel", "/spec/matchConditions")
		s.exemptFrom("validatingpolicy/deletions-in-cel", "/spec/matchConditions")
		s.expectRefusal("kubectl -n shop delete pod ledger-0 --dry-run=server --as "+admission.Identity{}.Username(), "resulted in error")
		s.shell("kubectl guard setup 2>/dev/null | grep deletions-in-cel")
		s.shell(strings.Replace(s.Block(policyPage, "sh", "resourceRules"), "NAME", "deletions-in-cel", 1))
		s.eventually("kubectl guard setup > plan 2>/dev/null\n! grep -i kyverno plan")
		s.eventually(explain + "grep 'serves on another node' explained\n! grep -E 'WriteRefused|WebhookOnOneHost' explained")
		s.expectPoliciesInForce()
	})
	s.step("Kyverno's only pod is lost with the ledger", func(s *stage) {
		s.shell("kubectl -n kyverno get pods -o jsonpath='{.items[*].spec.nodeName}' | grep -x " + h.Name())
		s.loseHost(h)
		s.expectPoliciesInForce()
	})
}

// installKyverno returns the version of the chart.
func (s *stage) installKyverno(h *lab.Host) string {
	for _, program := range []string{"kyverno", "kyverno-init"} {
		s.load(mkimage.Image{Reference: "holdfast.dev/lab/" + program + ":dev", Entrypoint: []string{"/program"}, User: "65532:65532",
			Files: []mkimage.File{s.program(program, "/program")}})
	}
	s.Must(pinned.Install(map[string]string{"helm": s.programs["helm"]}, s.path("bin")))
	version := s.serveChart()
	s.shell("kubectl apply --server-side -R -f " + s.source + "/config/crds")
	s.undo(`helm uninstall kyverno -n kyverno --wait
		kubectl delete validatingwebhookconfigurations,mutatingwebhookconfigurations -l webhook.kyverno.io/managed-by=kyverno`)
	s.shell(fmt.Sprintf("sed s/HOST/%s/ %s | helm install kyverno kyverno/kyverno -n kyverno --create-namespace --wait -f -", h.Name(), s.testdata("kyverno.yaml")))
	return version
}

// serveChart adds Kyverno's chart as the repository kyverno, and returns its version. It leaves out the subcharts, some of which
// are not in the module.
func (s *stage) serveChart() string {
	dir := s.T.TempDir()
	s.shell(fmt.Sprintf("cp -r --no-preserve=mode %s/charts/kyverno %s\nrm -r %[2]s/kyverno/charts %[2]s/kyverno/Chart.lock", s.source, dir))
	text, err := os.ReadFile(dir + "/kyverno/Chart.yaml")
	s.Must(err)
	var chart map[string]any
	s.Must(yaml.Unmarshal(text, &chart))
	delete(chart, "dependencies")
	text, err = yaml.Marshal(chart)
	s.Must(err)
	s.Must(os.WriteFile(dir+"/kyverno/Chart.yaml", text, 0o600))
	repository := httptest.NewServer(http.FileServer(http.Dir(dir)))
	s.T.Cleanup(repository.Close)
	s.shell(fmt.Sprintf("helm package %[1]s/kyverno -d %[1]s\nhelm repo index %[1]s\nhelm repo add --force-update kyverno %s", dir, repository.URL))
	return fmt.Sprint(chart["version"])
}

// exemptFrom adds the page's condition to the conditions of one policy.
func (s *stage) exemptFrom(policy, path string) {
	s.T.Helper()
	var values struct {
		Config struct{ MatchConditions []any }
	}
	s.Must(yaml.Unmarshal([]byte(s.Block(policyPage, "yaml", "config:")), &values))
	var has []any
	s.Must(yaml.Unmarshal([]byte(s.shell("kubectl get "+policy+" -o jsonpath='{"+strings.ReplaceAll(path, "/", ".")+"}' 2>/dev/null")), &has))
	patch, err := yaml.Marshal([]map[string]any{{"op": "add", "path": path, "value": append(has, values.Config.MatchConditions...)}})
	s.Must(err)
	s.Run("patch", policy, "--type=json", "-p", string(patch))
}

// expectPoliciesInForce waits until each policy refuses or changes its request.
func (s *stage) expectPoliciesInForce() {
	s.T.Helper()
	s.expectRefusal("kubectl -n shop delete pod ledger-0 --dry-run=server", "only Kubernetes deletes a ledger")
	s.expectRefusal("kubectl -n holdfast-system delete pods --all --dry-run=server --as vandal --as-group system:masters", "a vandal deletes nothing")
	s.expectRefusal("kubectl -n shop run forbidden --image none --dry-run=server", "that name is forbidden")
	s.expectRefusal("kubectl -n shop label pod ledger-0 marked=yes --dry-run=server", "nobody marks a pod")
	s.expectRefusal("kubectl -n shop label pod ledger-0 painted=yes --dry-run=server", "nobody paints a pod")
	s.expectRefusal("kubectl taint node host-1 any=thing:NoSchedule --dry-run=server", "only Kubernetes changes taints")
	s.eventually("kubectl -n shop run stamped --image none --dry-run=server -o yaml | grep 'stamped-by: kyverno'")
}
