// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leftovers

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The names that a world uses. Each workload has one pod and one claim.
var (
	namespaces = []string{"shop", "lab"}
	hosts      = []string{"n1", "n2", "n3", "n4"}
	drivers    = []string{"fast", "slow"}
	workloads  = []string{statefulSet, deployment, barePod}
	claimOf    = map[string]string{statefulSet: "data-db-0", deployment: "files", barePod: "spool"}
)

const statefulSet, deployment, barePod = "db", "web", "queue"

// world is a cluster. It does the work of Kubernetes' controllers, of the scheduler and of the kubelets.
type world struct {
	t       *testing.T
	random  *rand.Rand
	api     *apiServer
	manager *managerProcess
	// kubeletDown has the hosts that do not renew their lease.
	kubeletDown map[string]bool
	// names counts the generated names.
	names int
	began time.Time
	story []string
}

func newWorld(t *testing.T, random *rand.Rand) *world {
	w := &world{t: t, random: random, api: newAPIServer(), kubeletDown: map[string]bool{}, began: time.Now()}
	w.create(&v1alpha1.GuardConfig{ObjectMeta: named("", v1alpha1.GuardConfigName)})
	for _, name := range drivers {
		w.create(&storagev1.CSIDriver{ObjectMeta: named("", name)})
	}
	for _, name := range hosts {
		w.createHost(name)
	}
	for _, namespace := range namespaces {
		w.create(&corev1.Namespace{ObjectMeta: named("", namespace)})
		for _, workload := range workloads {
			w.createClaim(namespace, claimOf[workload])
			w.createWorkload(namespace, workload)
		}
	}
	w.runKubernetes()
	return w
}

func named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func (w *world) note(format string, args ...any) {
	w.story = append(w.story, fmt.Sprintf("%8s ", time.Since(w.began))+fmt.Sprintf(format, args...))
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) newName(stem string) string {
	w.names++
	return fmt.Sprint(stem, "-", w.names)
}

// create creates an object, unless it exists.
func (w *world) create(o client.Object) {
	w.t.Helper()
	w.must(client.IgnoreAlreadyExists(w.api.Create(w.t.Context(), o)))
}

// get reads an object, and reports whether it exists.
func (w *world) get(o client.Object) bool {
	w.t.Helper()
	err := w.api.Get(w.t.Context(), client.ObjectKeyFromObject(o), o)
	w.must(client.IgnoreNotFound(err))
	return err == nil
}

// change updates an object, if it exists. It does not change the status.
func (w *world) change(o client.Object, do func()) {
	w.t.Helper()
	for w.get(o) {
		do()
		if err := w.api.Update(w.t.Context(), o); !apierrors.IsConflict(err) {
			w.must(client.IgnoreNotFound(err))
			return
		}
	}
}

// remove deletes an object, if it exists. As in Kubernetes, one that finalizers keep gets a new generation.
func (w *world) remove(o client.Object) {
	w.t.Helper()
	w.must(client.IgnoreNotFound(w.api.Delete(w.t.Context(), o)))
	w.change(o, func() { o.SetGeneration(o.GetGeneration() + 1) })
}

func list[L client.ObjectList](w *world, into L) L {
	w.t.Helper()
	w.must(w.api.List(w.t.Context(), into))
	return into
}

// pause lets simulated time pass, and returns when the manager waits again.
func (w *world) pause(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// run lets Kubernetes and the manager work for a time.
func (w *world) run(d time.Duration) {
	const every = 10 * time.Second
	for ; d > 0; d -= every {
		w.runKubernetes()
		w.pause(min(d, every))
	}
}

func (w *world) runKubernetes() {
	for _, host := range hosts {
		lease := &coordinationv1.Lease{ObjectMeta: named(corev1.NamespaceNodeLease, host)}
		if !w.kubeletDown[host] && w.get(lease) && time.Since(lease.Spec.RenewTime.Time) > 2*time.Second {
			w.change(lease, func() { lease.Spec.RenewTime = new(metav1.NowMicro()) })
		}
	}
	w.startPods()
	w.schedulePods()
	w.attachVolumes()
}

func (w *world) createHost(name string) {
	node := &corev1.Node{ObjectMeta: named("", name), Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: w.newName("boot"), SystemUUID: name},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
	node.Labels = map[string]string{corev1.LabelHostname: name}
	w.create(node)
	w.create(&coordinationv1.Lease{ObjectMeta: named(corev1.NamespaceNodeLease, name),
		Spec: coordinationv1.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: new(int32(40)), RenewTime: new(metav1.NowMicro())}})
}

// createClaim creates a claim with a new PersistentVolume. One in four is for the storage of another.
func (w *world) createClaim(namespace, name string) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: named(namespace, name)}
	if w.get(claim) {
		return
	}
	claim.Spec.VolumeName = w.newName("pv")
	storage := &corev1.CSIPersistentVolumeSource{Driver: pick(w, drivers), VolumeHandle: claim.Spec.VolumeName}
	if others := list(w, &corev1.PersistentVolumeList{}).Items; len(others) > 0 && w.random.IntN(4) == 0 {
		storage = pick(w, others).Spec.CSI
	}
	w.note("claim %s/%s is bound to %s, which is storage %s", namespace, name, claim.Spec.VolumeName, storage.VolumeHandle)
	w.create(&corev1.PersistentVolume{ObjectMeta: named("", claim.Spec.VolumeName), Spec: corev1.PersistentVolumeSpec{
		ClaimRef: &corev1.ObjectReference{Namespace: namespace, Name: name}, PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: storage}}})
	w.create(claim)
}

