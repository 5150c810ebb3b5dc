// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leftovers

import (
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/cluster"
)

func pick[T any](w *world, from []T) T { return from[w.Random.IntN(len(from))] }

// changes are what can happen to a world, each with its weight. They do only what the admission policies allow, with an
// override where they say so.
var changes = []struct {
	weight int
	do     func(*world)
}{
	{10, (*world).createApp}, {5, (*world).deleteApp}, {5, (*world).switchMode},
	{3, (*world).addWorkload}, {4, (*world).deleteWorkload}, {4, (*world).startJob}, {3, (*world).deletePod}, {1, (*world).liftGate},
	{3, (*world).addClaim}, {2, (*world).deleteClaim}, {1, (*world).deleteReleasedVolume},
	{1, (*world).addHost}, {1, (*world).deleteHost}, {2, (*world).toggleKubelet}, {1, (*world).removeTaintsByHand},
	{1, (*world).dieInDrill}, {1, (*world).deleteProfile}, {2, (*world).toggleRemediation},
	{3, (*world).doomManager}, {3, (*world).replaceManager},
}

// step makes one change, and lets some time pass.
func (w *world) step() {
	var all []func(*world)
	for _, c := range changes {
		all = append(all, slices.Repeat([]func(*world){c.do}, c.weight)...)
	}
	pick(w, all)(w)
	w.run(pick(w, []time.Duration{time.Millisecond, time.Millisecond, 100 * time.Millisecond, time.Second, 4 * time.Second, 20 * time.Second}))
}

var modes = []v1alpha1.Mode{v1alpha1.ModeEnforce, v1alpha1.ModeEnforce, v1alpha1.ModeShadow, v1alpha1.ModeObserve}

// workloadOf returns the workload of an app, which begins its name. Each has up to two apps.
func workloadOf(app string) string {
	workload, _, _ := strings.Cut(app, "-")
	return workload
}

func (w *world) createApp() {
	workload := pick(w, workloads)
	g := &v1alpha1.GuardedStatefulApp{ObjectMeta: cluster.Named(pick(w, namespaces), fmt.Sprint(workload, "-", w.Random.IntN(2)))}
	g.Spec.Mode = pick(w, modes)
	if kind := map[string]string{statefulSet: "StatefulSet", deployment: "Deployment"}[workload]; kind != "" {
		g.Spec.WorkloadRef = &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: workload}
	} else {
		g.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"runs": workload}}
	}
	w.Note("app %s/%s is created in mode %s, unless it exists", g.Namespace, g.Name, g.Spec.Mode)
	w.Create(g)
}

// anyOf returns one of the objects, or nil. It uses one random number in any case, so that the later steps of a seed
// depend little on how fast the manager was.
func anyOf[T any](w *world, objects []T) *T {
	i := w.Random.IntN(1 << 20)
	if len(objects) == 0 {
		return nil
	}
	return &objects[i%len(objects)]
}

// removeMaybeByForce deletes an object, and in half of the cases removes its finalizers.
func (w *world) removeMaybeByForce(o client.Object) {
	force := w.Random.IntN(2) == 0
	w.Note("%T %s is deleted, by force: %v", o, client.ObjectKeyFromObject(o), force)
	w.Remove(o)
	if force {
		w.Change(o, func() { o.SetFinalizers(nil) })
	}
}

func (w *world) deleteApp() {
	if g := anyOf(w, cluster.List(w.Cluster, &v1alpha1.GuardedStatefulAppList{}).Items); g != nil {
		w.removeMaybeByForce(g)
	}
}

func (w *world) deleteAllApps() {
	for _, g := range cluster.List(w.Cluster, &v1alpha1.GuardedStatefulAppList{}).Items {
		w.removeMaybeByForce(&g)
	}
}

func (w *world) switchMode() {
	g, mode := anyOf(w, cluster.List(w.Cluster, &v1alpha1.GuardedStatefulAppList{}).Items), pick(w, modes[:3])
	if g == nil {
		return
	}
	if g.Spec.Mode != v1alpha1.ModeObserve {
		mode = v1alpha1.ModeObserve
	}
	w.Note("app %s/%s is switched to %s", g.Namespace, g.Name, mode)
	w.Change(g, func() { g.Spec.Mode, g.Generation = mode, g.Generation+1 })
}

