// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/drill"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// withoutAgents is a cluster whose hosts a person has to shut down.
type withoutAgents struct{ *agentclient.Agents }

func (withoutAgents) Knows(string) bool { return false }

// drillUntil reconciles the drill and advances the clock until the condition is true. It reports whether the process has
// survived that.
func (l *managerProcess) drillUntil(what string, is func() bool) (survived bool) {
	l.t.Helper()
	defer func() {
		if r := recover(); r != nil && r != (crashSignal{}) {
			panic(r)
		}
	}()
	h, devices := l.hostReconciler.Hosts, l.hostReconciler.Devices
	r := &drill.Reconciler{Client: l.cache, Live: h.Live, Devices: devices, Agents: withoutAgents{}, Leases: h.Leases, Clock: h.Clock, Events: l}
	for range maxReconciles {
		l.cache.invalidate()
		_, err := r.Reconcile(l.ctx(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(l.profile())})
		l.must(err)
		if is() {
			return true
		}
		l.advanceClock(5 * time.Second)
	}
	l.t.Fatalf("condition not reached: %s\n%+v", what, l.profile().Status.Drill)
	return false
}

// runDrill drills the empty host a, and crashes the manager at the operation with this number. It returns the operations
// of the first process.
func runDrill(t *testing.T, crashAt int) (operations []string) {
	w := newTestCluster(t)
	w.releasePod()
	w.patch(w.profile(), fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationDrill, w.nodeName("a")))
	w.observe(func(o operation) {
		if d := w.profile().Status.Drill; o.what == "Off" && !o.done && (d.Methods[0].Result != "Commanded" || w.countTrace("On") > 0 || w.bmc.Power() != fencing.PowerOff) {
			t.Errorf("Off is commanded while the host is %s, with the journal at %+v", w.bmc.Power(), d)
		}
		if o.manager.self == "manager/1" {
			if operations = append(operations, o.String()); len(operations) == crashAt {
				panic(crashSignal{})
			}
		}
	})
	over := func() bool {
		p := w.profile()
		switch {
		case p.Status.Drill.Step == v1alpha1.DrillAwaitingShutdown:
			w.cutPower()
		case p.Status.Drill.Step == v1alpha1.DrillAwaitingReturn && w.bmc.Power() == fencing.PowerOn:
			w.rebootHost()
		}
		return p.Status.Drill.FinishedAt != nil && len(p.Finalizers) == 0
	}
	for !w.startManager().drillUntil("the drill is over", over) { //nolint:revive // the next process goes on
	}
	if p, n := w.profile(), w.node("a"); p.Status.Drill.Step != v1alpha1.DrillPassed || len(p.Status.Verified) != 1 || n.Spec.Unschedulable {
		t.Errorf("drill %+v, verified %v, cordoned %v", p.Status.Drill, p.Status.Verified, n.Spec.Unschedulable)
	}
	return operations
}

// TestCrashAtEveryOperationOfADrill crashes the manager just after every write, and around every call of the device.
func TestCrashAtEveryOperationOfADrill(t *testing.T) {
	t.Parallel()
	whole := runDrill(t, 0)
	if len(whole) < 20 {
		t.Fatalf("only %d operations in the whole run: %v", len(whole), whole)
	}
	for i, operation := range whole {
		if strings.HasSuffix(operation, " done") || operation == "Off" || operation == "On" {
			t.Run(fmt.Sprintf("%d %s", i+1, operation), func(t *testing.T) {
				t.Parallel()
				runDrill(t, i+1)
			})
		}
	}
}

// TestIncidentClosesOnlyAfterCleanUp has a driver that leaves an order to keep the host off, as that of Metal3 does.
func TestIncidentClosesOnlyAfterCleanUp(t *testing.T) {
	t.Parallel()
	w, l := newHungCluster(t, func(w *testCluster) { w.bmc.SetFault(fake.FaultIgnore) })
	l.hostReconciler.Devices.Drivers = power.DriversOf(fencing.Registry{"ipmi": w.bmcs.Keeper()})
	w.bmc.SetCleanUpError(errors.New("the BareMetalHost is locked"))
	l.waitFor("the command is given", w.bmc.KeptOff)
	w.set(func() { w.kubeletRuns["a"], w.kernelRuns = true, true })
	l.waitFor("status has the driver's error", w.nextSays("the BareMetalHost is locked"))
	w.bmc.SetCleanUpError(nil)
	if l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed)); w.bmc.KeptOff() {
		t.Error("the order to keep the host off outlives the incident")
	}
}

// syncAsFlux does what Flux does at each sync: it takes over the fields of kubectl, and applies a manifest without them.
func (w *testCluster) syncAsFlux() {
	const flux = "kustomize-controller"
	p := w.profile()
	for i := range p.ManagedFields {
		if e := &p.ManagedFields[i]; strings.HasPrefix(e.Manager, "kubectl") {
			e.Manager, e.Operation = flux, metav1.ManagedFieldsOperationApply
		}
	}
	w.must(w.admin.Update(w.ctx(), p))
	manifest := fmt.Appendf(nil, `{"apiVersion":%q,"kind":"FencingProfile","metadata":{"name":%q}}`, v1alpha1.GroupVersion, p.Name)
	w.must(w.admin.Patch(w.ctx(), p, client.RawPatch(types.ApplyPatchType, manifest), client.FieldOwner(flux), client.ForceOwnership))
}

func TestFluxEndsNoDrill(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	w.releasePod()
	annotate := func(value string) {
		patch := fmt.Sprintf(`{"metadata":{"annotations":{%q:%s,"by-hand":"yes"}}}`, v1alpha1.AnnotationDrill, value)
		w.must(w.admin.Patch(t.Context(), w.profile(), mergePatch(patch), client.FieldOwner("kubectl-annotate")))
	}
	annotate(strconv.Quote(w.nodeName("a")))
	l := w.startManager()
	l.drillUntil("the drill drains", func() bool { return w.profile().Status.Drill.Step == v1alpha1.DrillDraining })
	w.syncAsFlux()
	if left := w.profile().Annotations; left[v1alpha1.AnnotationDrill] == "" || left["by-hand"] != "" {
		t.Fatalf("after the sync, the annotations are %v", left)
	}
	annotate("null")
	l.drillUntil("a person has withdrawn it", func() bool { return w.profile().Status.Drill.Step == v1alpha1.DrillRefused })
}
