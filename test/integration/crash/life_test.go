// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardconfig"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/controllers/heldlist"
	"github.com/holdfast-dev/holdfast/controllers/hostincident"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// callDeadline is the manager's deadline for a call of a device.
const callDeadline = 2500 * time.Millisecond

// managerProcess is one process of the manager with its own memory.
type managerProcess struct {
	*testCluster
	self           string
	hostReconciler *hostincident.Reconciler
	appReconciler  *guardedstatefulapp.Reconciler
	listReconciler *heldlist.Reconciler
	deletionGuard  *guardconfig.DeletionGuard
	cache          *cache
	stop           func()
}

// useClient replaces the client with which hosts are read from the cache and changed.
func (l *managerProcess) useClient(c client.Client) {
	l.hostReconciler.Client, l.hostReconciler.Hosts.Cache = c, c
}

// crashSignal is the value that a simulated crash panics with.
type crashSignal struct{}

// startManager starts a manager process with empty memory.
func (w *testCluster) startManager() *managerProcess {
	w.t.Helper()
	w.managers++
	l := &managerProcess{testCluster: w, self: fmt.Sprintf("manager/%d", w.managers)}
	api := interceptor.NewClient(w.admin, l.hooks())
	l.cache = &cache{Client: api}
	l.cache.invalidate()
	clock := monotonic.NewClock(w.clock)
	board := observation.NewProber(clock, func(string) {})
	board.Dial = w.dial
	devices := &power.Devices{Secrets: api, Namespace: w.name, Clock: clock,
		Drivers: power.DriversOf(fencing.Registry{"ipmi": watchedDevice{Driver: w.bmcs.Driver(), manager: l}, agents.Name: agents.New(w.fenceAgent)}), Cache: l.cache} // never started: calls run synchronously, and a crash ends the reconcile
	l.deletionGuard = &guardconfig.DeletionGuard{Direct: api, Incidents: api, Clock: clock}
	hosts := hoststate.NewReader(hoststate.Sources{Cache: l.cache, Live: api, Clock: clock, Leases: observation.NewLeases(clock),
		Prober: board, Devices: devices, Leader: journal.Leader{Self: l.self, CallDeadline: callDeadline}})
	l.hostReconciler = &hostincident.Reconciler{Hosts: hosts, LockRecords: l.deletionGuard.Lock, Client: l.cache, Events: l, Devices: devices}
	l.appReconciler = &guardedstatefulapp.Reconciler{Client: l.cache, Live: api, Clock: clock, Prober: board, Self: l.self}
	l.listReconciler = &heldlist.Reconciler{Client: l.cache, Live: api}
	board.Leases, board.Records = hosts.Leases, observation.NewRecords(clock, hosts.Leases, board)
	board.Records.Load = func(context.Context) (observation.StoredRecords, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.records, nil
	}
	board.Records.Save = func(_ context.Context, text string) error {
		w.set(func() { w.records = observation.StoredRecords{Text: text, Since: cmp.Or(w.records.Since, clock.Now())} })
		return nil
	}
	board.ListKubelets = func(context.Context) ([]observation.Kubelet, error) {
		return []observation.Kubelet{{Node: w.nodeName("a"), Addresses: []string{lostIP}, Port: 10250},
			{Node: w.nodeName("b"), Addresses: []string{neighbourIP}, Port: 10250}}, nil
	}
	ctx, cancel := context.WithCancel(w.ctx())
	var over sync.WaitGroup
	for _, run := range []func(context.Context) error{board.Start, board.Records.Start} {
		over.Go(func() { _ = run(ctx) }) // they end with their context and return no error
	}
	l.stop = func() {
		if cancel != nil {
			cancel()
			over.Wait()
			cancel = nil
		}
	}
	w.t.Cleanup(l.stop)
	return l
}

// Eventf records the event. It implements events.EventRecorder.
func (w *testCluster) Eventf(about, _ runtime.Object, _, reason, _, note string, args ...any) {
	if reason == v1alpha1.ReasonPermitRefused {
		w.t.Errorf(note, args...)
	}
	kind := fmt.Sprintf("%T", about)
	if k := about.GetObjectKind().GroupVersionKind().Kind; k != "" {
		kind = k
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, fmt.Sprintf("%s %s: %s", kind[strings.LastIndex(kind, ".")+1:], reason, fmt.Sprintf(note, args...)))
}

// watchedDevice is the fake device with its calls reported to the observers.
type watchedDevice struct {
	fencing.Driver
	manager *managerProcess
}

func (d watchedDevice) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	defer d.manager.addTrace("Observe")
	d.manager.clock.Step(time.Millisecond)
	return d.Driver.Observe(ctx, t)
}

