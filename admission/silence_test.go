// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const silencePolicy = "holdfast-silent-hosts/"

// leadership is the age of the managers' lease when a pod's status is written: since its renewal, and since its
// acquisition. Ages are by the writer's clock.
type leadership struct{ renewed, acquired time.Duration }

// write stores the lease; nil deletes it.
func (l *leadership) write(ctx context.Context, t *testing.T, at time.Time) {
	t.Helper()
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: admission.DefaultNamespace, Name: admission.ManagersLease}}
	must(t, client.IgnoreNotFound(cluster.Client.Delete(ctx, lease)))
	if l == nil {
		return
	}
	holder, seconds := "manager-1", int32(6)
	lease.ResourceVersion = ""
	lease.Spec = coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: &seconds,
		RenewTime: &metav1.MicroTime{Time: at.Add(-l.renewed)}, AcquireTime: &metav1.MicroTime{Time: at.Add(-l.acquired)}}
	must(t, cluster.Client.Create(ctx, lease))
}

// awaitAnswer writes the lease, and repeats the node controller's request until the answer is as expected. Policies
// read the lease from a cache, which may be stale.
func (l *leadership) awaitAnswer(ctx context.Context, t *testing.T, s scenario, at time.Time, refused bool) error {
	t.Helper()
	l.write(ctx, t, at)
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		err := s.reportReady(ctx, t, taintManager, "False", at)
		if (err != nil) == refused || limited.Err() != nil {
			return err
		}
	}
}

// reportReady sets the condition Ready of a pod that is Ready, with the given transition time, and returns the answer.
func (s scenario) reportReady(ctx context.Context, t *testing.T, who identity, status string, at time.Time) error {
	t.Helper()
	must(t, readiness("True", at.Add(-time.Hour))(ctx, ownKubelet.client(t), s))
	return readiness(status, at)(ctx, who.client(t), s)
}

func readiness(status string, at time.Time) podRequest {
	return patchStatus(fmt.Sprintf(`{"status":{"conditions":[{"type":"Ready","status":%q,"lastTransitionTime":%q}]}}`, status, at.UTC().Format(time.RFC3339)))
}

// TestEndpointKeptWithoutLeader checks when the node controller may set pods of a silent host to not Ready: while a
// manager leads, who would correct it, and when none has led for five minutes. Each case starts with the opposite
// answer, so that its own answer can only follow from its lease.
func TestEndpointKeptWithoutLeader(t *testing.T) {
	const s, old = time.Second, time.Hour
	ctx := withPolicies(t)
	at := time.Now().Truncate(s)
	pods := scenario{}.create(ctx, t)
	must(t, patchPod(`{"metadata":{"labels":{"`+v1alpha1.LabelTraffic+`":"`+v1alpha1.TrafficKeep+`"}}}`)(ctx, holdfast.client(t), pods))
	unmarked := scenario{}.create(ctx, t)
	leads, gone := &leadership{s, old}, &leadership{7 * s, old}
	for name, c := range map[string]struct {
		lease   *leadership
		refused bool
	}{
		"a manager leads":                   {lease: leads},
		"a lease that is about to expire":   {lease: &leadership{6 * s, old}},
		"an expired lease":                  {lease: gone, refused: true},
		"no leader for five minutes":        {lease: &leadership{5 * time.Minute, old}, refused: true},
		"no leader for longer":              {lease: &leadership{5*time.Minute + s, old}},
		"a leader of 14 s":                  {lease: &leadership{s, 14 * s}, refused: true},
		"a leader of 15 s":                  {lease: &leadership{s, 15 * s}},
		"the writer's clock is 2 s behind":  {lease: &leadership{-2 * s, -2 * s}, refused: true},
		"the writer's clock is 20 s behind": {lease: &leadership{-20 * s, -15 * s}},
		"no lease":                          {},
	} {
		t.Run(name, func(t *testing.T) {
			opposite := gone
			if c.refused {
				opposite = leads
			}
			if err := opposite.awaitAnswer(ctx, t, pods, at, !c.refused); (err != nil) == c.refused {
				t.Fatalf("first answer %v, want the opposite", err)
			}
			err := c.lease.awaitAnswer(ctx, t, pods, at, c.refused)
			if !c.refused {
				checkRefusal(t, err, "", nil)
				return
			}
			checkRefusal(t, err, silencePolicy+"HostSilence", []string{"no manager of Holdfast leads", "pod " + pods.namespace + "/" + podName, hostName})
		})
	}
	checkRefusal(t, gone.awaitAnswer(ctx, t, pods, at, true), silencePolicy+"HostSilence", nil)
	for name, err := range map[string]error{
		"a pod that stays Ready":     pods.reportReady(ctx, t, taintManager, "True", at),
		"an app with traffic Follow": unmarked.reportReady(ctx, t, taintManager, "False", at),
		"Holdfast":                   pods.reportReady(ctx, t, holdfast, "False", at),
		"its own kubelet":            pods.reportReady(ctx, t, ownKubelet, "False", at),
		"a pod that is not Ready":    readiness("False", at)(ctx, taintManager.client(t), pods),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestPinnedEndpointStays checks that a pin counts only for the leader that it names, and ends by itself without one.
func TestPinnedEndpointStays(t *testing.T) {
	ctx := withPolicies(t)
	at := time.Now().Truncate(time.Second)
	pods, leads := scenario{}.create(ctx, t), &leadership{time.Second, time.Hour}
	pin := func(by string) {
		must(t, patchPod(`{"metadata":{"labels":{"`+v1alpha1.LabelTraffic+`":"`+v1alpha1.TrafficKeep+`"},"annotations":{"`+v1alpha1.AnnotationPinnedBy+`":"`+by+`"}}}`)(ctx, holdfast.client(t), pods))
	}
	pin("manager-0")
	checkRefusal(t, leads.awaitAnswer(ctx, t, pods, at, false), "", nil)
	pin("manager-1")
	checkRefusal(t, leads.awaitAnswer(ctx, t, pods, at, true), silencePolicy+"StillServing", []string{"the application serves", hostName})
	must(t, pods.reportReady(ctx, t, holdfast, "False", at))
	must(t, pods.reportReady(ctx, t, ownKubelet, "False", at))
	checkRefusal(t, (&leadership{5*time.Minute + time.Second, time.Hour}).awaitAnswer(ctx, t, pods, at, false), "", nil)
}
