// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// treatment is what an API server does with a request that could be repaired.
type treatment int

const (
	repairs treatment = iota + 1
	refuses
)

func TestRepairs(t *testing.T) {
	withPolicies(t)
	checkReplacedKeys(t, server{cluster}, repairs)
	checkEvictionsAtOnce(t, server{cluster}, repairs)
	checkNamedNode(t, server{cluster})
}

// newNamespace creates a namespace with one of Holdfast's lists, and returns its name.
func (s server) newNamespace(t *testing.T, list, entries string) string {
	t.Helper()
	ns := namespace(map[string]string{list: entries})(fmt.Sprintf("repairs-%d", scenarios.Add(1)))
	must(t, s.client(t, holdfast).Create(t.Context(), ns))
	return ns.GetName()
}

// checkReplacedKeys writes objects again without Holdfast's keys, as kubectl replace does.
func checkReplacedKeys(t *testing.T, s server, want treatment) {
	manager, user := s.client(t, holdfast), s.client(t, alice)
	home := s.newNamespace(t, v1alpha1.AnnotationClaims, guardedClaims.claims)
	pod := newPod(home, podName)
	pod.Labels = map[string]string{v1alpha1.LabelApp: "db", v1alpha1.LabelTraffic: "true"}
	pod.Annotations = map[string]string{v1alpha1.AnnotationConstraints: "on=node-1"}
	app := guardedApp(v1alpha1.FinalizerApp)(home)
	app.SetNamespace(home)
	for rule, o := range map[string]client.Object{
		guardedPods + "PodKeys":             pod,
		appPolicy + "AppKeys":               app,
		nodePolicy + "NodeKeys":             node(maps.Clone(carries), nil)(home),
		namespacePolicy + "NamespaceKeys":   namespace(maps.Clone(holdfastAnnotations))(home + "-replaced"),
		attachmentPolicy + "AttachmentKeys": volumeAttachment(maps.Clone(volume), nil)(home),
		driverPolicy + "DriverKeys":         csiDriver(maps.Clone(volume), nil)(home),
	} {
		t.Run("replaced keys/"+rule, func(t *testing.T) {
			must(t, manager.Create(t.Context(), o))
			for _, theirs := range []map[string]string{nil, {"team": "a"}} {
				got := withOnlyLabels(o, theirs)
				var err error
				eventually(t, "the schema of a new CRD in the mutating policies", func() bool {
					err = user.Update(t.Context(), got, client.DryRunAll)
					return !apierrors.IsServiceUnavailable(err)
				})
				if want == refuses {
					checkRefusal(t, err, rule, []string{"(- ", "instead of replacing it"})
					continue
				}
				must(t, err)
				if got.GetLabels()["team"] != theirs["team"] {
					t.Errorf("the client's label is lost: %v", got.GetLabels())
				}
				delete(got.GetLabels(), "team")
				if keysOf(got) != keysOf(o) {
					t.Errorf("the keys are %s, want %s", keysOf(got), keysOf(o))
				}
			}
			got := withOnlyLabels(o, nil)
			must(t, manager.Update(t.Context(), got))
			if keysOf(got) == keysOf(o) {
				t.Errorf("the manager cannot remove %s", keysOf(o))
			}
		})
	}
}

func withOnlyLabels(o client.Object, labels map[string]string) client.Object {
	o = o.DeepCopyObject().(client.Object)
	o.SetLabels(maps.Clone(labels))
	o.SetAnnotations(nil)
	o.SetFinalizers(nil)
	return o
}

func keysOf(o client.Object) string {
	return fmt.Sprint(o.GetLabels(), o.GetAnnotations(), o.GetFinalizers())
}

func TestHoldIsPutBackUnlessOverridden(t *testing.T) {
	ctx := withPolicies(t)
	for reason, want := range map[string]string{"": incident, "node-1 is off": ""} {
		pod := newPod(scenario{held: true, override: reason}.create(ctx, t).namespace, podName)
		must(t, overrider.client(t).Patch(ctx, pod, rawPatch(withoutHold)))
		if got := pod.Labels[v1alpha1.LabelHold]; got != want {
			t.Errorf("with the override %q the pod is held by %q, want %q", reason, got, want)
		}
	}
}

func TestMaintenanceIsNotPutBack(t *testing.T) {
	ctx := withPolicies(t)
	n := node(maps.Clone(carries), map[string]string{v1alpha1.AnnotationMaintenance: "30m"})("maintenance-ends")
	must(t, holdfast.client(t).Create(ctx, n))
	n = withOnlyLabels(n, nil)
	must(t, maintainer.client(t).Update(ctx, n))
	if len(n.GetAnnotations()) > 0 {
		t.Errorf("the node still has %v", n.GetAnnotations())
	}
}

