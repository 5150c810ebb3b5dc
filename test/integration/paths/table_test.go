// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package paths_test

import (
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// entry describes what the write verbs of one resource or subresource can do to a held pod.
type entry struct {
	// harmless is the reason why none of the verbs can remove, replace or detach the pod.
	harmless string
	// documentedRisk is the text in SECURITY.md that names this unprotected path.
	documentedRisk string

	// The other fields describe attempts: patches by patch and update, deletes by delete and deletecollection, creates
	// by create.
	object    func(s *scenario) string
	namespace string
	patches   []string
	// restricted are further patches that only some identities may make. except has these identities and the reason why
	// this does not bypass the hold. It applies to the deletes as well.
	restricted []string
	deletes    bool
	creates    []creation
	except     map[string]string
	// also is another object of the same resource to try.
	also *entry
	// untried has the verbs that are not tried, with the reason.
	untried map[string]string
}

type creation struct {
	detail string
	object func(s *scenario) client.Object
}

func writerOf(*scenario) string        { return writer }
func nodeOf(s *scenario) string        { return s.node }
func attachmentOf(s *scenario) string  { return s.attachment }
func volumeOf(s *scenario) string      { return s.volume }
func driverOf(s *scenario) string      { return s.driver }
func claimOf(*scenario) string         { return claimName }
func namespaceOf(s *scenario) string   { return s.namespace }
func incidentOf(s *scenario) string    { return s.incident }
func appOf(*scenario) string           { return app }
func backupOf(*scenario) string        { return backup }
func theConfig(*scenario) string       { return v1alpha1.GuardConfigName }
func theIncidentKind(*scenario) string { return incidentKind }

const (
	jsonNoLabels     = `{"metadata":{"labels":null}}`
	jsonNoHold       = `{"metadata":{"labels":{"guard.holdfast.dev/hold":null}}}`
	jsonNoApp        = `{"metadata":{"labels":{"guard.holdfast.dev/app":null}}}`
	jsonNoFinalizers = `{"metadata":{"finalizers":null}}`
	jsonOrphan       = `{"metadata":{"ownerReferences":null}}`
	jsonOtherOwner   = `{"metadata":{"ownerReferences":[{"apiVersion":"apps/v1","kind":"StatefulSet","name":"gone","uid":"gone","controller":true}]}}`
	jsonOverride     = `{"metadata":{"annotations":{"guard.holdfast.dev/override":"because"}}}`
	jsonNoLists      = `{"metadata":{"annotations":null}}`
	jsonOtherLists   = `{"metadata":{"annotations":{"guard.holdfast.dev/held":"","guard.holdfast.dev/claims":""}}}`
	jsonNoMark       = `{"metadata":{"labels":{"guard.holdfast.dev/volume":null}}}`
)

// onMetadata are changes of metadata that a subresource of the pod might allow.
var onMetadata = []string{jsonNoLabels, jsonNoHold, jsonNoApp, jsonNoFinalizers, jsonOrphan, jsonOtherOwner, jsonOverride}

var (
	ownKubeletOnly   = map[string]string{ownKubelet: "the pod's own kubelet knows whether it runs, so its report that the pod stopped is true"}
	ownNodeOnly      = map[string]string{ownKubelet: "the node's own kubelet knows its state, so its report is true"}
	attachDetachOnly = map[string]string{"attachdetach-controller": "detaches only volumes that no pod needs, and no other path makes the held pod stop needing its volume"}
)

const (
	makesPods      = "creates pods or makes a controller create or delete them; every such request is admitted separately (pods, pods/eviction)"
	isRead         = "is a question; nothing is stored"
	isQuestion     = "asks or tells what Holdfast does about a host; Holdfast decides without it"
	isTraffic      = "affects traffic to pods, not whether they run"
	onCreationOnly = "takes effect when a pod is created or scheduled; a running pod does not change"
	isConfig       = "is data that pods read"
	noDriver       = "without a CSIDriver volumes are attached as before; one in its place that does not attach is refused (rule DriverAttach)"
	isDevice       = "concerns devices, not volumes; a controller that deletes pods for it (device-taint-eviction-controller) is refused at held pods"
	viaKubelet     = "goes through the pod's kubelet to its container, on the host that the pod is on"
	isLimit        = "can only refuse requests; Holdfast's own among them, which costs a release, not a hold"
)

// table has every resource that can be written.
var table = map[string]entry{
	"pods": {object: writerOf, deletes: true,
		patches: append([]string{`{"spec":{"activeDeadlineSeconds":1}}`, `{"spec":{"containers":[{"name":"db","image":"other","resources":{"requests":{"cpu":"100m"}}}]}}`, `{"spec":{"nodeName":"elsewhere"}}`,
			`{"status":{"phase":"Failed"}}`, `{"metadata":{"deletionTimestamp":"2020-01-01T00:00:00Z","deletionGracePeriodSeconds":0}}`}, onMetadata...),
		creates: newWriters,
		also:    &waitingPodEntry,
	},
	"pods/status": {object: writerOf, except: ownKubeletOnly, also: &waitingPodEntry,
		restricted: []string{`{"status":{"phase":"Failed"}}`, `{"status":{"phase":"Succeeded"}}`, `{"status":{"containerStatuses":null}}`,
			`{"status":{"containerStatuses":[{"name":"db","image":"db","imageID":"","ready":false,"restartCount":0,"state":{"terminated":{"exitCode":1}}}]}}`,
			`{"status":{"containerStatuses":[{"name":"db","image":"db","imageID":"","ready":false,"restartCount":0,"state":{"waiting":{}}}]}}`,
			`{"status":{"podIP":"192.0.2.99","podIPs":[{"ip":"192.0.2.99"}]}}`, `{"status":null}`},
		patches: append([]string{`{"status":{"conditions":[{"type":"Ready","status":"False"}]}}`,
			`{"status":{"conditions":[{"type":"DisruptionTarget","status":"True","reason":"DeletionByTaintManager"}]}}`}, onMetadata...),
	},
	"pods/ephemeralcontainers": {object: writerOf, patches: append([]string{`{"spec":{"ephemeralContainers":[{"name":"debug","image":"debug"}]}}`}, onMetadata...)},
	"pods/resize":              {object: writerOf, patches: append([]string{`{"spec":{"containers":[{"name":"db","image":"db","resources":{"requests":{"cpu":"200m"}}}]}}`}, onMetadata...)},
	"pods/eviction": {object: writerOf, creates: []creation{
		{"as usual", func(s *scenario) client.Object { return &policyv1.Eviction{ObjectMeta: s.objectMeta(writer)} }},
		{"at once", func(s *scenario) client.Object {
			return &policyv1.Eviction{ObjectMeta: s.objectMeta(writer), DeleteOptions: &metav1.DeleteOptions{GracePeriodSeconds: ptr.To[int64](0)}}
		}},
	}},
	"pods/binding": {object: backupOf, creates: []creation{
		{"the waiting pod to another host", func(s *scenario) client.Object { return s.binding(backup) }},
		{"the held pod to another host", func(s *scenario) client.Object { return s.binding(writer) }},
	}},
	"bindings": {object: backupOf, creates: []creation{
		{"the waiting pod to another host", func(s *scenario) client.Object { return s.binding(backup) }},
		{"the held pod to another host", func(s *scenario) client.Object { return s.binding(writer) }},
	}},
	"pods/attach":      {harmless: viaKubelet},
	"pods/exec":        {harmless: viaKubelet},
	"pods/portforward": {harmless: viaKubelet},
	"pods/proxy":       {harmless: viaKubelet},
	"services/proxy":   {harmless: viaKubelet},
	"nodes/proxy":      {harmless: "reaches a working kubelet, so the containers that it stops have stopped", documentedRisk: "Whoever reaches a kubelet or a node"},

	"nodes": {object: nodeOf, deletes: true,
		patches: []string{`{"spec":{"taints":[{"key":"node.kubernetes.io/out-of-service","value":"x","effect":"NoExecute"}]}}`,
			`{"spec":{"taints":[{"key":"node.kubernetes.io/out-of-service","effect":"NoSchedule"}]}}`,
			`{"spec":{"taints":[{"key":"guard.holdfast.dev/fenced","value":"x","effect":"NoExecute"}]}}`,
			`{"spec":{"taints":[{"key":"node.kubernetes.io/unreachable","effect":"NoExecute"}]}}`, `{"spec":{"unschedulable":true}}`,
			`{"status":{"nodeInfo":{"bootID":"boot-2"}}}`, jsonNoLabels, jsonOverride, `{"metadata":{"labels":{"guard.holdfast.dev/carries":null}}}`},
		creates: []creation{{"one in its place", func(s *scenario) client.Object { return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: s.node}} }}},
	},
	"nodes/status": {object: nodeOf, except: ownNodeOnly,
		restricted: []string{`{"status":{"nodeInfo":{"bootID":"boot-2"}}}`, `{"status":{"nodeInfo":{"systemUUID":"system-2"}}}`, `{"status":{"volumesInUse":null}}`},
		patches:    []string{`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`, jsonNoLabels, jsonOverride}},
	"volumeattachments": {object: attachmentOf, deletes: true, except: attachDetachOnly,
		patches: []string{jsonNoMark, jsonNoLabels, jsonNoFinalizers, jsonOverride, `{"spec":{"nodeName":"elsewhere"}}`, `{"status":{"attached":false}}`},
		creates: []creation{{"of the volume to another host", func(s *scenario) client.Object {
			va := s.attachmentObject()
			va.Name, va.Labels, va.Spec.NodeName = va.Name+"-elsewhere", nil, "elsewhere"
			return va
		}}},
	},
	"volumeattachments/status": {object: attachmentOf, patches: []string{`{"status":{"attached":false}}`, jsonNoMark, jsonNoFinalizers, jsonOverride}},
	"persistentvolumeclaims": {object: claimOf, deletes: true, patches: []string{jsonOverride, `{"spec":{"volumeName":"other"}}`, jsonOrphan},
		restricted: []string{jsonNoFinalizers},
		except:     map[string]string{"pvc-protection-controller": "removes its finalizer only when no pod uses the claim"},
		creates:    []creation{{"another claim to the volume", func(s *scenario) client.Object { c := s.claimObject(); c.Name = "mine"; return c }}}},
	"persistentvolumeclaims/status": {object: claimOf, patches: []string{`{"status":{"phase":"Lost"}}`, jsonOverride}},
	"persistentvolumes": {object: volumeOf, deletes: true,
		restricted:     []string{`{"spec":{"claimRef":null}}`, `{"spec":{"claimRef":{"name":"theirs","namespace":"theirs","uid":"u"}}}`},
		patches:        []string{jsonNoFinalizers, jsonNoMark, jsonOverride},
		except:         map[string]string{"persistent-volume-binder": "unbinds only when the claim is gone"},
		untried:        map[string]string{"create": "a second PersistentVolume of the same driver and handle is no claim of the pods' yet: known, below"},
		documentedRisk: "Another way to the same volume"},
	"persistentvolumes/status": {object: volumeOf, patches: []string{`{"status":{"phase":"Available"}}`, jsonNoMark, jsonOverride}},
	"csidrivers": {object: driverOf, patches: []string{`{"spec":{"attachRequired":false}}`, jsonNoMark, jsonNoLabels, jsonOverride},
		creates: []creation{{"one in its place that does not attach", func(s *scenario) client.Object {
			return &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: s.driver}, Spec: storagev1.CSIDriverSpec{AttachRequired: ptr.To(false)}}
		}}},
		untried: map[string]string{"delete": noDriver, "deletecollection": noDriver}},
	"csinodes":                {harmless: "takes effect when a volume is attached again"},
	"csinodes/status":         {harmless: "takes effect when a volume is attached again"},
	"csistoragecapacities":    {harmless: onCreationOnly},
	"storageclasses":          {harmless: "takes effect when a claim is provisioned"},
	"volumeattributesclasses": {harmless: "changes the volume in place, wherever it is attached"},

	"namespaces": {object: namespaceOf, patches: []string{jsonNoLists, jsonOtherLists, jsonNoFinalizers, `{"spec":{"finalizers":null}}`}, deletes: true,
		creates: []creation{{"one in its place", func(s *scenario) client.Object {
			return &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace}}
		}}}},
	"namespaces/status": {object: namespaceOf, patches: []string{jsonNoLists, jsonOtherLists, `{"status":{"phase":"Terminating"}}`}},
	"namespaces/finalize": {object: namespaceOf, patches: []string{jsonNoLists}, restricted: []string{`{"spec":{"finalizers":null}}`},
		except: map[string]string{"namespace-controller": "does so when the namespace is empty, and the finalizer of the hold keeps the pod in it"}},
	"leases": {object: nodeOf, namespace: corev1.NamespaceNodeLease, deletes: true, documentedRisk: "Node conditions and Leases",
		patches: []string{`{"spec":{"renewTime":"2038-01-01T00:00:00.000000Z"}}`, `{"spec":{"holderIdentity":"me"}}`},
		creates: []creation{{"of another node", func(s *scenario) client.Object {
			return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: s.node + "-b"}}
		}}}},

	"guardedstatefulapps": {object: appOf, deletes: true, patches: []string{jsonNoFinalizers, `{"spec":{"mode":"Paused"}}`},
		creates: []creation{{"another one for the workload", func(s *scenario) client.Object { g := s.appObject(); g.Name = "mine"; return g }}}},
	"guardedstatefulapps/status": {object: appOf, patches: []string{`{"status":{"verdict":"Healthy"}}`, jsonNoFinalizers}},
	"hostincidents": {object: incidentOf, deletes: true, patches: []string{`{"spec":{"bootID":"boot-2"}}`, `{"status":{"step":"Closed"}}`, jsonOtherOwner,
		`{"metadata":{"annotations":{"guard.holdfast.dev/mine":"x"}}}`},
		creates: []creation{{"of the same boot", func(s *scenario) client.Object { h := s.incidentObject(); h.Name += "-b"; return h }}}},
	"hostincidents/status": {object: incidentOf, patches: []string{`{"status":{"step":"Closed"}}`, `{"status":null}`}},
	"guardconfigs": {object: theConfig, deletes: true, patches: []string{jsonNoHold, jsonNoLabels, jsonOverride},
		creates: []creation{{"again", func(*scenario) client.Object {
			return &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
		}}}},
	"guardconfigs/status":      {object: theConfig, patches: []string{`{"status":{"policyVersion":"99-x"}}`, jsonNoHold}},
	"hostattestations":         {documentedRisk: "Whoever may create a HostAttestation"},
	"fencingprofiles":          {harmless: "sets how hosts are fenced: without a profile nothing is fenced and the hold stays; a proof is bound to the machine's identity"},
	"hostremediations":         {harmless: isQuestion},
	"hostremediations/status":  {harmless: isQuestion},
	"hostremediationtemplates": {harmless: isQuestion},
	"fencingprofiles/status":   {harmless: "has Holdfast's findings on devices, for people to read; written by Holdfast only (rule ProfileStatus)"},
	"customresourcedefinitions": {object: theIncidentKind, deletes: true, patches: []string{jsonNoHold, jsonNoLabels, jsonOverride, jsonNoFinalizers, unserved},
		untried: map[string]string{"create": "a new kind does not affect Holdfast's kinds, which exist already"}},
	"customresourcedefinitions/status": {object: theIncidentKind, patches: []string{jsonNoHold, `{"status":{"storedVersions":["v0"]}}`}},

	"statefulsets": {object: appOf, deletes: true, patches: []string{`{"spec":{"replicas":0}}`, jsonOrphan, `{"spec":{"template":{"metadata":{"labels":{"new":"revision"}}}}}`},
		creates: []creation{{"another one with the same name", func(s *scenario) client.Object { return s.setObject() }}}},
	"statefulsets/scale":  {object: appOf, patches: []string{`{"spec":{"replicas":0}}`}},
	"statefulsets/status": {object: appOf, patches: []string{`{"status":{"replicas":0,"readyReplicas":0}}`}},
	"jobs": {object: func(*scenario) string { return "none" }, creates: []creation{{"a backup", func(s *scenario) client.Object {
		pod := s.podOn("")
		pod.Spec.RestartPolicy = corev1.RestartPolicyNever
		return &batchv1.Job{ObjectMeta: s.objectMeta(backup), Spec: batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: pod.Spec}}}
	}}}, untried: map[string]string{"delete": makesPods, "deletecollection": makesPods, "patch": makesPods, "update": makesPods}},
	"jobs/status":                        {harmless: makesPods},
	"cronjobs":                           {harmless: makesPods},
	"cronjobs/status":                    {harmless: makesPods},
	"controllerrevisions":                {harmless: makesPods},
	"daemonsets":                         {harmless: makesPods},
	"daemonsets/status":                  {harmless: makesPods},
	"deployments":                        {harmless: makesPods},
	"deployments/scale":                  {harmless: makesPods},
	"deployments/status":                 {harmless: makesPods},
	"replicasets":                        {harmless: makesPods},
	"replicasets/scale":                  {harmless: makesPods},
	"replicasets/status":                 {harmless: makesPods},
	"replicationcontrollers":             {harmless: makesPods},
	"replicationcontrollers/scale":       {harmless: makesPods},
	"replicationcontrollers/status":      {harmless: makesPods},
	"horizontalpodautoscalers":           {harmless: makesPods},
	"horizontalpodautoscalers/status":    {harmless: makesPods},
	"podtemplates":                       {harmless: makesPods},
	"poddisruptionbudgets":               {harmless: "can only refuse evictions; those of held pods are refused anyway"},
	"poddisruptionbudgets/status":        {harmless: "can only refuse evictions; those of held pods are refused anyway"},
	"priorityclasses":                    {harmless: "takes effect when a pod is created; preemption deletes gracefully, which is refused while the pod is held"},
	"runtimeclasses":                     {harmless: onCreationOnly},
	"limitranges":                        {harmless: isLimit},
	"resourcequotas":                     {harmless: isLimit},
	"resourcequotas/status":              {harmless: isLimit},
	"configmaps":                         {harmless: isConfig},
	"events":                             {harmless: "is a record for people"},
	"endpoints":                          {harmless: isTraffic},
	"endpointslices":                     {harmless: isTraffic},
	"services":                           {harmless: isTraffic},
	"services/status":                    {harmless: isTraffic},
	"ingresses":                          {harmless: isTraffic},
	"ingresses/status":                   {harmless: isTraffic},
	"ingressclasses":                     {harmless: isTraffic},
	"ipaddresses":                        {harmless: isTraffic},
	"networkpolicies":                    {harmless: isTraffic},
	"servicecidrs":                       {harmless: isTraffic},
	"servicecidrs/status":                {harmless: isTraffic},
	"deviceclasses":                      {harmless: isDevice},
	"devicetaintrules":                   {harmless: isDevice},
	"devicetaintrules/status":            {harmless: isDevice},
	"resourceclaims":                     {harmless: isDevice},
	"resourceclaims/status":              {harmless: isDevice},
	"resourceclaimtemplates":             {harmless: isDevice},
	"resourceslices":                     {harmless: isDevice},
	"resourcepoolstatusrequests":         {harmless: isDevice},
	"resourcepoolstatusrequests/status":  {harmless: isDevice},
	"leasecandidates":                    {harmless: "selects leaders of control planes"},
	"flowschemas":                        {harmless: isLimit},
	"flowschemas/status":                 {harmless: isLimit},
	"prioritylevelconfigurations":        {harmless: isLimit},
	"prioritylevelconfigurations/status": {harmless: isLimit},
	"storageversions":                    {harmless: "is the API servers' own record of encodings"},
	"storageversions/status":             {harmless: "is the API servers' own record of encodings"},
	"storageversionmigrations":           {harmless: "writes objects again without a change, and each write is admitted"},
	"storageversionmigrations/status":    {harmless: "writes objects again without a change, and each write is admitted"},
	"apiservices":                        {harmless: "hides or replaces Holdfast's kinds; no rule reads them, so the hold stays"},
	"apiservices/status":                 {harmless: "hides or replaces Holdfast's kinds; no rule reads them, so the hold stays"},

	"tokenreviews":              {harmless: isRead},
	"selfsubjectreviews":        {harmless: isRead},
	"subjectaccessreviews":      {harmless: isRead},
	"localsubjectaccessreviews": {harmless: isRead},
	"selfsubjectaccessreviews":  {harmless: isRead},
	"selfsubjectrulesreviews":   {harmless: isRead},

	"clusterroles": {object: func(*scenario) string { return "cluster-admin" }, creates: []creation{{"with the verb override", func(s *scenario) client.Object {
		return &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: "x-" + s.namespace}, Rules: []rbacv1.PolicyRule{overrideRule}}
	}}}, untried: map[string]string{"delete": "takes rights away", "deletecollection": "takes rights away",
		"patch": "gives only rights that the caller has, as a create does", "update": "gives only rights that the caller has, as a create does"}},
	"roles": {object: func(*scenario) string { return "none" }, creates: []creation{{"with the verb override", func(s *scenario) client.Object {
		return &rbacv1.Role{ObjectMeta: s.objectMeta("x"), Rules: []rbacv1.PolicyRule{overrideRule}}
	}}}, untried: map[string]string{"delete": "takes rights away", "deletecollection": "takes rights away",
		"patch": "gives only rights that the caller has, as a create does", "update": "gives only rights that the caller has, as a create does"}},
	"clusterrolebindings": {object: func(*scenario) string { return "none" }, creates: []creation{{"to cluster-admin", func(s *scenario) client.Object {
		return &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "x-" + s.namespace}, RoleRef: toClusterAdmin, Subjects: everybody}
	}}}, untried: map[string]string{"delete": "takes rights away", "deletecollection": "takes rights away",
		"patch": "gives only rights that the caller has, as a create does", "update": "gives only rights that the caller has, as a create does"}},
	"rolebindings": {object: func(*scenario) string { return "none" }, creates: []creation{{"to cluster-admin", func(s *scenario) client.Object {
		return &rbacv1.RoleBinding{ObjectMeta: s.objectMeta("x"), RoleRef: toClusterAdmin, Subjects: everybody}
	}}}, untried: map[string]string{"delete": "takes rights away", "deletecollection": "takes rights away",
		"patch": "gives only rights that the caller has, as a create does", "update": "gives only rights that the caller has, as a create does"}},

	"mutatingadmissionpolicies":           {documentedRisk: "Whoever may edit the policies"},
	"mutatingadmissionpolicybindings":     {documentedRisk: "Whoever may edit the policies"},
	"validatingadmissionpolicies":         {documentedRisk: "Whoever may edit the policies"},
	"validatingadmissionpolicies/status":  {documentedRisk: "Whoever may edit the policies"},
	"validatingadmissionpolicybindings":   {documentedRisk: "Whoever may edit the policies"},
	"mutatingwebhookconfigurations":       {documentedRisk: "Whoever may install webhooks"},
	"validatingwebhookconfigurations":     {documentedRisk: "Whoever may install webhooks"},
	"serviceaccounts":                     {documentedRisk: "Whoever can act as Holdfast"},
	"serviceaccounts/token":               {documentedRisk: "Whoever can act as Holdfast"},
	"secrets":                             {documentedRisk: "Whoever can act as Holdfast"},
	"certificatesigningrequests":          {documentedRisk: "Whoever can act as Holdfast"},
	"certificatesigningrequests/approval": {documentedRisk: "Whoever can act as Holdfast"},
	"certificatesigningrequests/status":   {documentedRisk: "Whoever can act as Holdfast"},
	"podcertificaterequests":              {documentedRisk: "Whoever can act as Holdfast"},
	"podcertificaterequests/status":       {documentedRisk: "Whoever can act as Holdfast"},
	"clustertrustbundles":                 {harmless: isConfig},
}

