// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// This file tests whether the bans of a class can be set and lifted. Lifting takes more rights in Ceph than setting, and a driver
// may fail at either. Each class has a NetworkFence for an address that nobody has, which lifts, bans and lifts again. The results
// are in that object, and so outlast a change of the leader.

// Lift is the result of that test. It is empty until there is one.
type Lift string

// The results.
const (
	LiftWorks Lift = "Works"
	LiftFails Lift = "Fails"
	// LiftCannotBan: a ban could be lifted, but none can be set.
	LiftCannotBan Lift = "CannotBan"
	// LiftUnanswered: csi-addons has not answered the test for answerWithin.
	LiftUnanswered Lift = "Unanswered"
)

// banResult is the value of v1alpha1.AnnotationBanTest. A test of an earlier version of Holdfast lacks it, and counts by its lifting
// until its first ban has a result.
type banResult string

const (
	banUntested banResult = "Untested"
	banWorks    banResult = "Works"
	banFails    banResult = "Fails"
)

func banResultOf(test *unstructured.Unstructured) banResult {
	return banResult(test.GetAnnotations()[v1alpha1.AnnotationBanTest])
}

// A test is repeated after these times, because the class or its Ceph user may have changed.
const (
	repeatPassedAfter = 10 * time.Minute
	repeatOtherAfter  = time.Minute
	// repeatBesideIncidentAfter is for a test that has passed. An incident may stay open for days.
	repeatBesideIncidentAfter = time.Hour
)

// answerWithin is how long a test's last result stands while csi-addons does not answer. It writes no status if its controller
// is down, or finds no leading sidecar.
const answerWithin = 15 * time.Minute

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

// CannotBan tells people about a class whose driver fails to set a ban.
func CannotBan(class string) string {
	return fmt.Sprintf("Holdfast sets no ban of NetworkFenceClass %s, because its test to set one has failed; the log of csi-addons' controller has the error. "+
		"ceph-csi 3.16.0 can set no ban: use a later version", class)
}

// Unanswered tells people about a class whose test csi-addons does not carry out.
func Unanswered(class string) string {
	return fmt.Sprintf("Holdfast sets no ban of NetworkFenceClass %s, because csi-addons does not answer its test, the NetworkFence %s. "+
		"Check that the controller of csi-addons runs, and that the CSIAddonsNodes of the driver's controller pods are Connected", class, LiftTestName(class))
}

// liftTests are the tests of one round of the Recorder.
type liftTests struct {
	Recorder
	// classes are to be tested. fences are all NetworkFences.
	classes []string
	fences  []unstructured.Unstructured
	nodes   []corev1.Node
	// quiet is true while every open incident is resolved. csi-addons may be down otherwise, and a test that has passed is repeated later.
	quiet bool
	// changed is set when a test was given its next step.
	changed *atomic.Bool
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
	state := field(test, "spec", "fenceState")
	switch done, err := confirms(test, state); {
	case awaitsAnswer(test) && t.sinceAsked(test) >= answerWithin:
		return LiftUnanswered
	case banResultOf(test) == banFails && !(done && state == fenced), err != nil && state == fenced:
		return LiftCannotBan
	case err != nil:
		return LiftFails
	case banResultOf(test) == banWorks, done && (state == fenced || banResultOf(test) == ""):
		return LiftWorks
	default:
		return ""
	}
}

// awaitsAnswer reports whether a test's status is still that of an earlier step.
func awaitsAnswer(test *unstructured.Unstructured) bool {
	done, failure := confirms(test, field(test, "spec", "fenceState"))
	return !done && failure == nil
}

// sinceAsked returns the age of v1alpha1.AnnotationBanTestAsked.
func (t liftTests) sinceAsked(test *unstructured.Unstructured) time.Duration {
	asked, _ := time.Parse(time.RFC3339, test.GetAnnotations()[v1alpha1.AnnotationBanTestAsked]) // without a time, it is long ago
	return t.Clock.Since(asked)
}

func (t liftTests) noteAsked(test *unstructured.Unstructured) {
	_ = unstructured.SetNestedField(test.Object, t.Clock.Now().UTC().Format(time.RFC3339), "metadata", "annotations", v1alpha1.AnnotationBanTestAsked)
}

