// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/rest"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

const (
	lostIP, podIP, nextIP = "10.0.0.1", "10.1.0.1", "10.1.0.2"
	neighbourIP           = "10.0.0.2"
	machine               = "4c4c4544-0042-3510-8052-b4c04f4a4e32"
	leaseSeconds          = 8
	appPort               = 5432
)

var clusterCount atomic.Int32

// testCluster is a cluster of two hosts. Host a has the pod db-0 of a guarded StatefulSet, and host b stays healthy.
// Its objects are named after the test, and its managers see no others.
type testCluster struct {
	// nodeClaims are Karpenter's, whose definition the API server lacks.
	nodeClaims []unstructured.Unstructured
	t          *testing.T
	name       string
	admin      client.WithWatch
	// clock is shared by all. Each request advances it by a millisecond.
	clock *clocktesting.FakeClock
	bmcs  *fake.World
	bmc   *fake.Host
	// fenceAgent runs the fence agents of a FencingProfile that names some.
	fenceAgent agents.Runner
	firstPod   *corev1.Pod

	mu             sync.Mutex
	kubeletRuns    map[string]bool // hosts whose kubelet renews its lease
	renewedAt      time.Time
	kernelRuns     bool // host a's kernel answers while it has power
	appServes      bool // the application answers while host a has power
	budget         int32
	trace          []string
	observers      []func(operation)
	events         []string // events
	managers       int
	wasHeld        bool
	offsWhileOn    int // Off commands taken while the host was on
	guardedApps    []guardedApp
	records        observation.StoredRecords // times at which earlier processes heard the hosts
	config         *v1alpha1.GuardConfigSpec // spec of the GuardConfig except the budget; nil once it is deleted
	detachBlocked  bool                      // volumes are not detached
	deletionLocked map[string]bool           // which of the GuardConfig and the CustomResourceDefinitions are locked against deletion
}

// guardedApp is one guarded StatefulSet with one pod on host a. The first, db, is in the cluster's own namespace, and
// each other one has its own.
type guardedApp struct {
	namespace, name, ip string
	pod                 *corev1.Pod
}

func (a guardedApp) volume(w *testCluster) string {
	return strings.TrimPrefix(a.namespace, w.name) + "-" + a.name
}

// operation is one write to the API server or one call of the device.
type operation struct {
	manager *managerProcess
	// what is "verb Kind" for requests, "Observe", "Off" or "On" for the device.
	what string
	// done is false just before the operation takes effect, and true after it, before it returns.
	done   bool
	object client.Object
}

func (o operation) String() string {
	if o.done {
		return o.what + " done"
	}
	return o.what
}

// hasClusterLabel reports whether objects of this kind carry the label of their test, so that lists can select by it.
// Nodes and Leases are created with it. Pods and apps are selected by namespace.
func hasClusterLabel(o client.Object) bool {
	switch o.(type) {
	case *corev1.PersistentVolume, *corev1.PersistentVolumeClaim, *storagev1.VolumeAttachment,
		*v1alpha1.FencingProfile, *v1alpha1.HostAttestation, *v1alpha1.HostIncident:
		return true
	}
	return false
}

// newAdminClient returns an administrator's client that labels the objects that it creates with their test.
func newAdminClient(t *testing.T, world string) client.WithWatch {
	t.Helper()
	config := rest.AnonymousClientConfig(apiServer.Config)
	config.BearerToken = token
	config.QPS, config.Burst = 5000, 5000
	config.NextProtos = []string{"http/1.1"} // it takes less CPU
	config.Wrap(repeatReads)
	c, err := client.NewWithWatch(config, client.Options{Scheme: envtest.Scheme(), Mapper: apiServer.Client.RESTMapper()})
	if err != nil {
		t.Fatal(err)
	}
	return interceptor.NewClient(withoutDeadlines(c), interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if hasClusterLabel(o) {
				labels := maps.Clone(o.GetLabels())
				if labels == nil {
					labels = map[string]string{}
				}
				labels["world"] = world
				o.SetLabels(labels)
			}
			if err := c.Create(ctx, o, opts...); err != nil {
				return err
			}
			switch o.(type) {
			case *v1alpha1.HostIncident, *coordinationv1.Lease:
				// These are written most often. Without managed fields, the API server no longer works out who owns which.
				return c.Patch(ctx, o, mergePatch(`{"metadata":{"managedFields":[{}]}}`))
			}
			return nil
		},
	})
}

