// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package envtest_test

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
)

// TestEtcdTakesTheLargestProfile fills the room that the manager allows a status. The managedFields of so many entries do not fit
// beside it, and the API server has to drop them.
func TestEtcdTakesTheLargestProfile(t *testing.T) {
	device := &v1alpha1.DeviceMethod{Driver: "ec2", Options: map[string]string{"region": strings.Repeat("x", 900<<10)}}
	p := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "largest"}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"size": "largest"}},
		Levels:       []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "ec2", Device: device}}}}}}
	if err := cluster.Client.Create(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	for room := fenceprofile.RoomForReadiness(p); room > 0; {
		h := v1alpha1.HostReadiness{NodeName: fmt.Sprintf("worker-%04d.dc1.example.com", len(p.Status.Readiness)), Ready: "True", Reason: v1alpha1.ReasonDeviceReady, Method: "ec2"}
		p.Status.Readiness, room = append(p.Status.Readiness, h), room-admission.JSONSize(h)-len(",")
	}
	if err := cluster.Client.Status().Update(t.Context(), p); err != nil {
		t.Errorf("a status with %d entries: %v", len(p.Status.Readiness), err)
	}
	if err := cluster.Client.Patch(t.Context(), p, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"checkEverySeconds":120}}`))); err != nil {
		t.Errorf("an edit of the spec: %v", err)
	}
	if err := cluster.Client.Delete(t.Context(), p); err != nil {
		t.Error(err)
	}
}
