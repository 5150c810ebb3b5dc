// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestAppSaysWhyPodDoesNotStart(t *testing.T) {
	reported := func(replicas int32, owner types.UID) func(*apptest.Cluster) {
		return func(c *apptest.Cluster) {
			c.StatefulSet().Spec.Replicas = &replicas
			for i, message := range []string{"an earlier cause", "exceeded quota"} {
				c.More = append(c.More, &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("event-", i)},
					Reason: "FailedCreate", Message: message, LastTimestamp: metav1.Unix(int64(i+1), 0),
					InvolvedObject: corev1.ObjectReference{Kind: "StatefulSet", Name: string(owner), UID: owner}})
			}
		}
	}
	waits := func(reason string) func(*apptest.Cluster) {
		return func(c *apptest.Cluster) {
			state := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason}}
			c.Pod.Status = corev1.PodStatus{Phase: corev1.PodPending, InitContainerStatuses: []corev1.ContainerStatus{{Name: "init", State: state}}}
		}
	}
	failsToAttach := func(node string) func(*apptest.Cluster) {
		return func(c *apptest.Cluster) {
			waits("ContainerCreating")(c)
			c.Pod.Spec.NodeName = "node-1"
			c.More = append(c.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "csi-1"},
				Spec:   storagev1.VolumeAttachmentSpec{NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &c.Volume.Name}},
				Status: storagev1.VolumeAttachmentStatus{AttachError: &storagev1.VolumeError{Message: "no replica is running"}}})
		}
	}
	for name, test := range map[string]struct {
		change func(*apptest.Cluster)
		want   string
	}{
		"the latest refusal of a missing pod is quoted": {reported(2, "db"), "StatefulSet shop/db reports FailedCreate: exceeded quota"},
		"an Event does not count once the pod exists":   {reported(1, "db"), ""},
		"the Event of another workload does not count":  {reported(2, "web"), ""},
		"an init container lacks its image":             {waits("ErrImageNeverPull"), "ErrImageNeverPull"},
		"the driver cannot attach the volume":           {failsToAttach("node-1"), "cannot be attached to node node-1: no replica is running"},
		"an error on another node does not count":       {failsToAttach("node-2"), ""},
		"a usual start is no failure":                   {waits("PodInitializing"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := apptest.NewCluster()
			test.change(c)
			if out := c.Reconcile(t); test.want == "" {
				out.ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionUnknown, v1alpha1.ReasonNotProbed)
			} else {
				out.ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionFalse, v1alpha1.ReasonPodNotStarted, test.want)
			}
		})
	}
}

func TestPodAtTheGateDoesNotBlameItsProbes(t *testing.T) {
	s := apptest.NewCluster()
	s.StartPod()
	s.AddWaitingCopy()
	s.MorePods[0].Status.Conditions[0].Reason = v1alpha1.ReasonPending
	s.MorePods[0].Status.Conditions[0].Message = "for pod db-0"
	s.Reconcile(t).ExpectCondition(v1alpha1.ConditionApplicationHealthy, metav1.ConditionUnknown, v1alpha1.ReasonPodWaits, "pod shop/db-1 waits", "for pod db-0")
}
