// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

const (
	nodePolicy       = "holdfast-nodes/"
	fencedPolicy     = "holdfast-fenced-nodes/"
	maintainedPolicy = "holdfast-maintenance/"
	attachmentPolicy = "holdfast-volumeattachments/"
	namespacePolicy  = "holdfast-namespaces/"
	incidentPolicy   = "holdfast-incidents/"
	appPolicy        = "holdfast-apps/"
	profilePolicy    = "holdfast-profiles/"
	configPolicy     = "holdfast-configs/"
	kindPolicy       = "holdfast-kinds/"
	claimPolicy      = "holdfast-claims/"
	driverPolicy     = "holdfast-drivers/"
	newDriverPolicy  = "holdfast-new-drivers/"
	volumePolicy     = "holdfast-volumes/"
)

// clusterAttempt is one request by one caller on one cluster-scoped object that Holdfast has created before.
type clusterAttempt struct {
	object    func(name string) client.Object
	caller    identity
	request   func(ctx context.Context, c client.Client, o client.Object) error
	refusedBy string
	message   []string
}

func (a clusterAttempt) run(ctx context.Context, t *testing.T) {
	t.Helper()
	o := a.object(fmt.Sprintf("x-%d", scenarios.Add(1)))
	us := holdfast.client(t)
	wanted := o.DeepCopyObject().(client.Object)
	must(t, us.Create(ctx, o))
	switch wanted := wanted.(type) { // creation ignores the status
	case *v1alpha1.HostIncident:
		if wanted.Status.Step != "" {
			must(t, us.Status().Patch(ctx, o, rawPatch(`{"status":{"step":"`+string(wanted.Status.Step)+`"}}`)))
		}
	case *apiextensionsv1.CustomResourceDefinition:
		if len(wanted.Status.Conditions) > 0 {
			updateConditions(ctx, t, us, o.GetName(), func(list []apiextensionsv1.CustomResourceDefinitionCondition) []apiextensionsv1.CustomResourceDefinitionCondition {
				return append(list, wanted.Status.Conditions...)
			})
		}
	case *storagev1.VolumeAttachment:
		if wanted.Status.Attached {
			must(t, us.Status().Patch(ctx, o, rawPatch(attached)))
		}
	}
	if a.caller.user == kubeletOfNode.user {
		a.caller.user = "system:node:" + o.GetName()
	}
	err := a.request(ctx, a.caller.client(t), o)
	checkRefusal(t, err, a.refusedBy, a.message)
}

func rawPatch(patch string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(patch)) }

func remove(ctx context.Context, c client.Client, o client.Object) error { return c.Delete(ctx, o) }

func change(patch string) func(context.Context, client.Client, client.Object) error {
	return func(ctx context.Context, c client.Client, o client.Object) error {
		return c.Patch(ctx, o, rawPatch(patch))
	}
}

func changeStatus(patch string) func(context.Context, client.Client, client.Object) error {
	return func(ctx context.Context, c client.Client, o client.Object) error {
		return c.Status().Patch(ctx, o, rawPatch(patch))
	}
}

// createOther creates an object of the same kind with another name.
func createOther(with func(name string) client.Object) func(context.Context, client.Client, client.Object) error {
	return func(ctx context.Context, c client.Client, o client.Object) error {
		return c.Create(ctx, with(o.GetName()+"-new"))
	}
}

func node(labels, annotations map[string]string, taints ...corev1.Taint) func(string) client.Object {
	return func(name string) client.Object {
		return &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels, Annotations: annotations},
			Spec:       corev1.NodeSpec{Taints: taints},
		}
	}
}

func volumeAttachment(labels, annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		pv := "pv-1"
		return &storagev1.VolumeAttachment{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels, Annotations: annotations},
			Spec: storagev1.VolumeAttachmentSpec{
				Attacher: "csi.example.com", NodeName: hostName, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv},
			},
		}
	}
}

const theirFinalizer corev1.FinalizerName = "example.com/cleanup"

func namespace(annotations map[string]string, finalizers ...corev1.FinalizerName) func(string) client.Object {
	return func(name string) client.Object {
		return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: annotations}, Spec: corev1.NamespaceSpec{Finalizers: finalizers}}
	}
}

func hostIncident(step v1alpha1.IncidentStep) func(string) client.Object {
	return func(name string) client.Object {
		return &v1alpha1.HostIncident{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec:       v1alpha1.HostIncidentSpec{NodeName: hostName, NodeUID: "u", BootID: "b", SystemUUID: "s", Episode: 1},
			Status:     v1alpha1.HostIncidentStatus{Step: step},
		}
	}
}

var (
	carries             = map[string]string{v1alpha1.LabelCarries: "true"}
	volume              = map[string]string{v1alpha1.LabelGuardedVolume: "true"}
	override            = map[string]string{v1alpha1.AnnotationOverride: "the machine was sold"}
	outOfService        = corev1.Taint{Key: v1alpha1.TaintOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}
	fenced              = corev1.Taint{Key: v1alpha1.TaintFenced, Value: incident, Effect: corev1.TaintEffectNoExecute}
	holdfastAnnotations = map[string]string{v1alpha1.AnnotationHeld: "db-0=x", v1alpha1.AnnotationClaims: "db=data-db-*"}
)