// writes returns what starts and continues the tests, and ends those of other classes.
func (t liftTests) writes(ctx context.Context) (writes []func() error) {
	for i := range t.fences {
		o := &t.fences[i]
		if isLiftTest(o) && o.GetDeletionTimestamp() == nil && !slices.Contains(t.classes, field(o, "spec", "networkFenceClassName")) {
			writes = append(writes, func() error { return client.IgnoreNotFound(t.end(ctx, o)) })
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

// end deletes a test, after csi-addons has answered the request to lift its ban.
func (t liftTests) end(ctx context.Context, test *unstructured.Unstructured) error {
	if field(test, "spec", "fenceState") == fenced {
		return t.change(ctx, test, unfenced, cidrsOf(test), banResultOf(test))
	}
	if field(test, "status", "message") == confirmations[fenced] {
		return nil
	}
	return t.Client.Delete(ctx, test)
}

// run creates the test of a class, or gives it its next step.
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
	if test == nil {
		wanted.SetAnnotations(map[string]string{v1alpha1.AnnotationBanTest: string(banUntested)})
		t.noteAsked(wanted)
		err = t.Client.Create(ctx, wanted)
		t.changed.CompareAndSwap(false, err == nil)
		err = client.IgnoreAlreadyExists(err) // the last one is being deleted
	} else {
		err = t.step(ctx, test, cidrsOf(wanted), passed)
	}
	eventqueue.TellRefusal(t.Events, wanted, err)
	return err
}

// step continues a test. It is due again when its address is not the one of the present period. A status names no generation, so a
// ban follows only a confirmed lifting: a failure is then that of the ban.
func (t liftTests) step(ctx context.Context, test *unstructured.Unstructured, cidrs []string, passed bool) error {
	state, ban := field(test, "spec", "fenceState"), banResultOf(test)
	done, failure := confirms(test, state)
	due := !slices.Equal(cidrsOf(test), cidrs) || ban == ""
	mayRepeat := t.quiet || t.sinceAsked(test) >= repeatBesideIncidentAfter
	switch {
	case state == fenced && done:
		return t.change(ctx, test, unfenced, cidrsOf(test), banWorks)
	case state == fenced && failure != nil:
		return t.change(ctx, test, unfenced, cidrsOf(test), banFails)
	case state == fenced, passed && !(done && mayRepeat):
		return nil
	case done && (due || ban == banUntested):
		return t.change(ctx, test, fenced, cidrs, cmp.Or(ban, banWorks))
	case !done && due:
		return t.change(ctx, test, unfenced, cidrs, cmp.Or(ban, banUntested)) // csi-addons carries out a changed object at once
	default:
		return nil
	}
}

func (t liftTests) change(ctx context.Context, test *unstructured.Unstructured, state string, cidrs []string, ban banResult) error {
	next := test.DeepCopy()
	_ = unstructured.SetNestedField(next.Object, state, "spec", "fenceState") // it has a spec
	_ = unstructured.SetNestedStringSlice(next.Object, cidrs, "spec", "cidrs")
	_ = unstructured.SetNestedField(next.Object, string(ban), "metadata", "annotations", v1alpha1.AnnotationBanTest)
	if !awaitsAnswer(test) {
		t.noteAsked(next)
	}
	err := t.Client.Patch(ctx, next, client.MergeFrom(test))
	t.changed.CompareAndSwap(false, err == nil)
	return err
}

// freeAddresses returns up to two reserved addresses that no ban covers. It avoids a network that the cluster uses all the same,
// because a machine that is no Node may have any address in it.
func (t liftTests) freeAddresses() (free []string) {
	var banned []netip.Prefix
	for i := range t.fences {
		if o := &t.fences[i]; !isLiftTest(o) {
			banned = append(banned, networksOf(o)...)
		}
	}
	for _, network := range reserved {
		if slices.ContainsFunc(t.nodes, func(n corev1.Node) bool { return usesNetwork(&n, network) }) {
			continue
		}
		for a := network.Addr().Next(); network.Contains(a.Next()) && len(free) < 2; a = a.Next() {
			if !slices.ContainsFunc(banned, func(p netip.Prefix) bool { return p.Contains(a) }) && OtherUser(a.String(), "", t.nodes) == "" {
				free = append(free, a.String())
			}
		}
	}
	return free
}
