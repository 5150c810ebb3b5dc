// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/hack/pages"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// beThePlugin is the variable that makes the tests' program act as kubectl guard.
const beThePlugin = "HOLDFAST_TEST_IS_PLUGIN"

// asOnCall makes kubectl and its plugin act as a user who has only the role, and who confirms every question.
const asOnCall = `kubectl() {
	case "$1 $2" in
	"guard attest" | "guard approve" | "guard override") shift; PLUGIN "$@" --yes --as on-call ;;
	guard*) shift; PLUGIN "$@" --as on-call ;;
	*) command kubectl "$@" --as on-call ;;
	esac
}
`

// inlineRead is a command in running text that only reads, and ends.
var inlineRead = regexp.MustCompile("`(kubectl (?:get|describe) [^`]*[^`w])`")

// unindent removes the indentation that a code block has in a list item, because a here-document ends only at a line
// without any. The block ends with that indentation, which stands before its closing fence.
func unindent(block string) string {
	indent := block[len(strings.TrimRight(block, " ")):]
	return strings.ReplaceAll(strings.TrimPrefix(block, indent), "\n"+indent, "\n")
}

func TestOnCallRoleAllowsTheIncidentRunbooks(t *testing.T) {
	root, err := envtest.Root()
	must(t, err)
	self, err := os.Executable()
	must(t, err)
	storeIncident(t, installPolicies(t))
	shell := cluster.Shell(t)
	run := func(commands string) (string, error) {
		out, err := shell(strings.ReplaceAll(asOnCall, "PLUGIN", beThePlugin+"=1 "+self) + commands)
		return string(out), err
	}
	if out, err := shell("kubectl create clusterrolebinding on-call --clusterrole=holdfast-on-call --user=on-call\n" +
		"until kubectl auth can-i list hostincidents --as on-call; do :; done"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	fill := strings.NewReplacer("NAME", recorded.IncidentName, "VALUE", recorded.IncidentName+"/a1", "=Closed", "=Confirmed")
	tried := 0
	for _, page := range []string{"held.md", "blocked.md", "return.md"} {
		text, err := os.ReadFile(filepath.Join(root, "docs", "runbooks", page))
		must(t, err)
		all := pages.Blocks(string(text), "sh")
		for _, inline := range inlineRead.FindAllStringSubmatch(string(text), -1) {
			all = append(all, inline[1])
		}
		for _, found := range all {
			commands := fill.Replace(unindent(found))
			if !strings.Contains(commands, "kubectl ") {
				continue
			}
			tried++
			out, err := run(commands)
			if forAdministrator := strings.Contains(commands, "# as an administrator"); forAdministrator != (err != nil) || !forAdministrator && strings.Contains(out, "may not") {
				t.Errorf("%s: %s\nends with %v: %s", page, commands, err, out)
			}
		}
	}
	if tried < 15 {
		t.Errorf("only %d commands were found", tried)
	}
	for _, kind := range []string{"pods", "nodes", "guardedstatefulapps", "fencingprofiles", "guardconfigs"} {
		for _, verb := range []string{"create", "patch", "update", "delete"} {
			if out, _ := run("kubectl auth can-i -A " + verb + " " + kind); strings.TrimSpace(out) != "no" {
				t.Errorf("may the role %s %s? %s", verb, kind, out)
			}
		}
	}
}

// storeIncident stores a Node, and an incident of it that waits for approval and has an Off command to confirm.
func storeIncident(t *testing.T, holdfast client.Client) {
	t.Helper()
	o, err := recorded.Play(t, time.Minute, "policy approval=Manual", "host hangs")
	must(t, err)
	status := o.Incident.Status
	status.Attempts = []v1alpha1.Attempt{{ID: "a1", Method: "bmc", State: v1alpha1.AttemptSettled, IntendedAt: metav1.Now()}}
	if c := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionBlocked); c == nil || c.Reason != v1alpha1.ReasonAwaitingApproval {
		t.Fatalf("the incident does not wait for approval: %+v", c)
	}
	for _, object := range []client.Object{&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: recorded.Host}}, o.Incident} {
		must(t, holdfast.Create(t.Context(), object))
	}
	o.Incident.Status = status
	must(t, holdfast.Status().Update(t.Context(), o.Incident))
}
