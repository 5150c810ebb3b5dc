// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apiserver/pkg/admission/plugin/policy/validating"
	"k8s.io/apiserver/pkg/cel/openapi/resolver"
	"k8s.io/client-go/discovery"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

func TestInstallAgainWritesNothing(t *testing.T) {
	ctx := withPolicies(t)
	in, err := admission.Install(ctx, holdfast.client(t), admission.Identity{}, allCapabilities)
	if err != nil {
		t.Fatal(err)
	}
	if len(in.Written)+len(in.Newer)+len(in.Deferred) != 0 || in.Version != admission.Current() {
		t.Fatalf("second install: %+v", in)
	}
}

// TestInstallSetsCRDsAsOwners: Kubernetes deletes an object once all its owners are gone. So each policy and binding
// names all definitions, or none while one is missing.
func TestInstallSetsCRDsAsOwners(t *testing.T) {
	objects := make([]client.Object, 0, len(admission.OwnResources))
	for _, plural := range admission.OwnResources {
		name := plural + ".guard.holdfast.dev"
		objects = append(objects, &apiextensionsv1.CustomResourceDefinition{ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID("uid of " + name)}})
	}
	c := fake.NewClientBuilder().WithScheme(envtest.Scheme()).WithObjects(objects[1:]...).Build()
	install := func() {
		_, err := admission.Install(t.Context(), c, admission.Identity{}, allCapabilities)
		must(t, err)
	}
	owners := func(want int) {
		t.Helper()
		for _, o := range admission.Objects(admission.Identity{}, allCapabilities) {
			must(t, c.Get(t.Context(), client.ObjectKeyFromObject(o), o))
			if refs := o.GetOwnerReferences(); len(refs) != want {
				t.Errorf("%s has %d owners, want %d", o.GetName(), len(refs), want)
			}
		}
	}
	install()
	owners(0)
	must(t, c.Create(t.Context(), objects[0]))
	install()
	owners(len(admission.OwnResources))
	must(t, c.Delete(t.Context(), objects[0]))
	install()
	owners(len(admission.OwnResources))
}

func TestRecordedCapabilitiesCountBeforeThoseOfOneServer(t *testing.T) {
	old := meta.NewDefaultRESTMapper([]schema.GroupVersion{admissionv1.SchemeGroupVersion})
	for says, c := range map[string]struct {
		recorded metav1.ConditionStatus
		server   meta.RESTMapper
		want     bool
	}{
		"no record, a newer server":                       {"", cluster.Client.RESTMapper(), true},
		"no record, an older server":                      {"", old, false},
		"another server lacks the kind":                   {metav1.ConditionFalse, cluster.Client.RESTMapper(), false},
		"the server has been upgraded since it was asked": {metav1.ConditionTrue, old, true},
	} {
		var status v1alpha1.GuardConfigStatus
		if c.recorded != "" {
			status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionMutatingPolicies, Status: c.recorded}}
		}
		if caps, err := admission.CapabilitiesOf(status, c.server); err != nil || caps.MutatingPolicies != c.want {
			t.Errorf("%s: %+v, %v", says, caps, err)
		}
	}
}

func TestExpressionTypes(t *testing.T) {
	checker := &validating.TypeChecker{
		SchemaResolver: &resolver.ClientDiscoveryResolver{Discovery: discovery.NewDiscoveryClientForConfigOrDie(cluster.Config)},
		RestMapper:     cluster.Client.RESTMapper(),
	}
	checked := 0
	for _, o := range objectsOfAllVersions() {
		policy, ok := o.(*admissionv1.ValidatingAdmissionPolicy)
		if !ok {
			continue
		}
		checked++
		for _, w := range checker.Check(policy) {
			t.Errorf("%s %s: %s", policy.Name, w.FieldRef, strings.TrimSpace(w.Warning))
		}
	}
	if checked == 0 {
		t.Error("no policy was checked")
	}
	// Make sure that the checker reports errors at all.
	broken := &admissionv1.ValidatingAdmissionPolicy{Spec: admissionv1.ValidatingAdmissionPolicySpec{
		MatchConstraints: admission.Objects(admission.Identity{}, allCapabilities)[0].(*admissionv1.ValidatingAdmissionPolicy).Spec.MatchConstraints,
		Validations:      []admissionv1.Validation{{Expression: "object.spec.noSuchField == 1"}},
	}}
	if len(checker.Check(broken)) == 0 {
		t.Error("the checker accepts an unknown field")
	}
}