func (w *world) addWorkload() {
	namespace, workload := pick(w, namespaces), pick(w, workloads)
	w.Note("workload %s/%s is created, unless it exists", namespace, workload)
	w.createWorkload(namespace, workload)
}

func (w *world) deleteWorkload() { w.removeWorkload(pick(w, namespaces), pick(w, workloads)) }

func (w *world) removeWorkload(namespace, workload string) {
	if !w.removePods(func(p *corev1.Pod) bool { return p.Namespace == namespace && workloadOf(p.Name) == workload }) {
		return
	}
	w.Note("workload %s/%s is deleted", namespace, workload)
	w.Remove(&appsv1.StatefulSet{ObjectMeta: cluster.Named(namespace, workload)})
	w.Remove(&appsv1.Deployment{ObjectMeta: cluster.Named(namespace, workload)})
	w.Remove(&appsv1.ReplicaSet{ObjectMeta: cluster.Named(namespace, workload+"-5c")})
}

// removePods deletes the chosen pods. It deletes none, and returns false, if one is held or its kubelet is down.
func (w *world) removePods(chosen func(*corev1.Pod) bool) bool {
	pods := slices.DeleteFunc(cluster.List(w.Cluster, &corev1.PodList{}).Items, func(p corev1.Pod) bool { return !chosen(&p) })
	if slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" || w.kubeletDown[p.Spec.NodeName] }) {
		return false
	}
	for i := range pods {
		w.Remove(&pods[i])
	}
	return true
}

func (w *world) startJob() {
	name, claim := cluster.Named(pick(w, namespaces), w.NewName("backup")), claimOf[pick(w, workloads)]
	name.OwnerReferences = []metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: name.Name, UID: "job", Controller: new(true)}}
	if w.Random.IntN(3) == 0 {
		name.Labels = map[string]string{"large": "yes"}
	}
	w.Note("pod %s/%s %v is created on claim %s", name.Namespace, name.Name, name.Labels, claim)
	w.CreatePod(name, cluster.PodOn(claim))
}

func (w *world) deletePod() {
	if p := anyOf(w, cluster.List(w.Cluster, &corev1.PodList{}).Items); p != nil && w.removePods(func(o *corev1.Pod) bool { return o.UID == p.UID }) {
		w.Note("pod %s/%s is deleted", p.Namespace, p.Name)
	}
}

func (w *world) liftGate() {
	if p := anyOf(w, slices.DeleteFunc(cluster.List(w.Cluster, &corev1.PodList{}).Items, func(p corev1.Pod) bool { return len(p.Spec.SchedulingGates) == 0 })); p != nil {
		w.Note("the gate of pod %s/%s is lifted by an override", p.Namespace, p.Name)
		w.Change(p, func() { p.Spec.SchedulingGates = nil })
	}
}

func (w *world) addClaim() { w.createClaim(pick(w, namespaces), claimOf[pick(w, workloads)]) }

func (w *world) deleteClaim() { w.removeClaim(pick(w, namespaces), claimOf[pick(w, workloads)]) }

func (w *world) removeClaim(namespace, claim string) {
	if w.removePods(func(p *corev1.Pod) bool { return p.Namespace == namespace && cluster.ClaimOf(p) == claim }) {
		w.Note("claim %s/%s is deleted with its pods", namespace, claim)
		w.Remove(&corev1.PersistentVolumeClaim{ObjectMeta: cluster.Named(namespace, claim)})
	}
}

func (w *world) deleteReleasedVolume() {
	claims := cluster.List(w.Cluster, &corev1.PersistentVolumeClaimList{}).Items
	if pv := anyOf(w, slices.DeleteFunc(cluster.List(w.Cluster, &corev1.PersistentVolumeList{}).Items, func(pv corev1.PersistentVolume) bool {
		return slices.ContainsFunc(claims, func(c corev1.PersistentVolumeClaim) bool { return c.Spec.VolumeName == pv.Name })
	})); pv != nil {
		w.Note("volume %s is deleted", pv.Name)
		w.Remove(pv)
	}
}

