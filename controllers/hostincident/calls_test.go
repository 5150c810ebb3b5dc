// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/power"
)

// TestDeviceCallsKeepAnswerUntilJournalled checks that an answer is kept until it is journalled, and reported once.
func TestDeviceCallsKeepAnswerUntilJournalled(t *testing.T) {
	var c deviceCalls
	name := callKey("i", "off-1")
	read := func(state v1alpha1.AttemptState) *v1alpha1.HostIncident {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "i"}, Status: v1alpha1.HostIncidentStatus{Attempts: []v1alpha1.Attempt{{ID: "off-1", State: state}}}}
	}
	c.set(name, deviceCall{})
	h := read(v1alpha1.AttemptIntended)
	if c.addAnswers(h); h.Status.Attempts[0].State != v1alpha1.AttemptIntended || !c.running(h) {
		t.Errorf("while the call is under way, the attempts are %+v", h.Status.Attempts)
	}
	c.set(name, deviceCall{Result: power.Result{State: v1alpha1.AttemptAccepted, Message: "taken"}, done: true, unreported: true, answeredAt: time.Unix(1, 0)})
	for range 2 { // the first write may have failed with a conflict
		h = read(v1alpha1.AttemptIntended)
		if c.addAnswers(h); h.Status.Attempts[0].State != v1alpha1.AttemptAccepted || h.Status.Attempts[0].Message != "taken" || c.running(h) {
			t.Errorf("after the answer, the attempts are %+v", h.Status.Attempts)
		}
	}
	if _, first := c.takeUnreported(name); !first {
		t.Error("the answer is not reported")
	}
	if _, again := c.takeUnreported(name); again {
		t.Error("the answer is reported twice")
	}
	c.addAnswers(read(v1alpha1.AttemptAccepted))
	if len(c.all) != 0 {
		t.Error("a journalled answer is not forgotten")
	}
}
