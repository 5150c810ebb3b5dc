// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// attachToFencedHost: A VolumeAttachment for any volume, guarded or not, cannot be created for a node that was fenced
// by detaching its volumes, or by Ceph's blocklist. The node's old processes may still run.
//
// Remedy: Reboot the node. The refusal ends with the node's incident. See docs/guides/without-device.md#detaching-as-a-fence.
var attachToFencedHost = rule{
	name:       "AttachToFencedHost",
	operations: on(create),
	allow: "params.spec.nodeName != object.spec.nodeName || !has(params.status) || !has(params.status.attempts) || params.status.step in " +
		quoteAll([]string{string(v1alpha1.StepClosed), string(v1alpha1.StepRetired)}) +
		" || !params.status.attempts.exists(a, has(a.detach) && a.detach && a.state != " + quote(string(v1alpha1.AttemptFailed)) + ")",
	message: "'attaching a volume to host ' + object.spec.nodeName + ' is refused: Holdfast has fenced it by taking its volumes away, and its old " +
		"processes may still run. Reboot the host: kubectl get hi ' + params.metadata.name",
}

// newAttachments returns the policy for new VolumeAttachments. It reads the incidents. It fails open, or no volume in the
// cluster could be attached without Holdfast's CRDs. Until a pod is released, Holdfast's finalizer keeps its volume from being
// attached again, with or without this policy.
func newAttachments() policy {
	allow := admissionv1.AllowAction
	return policy{
		name:      "holdfast-new-volumeattachments",
		match:     match{"storage.k8s.io", "v1", []string{"volumeattachments"}, on(create), ""},
		variables: []variable{{"stamp", "''"}},
		rules:     []rule{attachToFencedHost},
		paramKind: &admissionv1.ParamKind{APIVersion: v1alpha1.GroupVersion.String(), Kind: "HostIncident"},
		params:    &admissionv1.ParamRef{ParameterNotFoundAction: &allow, Selector: &metav1.LabelSelector{}},
	}
}
