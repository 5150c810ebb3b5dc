// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig_test

import (
	"context"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/apiservers"
)

type survey apiservers.Answers

func (s survey) Ask(context.Context, int) apiservers.Answers { return apiservers.Answers(s) }

// What the second of two API servers does in a round of 30 s.
const (
	lacks  = 'o' // it is older
	shows  = 'n' // it is newer
	silent = 's' // it is listed, and does not answer
	down   = 'd' // it is in no list and no load balancer, and its Lease is not renewed
	// newLeader is no round.
	newLeader = '|'
)

// play plays rounds, and returns for each whether the capability is on (+) or off (-).
func (s *testCluster) play(rounds string) (states string) {
	s.t.Helper()
	for _, round := range rounds {
		if round == newLeader {
			s.startLeader()
			states += "|"
			continue
		}
		s.clock.Step(30 * time.Second)
		if s.renewLease("first"); round != down {
			s.renewLease("second")
		}
		s.reconciler.Survey = map[rune]survey{lacks: {Lacking: []string{"second"}}, silent: {Silent: []string{"second"}}}[round]
		s.reconcile()
		on := meta.IsStatusConditionTrue(s.config().Status.Conditions, v1alpha1.ConditionMutatingPolicies)
		installed, err := admission.InstalledCapabilities(s.t.Context(), s)
		if s.must(err); installed.MutatingPolicies != on {
			s.t.Errorf("after %q, the policies are for %+v, unlike the condition", states, installed)
		}
		states += map[bool]string{true: "+", false: "-"}[on]
	}
	return states
}

func (s *testCluster) renewLease(server string) {
	s.t.Helper()
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "apiserver-" + server,
		Labels: map[string]string{"apiserver.kubernetes.io/identity": "kube-apiserver"}}}
	s.must(client.IgnoreNotFound(s.Delete(s.t.Context(), lease)))
	lease.Spec.RenewTime = &metav1.MicroTime{Time: s.clock.Now().Add(time.Minute)} // its clock is ahead
	s.must(s.Create(s.t.Context(), lease))
}

func TestCapabilityFollowsAllServers(t *testing.T) {
	for says, c := range map[string]struct{ rounds, want string }{
		"a new installation does not wait":              {"n", "+"},
		"unless a server is silent":                     {"snnn", "---+"},
		"it begins when all have shown it for a minute": {"onnn", "---+"},
		"an older server begins that minute anew":       {"onnonnn", "------+"},
		"a silent server does not begin it":             {"osssssnnn", "--------+"},
		"a silent server does not end it":               {"nssdd|sd", "+++++|++"},
		"it ends as soon as one lacks it":               {"non", "+--"},
		"a server that is down may come back older":     {"oddddo", "------"},
		"or newer":                     {"odddnn", "-----+"},
		"a new leader knows of it too": {"od|dddd", "--|----"},
		"a new leader does not take a server's word for all":      {"o|nnn", "-|--+"},
		"a server that is down for ten minutes counts as removed": {"o" + strings.Repeat("d", 24), strings.Repeat("-", 24) + "+"},
	} {
		t.Run(says, func(t *testing.T) {
			if got := newTestCluster(t).play(c.rounds); got != c.want {
				t.Errorf("rounds %s give %s, want %s", c.rounds, got, c.want)
			}
		})
	}
}

// An earlier version of Holdfast has recorded nothing, and the GuardConfig may be deleted.
func TestCapabilityOutlastsItsRecord(t *testing.T) {
	for before, want := range map[string]string{"n": "+", "o": "-", "no": "-"} {
		s := newTestCluster(t)
		s.play(before)
		s.must(s.Delete(t.Context(), s.config()))
		if got := s.play("|s"); got != "|"+want {
			t.Errorf("after %s, a silent server gives %s", before, got)
		}
	}
}

func TestMutatingPoliciesPrecedeTheRulesThatNeedThem(t *testing.T) {
	s := newTestCluster(t)
	for _, c := range []struct {
		rounds    string
		installed bool
	}{{"on", false}, {"n", true}} {
		states := s.play(c.rounds)
		var policies admissionv1.MutatingAdmissionPolicyList
		if s.must(s.List(t.Context(), &policies)); strings.Contains(states, "+") || len(policies.Items) > 0 != c.installed {
			t.Errorf("the capability is %s with %d mutating policies", states, len(policies.Items))
		}
	}
}
