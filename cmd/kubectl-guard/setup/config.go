// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

func (p *planner) readConfig() {
	if p.storedConfig = p.get(v1alpha1.GroupVersion.String(), "GuardConfig", "", v1alpha1.GuardConfigName); p.storedConfig != nil {
		unstructured.RemoveNestedField(p.storedConfig.Object, "spec", "witness", "awaitKubeletLease") // it has no effect
		p.config = typed[v1alpha1.GuardConfig](p, p.storedConfig)
		p.lacksAgentsRights = p.get("v1", "ServiceAccount", wire.Namespace, "holdfast-witness") == nil
		return
	}
	p.config.Spec.FenceBudget.Count = defaultFenceBudget
	if !slices.Contains(p.Unread, "GuardConfig") {
		p.Before = append(p.Before, Step{"Install Holdfast, as " + manual("install.md") + " describes, and wait for its manager.",
			[]string{"kubectl wait --for=create guardconfig/cluster --timeout=5m"}})
	}
}

func (p *planner) planBudget() {
	if p.config.Spec.FenceBudget.Count > 0 {
		return
	}
	p.obstacle("The fence budget of the GuardConfig is 0, so Holdfast powers no node off, and the pods of a node that hangs stay held.")
	if p.config.Annotations[admission.AnnotationRecreated] != "" {
		p.found("The GuardConfig was deleted and created again. If you have a copy of its earlier settings, apply that first.")
	}
	p.Before = append(p.Before, Step{"Set the fence budget, which is how many running nodes Holdfast may power off in its window of time. " +
		"Then run this command again, because this file has the budget of 0.",
		[]string{fmt.Sprintf(`kubectl patch guardconfig cluster --type merge -p '{"spec":{"fenceBudget":{"count":%d}}}'`, defaultFenceBudget)}})
}

// agentsDecided reports whether spec.witness.enabled may be somebody's choice. It is not while the GuardConfig is as the manager has
// created it, or a file without that field.
func (p *planner) agentsDecided() bool {
	c := &p.config
	if c.Annotations[annotationNamespaces] != "" || c.Annotations[admission.AnnotationRecreated] != "" || c.Generation > 1 {
		return true
	}
	return slices.ContainsFunc(c.ManagedFields, func(m metav1.ManagedFieldsEntry) bool {
		byHoldfast := strings.HasSuffix(m.Manager, "manager") && m.Operation == metav1.ManagedFieldsOperationUpdate
		return !byHoldfast && m.FieldsV1 != nil && strings.Contains(asJSON(m.FieldsV1), `"f:enabled"`)
	})
}

// planAgents enables the witness agents, unless somebody has decided otherwise or the cluster does not admit them.
func (p *planner) planAgents() {
	w := &p.config.Spec.Witness
	was, decided := w.Enabled, p.agentsDecided()
	switch {
	case p.WitnessAgents != nil && !*p.WitnessAgents:
		w.Enabled = false
	case p.runs(autopilot):
	case p.lacksAgentsRights:
		p.Shorten = append(p.Shorten, "Witness agents would notice a lost node sooner, but Holdfast was installed without their rights: see "+manual("guides/witness-agents.md")+".")
	case p.WitnessAgents != nil || len(p.Proofs) > 0 || !decided:
		if w.Enabled = true; p.runs(talos) && (!was || !decided) {
			w.AnnounceShutdowns = new(false) // it needs systemd
		}
	case !w.Enabled:
		p.Shorten = append(p.Shorten, "Witness agents would notice a lost node sooner. The GuardConfig has them off, and --witness-agents turns them on.")
	}
	if p.agents = w.Enabled && !p.lacksAgentsRights; !p.agents {
		return
	}
	if p.runs(openShift) {
		p.want("Witness agents need the SCC privileged.", newBinding(sccBinding, wire.Namespace,
			fields{"kind": "ClusterRole", "name": "system:openshift:scc:privileged"}, account(wire.Namespace, "holdfast-witness")))
	}
	if !was && len(p.Proofs) > 0 {
		p.found("This file turns on the witness agents, which run as root on every node. --proof needs them.")
	} else if !was {
		p.found("This file turns on the witness agents, which run as root on every node. --witness-agents=false declines them.")
	}
	p.planWatchdog(was)
	if !was || meta.IsStatusConditionFalse(p.config.Status.Conditions, v1alpha1.ConditionWitnessesReady) {
		p.step("Wait for the witness agents. Firewalls must allow their two ports: "+manual("guides/witness-agents.md#ports")+".",
			"kubectl wait guardconfig/cluster --for=condition=WitnessesReady --timeout=5m")
	}
}

