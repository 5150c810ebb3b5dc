// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// maxBlocked is how long an incident may be blocked before the demo gives up, because nobody will unblock it.
const maxBlocked = 10 * time.Second

// cutPower shows the second promise: the ledger moves, but only after proof.
func (d *demo) cutPower(ctx context.Context) error {
	d.title("Fault 2", "the host loses its power")
	if err := d.showLedger(ctx); err != nil {
		return err
	}
	if d.o.bmcDead {
		if _, err := d.runLab(ctx, "bmc", "fault", d.host, "--mode", "dead"); err != nil {
			return err
		}
	}
	var err error
	if d.powerLostAt, err = d.runLab(ctx, "host", "power-off", d.host); err != nil {
		return err
	}
	d.heading("What Kubernetes alone would do now")
	d.say("  at  50 s  the Node is NotReady; until then clients are sent to a dead host")
	d.say("  at 350 s  the pod is deleted, stays Terminating forever, and a StatefulSet starts no other:")
	d.say("            the ledger is down until somebody confirms that the host is off")
	d.heading("What Holdfast does")
	d.say("Silence is no proof, and neither is a device that reads Off without a command. Holdfast writes to its journal that it will command Off, commands it, taints the Node, " +
		"and reads Off again from a device with the right machine's identity. That is proof, for this boot; only then is the pod released.")
	incident, err := d.awaitResolved(ctx)
	if err != nil {
		return err
	}
	if err := d.showMoved(ctx); err != nil {
		return err
	}
	d.line("", "")
	for _, p := range incident.Status.Phases {
		if p.DurationMillis >= 0 {
			d.line("", fmt.Sprintf("  phase %-11s %5d ms", p.Name, p.DurationMillis))
		}
	}
	if err := d.showLedger(ctx); err != nil {
		return err
	}
	if err := d.checkSecondPromise(ctx); err != nil {
		return err
	}
	d.heading("The host comes back")
	if _, err := d.runLab(ctx, "host", "power-on", d.host); err != nil {
		return err
	}
	return d.awaitReturn(ctx, incident.Name)
}

// awaitResolved prints each change of the incident until the ledger serves on another host.
func (d *demo) awaitResolved(ctx context.Context) (*v1alpha1.HostIncident, error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	stuck := time.AfterFunc(time.Hour, cancel)
	stuck.Stop()
	defer stuck.Stop()
	limit := maxBlocked
	if !d.cluster.CanProbeHosts() {
		limit = waitTimeout // blocked until its slow device reads Off
	}
	var last *v1alpha1.HostIncident
	var told []string
	found, err := d.cluster.AwaitIncident(ctx, d.host, "the ledger to serve elsewhere", func(h *v1alpha1.HostIncident) bool {
		if h.Status.Step == v1alpha1.StepClosed || h.Status.Step == "" {
			return false // the first fault's incident, or a new one without status
		}
		if blocked := cluster.ConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked); !blocked {
			stuck.Stop()
		} else if last == nil || !cluster.ConditionTrue(last.Status.Conditions, v1alpha1.ConditionBlocked) {
			stuck.Reset(limit)
		}
		last = h
		for _, line := range progress(h) {
			if !slices.Contains(told, line) {
				told = append(told, line)
				d.at(since(d.powerLostAt), line)
			}
		}
		return h.Status.Step == v1alpha1.StepResolved
	})
	if err == nil || last == nil {
		return found, err
	}
	why := fmt.Sprintf("the ledger was not migrated within %.0f s", since(d.powerLostAt).Seconds())
	if c := meta.FindStatusCondition(last.Status.Conditions, v1alpha1.ConditionBlocked); c != nil && c.Status == "True" {
		why += fmt.Sprintf(": incident %s is blocked: %s", last.Name, c.Message)
	}
	return nil, errors.Join(errors.New(why), d.showStatus(context.WithoutCancel(ctx)))
}

// showMoved shows the status once the app has noticed that its incident is resolved.
func (d *demo) showMoved(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	app, err := d.cluster.AwaitGuard(ctx, "the app to show its new host", func(g *v1alpha1.GuardedStatefulApp) bool { return g.Status.Incident == "" })
	if err != nil {
		return err
	}
	if err := d.showStatus(ctx); err != nil {
		return err
	}
	d.explainForecast(app.Status.IfHostDies)
	return nil
}

// explainForecast says what StaysHeld means beside a ledger that has just moved.
func (t *printer) explainForecast(f *v1alpha1.Forecast) {
	if f != nil && f.OnlyIfHung {
		t.line("", "")
		t.say(fmt.Sprintf("StaysHeld is the forecast for a further failure, of %s, and holds only for a hang: %s.", f.Host, f.Message))
	}
}

