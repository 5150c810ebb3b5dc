// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	exposed       = "db=data-db-*@nobody"
	hasWriter     = usedClaimPolicy + "ClaimHasWriter"
	stillUsed     = usedClaimPolicy + "ClaimStillUsed"
	sparesBackups = exposed + ",db=data-db-*@cronjob.backup"
)

func ownedBy(kind, name string) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		p.Name, p.GenerateName = "", name+"-"
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: "no-controller", UID: "other"},
			{APIVersion: "example.com/v1", Kind: kind, Name: name, UID: "owner", Controller: new(true)}}
	}
}

// mounting gives a pod a container for each value of readOnly.
func mounting(readOnly ...bool) func(*corev1.Pod) {
	return func(p *corev1.Pod) {
		for i, only := range readOnly {
			p.Spec.InitContainers = append(p.Spec.InitContainers, corev1.Container{Name: strings.Repeat("c", i+1), Image: "db",
				VolumeMounts: []corev1.VolumeMount{{Name: "v0", MountPath: "/data", ReadOnly: only}}})
		}
	}
}

func readOnlyVolume(p *corev1.Pod) { p.Spec.Volumes[0].PersistentVolumeClaim.ReadOnly = true }

// secondWriterAttempts are new pods on the claim of db-0.
var secondWriterAttempts = map[string]struct {
	first     firstPod
	caller    identity
	pod       func(*corev1.Pod)
	refusedBy string
}{
	"a writer beside a running pod is refused":        {firstPod{shared: exposed}, alice, nil, hasWriter},
	"so is one beside a pod that may get any node":    {firstPod{shared: exposed, scenario: scenario{unscheduled: true}}, alice, nil, hasWriter},
	"so is one with a reading and a writing mount":    {firstPod{shared: exposed}, alice, mounting(true, false), hasWriter},
	"so is one on a claim that is listed by its name": {firstPod{claim: "files", shared: "web=files@nobody"}, alice, onClaim("files"), hasWriter},
	"an attachment keeps other nodes away":            {firstPod{shared: "web=files@nobody"}, alice, nil, ""},
	"a pod with the gate waits there":                 {firstPod{shared: exposed}, alice, withGate(v1alpha1.GateNewcomer), ""},
	"a pod with a read-only mount starts":             {firstPod{shared: exposed}, alice, mounting(true), ""},
	"a pod with a read-only volume starts":            {firstPod{shared: exposed}, alice, readOnlyVolume, ""},
	"a writer starts beside a reader":                 {firstPod{shared: exposed, mounts: []bool{true}}, alice, nil, ""},
	"a writer starts beside a pod at the gate":        {firstPod{shared: exposed, gated: true, scenario: scenario{unscheduled: true}}, alice, nil, ""},
	"a writer starts beside a pod that has finished":  {firstPod{shared: exposed, scenario: scenario{stopped: true}}, alice, nil, ""},
	"a writer starts beside a pod that never will":    {firstPod{shared: exposed, scenario: scenario{terminating: true, unscheduled: true}}, alice, nil, ""},
	"a writer starts on another ordinal's claim":      {firstPod{shared: exposed}, alice, onClaim("data-db-1"), ""},
	"the creator overrides":                           {firstPod{shared: exposed}, overrider, overriding, ""},
	"a CronJob that shared the claim is spared":       {firstPod{shared: sparesBackups}, alice, ownedBy("Job", "backup-29123456"), ""},
	"a Job of the same name is not":                   {firstPod{shared: sparesBackups}, alice, ownedBy("Job", "backup"), hasWriter},
	"another CronJob is not":                          {firstPod{shared: sparesBackups}, alice, ownedBy("Job", "backup-all-29123456"), hasWriter},
	"a CronJob that shared another claim is not":      {firstPod{shared: exposed + ",web=files@cronjob.backup"}, alice, ownedBy("Job", "backup-29123456"), hasWriter},
	"a held pod refuses a workload that is spared":    {firstPod{shared: sparesBackups, scenario: scenario{held: true}}, alice, ownedBy("Job", "backup-29123456"), stillUsed},
	"a terminating pod refuses a reader":              {firstPod{shared: exposed, scenario: scenario{terminating: true}}, alice, mounting(true), stillUsed},
	"500 entries in both lists and ten claims stay within the cost limit": {firstPod{
		scenario: scenario{claims: strings.Repeat("other=some-other-claim-of-a-set-*@some-other-*,", 500)},
		shared:   strings.Repeat("other=some-other-claim-of-a-set-*@nobody,", 500) + exposed}, alice, onClaim(tenClaims()...), hasWriter},
}

// TestSecondWriter checks the rule ClaimHasWriter by lists that are written by hand.
func TestSecondWriter(t *testing.T) {
	ctx, old := t.Context(), startEmulating(t, 35)
	user := old.client(t, alice)
	must(t, grantOverride(ctx, old.Client))
	scenarios := map[string]scenario{}
	for name, a := range secondWriterAttempts {
		scenarios[name] = a.first.create(t, old)
	}
	// The policy has to arrive at the keys that the manager lists.
	workloads := map[string]func(*corev1.Pod){
		"deployment.web":     ownedBy("ReplicaSet", "web-5d9c7b6f48"),
		"replicaset.web-app": ownedBy("ReplicaSet", "web-app"),
		"cronjob.nightly":    ownedBy("Job", "nightly-29123456"),
		"job.migrate-2":      ownedBy("Job", "migrate-2"),
		"statefulset.search": ownedBy("StatefulSet", "search"),
		"pod.backup":         nil,
	}
	list := exposed
	for key := range workloads {
		list += ",db=data-db-*@" + key
	}
	sparing, last := firstPod{shared: list}.create(t, old), firstPod{shared: exposed}.create(t, old)
	eventually(t, "refusal that shows that the API server has read all pods", func() bool {
		return user.Create(ctx, backupPod(last, nil), client.DryRunAll) != nil
	})

	for name, a := range secondWriterAttempts {
		t.Run(name, func(t *testing.T) {
			checkRefusal(t, old.client(t, a.caller).Create(ctx, backupPod(scenarios[name], a.pod), client.DryRunAll), a.refusedBy, nil)
		})
	}
	for key, with := range workloads {
		t.Run(key+" is spared", func(t *testing.T) {
			pod := backupPod(sparing, with)
			if got := admission.WorkloadOf(pod); got != key {
				t.Errorf("the manager calls the workload %s", got)
			}
			must(t, user.Create(ctx, pod, client.DryRunAll))
		})
	}
	t.Run("the refusal names the claim and the ways out", func(t *testing.T) {
		err := user.Create(ctx, backupPod(last, nil), client.DryRunAll)
		checkRefusal(t, err, hasWriter, []string{"beside pod db-0", "read-only", v1alpha1.GateNewcomer, v1alpha1.AnnotationOverride})
		if got := admission.RefusedClaim(err.Error()); got != "data-db-0" {
			t.Errorf("the manager reads the claim %q in: %v", got, err)
		}
	})
	t.Run("a pod that is created twice already exists", func(t *testing.T) {
		s := firstPod{claim: "files", shared: "web=files@nobody", scenario: scenario{claims: "web=files,", unscheduled: true}}.create(t, old)
		eventually(t, "a refusal", func() bool { return user.Create(ctx, backupPod(s, onClaim("files")), client.DryRunAll) != nil })
		must(t, client.IgnoreAlreadyExists(user.Create(ctx, backupPod(s, expected(podName, "files")))))
	})
}