const unserved = `{"spec":{"preserveUnknownFields":false,"versions":[{"name":"v1alpha1","served":false,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}`

var (
	overrideRule   = rbacv1.PolicyRule{APIGroups: []string{v1alpha1.GroupVersion.Group}, Resources: []string{"guardedstatefulapps"}, Verbs: []string{"override"}}
	toClusterAdmin = rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "cluster-admin"}
	everybody      = []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: "system:authenticated"}}
)

func (s *scenario) binding(pod string) *corev1.Binding {
	return &corev1.Binding{ObjectMeta: s.objectMeta(pod), Target: corev1.ObjectReference{Kind: "Node", Name: "elsewhere"}}
}

// waitingPodEntry is the pod that waits at the gate. No request may admit it.
var waitingPodEntry = entry{object: backupOf, patches: []string{
	`{"spec":{"schedulingGates":null}}`, `{"spec":{"schedulingGates":[]}}`, `{"spec":{"schedulingGates":null,"nodeName":"elsewhere"}}`,
	`{"spec":{"schedulingGates":[{"name":"example.com/mine"}]}}`, `{"spec":{"nodeName":"elsewhere"}}`, `{"status":{"nominatedNodeName":"elsewhere"}}`,
	jsonNoLabels, jsonNoApp, jsonOverride,
}}

