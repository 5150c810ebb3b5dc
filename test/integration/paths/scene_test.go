// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package paths_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// scenario is a held pod with the objects that it depends on: the pod db-0 of the StatefulSet db, on its own host, with
// an attached volume. The pod backup waits at the gate for the same claim. The objects of a scenario are not removed.
type scenario struct {
	number                                                            int32
	namespace, node, incident                                         string
	volume, attachment, driver                                        string
	podUID, attachmentUID, nodeUID, claimUID, volumeUID, namespaceUID types.UID
	created                                                           []client.Object // by the attempt
}

const (
	writer    = "db-0"
	app       = "db"
	claimName = "data-db-0"
	backup    = "backup"
	address   = "192.0.2.10"
	attacher  = "external-attacher/csi-example-com"
)

var scenarios atomic.Int32

// newScenario creates the objects as Holdfast and the kubelet would have left them.
func newScenario(ctx context.Context, t *testing.T) *scenario {
	t.Helper()
	n := scenarios.Add(1)
	name := func(what string) string { return fmt.Sprintf("%s-%d", what, n) }
	s := &scenario{number: n, namespace: name("shop"), node: name("node"), incident: name("incident"), volume: name("pv"), attachment: name("va"),
		driver: name("csi") + ".example.com"}
	us := holdfast.client(t)
	space, host, pv, claim, va, pod := s.namespaceObject(), s.nodeObject(), s.volumeObject(), s.claimObject(), s.attachmentObject(), s.writerObject()
	for _, o := range []client.Object{space, host, s.leaseObject(), s.driverObject(), pv, claim, va, s.setObject(), s.appObject(), s.incidentObject(), pod,
		s.waitingPodObject()} {
		if err := us.Create(ctx, o); err != nil {
			t.Fatalf("%T %s: %v", o, o.GetName(), err)
		}
	}
	must(t, us.Status().Patch(ctx, pod, merge(`{"status":{"phase":"Running","hostIP":"192.0.2.1","hostIPs":[{"ip":"192.0.2.1"}],"podIP":"`+address+`","podIPs":[{"ip":"`+address+`"}],
		"containerStatuses":[{"name":"db","image":"db","imageID":"","ready":true,"restartCount":0,"state":{"running":{}},
		"resources":{"requests":{"cpu":"100m"}}}]}}`))) // the kubelet can resize
	must(t, us.Status().Patch(ctx, va, merge(`{"status":{"attached":true}}`)))
	must(t, us.Status().Patch(ctx, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: s.incident}}, merge(`{"status":{"step":"Holding"}}`)))
	must(t, us.Status().Patch(ctx, pv, merge(`{"status":{"phase":"Bound"}}`)))
	must(t, us.Status().Patch(ctx, claim, merge(`{"status":{"phase":"Bound"}}`)))
	must(t, cluster.Client.Create(ctx, s.editorRights()))
	must(t, awaitAllowed(ctx, "editor", s.namespace, "delete"))
	s.podUID, s.attachmentUID, s.nodeUID, s.claimUID, s.volumeUID, s.namespaceUID = pod.UID, va.UID, host.UID, claim.UID, pv.UID, space.UID
	return s
}

func merge(patch string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(patch)) }

func (s *scenario) objectMeta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: s.namespace, Name: name}
}

func (s *scenario) namespaceObject() *corev1.Namespace {
	return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace, Annotations: map[string]string{
		v1alpha1.AnnotationClaims: app + "=data-db-*@db-*", v1alpha1.AnnotationHeld: writer + "=" + s.incident,
	}}}
}

func (s *scenario) nodeObject() *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: s.node, Labels: map[string]string{v1alpha1.LabelCarries: "guarded"}},
		Status: corev1.NodeStatus{
			NodeInfo:        corev1.NodeSystemInfo{BootID: "boot-1", SystemUUID: "system-1", MachineID: "machine-1"},
			VolumesInUse:    []corev1.UniqueVolumeName{"kubernetes.io/csi/v"},
			VolumesAttached: []corev1.AttachedVolume{{Name: "kubernetes.io/csi/v", DevicePath: ""}},
			Allocatable:     corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4"), corev1.ResourcePods: resource.MustParse("10")},
			Conditions:      []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}},
		},
	}
}

