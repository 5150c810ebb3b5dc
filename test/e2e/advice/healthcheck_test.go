// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package advice

import (
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

const (
	healthCheckPage = "docs/guides/medik8s.md"
	excludeLabel    = "remediation.medik8s.io/exclude-from-remediation"
	// holdfastTimeout is the shortest timeout of a remediator that the operator accepts.
	holdfastTimeout = time.Minute
)

// TestNodeHealthCheck runs the operator with its own rights and its webhook. The second remediator is only a kind.
func TestNodeHealthCheck(t *testing.T) {
	s := newStage(t, components.NodeHealthCheck)
	s.startHealthCheck()
	s.write("check.yaml", s.Block(healthCheckPage, "yaml", "NodeHealthCheck"))
	s.undo("kubectl delete -f check.yaml --ignore-not-found")
	s.eventually("kubectl apply -f check.yaml")
	s.awaitIdleCheck()
	s.shell(fmt.Sprintf(`kubectl patch nodehealthcheck workers --type json -p '[{"op":"replace","path":"/spec/escalatingRemediations/0/timeout","value":"%s"},
		{"op":"replace","path":"/spec/unhealthyConditions","value":[{"type":"Ready","status":"Unknown","duration":"5s"},{"type":"Ready","status":"False","duration":"5s"}]}]'`,
		holdfastTimeout))

	s.step("a dead kubelet moves nothing", func(s *stage) {
		h := s.ledgerHost()
		before, err := s.CurrentPod(s.Ctx)
		s.Must(err)
		restart := s.killKubelet(h)
		s.awaitAnswer(h, "Unknown KubeletDown")
		time.Sleep(holdfastTimeout + 10*time.Second) // nothing shows that the operator has let the timeout pass
		if second := s.shell("kubectl get fenceagentsremediations -A -o name"); second != "" {
			s.T.Errorf("the second remediator has started: %s", second)
		}
		restart()
		s.awaitEndOfRemediation()
		after, err := s.CurrentPod(s.Ctx)
		if s.Must(err); after.UID != before.UID {
			s.T.Error("the ledger's pod was replaced")
		}
	})
	s.step("a lost node that stays off goes to the second remediator", func(s *stage) {
		h := s.ledgerHost()
		s.loseHost(h)
		s.awaitAnswer(h, "True PodsReleased")
		s.awaitSecondRemediator(h)
		s.Must(s.BringBack(s.Wait(), h))
		s.awaitEndOfRemediation()
	})
	s.step("a node without guarded pods goes to the second remediator", func(s *stage) {
		pod, err := s.CurrentPod(s.Ctx)
		s.Must(err)
		h := s.Lab.Hosts()[0]
		if h.Name() == pod.Spec.NodeName {
			h = s.Lab.Hosts()[1]
		}
		restart := s.killKubelet(h)
		s.awaitAnswer(h, "False (NothingGuarded|TimedOut)")
		s.awaitSecondRemediator(h)
		restart()
		s.awaitEndOfRemediation()
	})
}

func (s *stage) startHealthCheck() {
	dir := s.path("healthcheck")
	certificates := dir + "/k8s-webhook-server/serving-certs"
	s.Must(os.MkdirAll(certificates, 0o700))
	authority, err := pki.New(certificates)
	s.Must(err)
	_, err = authority.Issue(pki.Subject{File: "tls", IPs: []string{clientAddress}})
	s.Must(err)
	bundle, err := os.ReadFile(authority.CA().Cert)
	s.Must(err)
	webhook, err := os.ReadFile(s.source + "/config/webhook/manifests.yaml")
	s.Must(err)
	s.write("healthcheck/webhook.yaml", strings.Replace(string(webhook), "service:\n      name: webhook-service\n      namespace: system\n      path: ",
		"caBundle: "+base64.StdEncoding.EncodeToString(bundle)+"\n    url: https://"+clientAddress+":9443", 1))

	s.undo("kubectl delete -f healthcheck/webhook.yaml")
	s.shell(fmt.Sprintf("kubectl apply --server-side -f %[1]s/config/crd/bases -f %[1]s/config/rbac/role.yaml -f healthcheck/webhook.yaml -f %s",
		s.source, s.testdata("medik8s.yaml")))
	s.eventually("kubectl apply -f " + s.testdata("second-remediator.yaml"))
	kubeconfig := s.kubeconfigInside("healthcheck/kubeconfig")
	s.shell(`token=$(kubectl -n medik8s create token node-healthcheck-controller-manager)
		export KUBECONFIG=` + kubeconfig + `
		kubectl config set-credentials operator --token "$token"
		kubectl config set-context --current --user operator`)
	s.spawn("node-healthcheck", "env", "TMPDIR="+dir, "DEPLOYMENT_NAMESPACE=medik8s", s.programs["node-healthcheck"],
		"--kubeconfig="+kubeconfig, "--leader-elect=false", "--metrics-bind-address=0", "--health-probe-bind-address=0")
}

// awaitAnswer waits until the status and reason of the condition Succeeded match a pattern.
func (s *stage) awaitAnswer(h *lab.Host, pattern string) {
	s.T.Helper()
	s.eventually(fmt.Sprintf(`kubectl -n holdfast-system get hostremediation %s -o jsonpath='{range .status.conditions[?(@.type=="Succeeded")]}{.status} {.reason}{end}' | grep -Ex '%s'`,
		h.Name(), pattern))
}

func (s *stage) awaitSecondRemediator(h *lab.Host) {
	s.T.Helper()
	s.eventually("kubectl -n medik8s get fenceagentsremediation " + h.Name())
}

func (s *stage) awaitEndOfRemediation() {
	s.T.Helper()
	s.eventually(`left=$(kubectl get hostremediations,fenceagentsremediations -A -o name && kubectl get nodes -o name -l ` + excludeLabel + `)
		test -z "$left"`)
	s.awaitIdleCheck()
}

// awaitIdleCheck waits until the check's status lists no remediation. Until then, the operator's webhook forbids its deletion.
func (s *stage) awaitIdleCheck() {
	s.T.Helper()
	s.eventually(`kubectl get nodehealthcheck workers -o jsonpath='{.status.phase}' | grep -x Enabled`)
}
