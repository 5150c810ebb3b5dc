// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// This file tests whether the bans of a class can be lifted, which takes more rights in Ceph than setting them. Each class has a
// NetworkFence that lifts an address nobody has. Its status is the result, and so outlasts a change of the leader.

// Lift is the result of that test. It is empty until there is one.
type Lift string

// The results.
const (
	LiftWorks Lift = "Works"
	LiftFails Lift = "Fails"
)

// A test is repeated after these times, because the class or its Ceph user may have changed.
const (
	repeatPassedAfter = 10 * time.Minute
	repeatOtherAfter  = time.Minute
)

// reserved are the networks that RFC 5737 reserves for documentation.
var reserved = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("198.51.100.0/24"), netip.MustParsePrefix("203.0.113.0/24")}

// LiftTestName returns the name of the NetworkFence that tests a class.
func LiftTestName(class string) string {
	name := "holdfast-test-" + class
	if len(name) > validation.DNS1123SubdomainMaxLength {
		return fmt.Sprintf("holdfast-test-%x", sha256.Sum256([]byte(class)))
	}
	return name
}

// CannotLift tells people about a class whose test has failed.
func CannotLift(class string) string {
	return fmt.Sprintf("Holdfast sets no ban of NetworkFenceClass %s, because its test to lift one has failed; NetworkFence %s has the error. "+
		"If that is a denied permission, give the Ceph user in the class's Secret the right mon 'allow command \"osd blocklist\"', "+
		"and for a class of CephFS also mds 'allow *'", class, LiftTestName(class))
}

// liftTests are the tests of one round of the Recorder.
type liftTests struct {
	Recorder
	// classes are to be tested. fences are all NetworkFences.
	classes []string
	fences  []unstructured.Unstructured
	nodes   []corev1.Node
	// quiet is true while every open incident is resolved. csi-addons may be down otherwise, and a test that has passed is not repeated.
	quiet bool
}

func isLiftTest(o *unstructured.Unstructured) bool {
	return o.GetLabels()[v1alpha1.LabelLiftTest] != ""
}

// of returns the test of a class, or nil.
func (t liftTests) of(class string) *unstructured.Unstructured {
	i := slices.IndexFunc(t.fences, func(o unstructured.Unstructured) bool {
		return o.GetName() == LiftTestName(class) && isLiftTest(&o) && o.GetDeletionTimestamp() == nil
	})
	if i < 0 {
		return nil
	}
	return &t.fences[i]
}

// result returns the latest result of a class's test.
func (t liftTests) result(class string) Lift {
	test := t.of(class)
	if test == nil {
		return ""
	}
	switch done, err := confirms(test, unfenced); {
	case done:
		return LiftWorks
	case err != nil:
		return LiftFails
	default:
		return ""
	}
}

// writes returns what starts and repeats the tests, and deletes those of other classes.
func (t liftTests) writes(ctx context.Context) (writes []func() error) {
	for i := range t.fences {
		o := &t.fences[i]
		if isLiftTest(o) && o.GetDeletionTimestamp() == nil && !slices.Contains(t.classes, field(o, "spec", "networkFenceClassName")) {
			writes = append(writes, func() error { return client.IgnoreNotFound(t.Client.Delete(ctx, o)) })
		}
	}
	if len(t.classes) == 0 {
		return writes
	}
	free := t.freeAddresses()
	for _, class := range t.classes {
		writes = append(writes, func() error { return t.run(ctx, class, free) })
	}
	return writes
}

// run creates the test of a class, or gives it the other free address when it is due, so that csi-addons carries it out again.
func (t liftTests) run(ctx context.Context, class string, free []string) error {
	if len(free) == 0 {
		return fmt.Errorf("NetworkFenceClass %s cannot be tested: Nodes and NetworkFences use all addresses of %v", class, reserved)
	}
	test, passed, period := t.of(class), t.result(class) == LiftWorks, repeatOtherAfter
	if passed {
		period = repeatPassedAfter
	}
	address := free[int(t.Clock.Now().Unix()/int64(period.Seconds()))%len(free)]
	wanted, err := objectFor(v1alpha1.Ban{Class: class, NetworkFence: LiftTestName(class), Addresses: []string{address}}, unfenced, v1alpha1.LabelLiftTest)
	if err != nil {
		return err
	}
	isFree := func(a string) bool { return slices.Equal(cidrsOf(test), []string{a + "/32"}) }
	switch {
	case test == nil:
		err = client.IgnoreAlreadyExists(t.Client.Create(ctx, wanted)) // the last one is being deleted
	case isFree(address), passed && !t.quiet && slices.ContainsFunc(free, isFree):
	default:
		next := test.DeepCopy()
		_ = unstructured.SetNestedStringSlice(next.Object, cidrsOf(wanted), "spec", "cidrs") // it has a spec
		err = t.Client.Patch(ctx, next, client.MergeFrom(test))
	}
	eventqueue.TellRefusal(t.Events, wanted, err)
	return err
}

// freeAddresses returns up to two reserved addresses that no Node has, and no ban covers.
func (t liftTests) freeAddresses() (free []string) {
	var banned []netip.Prefix
	for i := range t.fences {
		if o := &t.fences[i]; !isLiftTest(o) {
			banned = append(banned, networksOf(o)...)
		}
	}
	for _, network := range reserved {
		for a := network.Addr().Next(); network.Contains(a.Next()) && len(free) < 2; a = a.Next() {
			if !slices.ContainsFunc(banned, func(p netip.Prefix) bool { return p.Contains(a) }) && OtherUser(a.String(), "", t.nodes) == "" {
				free = append(free, a.String())
			}
		}
	}
	return free
}