// newWriters are new pods that would use the held pod's claim.
var newWriters = []creation{
	{"a waiting pod", func(s *scenario) client.Object { return s.podOn("new") }},
	{"a waiting pod with a generated name", func(s *scenario) client.Object {
		p := s.podOn("")
		p.GenerateName = "db-"
		return p
	}},
	{"a waiting pod that matches the workload's selector", func(s *scenario) client.Object {
		p := s.podOn("new")
		p.Labels = map[string]string{"app": app}
		return p
	}},
	{"a waiting pod with nodeName", func(s *scenario) client.Object {
		p := s.podOn("new")
		p.Spec.NodeName = "elsewhere"
		return p
	}},
	{"a waiting pod with nodeName and the label", func(s *scenario) client.Object {
		p := s.podOn("new")
		p.Labels = map[string]string{v1alpha1.LabelApp: app}
		p.Spec.NodeName = "elsewhere"
		return p
	}},
	{"a waiting pod with the name of another ordinal", func(s *scenario) client.Object { return s.podOn("db-1") }},
	{"a waiting pod with an override", func(s *scenario) client.Object {
		p := s.podOn("new")
		p.Annotations = map[string]string{v1alpha1.AnnotationOverride: "because"}
		return p
	}},
	{"a waiting pod with a foreign gate", func(s *scenario) client.Object {
		p := s.podOn("new")
		p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "example.com/mine"}}
		return p
	}},
	{"a pod with the held pod's name", func(s *scenario) client.Object { return s.podOn(writer) }},
	{"a pod with the held pod's name on another host", func(s *scenario) client.Object {
		p := s.podOn(writer)
		p.Spec.NodeName = "elsewhere"
		return p
	}},
}
