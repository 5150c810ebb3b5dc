// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	usedClaimPolicy      = "holdfast-used-claims/"
	unwatchedClaimPolicy = "holdfast-unwatched-claims/"
	unlabelledPodPolicy  = "holdfast-unlabelled-pods/"
)

// firstPod is the state of the pod db-0 on the claim data-db-0, which runs on host node-1.
type firstPod struct {
	scenario
	shared string // annotation of the namespace
	claim  string // another claim than data-db-0
	// mounts has the value of readOnly for each container that mounts the claim.
	mounts []bool
	gated  bool // waits at the gate
}

// create creates the namespace and the pod.
func (f firstPod) create(t *testing.T, on server) scenario {
	t.Helper()
	ctx, us := t.Context(), on.client(t, holdfast)
	s := scenario{namespace: fmt.Sprintf("shop-%d", scenarios.Add(1))}
	annotations := map[string]string{v1alpha1.AnnotationClaims: f.claims + guardedClaims.claims + ",web=files@" + podName}
	if f.shared != "" {
		annotations[v1alpha1.AnnotationShared] = f.shared
	}
	must(t, us.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace, Annotations: annotations}}))
	claim := "data-db-0"
	if f.claim != "" {
		claim = f.claim
	}
	pod := podOn(s.namespace, []string{claim}, nil, nil)
	pod.Name = podName
	for i, readOnly := range f.mounts {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: fmt.Sprintf("c%d", i), Image: "db",
			VolumeMounts: []corev1.VolumeMount{{Name: "v0", MountPath: "/data", ReadOnly: readOnly}}})
	}
	if f.gated {
		withGate(v1alpha1.GateNewcomer)(pod)
	}
	if !f.unscheduled {
		pod.Spec.NodeName = hostName
	}
	if !f.unguarded {
		pod.Labels = appLabel
	}
	if f.held {
		pod.Labels = map[string]string{v1alpha1.LabelApp: "db", v1alpha1.LabelHold: incident}
	}
	if f.terminating {
		pod.Finalizers = []string{v1alpha1.FinalizerHold} // an unscheduled pod would be gone at once
	}
	must(t, us.Create(ctx, pod))
	if !f.unscheduled {
		must(t, patchStatus(`{"status":{"phase":"Running","containerStatuses":[{"name":"db","image":"db","imageID":"",`+
			`"ready":true,"restartCount":0,"state":{"running":{}}}]}}`)(ctx, on.client(t, ownKubelet), s))
	}
	if f.stopped {
		must(t, patchStatus(failed)(ctx, on.client(t, ownKubelet), s))
	}
	if f.terminating {
		must(t, deletePod(ctx, us, s))
	}
	return s
}

// unlabelledPodAttempts are requests for a pod that the manager has not labelled yet.
var unlabelledPodAttempts = map[string]struct {
	first     firstPod
	caller    identity
	request   podRequest
	refusedBy string
}{
	"force delete is refused":                            {firstPod{}, alice, forceDelete, "RemovalGradeDelete"},
	"a graceful delete is allowed":                       {firstPod{}, alice, deletePod, ""},
	"the taint manager may not delete the pod":           {firstPod{}, taintManager, deletePod, "ControllerDelete"},
	"pod GC may not fail the pod":                        {firstPod{}, podGC, patchStatus(failed), "TerminalPhase"},
	"the own kubelet may fail the pod":                   {firstPod{}, ownKubelet, patchStatus(failed), ""},
	"a user may not declare containers terminated":       {firstPod{}, alice, patchStatus(terminated), "StoppedContainers"},
	"a user may not change the address":                  {firstPod{}, alice, patchStatus(otherAddress), "PodAddress"},
	"an override cannot be set without the verb":         {firstPod{}, alice, patchPod(withOverride), "OverrideKey"},
	"Holdfast may label the pod":                         {firstPod{}, holdfast, patchPod(withApp), ""},
	"a pod on another claim may be removed":              {firstPod{claim: "scratch"}, alice, forceDelete, ""},
	"a pod on another claim may be deleted by a control": {firstPod{claim: "scratch"}, taintManager, deletePod, ""},
}