// objectsOfAllVersions returns the policies for API servers with and without MutatingAdmissionPolicy.
func objectsOfAllVersions() []client.Object {
	objects := admission.Objects(admission.Identity{}, allCapabilities)
	for _, o := range admission.Objects(admission.Identity{}, admission.Capabilities{}) {
		if !slices.ContainsFunc(objects, func(other client.Object) bool { return other.GetName() == o.GetName() }) {
			objects = append(objects, o)
		}
	}
	return objects
}

// TestEveryRuleRefusesSomething checks that the tables are complete: each rule is expected by an attempt, and each
// expected rule exists.
func TestEveryRuleRefusesSomething(t *testing.T) {
	var expected []string
	for _, table := range []map[string]attempt{guardedPodAttempts, heldPodAttempts, creationAttempts, evictionAttempts, waitingPodAttempts} {
		for _, a := range table {
			expected = append(expected, a.refusedBy)
		}
	}
	for _, table := range []map[string]clusterAttempt{nodeAttempts, maintenanceAttempts, shutdownAttempts, providerAttempts, attachmentAttempts, namespaceAttempts, incidentAttempts, appAttempts, claimAttempts, volumeAttempts, driverAttempts, crdAttempts} {
		for _, a := range table {
			expected = append(expected, a.refusedBy)
		}
	}
	for _, a := range configAttempts {
		expected = append(expected, a.refusedBy)
	}
	for _, a := range unlabelledPodAttempts {
		if a.refusedBy != "" {
			expected = append(expected, unlabelledPodPolicy+a.refusedBy)
		}
	}
	expected = append(expected, tooLarge, evictions+"RemovalGradeEviction", secondAttachmentPolicy+"VolumeStillMounted", attestationPolicy+"AttestationOverride", usedClaimPolicy+"ClaimStillUsed", usedClaimPolicy+"ClaimHasWriter", heldVolumePolicy+"HeldVolumeLabel", unwatchedClaimPolicy+"ClaimUnwatched", newDriverPolicy+"DriverAttach", newAttachmentPolicy+"AttachToFencedHost", fencePolicy+"FenceBan", fencePolicy+"FenceKeys", fencePolicy+"OverrideKey", otherFencePolicy+"LiftFencedAddress", profilePolicy+"ProfileStatus", silencePolicy+"HostSilence", silencePolicy+"StillServing", gatedWaitingPodPolicy+"UngatedNewcomer", gatedWaitingPodPolicy+"BornUnguarded") // covered by separate tests
	var there []string
	for _, o := range objectsOfAllVersions() {
		policy, ok := o.(*admissionv1.ValidatingAdmissionPolicy)
		if !ok {
			continue
		}
		for _, v := range policy.Spec.Validations {
			name, _, _ := strings.Cut(strings.TrimPrefix(v.Message, "["), "] ")
			there = append(there, policy.Name+"/"+name)
			if !slices.Contains(expected, policy.Name+"/"+name) {
				t.Errorf("no attempt expects a refusal by only %s/%s", policy.Name, name)
			}
		}
	}
	for _, names := range expected {
		for name := range strings.SplitSeq(names, "|") { // either may answer first
			if name != "" && !slices.Contains(there, name) {
				t.Errorf("an attempt expects the missing rule %s", name)
			}
		}
	}
}

