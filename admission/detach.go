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
	allow: "!has(params.status) || !has(params.status.attempts) || params.status.step in " +
		quoteAll([]string{string(v1alpha1.StepClosed), string(v1alpha1.StepRetired)}) +
		" || !params.status.attempts.exists(a, has(a.detach) && a.detach && a.state != " + quote(string(v1alpha1.AttemptFailed)) + ")",
	message: "'attaching a volume to host ' + object.spec.nodeName + ' is refused: Holdfast has fenced it by taking its volumes away, and its old " +
		"processes may still run. Reboot the host: kubectl get hi ' + params.metadata.name",
}

// newAttachments returns the policy for new VolumeAttachments. It reads the incidents. It fails open, or no volume in the
// cluster could be attached without Holdfast's CRDs. Until a pod is released, Holdfast's finalizer keeps its volume from being
// attached again, with or without this policy.
func newAttachments() policy {
	return policy{
		name:           "holdfast-new-volumeattachments",
		match:          match{"storage.k8s.io", "v1", []string{"volumeattachments"}, on(create), ""},
		matchCondition: "params.spec.nodeName == object.spec.nodeName",
		variables:      []variable{{"stamp", "''"}},
		rules:          []rule{attachToFencedHost},
	}.readingIncidents()
}

// volumeStillMounted: A volume for one node cannot be attached to another while its VolumeAttachment is held. Its pod has
// ended, but the first node has not reported it as unmounted, and its kernel may still write.
//
// Remedy: Reboot that node, or wait until Holdfast has proven it off. See docs/concepts/hold.md#a-volume-that-stays-mounted.
//
// Implementation: Refusing the deletion is not enough. After a detach that has failed, the attach/detach controller calls the
// attachment uncertain, and overlooks it when it checks for a second one. Only those with the verb can set the override.
var volumeStillMounted = rule{
	name:       "VolumeStillMounted",
	operations: on(create),
	allow: "!has(object.spec.source.persistentVolumeName) || !has(params.spec.source.persistentVolumeName)" +
		" || object.spec.source.persistentVolumeName != params.spec.source.persistentVolumeName" +
		" || object.spec.nodeName == params.spec.nodeName || " + valueOf("params", "annotations", v1alpha1.AnnotationOverride) + ".trim() != ''",
	message: "'attaching volume ' + object.spec.source.persistentVolumeName + ' to node ' + object.spec.nodeName + ' is refused: it may still be " +
		"mounted on node ' + params.spec.nodeName + '. It moves once that node has unmounted it, has rebooted, or is proven off: kubectl guard status'",
}

// secondAttachments returns the policy for new attachments of held volumes. It reads the held attachments, and refuses the
// request if it cannot: the attach/detach controller tries again.
func secondAttachments() policy {
	held := &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: v1alpha1.LabelHold, Operator: metav1.LabelSelectorOpExists}, // an earlier version removes only this label
		{Key: v1alpha1.LabelExclusive, Operator: metav1.LabelSelectorOpExists},
	}}
	return policy{
		name:        "holdfast-second-volumeattachments",
		match:       match{"storage.k8s.io", "v1", []string{"volumeattachments"}, on(create), ""},
		variables:   []variable{{"stamp", "''"}},
		rules:       []rule{volumeStillMounted},
		paramKind:   &admissionv1.ParamKind{APIVersion: "storage.k8s.io/v1", Kind: "VolumeAttachment"},
		params:      &admissionv1.ParamRef{ParameterNotFoundAction: new(admissionv1.AllowAction), Selector: held},
		failsClosed: true,
	}
}
