// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
)

// The required node affinity of a pod, as a field and as the path of a patch.
const (
	requiredField = "object.spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"
	requiredPath  = "/spec/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution"
)

// nodeAsAffinity repairs a new pod that must wait and names its Node, so that it can have the gate. The name moves into the
// required node affinity, as in the pods of a DaemonSet. A mirror pod is left alone: it runs whatever its object says.
func nodeAsAffinity(id Identity) admissionv1.Mutation {
	const (
		hasAffinity     = "has(object.spec.affinity)"
		hasNodeAffinity = hasAffinity + " && has(object.spec.affinity.nodeAffinity)"
		lacksRequired   = "!(" + hasNodeAffinity + " && has(" + requiredField + "))"
		terms           = "(" + lacksRequired + " ? [{}] : " + requiredField + ".?nodeSelectorTerms.orValue([]))"
	)
	// Terms are alternatives, so each of them gets the requirement.
	addToTerms := func(condition, path, value string) string {
		return fmt.Sprintf("%s.transformList(i, term, %s, JSONPatch{op: 'add', path: '%s/nodeSelectorTerms/' + string(i) + '%s', value: %s})",
			terms, condition, requiredPath, path, value)
	}
	// No value is nested, for the reason given at [gateListPatch].
	patches := []string{
		addIf("!"+hasAffinity, "/spec/affinity", "{}"),
		addIf("!("+hasNodeAffinity+")", "/spec/affinity/nodeAffinity", "{}"),
		addIf(lacksRequired, requiredPath, "{}"),
		addIf(lacksRequired, requiredPath+"/nodeSelectorTerms", "[]"),
		addIf(lacksRequired, requiredPath+"/nodeSelectorTerms/-", "{}"),
		addToTerms("!has(term.matchFields)", "/matchFields", "[]"),
		addToTerms("true", "/matchFields/0", "{'key': 'metadata.name', 'operator': 'In'}"),
		addToTerms("true", "/matchFields/0/values", "[]"),
		addToTerms("true", "/matchFields/0/values/-", "object.spec.nodeName"),
		"[JSONPatch{op: 'remove', path: '/spec/nodeName'}]",
	}
	mirror := quote(corev1.MirrorPodAnnotationKey) + " in " + mapOf("object", "annotations")
	needed := "variables.onNode && variables.mustWait && !(" + mirror + ") && " + repairable(id)
	return jsonPatch(needed + " ? " + strings.Join(patches, " + ") + " : []")
}
