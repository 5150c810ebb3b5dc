// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

type change = func(*apptest.Cluster)

// reconcileExposed reconciles an app on an older API server, whose volume needs no attachment. The second reconcile reads the list
// that the first has written.
func reconcileExposed(t *testing.T, changes []change) (out *apptest.Outcome, shared string) {
	t.Helper()
	c := apptest.NewCluster()
	c.NoMutatingPolicies = true
	c.Driver.Spec.AttachRequired = new(false)
	c.StartPod()
	for _, change := range changes {
		change(c)
	}
	out = c.Reconcile(t)
	var lists []string
	for range 2 {
		apptest.Must(t, out.Err)
		var ns corev1.Namespace
		apptest.Must(t, out.Get(t.Context(), types.NamespacedName{Name: "shop"}, &ns))
		lists = append(lists, ns.Annotations[v1alpha1.AnnotationShared])
		out.Reconcile()
	}
	if lists[0] != lists[1] {
		t.Errorf("the list changes from %q to %q", lists[0], lists[1])
	}
	return out, lists[1]
}

func listed(shared string) change { return func(c *apptest.Cluster) { c.Shared = shared } }

// podOf adds a running pod of another controller that writes to the claim.
func podOf(kind, name string, changes ...func(*corev1.Pod)) change {
	return func(c *apptest.Cluster) {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name + "-x", UID: types.UID(name), CreationTimestamp: metav1.NewTime(apptest.Now),
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: kind, Name: name, UID: types.UID("of-" + name), Controller: new(true)}}},
			Spec: writingSpec(), Status: corev1.PodStatus{Phase: corev1.PodRunning}}
		p.Spec.NodeName = "node-2"
		for _, change := range changes {
			change(p)
		}
		c.MorePods = append(c.MorePods, p)
	}
}

// deploymentWeb adds a Deployment without pods, whose template writes to the claim.
func deploymentWeb(changes ...func(*corev1.Pod)) change {
	return func(c *apptest.Cluster) {
		p := &corev1.Pod{Spec: writingSpec()}
		for _, change := range changes {
			change(p)
		}
		c.More = append(c.More, &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
			Spec: appsv1.DeploymentSpec{Template: corev1.PodTemplateSpec{Spec: p.Spec}}})
	}
}

func writingSpec() corev1.PodSpec {
	spec := apptest.PodSpec()
	spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	return spec
}

func reading(p *corev1.Pod)   { p.Spec.Containers[0].VolumeMounts[0].ReadOnly = true }
func completed(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }
func ending(p *corev1.Pod)    { p.Spec.RestartPolicy = corev1.RestartPolicyNever }
func gated(p *corev1.Pod) {
	p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
}
func letIn(p *corev1.Pod) {
	p.Status.Conditions = []corev1.PodCondition{{Type: v1alpha1.ConditionLetIn, Status: corev1.ConditionTrue}}
}

const (
	alone       = "app=data@nobody"
	withWeb     = "app=data@deployment.web,app=data@nobody,app=data@statefulset.db"
	withBackups = "app=data@cronjob.backup,app=data@nobody,app=data@statefulset.db"
	webSet      = "web-5d9c7b6f48"
	backupJob   = "backup-29123456"
)

