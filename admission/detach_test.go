// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const newAttachmentPolicy = "holdfast-new-volumeattachments/"

// keptAttachment returns an attachment with Holdfast's finalizer alone.
func keptAttachment(annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		a := volumeAttachment(volume, annotations)(name)
		a.SetFinalizers([]string{v1alpha1.FinalizerDetach})
		return a
	}
}

// TestNoAttachmentToFencedHost follows an incident from an Off command, through the detaching of its volumes, to its end.
func TestNoAttachmentToFencedHost(t *testing.T) {
	ctx := withPolicies(t)
	us, kubernetes := holdfast.client(t), attachDetachController.client(t)
	var err error
	refusedOn := func(host string) bool {
		a := volumeAttachment(nil, nil)("to-" + host).(*storagev1.VolumeAttachment)
		a.Spec.NodeName = host
		err = kubernetes.Create(ctx, a, client.DryRunAll)
		return err != nil
	}
	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "detached-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "detached", NodeUID: "uid", BootID: "boot", Episode: 1}}
	must(t, us.Create(ctx, h))
	journal := func(step v1alpha1.IncidentStep, detach bool, state v1alpha1.AttemptState) {
		h.Status.Step, h.Status.Attempts = step, []v1alpha1.Attempt{{ID: "off-1", Method: "m", Level: 1, State: state, Detach: detach, IntendedAt: metav1.Now()}}
		must(t, us.Status().Update(ctx, h))
	}
	for what, allows := range map[string]func(){
		"a command by a device":        func() { journal(v1alpha1.StepFencing, false, v1alpha1.AttemptAccepted) },
		"a command that was withdrawn": func() { journal(v1alpha1.StepFencing, true, v1alpha1.AttemptFailed) },
	} {
		journal(v1alpha1.StepFencing, true, v1alpha1.AttemptIntended)
		eventually(t, "refusal of an attachment", func() bool { return refusedOn("detached") })
		checkRefusal(t, err, newAttachmentPolicy+"AttachToFencedHost", []string{"host detached", "kubectl get hi detached-1"})
		if refusedOn("other") {
			t.Errorf("an attachment to another host is refused: %v", err)
		}
		allows()
		eventually(t, "an attachment after "+what, func() bool { return !refusedOn("detached") })
	}
	journal(v1alpha1.StepResolved, true, v1alpha1.AttemptSettled)
	eventually(t, "refusal until the host is back", func() bool { return refusedOn("detached") })
	journal(v1alpha1.StepClosed, true, v1alpha1.AttemptSettled)
	eventually(t, "an attachment after the incident", func() bool { return !refusedOn("detached") })
	must(t, us.Delete(ctx, h))
}

const secondAttachmentPolicy = "holdfast-second-volumeattachments/"

func TestNoSecondAttachmentOfMountedVolume(t *testing.T) {
	ctx := withPolicies(t)
	us, kubernetes := holdfast.client(t), attachDetachController.client(t)
	attachment := func(pv, host string) *storagev1.VolumeAttachment {
		a := volumeAttachment(nil, nil)(pv + "-to-" + host).(*storagev1.VolumeAttachment)
		a.Spec.NodeName = host
		a.Spec.Source.PersistentVolumeName = &pv
		return a
	}
	attachElsewhere := func(pv string) error { return kubernetes.Create(ctx, attachment(pv, "new"), client.DryRunAll) }
	first := attachment("mounted", "old")
	must(t, us.Create(ctx, first))
	for what, end := range map[string]func(){
		"the end of the hold, also by an earlier version": func() { delete(first.Labels, v1alpha1.LabelHold) },
		"a hold as that of a share":                       func() { delete(first.Labels, v1alpha1.LabelExclusive) },
		"an override":                                     func() { first.Annotations = map[string]string{v1alpha1.AnnotationOverride: "unplugged"} },
	} {
		first.Annotations = nil
		first.Labels = map[string]string{v1alpha1.LabelHold: "old-1", v1alpha1.LabelExclusive: "true"}
		must(t, us.Update(ctx, first))
		eventually(t, "refusal of a second attachment", func() bool { return attachElsewhere("mounted") != nil })
		checkRefusal(t, attachElsewhere("mounted"), secondAttachmentPolicy+"VolumeStillMounted", []string{"volume mounted", "node old"})
		must(t, attachElsewhere("another"))
		end()
		must(t, us.Update(ctx, first))
		eventually(t, "a second attachment after "+what, func() bool { return attachElsewhere("mounted") == nil })
	}
	must(t, us.Delete(ctx, first))
}
