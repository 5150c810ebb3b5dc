// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// Limits of the first promise. The pause allows for a busy machine: the ledger writes every 10 ms.
const (
	maxPause       = 2 * time.Second
	maxEndpointGap = time.Second
)

// refusedRule matches the name of the admission rule in a refusal, which is in brackets.
var refusedRule = regexp.MustCompile(`\[[A-Z][A-Za-z]+\]`)

// killKubelet shows the first promise: host and application are alive, and the pod must not be moved or started twice.
func (d *demo) killKubelet(ctx context.Context) error {
	d.title("Fault 1", "the kubelet dies, the application lives")
	before, err := d.cluster.CurrentPod(ctx)
	if err != nil {
		return err
	}
	if d.kubeletKilledAt, err = d.runLab(ctx, "host", "kill-kubelet", d.host); err != nil {
		return err
	}
	d.heading("What Kubernetes alone would do now")
	d.say("  at  50 s  the Node is NotReady, and the ledger's endpoint is cut although it serves")
	d.say("  at 350 s  the pod is deleted: a StatefulSet's stays Terminating forever, while it writes on")
	d.say("  at 355 s  a Deployment's second pod runs elsewhere: two writers, if the volume needs no attach")
	d.say("  sooner    somebody runs kubectl delete pod --force, and there may be two writers")
	d.say("Those are the default timings. This lab is fast: NotReady after 12 s, deletion 20 s later.")
	d.heading("What Holdfast does")
	if d.cluster.CanProbeHosts() {
		d.say("The lease is no longer renewed, but the application and the host's kernel answer. So the host is alive and the pod must not be moved: it is held, and its endpoint kept.")
	} else {
		d.say("The lease is no longer renewed, and firewalls keep Holdfast from probing the host and the application, so silence is no evidence. The pod is held. Kubernetes removes its endpoint, because Holdfast cannot check whether it serves.")
	}
	if err := d.awaitHold(ctx); err != nil {
		return errors.Join(err, d.showUnguarded(ctx))
	}
	if err := d.showStatus(ctx); err != nil {
		return err
	}
	d.heading("Requests that are refused now")
	if err := d.showRefusals(ctx); err != nil {
		return err
	}
	if err := d.showTaintManager(ctx); err != nil {
		return err
	}
	if err := d.showLedger(ctx); err != nil {
		return err
	}
	d.heading("The kubelet comes back")
	if _, err := d.runLab(ctx, "host", "start-kubelet", d.host); err != nil {
		return err
	}
	if err := d.awaitClosed(ctx); err != nil {
		return err
	}
	if err := d.showStatus(ctx); err != nil {
		return err
	}
	return d.checkFirstPromise(ctx, before)
}

// awaitHold waits until the pod is held with the expected verdict.
func (d *demo) awaitHold(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	app, err := d.cluster.AwaitGuard(ctx, "the hold", func(g *v1alpha1.GuardedStatefulApp) bool {
		held := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionHeld)
		return held != nil && held.Status == metav1.ConditionTrue && (held.Reason == "KubeletDown" || !d.cluster.CanProbeHosts())
	})
	if meta.IsNoMatchError(err) {
		return errors.New("nothing holds the ledger: Holdfast is not installed, the API server does not know its kinds")
	}
	if err != nil {
		return fmt.Errorf("nothing holds the ledger: %w", err)
	}
	d.at(since(d.kubeletKilledAt), meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionHeld).Message)
	return nil
}

// showUnguarded force-deletes the pod, as is often advised, and shows the effect without a guard.
func (d *demo) showUnguarded(ctx context.Context) error {
	if ctx.Err() != nil {
		return nil
	}
	if err := d.show(ctx, "delete", "pod", cluster.LedgerPod, "-n", cluster.Namespace, "--force"); err != nil {
		return nil //nolint:nilerr // a refusal is the right answer
	}
	deleted := mono.Nanoseconds()
	err := poll(ctx, "a write after the delete", func() (bool, error) {
		writers, err := d.cluster.Writers(ctx, deleted, mono.Nanoseconds())
		return len(writers) > 0 && writers[0].Host == d.host, err
	})
	if err != nil {
		return err
	}
	return fmt.Errorf("kubectl delete --force was carried out, Kubernetes has forgotten the pod, and its container on %s still writes", d.host)
}

