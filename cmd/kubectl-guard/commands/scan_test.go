// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

func TestScanWithoutHoldfast(t *testing.T) {
	b := newWorkloadBench(t)
	b.put("CSIDriver", "files", "", "spec: {attachRequired: false}")
	b.deployment("disk", "ReadWriteOnce", "csi: {driver: disks}")
	b.deployment("files", "ReadWriteOnce", "csi: {driver: files}")
	b.deployment("files-for-one", "ReadWriteOncePod", "csi: {driver: files}")
	b.deployment("local", "ReadWriteOnce", "local: {path: /data}")
	b.deployment("loose", "ReadWriteOnce", "hostPath: {path: /data}")
	b.deployment("mounted", "ReadWriteOnce", "hostPath: {path: /data}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a]}]}]}}")
	b.deployment("lvm", "ReadWriteOnce", "csi: {driver: files}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: lvm/node, operator: In, values: [node-1]}]}]}}")
	b.deployment("nfs", "ReadWriteOnce", "nfs: {path: /}")
	b.deployment("share", "ReadWriteMany", "nfs: {path: /}")
	b.deployment("zonal", "ReadWriteOnce", "csi: {driver: disks}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: In, values: [a]}]}]}}")
	b.put("Deployment", "idle", "", "spec: {template: {spec: {"+mounts("idle")+"}}}")
	b.put("Deployment", "stateless", "", "")
	b.put("Pod", "ended", "", "spec: {"+mounts("ended")+"}, status: {phase: Succeeded}")
	b.pod("bare", "", "node-1")
	b.operated("pg")
	b.removeHoldfast()
	b.expectRows(
		"pod/bare 1 1 StaysDown LosesTraffic none (NoGuardableOwner)",
		"deployment/disk 1 1 WaitsForVolume LosesTraffic none",
		"deployment/files 1 1 MayWriteTwice MayWriteTwice none",
		"deployment/files-for-one 1 1 WaitsForVolume LosesTraffic none",
		"deployment/idle 0 0 - - none",
		"deployment/local 1 1 WaitsForHost LosesTraffic none",
		"deployment/loose 1 1 LosesFiles LosesFiles none",
		"deployment/lvm 1 1 WaitsForHost LosesTraffic none",
		"deployment/mounted 1 1 MayWriteTwice MayWriteTwice none",
		"deployment/nfs 1 1 MayWriteTwice MayWriteTwice none",
		"statefulset/orders-db 1 1 StaysDown LosesTraffic none",
		"cluster.db.example.com/pg 2 2 StaysDown LosesTraffic none",
		"deployment/zonal 1 1 WaitsForVolume LosesTraffic none")
	b.expect(0, "scan -A -n other", "in all namespaces", "the pod is not replaced", "may fail over", "kubectl guard add --all -A")
	b.expect(0, "scan -n other", "in namespace other", "there are none")
	b.expect(0, "scan -n other -o json", `"workloads": []`)
	b.expect(0, "scan -o yaml", "ifHostDies: StaysDown", "kind: Pod", "name: bare")
}

func TestScanSeesMachinesAndSingleWritersOfShares(t *testing.T) {
	b := newWorkloadBench(t)
	writer := func(pod, owner, claim string) {
		b.put("Pod", pod, owner, "spec: {nodeName: node-1, containers: [{name: app, volumeMounts: [{name: data, mountPath: /data}]}], "+mounts(claim)+"}")
	}
	b.put("PersistentVolumeClaim", "root", "", "spec: {accessModes: [ReadWriteMany], volumeMode: Block}")
	writer("launcher", "Cluster vm", "root")
	for name, pods := range map[string][]string{"alone": {"alone-a"}, "web": {"web-a", "web-b"}} {
		b.put("PersistentVolumeClaim", name, "", "spec: {accessModes: [ReadWriteMany]}")
		b.put("ReplicaSet", name+"-1", "Deployment "+name, "")
		for _, pod := range pods {
			writer(pod, "ReplicaSet "+name+"-1", name)
		}
	}
	b.removeHoldfast()
	b.expectRows(
		"deployment/alone 1 1 MayWriteTwice MayWriteTwice none (OnlyShare)",
		"statefulset/orders-db 1 1 StaysDown LosesTraffic none",
		"cluster.db.example.com/vm 1 1 StaysDown LosesTraffic none")
	b.expect(0, "scan", "to a share with others: 1.")
	if got, want := b.printed("--all"), []string{"orders-db StatefulSet orders-db Observe", "vm Cluster vm Observe"}; !slices.Equal(got, want) {
		t.Errorf("add prints %q, want %q", got, want)
	}
}

