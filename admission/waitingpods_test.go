// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

const (
	waitingPodPolicy      = "holdfast-newcomers/"
	gatedWaitingPodPolicy = "holdfast-gated-newcomers/"
	gatePolicy            = "holdfast-gates/"
	noGates               = `{"spec":{"schedulingGates":null}}`
	ownNodeName           = "node-2"
)

// waitingPod returns a pod on the claim data-db-1 that is not the expected one, changed by with.
func waitingPod(s scenario, with func(*corev1.Pod)) *corev1.Pod {
	pod := podOn(s.namespace, []string{"data-db-1"}, nil, nil)
	pod.Name = "backup"
	if with != nil {
		with(pod)
	}
	return pod
}

func onNode(p *corev1.Pod) { p.Spec.NodeName = ownNodeName }

func onNodeWith(annotation string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		onNode(p)
		p.Annotations = map[string]string{annotation: "x"}
	}
}

func expectedPodOnNode(p *corev1.Pod) { p.Name, p.Spec.NodeName = "db-1", ownNodeName }

func withGate(name string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: name}}
	}
}

// createWaitingPod creates a pod that must wait.
func createWaitingPod(with func(*corev1.Pod)) podRequest {
	return func(ctx context.Context, c client.Client, s scenario) error {
		return c.Create(ctx, waitingPod(s, with))
	}
}

// onWaitingPod creates a pod that must wait, prepares it, and then calls do.
func onWaitingPod(do func(context.Context, client.Client, *corev1.Pod) error, prepare ...podRequest) podRequest {
	return func(ctx context.Context, c client.Client, s scenario) error {
		if err := clientOf(alice).Create(ctx, waitingPod(s, nil)); err != nil {
			return err
		}
		for _, p := range prepare {
			if err := p(ctx, c, s); err != nil {
				return err
			}
		}
		return do(ctx, c, waitingPod(s, nil))
	}
}

func liftGate(ctx context.Context, c client.Client, p *corev1.Pod) error {
	return c.Patch(ctx, p, rawPatch(noGates))
}

// overrideWaitingPod sets the override annotation on the waiting pod.
func overrideWaitingPod(ctx context.Context, _ client.Client, s scenario) error {
	return clientOf(overrider).Patch(ctx, waitingPod(s, nil), rawPatch(withOverride))
}

// clientOf is identity.client for functions without a testing.T.
func clientOf(id identity) client.Client {
	c, err := client.New(id.config(), client.Options{Scheme: envtest.Scheme()})
	if err != nil {
		panic(err)
	}
	return c
}

var guardedClaims = scenario{claims: "db=data-db-*@db-*"}

