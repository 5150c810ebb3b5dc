// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// labelCases are the annotation of the namespace, the claims of a new pod, and its expected label.
var labelCases = map[string]struct {
	annotation string
	claims     []string
	label      string
}{
	"the exact claim":                                       {"db=data-db-0", []string{"data-db-0"}, "db"},
	"another claim":                                         {"db=data-db-0", []string{"data-db-1"}, ""},
	"no claim":                                              {"db=data-db-0", nil, ""},
	"a future ordinal":                                      {"db=data-db-*", []string{"data-db-17"}, "db"},
	"a star only matches digits":                            {"db=data-db-*", []string{"data-db-x-0"}, ""},
	"a star matches at least one digit":                     {"db=data-db-*", []string{"data-db-"}, ""},
	"a dot only matches a dot":                              {"db=data.db-*", []string{"data-db-0"}, ""},
	"the pod's second claim":                                {"db=data-db-*", []string{"scratch", "data-db-0"}, "db"},
	"the second entry":                                      {"a=data-a-*, db=data-db-*", []string{"data-db-0"}, "db"},
	"the first of two matching entries":                     {"a=shared,db=data-db-*", []string{"data-db-0", "shared"}, "a"},
	"spaces and invalid entries are ignored":                {" , broken,,db = x, db=data-db-*", []string{"data-db-0"}, "db"},
	"an empty annotation":                                   {"", []string{"data-db-0"}, ""},
	"a star alone does not match a name with letters":       {"db=*", []string{"data-db-0"}, ""},
	"a star alone matches a name of digits":                 {"db=*", []string{"0"}, "db"},
	"a star after a digit":                                  {"db=data-db1*", []string{"data-db12"}, "db"},
	"a claim with a dot":                                    {"a=data-db-*,db=data.db-*", []string{"data.db-0"}, "db"},
	"a claim that would be no valid pattern":                {"db=data-db-*", []string{"a(b", "data-db-0"}, "db"},
	"two entries of one app":                                {"db=data-db-*,db=log-db-*", []string{"log-db-3"}, "db"},
	"500 entries and ten claims stay within the cost limit": {strings.Repeat("other=some-other-claim-of-a-set-*,", 500) + "db=data-db-*", tenClaims(), "db"},
}

func tenClaims() []string {
	var names []string
	for i := range 9 {
		names = append(names, fmt.Sprintf("some-other-claim-of-a-setting-%d", i))
	}
	return append(names, "data-db-0")
}

func TestNewPodGetsAppLabel(t *testing.T) {
	ctx := withPolicies(t)
	us, user := holdfast.client(t), alice.client(t)
	for name, l := range labelCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := admission.AppOf(l.annotation, l.claims); got != l.label {
				t.Errorf("AppOf returns %q, want %q", got, l.label)
			}
			ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
				GenerateName: "births-", Annotations: map[string]string{v1alpha1.AnnotationClaims: l.annotation},
			}}
			must(t, us.Create(ctx, ns))
			for _, labels := range []map[string]string{nil, {"example.com/team": "a"}} {
				pod := podOn(ns.Name, l.claims, labels, nil)
				must(t, user.Create(ctx, pod, client.DryRunAll))
				if got := pod.Labels[v1alpha1.LabelApp]; got != l.label {
					t.Errorf("the pod with labels %v got %q, want %q", labels, got, l.label)
				}
				if pod.Labels["example.com/team"] != labels["example.com/team"] {
					t.Errorf("the pod's own labels were changed to %v", pod.Labels)
				}
			}
		})
	}
}

// gateCases are the annotation of the namespace, a new pod and its claims, and whether it must wait at the gate.
var gateCases = map[string]struct {
	annotation string
	pod        string // empty: the API server generates the name
	claims     []string
	mustWait   bool
}{
	"a pod without guarded claims":                          {"db=data-db-*@db-*", "db-1", []string{"scratch"}, false},
	"the expected pod":                                      {"db=data-db-*@db-*", "db-1", []string{"data-db-1"}, false},
	"a pod of another ordinal":                              {"db=data-db-*@db-*", "db-1", []string{"data-db-2"}, true},
	"an ordinal with a leading zero":                        {"db=data-db-*@db-*", "db-1", []string{"data-db-01"}, true},
	"a pod of another workload":                             {"db=data-db-*@db-*", "backup", []string{"data-db-1"}, true},
	"a name that ends like the expected pod":                {"db=data-db-*@db-*", "my-db-1", []string{"data-db-1"}, true},
	"a name that begins like the expected pod":              {"db=data-db-*@db-*", "db-1-x", []string{"data-db-1"}, true},
	"a pod with a generated name":                           {"db=data-db-*@db-*", "", []string{"data-db-1"}, true},
	"an entry without expected pod":                         {"db=shared", "db-0", []string{"shared"}, true},
	"an entry without expected pod, generated name":         {"db=shared", "", []string{"shared"}, true},
	"an expected pod without star":                          {"db=shared@db-0", "db-0", []string{"shared"}, false},
	"another pod than the expected one":                     {"db=shared@db-0", "db-1", []string{"shared"}, true},
	"one expected pod for the claims of all ordinals":       {"db=data-db-*@first", "first", []string{"data-db-7"}, false},
	"a star in the expected pod but not in the claim":       {"db=shared@db-*", "db-0", []string{"shared"}, true},
	"expected on one of two claims":                         {"db=data-db-*@db-*,db=shared", "db-0", []string{"data-db-0", "shared"}, true},
	"expected on both claims":                               {"db=data-db-*@db-*,db=log-db-*@db-*", "db-0", []string{"data-db-0", "log-db-0"}, false},
	"two apps expect different pods":                        {"a=shared@a-0,b=shared@b-0", "a-0", []string{"shared"}, true},
	"two apps expect the same pod":                          {"a=shared@a-0,b=shared@a-0", "a-0", []string{"shared"}, false},
	"only one of two apps expects the pod":                  {"a=data-db-*@db-*,b=data-db-0", "db-0", []string{"data-db-0"}, true},
	"two at signs in an entry":                              {"db=shared@db-0@db-1", "db-0", []string{"shared"}, true},
	"500 entries and ten claims stay within the cost limit": {strings.Repeat("other=some-other-claim-of-a-set-*@some-other-*,", 500) + "db=data-db-*@db-*", "db-0", tenClaims(), false},
	"500 entries of one claim stay within the cost limit":   {strings.Repeat("db=data-db-*@db-*,", 500), "db-0", tenClaims(), false},
}