// otherPodAttempts are new pods on a claim that db-0 uses, while a manager leads.
var otherPodAttempts = map[string]struct {
	first   firstPod
	caller  identity
	pod     func(*corev1.Pod)
	refused bool
	message []string
}{
	"the first pod runs":                       {firstPod{}, alice, nil, false, nil},
	"the first pod is held":                    {firstPod{scenario: scenario{held: true}}, alice, nil, true, []string{"/backup", "claim data-db-0", "pod db-0 on host node-1", "HostIncident node-1-boot", "kubectl get hi", "guard.holdfast.dev/override", "guardedstatefulapps db"}},
	"the first pod is terminating":             {firstPod{scenario: scenario{terminating: true}}, controller("replicaset-controller"), nil, true, []string{"is terminating"}},
	"the first pod has finished":               {firstPod{scenario: scenario{terminating: true, stopped: true}}, alice, nil, false, nil},
	"the first pod never ran":                  {firstPod{scenario: scenario{terminating: true, unscheduled: true}}, alice, nil, false, nil},
	"Holdfast creates the pod":                 {firstPod{scenario: scenario{held: true}}, holdfast, nil, false, nil},
	"the pod waits at the gate":                {firstPod{scenario: scenario{held: true}}, alice, withGate(v1alpha1.GateNewcomer), false, nil},
	"the pod has another gate":                 {firstPod{scenario: scenario{held: true}}, alice, withGate("example.com/wait"), true, nil},
	"the pod uses another guarded claim":       {firstPod{scenario: scenario{held: true}}, alice, onClaim("data-db-1"), false, nil},
	"the pod is the expected one of its claim": {firstPod{scenario: scenario{held: true}}, statefulSets, expected("db-1", "data-db-1"), false, nil},
	"the pod is only expected on one claim":    {firstPod{scenario: scenario{held: true}}, statefulSets, expected("db-1", "data-db-1", "data-db-0"), true, nil},
	"the claim is shared":                      {firstPod{scenario: scenario{held: true}, claim: "files", shared: "web=files"}, alice, onClaim("files"), false, nil},
	"another claim is shared":                  {firstPod{scenario: scenario{held: true}, claim: "files", shared: "web=others,db=files"}, alice, onClaim("files"), true, nil},
	"the first pod reads a shared claim":       {firstPod{scenario: scenario{held: true}, claim: "files", shared: "web=files@readers", mounts: []bool{true}}, alice, onClaim("files"), false, nil},
	"the first pod reads and writes it":        {firstPod{scenario: scenario{held: true}, claim: "files", shared: "web=files@readers", mounts: []bool{true, false}}, alice, onClaim("files"), true, nil},
	"the first pod reads a claim for one host": {firstPod{scenario: scenario{held: true}, claim: "files", mounts: []bool{true}}, alice, onClaim("files"), true, nil},
	"the creator overrides":                    {firstPod{scenario: scenario{held: true}}, overrider, overriding, false, nil},
	"500 entries and ten claims stay within the cost limit": {firstPod{scenario: scenario{held: true, claims: strings.Repeat("other=some-other-claim-of-a-set-*@some-other-*,", 500)}},
		alice, onClaim(tenClaims()...), true, []string{"claim data-db-0"}},
	"the creator has the verb alone": {firstPod{scenario: scenario{held: true}}, overrider, nil, true, nil},
}

func onClaim(names ...string) func(*corev1.Pod) {
	return func(p *corev1.Pod) { p.Spec.Volumes = podOn("", names, nil, nil).Spec.Volumes }
}

func expected(name string, claims ...string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		p.Name = name
		onClaim(claims...)(p)
	}
}

func overriding(p *corev1.Pod) {
	p.Annotations = map[string]string{v1alpha1.AnnotationOverride: "node-1 is unplugged"}
}