// planRule gives a new installation the rule that observes every namespace.
func (p *planner) planRule() {
	if len(p.config.Spec.Guard) > 0 || p.agentsDecided() || slices.Contains(p.Unread, "GuardConfig") {
		return
	}
	if apps, _ := p.list(v1alpha1.GroupVersion.String(), "GuardedStatefulApp", client.Limit(1)); len(apps) > 0 || slices.Contains(p.Unread, "GuardedStatefulApp") {
		return
	}
	p.config.Spec.Guard = []v1alpha1.GuardRule{{Template: v1alpha1.AppTemplate{Mode: v1alpha1.ModeObserve}}}
	p.found("This file has a rule that observes the stateful workloads of all namespaces. It changes nothing until you set its mode to Enforce.")
}

// fitRetention shortens the history of a new, large cluster, where each outage of the control plane leaves an incident for every node.
func (p *planner) fitRetention(config *unstructured.Unstructured) {
	const day = 24 * 60 * 60
	keep := v1alpha1.IncidentRetention{PerNode: 10, MaxAgeSeconds: 30 * day}
	chosen := !slices.Contains([]v1alpha1.IncidentRetention{{}, keep}, p.config.Spec.IncidentRetention)
	if len(p.nodes)*int(keep.PerNode) <= journal.LongHistory || chosen || p.agentsDecided() {
		return
	}
	if history, _ := p.list(v1alpha1.GroupVersion.String(), "HostIncident", client.Limit(1)); len(history) > 0 || slices.Contains(p.Unread, "HostIncident") {
		return
	}
	days, perNode := 30, journal.LongHistory/len(p.nodes)
	if perNode == 0 {
		days, perNode = 1, 1
	}
	set(config, fields{"perNode": perNode, "maxAgeSeconds": days * day}, "spec", "incidentRetention")
	p.found("This file lowers incidentRetention, because the closed incidents of %d nodes could slow down a failover.", len(p.nodes))
}

// writeConfig adds the GuardConfig as the first object. It has all stored settings, because applying a file removes those that only an
// earlier file had.
func (p *planner) writeConfig() {
	o := newObject(v1alpha1.GroupVersion.String(), "GuardConfig", "", v1alpha1.GuardConfigName, fields{})
	if p.storedConfig != nil {
		o = p.asWritten(p.storedConfig)
	}
	w := p.config.Spec.Witness
	if was, _, _ := unstructured.NestedBool(o.Object, "spec", "witness", "enabled"); was != w.Enabled || p.storedConfig == nil {
		set(o, w.Enabled, "spec", "witness", "enabled")
	}
	if w.AnnounceShutdowns != nil {
		set(o, w.AnnounceShutdowns, "spec", "witness", "announceShutdowns")
	}
	if _, has, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "witness", "watchdog"); !has && w.Watchdog != nil {
		set(o, w.Watchdog, "spec", "witness", "watchdog")
	}
	if _, has, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "guard"); !has && len(p.config.Spec.Guard) > 0 {
		set(o, p.config.Spec.Guard, "spec", "guard")
	}
	p.fitRetention(o)
	set(o, p.namespaces(), "metadata", "annotations", annotationNamespaces)
	others := p.Objects
	p.Objects = nil
	p.put("These are Holdfast's settings. Witness agents notice a lost node sooner, and tell a reboot from a failure.", p.storedConfig, o)
	p.Objects = append(p.Objects, others...)
}