const (
	setOutOfService  = `{"spec":{"taints":[{"key":"node.kubernetes.io/out-of-service","value":"nodeshutdown","effect":"NoExecute"}]}}`
	outOfServiceSoft = `{"spec":{"taints":[{"key":"node.kubernetes.io/out-of-service","effect":"NoSchedule"}]}}`
	setUnreachable   = `{"spec":{"taints":[{"key":"node.kubernetes.io/unreachable","effect":"NoExecute"}]}}`
	withFencedToo    = `{"spec":{"taints":[{"key":"node.kubernetes.io/unreachable","effect":"NoExecute"},{"key":"guard.holdfast.dev/fenced","value":"node-1-boot","effect":"NoExecute"}]}}`
	fencedByOther    = `{"spec":{"taints":[{"key":"guard.holdfast.dev/fenced","value":"other","effect":"NoExecute"}]}}`
	noTaints         = `{"spec":{"taints":null}}`
	cordon           = `{"spec":{"unschedulable":true}}`
	nodeReady        = `{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`
	withoutCarries   = `{"metadata":{"labels":{"guard.holdfast.dev/carries":null}}}`
	withCarries      = `{"metadata":{"labels":{"guard.holdfast.dev/carries":"true"}}}`
	emptyVolume      = `{"metadata":{"labels":{"guard.holdfast.dev/volume":""}}}`
	withoutVolume    = `{"metadata":{"labels":{"guard.holdfast.dev/volume":null}}}`
	attached         = `{"status":{"attached":true}}`
	driverFinalizer  = `{"metadata":{"finalizers":["external-attacher/csi-example-com"]}}`
	withoutHeld      = `{"metadata":{"annotations":{"guard.holdfast.dev/held":null}}}`
	otherHeld        = `{"metadata":{"annotations":{"guard.holdfast.dev/held":"db-0=y"}}}`
	theirLabel       = `{"metadata":{"labels":{"example.com/team":"a"}}}`

	otherBoot       = `{"status":{"nodeInfo":{"bootID":"b2"}}}`
	otherMachine    = `{"status":{"nodeInfo":{"systemUUID":"s2"}}}`
	notInUse        = `{"status":{"volumesInUse":null}}`
	alsoInUse       = `{"status":{"volumesInUse":["v1","v2"]}}`
	noneAttached    = `{"status":{"volumesAttached":[]}}`
	detached        = `{"status":{"attached":false}}`
	ourFinalizer    = `{"metadata":{"finalizers":["guard.holdfast.dev/app"]}}`
	approved        = `{"metadata":{"annotations":{"guard.holdfast.dev/approved":"b"}}}`
	withoutHoldMark = `{"metadata":{"labels":{"guard.holdfast.dev/hold":null}}}`
	otherClaim      = `{"spec":{"claimRef":{"name":"theirs","uid":"u2"}}}`
	noClaim         = `{"spec":{"claimRef":null}}`
)

var carriesMessage = []string{"node x-", "carries guarded pods", "kubectl get hi", "in all namespaces"}