// checkEvictionsAtOnce evicts scheduled pods with a grace period of 0.
func checkEvictionsAtOnce(t *testing.T, s server, want treatment) {
	guarded := s.newNamespace(t, v1alpha1.AnnotationClaims, guardedClaims.claims)
	for name, c := range map[string]struct {
		namespace string
		caller    identity
		removed   bool
	}{
		"beside guarded claims":                {guarded, alice, false},
		"beside a held pod":                    {s.newNamespace(t, v1alpha1.AnnotationHeld, "other-0=x"), alice, false},
		"beside an app with the canary's name": {s.newNamespace(t, v1alpha1.AnnotationClaims, "holdfast-canary=holdfast-canary-claim"), alice, false},
		"where nothing is guarded":             {s.newNamespace(t, v1alpha1.AnnotationClaims, ""), alice, true},
		"of a manager":                         {admission.DefaultNamespace, alice, true},
		"by Holdfast":                          {guarded, holdfast, true},
	} {
		t.Run("eviction "+name, func(t *testing.T) {
			pod := newPod(c.namespace, fmt.Sprintf("holdfast-manager-%d", scenarios.Add(1)))
			onNode(pod)
			must(t, s.Client.Create(t.Context(), pod))
			err := s.client(t, c.caller).SubResource("eviction").Create(t.Context(), pod, &policyv1.Eviction{DeleteOptions: metav1.NewDeleteOptions(0)})
			if want == refuses && !c.removed {
				checkRefusal(t, err, evictions+"RemovalGradeEviction", []string{pod.Name, "grace period 0", "has guarded apps", "kubectl get hi"})
				return
			}
			must(t, err)
			err = s.Client.Get(t.Context(), client.ObjectKeyFromObject(pod), pod)
			if removed := apierrors.IsNotFound(err); removed != c.removed {
				t.Fatalf("the pod is removed: %v, want %v", removed, c.removed)
			}
			if grace := ptr.Deref(pod.DeletionGracePeriodSeconds, 0); !c.removed && grace != 1 {
				t.Errorf("the grace period is %d s, want 1", grace)
			}
		})
	}
}

func TestGuardedPodWithoutGraceWaitsForItsKubelet(t *testing.T) {
	ctx, user := withPolicies(t), alice.client(t)
	for claim, stays := range map[string]bool{"data-db-1": true, "scratch": false} {
		for way, end := range map[string]func(*corev1.Pod) error{
			"delete":   func(p *corev1.Pod) error { return user.Delete(ctx, p) },
			"eviction": func(p *corev1.Pod) error { return user.SubResource("eviction").Create(ctx, p, &policyv1.Eviction{}) },
		} {
			pod := podOn(guardedClaims.create(ctx, t).namespace, []string{claim}, nil, nil)
			onNode(pod)
			pod.Spec.TerminationGracePeriodSeconds = new(int64(0))
			must(t, user.Create(ctx, pod))
			must(t, end(pod))
			if err := user.Get(ctx, client.ObjectKeyFromObject(pod), pod); (err == nil) != stays {
				t.Errorf("reading the pod on claim %s after its %s: %v; want it to stay: %v", claim, way, err, stays)
			}
		}
	}
}

// checkNamedNode creates pods that must wait and name their Node.
func checkNamedNode(t *testing.T, s server) {
	type term = corev1.NodeSelectorTerm
	named := []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{ownNodeName}}}
	notThird := []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{"node-3"}}}
	zoned := []corev1.NodeSelectorRequirement{{Key: "zone", Operator: corev1.NodeSelectorOpExists}}
	preferred := []corev1.PreferredSchedulingTerm{{Weight: 1, Preference: term{MatchExpressions: zoned}}}
	beside := &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{TopologyKey: "zone"}}}
	requires := func(terms ...term) *corev1.NodeAffinity {
		return &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: terms}}
	}
	only := requires(term{MatchFields: named})
	alsoPreferring := only.DeepCopy()
	alsoPreferring.PreferredDuringSchedulingIgnoredDuringExecution = preferred

	user := s.client(t, alice)
	home := scenario{namespace: s.newNamespace(t, v1alpha1.AnnotationClaims, guardedClaims.claims)}
	for name, c := range map[string]struct{ given, want *corev1.Affinity }{
		"no affinity":    {nil, &corev1.Affinity{NodeAffinity: only}},
		"a pod affinity": {&corev1.Affinity{PodAffinity: beside}, &corev1.Affinity{PodAffinity: beside, NodeAffinity: only}},
		"a preference": {
			&corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{PreferredDuringSchedulingIgnoredDuringExecution: preferred}},
			&corev1.Affinity{NodeAffinity: alsoPreferring}},
		"two terms": {
			&corev1.Affinity{NodeAffinity: requires(term{MatchExpressions: zoned}, term{MatchFields: notThird})},
			&corev1.Affinity{NodeAffinity: requires(term{MatchExpressions: zoned, MatchFields: named}, term{MatchFields: slices.Concat(named, notThird)})}},
	} {
		t.Run("named node with "+name, func(t *testing.T) {
			pod := waitingPod(home, onNode)
			pod.Name = ""
			pod.GenerateName = "backup-"
			pod.Spec.Affinity = c.given.DeepCopy()
			must(t, user.Create(t.Context(), pod, client.DryRunAll))
			if pod.Spec.NodeName != "" || !slices.Equal(pod.Spec.SchedulingGates, []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}) {
				t.Errorf("the pod has the node %q and the gates %v", pod.Spec.NodeName, pod.Spec.SchedulingGates)
			}
			if !equality.Semantic.DeepEqual(pod.Spec.Affinity, c.want) {
				t.Errorf("the affinity is %v, want %v", pod.Spec.Affinity, c.want)
			}
		})
	}
	expected := waitingPod(home, expectedPodOnNode)
	must(t, user.Create(t.Context(), expected, client.DryRunAll))
	if expected.Spec.NodeName != ownNodeName {
		t.Error("a pod that need not wait has lost its node")
	}
}