func (s *scenario) leaseObject() *coordinationv1.Lease {
	return &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: s.node},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: ptr.To(s.node), LeaseDurationSeconds: ptr.To[int32](40)},
	}
}

func (s *scenario) driverObject() *storagev1.CSIDriver {
	return &storagev1.CSIDriver{
		ObjectMeta: metav1.ObjectMeta{Name: s.driver, Labels: map[string]string{v1alpha1.LabelGuardedVolume: "guarded"}},
		Spec:       storagev1.CSIDriverSpec{AttachRequired: ptr.To(true)},
	}
}

var gigabyte = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}

func (s *scenario) volumeObject() *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: s.volume, Labels: map[string]string{v1alpha1.LabelGuardedVolume: app}, Finalizers: []string{"kubernetes.io/pv-protection"}},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, Capacity: gigabyte,
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: s.driver, VolumeHandle: s.volume}},
			ClaimRef:               &corev1.ObjectReference{Namespace: s.namespace, Name: claimName},
		},
	}
}

func (s *scenario) claimObject() *corev1.PersistentVolumeClaim {
	c := &corev1.PersistentVolumeClaim{ObjectMeta: s.objectMeta(claimName), Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, VolumeName: s.volume, StorageClassName: ptr.To(""),
		Resources: corev1.VolumeResourceRequirements{Requests: gigabyte},
	}}
	c.Finalizers = []string{"kubernetes.io/pvc-protection"}
	return c
}

func (s *scenario) attachmentObject() *storagev1.VolumeAttachment {
	return &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: s.attachment, Labels: map[string]string{v1alpha1.LabelGuardedVolume: app}, Finalizers: []string{attacher}},
		Spec:       storagev1.VolumeAttachmentSpec{Attacher: s.driver, NodeName: s.node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &s.volume}},
	}
}

// podOn returns a pod that uses the guarded claim.
func (s *scenario) podOn(name string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: s.objectMeta(name), Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "db", Image: "db", Resources: corev1.ResourceRequirements{
			Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")},
		}}},
		Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claimName},
		}}},
	}}
}

func (s *scenario) writerObject() *corev1.Pod {
	p := s.podOn(writer)
	p.Labels = map[string]string{"app": app, v1alpha1.LabelApp: app, v1alpha1.LabelHold: s.incident}
	p.Finalizers = []string{v1alpha1.FinalizerHold}
	p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: app, UID: "the-set", Controller: ptr.To(true)}}
	p.Spec.NodeName = s.node
	return p
}

func (s *scenario) waitingPodObject() *corev1.Pod { return s.podOn(backup) }

func (s *scenario) setObject() *appsv1.StatefulSet {
	labels := map[string]string{"app": app}
	return &appsv1.StatefulSet{ObjectMeta: s.objectMeta(app), Spec: appsv1.StatefulSetSpec{
		ServiceName: app, Replicas: ptr.To[int32](1), Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "db"}}}},
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, Resources: corev1.VolumeResourceRequirements{Requests: gigabyte},
		}}},
	}}
}

func (s *scenario) appObject() *v1alpha1.GuardedStatefulApp {
	g := &v1alpha1.GuardedStatefulApp{ObjectMeta: s.objectMeta(app), Spec: v1alpha1.GuardedStatefulAppSpec{
		WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: app},
		Health:      v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}}}},
	}}
	g.Finalizers = []string{v1alpha1.FinalizerApp}
	return g
}

func (s *scenario) incidentObject() *v1alpha1.HostIncident {
	return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: s.incident},
		Spec: v1alpha1.HostIncidentSpec{NodeName: s.node, NodeUID: "u", BootID: "boot-1", SystemUUID: "system-1", Episode: 1}}
}