// waitingPodAttempts are requests for pods on claims that another pod may be using.
var waitingPodAttempts = map[string]attempt{
	"a pod that must wait may be created":                  {guardedClaims, alice, createWaitingPod(nil), "", nil},
	"a pod that must wait may have the gate already":       {guardedClaims, alice, createWaitingPod(withGate(v1alpha1.GateNewcomer)), "", nil},
	"a pod that must wait may have another gate":           {guardedClaims, alice, createWaitingPod(withGate("example.com/wait")), "", nil},
	"a pod with an override may not name its node":         {guardedClaims, overrider, createWaitingPod(onNodeWith(v1alpha1.AnnotationOverride)), waitingPodPolicy + "NewcomerOnNode", []string{"/backup", "app db guards", "nodeSelector"}},
	"a pod that Holdfast creates may not name its node":    {guardedClaims, holdfast, createWaitingPod(onNode), waitingPodPolicy + "NewcomerOnNode", nil},
	"a mirror pod may not name its node":                   {guardedClaims, otherKubelet, createWaitingPod(onNodeWith(corev1.MirrorPodAnnotationKey)), waitingPodPolicy + "NewcomerOnNode", nil},
	"the expected pod may name its node":                   {guardedClaims, alice, createWaitingPod(expectedPodOnNode), "", nil},
	"a pod without guarded claims may name its node":       {scenario{claims: "db=log-*@db-*"}, alice, createWaitingPod(onNode), "", nil},
	"a pod may not have an unknown gate of Holdfast":       {guardedClaims, alice, createWaitingPod(withGate("guard.holdfast.dev/other")), newGuardedPods + "BornGuarded", []string{"gate guard.holdfast.dev/other"}},
	"a user may not remove the gate":                       {guardedClaims, alice, onWaitingPod(liftGate), gatePolicy + "NewcomerGate", []string{"/backup", "guard.holdfast.dev/newcomer", "may still be writing", "kubectl guard override"}},
	"the job controller may not remove the gate":           {guardedClaims, controller("job-controller"), onWaitingPod(liftGate), gatePolicy + "NewcomerGate", nil},
	"the scheduler may not remove the gate":                {guardedClaims, scheduler, onWaitingPod(liftGate), gatePolicy + "NewcomerGate", nil},
	"the gate cannot be removed with the verb alone":       {guardedClaims, overrider, onWaitingPod(liftGate), gatePolicy + "NewcomerGate", nil},
	"the gate cannot be removed with the annotation alone": {guardedClaims, alice, onWaitingPod(liftGate, overrideWaitingPod), gatePolicy + "NewcomerGate", nil},
	"the gate can be removed with verb and annotation":     {guardedClaims, overrider, onWaitingPod(liftGate, overrideWaitingPod), "", nil},
	"Holdfast may remove the gate":                         {guardedClaims, holdfast, onWaitingPod(liftGate), "", nil},
	"a user may delete a waiting pod":                      {guardedClaims, alice, onWaitingPod(func(ctx context.Context, c client.Client, p *corev1.Pod) error { return c.Delete(ctx, p) }), "", nil},
	"a user may remove another gate":                       {scenario{}, alice, createAndLiftOtherGate, "", nil},
}

// createAndLiftOtherGate creates a pod with a gate that is not Holdfast's, and removes the gate.
func createAndLiftOtherGate(ctx context.Context, c client.Client, s scenario) error {
	pod := waitingPod(s, withGate("example.com/wait"))
	if err := c.Create(ctx, pod); err != nil {
		return err
	}
	return liftGate(ctx, c, pod)
}

func TestWaitingPods(t *testing.T) { runAll(t, waitingPodAttempts) }

// TestGatedPodCannotBeBound checks that the API server refuses to bind gated pods, through both resources for bindings.
func TestGatedPodCannotBeBound(t *testing.T) {
	ctx := withPolicies(t)
	s := guardedClaims.create(ctx, t)
	must(t, alice.client(t).Create(ctx, waitingPod(s, nil)))
	must(t, alice.client(t).Create(ctx, podOn(s.namespace, []string{"data-db-1"}, nil, nil))) // db-1, the expected pod
	for _, who := range []identity{alice, scheduler, holdfast} {
		clientset := kubernetes.NewForConfigOrDie(who.config())
		for way, bind := range map[string]func(pod string) error{
			"pods/binding": func(pod string) error {
				return clientset.CoreV1().Pods(s.namespace).Bind(ctx, binding(s.namespace, pod), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			},
			"bindings": func(pod string) error {
				return clientset.CoreV1().RESTClient().Post().Namespace(s.namespace).Resource("bindings").
					VersionedParams(&metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}, metav1.ParameterCodec).
					Body(binding(s.namespace, pod)).Do(ctx).Error()
			},
		} {
			if err := bind("backup"); !apierrors.IsConflict(err) || !strings.Contains(err.Error(), "schedulingGates") {
				t.Errorf("%s as %s: the gated pod was bound: %v", way, who.user, err)
			}
			if err := bind("db-1"); err != nil {
				t.Errorf("%s as %s: the expected pod was not bound: %v", way, who.user, err)
			}
		}
	}
}

func binding(namespace, pod string) *corev1.Binding {
	return &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: pod}, Target: corev1.ObjectReference{Kind: "Node", Name: ownNodeName}}
}

