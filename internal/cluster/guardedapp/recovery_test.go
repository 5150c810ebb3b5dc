// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

func TestRecoveredMeansAsManyServeAsBefore(t *testing.T) {
	const pending, unready, failing, serving = "pending", "unready", "failing", "serving"
	lost := func(before int) evidence.Loss { return evidence.Loss{Pods: []string{"db-0"}, ServedBefore: before} }
	ended := func(before int) evidence.Loss { return evidence.Loss{EndedPods: true, ServedBefore: before} }
	for name, c := range map[string]struct {
		loss      evidence.Loss
		members   []string
		recovered bool
	}{
		"the successor serves":                         {lost(1), []string{serving}, true},
		"it answers, and is not Ready":                 {lost(1), []string{unready}, false},
		"it is Ready, and fails its probes":            {lost(1), []string{failing}, false},
		"the former primary is a standby now":          {lost(1), []string{unready, serving}, true},
		"the standby has taken over, and nothing else": {lost(1), []string{pending, serving}, false},
		"one of three stays unready":                   {lost(3), []string{unready, serving, serving}, false},
		"the app was scaled in":                        {lost(3), []string{serving, serving}, true},
		"nothing is known about before":                {lost(0), []string{unready, serving}, false},
		"the pod had ended, and its successor waits":   {ended(1), []string{pending}, false},
		"the primary had ended, and is a standby now":  {ended(1), []string{unready, serving}, true},
	} {
		app := guardedapp.App{GuardedStatefulApp: appOfKind(kindStatefulSet), Workload: &workloads.Workload{Kind: workloads.KindStatefulSet, Name: "db", Replicas: len(c.members)}}
		probes := map[string]evidence.Serving{}
		for i, state := range c.members {
			p := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("db-", i)}, Spec: corev1.PodSpec{NodeName: "b"}, Status: corev1.PodStatus{Phase: corev1.PodRunning}}
			probes[p.Name] = evidence.ServingYes
			switch state {
			case pending:
				p.Status.Phase = corev1.PodPending
			case failing:
				probes[p.Name] = evidence.ServingNo
				fallthrough
			case serving:
				p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			}
			app.Pods = append(app.Pods, p)
		}
		if got := app.ServesAgain(c.loss, func(p *corev1.Pod) evidence.Serving { return probes[p.Name] }); got != c.recovered {
			t.Errorf("%s: recovered is %t", name, got)
		}
	}
}
