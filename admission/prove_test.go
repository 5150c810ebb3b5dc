// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
)

// cannotList makes lists fail.
var cannotList = interceptor.Funcs{List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
	return errCannotList
}}

// prove makes a proof that is meant to fail, and so takes all its time.
func prove(ctx context.Context, t *testing.T, second identity, version admission.Version) admission.Proof {
	t.Helper()
	return proveWithin(ctx, t, 2*time.Second, second, version)
}

// proveWithin makes a proof with the given second identity.
func proveWithin(ctx context.Context, t *testing.T, limit time.Duration, second identity, version admission.Version) admission.Proof {
	t.Helper()
	proof, err := admission.Prove(ctx, admission.Canary{
		Holdfast:     holdfast.client(t),
		Servers:      []admission.Server{{Name: "one", Probe: second.client(t)}},
		Capabilities: allCapabilities,
		Version:      version,
		Timeout:      limit,
	})
	if err != nil {
		t.Fatal(err)
	}
	return proof
}

func TestProveListsChecksAndCleansUp(t *testing.T) {
	ctx := withPolicies(t)
	proof := proveWithin(ctx, t, time.Minute, canary, admission.Version{})
	if !proof.Complete() || proof.Version != admission.Current() {
		t.Fatalf("%v: %v", proof.Version, proof.Failures())
	}
	for _, path := range []string{
		"force delete", "phase Failed", "stopped containers", "stripped label", "stripped label through status", "override without the verb",
		"delete while held", "stripped hold", "eviction while held", "eviction at once", "born guarded", "born held", "label and gate at birth",
	} {
		if !slices.Contains(proof.Servers[0].Proven, path) {
			t.Errorf("check %q is missing in %q", path, proof.Servers[0].Proven)
		}
	}
	var pods corev1.PodList
	must(t, cluster.Client.List(ctx, &pods, client.InNamespace(admission.DefaultNamespace)))
	if len(pods.Items) != 0 {
		t.Errorf("%d canary pods remain", len(pods.Items))
	}
}

func TestProveWithLeftoverCanary(t *testing.T) {
	ctx := withPolicies(t)
	left := newPod(admission.DefaultNamespace, "holdfast-canary-guarded")
	must(t, holdfast.client(t).Create(ctx, left))
	if proof := proveWithin(ctx, t, time.Minute, canary, admission.Version{}); !proof.Complete() {
		t.Fatal(proof.Failures())
	}
}

func TestProveOtherVersionFails(t *testing.T) {
	ctx := withPolicies(t)
	proof := prove(ctx, t, canary, admission.Version{Number: 99, Hash: "unknown"})
	if proof.Complete() || !slices.ContainsFunc(proof.Failures(), func(s string) bool {
		return strings.Contains(s, "force delete: was refused by policies of another version than 99-unknown")
	}) {
		t.Fatal(proof.Failures())
	}
}

func TestProveAsOverriderFails(t *testing.T) {
	ctx := withPolicies(t)
	if got := prove(ctx, t, overrider, admission.Version{}).Failures(); len(got) != 2 ||
		!strings.HasPrefix(got[0], "one: override without the verb: was allowed") || !strings.HasPrefix(got[1], "one: attestation's override without the verb: was allowed") {
		t.Fatal(got)
	}
}

func TestProveAsHoldfastFails(t *testing.T) {
	ctx := withPolicies(t)
	proof := prove(ctx, t, holdfast, admission.Version{})
	if got := proof.Servers[0].Proven; !slices.Equal(got, []string{"waiting pod on a node", "attestation's override without the verb", "label and gate at birth"}) { // these rules apply to Holdfast too
		t.Fatalf("proven as Holdfast: %q", got)
	}
	var pod corev1.Pod // the canary was deleted by the cleanup, not by a check
	if err := cluster.Client.Get(ctx, client.ObjectKey{Namespace: admission.DefaultNamespace, Name: "holdfast-canary-guarded"}, &pod); !apierrors.IsNotFound(err) {
		t.Fatal(err)
	}
}

func TestProveFindsMissingBinding(t *testing.T) {
	ctx := withPolicies(t)
	us := holdfast.client(t)
	binding := &admissionv1.ValidatingAdmissionPolicyBinding{ObjectMeta: metav1.ObjectMeta{Name: "holdfast-held-pods"}}
	must(t, cluster.Client.Delete(ctx, binding))
	t.Cleanup(func() {
		repair, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		in, err := admission.Install(repair, us, admission.Identity{}, allCapabilities)
		must(t, err)
		if !slices.Equal(in.Written, []string{"ValidatingAdmissionPolicyBinding/holdfast-held-pods"}) {
			t.Errorf("written: %q", in.Written)
		}
		must(t, cluster.AwaitPolicies(repair, us))
	})
	// The API server keeps enforcing the policy until it has read the deletion.
	for _, want := range []string{
		"ValidatingAdmissionPolicyBinding/holdfast-held-pods: is missing",
		"one: delete while held: was allowed",
		"one: stripped hold: was allowed",
	} {
		eventually(t, "report of "+want, func() bool {
			return slices.ContainsFunc(prove(ctx, t, canary, admission.Version{}).Failures(), func(s string) bool { return strings.HasPrefix(s, want) })
		})
	}
}

func TestProveFindsChangedPolicyWhileHeld(t *testing.T) {
	ctx := withPolicies(t)
	us := holdfast.client(t)
	must(t, us.Create(ctx, namespace(holdfastAnnotations)("held-while-changed")))
	policy := &admissionv1.ValidatingAdmissionPolicy{}
	must(t, cluster.Client.Get(ctx, client.ObjectKey{Name: "holdfast-nodes"}, policy))
	policy.Spec.MatchConditions = []admissionv1.MatchCondition{{Name: "never", Expression: "false"}}
	must(t, cluster.Client.Update(ctx, policy))
	// The API server loads a changed policy up to a second later, and the canary does not try this one. Without these
	// waits, the next test could meet the changed policy.
	carrier, user := node(carries, nil)("carries-while-changed"), alice.client(t)
	must(t, us.Create(ctx, carrier))
	eventually(t, "effect of the change", func() bool { return user.Delete(ctx, carrier, client.DryRunAll) == nil })
	defer eventually(t, "effect of the repair", func() bool { return user.Delete(ctx, carrier, client.DryRunAll) != nil })
	if got := prove(ctx, t, canary, admission.Version{}).Failures(); len(got) != 1 || !strings.HasPrefix(got[0], "ValidatingAdmissionPolicy/holdfast-nodes: differs") {
		t.Errorf("reported: %q", got)
	}
	in, err := admission.Install(ctx, us, admission.Identity{}, allCapabilities)
	must(t, err)
	if !in.Held || !slices.Equal(in.Written, []string{"ValidatingAdmissionPolicy/holdfast-nodes"}) {
		t.Errorf("install: %+v", in)
	}
	must(t, cluster.AwaitPolicies(ctx, us))
}

func TestProveNeedsServer(t *testing.T) {
	if _, err := admission.Prove(t.Context(), admission.Canary{}); err == nil || !strings.Contains(err.Error(), "no API server is configured") {
		t.Fatal(err)
	}
	if (admission.Proof{}).Complete() {
		t.Fatal("the empty proof is complete")
	}
}

// eventually polls for up to half a minute.
func eventually(t *testing.T, what string, ask func() bool) {
	t.Helper()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(30 * time.Second); !ask(); <-tick.C {
		if time.Now().After(deadline) {
			t.Fatalf("no %s within half a minute", what)
		}
	}
}