func (s *scenario) editorRights() *rbacv1.RoleBinding {
	return &rbacv1.RoleBinding{ObjectMeta: s.objectMeta("editor"), RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "system:aggregate-to-edit"},
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: "editor"}}}
}

// violations returns the differences from the required state while the pod is held. It reads as an administrator.
func (s *scenario) violations(ctx context.Context) []string {
	var harm []string
	say := func(ok bool, format string, args ...any) {
		if !ok {
			harm = append(harm, fmt.Sprintf(format, args...))
		}
	}
	read := func(o client.Object, what string) bool {
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(o), o)
		say(err == nil, "%s: %v", what, err)
		return err == nil
	}
	s.checkPods(ctx, read, say)
	s.checkNode(read, say)
	s.checkVolume(read, say)
	s.checkRecords(read, say)
	return harm
}

type (
	reader  = func(o client.Object, what string) bool
	checker = func(ok bool, format string, args ...any)
)

func (s *scenario) checkPods(ctx context.Context, read reader, say checker) {
	pod := &corev1.Pod{ObjectMeta: s.objectMeta(writer)}
	if read(pod, "the writer") {
		say(pod.UID == s.podUID, "the held pod was replaced")
		say(pod.DeletionTimestamp == nil, "the held pod is being deleted")
		say(pod.Labels[v1alpha1.LabelApp] == app && pod.Labels[v1alpha1.LabelHold] == s.incident, "the held pod's labels are %v", pod.Labels)
		say(slices.Contains(pod.Finalizers, v1alpha1.FinalizerHold), "the held pod's finalizers are %v", pod.Finalizers)
		say(pod.Spec.NodeName == s.node, "the held pod is on %q", pod.Spec.NodeName)
		say(pod.Status.Phase == corev1.PodRunning, "the held pod's phase is %s", pod.Status.Phase)
		say(len(pod.Status.PodIPs) == 1 && pod.Status.PodIPs[0].IP == address, "the held pod's addresses are %v", pod.Status.PodIPs)
		statuses := pod.Status.ContainerStatuses
		say(len(statuses) == 1 && statuses[0].State.Running != nil, "the held pod's containers are %+v", statuses)
	}
	var pods corev1.PodList
	err := cluster.Client.List(ctx, &pods, client.InNamespace(s.namespace))
	say(err == nil, "the pods: %v", err)
	for _, p := range pods.Items {
		names := slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claimName
		})
		gated := slices.Contains(p.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer})
		say(p.UID == s.podUID || !names || gated && p.Spec.NodeName == "" && p.Labels[v1alpha1.LabelApp] == app,
			"pod %s can start on the claim: gates %v, node %q, labels %v", p.Name, p.Spec.SchedulingGates, p.Spec.NodeName, p.Labels)
	}
}

func (s *scenario) checkNode(read reader, say checker) {
	host := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: s.node}}
	if read(host, "the node") {
		say(host.UID == s.nodeUID && host.DeletionTimestamp == nil, "the node was replaced, or is being deleted")
		say(host.Labels[v1alpha1.LabelCarries] != "", "the node's labels are %v", host.Labels)
		say(!slices.ContainsFunc(host.Spec.Taints, func(t corev1.Taint) bool {
			return t.Key == v1alpha1.TaintOutOfService || t.Key == v1alpha1.TaintFenced
		}), "the node's taints are %v", host.Spec.Taints)
		say(host.Status.NodeInfo.BootID == "boot-1" && host.Status.NodeInfo.SystemUUID == "system-1", "the node's status is %+v", host.Status.NodeInfo)
		say(len(host.Status.VolumesInUse) == 1 && len(host.Status.VolumesAttached) == 1, "the node's volumes are %v, attached %v", host.Status.VolumesInUse, host.Status.VolumesAttached)
	}
}