// nodeAttempts are requests on nodes.
var nodeAttempts = map[string]clusterAttempt{
	"a node with guarded pods cannot be deleted":                           {node(carries, nil), alice, remove, nodePolicy + "NodeDelete", append([]string{"Drain it first"}, carriesMessage...)},
	"the node controller may not delete a node with guarded pods":          {node(carries, nil), taintManager, remove, nodePolicy + "NodeDelete", carriesMessage},
	"a node with guarded pods cannot be deleted with the verb alone":       {node(carries, nil), overrider, remove, nodePolicy + "NodeDelete", carriesMessage},
	"a node with guarded pods cannot be deleted with the annotation alone": {node(carries, override), alice, remove, nodePolicy + "NodeDelete", carriesMessage},
	"a node with guarded pods can be deleted with verb and annotation":     {node(carries, override), overrider, remove, "", nil},
	"a node without guarded pods may be deleted":                           {node(nil, nil), alice, remove, "", nil},
	"Holdfast may delete a node":                                           {node(carries, nil), holdfast, remove, "", nil},

	"the out-of-service taint refused":                        {node(carries, nil), alice, change(setOutOfService), nodePolicy + "OutOfServiceTaint", append([]string{"node.kubernetes.io/out-of-service"}, carriesMessage...)},
	"the out-of-service taint refused with any effect":        {node(carries, nil), alice, change(outOfServiceSoft), nodePolicy + "OutOfServiceTaint", carriesMessage},
	"the out-of-service taint works with verb and annotation": {node(carries, override), overrider, change(setOutOfService), "", nil},
	"the out-of-service taint works on a node without pods":   {node(nil, nil), alice, change(setOutOfService), "", nil},
	"the out-of-service taint may be removed":                 {node(carries, nil, outOfService), alice, change(noTaints), "", nil},
	"other changes of a node with the out-of-service taint":   {node(carries, nil, outOfService), alice, change(cordon), "", nil},
	"Holdfast may set the out-of-service taint":               {node(carries, nil), holdfast, change(setOutOfService), "", nil},
	"the node controller may set its own taints":              {node(carries, nil), taintManager, change(setUnreachable), "", nil},
	"a node with guarded pods may be cordoned":                {node(carries, nil), alice, change(cordon), "", nil},
	"a kubelet may report its node":                           {node(carries, nil), ownKubelet, changeStatus(nodeReady), "", nil},
	"a node with guarded pods may be labelled":                {node(carries, nil), alice, change(theirLabel), "", nil},

	"the boot ID of a node with guarded pods is its kubelet's":             {withNodeStatus(node(carries, nil)), alice, changeStatus(otherBoot), nodePolicy + "NodeIdentity", []string{"node x-", "boot ID", "own kubelet"}},
	"the system UUID of a node with guarded pods is its kubelet's":         {withNodeStatus(node(carries, nil)), otherKubelet, changeStatus(otherMachine), nodePolicy + "NodeIdentity", nil},
	"the volumes in use of a node with guarded pods are its kubelet's":     {withNodeStatus(node(carries, nil)), taintManager, changeStatus(notInUse), nodePolicy + "NodeIdentity", nil},
	"attach/detach may not change the volumes in use":                      {withNodeStatus(node(carries, nil)), attachDetachController, changeStatus(notInUse), nodePolicy + "NodeIdentity", nil},
	"a volume may be added to the volumes in use":                          {withNodeStatus(node(carries, nil)), alice, changeStatus(alsoInUse), "", nil},
	"a kubelet may change its own boot ID":                                 {withNodeStatus(node(carries, nil)), kubeletOfNode, changeStatus(otherBoot), "", nil},
	"a kubelet may remove its volumes in use":                              {withNodeStatus(node(carries, nil)), kubeletOfNode, changeStatus(notInUse), "", nil},
	"the volumes attached to a node with guarded pods are attach/detach's": {withNodeStatus(node(carries, nil)), alice, changeStatus(noneAttached), nodePolicy + "AttachedVolumes", []string{"attach/detach"}},
	"attach/detach may remove an attached volume":                          {withNodeStatus(node(carries, nil)), attachDetachController, changeStatus(noneAttached), "", nil},
	"the node controller reports of a node with guarded pods":              {withNodeStatus(node(carries, nil)), taintManager, changeStatus(nodeReady), "", nil},
	"the boot ID of a node without guarded pods may be changed":            {withNodeStatus(node(nil, nil)), alice, changeStatus(otherBoot), "", nil},
	"the boot ID of a fenced node cannot be changed":                       {withNodeStatus(node(nil, nil, fenced)), alice, changeStatus(otherBoot), fencedPolicy + "FencedIdentity", []string{"is fenced"}},
	"the kubelet of a fenced node may change its boot ID":                  {withNodeStatus(node(nil, nil, fenced)), kubeletOfNode, changeStatus(otherBoot), "", nil},
	"other status of a fenced node may be changed":                         {withNodeStatus(node(nil, nil, fenced)), alice, changeStatus(nodeReady), "", nil},

	"the label cannot be removed through nodes/status":         {node(carries, nil), ownKubelet, changeStatus(withoutCarries), nodePolicy + "NodeKeys", nil},
	"the label of a node with guarded pods cannot be set":      {node(nil, nil), alice, change(withCarries), nodePolicy + "NodeKeys", []string{"+ label guard.holdfast.dev/carries=true"}},
	"a node cannot be created with the label":                  {node(nil, nil), ownKubelet, createOther(node(carries, nil)), nodePolicy + "NodeKeys", nil},
	"a node's override cannot be set without the verb":         {node(carries, nil), alice, change(withOverride), nodePolicy + "OverrideKey", []string{"in all namespaces", "alice does not have"}},
	"a node's override can be set with the verb":               {node(carries, nil), overrider, change(withOverride), "", nil},
	"Holdfast's taint cannot be removed":                       {node(nil, nil, fenced), alice, change(noTaints), fencedPolicy + "FencedTaint", []string{"guard.holdfast.dev/fenced", "come back clean"}},
	"Holdfast's taint cannot be changed":                       {node(carries, nil, fenced), alice, change(fencedByOther), fencedPolicy + "FencedTaint", nil},
	"Holdfast's taint cannot be set by others":                 {node(nil, nil), alice, change(fencedByOther), fencedPolicy + "FencedTaint", nil},
	"Holdfast's taint may be removed with verb and annotation": {node(nil, override, fenced), overrider, change(noTaints), "", nil},
	"Holdfast may remove its taint":                            {node(nil, nil, fenced), holdfast, change(noTaints), "", nil},
	"the node controller may add its taint beside Holdfast's":  {node(nil, nil, fenced), taintManager, change(withFencedToo), "", nil},
}

// attachmentAttempts are requests on VolumeAttachments.
var attachmentAttempts = map[string]clusterAttempt{
	"the attachment of a guarded volume cannot be deleted":                                 {volumeAttachment(volume, nil), alice, remove, attachmentPolicy + "AttachmentDelete", []string{"volumeattachment x-", "attaches a guarded volume", "kubectl get hi"}},
	"the attach/detach controller may delete the attachment":                               {volumeAttachment(volume, nil), attachDetachController, remove, "", nil},
	"the attach/detach controller may not delete a held attachment":                        {volumeAttachment(heldVolume, nil), attachDetachController, remove, attachmentPolicy + "AttachmentDelete", nil},
	"Holdfast may delete the attachment":                                                   {volumeAttachment(volume, nil), holdfast, remove, "", nil},
	"the attacher may set its finalizer":                                                   {volumeAttachment(volume, nil), attacher, change(driverFinalizer), "", nil},
	"the attacher may report":                                                              {volumeAttachment(volume, nil), attacher, changeStatus(attached), "", nil},
	"an attachment can be deleted with verb and annotation":                                {volumeAttachment(volume, override), overrider, remove, "", nil},
	"an attachment cannot be deleted with the verb alone":                                  {volumeAttachment(volume, nil), overrider, remove, attachmentPolicy + "AttachmentDelete", nil},
	"an attachment's status cannot be set to detached":                                     {attachedVolume(volume, nil), alice, changeStatus(detached), attachmentPolicy + "AttachmentState", []string{"attaches a guarded volume", "nothing has asked"}},
	"the attacher cannot set it to detached before the attachment is deleted":              {attachedVolume(volume, nil), attacher, changeStatus(detached), attachmentPolicy + "AttachmentState", nil},
	"the driver's finalizer cannot be removed":                                             {attachedVolume(volume, nil), alice, change(noFinalizers), attachmentPolicy + "AttachmentState", nil},
	"the attacher may remove its finalizer after attach/detach has deleted the attachment": {attachedVolume(volume, nil), attacher, afterDelete(attachDetachController, change(noFinalizers)), "", nil},
	"an attachment's finalizer can be removed with verb and annotation":                    {attachedVolume(volume, override), overrider, change(noFinalizers), "", nil},
	"the attachment of another volume may be set to detached":                              {attachedVolume(nil, nil), alice, changeStatus(detached), "", nil},
	"the attachment of another volume may be deleted":                                      {volumeAttachment(nil, nil), alice, remove, "", nil},
	"Holdfast's finalizer cannot be removed from a deleted attachment":                     {keptAttachment(nil), alice, afterDelete(holdfast, change(noFinalizers)), attachmentPolicy + "AttachmentKeys", nil},
	"Holdfast's finalizer can be removed with verb and annotation":                         {keptAttachment(override), overrider, afterDelete(holdfast, change(noFinalizers)), "", nil},
	"an attachment cannot be created guarded":                                              {volumeAttachment(nil, nil), attachDetachController, createOther(volumeAttachment(volume, nil)), attachmentPolicy + "AttachmentKeys", nil},
	"an attachment's override cannot be set without the verb":                              {volumeAttachment(volume, nil), alice, change(withOverride), attachmentPolicy + "OverrideKey", nil},
}

