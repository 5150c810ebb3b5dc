// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// CreateNode creates a Node that is Ready, and its Lease.
func (c *Cluster) CreateNode(name string) {
	node := &corev1.Node{ObjectMeta: Named("", name), Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{BootID: c.NewName("boot"), SystemUUID: name},
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
	node.Labels = map[string]string{corev1.LabelHostname: name}
	c.Create(node)
	c.Create(&coordinationv1.Lease{ObjectMeta: Named(corev1.NamespaceNodeLease, name),
		Spec: coordinationv1.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: new(int32(40)), RenewTime: new(metav1.NowMicro())}})
}

// CreateClaim creates a claim, and the PersistentVolume that it names.
func (c *Cluster) CreateClaim(claim *corev1.PersistentVolumeClaim, storage *corev1.CSIPersistentVolumeSource) {
	c.Create(&corev1.PersistentVolume{ObjectMeta: Named("", claim.Spec.VolumeName), Spec: corev1.PersistentVolumeSpec{AccessModes: claim.Spec.AccessModes,
		ClaimRef: &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name}, PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: storage}}})
	c.Create(claim)
}

// PodOn returns the spec of a pod that has one claim.
func PodOn(claim string) corev1.PodSpec {
	return corev1.PodSpec{Volumes: []corev1.Volume{{Name: "v", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}}
}

// ClaimOf returns the one claim of a pod.
func ClaimOf(p *corev1.Pod) string { return p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName }

func controlledBy(owner client.Object, kind string) []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(kind))}
}

// CreateDeployment creates a Deployment of one pod, and its ReplicaSet.
func (c *Cluster) CreateDeployment(name metav1.ObjectMeta, template corev1.PodTemplateSpec) {
	d := &appsv1.Deployment{ObjectMeta: name, Spec: appsv1.DeploymentSpec{Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}, Template: template}}
	c.Create(d)
	c.Create(&appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name + "-5c", OwnerReferences: controlledBy(d, "Deployment")},
		Spec: appsv1.ReplicaSetSpec{Template: template}})
}

// CreatePod creates a pod with the label and the gate that the admission policy would add.
func (c *Cluster) CreatePod(name metav1.ObjectMeta, spec corev1.PodSpec) {
	p := &corev1.Pod{ObjectMeta: name, Spec: spec}
	ns := &corev1.Namespace{ObjectMeta: Named("", name.Namespace)}
	c.Get(ns)
	claims := []string{ClaimOf(p)}
	if app := admission.AppOf(ns.Annotations[v1alpha1.AnnotationClaims], claims); app != "" {
		metav1.SetMetaDataLabel(&p.ObjectMeta, v1alpha1.LabelApp, app)
	}
	if admission.MustWait(ns.Annotations[v1alpha1.AnnotationClaims], p.Name, claims) {
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	}
	c.Create(p)
}

// StartPods creates the missing pods of StatefulSets and ReplicaSets.
func (c *Cluster) StartPods() {
	pods := List(c, &corev1.PodList{}).Items
	for _, set := range List(c, &appsv1.StatefulSetList{}).Items {
		for i := range ptr.Deref(set.Spec.Replicas, 1) {
			name := Named(set.Namespace, fmt.Sprint(set.Name, "-", i))
			if slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Name == name.Name && metav1.IsControlledBy(&p, &set) }) {
				continue
			}
			name.OwnerReferences = controlledBy(&set, "StatefulSet")
			spec := *set.Spec.Template.Spec.DeepCopy()
			spec.Volumes = PodOn(set.Spec.VolumeClaimTemplates[0].Name + "-" + name.Name).Volumes
			c.CreatePod(name, spec)
		}
	}
	for _, set := range List(c, &appsv1.ReplicaSetList{}).Items {
		name := Named(set.Namespace, c.NewName(set.Name))
		name.OwnerReferences = controlledBy(&set, "ReplicaSet")
		if !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return metav1.IsControlledBy(&p, &set) }) {
			c.CreatePod(name, set.Spec.Template.Spec)
		}
	}
}

// SchedulePods binds pods to nodes that fit, that are not cordoned, and that their nodeSelector allows. It takes the
// highest priority first.
func (c *Cluster) SchedulePods(fits func(*corev1.Pod, *corev1.Node) bool) {
	nodes := List(c, &corev1.NodeList{}).Items
	pods := List(c, &corev1.PodList{}).Items
	slices.SortStableFunc(pods, func(a, b corev1.Pod) int { return cmp.Compare(scheduling.PodPriority(&b), scheduling.PodPriority(&a)) })
	for _, p := range pods {
		if p.Spec.NodeName != "" || len(p.Spec.SchedulingGates) > 0 {
			continue
		}
		fit := slices.DeleteFunc(slices.Clone(nodes), func(n corev1.Node) bool {
			bound := p.Spec.NodeSelector[corev1.LabelHostname]
			boundToOther := bound != "" && bound != n.Name
			return n.Spec.Unschedulable || boundToOther || !fits(&p, &n)
		})
		if len(fit) > 0 && c.Get(&corev1.PersistentVolumeClaim{ObjectMeta: Named(p.Namespace, ClaimOf(&p))}) {
			c.Change(&p, func() { p.Spec.NodeName = fit[crc32.ChecksumIEEE([]byte(p.Namespace+p.Name))%uint32(len(fit))].Name })
		} else if !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodScheduled }) {
			p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable})
			_ = c.API.Status().Update(c.T.Context(), &p) // after a conflict, the next round does it
		}
	}
}

// AttachVolumes attaches the volumes of scheduled pods to their nodes. It detaches all others that are not mounted.
func (c *Cluster) AttachVolumes() {
	volumeOf := map[string]string{}
	wanted := map[string]storagev1.VolumeAttachmentSpec{}
	for _, claim := range List(c, &corev1.PersistentVolumeClaimList{}).Items {
		volumeOf[claim.Namespace+"/"+claim.Name] = claim.Spec.VolumeName
	}
	for _, p := range List(c, &corev1.PodList{}).Items {
		if pv := volumeOf[p.Namespace+"/"+ClaimOf(&p)]; pv != "" && p.Spec.NodeName != "" {
			wanted[pv+"-on-"+p.Spec.NodeName] = storagev1.VolumeAttachmentSpec{NodeName: p.Spec.NodeName, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv}}
		}
	}
	for _, a := range List(c, &storagev1.VolumeAttachmentList{}).Items {
		if _, stays := wanted[a.Name]; !stays && !c.countsAsMounted(&a) {
			c.Remove(&a)
		}
		delete(wanted, a.Name)
	}
	for name, spec := range wanted {
		c.Create(&storagev1.VolumeAttachment{ObjectMeta: Named("", name), Spec: spec})
	}
}

// countsAsMounted reports whether the Node lists a volume as in use, and is not out of service.
func (c *Cluster) countsAsMounted(a *storagev1.VolumeAttachment) bool {
	n := &corev1.Node{ObjectMeta: Named("", a.Spec.NodeName)}
	c.Get(n)
	isVolume := func(name corev1.UniqueVolumeName) bool {
		return strings.HasSuffix(string(name), "^"+*a.Spec.Source.PersistentVolumeName)
	}
	isOutOfService := func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeOutOfService }
	return slices.ContainsFunc(n.Status.VolumesInUse, isVolume) && !slices.ContainsFunc(n.Spec.Taints, isOutOfService)
}