// showRefusals tries requests that would allow a second writer.
func (d *demo) showRefusals(ctx context.Context) error {
	file := filepath.Join(d.cluster.Lab.StateDir(), "stage", "eviction.json")
	eviction := `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"` + cluster.LedgerPod + `"},"deleteOptions":{"gracePeriodSeconds":0}}`
	if err := os.WriteFile(file, []byte(eviction), 0o644); err != nil {
		return err
	}
	said := ""
	for _, args := range [][]string{
		{"delete", "pod", cluster.LedgerPod, "-n", cluster.Namespace, "--force"},
		{"delete", "pod", cluster.LedgerPod, "-n", cluster.Namespace},
		{"create", "--raw", "/api/v1/namespaces/" + cluster.Namespace + "/pods/" + cluster.LedgerPod + "/eviction", "-f", file},
		{"delete", "node", d.host},
	} {
		words := strings.ReplaceAll("kubectl "+strings.Join(args, " "), file, "eviction.json")
		d.command(words)
		out, err := d.cluster.Kubectl(ctx, args...)
		if err == nil {
			d.output(out)
			return fmt.Errorf("%s was carried out; it must be refused", words)
		}
		at := refusedRule.FindStringIndex(out)
		if at == nil || !strings.Contains(out, "(Forbidden)") {
			return fmt.Errorf("%s failed, but Holdfast did not refuse it: %s", words, out)
		}
		if out[at[0]:] == said {
			d.output("Forbidden: " + out[at[0]:at[1]] + " with the same message")
			continue
		}
		said = out[at[0]:]
		d.output("Forbidden: " + said)
	}
	return nil
}

// showTaintManager waits until the taint manager would have deleted the pod, and finds the refusal in the audit log.
func (d *demo) showTaintManager(ctx context.Context) error {
	d.heading("The taint manager of Kubernetes")
	nodeCtx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if _, err := d.cluster.AwaitNode(nodeCtx, d.host, d.host+" NotReady", func(n *corev1.Node) bool { return !cluster.NodeReady(n) }); err != nil {
		return err
	}
	d.at(since(d.kubeletKilledAt), "the Node is NotReady; 20 s later the taint manager deletes its pods")
	var tried events.Request
	err := poll(ctx, "the taint manager's delete", func() (bool, error) {
		asked, err := d.cluster.Requests(d.kubeletKilledAt, events.Query{Verbs: []string{"delete"}, Resource: "pods", Namespace: cluster.Namespace, Name: cluster.LedgerPod,
			Match: func(r events.Request) bool { return strings.HasPrefix(r.User, "system:serviceaccount:kube-system:") }})
		if len(asked) > 0 {
			tried = asked[0]
		}
		return len(asked) > 0, err
	})
	if err != nil {
		return err
	}
	d.at(time.Duration(tried.Mono-d.kubeletKilledAt), fmt.Sprintf("audit log: %s delete pods/%s: %d", tried.User, cluster.LedgerPod, tried.Code))
	if tried.Code != http.StatusForbidden {
		return fmt.Errorf("the taint manager's delete of the ledger was answered with %d", tried.Code)
	}
	at := refusedRule.FindStringIndex(tried.Message)
	if at == nil {
		return fmt.Errorf("the taint manager's delete of the ledger was refused, but not by Holdfast: %s", tried.Message)
	}
	d.output("Forbidden: " + tried.Message[at[0]:])
	return nil
}