func podOn(claim string) corev1.PodSpec {
	return corev1.PodSpec{Volumes: []corev1.Volume{{Name: "v", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}}
}

func claimOfPod(p *corev1.Pod) string { return p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName }

func controlledBy(owner client.Object, kind string) []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(kind))}
}

func (w *world) createWorkload(namespace, workload string) {
	switch workload {
	case statefulSet:
		w.create(&appsv1.StatefulSet{ObjectMeta: named(namespace, workload), Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: named("", "data")}}}})
	case deployment:
		d := &appsv1.Deployment{ObjectMeta: named(namespace, workload), Spec: appsv1.DeploymentSpec{
			Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}, Template: corev1.PodTemplateSpec{Spec: podOn(claimOf[workload])}}}
		w.create(d)
		w.create(&appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: workload + "-5c", OwnerReferences: controlledBy(d, "Deployment")}})
	case barePod:
		w.createPod(metav1.ObjectMeta{Namespace: namespace, Name: workload, Labels: map[string]string{"runs": workload}}, claimOf[workload])
	}
}

// createPod creates a pod with the label and the gate that the admission policy would add.
func (w *world) createPod(name metav1.ObjectMeta, claim string) {
	p, ns := &corev1.Pod{ObjectMeta: name, Spec: podOn(claim)}, &corev1.Namespace{ObjectMeta: named("", name.Namespace)}
	w.get(ns)
	if app := admission.AppOf(ns.Annotations[v1alpha1.AnnotationClaims], []string{claim}); app != "" {
		metav1.SetMetaDataLabel(&p.ObjectMeta, v1alpha1.LabelApp, app)
	}
	if admission.MustWait(ns.Annotations[v1alpha1.AnnotationClaims], p.Name, []string{claim}) {
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	}
	w.create(p)
}

// startPods creates the missing pods of StatefulSets and ReplicaSets.
func (w *world) startPods() {
	pods := list(w, &corev1.PodList{}).Items
	start := func(owner client.Object, kind, name, claim string) {
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return metav1.IsControlledBy(&p, owner) }) {
			w.createPod(metav1.ObjectMeta{Namespace: owner.GetNamespace(), Name: name, OwnerReferences: controlledBy(owner, kind)}, claim)
		}
	}
	for _, set := range list(w, &appsv1.StatefulSetList{}).Items {
		start(&set, "StatefulSet", set.Name+"-0", claimOf[statefulSet])
	}
	for _, set := range list(w, &appsv1.ReplicaSetList{}).Items {
		start(&set, "ReplicaSet", w.newName(set.Name), claimOf[deployment])
	}
}

// schedulePods binds pods to hosts that fit. No host has room for a pod with the label "large".
func (w *world) schedulePods() {
	nodes := list(w, &corev1.NodeList{}).Items
	for _, p := range list(w, &corev1.PodList{}).Items {
		if p.Spec.NodeName != "" || len(p.Spec.SchedulingGates) > 0 {
			continue
		}
		fit := slices.DeleteFunc(slices.Clone(nodes), func(n corev1.Node) bool {
			bound := p.Spec.NodeSelector[corev1.LabelHostname]
			return n.Spec.Unschedulable || w.kubeletDown[n.Name] || bound != "" && bound != n.Name
		})
		if len(fit) > 0 && p.Labels["large"] == "" && w.get(&corev1.PersistentVolumeClaim{ObjectMeta: named(p.Namespace, claimOfPod(&p))}) {
			w.change(&p, func() { p.Spec.NodeName = fit[crc32.ChecksumIEEE([]byte(p.Namespace+p.Name))%uint32(len(fit))].Name })
		} else if !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodScheduled }) {
			p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable})
			_ = w.api.Status().Update(w.t.Context(), &p) // after a conflict, the next round does it
		}
	}
}

// attachVolumes attaches the volumes of scheduled pods to their hosts, and detaches all others.
func (w *world) attachVolumes() {
	volumeOf, wanted := map[string]string{}, map[string]storagev1.VolumeAttachmentSpec{}
	for _, claim := range list(w, &corev1.PersistentVolumeClaimList{}).Items {
		volumeOf[claim.Namespace+"/"+claim.Name] = claim.Spec.VolumeName
	}
	for _, p := range list(w, &corev1.PodList{}).Items {
		if pv := volumeOf[p.Namespace+"/"+claimOfPod(&p)]; pv != "" && p.Spec.NodeName != "" {
			wanted[pv+"-on-"+p.Spec.NodeName] = storagev1.VolumeAttachmentSpec{NodeName: p.Spec.NodeName, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv}}
		}
	}
	for _, a := range list(w, &storagev1.VolumeAttachmentList{}).Items {
		if _, stays := wanted[a.Name]; !stays {
			w.remove(&a)
		}
		delete(wanted, a.Name)
	}
	for name, spec := range wanted {
		w.create(&storagev1.VolumeAttachment{ObjectMeta: named("", name), Spec: spec})
	}
}