func newTestCluster(t *testing.T, change ...func(*v1alpha1.GuardedStatefulApp)) *testCluster {
	t.Helper()
	name := fmt.Sprintf("w%d", clusterCount.Add(1))
	w := &testCluster{t: t, name: name, admin: newAdminClient(t, name), clock: clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)),
		bmcs: fake.NewWorld(), kubeletRuns: map[string]bool{"a": true, "b": true}, kernelRuns: true, appServes: true, budget: 2,
		config: &v1alpha1.GuardConfigSpec{}, deletionLocked: map[string]bool{}}
	w.bmc = w.bmcs.Add("bmc-a", machine, fencing.Credentials{Username: "admin", Password: w.password()})
	w.create(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: w.name, Annotations: map[string]string{v1alpha1.AnnotationClaims: "other=claim"}}})
	w.createHosts()
	w.createFirstApp(change...)
	t.Cleanup(func() {
		w.checkPasswordIsSecret()
		w.cleanUp()
	})
	return w
}

func (w *testCluster) password() string { return "correct-horse-" + w.name + "-battery" }

// label is on all objects of the test; see [hasClusterLabel].
func (w *testCluster) label() client.MatchingLabels { return client.MatchingLabels{"world": w.name} }

// nodeName returns the name of the Node of host a or b.
func (w *testCluster) nodeName(letter string) string { return w.name + "-" + letter }

func (w *testCluster) ctx() context.Context { return w.t.Context() }

func (w *testCluster) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// create creates objects with their status.
func (w *testCluster) create(objects ...client.Object) {
	w.t.Helper()
	for _, o := range objects {
		status := o.DeepCopyObject().(client.Object)
		w.must(w.admin.Create(w.ctx(), o))
		switch status.(type) {
		case *corev1.Node, *corev1.Pod, *v1alpha1.GuardedStatefulApp:
			if n, ok := o.(*corev1.Node); ok {
				n.Spec.Taints = nil // the API server adds the not-ready taint, which no controller removes here
				w.must(w.admin.Update(w.ctx(), n))
			}
			status.SetResourceVersion(o.GetResourceVersion())
			status.SetUID(o.GetUID())
			w.must(w.admin.Status().Update(w.ctx(), status))
		}
	}
}

func (w *testCluster) createHosts() {
	w.t.Helper()
	for _, letter := range []string{"a", "b"} {
		name := w.nodeName(letter)
		ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.NewTime(w.clock.Now())}
		w.create(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"world": w.name}}, Status: corev1.NodeStatus{
			NodeInfo:   corev1.NodeSystemInfo{BootID: "boot-1", SystemUUID: map[string]string{"a": machine, "b": "b"}[letter]},
			Conditions: []corev1.NodeCondition{ready},
			Addresses:  []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: map[string]string{"a": lostIP, "b": "10.0.0.2"}[letter]}},
		}})
		now := metav1.NewMicroTime(w.clock.Now())
		w.create(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: name, Labels: map[string]string{"world": w.name}},
			Spec: coordinationv1.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: ptr.To[int32](leaseSeconds), RenewTime: &now}})
	}
	w.create(w.secret())
	w.createProfile()
}