func (d watchedDevice) Isolate(ctx context.Context, t fencing.Target, permit func(string) error) (fencing.Receipt, error) {
	w := d.manager.testCluster
	w.notify(operation{manager: d.manager, what: "Off"})
	before, calls := w.bmc.Power(), countOffs(w.bmcs)
	receipt, err := d.Driver.Isolate(ctx, t, permit)
	if countOffs(w.bmcs) > calls && before == fencing.PowerOn {
		w.set(func() { w.offsWhileOn++ })
	}
	w.notify(operation{manager: d.manager, what: "Off", done: true})
	return receipt, err
}

func (d watchedDevice) Release(ctx context.Context, t fencing.Target) (fencing.Receipt, error) {
	w := d.manager.testCluster
	w.notify(operation{manager: d.manager, what: "On"})
	receipt, err := d.Driver.Release(ctx, t)
	w.notify(operation{manager: d.manager, what: "On", done: true})
	return receipt, err
}

func countOffs(w *fake.World) int {
	n := 0
	for _, c := range w.Calls() {
		if c.Operation == fake.Off {
			n++
		}
	}
	return n
}

func (w *testCluster) addTrace(what string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.trace = append(w.trace, what)
}

// notify calls the observers in order. An observer may panic to simulate a crash.
func (w *testCluster) notify(o operation) {
	w.addTrace(o.manager.self + " " + o.String())
	for _, watch := range w.observers {
		watch(o)
	}
}

// observe registers f for every operation. It is called before the first process starts.
func (w *testCluster) observe(f func(operation)) { w.observers = append(w.observers, f) }

func (l *managerProcess) write(verb string, o client.Object, do func() error) error {
	gvk, err := apiutil.GVKForObject(o, l.admin.Scheme())
	if err != nil {
		return err
	}
	op := operation{manager: l, what: verb + " " + gvk.Kind, object: o}
	l.clock.Step(time.Millisecond)
	l.notify(op)
	defer l.cache.invalidate()
	err = do()
	if op.done = true; err == nil {
		l.notify(op)
	}
	return err
}

// guardConfig is the test's own GuardConfig. The cluster has only one, which all tests share.
func (l *managerProcess) guardConfig(o *v1alpha1.GuardConfig) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.config == nil {
		return apierrors.NewNotFound(schema.GroupResource{Group: v1alpha1.GroupVersion.Group, Resource: "guardconfigs"}, v1alpha1.GuardConfigName)
	}
	o.Spec = *l.config.DeepCopy()
	o.Spec.FenceBudget = v1alpha1.FenceBudget{Count: l.budget, WindowSeconds: 3600}
	return nil
}

// sharedMetadata is the metadata of the objects that all tests share: the GuardConfig and the
// CustomResourceDefinitions.
func (l *managerProcess) sharedMetadata(name string, o *metav1.PartialObjectMetadata) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.Name, o.ResourceVersion, o.Labels = name, "1", map[string]string{"other": "stays"}
	if l.deletionLocked[name] {
		o.Labels[v1alpha1.LabelHold] = "armed"
	}
	return nil
}

func (l *managerProcess) setDeletionLocked(o *metav1.PartialObjectMetadata) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deletionLocked[o.Name] = o.Labels[v1alpha1.LabelHold] == "armed" && o.Labels["other"] == "stays"
}