func TestExposedClaims(t *testing.T) {
	attached := func(c *apptest.Cluster) { c.Driver.Spec.AttachRequired = nil }
	noDriver := func(c *apptest.Cluster) { c.Driver.Name = "another" }
	mode := func(m corev1.PersistentVolumeAccessMode) change {
		return func(c *apptest.Cluster) { c.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{m} }
	}
	var crowd []change
	for i := range 16 {
		crowd = append(crowd, podOf("DaemonSet", fmt.Sprint("writer-", i)))
	}
	for name, test := range map[string]struct {
		changes []change
		want    string
	}{
		"a volume whose driver does not attach is listed": {nil, alone},
		"so is one on NFS": {[]change{func(c *apptest.Cluster) {
			c.SetVolumeSource(corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}})
		}}, alone},
		"so is one of a zone with two nodes": {[]change{func(c *apptest.Cluster) { c.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a", "b") }}, alone},
		"so is one that Kubernetes attaches to several nodes": {[]change{attached, func(c *apptest.Cluster) {
			c.Volume.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce, corev1.ReadWriteMany}
		}}, alone},
		"the ordinals of a StatefulSet need one entry": {[]change{func(c *apptest.Cluster) {
			c.StatefulSet().Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}}}
			c.StatefulSet().Spec.Replicas = new(int32(3))
			c.Template().Spec.Volumes = nil
			c.Claim.Name = "data-db-0"
			c.Pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = c.Claim.Name
		}}, "app=data-db-*@nobody"},
		"an attached volume is not listed":             {[]change{attached}, ""},
		"nor does it stay listed":                      {[]change{attached, listed(alone)}, ""},
		"a volume of one node is not listed":           {[]change{func(c *apptest.Cluster) { c.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a") }}, ""},
		"nothing is listed in a cluster of one node":   {[]change{func(c *apptest.Cluster) { c.Hosts = c.Hosts[:1] }}, ""},
		"a claim for many nodes is not listed":         {[]change{mode(corev1.ReadWriteMany)}, ""},
		"a claim for one pod is not listed":            {[]change{mode(corev1.ReadWriteOncePod)}, ""},
		"a driver without a CSIDriver attaches":        {[]change{noDriver}, ""},
		"the entry outlasts the change of a CSIDriver": {[]change{noDriver, listed(alone)}, alone},
		"the gate makes the entries needless":          {[]change{listed(withWeb), func(c *apptest.Cluster) { c.NoMutatingPolicies = false }}, ""},

		"a workload with a writing pod is spared, and so is the app's": {[]change{podOf("ReplicaSet", webSet)}, withWeb},
		"so is a Deployment without a pod":                             {[]change{deploymentWeb()}, withWeb},
		"so is a CronJob that has run":                                 {[]change{podOf("Job", backupJob, completed)}, withBackups},
		"so are the replicas that share the claim":                     {[]change{func(c *apptest.Cluster) { c.StatefulSet().Spec.Replicas = new(int32(2)) }}, "app=data@nobody,app=data@statefulset.db"},
		"a Job that has ended is not":                                  {[]change{podOf("Job", "migrate", completed)}, alone},
		"a reader is not":                                              {[]change{deploymentWeb(reading), podOf("ReplicaSet", webSet, reading)}, alone},
		"an owner whose name would spoil the entry is not":             {[]change{podOf("Odd", "A,b")}, alone},
		"a claim with too many writers is not listed":                  {crowd, ""},

		"a workload that comes later is not spared":           {[]change{listed(alone), deploymentWeb(), podOf("ReplicaSet", webSet)}, alone},
		"nor is it beside others that are":                    {[]change{listed(withBackups), deploymentWeb()}, withBackups},
		"nor is it by getting an app of its own":              {[]change{listed("first=data@nobody"), deploymentWeb()}, alone + ",first=data@nobody"},
		"a Deployment stays spared while it has no pod":       {[]change{listed(withWeb), deploymentWeb()}, withWeb},
		"a CronJob stays spared while it has no pod":          {[]change{listed(withBackups)}, withBackups},
		"a Deployment stays spared while it is created again": {[]change{listed(withWeb)}, withWeb},
		"nobody is spared once the other one drops the claim": {[]change{listed(withWeb), deploymentWeb(func(p *corev1.Pod) { p.Spec.Volumes = nil })}, alone},
		"nobody is spared once the other one has the gate":    {[]change{listed(withWeb), deploymentWeb(gated), podOf("ReplicaSet", webSet, letIn)}, alone},
	} {
		t.Run(name, func(t *testing.T) {
			if _, got := reconcileExposed(t, test.changes); got != test.want {
				t.Errorf("the list is %q, want %q", got, test.want)
			}
		})
	}
}

func TestFindingsOnWriters(t *testing.T) {
	reported := func(job, message string, at time.Time) change {
		return func(c *apptest.Cluster) {
			c.More = append(c.More, &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "event"}, Reason: "FailedCreate", Message: message,
				LastTimestamp: metav1.NewTime(at), InvolvedObject: corev1.ObjectReference{Kind: "Job", Name: job, UID: "job"}})
		}
	}
	refusal := func(claim string) string {
		return "denied request: [ClaimHasWriter] creating pod shop/backup is refused: it would write to claim " + claim + " beside pod db-0"
	}
	rolling := func(c *apptest.Cluster) {
		c.App.Spec.WorkloadRef = nil
		c.App.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "web"}}
		c.Pod.Labels = map[string]string{"runs": "web", "pod-template-hash": "5d9c7b6f48"}
		c.Pod.OwnerReferences[0].Kind, c.Pod.OwnerReferences[0].Name = "ReplicaSet", webSet
		c.Workload = nil
	}
	const refused, spared = v1alpha1.ReasonWriterRefused, v1alpha1.ReasonWritersNotKeptTogether
	later := apptest.Now.Add(time.Minute)
	for name, test := range map[string]struct {
		changes []change
		// The app must have no finding with the reason if words is empty.
		reason, words string
	}{
		"a refused CronJob is named":                 {[]change{reported(backupJob, refusal("data"), later)}, refused, "a pod of cronjob/backup was refused"},
		"so is the workload that needs the gate too": {[]change{reported(backupJob, refusal("data"), later)}, refused, "templates of both cronjob/backup and statefulset/db"},
		"also if it has run before":                  {[]change{listed(alone), reported(backupJob, refusal("data"), later), podOf("Job", "backup-29120000", completed)}, refused, "cronjob/backup"},
		"but not once it has got a pod":              {[]change{listed(alone), reported(backupJob, refusal("data"), apptest.Now), podOf("Job", backupJob, completed)}, refused, ""},
		"a refusal on another claim is not":          {[]change{reported(backupJob, refusal("files"), later)}, refused, ""},
		"a refusal by a quota is not":                {[]change{reported(backupJob, "exceeded quota", later)}, refused, ""},
		"an Event about no workload is not":          {[]change{reported("a; b", refusal("data"), later)}, refused, ""},
		"the app's next pod would be refused":        {[]change{listed(alone), podOf("ReplicaSet", webSet, letIn)}, refused, "would not start again while deployment/web writes"},
		"but not for long beside a Job":              {[]change{listed(alone), podOf("Job", backupJob, letIn, ending)}, refused, ""},
		"and not if it is spared":                    {[]change{podOf("ReplicaSet", webSet)}, refused, ""},
		"and not if it has the gate": {[]change{listed(alone), podOf("ReplicaSet", webSet, letIn), func(c *apptest.Cluster) {
			c.Template().Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		}}, refused, ""},
		"workloads that are spared are named":     {[]change{podOf("ReplicaSet", webSet)}, spared, "deployment/web and statefulset/db"},
		"so is a CronJob between its runs":        {[]change{podOf("Job", backupJob, completed)}, spared, "cronjob/backup and statefulset/db"},
		"but not one that has left no pod":        {[]change{listed(withBackups)}, spared, ""},
		"a rollout beside the old pod never ends": {[]change{rolling, deploymentWeb()}, v1alpha1.ReasonRolloutWaits, "Deployment web"},
	} {
		t.Run(name, func(t *testing.T) {
			out, _ := reconcileExposed(t, test.changes)
			found := slices.DeleteFunc(out.App.Status.Findings, func(f v1alpha1.Finding) bool { return f.Reason != test.reason })
			if test.words == "" && len(found) > 0 {
				t.Errorf("the app has the findings %+v", found)
			}
			if test.words != "" && (len(found) != 1 || !strings.Contains(found[0].Message, test.words)) {
				t.Errorf("the findings are %+v, want one with %q", found, test.words)
			}
		})
	}
}