func TestUnexpectedPodGetsGate(t *testing.T) {
	ctx := withPolicies(t)
	us, user := holdfast.client(t), alice.client(t)
	theirs := corev1.PodSchedulingGate{Name: "example.com/theirs"}
	ours := corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer}
	for name, n := range gateCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := admission.MustWait(n.annotation, n.pod, n.claims); got != n.mustWait {
				t.Errorf("MustWait returns %v, want %v", got, n.mustWait)
			}
			ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
				GenerateName: "waiting-", Annotations: map[string]string{v1alpha1.AnnotationClaims: n.annotation},
			}}
			must(t, us.Create(ctx, ns))
			for _, before := range [][]corev1.PodSchedulingGate{nil, {theirs}} {
				var labels map[string]string
				if before != nil {
					labels = map[string]string{"app": "db"} // the selector that it matches does not matter
				}
				pod := podOn(ns.Name, n.claims, labels, nil)
				pod.Name, pod.Spec.SchedulingGates = n.pod, before
				if n.pod == "" {
					pod.GenerateName = "db-"
				}
				must(t, user.Create(ctx, pod, client.DryRunAll))
				want := slices.Clone(before)
				if n.mustWait {
					want = append(want, ours)
				}
				if !slices.Equal(pod.Spec.SchedulingGates, want) {
					t.Errorf("the pod created with gates %v has %v, want %v", before, pod.Spec.SchedulingGates, want)
				}
			}
		})
	}
}

func TestAnnotationsRoundTrip(t *testing.T) {
	claims := []admission.Claim{{App: "db", Name: admission.OrdinalClaims("data", "db"), ExpectedPod: admission.OrdinalPods("db")}, {App: "queue", Name: "log-queue-0"}}
	if got := admission.FormatClaims(claims); got != "db=data-db-*@db-*,queue=log-queue-0" {
		t.Errorf("FormatClaims returns %q", got)
	}
	if got := admission.ParseClaims(admission.FormatClaims(claims)); fmt.Sprint(got) != fmt.Sprint(claims) {
		t.Errorf("ParseClaims returns %v", got)
	}
	holds := []admission.Hold{{Pod: "db-0", Incident: "node-1-boot"}, {Pod: "db-1", Incident: "node-2-boot"}}
	if got := admission.FormatHeld(holds); got != "db-0=node-1-boot,db-1=node-2-boot" {
		t.Errorf("FormatHeld returns %q", got)
	}
	if got := admission.ParseHeld(admission.FormatHeld(holds)); fmt.Sprint(got) != fmt.Sprint(holds) {
		t.Errorf("ParseHeld returns %v", got)
	}
}

// BenchmarkBystander creates an unguarded pod with a claim, in namespaces with more and more guarded claims.
func BenchmarkBystander(b *testing.B) {
	if err := installPolicies(); err != nil {
		b.Fatal(err)
	}
	for _, n := range []int{1, 60, 500} {
		var entries []string
		for i := range n {
			entries = append(entries, fmt.Sprintf("db%[1]d=data-db%[1]d-*@db%[1]d-*", i))
		}
		ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
			GenerateName: "bystander-", Annotations: map[string]string{v1alpha1.AnnotationClaims: strings.Join(entries, ",")},
		}}
		if err := holdfast.client(b).Create(b.Context(), ns); err != nil {
			b.Fatal(err)
		}
		b.Run(fmt.Sprint(n, " claims"), func(b *testing.B) {
			user := alice.client(b)
			for b.Loop() {
				if err := user.Create(b.Context(), podOn(ns.Name, []string{"data-web-0"}, nil, nil), client.DryRunAll); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
