// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

const (
	// oddBoot is what a kubelet may report. It has to stay text in a shell and in YAML.
	oddBoot = `b'1 "$(exit 9)" %s\n: #`
	// typedReason has what people type.
	typedReason = `Both cords of the rack's "left" PDU are out: 100% sure, ticket #4711`
)

// commandCase is a story that leads to a step with a command. worked is a test for the shell, as an administrator.
type commandCase struct {
	story, worked string
	objects       []client.Object
	// change makes the last snapshot what no sentence can.
	change func(*evidence.Snapshot)
}

func attested(field, value string) string {
	return `test "$(kubectl get hostattestations -o jsonpath='{.items[0].spec.` + field + `}')" = ` + value
}

var commandCases = map[advice.RemedyKind]commandCase{
	advice.DoAttest:        {story: "host loses power; 1m", worked: attested("override.user", "on-call")},
	advice.DoConfirmOff:    {story: "device bmc; device bmc is gone while the host is off; 1m; host hangs; 3m", worked: attested("confirmsOff", "INCIDENT/off-1")},
	advice.DoAttestReturn:  {story: "host reboots under the name node-9; 3m", worked: attested("returnedAs", "node-9")},
	advice.DoAttestRemoval: {story: "3 witnesses watch; profile bans the host as a fence; policy minimumProof=Detached; 1m; host hangs; 2m; Node is deleted; 1m", worked: attested("machineRemoved", "machine-1")},
	advice.DoApprove: {story: "device bmc; policy approval=Manual; 1m; host hangs; 1m",
		worked: `test "$(kubectl get hi INCIDENT -o jsonpath='{.metadata.annotations.guard\.holdfast\.dev/approved}')" = "$(kubectl get hi INCIDENT -o jsonpath={.spec.bootID})"`},
	advice.DoCreateNode: {story: "host loses power; 1m; Node is deleted; 1m", worked: "kubectl delete node NODE"},
	advice.DoDeleteNode: {story: "device bmc; 1m; host loses power; 2m", worked: `test -z "$(kubectl get node NODE --ignore-not-found)"`, objects: []client.Object{&corev1.Node{}}},
	advice.DoEndMaintenance: {story: "maintenance for 1h; host loses power; 1m", worked: `test -z "$(kubectl get node NODE -o jsonpath={.metadata.annotations})"`,
		objects: []client.Object{&corev1.Node{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1alpha1.AnnotationMaintenance: "1h"}}}}},
	advice.DoRaiseBudget: {story: "device bmc; budget 2 of 2 is spent; 1m; host hangs; 1m", worked: `test "$(kubectl get guardconfig cluster -o jsonpath='{.spec.fenceBudget.count}')" = 3`},
	advice.DoRaiseBlindness: {story: "cluster of 4 hosts; 1m; 1 other hosts fall silent; host hangs; 3m",
		worked: `test "$(kubectl get guardconfig cluster -o jsonpath='{.spec.blindness.staleHostsPercent}')" = 51`},
	advice.DoRepairStorage: {story: "device bmc; volumes stay attached; 1m; host loses power; 3m", worked: "kubectl delete volumeattachment att-db-0",
		objects: []client.Object{&storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "att-db-0"},
			Spec: storagev1.VolumeAttachmentSpec{Attacher: "csi.example.org", NodeName: "node", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new("vol")}}}}},
	advice.DoDeletePod: {story: "device bmc; successors do not start; 1m; host loses power; 7m", change: func(s *evidence.Snapshot) {
		s.Node.OutOfService, s.Writers = false, []evidence.Writer{{Namespace: "shop", Name: "db-0", UID: "ended", Finished: true, Terminating: true}}
	},
		worked:  `test -z "$(kubectl get pod -n shop db-0 --ignore-not-found)"`,
		objects: []client.Object{&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "db"}}}}}},
}