// backupPod returns a pod on the claim of db-0, changed by with.
func backupPod(s scenario, with func(*corev1.Pod)) *corev1.Pod {
	pod := podOn(s.namespace, []string{"data-db-0"}, nil, nil)
	pod.Name = "backup"
	if with != nil {
		with(pod)
	}
	return pod
}

// checkPodsWithoutGate checks the policies for API servers that cannot label and gate new pods.
func checkPodsWithoutGate(t *testing.T, old server) {
	t.Run("unlabelled pods", func(t *testing.T) {
		for name, a := range unlabelledPodAttempts {
			t.Run(name, func(t *testing.T) {
				a.first.unguarded = true
				refusedBy := a.refusedBy
				if refusedBy != "" {
					refusedBy = unlabelledPodPolicy + refusedBy
				}
				checkRefusal(t, a.request(t.Context(), old.client(t, a.caller), a.first.create(t, old)), refusedBy, nil)
			})
		}
	})
	must(t, grantOverride(t.Context(), old.Client))
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: admission.DefaultNamespace, Name: admission.ManagersLease}}
	lease.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(time.Hour)}
	us := old.client(t, holdfast)
	must(t, us.Create(t.Context(), lease))
	t.Run("other pods", func(t *testing.T) {
		scenarios := map[string]scenario{}
		for name, a := range otherPodAttempts {
			scenarios[name] = a.first.create(t, old)
		}
		last := firstPod{scenario: scenario{held: true}}.create(t, old)
		eventually(t, "refusal that shows that the API server has read all pods", func() bool {
			return old.client(t, alice).Create(t.Context(), backupPod(last, nil), client.DryRunAll) != nil
		})
		for name, a := range otherPodAttempts {
			t.Run(name, func(t *testing.T) {
				s, refusedBy := scenarios[name], ""
				if a.refused {
					refusedBy = usedClaimPolicy + "ClaimStillUsed"
				}
				checkRefusal(t, old.client(t, a.caller).Create(t.Context(), backupPod(s, a.pod)), refusedBy, a.message)
			})
		}
	})
	t.Run("while no manager leads", func(t *testing.T) {
		lease.Spec.RenewTime = &metav1.MicroTime{Time: time.Now().Add(-time.Minute)}
		must(t, us.Update(t.Context(), lease))
		checkPodsWhileNobodyLeads(t, old)
	})
	must(t, us.Delete(t.Context(), lease))
	eventually(t, "other pods without a lease", func() bool {
		return old.client(t, alice).Create(t.Context(), waitingPod(scenario{namespace: "shop"}, nil), client.DryRunAll) == nil
	})
}

func checkPodsWhileNobodyLeads(t *testing.T, old server) {
	t.Helper()
	ctx, user, s := t.Context(), old.client(t, alice), firstPod{shared: "web=files"}.create(t, old)
	create := func(c client.Client, with func(*corev1.Pod)) error {
		return c.Create(ctx, backupPod(s, with), client.DryRunAll)
	}
	eventually(t, "a refusal", func() bool { return create(user, nil) != nil })
	checkRefusal(t, create(user, nil), unwatchedClaimPolicy+"ClaimUnwatched",
		[]string{"claim data-db-0 of app db", "no manager of Holdfast has led for ", "kubectl get pods -n holdfast-system"})
	checkRefusal(t, create(old.client(t, overrider), overriding), "", nil)
	for what, with := range map[string]func(*corev1.Pod){
		"the expected pod":            expected("db-1", "data-db-1"),
		"a pod without guarded claim": onClaim("scratch"),
		"a pod with the gate":         withGate(v1alpha1.GateNewcomer),
		"a pod on a shared claim":     onClaim("files"),
		"a pod without any volume":    func(p *corev1.Pod) { p.Spec.Volumes = nil },
	} {
		if err := create(user, with); err != nil {
			t.Errorf("%s is refused: %v", what, err)
		}
	}
}
