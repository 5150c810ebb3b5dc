// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// heldMount returns the attachment of a volume that is left mounted on node-1, and the incident of that node.
func heldMount() (*storagev1.VolumeAttachment, *v1alpha1.HostIncident) {
	attachment := &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: "csi-1", Labels: map[string]string{v1alpha1.LabelHold: "true", v1alpha1.LabelExclusive: "true"}},
		Spec:       storagev1.VolumeAttachmentSpec{NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new("pv-1")}},
	}
	return attachment, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-ab-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"}}
}

func TestPodWaitsForHeldVolume(t *testing.T) {
	var attachment *storagev1.VolumeAttachment
	var incident *v1alpha1.HostIncident
	for name, end := range map[string]func(*testNamespace){
		"until the hold ends": func(s *testNamespace) { s.change(attachment, func() { delete(attachment.Labels, v1alpha1.LabelHold) }) },
		"unless it is a share": func(s *testNamespace) {
			s.change(attachment, func() { delete(attachment.Labels, v1alpha1.LabelExclusive) })
		},
		"until an override": func(s *testNamespace) {
			s.change(attachment, func() { attachment.Annotations = map[string]string{v1alpha1.AnnotationOverride: "it is off"} })
		},
		"until the incident ends":          func(s *testNamespace) { s.change(incident, func() { incident.Status.Step = v1alpha1.StepClosed }) },
		"unless the incident is elsewhere": func(s *testNamespace) { s.change(incident, func() { incident.Spec.NodeName = "node-2" }) },
	} {
		t.Run(name, func(t *testing.T) {
			attachment, incident = heldMount()
			s := newDeploymentNamespace(t, attachment, incident, withGate(database("db-5c-a", ofReplicaSet)))
			s.decide()
			s.expectWaiting("db-5c-a", "claim data: it may still be mounted on node node-1, which has the open incident node-1-ab-1")
			end(s)
			s.decide()
			s.expectAdmitted("db-5c-a", "")
		})
	}
}