// TestWithoutMutatingPolicies covers Kubernetes 1.30 to 1.35, which have no MutatingAdmissionPolicy. Its API server
// emulates 1.34, the oldest version that it can. All checks must pass except for label and gate at creation. If the
// policies that need the MutatingAdmissionPolicy are installed without it, pods on guarded claims must have label and
// gate in their template.
func TestWithoutMutatingPolicies(t *testing.T) {
	ctx, old := t.Context(), startEmulating(t, 34)
	us, user, other := old.client(t, holdfast), old.client(t, alice), scenario{namespace: "shop"}

	checkPodsWithoutGate(t, old)
	checkCopiesAreTolerated(t, old)
	checkReplacedKeys(t, old, refuses)
	checkEvictionsAtOnce(t, old, refuses)
	checkLastPatch(t, us, user, "")
	checkDroppedVolumeLabel(t, us, user)

	// Pods get neither label nor gate, but templates may contain both.
	plainOne := waitingPod(other, nil)
	must(t, user.Create(ctx, plainOne, client.DryRunAll))
	if plainOne.Labels[v1alpha1.LabelApp] != "" || len(plainOne.Spec.SchedulingGates) != 0 {
		t.Errorf("without the policy a pod got labels %v and gates %v", plainOne.Labels, plainOne.Spec.SchedulingGates)
	}
	optedIn := func(p *corev1.Pod) { withGate(v1alpha1.GateNewcomer)(p); p.Labels = appLabel }
	must(t, user.Create(ctx, waitingPod(other, optedIn)))
	checkRefusal(t, liftGate(ctx, user, waitingPod(other, nil)), gatePolicy+"NewcomerGate", nil)
	must(t, liftGate(ctx, us, waitingPod(other, nil)))
	gateOnly := waitingPod(other, withGate(v1alpha1.GateNewcomer))
	gateOnly.Name = "gate-only"
	must(t, user.Create(ctx, gateOnly))
	checkRefusal(t, liftGate(ctx, user, gateOnly), gatePolicy+"NewcomerGate", nil)
	checkRefusal(t, user.Create(ctx, waitingPod(other, onNode), client.DryRunAll), waitingPodPolicy+"NewcomerOnNode", nil)
	wrong := waitingPod(other, func(p *corev1.Pod) { p.Labels = map[string]string{v1alpha1.LabelApp: "other"} })
	checkRefusal(t, user.Create(ctx, wrong, client.DryRunAll), newGuardedPods+"BornGuarded", []string{"a pod of app db"})

	// With the policies that rely on MutatingAdmissionPolicy, pods without label or gate are refused.
	for _, o := range admission.Objects(admission.Identity{}, allCapabilities) {
		switch o.(type) {
		case *admissionv1.ValidatingAdmissionPolicy, *admissionv1.ValidatingAdmissionPolicyBinding:
			must(t, client.IgnoreAlreadyExists(us.Create(ctx, o)))
		}
	}
	gated := waitingPod(other, withGate(v1alpha1.GateNewcomer))
	gated.Name = "gated"
	expectedPod := podOn("shop", []string{"data-db-1"}, appLabel, nil)
	eventually(t, "refusal of a waiting pod without gate", func() bool {
		err := user.Create(ctx, waitingPod(other, func(p *corev1.Pod) { p.Name, p.Labels = "ungated", appLabel }), client.DryRunAll)
		return err != nil && strings.Contains(err.Error(), "[UngatedNewcomer] ")
	})
	checkRefusal(t, user.Create(ctx, waitingPod(other, func(p *corev1.Pod) { p.Name, p.Labels = "ungated", appLabel }), client.DryRunAll),
		gatedWaitingPodPolicy+"UngatedNewcomer", []string{"/ungated", "app db guards", "holdfast-label-pods"})
	checkRefusal(t, us.Create(ctx, waitingPod(other, func(p *corev1.Pod) { p.Name, p.Labels = "ungated", appLabel }), client.DryRunAll),
		gatedWaitingPodPolicy+"UngatedNewcomer", nil)
	checkRefusal(t, user.Create(ctx, gated.DeepCopy(), client.DryRunAll), gatedWaitingPodPolicy+"BornUnguarded", []string{"guard.holdfast.dev/app=db"})
	gated.Labels = appLabel
	must(t, user.Create(ctx, gated, client.DryRunAll))
	must(t, user.Create(ctx, expectedPod.DeepCopy(), client.DryRunAll))
	expectedPod.Labels = nil
	checkRefusal(t, user.Create(ctx, expectedPod, client.DryRunAll), gatedWaitingPodPolicy+"BornUnguarded", nil)
	must(t, user.Create(ctx, podOn("shop", []string{"scratch"}, nil, nil), client.DryRunAll))
}