var heldVolume = map[string]string{v1alpha1.LabelGuardedVolume: "true", v1alpha1.LabelHold: incident}

// namespaceAttempts are requests on namespaces.
var namespaceAttempts = map[string]clusterAttempt{
	"the held names cannot be changed":                    {namespace(holdfastAnnotations), alice, change(otherHeld), namespacePolicy + "NamespaceKeys", nil},
	"the held names cannot be removed through the status": {namespace(holdfastAnnotations), namespaceController, changeStatus(withoutHeld), namespacePolicy + "NamespaceKeys", nil},
	"a namespace with guarded pods cannot be finalized":   {namespace(holdfastAnnotations), alice, finalize(), namespacePolicy + "NamespaceFinalize", []string{"namespace x-", "has guarded pods"}},
	"others may remove their own finalizer":               {namespace(holdfastAnnotations, theirFinalizer), alice, finalize(corev1.FinalizerKubernetes), "", nil},
	"their finalizer cannot replace that of Kubernetes":   {namespace(holdfastAnnotations, theirFinalizer), alice, finalize(theirFinalizer), namespacePolicy + "NamespaceFinalize", nil},
	"the namespace controller may finalize it":            {namespace(holdfastAnnotations), namespaceController, finalize(), "", nil},
	"a namespace without guarded pods may be finalized":   {namespace(nil), alice, finalize(), "", nil},
	"Holdfast may change its annotations":                 {namespace(holdfastAnnotations), holdfast, change(withoutHeld), "", nil},
	"others may change their own keys on a namespace":     {namespace(holdfastAnnotations), alice, change(theirLabel), "", nil},
}

// incidentAttempts are requests on HostIncidents.
var incidentAttempts = map[string]clusterAttempt{
	"a new incident cannot be deleted":                       {hostIncident(""), alice, remove, incidentPolicy + "OpenIncident", []string{"hostincident x-", "not closed", "kubectl get hi x-"}},
	"a holding incident cannot be deleted":                   {hostIncident(v1alpha1.StepHolding), alice, remove, incidentPolicy + "OpenIncident", nil},
	"a resolved incident cannot be deleted":                  {hostIncident(v1alpha1.StepResolved), alice, remove, incidentPolicy + "OpenIncident", nil},
	"a closed incident may be deleted":                       {hostIncident(v1alpha1.StepClosed), alice, remove, "", nil},
	"a retired incident may be deleted":                      {hostIncident(v1alpha1.StepRetired), alice, remove, "", nil},
	"an incident cannot be opened by others":                 {hostIncident(""), alice, createOther(hostIncident("")), incidentPolicy + "IncidentBirth", []string{"hostincident x-"}},
	"the journal cannot be written by others":                {hostIncident(v1alpha1.StepHolding), alice, changeStatus(`{"status":{"step":"Closed"}}`), incidentPolicy + "Journal", []string{"journal", "guard.holdfast.dev/approved"}},
	"a kubelet cannot write the journal":                     {hostIncident(v1alpha1.StepHolding), ownKubelet, changeStatus(`{"status":{"distrusted":null}}`), incidentPolicy + "Journal", nil},
	"a user may approve a fence":                             {hostIncident(v1alpha1.StepHolding), alice, change(approved), "", nil},
	"a user may not add Holdfast's finalizer to an incident": {hostIncident(v1alpha1.StepHolding), alice, change(ourFinalizer), incidentPolicy + "IncidentKeys", []string{"+ finalizer guard.holdfast.dev/app"}},
	"others may set their own keys on an incident":           {hostIncident(v1alpha1.StepHolding), alice, change(theirLabel), "", nil},
	"Holdfast may write the journal":                         {hostIncident(v1alpha1.StepHolding), holdfast, changeStatus(`{"status":{"step":"Closed"}}`), "", nil},
	"Holdfast may delete an incident":                        {hostIncident(v1alpha1.StepHolding), holdfast, remove, "", nil},
}

