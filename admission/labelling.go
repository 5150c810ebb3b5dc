// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"

	admissionv1 "k8s.io/api/admissionregistration/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// labellingName is the name of the MutatingAdmissionPolicy and of its binding.
const labellingName = "holdfast-label-pods"

// claimVariables returns the variables about the claims of a new pod:
//
//   - claims: their names
//   - matching: the [matchingEntries] for them
//   - expected: the app of the first entry, which is the value of the pod's label
//   - called: the pod's name, empty if it is still to be generated
//   - mustWait: whether the pod must wait at the gate
//
// [AppOf] and [MustWait] compute the same in Go.
func claimVariables() []variable {
	return append(guardVariables("object"), []variable{
		{"called", "has(object.metadata.name) ? object.metadata.name : ''"},
		{"mustWait", "variables.matching.exists(g, variables.claims.exists(c, " + covers + " && !" + isExpectedPod + "))"},
		{"onNode", "has(object.spec.nodeName) && object.spec.nodeName != ''"},
		{"gates", gatesOf("object")},
		{"gated", quote(v1alpha1.GateNewcomer) + " in variables.gates"},
	}...)
}

// guardVariables returns the variables claims, matching and expected for the pod root.
func guardVariables(root string) []variable {
	return []variable{
		{"claims", fmt.Sprintf("has(%[1]s.spec.volumes) ? %[1]s.spec.volumes.filter(v, has(v.persistentVolumeClaim)).map(v, v.persistentVolumeClaim.claimName) : []", root)},
		{"matching", "variables.claims.size() == 0 ? [] : " + matchingEntries("variables.claims")},
		{"expected", "variables.matching.size() == 0 ? '' : variables.matching[0][0]"},
	}
}

// covers is true if the entry g, as [app, claim, expected pod], covers the claim c.
const covers = "(c == g[1] || (g[1].endsWith('*') && c.startsWith(g[1].substring(0, g[1].size() - 1))" +
	" && c.substring(g[1].size() - 1).matches('^[0-9]+$')))"

// isExpectedPod is true if the new pod is the expected one of the entry g for the claim c.
const isExpectedPod = "(g[2].endsWith('*')" +
	" ? c != g[1] && variables.called == g[2].substring(0, g[2].size() - 1) + c.substring(g[1].size() - 1)" +
	" : variables.called != '' && variables.called == g[2])"

// matchingEntries returns an expression for the entries of the namespace's annotation that cover any of the claims, as
// [app, claim, expected pod].
func matchingEntries(claims string) string {
	return candidateEntries(claims) + ".map(e, e.trim()).filter(e, e.contains('='))" +
		".map(e, [e.substring(0, e.indexOf('=')).trim(), e.substring(e.indexOf('=') + 1)])" +
		".map(e, [e[0]] + (e[1].contains('@') ? [e[1].substring(0, e[1].indexOf('@')), e[1].substring(e[1].indexOf('@') + 1)] : [e[1], '']))" +
		".filter(g, " + claims + ".exists(c, " + covers + "))"
}

// candidateEntries returns an expression for some entries of the namespace's annotation, in their order, and among them all that
// cover one of the claims. One search costs the API server far less than a loop in CEL. But CEL charges for a search by the sizes
// of text and pattern, so one that could exceed its budget is not made.
func candidateEntries(claims string) string {
	list := "string(" + valueOf("namespaceObject", "annotations", v1alpha1.AnnotationClaims) + ")"
	pattern := "('[^,]*=(?:' + " + claims + ".map(c, string(c) + '|' + string(c).find('^.*[^0-9]') + '[0-9]*[*]').join('|') + ')[^,]*')"
	searchable := fmt.Sprintf("%[1]s.size() <= 16 && %[1]s.all(c, c.matches('^[-.a-z0-9]+$')) && %s.size() * %s.size() < 10000000", claims, list, pattern)
	return fmt.Sprintf("(%s ? %[2]s.findAll(%s) : %[2]s.split(','))", searchable, list, pattern)
}

// labelling returns the MutatingAdmissionPolicy that gives a new pod the label and the gate that follow from its claims,
// in place of the keys that it came with. It works while no Holdfast process runs, and may run twice on one pod. The
// repairs of new pods are part of it, so that no pod loses its Node without getting the gate.
func labelling(id Identity) *admissionv1.MutatingAdmissionPolicy {
	spec := admissionv1.MutatingAdmissionPolicySpec{
		MatchConstraints: match{"", "v1", []string{"pods"}, on(create), ""}.object(),
		// Match conditions cannot read the namespace, so the variables do.
		MatchConditions: []admissionv1.MatchCondition{{
			Name:       "pod-has-a-claim-or-keys",
			Expression: "has(object.spec.volumes) && object.spec.volumes.exists(v, has(v.persistentVolumeClaim)) || " + hasKeys + " || " + gatesOf("object") + ".size() > 0",
		}},
		Mutations: []admissionv1.Mutation{
			dropPodKeys(),
			nodeAsAffinity(id),
			jsonPatch(labelPatch(), gateListPatch(), gatePatch(), leastGrace(id)),
		},
	}
	for _, v := range append(claimVariables(), keepsKeys(id)) {
		spec.Variables = append(spec.Variables, admissionv1.Variable{Name: v.name, Expression: v.expression})
	}
	return mutating(labellingName, spec)
}

// labelPatch adds the app's label.
func labelPatch() string {
	return addLabel(v1alpha1.LabelApp, "variables.expected") + ".filter(p, variables.expected != '')"
}

// addLabel returns a list with the patch that sets a label to the value of an expression.
func addLabel(key, value string) string {
	return fmt.Sprintf("[has(object.metadata.labels)"+
		" ? JSONPatch{op: 'add', path: '/metadata/labels/' + jsonpatch.escapeKey(%[1]s), value: %[2]s}"+
		" : JSONPatch{op: 'add', path: '/metadata/labels', value: {%[1]s: %[2]s}}]", quote(key), value)
}

// needsGate is true if the pod must wait and has no gate yet.
const needsGate = "variables.mustWait && !variables.gated && !variables.onNode"

// gateListPatch creates the empty list that gatePatch adds to. Creating the list with its element in one patch crashes
// the request's handler in Kubernetes 1.36.
func gateListPatch() string {
	return addIf(needsGate+" && !has(object.spec.schedulingGates)", "/spec/schedulingGates", "[]")
}

// gatePatch adds the gate.
func gatePatch() string {
	return addIf(needsGate, "/spec/schedulingGates/-", "{'name': "+quote(v1alpha1.GateNewcomer)+"}")
}