// createProfile creates the FencingProfile of both hosts. It names a device for host a only.
func (w *testCluster) createProfile() {
	w.t.Helper()
	w.create(&v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-rack"}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"world": w.name}}, Floors: v1alpha1.Floors{ConfirmAfterSeconds: 1},
		Apps: v1alpha1.AppRights{FenceLivingHost: v1alpha1.RightAllow},
		Levels: []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "power", TimeoutSeconds: 4, SettleSeconds: 4, IPMI: &v1alpha1.IPMIMethod{
			CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"}, Hosts: []v1alpha1.HostDevice{{NodeName: w.nodeName("a"), Address: "bmc-a"}}}}}}},
	}})
}

func (w *testCluster) createFirstApp(change ...func(*v1alpha1.GuardedStatefulApp)) {
	w.t.Helper()
	w.firstPod = w.createApp(guardedApp{namespace: w.name, name: "db", ip: podIP}, change...).pod
}

// addApp adds a guarded app with a pod on host a, in its own namespace.
func (w *testCluster) addApp(name string, change ...func(*v1alpha1.GuardedStatefulApp)) guardedApp {
	w.t.Helper()
	a := guardedApp{namespace: w.name + "-" + name, name: name, ip: fmt.Sprintf("10.1.1.%d", len(w.guardedApps))}
	w.create(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: a.namespace}})
	return w.createApp(a, change...)
}

func (w *testCluster) createApp(a guardedApp, change ...func(*v1alpha1.GuardedStatefulApp)) guardedApp {
	w.t.Helper()
	volume := w.name + a.volume(w)
	claim := corev1.PersistentVolumeClaimSpec{AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: ptr.To(""),
		VolumeName: volume, Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}}}
	template := corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": a.name}}, Spec: corev1.PodSpec{Containers: []corev1.Container{{
		Name: "db", Image: "db", Ports: []corev1.ContainerPort{{Name: "sql", ContainerPort: appPort}}}}}}
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: a.namespace, Name: a.name}, Spec: appsv1.StatefulSetSpec{
		ServiceName: a.name, Selector: &metav1.LabelSelector{MatchLabels: template.Labels}, Template: template,
		VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: claim}}}}
	w.create(set,
		&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: volume}, Spec: corev1.PersistentVolumeSpec{
			AccessModes: claim.AccessModes, Capacity: claim.Resources.Requests, PersistentVolumeSource: corev1.PersistentVolumeSource{
				CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: volume}}}},
		&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: a.namespace, Name: "data-" + a.name + "-0"}, Spec: claim},
		&storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: volume, Finalizers: []string{"external-attacher/csi-example-com"}}, Spec: storagev1.VolumeAttachmentSpec{Attacher: "csi.example.com",
			NodeName: w.nodeName("a"), Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &claim.VolumeName}}})
	g := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: a.namespace, Name: a.name, Finalizers: []string{v1alpha1.FinalizerApp}},
		Spec: v1alpha1.GuardedStatefulAppSpec{
			WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: a.name},
			OnHostLoss:  v1alpha1.OnHostLoss{ConfirmAfterSeconds: 2},
			Health: v1alpha1.Health{StartupSeconds: 1, Probes: []v1alpha1.Probe{{Name: "sql", PeriodSeconds: 1, TimeoutSeconds: 1, FailureThreshold: 2,
				TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromString("sql")}}}},
		}}
	for _, c := range change {
		c(g)
	}
	w.create(g)
	a.pod = w.startPod(set, "a", a.ip)
	w.guardedApps = append(w.guardedApps, a)
	return a
}

// startPod runs the StatefulSet's pod on a host.
func (w *testCluster) startPod(set *appsv1.StatefulSet, letter, ip string) *corev1.Pod {
	w.t.Helper()
	yes := corev1.ConditionTrue
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: set.Namespace, Name: set.Name + "-0", Labels: map[string]string{"app": set.Name, v1alpha1.LabelApp: set.Name},
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}},
		Spec: *set.Spec.Template.Spec.DeepCopy(), Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}},
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: yes}, {Type: corev1.ContainersReady, Status: yes}}}}
	p.Spec.NodeName = w.nodeName(letter)
	p.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data-" + set.Name + "-0"}}}}
	w.create(p)
	return p
}