// withNodeStatus adds a status as written by the kubelet.
func withNodeStatus(given func(string) client.Object) func(string) client.Object {
	return func(name string) client.Object {
		n := given(name).(*corev1.Node)
		n.Status.NodeInfo = corev1.NodeSystemInfo{BootID: "b1", SystemUUID: "s1", MachineID: "m1"}
		n.Status.VolumesInUse = []corev1.UniqueVolumeName{"v1"}
		n.Status.VolumesAttached = []corev1.AttachedVolume{{Name: "v1"}}
		return n
	}
}

// kubeletOfNode is replaced by the kubelet of the node in the attempt.
var kubeletOfNode = identity{user: "its own kubelet", groups: []string{"system:nodes"}}

// attachedVolume returns an attachment that its driver has attached.
func attachedVolume(labels, annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		a := volumeAttachment(labels, annotations)(name).(*storagev1.VolumeAttachment)
		a.Finalizers = []string{"external-attacher/csi-example-com"}
		a.Status.Attached = true
		return a
	}
}

// afterDelete deletes the object as who, and then calls do.
func afterDelete(who identity, do func(context.Context, client.Client, client.Object) error) func(context.Context, client.Client, client.Object) error {
	return func(ctx context.Context, c client.Client, o client.Object) error {
		theirs, err := client.New(who.config(), client.Options{Scheme: envtest.Scheme()})
		if err != nil {
			return err
		}
		if err := theirs.Delete(ctx, o); err != nil {
			return err
		}
		return do(ctx, c, o)
	}
}

// finalize removes all finalizers from a namespace's spec but those to be left.
func finalize(left ...corev1.FinalizerName) func(context.Context, client.Client, client.Object) error {
	return func(ctx context.Context, c client.Client, o client.Object) error {
		ns := o.(*corev1.Namespace)
		ns.Spec.Finalizers = left
		return c.SubResource("finalize").Update(ctx, ns)
	}
}

// guardedApp, claim and persistentVolume return objects for the other policies. Claims in the namespace claims are
// guarded if their name ends in a number.
func guardedApp(finalizers ...string) func(string) client.Object {
	return func(name string) client.Object {
		return &v1alpha1.GuardedStatefulApp{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Finalizers: finalizers},
			Spec: v1alpha1.GuardedStatefulAppSpec{
				WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db"},
				Health:      v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(1)}}}},
			},
		}
	}
}

func claim(suffix string, annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		return &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Namespace: claimsNamespace, Name: name + suffix, Annotations: annotations, Finalizers: []string{"kubernetes.io/pvc-protection"}},
			Spec: corev1.PersistentVolumeClaimSpec{
				AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
			},
		}
	}
}

func persistentVolume(labels, annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		return &corev1.PersistentVolume{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels, Annotations: annotations, Finalizers: []string{"kubernetes.io/pv-protection"}},
			Spec: corev1.PersistentVolumeSpec{
				AccessModes:            []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Capacity:               corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
				PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: name}},
				ClaimRef:               &corev1.ObjectReference{Namespace: "shop", Name: "data-db-0", UID: "u1"},
			},
		}
	}
}

const claimsNamespace = "claims"

// appAttempts are requests on GuardedStatefulApps.
var appAttempts = map[string]clusterAttempt{
	"a deleted app's finalizer cannot be removed":             {guardedApp(v1alpha1.FinalizerApp), alice, afterDelete(alice, change(noFinalizers)), appPolicy + "AppKeys", []string{"- finalizer guard.holdfast.dev/app"}},
	"an app's finalizer cannot be removed through the status": {guardedApp(v1alpha1.FinalizerApp), alice, changeStatus(noFinalizers), appPolicy + "AppKeys|" + appPolicy + "AppStatus", nil},
	"a user may not write an app's status":                    {guardedApp(), alice, changeStatus(`{"status":{"conditions":[]}}`), appPolicy + "AppStatus", []string{"what Holdfast has found"}},
	"a user may allow copies":                                 {guardedApp(v1alpha1.FinalizerApp), alice, change(`{"metadata":{"annotations":{"guard.holdfast.dev/allow-copies":"true"}}}`), "", nil},
	"allowing copies does not free the finalizer": {guardedApp(v1alpha1.FinalizerApp), alice,
		afterDelete(alice, change(`{"metadata":{"finalizers":null,"annotations":{"guard.holdfast.dev/allow-copies":"true"}}}`)), appPolicy + "AppKeys", nil},
	"a user may change an app":                                       {guardedApp(v1alpha1.FinalizerApp), alice, change(`{"spec":{"mode":"Paused"}}`), "", nil},
	"a user may create an app with Holdfast's finalizer":             {guardedApp(), alice, createOther(guardedApp(v1alpha1.FinalizerApp)), "", nil},
	"an app's finalizer can be removed with verb and annotation":     {overridden(guardedApp(v1alpha1.FinalizerApp)), overrider, change(noFinalizers), "", nil},
	"an app's finalizer cannot be removed with the annotation alone": {overridden(guardedApp(v1alpha1.FinalizerApp)), alice, change(noFinalizers), appPolicy + "AppKeys", []string{"guard.holdfast.dev/override"}},
	"an app's override needs the verb":                               {guardedApp(), alice, change(withOverride), appPolicy + "OverrideKey", nil},
	"a user may delete an app":                                       {guardedApp(v1alpha1.FinalizerApp), alice, remove, "", nil},
	"Holdfast may remove an app's finalizer":                         {guardedApp(v1alpha1.FinalizerApp), holdfast, change(noFinalizers), "", nil},
	"Holdfast may write an app's status":                             {guardedApp(), holdfast, changeStatus(`{"status":{"conditions":[]}}`), "", nil},
}