// progress returns lines that describe an incident. A line does not change once it is there.
func progress(h *v1alpha1.HostIncident) []string {
	var lines []string
	if len(h.Status.Findings) > 0 && (h.Status.Verdict == "Silent" || h.Status.Verdict == "Lost") {
		lines = append(lines, fmt.Sprintf("verdict %s by rule %s", h.Status.Verdict, h.Status.Findings[0].Rule))
	}
	for _, a := range h.Status.Attempts {
		line := fmt.Sprintf("Off by %s, attempt %s: %s", a.Method, a.ID, a.State)
		if a.State == v1alpha1.AttemptIntended {
			line += fmt.Sprintf(" (device read %s before)", a.PowerBefore)
		}
		lines = append(lines, line)
	}
	if p := h.Status.Proof; p != nil {
		lines = append(lines, fmt.Sprintf("proof %s: commanded, tainted, read Off again, machine %.8s, boot %.8s", p.Strength, p.Identity, p.BootID))
	}
	for _, p := range h.Status.Pods {
		if p.ReleasedAt != nil {
			lines = append(lines, fmt.Sprintf("pod %s/%s released", p.Namespace, p.Name))
		}
	}
	if c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked); c != nil && c.Status == "True" {
		lines = append(lines, "blocked: "+c.Message)
	}
	return append(lines, "step "+string(h.Status.Step))
}

// checkSecondPromise checks the order in the logs of the BMC, the API server and the array: proof, release, new writer.
func (d *demo) checkSecondPromise(ctx context.Context) error {
	d.heading("Was the promise kept?")
	if err := d.cluster.AwaitServed(ctx); err != nil {
		return err
	}
	calls, err := d.cluster.BMCCalls(d.host, d.powerLostAt)
	if err != nil {
		return err
	}
	offs := cluster.OffCommands(calls)
	if len(offs) == 0 {
		return fmt.Errorf("the BMC of %s was never commanded Off", d.host)
	}
	read := int64(0)
	for _, c := range calls {
		if c.Op == "get" && c.Value == "off" && c.Mono > offs[0].Mono {
			read = c.Mono
			break
		}
	}
	released, err := d.cluster.Requests(d.powerLostAt, events.Query{Verbs: []string{"delete"}, Resource: "pods", Namespace: cluster.Namespace, Name: cluster.LedgerPod, Match: cluster.ByHoldfast})
	if err != nil {
		return err
	}
	writers, err := d.cluster.Writers(ctx, d.powerLostAt, mono.Nanoseconds())
	if err != nil {
		return err
	}
	writers = slices.DeleteFunc(writers, func(w cluster.Writer) bool { return w.Host == d.host })
	if len(released) == 0 || len(writers) != 1 {
		return fmt.Errorf("%d deletes by Holdfast in the audit log and %d new writers in the array's log; want one of each", len(released), len(writers))
	}
	order := []int64{offs[0].Mono, read, released[0].Received, writers[0].First}
	if read == 0 || !slices.IsSorted(order) {
		return fmt.Errorf("the order was not Off, read Off, release, new writer: %v", order)
	}
	d.passed(fmt.Sprintf("BMC, audit and array logs: Off commanded at %+.1fs, read Off at %+.1fs, pod released at %+.1fs, first write on %s at %+.1fs",
		d.secondsAfterPowerLoss(order[0]), d.secondsAfterPowerLoss(order[1]), d.secondsAfterPowerLoss(order[2]), writers[0].Host, d.secondsAfterPowerLoss(order[3])))
	pause, err := d.longestClientPause()
	if err != nil {
		return err
	}
	d.passed(fmt.Sprintf("the client waited %.1f s for its next acknowledgement", pause.Seconds()))
	return d.checkLedger(ctx)
}

// secondsAfterPowerLoss converts an instant to seconds since the loss of power.
func (d *demo) secondsAfterPowerLoss(instant int64) float64 {
	return time.Duration(instant - d.powerLostAt).Seconds()
}

// longestClientPause returns the client's longest pause since just before the loss of power.
func (d *demo) longestClientPause() (time.Duration, error) {
	acks, err := d.cluster.Acks(d.powerLostAt - int64(time.Second))
	longest := int64(0)
	for i := 1; i < len(acks); i++ {
		longest = max(longest, acks[i].Mono-acks[i-1].Mono)
	}
	return time.Duration(longest), err
}

// awaitReturn waits until the host has passed the return checks: a new boot, no pod of the old one, and no taint of
// Holdfast.
func (d *demo) awaitReturn(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	on := mono.Nanoseconds()
	_, err := d.cluster.AwaitIncident(ctx, d.host, "its end", func(h *v1alpha1.HostIncident) bool { return h.Name == name && h.Status.Step == v1alpha1.StepClosed })
	if err != nil {
		return fmt.Errorf("the host did not pass the return checks: %w", err)
	}
	_, err = d.cluster.AwaitNode(ctx, d.host, "a Node without Holdfast's taints", func(n *corev1.Node) bool {
		return cluster.NodeReady(n) && !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
			return t.Key == v1alpha1.TaintFenced || t.Key == v1alpha1.TaintOutOfService
		})
	})
	if err != nil {
		return err
	}
	d.at(since(on), "after power-on: a new boot, no pod of the old one; the taints are removed, incident "+name+" is closed")
	if err := d.showStatus(ctx); err != nil {
		return err
	}
	return d.show(ctx, "get", "nodes")
}