// TestCommandsOfTheStepsWork takes each kind of command from kubectl describe, and runs it as somebody on call. Only a step that
// names an administrator may need one.
func TestCommandsOfTheStepsWork(t *testing.T) {
	holdfast, shell := installPolicies(t), cluster.Shell(t)
	must(t, client.IgnoreAlreadyExists(holdfast.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})))
	must(t, client.IgnoreAlreadyExists(holdfast.Create(t.Context(), &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}})))
	if out, err := shell("kubectl create clusterrolebinding on-call-for-steps --clusterrole=holdfast-on-call --user=on-call\n" +
		"until kubectl auth can-i list hostincidents --as on-call; do :; done"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	onCall := func(commands string) ([]byte, error) {
		return shell("kubectl() { command kubectl --as on-call \"$@\"; }\n" + commands)
	}
	for kind, c := range commandCases {
		t.Run(string(kind), func(t *testing.T) {
			node := "node-" + strings.ToLower(string(kind))
			h := storeIncidentAfter(t, holdfast, node, c)
			for _, o := range c.objects {
				if o = o.DeepCopyObject().(client.Object); o.GetName() == "" {
					o.SetName(node)
				}
				must(t, holdfast.Create(t.Context(), o))
			}
			described, err := onCall("kubectl describe hi " + h.Name)
			must(t, err)
			found := regexp.MustCompile(`Command: +(.*)\n +Kind: +` + string(kind) + `\n(?: +Target: .*\n)? +Text: +(.*)`).FindStringSubmatch(string(described))
			if found == nil {
				t.Fatalf("there is no such command in:\n%s", described)
			}
			command, run := found[1], onCall
			must(t, holdfast.DeleteAllOf(t.Context(), &v1alpha1.HostAttestation{}))
			if kind.Attests() {
				if out, err := run(command); err == nil || !strings.Contains(string(out), "spec.reason") {
					t.Errorf("without a reason, the command ends with %v: %s", err, out)
				}
				command = strings.Replace(command, strconv.Quote(report.ReasonPlaceholder), strconv.Quote(typedReason), 1)
			}
			if out, err := run(command); err != nil && strings.Contains(found[2], "an administrator") && strings.Contains(string(out), "forbidden") {
				out, err = shell(command)
				if err != nil {
					t.Fatalf("as an administrator, %s ends with %v: %s", command, err, out)
				}
			} else if err != nil {
				t.Fatalf("%s ends with %v: %s", command, err, out)
			}
			if out, err := shell(strings.NewReplacer("INCIDENT", h.Name, "NODE", node).Replace(c.worked)); err != nil {
				t.Errorf("%s has not worked: %s", command, out)
			}
			var all v1alpha1.HostAttestationList
			must(t, holdfast.List(t.Context(), &all))
			isExact := func(a v1alpha1.HostAttestation) bool {
				return a.Spec.NodeName == node && a.Spec.BootID == oddBoot && a.Spec.Reason == typedReason
			}
			if slices.ContainsFunc(all.Items, isExact) != kind.Attests() {
				t.Errorf("the attestations are %+v", all.Items)
			}
		})
	}
}

// storeIncidentAfter plays sentences and durations, and stores the incident that the engine then reports.
func storeIncidentAfter(t *testing.T, holdfast client.Client, node string, c commandCase) *v1alpha1.HostIncident {
	t.Helper()
	var w *scenario.Simulation
	var d plan.Decision
	synctest.Test(t, func(t *testing.T) {
		w = scenario.New(reconcilers.Start(t.Context()), node, oddBoot)
		for part := range strings.SplitSeq("app db-0; 1m; "+c.story, "; ") {
			if span, err := time.ParseDuration(part); err == nil {
				w.Watch(span, func(time.Duration, scenario.Round) bool { return false })
			} else {
				must(t, w.Execute(part))
			}
		}
		d = w.Look()
	})
	if c.change != nil {
		c.change(&d.Seen)
		d.Plan = plan.Make(d.Found, d.Seen, d.Budget)
	}
	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: d.Seen.Journal.Name}, Spec: w.OpenIncident().Spec}
	must(t, holdfast.Create(t.Context(), h))
	report.UpdateStatus(&h.Status, &d, func(evidence.Instant) time.Time { return time.Now() })
	must(t, holdfast.Status().Update(t.Context(), h))
	t.Cleanup(func() { _ = holdfast.Delete(context.Background(), h) })
	return h
}