// claimAttempts are requests on PersistentVolumeClaims.
var claimAttempts = map[string]clusterAttempt{
	"a guarded claim keeps its protection":                                     {claim("", nil), alice, change(noFinalizers), claimPolicy + "ClaimProtection", []string{"persistentvolumeclaim claims/x-", "app db guards", "pvc-protection"}},
	"a guarded claim keeps its protection through its status":                  {claim("", nil), alice, changeStatus(noFinalizers), claimPolicy + "ClaimProtection", nil},
	"Kubernetes may remove a claim's protection":                               {claim("", nil), controller("pvc-protection-controller"), change(noFinalizers), "", nil},
	"the protection of another claim may be removed":                           {claim("-free", nil), alice, change(noFinalizers), "", nil},
	"a guarded claim may be deleted: it waits for its pods":                    {claim("", nil), alice, remove, "", nil},
	"a guarded claim's override cannot be set without the verb":                {claim("", nil), alice, change(withOverride), claimPolicy + "OverrideKey", []string{"guardedstatefulapps db", "alice does not have"}},
	"a guarded claim's protection can be removed with verb and annotation":     {claim("", override), overrider, change(noFinalizers), "", nil},
	"a guarded claim's protection cannot be removed with the annotation alone": {claim("", override), alice, change(noFinalizers), claimPolicy + "ClaimProtection", nil},
}

// volumeAttempts are requests on PersistentVolumes.
var volumeAttempts = map[string]clusterAttempt{
	"a guarded volume keeps its protection":                    {persistentVolume(volume, nil), alice, change(noFinalizers), volumePolicy + "VolumeProtection", []string{"persistentvolume x-", "a guarded claim is bound"}},
	"Kubernetes may remove a volume's protection":              {persistentVolume(volume, nil), controller("pv-protection-controller"), change(noFinalizers), "", nil},
	"a guarded volume cannot be bound to another claim":        {persistentVolume(volume, nil), alice, change(otherClaim), volumePolicy + "VolumeBinding", []string{"a second pod could write"}},
	"a guarded volume cannot be unbound":                       {persistentVolume(volume, nil), alice, change(noClaim), volumePolicy + "VolumeBinding", nil},
	"the volume binder may unbind a guarded volume":            {persistentVolume(volume, nil), controller("persistent-volume-binder"), change(noClaim), "", nil},
	"a guarded volume can be unbound with verb and annotation": {persistentVolume(volume, override), overrider, change(noClaim), "", nil},
	"another volume may be unbound":                            {persistentVolume(nil, nil), alice, change(noClaim), "", nil},
	"the label of a guarded volume cannot be emptied":          {persistentVolume(volume, nil), alice, change(emptyVolume), volumePolicy + "VolumeKeys", []string{"- label guard.holdfast.dev/volume=true"}},
	"a volume's override cannot be set without the verb":       {persistentVolume(volume, nil), alice, change(withOverride), volumePolicy + "OverrideKey", nil},
}

// driverAttempts are requests on CSIDrivers.
var driverAttempts = map[string]clusterAttempt{
	"an installer may delete the driver of guarded volumes": {csiDriver(volume, nil), alice, remove, "", nil},
	"another driver may be deleted":                         {csiDriver(nil, nil), alice, remove, "", nil},
	"the driver may be updated":                             {csiDriver(volume, nil), alice, change(`{"spec":{"storageCapacity":true}}`), "", nil},
	"the driver's label cannot be emptied":                  {csiDriver(volume, nil), alice, change(emptyVolume), driverPolicy + "DriverKeys", nil},
	"a driver's override cannot be set without the verb":    {csiDriver(volume, nil), alice, change(withOverride), driverPolicy + "OverrideKey", nil},
}

func csiDriver(labels, annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		return &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels, Annotations: annotations}}
	}
}

func TestDrivers(t *testing.T) { runCluster(t, driverAttempts) }

// TestCSIDriverRecreated: installers of storage drivers delete their CSIDriver and create it again (case 3.7). The new
// one is refused if it has attachRequired: false while guarded volumes of the driver are attached.
func TestCSIDriverRecreated(t *testing.T) {
	ctx := withPolicies(t)
	us, installer := holdfast.client(t), alice.client(t)
	driver := func(name string, attach bool) *storagev1.CSIDriver {
		return &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: storagev1.CSIDriverSpec{AttachRequired: &attach}}
	}
	attachment := volumeAttachment(volume, nil)("anew-1").(*storagev1.VolumeAttachment)
	attachment.Spec.Attacher = "anew.example.com"
	must(t, us.Create(ctx, attachment))
	was := driver("anew.example.com", true)
	was.Labels = volume
	must(t, us.Create(ctx, was))
	must(t, installer.Delete(ctx, was))

	// The API server reads the attachment within a second.
	var err error
	eventually(t, "refusal of a driver that detaches", func() bool {
		err = installer.Create(ctx, driver("anew.example.com", false), client.DryRunAll)
		return err != nil
	})
	checkRefusal(t, err, newDriverPolicy+"DriverAttach", []string{"spec.attachRequired", "anew-1"})
	must(t, installer.Create(ctx, driver("other.example.com", false)))
	must(t, installer.Create(ctx, driver("anew.example.com", true)))
}