// TestPoliciesFailClosedWithoutParameters checks the failure policies. Only those policies
// fail open that protect no pods that write to volumes: an API server that cannot read a parameter must still accept
// status from kubelets. The policies for new CSIDrivers and new pods fail closed although they have parameters, because
// those requests can wait.
func TestPoliciesFailClosedWithoutParameters(t *testing.T) {
	for _, o := range objectsOfAllVersions() {
		switch p := o.(type) {
		case *admissionv1.ValidatingAdmissionPolicy:
			onError, name := admissionv1.Fail, p.Name+"/"
			if name == silencePolicy || name == shutdownPolicy || name == newAttachmentPolicy || name == otherFencePolicy || name == sizesPolicy || name == heldVolumePolicy {
				onError = admissionv1.Ignore
			}
			withParams := slices.Contains([]string{silencePolicy, newAttachmentPolicy, secondAttachmentPolicy, otherFencePolicy, newDriverPolicy, usedClaimPolicy, unwatchedClaimPolicy, heldVolumePolicy}, name)
			if (p.Spec.ParamKind != nil) != withParams || *p.Spec.FailurePolicy != onError {
				t.Errorf("%s: paramKind %v, failurePolicy %s", p.Name, p.Spec.ParamKind, *p.Spec.FailurePolicy)
			}
		case *admissionv1.MutatingAdmissionPolicy:
			if p.Spec.ParamKind != nil || *p.Spec.FailurePolicy != admissionv1.Fail {
				t.Errorf("%s: paramKind %v, failurePolicy %s", p.Name, p.Spec.ParamKind, *p.Spec.FailurePolicy)
			}
		}
	}
}

func TestVersionIgnoresIdentity(t *testing.T) {
	at := func(o client.Object) string { return o.GetAnnotations()[admission.AnnotationVersion] }
	ours, theirs := admission.Objects(admission.Identity{}, allCapabilities), admission.Objects(admission.Identity{Namespace: "elsewhere", Manager: "m"}, allCapabilities)
	if at(ours[0]) != at(theirs[0]) || at(ours[0]) != admission.Current().String() {
		t.Errorf("versions %q and %q, want %q", at(ours[0]), at(theirs[0]), admission.Current())
	}
	if got := admission.ParseVersion(admission.Current().String()); got != admission.Current() {
		t.Errorf("ParseVersion returns %v", got)
	}
	for _, s := range []string{"", "x", "1", "-1-a", "one-a"} {
		if got := admission.ParseVersion(s); got != (admission.Version{}) {
			t.Errorf("ParseVersion(%q) is %v, want the zero value", s, got)
		}
	}
}

// installCases are the stored version and content of one binding before an install, and the expected result.
var installCases = map[string]struct {
	version           string
	changed           bool // the content differs from the expected one
	held              bool
	written, deferred bool
	newer             bool
	inForce           int
}{
	"nothing stored, while a pod is held":                        {held: true, written: true, inForce: admission.Number},
	"the current version":                                        {version: admission.Current().String(), inForce: admission.Number},
	"the current version, changed manually":                      {version: admission.Current().String(), changed: true, written: true, inForce: admission.Number},
	"the current version, changed manually, while a pod is held": {version: admission.Current().String(), changed: true, held: true, written: true, inForce: admission.Number},
	"an older version":                                           {version: older(), changed: true, written: true, inForce: admission.Number},
	"an older version, while a pod is held":                      {version: older(), changed: true, held: true, written: true, inForce: admission.Number},
	"a newer version":                                            {version: newer(), changed: true, newer: true, inForce: admission.Number + 1},
	"a newer version, while a pod is held":                       {version: newer(), changed: true, held: true, newer: true, inForce: admission.Number + 1},
	"other content with the same number":                         {version: sameNumber(), changed: true, written: true, inForce: admission.Number},
	"other content with the same number, while a pod is held":    {version: sameNumber(), changed: true, held: true, deferred: true, inForce: admission.Number},
	"an object without version":                                  {version: "none", changed: true, written: true, inForce: admission.Number},
	"an object without version, while a pod is held":             {version: "none", changed: true, held: true, written: true, inForce: admission.Number},
}