// hooks restrict a process to the objects of its test, and report its requests to the observers.
func (l *managerProcess) hooks() interceptor.Funcs {
	return interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			l.clock.Step(time.Millisecond)
			switch o := o.(type) {
			case *v1alpha1.GuardConfig:
				return l.guardConfig(o)
			case *metav1.PartialObjectMetadata:
				return l.sharedMetadata(key.Name, o)
			case *unstructured.Unstructured:
				if o.GetKind() == "VolumeSnapshot" || o.GetKind() == "NetworkFence" {
					return c.Get(ctx, key, o, opts...)
				}
				o.SetName(key.Name) // a CustomResourceDefinition, of which a test sees the label only
				return nil
			default:
				return c.Get(ctx, key, o, opts...)
			}
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			l.clock.Step(time.Millisecond)
			if claims, ok := list.(*unstructured.UnstructuredList); ok && claims.GetKind() == "NodeClaimList" {
				l.set(func() { claims.Items = l.nodeClaims })
				return nil
			}
			switch list.(type) {
			case *corev1.NodeList, *coordinationv1.LeaseList, *corev1.PersistentVolumeList, *corev1.PersistentVolumeClaimList, *storagev1.VolumeAttachmentList,
				*v1alpha1.FencingProfileList, *v1alpha1.HostAttestationList, *v1alpha1.HostIncidentList:
				opts = append(opts, l.label())
			case *corev1.PodList, *v1alpha1.GuardedStatefulAppList:
				if len(l.guardedApps) == 1 {
					opts = append(opts, client.InNamespace(l.name))
				}
			}
			if err := c.List(ctx, list, opts...); err != nil {
				return err
			}
			var mine []runtime.Object
			if err := meta.EachListItem(list, func(o runtime.Object) error {
				if a, ok := o.(*v1alpha1.HostAttestation); ok {
					a.CreationTimestamp = metav1.NewTime(l.clock.Now()) // the API server uses real time, so the test's time is set here
				}
				if l.isOwn(o.(client.Object)) {
					mine = append(mine, o.DeepCopyObject())
				}
				return nil
			}); err != nil {
				return err
			}
			return meta.SetList(list, mine)
		},
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return l.write("create", o, func() error { return c.Create(ctx, o, opts...) })
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return l.write("update", o, func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if shared, ok := o.(*metav1.PartialObjectMetadata); ok {
				l.setDeletionLocked(shared)
				return nil
			}
			if len(new(client.PatchOptions).ApplyOptions(opts).DryRun) > 0 {
				return c.Patch(ctx, o, p, opts...)
			}
			return l.write("patch", o, func() error { return c.Patch(ctx, o, p, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			if len(new(client.DeleteOptions).ApplyOptions(opts).DryRun) > 0 { // it changes nothing
				return c.Delete(ctx, o, opts...)
			}
			return l.write("delete", o, func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return l.write("update "+sub+" of", o, func() error { return c.SubResource(sub).Update(ctx, o, opts...) })
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
			if _, ok := o.(*unstructured.Unstructured); ok {
				return nil
			}
			return l.write("patch "+sub+" of", o, func() error { return c.SubResource(sub).Patch(ctx, o, p, opts...) })
		},
	}
}

// reconcileHost reconciles host a once, and then the list of held pods in the first namespace. It reports whether the process survived.
func (l *managerProcess) reconcileHost() (next time.Duration, survived bool) {
	defer func() {
		switch r := recover(); r.(type) {
		case nil:
		case crashSignal:
			l.stop()
			next, survived = time.Second, false
		default:
			panic(r)
		}
	}()
	l.cache.invalidate()
	request := ctrl.Request{NamespacedName: client.ObjectKey{Name: l.nodeName("a")}}
	result, err := l.hostReconciler.Reconcile(l.ctx(), request)
	if err != nil {
		l.addTrace("error: " + err.Error())
	}
	if _, err := l.listReconciler.Reconcile(l.ctx(), ctrl.Request{NamespacedName: client.ObjectKey{Name: l.name}}); err != nil {
		l.addTrace("held pods not listed: " + err.Error())
	}
	return result.RequeueAfter, true
}

// reconcileApps reconciles the apps once, which also sets their probes.
func (l *managerProcess) reconcileApps() {
	l.t.Helper()
	l.cache.invalidate()
	for _, a := range l.guardedApps {
		if _, err := l.appReconciler.Reconcile(l.ctx(), ctrl.Request{NamespacedName: client.ObjectKey{Namespace: a.namespace, Name: a.name}}); err != nil {
			l.addTrace("app not reconciled: " + err.Error())
		}
	}
}

// maxReconciles bounds the reconciles of one wait. It is more than half a minute of the test's clock.
const maxReconciles = 150

// waitFor reconciles and advances the clock until the condition is true.
func (l *managerProcess) waitFor(what string, is func() bool) {
	l.t.Helper()
	for range maxReconciles {
		if is() {
			return
		}
		next, survived := l.reconcileHost()
		if !survived {
			l.t.Fatalf("crashed while waiting for: %s", what)
		}
		l.detach()
		l.advanceClock(min(max(next, 50*time.Millisecond), time.Second))
	}
	l.t.Fatalf("condition not reached: %s\n%s", what, l.describe())
}

// expectFor reconciles for the duration, and fails as soon as the condition is false.
func (l *managerProcess) expectFor(d time.Duration, what string, is func() bool) {
	l.t.Helper()
	for begin := l.clock.Now(); l.clock.Since(begin) < d; {
		l.reconcileHost()
		if !is() {
			l.t.Fatalf("condition no longer true: %s\n%s", what, l.describe())
		}
		l.detach()
		l.advanceClock(time.Second)
	}
}

// observeHealthy lets a new process observe renewed leases and a working application, and record what answered: the next
// process needs that. Probes run beside the test, so on a busy machine they may need more than the usual four seconds.
func (l *managerProcess) observeHealthy() {
	l.t.Helper()
	l.reconcileApps()
	for second := 0; second < 4 || second < 30 && !l.hasRecord(); second++ {
		if _, survived := l.reconcileHost(); !survived {
			l.t.Fatal("crashed on a healthy host")
		}
		l.advanceClock(time.Second)
	}
	if n := len(l.incidents()); n != 0 {
		l.t.Fatalf("an incident was opened for a healthy host\n%s", l.describe())
	}
}

// hasRecord reports whether the stored record says that the kubelet's port answered, and a pod's probes passed.
func (w *testCluster) hasRecord() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Contains(w.records.Text, `"port":true`) && strings.Contains(w.records.Text, `":3`)
}
