// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	// leaderlessGrace is how long after the last renewal of the managers' lease endpoints are kept. It is longer than a
	// short outage of the managers. It also bounds how long a dead host keeps its endpoints if every manager died at
	// the same time.
	leaderlessGrace = 5 * time.Minute
	// newLeaderGrace is how long endpoints are kept after a new leader took over. Until then, a kubelet that is back
	// has renewed its host's lease and reported its pods: it does each every 10 s.
	newLeaderGrace = 15 * time.Second
)

// hostSilence: While no manager is the leader, the node controller cannot take a guarded pod out of its Services. The
// node might have stopped reporting only because the API server was unreachable, and no manager can check whether the
// application still serves.
//
// Remedy: The refusal ends 15 s after a manager becomes the leader, or five minutes after the last leader stopped. The
// node controller retries by itself. See docs/adr/0012-silence-while-nobody-leads.md.
var hostSilence = rule{
	name:       "HostSilence",
	operations: on(update),
	allow:      "!(" + requestedBy(nodeController) + ") || variables.written == '' || !variables.unled",
	message: "'taking ' + variables.pod + ' out of its Services is refused: its host ' + variables.node + ' is silent to the API, and no manager of Holdfast leads " +
		"that could see whether the application serves. It ends once a manager leads, or " + leaderlessGrace.String() + " after one last did'",
}

// stillServing: The node controller cannot take a held pod out of its Services while the leading manager sees it serve.
// Holdfast would put the pod back, and its clients would notice the gap.
//
// Remedy: None is needed. Holdfast itself takes the pod out of its Services when it stops answering. The refusal ends
// with that, with the hold, or five minutes after the last leader stopped. See docs/concepts/hold.md.
var stillServing = rule{
	name:       "StillServing",
	operations: on(update),
	allow:      "!(" + requestedBy(nodeController) + ") || variables.written == '' || !variables.pinned",
	message: "'taking ' + variables.pod + ' out of its Services is refused: its host ' + variables.node + ' is silent to the API, but Holdfast sees that the " +
		"application serves. Holdfast takes it out when it stops answering'",
}

// silence returns the policy for the node controller's writes to pod status. It reads the lease of the managers.
func silence(id Identity, stamp string) policy {
	allow := admissionv1.AllowAction
	return policy{
		name:      "holdfast-silent-hosts",
		match:     match{"", "v1", []string{"pods/status"}, on(update), v1alpha1.LabelTraffic},
		variables: append(podVariables(id, stamp, "oldObject"), silenceVariables()...),
		rules:     []rule{hostSilence, stillServing},
		paramKind: &admissionv1.ParamKind{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"},
		params:    &admissionv1.ParamRef{Namespace: id.withDefaults().Namespace, Name: ManagersLease, ParameterNotFoundAction: &allow},
	}
}

// silenceVariables returns these variables:
//
//   - written: when the request sets the pod to not Ready, by the caller's clock; otherwise empty
//   - age, led: how long before that the managers' lease was last renewed, and acquired
//   - unled: true if no manager leads then, or only since newLeaderGrace
//   - pinned: true if the pod's pin names the holder of that lease, who has renewed it within leaderlessGrace
func silenceVariables() []variable {
	ready := func(root string) string {
		return fmt.Sprintf("has(%[1]s.status) && has(%[1]s.status.conditions) && %[1]s.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')", root)
	}
	since := func(field string) string {
		return fmt.Sprintf("variables.written != '' && has(params.spec) && has(params.spec.%[1]s) ? timestamp(variables.written) - timestamp(params.spec.%[1]s) : duration('%[2]s')",
			field, 2*leaderlessGrace)
	}
	pinnedBy := valueOf("oldObject", "annotations", v1alpha1.AnnotationPinnedBy)
	return []variable{
		{"written", "(" + ready("oldObject") + ") && !(" + ready("object") + ") && has(object.status.conditions)" +
			" && object.status.conditions.exists(c, c.type == 'Ready' && has(c.lastTransitionTime))" +
			" ? string(object.status.conditions.filter(c, c.type == 'Ready' && has(c.lastTransitionTime))[0].lastTransitionTime) : ''"},
		{"age", since("renewTime")},
		{"led", since("acquireTime")},
		{"unled", fmt.Sprintf("variables.age <= duration('%[1]s') && (variables.led > duration('-%[2]s') && variables.led < duration('%[2]s')"+
			" || variables.age > duration(string(has(params.spec.leaseDurationSeconds) ? params.spec.leaseDurationSeconds : 0) + 's'))", leaderlessGrace, newLeaderGrace)},
		{"pinned", fmt.Sprintf("variables.age <= duration('%[1]s') && variables.age >= duration('-%[1]s') && %[2]s != ''"+
			" && has(params.spec.holderIdentity) && params.spec.holderIdentity == %[2]s", leaderlessGrace, pinnedBy)},
	}
}