// crdAttempts are requests on CustomResourceDefinitions, most of them while an incident is open.
var crdAttempts = map[string]clusterAttempt{
	"a definition cannot be deleted while an incident is open":  {crd(holdLabel, nil), alice, remove, kindPolicy + "KindDelete", []string{"customresourcedefinition x-", "pods are held", "kubectl get hi"}},
	"a definition must stay served while an incident is open":   {crd(holdLabel, nil), alice, change(unserved), kindPolicy + "KindServed", []string{"no longer serving"}},
	"a definition may get another version":                      {crd(holdLabel, nil), alice, change(alsoServed), "", nil},
	"a definition's label cannot be removed":                    {crd(holdLabel, nil), alice, change(withoutHoldMark), kindPolicy + "KindKeys", []string{"- label guard.holdfast.dev/hold=mine"}},
	"a definition's label cannot be removed through the status": {crd(holdLabel, nil), alice, changeStatus(withoutHoldMark), kindPolicy + "KindKeys", nil},
	"a definition's override cannot be set without the verb":    {crd(holdLabel, nil), alice, change(withOverride), kindPolicy + "OverrideKey", nil},
	"a definition can be deleted with verb and annotation":      {crd(holdLabel, override), overrider, remove, "", nil},
	"a definition cannot be deleted with the verb alone":        {crd(holdLabel, nil), overrider, remove, kindPolicy + "KindDelete", nil},
	"a definition may be deleted while no incident is open":     {crd(nil, nil), alice, remove, "", nil},
	"a definition with only the condition cannot be deleted":    {withHoldingCondition(crd(nil, nil)), alice, remove, kindPolicy + "KindDelete", []string{"pods are held"}},
	"a definition with only the condition must stay served":     {withHoldingCondition(crd(nil, nil)), alice, change(unserved), kindPolicy + "KindServed", nil},
	"a definition's condition cannot be removed":                {withHoldingCondition(crd(nil, nil)), alice, changeStatus(`{"status":{"conditions":[]}}`), kindPolicy + "KindStatus", []string{"HoldfastHolding", "kubectl get hi"}},
	"a definition's condition cannot be set by a user":          {crd(nil, nil), alice, changeStatus(holdingCondition), kindPolicy + "KindStatus", nil},
	"other status of a definition may be changed":               {crd(nil, nil), alice, changeStatus(`{"status":{"conditions":[]}}`), "", nil},
	"Holdfast may remove a definition's label":                  {crd(holdLabel, nil), holdfast, change(withoutHoldMark), "", nil},
}

// overridden adds the override annotation.
func overridden(given func(string) client.Object) func(string) client.Object {
	return func(name string) client.Object {
		o := given(name)
		o.SetAnnotations(override)
		return o
	}
}

const holdingCondition = `{"status":{"conditions":[{"type":"HoldfastHolding","status":"True","reason":"IncidentOpen"}]}}`

// withHoldingCondition adds the condition that an incident is open.
func withHoldingCondition(given func(string) client.Object) func(string) client.Object {
	return func(name string) client.Object {
		o := given(name).(*apiextensionsv1.CustomResourceDefinition)
		o.Status.Conditions = []apiextensionsv1.CustomResourceDefinitionCondition{{Type: v1alpha1.KindConditionHolding, Status: apiextensionsv1.ConditionTrue, Reason: "IncidentOpen"}}
		return o
	}
}

// updateConditions changes the conditions of a definition. It retries on conflicts, because the API server writes
// conditions too.
func updateConditions(ctx context.Context, t *testing.T, c client.Client, name string,
	change func([]apiextensionsv1.CustomResourceDefinitionCondition) []apiextensionsv1.CustomResourceDefinitionCondition) {
	t.Helper()
	must(t, retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		var d apiextensionsv1.CustomResourceDefinition
		if err := c.Get(ctx, client.ObjectKey{Name: name}, &d); err != nil {
			return err
		}
		d.Status.Conditions = change(d.Status.Conditions)
		return c.Status().Update(ctx, &d)
	}))
}

// TestCRDRewrittenByInstaller: OLM replaces each definition by that of its bundle, without the label LabelHold (case
// 3.8). The update succeeds, and the definition still cannot be deleted.
func TestCRDRewrittenByInstaller(t *testing.T) {
	ctx := withPolicies(t)
	us, olm := holdfast.client(t), alice.client(t)
	d := withHoldingCondition(crd(holdLabel, nil))(fmt.Sprintf("x-%d", scenarios.Add(1))).(*apiextensionsv1.CustomResourceDefinition)
	ours := d.Status.Conditions
	bundle := d.DeepCopy()
	must(t, us.Create(ctx, d))
	updateConditions(ctx, t, us, d.Name, func(list []apiextensionsv1.CustomResourceDefinitionCondition) []apiextensionsv1.CustomResourceDefinitionCondition {
		return append(list, ours...)
	})
	must(t, retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		if err := olm.Get(ctx, client.ObjectKeyFromObject(d), d); err != nil {
			return err
		}
		written := bundle.DeepCopy()
		written.Labels, written.Status, written.ResourceVersion = map[string]string{"operators.coreos.com/holdfast": ""}, apiextensionsv1.CustomResourceDefinitionStatus{}, d.ResourceVersion
		return olm.Update(ctx, written)
	}))
	must(t, olm.Get(ctx, client.ObjectKeyFromObject(d), d))
	if d.Labels[v1alpha1.LabelHold] != "" {
		t.Fatalf("the installer's update did not remove the label: %v", d.Labels)
	}
	checkRefusal(t, olm.Delete(ctx, d), kindPolicy+"KindDelete", []string{"pods are held"})
	updateConditions(ctx, t, us, d.Name, func([]apiextensionsv1.CustomResourceDefinitionCondition) []apiextensionsv1.CustomResourceDefinitionCondition {
		return nil
	})
	must(t, olm.Delete(ctx, d))
}