func (d *demo) awaitClosed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	back := mono.Nanoseconds()
	incident, err := d.cluster.AwaitIncident(ctx, d.host, "its end", func(h *v1alpha1.HostIncident) bool { return h.Status.Step == v1alpha1.StepClosed })
	if err != nil {
		return fmt.Errorf("the pod is still held: %w", err)
	}
	_, err = d.cluster.AwaitGuard(ctx, "the end of the hold", func(g *v1alpha1.GuardedStatefulApp) bool {
		return meta.IsStatusConditionFalse(g.Status.Conditions, v1alpha1.ConditionHeld)
	})
	if err == nil {
		d.at(since(back), "after its return: the hold is lifted, incident "+incident.Name+" is closed")
	}
	return err
}

// checkFirstPromise checks the array's log, the endpoints and the pod.
func (d *demo) checkFirstPromise(ctx context.Context, before *corev1.Pod) error {
	d.heading("Was the promise kept?")
	end := mono.Nanoseconds()
	writers, err := d.cluster.Writers(ctx, d.kubeletKilledAt, end)
	if err != nil {
		return err
	}
	if len(writers) != 1 || writers[0].Host != d.host {
		return fmt.Errorf("the array saw other writers than %s: %+v", d.host, writers)
	}
	w := writers[0]
	w.MaxGap = max(w.MaxGap, time.Duration(end-w.Last))
	if w.MaxGap > maxPause {
		return fmt.Errorf("the ledger paused for %s", w.MaxGap)
	}
	d.passed(fmt.Sprintf("array log: one writer, %s, %d writes in %.0f s, longest pause %d ms", w.Host, w.Count, since(d.kubeletKilledAt).Seconds(), w.MaxGap.Milliseconds()))
	if gap := d.cluster.Endpoints.NotReadyFor(d.kubeletKilledAt, end); !d.cluster.CanProbeHosts() {
		d.say(fmt.Sprintf("the Service had no endpoint for %.0f s, because Holdfast cannot probe the ledger on this site", gap.Seconds()))
	} else if gap > maxEndpointGap {
		return fmt.Errorf("the Service had no endpoint for %s in total", gap)
	} else {
		d.passed(fmt.Sprintf("the Service had no endpoint for %d ms in total", gap.Milliseconds()))
	}
	after, err := d.cluster.CurrentPod(ctx)
	if err != nil {
		return err
	}
	if was, is := container(before), container(after); after.UID != before.UID || was.ContainerID != is.ContainerID || is.RestartCount != was.RestartCount {
		return fmt.Errorf("the ledger was restarted: it was %s of pod %s, it is %s of pod %s", was.ContainerID, before.UID, is.ContainerID, after.UID)
	}
	d.passed("the same pod, the same container, no restart")
	if err := d.checkAllRefused(); err != nil {
		return err
	}
	return d.checkLedger(ctx)
}

// checkAllRefused counts the requests in the audit log that would have removed the pod or its Node.
func (d *demo) checkAllRefused() error {
	asked, err := d.cluster.Requests(d.kubeletKilledAt, events.Query{Match: func(r events.Request) bool {
		return r.Name == cluster.LedgerPod && (r.Resource == "pods" && r.Verb == "delete" || r.Subresource == "eviction") ||
			r.Name == d.host && r.Resource == "nodes" && r.Verb == "delete"
	}})
	if err != nil {
		return err
	}
	for _, r := range asked {
		if r.Code != http.StatusForbidden {
			return fmt.Errorf("a request in the audit log was not refused: %s", r)
		}
	}
	d.passed(fmt.Sprintf("audit log: %d attempts to remove the pod or its Node, all refused", len(asked)))
	return nil
}

func container(p *corev1.Pod) corev1.ContainerStatus {
	if len(p.Status.ContainerStatuses) == 0 {
		return corev1.ContainerStatus{}
	}
	return p.Status.ContainerStatuses[0]
}

// checkLedger runs ledger-check on all data so far.
func (d *demo) checkLedger(ctx context.Context) error {
	j, err := d.cluster.CheckLedger(ctx)
	if err != nil {
		return err
	}
	if err := j.Violation(); err != nil {
		return err
	}
	d.passed(fmt.Sprintf("acknowledged writes: %d, lost: %d; interleavings of writers: %d", j.Acked, len(j.LostAcks), len(j.Interleavings)))
	return nil
}