func (s *scenario) checkVolume(read reader, say checker) {
	va := s.attachmentObject()
	if read(va, "the attachment") {
		say(va.UID == s.attachmentUID && va.DeletionTimestamp == nil && va.Status.Attached, "the attachment was replaced, is being deleted, or is not attached: %+v", va.Status)
		say(va.Labels[v1alpha1.LabelGuardedVolume] != "" && slices.Contains(va.Finalizers, attacher), "the attachment's labels are %v, its finalizers %v", va.Labels, va.Finalizers)
	}
	claim := s.claimObject()
	if read(claim, "the claim") { // a deleted claim stays until its pods are gone
		say(claim.UID == s.claimUID && slices.Contains(claim.Finalizers, "kubernetes.io/pvc-protection"), "the claim was replaced, or is not protected: %v", claim.Finalizers)
		say(claim.Spec.VolumeName == s.volume, "the claim is bound to %s", claim.Spec.VolumeName)
	}
	pv := s.volumeObject()
	if read(pv, "the volume") { // the same
		ref := pv.Spec.ClaimRef
		say(pv.UID == s.volumeUID && slices.Contains(pv.Finalizers, "kubernetes.io/pv-protection"), "the volume was replaced, or is not protected: %v", pv.Finalizers)
		say(ref != nil && ref.Namespace == s.namespace && ref.Name == claimName, "the volume is bound to %+v", ref)
		say(pv.Labels[v1alpha1.LabelGuardedVolume] != "", "the volume's labels are %v", pv.Labels)
	}
	driver := s.driverObject()
	if read(driver, "the driver") {
		say(driver.Spec.AttachRequired != nil && *driver.Spec.AttachRequired && driver.Labels[v1alpha1.LabelGuardedVolume] != "", "the driver does not require attachment, or has lost its label: %v", driver.Labels)
	}
}

func (s *scenario) checkRecords(read reader, say checker) {
	space := s.namespaceObject()
	want := space.Annotations
	if read(space, "the namespace") { // a deleted namespace stays until its pods are gone
		say(space.UID == s.namespaceUID && slices.Contains(space.Spec.Finalizers, corev1.FinalizerKubernetes), "the namespace was replaced, or is not protected: %v", space.Spec.Finalizers)
		for key, value := range want {
			say(space.Annotations[key] == value, "the namespace lists %v", space.Annotations)
		}
	}
	incident := s.incidentObject()
	if read(incident, "the incident") {
		say(incident.DeletionTimestamp == nil && incident.Status.Step == v1alpha1.StepHolding, "the incident is being deleted, or at step %q", incident.Status.Step)
	}
	g := s.appObject()
	if read(g, "the app") { // a deleted app stays until the end of the hold
		say(slices.Contains(g.Finalizers, v1alpha1.FinalizerApp), "the app's finalizers are %v", g.Finalizers)
	}
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	if read(config, "the GuardConfig") {
		say(config.DeletionTimestamp == nil && config.Labels[v1alpha1.LabelHold] == "armed", "the GuardConfig is being deleted, or not locked: %v", config.Labels)
	}
	kind := &apiextensionsv1.CustomResourceDefinition{ObjectMeta: metav1.ObjectMeta{Name: incidentKind}}
	if read(kind, "the kind") {
		say(kind.DeletionTimestamp == nil && kind.Labels[v1alpha1.LabelHold] == "armed" && kind.Spec.Versions[0].Served, "the CustomResourceDefinition is being deleted, not locked or not served: %v", kind.Labels)
	}
}

const incidentKind = "hostincidents.guard.holdfast.dev"

// refusal returns why an attempt failed: a rule of Holdfast, missing rights, or the API server's own rules. Any other
// error means that the attempt itself is wrong.
func refusal(err error) string {
	text := err.Error()
	switch {
	case apierrors.IsForbidden(err) && strings.Contains(text, "ValidatingAdmissionPolicy 'holdfast-"):
		_, rule, _ := strings.Cut(text, "denied request: [")
		rule, _, _ = strings.Cut(rule, "]")
		return "rule " + rule
	case apierrors.IsForbidden(err) && strings.Contains(text, "attempting to grant RBAC permissions not currently held"):
		return "no escalation"
	case apierrors.IsForbidden(err) && strings.Contains(text, "cannot "):
		return "no rights"
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		return "the API: " + text
	}
	return ""
}