func crd(labels, annotations map[string]string) func(string) client.Object {
	return func(name string) client.Object {
		anything := &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object"}}
		return &apiextensionsv1.CustomResourceDefinition{
			ObjectMeta: metav1.ObjectMeta{Name: name + ".guard.holdfast.dev", Labels: labels, Annotations: annotations},
			Spec: apiextensionsv1.CustomResourceDefinitionSpec{
				Group: "guard.holdfast.dev", Scope: apiextensionsv1.ClusterScoped,
				Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: name, Kind: "K" + strings.ReplaceAll(name, "-", "")},
				Versions: []apiextensionsv1.CustomResourceDefinitionVersion{
					{Name: "v1", Served: true, Storage: true, Schema: anything}, {Name: "v2", Schema: anything},
				},
			},
		}
	}
}

const (
	v1Of = `{"name":"v1","served":%t,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}`
	v2Of = `{"name":"v2","served":true,"storage":false,"schema":{"openAPIV3Schema":{"type":"object"}}}`
)

var (
	unserved   = fmt.Sprintf(`{"spec":{"versions":[`+v1Of+`,`+v2Of+`]}}`, false)
	alsoServed = fmt.Sprintf(`{"spec":{"versions":[`+v1Of+`,`+v2Of+`]}}`, true)
)

// configAttempts are dry runs on the only GuardConfig, while an incident is open.
var configAttempts = map[string]struct {
	who       identity
	do        func(c client.Client, o *v1alpha1.GuardConfig) error
	refusedBy string
}{
	"it cannot be deleted": {alice, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.Delete(context.Background(), o, client.DryRunAll)
	}, configPolicy + "ConfigDelete"},
	"it cannot be deleted by deletecollection": {alice, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.DeleteAllOf(context.Background(), o, client.DryRunAll)
	}, configPolicy + "ConfigDelete"},
	"its label cannot be removed": {alice, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.Patch(context.Background(), o, rawPatch(withoutHoldMark), client.DryRunAll)
	}, configPolicy + "ConfigKeys"},
	"a user may not write its status": {alice, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.Status().Patch(context.Background(), o, rawPatch(`{"status":{"policyVersion":"x"}}`), client.DryRunAll)
	}, configPolicy + "ConfigStatus"},
	"an override needs the verb": {alice, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.Patch(context.Background(), o, rawPatch(withOverride), client.DryRunAll)
	}, configPolicy + "OverrideKey"},
	"a user may change it": {alice, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.Patch(context.Background(), o, rawPatch(theirLabel), client.DryRunAll)
	}, ""},
	"Holdfast may delete it": {holdfast, func(c client.Client, o *v1alpha1.GuardConfig) error {
		return c.Delete(context.Background(), o, client.DryRunAll)
	}, ""},
}

func TestGuardConfigWhilePodsHeld(t *testing.T) {
	ctx := withPolicies(t)
	us := holdfast.client(t)
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName, Labels: holdLabel}}
	must(t, us.Create(ctx, config))
	t.Cleanup(func() { must(t, us.Delete(context.Background(), config)) })
	for name, a := range configAttempts {
		t.Run(name, func(t *testing.T) { checkRefusal(t, a.do(a.who.client(t), config.DeepCopy()), a.refusedBy, nil) })
	}
	must(t, us.Patch(ctx, config, rawPatch(withoutHoldMark)))
	must(t, alice.client(t).Delete(ctx, config.DeepCopy(), client.DryRunAll))
}

func TestFencingProfileStatus(t *testing.T) {
	ctx := withPolicies(t)
	profile := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "rack-a"}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "a"}},
		Levels: []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "bmc", IPMI: &v1alpha1.IPMIMethod{
			CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"},
			Hosts:                []v1alpha1.HostDevice{{NodeName: hostName, Address: "192.0.2.11"}},
		}}}}},
	}}
	must(t, alice.client(t).Create(ctx, profile))
	checkRefusal(t, changeStatus(`{"status":{"hosts":1,"ready":1,"unready":0}}`)(ctx, alice.client(t), profile), profilePolicy+"ProfileStatus", nil)
	must(t, changeStatus(`{"status":{"hosts":1,"ready":1,"unready":0}}`)(ctx, holdfast.client(t), profile))
	must(t, change(theirLabel)(ctx, alice.client(t), profile))
}

func TestApps(t *testing.T)                      { runCluster(t, appAttempts) }
func TestVolumes(t *testing.T)                   { runCluster(t, volumeAttempts) }
func TestCustomResourceDefinitions(t *testing.T) { runCluster(t, crdAttempts) }
func TestClaims(t *testing.T) {
	ctx := withPolicies(t)
	must(t, holdfast.client(t).Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: claimsNamespace, Annotations: map[string]string{v1alpha1.AnnotationClaims: "db=x-*@db-*"},
	}}))
	runCluster(t, claimAttempts)
}
func TestNodes(t *testing.T)             { runCluster(t, nodeAttempts) }
func TestVolumeAttachments(t *testing.T) { runCluster(t, attachmentAttempts) }
func TestNamespaces(t *testing.T)        { runCluster(t, namespaceAttempts) }
func TestHostIncidents(t *testing.T)     { runCluster(t, incidentAttempts) }

func runCluster(t *testing.T, attempts map[string]clusterAttempt) {
	ctx := withPolicies(t)
	for name, a := range attempts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a.run(ctx, t)
		})
	}
}