func older() string      { return fmt.Sprintf("%d-aaaaaaaaaaaa", admission.Number-1) }
func newer() string      { return fmt.Sprintf("%d-aaaaaaaaaaaa", admission.Number+1) }
func sameNumber() string { return fmt.Sprintf("%d-aaaaaaaaaaaa", admission.Number) }

func TestInstallKeepsNewestVersion(t *testing.T) {
	for name, s := range installCases {
		t.Run(name, func(t *testing.T) {
			objects := []client.Object{&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: admission.DefaultNamespace, Annotations: map[string]string{
				v1alpha1.AnnotationHeld: "holdfast-canary-held=holdfast-canary"}}}}
			if s.held {
				objects = append(objects, namespace(holdfastAnnotations)("shop"))
			}
			want := admission.Objects(admission.Identity{}, allCapabilities)[1].(*admissionv1.ValidatingAdmissionPolicyBinding)
			if s.version != "" {
				was := want.DeepCopy()
				was.Annotations = map[string]string{admission.AnnotationVersion: s.version, "example.com/note": "theirs"}
				if s.changed {
					was.Spec.ValidationActions = []admissionv1.ValidationAction{admissionv1.Audit}
				}
				objects = append(objects, was)
			}
			c := fake.NewClientBuilder().WithScheme(envtest.Scheme()).WithObjects(objects...).Build()
			in, err := admission.Install(t.Context(), c, admission.Identity{}, allCapabilities)
			if err != nil {
				t.Fatal(err)
			}
			key := "ValidatingAdmissionPolicyBinding/" + want.Name
			for list, is := range map[string]struct{ got, want bool }{
				"written":  {slices.Contains(in.Written, key), s.written},
				"newer":    {slices.Contains(in.Newer, key), s.newer},
				"deferred": {slices.Contains(in.Deferred, key), s.deferred},
				"held":     {in.Held, s.held},
			} {
				if is.got != is.want {
					t.Errorf("%s: %v, want %v", list, is.got, is.want)
				}
			}
			if in.Version.Number != s.inForce {
				t.Errorf("version %v in force, want number %d", in.Version, s.inForce)
			}
			now := &admissionv1.ValidatingAdmissionPolicyBinding{}
			must(t, c.Get(t.Context(), client.ObjectKeyFromObject(want), now))
			if ours := slices.Equal(now.Spec.ValidationActions, want.Spec.ValidationActions); ours == (s.newer || s.deferred) {
				t.Errorf("has the expected content afterwards: %v", ours)
			}
			if s.version != "" && now.Annotations["example.com/note"] != "theirs" {
				t.Errorf("other annotations were lost: %v", now.Annotations)
			}
		})
	}
}

func TestInstallWithoutMutatingPolicies(t *testing.T) {
	c := fake.NewClientBuilder().WithScheme(envtest.Scheme()).Build()
	if _, err := admission.Install(t.Context(), c, admission.Identity{}, admission.Capabilities{}); err != nil {
		t.Fatal(err)
	}
	var mutating admissionv1.MutatingAdmissionPolicyList
	must(t, c.List(t.Context(), &mutating))
	if len(mutating.Items) != 0 {
		t.Errorf("%d mutating policies were installed on a server without support", len(mutating.Items))
	}
}

func TestInstallFailsIfHoldsUnreadable(t *testing.T) {
	blind := fake.NewClientBuilder().WithScheme(envtest.Scheme()).WithInterceptorFuncs(cannotList).Build()
	if _, err := admission.Install(t.Context(), blind, admission.Identity{}, allCapabilities); err == nil || !strings.Contains(err.Error(), "list held pods") {
		t.Errorf("error %v, want the failed read", err)
	}
	var found admissionv1.ValidatingAdmissionPolicy
	if err := blind.Get(context.Background(), client.ObjectKey{Name: "holdfast-held-pods"}, &found); client.IgnoreNotFound(err) != nil || err == nil {
		t.Errorf("policies were installed although the read failed: %v", err)
	}
}

var errCannotList = errors.New("namespaces cannot be listed")
