// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package envtest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// TestTheLargestIncidentIsStored has a node with 500 pods, the longest names that Kubernetes allows, and 900 kB of text
// wherever somebody else has a say.
func TestTheLargestIncidentIsStored(t *testing.T) {
	junk, now := strings.Repeat("<\x00\xff", 300_000), journal.Moment{Wall: time.Now()}
	name := func(i, length int) string { return fmt.Sprintf("%0*d", length, i) }
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name(0, 253)}, Spec: corev1.NodeSpec{ProviderID: junk},
		Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: junk, SystemUUID: junk}}}
	d := plan.Decision{Seen: evidence.Snapshot{Host: power.HostOf(node)},
		Found: verdict.Result{Class: verdict.Lost, Findings: []verdict.Finding{{Rule: "Any", Because: junk}}}}
	d.Seen.Node = evidence.Node{Read: true, BootID: d.Seen.Host.BootID, SystemUUID: d.Seen.Host.SystemUUID}
	for i := range 500 {
		w := evidence.Writer{App: name(i, 63) + "/" + name(i, 63), Namespace: name(i, 63), Name: name(i, 253), UID: name(i, 36), Running: true,
			Addresses: []string{fmt.Sprintf("10.100.1%02d.1%02d", i/100, i%100), fmt.Sprintf("fd00:1111:2222:3333:4444:5555:6666:%d", 1000+i)}}
		d.Seen.Writers, d.Seen.Apps = append(d.Seen.Writers, w), append(d.Seen.Apps, evidence.App{Pod: w.Namespace + "/" + w.Name})
		d.Plan.Failing = append(d.Plan.Failing, plan.Failure{Write: evidence.Write{For: time.Minute}})
		d.Plan.Failing[i].Action, d.Plan.Failing[i].Target, d.Plan.Failing[i].Message = "DeletePod", w.UID, junk
	}
	incident := journal.Incidents{}.Next(&d.Seen, "", false, time.Time{})
	create(t, incident)

	j := journal.Leader{Self: "manager", CallDeadline: time.Second}.Continue(incident, new(memory.Host), 0)
	j.Note(&d.Seen, now.Wall, now)
	j.NoteFailures(advice.Failures(&d), now)
	for range 24 {
		a := j.IntendOff(journal.OffIntent{Action: plan.Action{Target: name(0, 63)}, Because: junk, Address: name(0, 1024)}, now)
		j.AnswerOff(a.ID, memory.Answer{State: evidence.AttemptUnclear, Message: junk, At: now.Wall})
	}
	for _, w := range d.Seen.Writers {
		j.Released(w.UID, now)
		j.NoteRecovered([]string{w.App}, now)
		j.BeginReset(w.Addresses[1], now)
		j.EndReset(w.Addresses[1], junk, now)
	}
	for i := range journal.MaxRestorePoints {
		want := journal.WantedRestorePoint{Namespace: name(i, 63), Claim: name(i, 253), App: name(i, 63)}
		j.AskRestorePoint(want, now)
		j.NoteRestorePointFailure(want.Key(), junk)
	}
	j.Report(&d, nil, func(evidence.Instant) time.Time { return now.Wall })

	incident = j.ToStore(journal.EqualStatus, now)
	text, _ := json.Marshal(incident)
	if err := cluster.Client.Status().Update(t.Context(), incident); err != nil {
		t.Fatalf("an incident of %d bytes: %.500v", len(text), err)
	}
	if s := incident.Status; len(s.Pods) != 500 || len(s.Attempts) != 24 || len(s.RestorePoints) != journal.MaxRestorePoints {
		t.Errorf("it has %d pods, %d attempts and %d restore points", len(s.Pods), len(s.Attempts), len(s.RestorePoints))
	}
	t.Logf("it has %d bytes", len(text))
}