func (w *world) addHost() {
	host := pick(w, hosts)
	w.Note("Node %s is created, unless it exists", host)
	w.CreateNode(host)
}

// deleteHost drains a healthy host and deletes its Node.
func (w *world) deleteHost() {
	host := pick(w, hosts)
	open := slices.ContainsFunc(cluster.List(w.Cluster, &v1alpha1.HostIncidentList{}).Items, func(h v1alpha1.HostIncident) bool { return h.Spec.NodeName == host && h.InForce() })
	if open || w.kubeletDown[host] || !w.removePods(func(p *corev1.Pod) bool { return p.Spec.NodeName == host }) {
		return
	}
	w.Note("Node %s is drained and deleted", host)
	w.AttachVolumes()
	w.Remove(&corev1.Node{ObjectMeta: cluster.Named("", host)})
	w.Remove(&coordinationv1.Lease{ObjectMeta: cluster.Named(corev1.NamespaceNodeLease, host)})
}

func (w *world) toggleKubelet() {
	host := pick(w, hosts)
	w.kubeletDown[host] = !w.kubeletDown[host]
	w.Note("the kubelet of %s is down: %v", host, w.kubeletDown[host])
}

// removeTaintsByHand leaves a Node as somebody does who removes the taints of a fence whose incident is gone.
func (w *world) removeTaintsByHand() {
	n := &corev1.Node{ObjectMeta: cluster.Named("", pick(w, hosts))}
	w.Note("the taints of Node %s are removed by hand", n.Name)
	w.Change(n, func() {
		metav1.SetMetaDataAnnotation(&n.ObjectMeta, v1alpha1.AnnotationTaints, v1alpha1.TaintFenced+","+v1alpha1.TaintOutOfService)
	})
}

// dieInDrill leaves a profile and a Node as a manager does that dies while it drains the host. The world has no fence
// devices, so no manager would begin a drill, and the next one ends it.
func (w *world) dieInDrill() {
	n, p := &corev1.Node{ObjectMeta: cluster.Named("", pick(w, hosts))}, &v1alpha1.FencingProfile{ObjectMeta: cluster.Named("", "rack")}
	if !w.Get(n) || n.Spec.Unschedulable {
		return
	}
	w.Note("the manager dies in a drill of %s", n.Name)
	w.StopManager()
	w.Create(p)
	w.Change(p, func() { p.Finalizers = []string{v1alpha1.FinalizerDrill} })
	p.Status.Drill = &v1alpha1.Drill{NodeName: n.Name, BootID: n.Status.NodeInfo.BootID, Step: v1alpha1.DrillDraining, Cordoned: true, StartedAt: metav1.Now(), StepAt: metav1.Now(), Scheduled: true}
	w.Must(w.API.Status().Update(w.T.Context(), p))
	w.Change(n, func() {
		n.Spec.Unschedulable = true
		metav1.SetMetaDataAnnotation(&n.ObjectMeta, v1alpha1.AnnotationCordonedBy, p.Name)
	})
	if w.Random.IntN(2) == 0 {
		w.deleteProfile()
	}
	w.StartManager()
}

func (w *world) deleteProfile() {
	w.removeMaybeByForce(&v1alpha1.FencingProfile{ObjectMeta: cluster.Named("", "rack")})
}

func (w *world) toggleRemediation() {
	request := &v1alpha1.HostRemediation{ObjectMeta: cluster.Named("medik8s", pick(w, hosts[:2]))}
	if w.Get(request) {
		w.removeMaybeByForce(request)
		return
	}
	w.Note("medik8s asks about %s", request.Name)
	w.Create(request)
}

// doomManager lets the manager die in the middle of what it does next.
func (w *world) doomManager() {
	writes := 1 + w.Random.IntN(6)
	w.Note("the manager dies after %d more writes", writes)
	w.Manager.DieAfter(writes)
	pick(w, []func(){w.createApp, w.deleteApp, w.switchMode, w.startJob})()
}

func (w *world) replaceManager() {
	w.Note("another manager takes over")
	w.StopManager()
	w.StartManager()
}