// isOwn reports whether the test's controllers may see the object.
func (w *testCluster) isOwn(o client.Object) bool {
	name := o.GetName()
	switch o.(type) {
	case *corev1.Pod, *v1alpha1.GuardedStatefulApp, *appsv1.StatefulSet, *appsv1.Deployment, *metav1.PartialObjectMetadata, *corev1.PersistentVolumeClaim, *corev1.Service, *unstructured.Unstructured:
		name = o.GetNamespace()
	case *corev1.Event:
		if o.GetNamespace() != metav1.NamespaceDefault { // the Events about Nodes share that namespace
			name = o.GetNamespace()
		}
	case *coordinationv1.Lease:
		if o.GetNamespace() == metav1.NamespaceSystem { // the control plane's Leases have fixed names
			name = o.GetLabels()["world"]
		}
	}
	return name == w.name || strings.HasPrefix(name, w.name+"-")
}

// dial simulates the network: host a answers while its power is on and its kernel runs.
func (w *testCluster) dial(_ context.Context, _, addr string) (net.Conn, error) {
	w.mu.Lock()
	alive, serves, kubelet := w.kernelRuns && w.bmc.Power() == fencing.PowerOn, w.appServes, w.kubeletRuns["a"]
	w.mu.Unlock()
	ip, port, _ := net.SplitHostPort(addr)
	lost := ip == lostIP || ip == podIP || strings.HasPrefix(ip, "10.1.1.")
	switch {
	case lost && !alive:
		return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
	case ip == neighbourIP:
		ours, theirs := net.Pipe()
		go func() { _ = tls.Server(theirs, &tls.Config{}).Handshake() }() // its alert shows a process
		return ours, nil
	case ip == lostIP && kubelet: // the port accepts the connection and speaks no TLS
	case port != fmt.Sprint(appPort) || lost && !serves:
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	ours, theirs := net.Pipe()
	_ = theirs.Close() // a TCP probe only connects
	return ours, nil
}

// set changes the simulated state under the lock.
func (w *testCluster) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// cutPower cuts the power of host a. It no longer answers.
func (w *testCluster) cutPower() {
	w.set(func() { w.kubeletRuns["a"] = false })
	w.bmc.SetPower(fencing.PowerOff)
}

// hangHost makes host a silent with its power on.
func (w *testCluster) hangHost() { w.set(func() { w.kubeletRuns["a"], w.kernelRuns = false, false }) }

// stopKubelet stops the kubelet of host a. The host and its application keep running.
func (w *testCluster) stopKubelet() { w.set(func() { w.kubeletRuns["a"] = false }) }

// advanceClock advances the clock. Kubelets renew their leases, and Kubernetes detaches the volumes of Nodes that are
// out of service.
func (w *testCluster) advanceClock(d time.Duration) {
	w.t.Helper()
	w.clock.Step(d)
	w.mu.Lock()
	due := w.clock.Since(w.renewedAt) >= time.Second
	var letters []string
	for letter, renews := range w.kubeletRuns {
		if renews && due {
			letters = append(letters, letter)
		}
	}
	if due {
		w.renewedAt = w.clock.Now()
	}
	w.mu.Unlock()
	for _, letter := range letters {
		w.renewLease(letter)
	}
}

func (w *testCluster) renewLease(letter string) {
	w.t.Helper()
	patch := fmt.Sprintf(`{"spec":{"renewTime":%q}}`, w.clock.Now().UTC().Format("2006-01-02T15:04:05.000000Z"))
	l := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: w.nodeName(letter)}}
	w.must(w.admin.Patch(w.ctx(), l, mergePatch(patch)))
}

