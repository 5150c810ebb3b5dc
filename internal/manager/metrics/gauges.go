// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/defences"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// openSteps are the steps of open incidents.
var openSteps = []v1alpha1.IncidentStep{v1alpha1.StepSuspected, v1alpha1.StepHolding, v1alpha1.StepConfirmed,
	v1alpha1.StepFencing, v1alpha1.StepReleasing, v1alpha1.StepRecovering, v1alpha1.StepResolved}

func (o *objects) config(send sender, now time.Time) {
	var config v1alpha1.GuardConfig
	if len(o.configs.Items) > 0 { // there is at most one
		config = o.configs.Items[0]
		used, allowed := journal.Budget(config.Spec.FenceBudget, o.hostIncidents, now)
		send(fenceBudgetUsed, float64(used))
		send(fenceBudgetAllowed, float64(allowed))
	}
	for node, fences := range o.hostIncidents.RecentFences(now) {
		send(recentFences, float64(fences), node)
	}
	for _, c := range config.Status.Conditions {
		send(configCondition, 1, c.Type, string(c.Status), c.Reason)
	}
	counts := guardedapp.Count(o.guardedApps.Items, config.Status.Unguarded)
	send(workloads, float64(counts.Guarded), "Guarded")
	send(workloads, float64(counts.Observed), "Observed")
	send(workloads, float64(counts.Unguarded), "Unguarded")
	send(workloadsWouldFailOver, float64(counts.WouldFailOver))
	send(workloadsDown, float64(counts.Down))
	send(lastObserved, timestamp(config.Status.LastObserved))
	send(policiesProven, timestamp(config.Status.PoliciesProvenAt))
}

func (o *objects) apps(send sender) {
	for i := range o.guardedApps.Items {
		app := &o.guardedApps.Items[i]
		sendConditions(send, app)
		sendHeldPods(send, app)
		if f := app.Status.IfHostDies; f != nil {
			onlyIfHung := "" // Prometheus drops an empty label
			if f.OnlyIfHung {
				onlyIfHung = "true"
			}
			send(ifHostDies, 1, app.Namespace, app.Name, string(app.Spec.Mode), string(f.Outcome), f.Reason, onlyIfHung)
		}
		if f := app.Status.IfHostGoesDark; f != nil {
			send(ifHostGoesDark, 1, app.Namespace, app.Name, string(app.Spec.Mode), string(f.Outcome), f.Reason, f.Step)
		}
		if dryrun.HasRefusal(app) {
			send(dryRunsRefused, 1, app.Namespace, app.Name, string(app.Spec.Mode))
		}
		stuck := 0
		for _, f := range app.Status.Findings {
			if f.Reason == v1alpha1.ReasonPodCannotEnd {
				stuck++
			}
		}
		if stuck > 0 {
			send(podsCannotEnd, float64(stuck), app.Namespace, app.Name, app.Status.Host)
		}
	}
}

// sendConditions also reports an app whose status cannot be written, because absence would look like health.
func sendConditions(send sender, app *v1alpha1.GuardedStatefulApp) {
	conditions := app.Status.Conditions
	if len(conditions) == 0 {
		conditions = []metav1.Condition{{Type: v1alpha1.ConditionProtected, Status: metav1.ConditionUnknown, Reason: v1alpha1.ReasonPending}}
	}
	for _, c := range conditions {
		node := ""
		if c.Type == v1alpha1.ConditionApplicationHealthy {
			node = nodeOfUnhealthy(app)
		}
		send(appCondition, 1, app.Namespace, app.Name, string(app.Spec.Mode), c.Type, string(c.Status), c.Reason, node)
	}
}

// nodeOfUnhealthy is empty if each pod that has a node passes its probes.
func nodeOfUnhealthy(app *v1alpha1.GuardedStatefulApp) string {
	for _, m := range app.Status.Members {
		if m.Healthy != evidence.ServingYes.String() && m.Host != "" {
			return m.Host
		}
	}
	return ""
}

func sendHeldPods(send sender, app *v1alpha1.GuardedStatefulApp) {
	type counts struct{ held, down, withheld float64 }
	byNode := map[string]counts{}
	for _, m := range app.Status.Members {
		if m.Held == "" {
			continue
		}
		n := byNode[m.Host]
		n.held++
		n.down += boolValue(m.Healthy == evidence.ServingNo.String())
		n.withheld += boolValue(m.Traffic == v1alpha1.TrafficWithheld)
		byNode[m.Host] = n
	}
	if len(byNode) == 0 {
		byNode[""] = counts{}
	}
	for node, n := range byNode {
		send(heldPods, n.held, app.Namespace, app.Name, node)
		send(heldPodsDown, n.down, app.Namespace, app.Name, node)
		if n.withheld > 0 {
			send(heldPodsWithoutTraffic, n.withheld, app.Namespace, app.Name, node)
		}
	}
}

func (o *objects) hosts(send sender, unreachable UnreachableHosts) {
	// Agents observe hosts that the manager cannot reach.
	agents := len(o.configs.Items) > 0 && defences.AgentsAnswer(&o.configs.Items[0])
	sent := map[string]bool{}
	for i := range o.profiles.Items {
		profile := &o.profiles.Items[i]
		send(drillFailed, boolValue(profile.Status.DrillFailedAt != nil), profile.Name)
		broken := map[string]int{}
		for _, h := range defences.BrokenMethods(&profile.Status) {
			broken[h.Method]++
		}
		for method, nodes := range broken {
			send(fenceMethodBroken, float64(nodes), profile.Name, method)
		}
		for _, h := range profile.Status.Readiness {
			send(fenceDeviceReady, boolValue(h.Ready == "True"), profile.Name, h.NodeName)
			if sent[h.NodeName] { // two profiles may select a host
				continue
			}
			sent[h.NodeName] = true
			if silent, known := unreachable([]string{h.NodeName}); known > 0 {
				send(hostObservable, boolValue(agents || len(silent) == 0), h.NodeName)
			}
		}
	}
}

func (o *objects) incidents(send sender, now time.Time) {
	open, vacated := map[v1alpha1.IncidentStep]int{}, 0
	for _, h := range o.hostIncidents {
		blocked := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked)
		if blocked != nil && blocked.Status == metav1.ConditionTrue && (h.InForce() || report.ClosedUnrecovered(&h.Status)) {
			send(incidentBlocked, 1, h.Name, h.Spec.NodeName, blocked.Reason)
		}
		if !h.InForce() {
			continue
		}
		if journal.Vacated(&h.Status, now) {
			vacated++
		}
		step := h.Status.Step
		if step == "" { // no status yet
			step = v1alpha1.StepSuspected
		}
		open[step]++
		if h.Status.Verdict != "" {
			send(hostVerdict, 1, h.Spec.NodeName, h.Status.Verdict, h.Name)
		}
		if meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionProofRefuted) {
			send(proofRefuted, 1, h.Name, h.Spec.NodeName)
		}
	}
	send(vacatedNodes, float64(vacated))
	for _, step := range openSteps {
		send(openIncidents, float64(open[step]), string(step))
	}
}

// timestamp returns 0 for a missing time.
func timestamp(t *metav1.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return seconds(t.Time)
}