// server is the API server of one test.
type server struct{ *envtest.Cluster }

func (s server) client(t *testing.T, id identity) client.Client {
	t.Helper()
	c, err := client.New(id.impersonated(s.Config), client.Options{Scheme: envtest.Scheme()})
	must(t, err)
	return c
}

// TestOldestVersionWithMutatingPolicies checks that an API server that emulates 1.36 serves MutatingAdmissionPolicy by
// default, and accepts and enforces all policies.
func TestOldestVersionWithMutatingPolicies(t *testing.T) {
	s := startEmulating(t, mutatingSince)
	checkReplacedKeys(t, s, repairs)
	checkEvictionsAtOnce(t, s, repairs)
	checkNamedNode(t, s)
	checkLastPatch(t, s.client(t, holdfast), s.client(t, alice), "true")
	backup := waitingPod(scenario{namespace: "shop"}, nil)
	must(t, s.client(t, alice).Create(t.Context(), backup))
	if backup.Labels[v1alpha1.LabelApp] != "db" || !slices.Contains(backup.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer}) {
		t.Errorf("the new pod has labels %v and gates %v", backup.Labels, backup.Spec.SchedulingGates)
	}
}

// startEmulating starts an API server with the resources and expressions of Kubernetes 1.minor. It creates the
// namespace shop, installs the policies for that version, and waits until they are in force.
func startEmulating(t *testing.T, minor uint) server {
	t.Helper()
	c, err := envtest.Start(t.Context(), fmt.Sprintf("emulated-version=1.%d", minor))
	must(t, err)
	t.Cleanup(func() { must(t, c.Stop()) })
	s := server{c}
	must(t, grantAll(t.Context(), c.Client))
	us := s.client(t, holdfast)
	eventually(t, "permissions for all users", func() bool {
		return us.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "any"}}, client.DryRunAll) == nil
	})
	for name, annotations := range map[string]map[string]string{
		admission.DefaultNamespace: nil,
		"shop":                     {v1alpha1.AnnotationClaims: guardedClaims.claims},
	} {
		must(t, us.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: annotations}}))
	}
	caps, err := admission.CapabilitiesOf(v1alpha1.GuardConfigStatus{}, us.RESTMapper())
	must(t, err)
	if caps != capabilities(minor) {
		t.Fatalf("capabilities of an API server of 1.%d: %+v, want %+v", minor, caps, capabilities(minor))
	}
	in, err := admission.Install(t.Context(), us, admission.Identity{}, caps)
	must(t, err)
	for _, name := range in.Written {
		if !caps.MutatingPolicies && (strings.Contains(name, "Mutating") || strings.Contains(name, "holdfast-gated-newcomers")) {
			t.Errorf("%s was installed on a server without mutating policies", name)
		}
	}
	awaitPoliciesOn(t, s, caps)
	return s
}

// awaitPoliciesOn waits until the server passes all checks.
func awaitPoliciesOn(t *testing.T, s server, caps admission.Capabilities) {
	t.Helper()
	proof, err := admission.Prove(t.Context(), admission.Canary{Holdfast: s.client(t, holdfast), Capabilities: caps, Timeout: 30 * time.Second,
		Servers: []admission.Server{{Name: "emulating", Probe: s.client(t, canary)}}})
	must(t, err)
	if !proof.Complete() {
		t.Fatalf("not in force:\n%s", strings.Join(proof.Failures(), "\n"))
	}
	if slices.Contains(proof.Servers[0].Proven, "label and gate at birth") != caps.MutatingPolicies {
		t.Errorf("server with capabilities %+v: proven checks %q", caps, proof.Servers[0].Proven)
	}
}