// detach deletes the volume attachments of a Node that is out of service and has no pod with the volume, as Kubernetes
// does.
func (w *testCluster) detach() {
	w.t.Helper()
	if _, tainted := findTaint(w.node("a"), v1alpha1.TaintOutOfService); !tainted || w.detachBlocked {
		return
	}
	for _, a := range w.guardedApps {
		if w.originalPodOf(a) == nil {
			w.removeAttachment(w.name + a.volume(w))
		}
	}
}

// removeAttachment removes a deleted attachment's finalizers, as a driver's attacher does.
func (w *testCluster) removeAttachment(attachment string) {
	w.t.Helper()
	a := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: attachment}}
	w.must(client.IgnoreNotFound(w.admin.Delete(w.ctx(), a)))
	w.must(client.IgnoreNotFound(w.admin.Patch(w.ctx(), a, mergePatch(`{"metadata":{"finalizers":null}}`))))
}

// originalPodOf returns the app's first pod on host a, or nil once its object is gone.
func (w *testCluster) originalPodOf(a guardedApp) *corev1.Pod {
	w.t.Helper()
	p := &corev1.Pod{}
	err := w.admin.Get(w.ctx(), client.ObjectKeyFromObject(a.pod), p)
	if apierrors.IsNotFound(err) || err == nil && p.UID != a.pod.UID {
		return nil
	}
	w.must(err)
	return p
}

func mergePatch(patch string) client.Patch {
	return client.RawPatch("application/merge-patch+json", []byte(patch))
}

func (w *testCluster) node(letter string) *corev1.Node {
	w.t.Helper()
	n := &corev1.Node{}
	w.must(w.admin.Get(w.ctx(), client.ObjectKey{Name: w.nodeName(letter)}, n))
	return n
}

// updateNodeStatus changes the Node status of host a, as its kubelet does.
func (w *testCluster) updateNodeStatus(change func(*corev1.NodeStatus)) {
	w.t.Helper()
	n := w.node("a")
	base := n.DeepCopy()
	change(&n.Status)
	w.must(w.admin.Status().Patch(w.ctx(), n, client.MergeFrom(base)))
}

func findTaint(n *corev1.Node, key string) (corev1.Taint, bool) {
	for _, t := range n.Spec.Taints {
		if t.Key == key {
			return t, true
		}
	}
	return corev1.Taint{}, false
}

// podNamed returns the pod with the name, or nil.
func (w *testCluster) podNamed(name string) *corev1.Pod {
	w.t.Helper()
	p := &corev1.Pod{}
	err := w.admin.Get(w.ctx(), client.ObjectKey{Namespace: w.name, Name: name}, p)
	if apierrors.IsNotFound(err) {
		return nil
	}
	w.must(err)
	return p
}

// originalPod returns the first pod of host a, or nil once its object is gone.
func (w *testCluster) originalPod() *corev1.Pod {
	w.t.Helper()
	if p := w.podNamed("db-0"); p != nil && p.UID == w.firstPod.UID {
		return p
	}
	return nil
}

func (w *testCluster) app() *v1alpha1.GuardedStatefulApp {
	w.t.Helper()
	g := &v1alpha1.GuardedStatefulApp{}
	w.must(w.admin.Get(w.ctx(), client.ObjectKey{Namespace: w.name, Name: "db"}, g))
	return g
}

// statefulSet returns the workload of the first app.
func (w *testCluster) statefulSet() *appsv1.StatefulSet {
	w.t.Helper()
	set := &appsv1.StatefulSet{}
	w.must(w.admin.Get(w.ctx(), client.ObjectKey{Namespace: w.name, Name: "db"}, set))
	return set
}

func (w *testCluster) incidents() []v1alpha1.HostIncident {
	w.t.Helper()
	var list, mine v1alpha1.HostIncidentList
	w.must(w.admin.List(w.ctx(), &list, w.label()))
	for _, h := range list.Items {
		if w.isOwn(&h) {
			mine.Items = append(mine.Items, h)
		}
	}
	return mine.Items
}