func TestScanOfGuardedWorkloads(t *testing.T) {
	type app = v1alpha1.GuardedStatefulApp
	for want, change := range map[string]func(*app){
		"Moves KeepsServing orders-db (Enforce)": func(*app) {},
		"Moves LosesTraffic orders-db (Enforce)": func(g *app) { g.Status.Members[0].Healthy = "Unknown" },
		"StaysHeld LosesTraffic orders-db (Shadow)": func(g *app) {
			g.Spec.Mode, g.Status.Members[0].IfHostDies.Outcome = v1alpha1.ModeShadow, v1alpha1.OutcomeStaysHeld
		},
		"NoForecast KeepsServing orders-db (Enforce)":                   func(g *app) { g.Status.Members[0].IfHostDies = nil },
		"StaysDown LosesTraffic orders-db (Observe; in Enforce: Moves)": func(g *app) { g.Spec.Mode = v1alpha1.ModeObserve },
		"StaysDown LosesTraffic orders-db (not accepted)": func(g *app) {
			g.Status = v1alpha1.GuardedStatefulAppStatus{Conditions: []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionFalse}}}
		},
		"StaysDown LosesTraffic none": func(g *app) { g.Spec.WorkloadRef.Kind, g.Status.Members = "Deployment", nil },
	} {
		t.Run(want, func(t *testing.T) {
			b := newWorkloadBench(t)
			change(b.objects.App)
			if err := b.client.Update(t.Context(), b.objects.App); err != nil {
				t.Fatal(err)
			}
			b.expectRows("statefulset/orders-db 1 1 " + want)
		})
	}
}

func TestScanPromisesNothingWithoutManager(t *testing.T) {
	b := newWorkloadBench(t)
	b.now = b.now.Add(time.Hour)
	b.expect(0, "scan", "no manager has reported", "NoForecast", "LosesTraffic")
}

func TestScanShowsTheWorstPod(t *testing.T) {
	b := newWorkloadBench(t)
	b.put("Cluster", "pg", "", "")
	b.statefulSet("pg-a", "Cluster pg")
	b.statefulSet("pg-b", "Cluster pg")
	app := b.objects.App
	app.Spec.WorkloadRef.Name, app.Status.Members[0].Pod = "pg-a", "pg-a-0"
	if err := b.client.Update(t.Context(), app); err != nil {
		t.Fatal(err)
	}
	b.expectRows("statefulset/orders-db 1 1 StaysDown LosesTraffic none", "cluster.db.example.com/pg 2 1 StaysDown LosesTraffic orders-db (Enforce)")
}

func TestScanEndsChainsOfControllers(t *testing.T) {
	b := newWorkloadBench(t)
	b.statefulSet("addon", "Platform all") // of the whole cluster
	b.put("Cluster", "circle", "PodSet circle", "")
	b.put("PodSet", "circle", "Cluster circle", "")
	b.pod("circle-0", "PodSet circle", "node-1")
	b.statefulSet("orphan", "Cluster deleted")
	b.expect(0, "scan", "statefulset/addon", "cluster.db.example.com/circle", "cluster.db.example.com/deleted")

	b.client = interceptor.NewClient(b.client, interceptor.Funcs{Get: func(context.Context, client.WithWatch, client.ObjectKey, client.Object, ...client.GetOption) error {
		return apierrors.NewForbidden(schema.GroupResource{}, "", nil)
	}})
	b.expect(0, "scan", "you may not get objects of kind PodSet.db.example.com", "podset.db.example.com/circle")
}

func TestMissingRightsToScan(t *testing.T) {
	b := newWorkloadBench(t)
	b.onlyIn("default")
	b.expect(0, "scan", "only those in default are shown", "there are none")
	b.expect(cluster.CodeForbidden, "scan -A", "you may not list pods in all namespaces", "-n")
	b.expect(cluster.CodeForbidden, "scan -n shop", "you may not list pods in namespace shop", "ClusterRole view")
	b.expect(cluster.CodeForbidden, "add -n shop --all", "you may not list pods in namespace shop")

	b = newWorkloadBench(t)
	b.onlyIn(recorded.Namespace)
	b.expect(0, "scan -n shop", "you may not list PersistentVolumes", "statefulset/orders-db")
	b.forbid("guardedstatefulapp")
	b.expect(0, "scan -n shop", "taken for unguarded", "StaysDown")
}

func TestScanSaysWhichLossesNeedAPerson(t *testing.T) {
	b := newWorkloadBench(t)
	b.expect(0, "scan", "together with its BMC or hypervisor", "shop/orders-db  StaysHeld  AddOutlets", "AddOutlets  add switched power outlets")
	b.expect(0, "scan -o json", `"ifHostGoesDark"`, `"step": "AddOutlets"`)
	b.now = b.now.Add(time.Hour)
	if b.expect(0, "scan"); strings.Contains(b.out, "its BMC") {
		t.Errorf("without a manager, the scan says:\n%s", b.out)
	}
}

func TestScanAndAddNameCopies(t *testing.T) {
	b := newWorkloadBench(t)
	for name, rule := range map[string]string{"scaled": "{}", "pinned": "{kubernetes.io/hostname: node-1}"} {
		b.put("StatefulSet", name, "", "")
		for _, pod := range []string{name + "-0", name + "-1"} {
			b.put("Pod", pod, "StatefulSet "+name,
				"spec: {nodeName: node-1, nodeSelector: "+rule+", containers: [{name: db, volumeMounts: [{name: data}]}], "+mounts(name)+"}")
		}
	}
	b.onlyIn(recorded.Namespace)
	for _, command := range []string{"scan -n shop", "add --all -n shop"} {
		b.expect(0, command, "pod shop/scaled-1 is a copy of pod shop/scaled-0", v1alpha1.AnnotationAllowCopies)
		if all := b.out + b.errOut; strings.Count(all, "is a copy") != 1 {
			t.Errorf("kubectl guard %s names other copies too:\n%s", command, all)
		}
	}
}
