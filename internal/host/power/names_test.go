// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

func TestNameResolverOnStandby(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	p := &v1alpha1.FencingProfile{}
	p.Name = "rack"
	p.Spec.Levels = []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "bmc", IPMI: &v1alpha1.IPMIMethod{Hosts: []v1alpha1.HostDevice{
		{NodeName: "a", Address: "bmc-a"}, {NodeName: "b", Address: "bmc-b"}, {NodeName: "c", Address: "bmc-b"}}}}}}}
	asked := make(chan string, 10)
	clock := clocktesting.NewFakeClock(time.Now())
	n := &NameResolver{Client: clientfake.NewClientBuilder().WithScheme(scheme).WithObjects(p).Build(), Clock: monotonic.NewClock(clock),
		Resolve: func(_ context.Context, name string) error { asked <- name; return errors.New("no such host") }}
	if n.NeedLeaderElection() {
		t.Error("the resolver needs leader election, so standbys would resolve nothing")
	}
	ctx, stop := context.WithCancel(t.Context())
	over := make(chan error)
	go func() { over <- n.Start(ctx) }()
	for round := range 2 {
		got := []string{<-asked, <-asked}
		if slices.Sort(got); !slices.Equal(got, []string{"bmc-a", "bmc-b"}) {
			t.Errorf("round %d: resolved %v", round+1, got)
		}
		clock.Step(resolveEvery)
	}
	stop()
	if err := <-over; err != nil {
		t.Error(err)
	}
}