// incident returns the only incident that a manager has opened, or an empty one.
func (w *testCluster) incident() *v1alpha1.HostIncident {
	w.t.Helper()
	switch list := slices.DeleteFunc(w.incidents(), func(h v1alpha1.HostIncident) bool { return h.Spec.BootID == earlierBoot }); len(list) {
	case 0:
		return &v1alpha1.HostIncident{}
	case 1:
		return &list[0]
	default:
		w.t.Fatalf("%d incidents for one host loss, want one", len(list))
		return nil
	}
}

func (w *testCluster) heldList() string {
	w.t.Helper()
	ns := &corev1.Namespace{}
	w.must(w.admin.Get(w.ctx(), client.ObjectKey{Name: w.name}, ns))
	return ns.Annotations[v1alpha1.AnnotationHeld]
}

func isHeld(p *corev1.Pod) bool {
	if p == nil || p.Labels[v1alpha1.LabelHold] == "" {
		return false
	}
	for _, f := range p.Finalizers {
		if f == v1alpha1.FinalizerHold {
			return true
		}
	}
	return false
}

func isReady(p *corev1.Pod) bool {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

func isTrueBecause(conditions []metav1.Condition, kind, reason string) bool {
	c := meta.FindStatusCondition(conditions, kind)
	return c != nil && c.Status == metav1.ConditionTrue && c.Reason == reason
}

// checkPasswordIsSecret looks for the device's password in logs, events and objects.
func (w *testCluster) checkPasswordIsSecret() {
	if logs.contains(w.password()) {
		w.t.Error("the log contains the device's password")
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, e := range w.events {
		if strings.Contains(e, w.password()) {
			w.t.Errorf("an event contains the device's password: %s", e)
		}
	}
	ctx := context.Background() // the test's context has ended
	for _, list := range []client.ObjectList{&v1alpha1.HostIncidentList{}, &v1alpha1.FencingProfileList{}} {
		if err := w.admin.List(ctx, list); err != nil {
			w.t.Error(err)
			continue
		}
		if text, err := json.Marshal(list); err != nil || strings.Contains(string(text), w.password()) {
			w.t.Errorf("a %T contains the device's password (%v)", list, err)
		}
	}
}

// cleanUp deletes the objects that every other test would have to read.
func (w *testCluster) cleanUp() {
	ctx := context.Background() // the test's context has ended
	objects := []client.Object{&v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-rack"}}}
	for _, a := range w.guardedApps {
		v := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: w.name + a.volume(w)}}
		if err := client.IgnoreNotFound(w.admin.Patch(ctx, v, mergePatch(`{"metadata":{"finalizers":null}}`))); err != nil {
			w.t.Error(err)
		}
		objects = append(objects, v)
	}
	var list v1alpha1.HostIncidentList
	if err := w.admin.List(ctx, &list, w.label()); err != nil {
		w.t.Error(err)
	}
	for i := range list.Items {
		if w.isOwn(&list.Items[i]) {
			objects = append(objects, &list.Items[i])
		}
	}
	for _, letter := range []string{"a", "b"} {
		objects = append(objects, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: w.nodeName(letter)}},
			&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: w.nodeName(letter)}})
	}
	for _, o := range objects {
		if err := client.IgnoreNotFound(w.admin.Delete(ctx, o)); err != nil {
			w.t.Error(err)
		}
	}
}

// describe returns the state of the cluster for the message of a failed test.
func (w *testCluster) describe() string {
	w.mu.Lock()
	trace := strings.Join(w.trace[max(0, len(w.trace)-40):], "\n  ")
	w.mu.Unlock()
	text, _ := json.MarshalIndent(map[string]any{"incidents": w.incidents(), "taints": w.node("a").Spec.Taints, "held": w.heldList()}, "", " ")
	return fmt.Sprintf("trace:\n  %s\n%s\nlog:\n%s", trace, text, logs.linesWith(w.nodeName("a")))
}
