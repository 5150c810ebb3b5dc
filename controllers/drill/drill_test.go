// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// rack has the hosts a and b, whose devices do not say which machine they belong to.
type rack struct {
	*testing.T
	*Reconciler
	clock *clocktesting.FakeClock
	// agents has the error of an order to shut down; without one the host shuts down. With noAgents there are none.
	agents   error
	noAgents bool
	// evicted are the pods that were evicted. A pod in budget cannot be.
	evicted []string
	budget  string
	world   *fake.World
	powers  map[string]*fake.Host // by host, whatever the FencingProfile says
}

// Knows implements Agents.
func (s *rack) Knows(string) bool { return !s.noAgents }

// PowerOff implements Agents.
func (s *rack) PowerOff(_ context.Context, host string, _ wire.PowerOffRequest) error {
	if s.agents == nil {
		s.powers[host].SetPower(fencing.PowerOff)
	}
	return s.agents
}

// evict is the API server's part of an eviction.
func (s *rack) evict(ctx context.Context, c client.Client, _ string, o, body client.Object, _ ...client.SubResourceCreateOption) error {
	if o.GetName() == s.budget {
		return apierrors.NewTooManyRequests("the disruption budget shop/db needs 1 healthy pod", 0)
	}
	if options := body.(*policyv1.Eviction).DeleteOptions; options != nil && len(options.DryRun) > 0 {
		return nil
	}
	s.evicted = append(s.evicted, o.GetName())
	return c.Delete(ctx, o)
}

// newRack has the hosts a and b, and a request for a drill of a. outlets are the devices that the profile has for a and b; truly pdu-a feeds a.
func newRack(t *testing.T, outlets [2]string, objects ...client.Object) *rack {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	clock := clocktesting.NewFakeClock(time.Now().Truncate(time.Second))
	s := &rack{T: t, clock: clock, world: fake.NewWorld(), powers: map[string]*fake.Host{}}
	p := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "rack", Annotations: map[string]string{v1alpha1.AnnotationDrill: "a today"}},
		Spec: v1alpha1.FencingProfileSpec{NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "r"}}}}
	method := v1alpha1.FencingMethod{Name: "pdu", IPMI: &v1alpha1.IPMIMethod{CredentialsSecretRef: &v1alpha1.SecretReference{Name: "pdu"}}}
	objects = append(objects, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "holdfast-system", Name: "pdu"}, Data: map[string][]byte{"username": []byte("u"), "password": []byte("p")}})
	for i, name := range []string{"a", "b"} {
		s.powers[name] = s.world.Add("pdu-"+name, "", fencing.Credentials{Username: "u", Password: "p"})
		method.IPMI.Hosts = append(method.IPMI.Hosts, v1alpha1.HostDevice{NodeName: name, Address: outlets[i]})
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"rack": "r"}}}
		node.Status.NodeInfo = corev1.NodeSystemInfo{SystemUUID: "machine-" + name, BootID: "1"}
		node.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		if !slices.ContainsFunc(objects, func(o client.Object) bool { _, is := o.(*corev1.Node); return is && o.GetName() == name }) {
			objects = append(objects, node)
		}
		objects = append(objects, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: name}})
	}
	if !slices.ContainsFunc(objects, func(o client.Object) bool { _, is := o.(*v1alpha1.GuardConfig); return is }) {
		objects = append(objects, newConfig(2))
	}
	p.Spec.Levels = []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{method}}}
	builder := fakeapi.NewClientBuilder(scheme).WithObjects(append(objects, p)...).WithStatusSubresource(p, &corev1.Node{})
	c := interceptor.NewClient(fakeapi.WithIndexes(builder).Build(), interceptor.Funcs{SubResourceCreate: s.evict})
	s.Reconciler = &Reconciler{Client: c, Live: c}
	s.restart()
	return s
}

// restart replaces the manager by one with empty memory.
func (s *rack) restart() {
	clock := monotonic.NewClock(s.clock)
	s.Reconciler = &Reconciler{Client: s.Client, Live: s.Live, Agents: s, Clock: clock, Leases: observation.NewLeases(clock), Events: &events.FakeRecorder{},
		Devices: &power.Devices{Secrets: s.Live, Cache: s.Live, Namespace: "holdfast-system", Clock: clock, Drivers: power.DriversOf(fencing.Registry{"ipmi": s.world.Driver()})}}
}

// stepTimeout is that of the engine.
const stepTimeout = 15 * time.Minute

func (s *rack) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *rack) edit(change func(*v1alpha1.FencingProfile)) {
	s.Helper()
	p := s.run(0)
	change(&p)
	s.must(s.Client.Update(s.Context(), &p))
}

// reading returns what an incident of the host would read from its first method.
func (s *rack) reading(host string) evidence.Power {
	p, n := s.run(0), s.node(host)
	return s.Devices.Read(s.Context(), s.Devices.ForHost(s.Context(), &p, n, power.HostOf(n))[0], memory.Query{Wait: time.Second})
}

// runUntil lets time pass until the drill has reached a step.
func (s *rack) runUntil(step v1alpha1.DrillStep) v1alpha1.FencingProfile {
	s.Helper()
	for range 400 {
		if p := s.run(time.Nanosecond); p.Status.Drill != nil && p.Status.Drill.Step == step {
			return p
		}
	}
	s.Fatalf("the drill does not reach the step %s: %+v", step, s.run(0).Status.Drill)
	return v1alpha1.FencingProfile{}
}

// pass plays a drill of host a to its end.
func (s *rack) pass() v1alpha1.FencingProfile {
	s.Helper()
	s.runUntil(v1alpha1.DrillAwaitingReturn)
	s.run(10 * time.Second)
	s.boot("a")
	return s.runUntil(v1alpha1.DrillPassed)
}

func newConfig(budget int32) *v1alpha1.GuardConfig {
	return &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}, Spec: v1alpha1.GuardConfigSpec{FenceBudget: v1alpha1.FenceBudget{Count: budget, WindowSeconds: 3600}}}
}

func newPod(name, host, controller string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: corev1.PodSpec{NodeName: host}}
	if controller != "" {
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: controller, Name: "db", UID: "db", Controller: ptr.To(true)}}
	}
	return p
}

func (s *rack) node(name string) *corev1.Node {
	s.Helper()
	var n corev1.Node
	if err := s.Client.Get(s.Context(), client.ObjectKey{Name: name}, &n); err != nil {
		s.Fatal(err)
	}
	return &n
}

// boot lets a host come back in a new boot.
func (s *rack) boot(name string) {
	s.Helper()
	n := s.node(name)
	n.Status.NodeInfo.BootID += "+"
	if err := s.Client.Status().Update(s.Context(), n); err != nil {
		s.Fatal(err)
	}
}

// run lets time pass, in which the kubelets of hosts with power renew their leases.
func (s *rack) run(d time.Duration) v1alpha1.FencingProfile {
	s.Helper()
	name := client.ObjectKey{Name: "rack"}
	for d > 0 {
		for host, h := range s.powers {
			var lease coordinationv1.Lease
			if err := s.Client.Get(s.Context(), client.ObjectKey{Namespace: corev1.NamespaceNodeLease, Name: host}, &lease); err != nil {
				s.Fatal(err)
			}
			if h.Power() == fencing.PowerOn {
				lease.Spec.RenewTime = &metav1.MicroTime{Time: s.clock.Now()}
				if err := s.Client.Update(s.Context(), &lease); err != nil {
					s.Fatal(err)
				}
			}
		}
		result, err := s.Reconcile(s.Context(), ctrl.Request{NamespacedName: name})
		if err != nil {
			s.Fatal(err)
		}
		if result.RequeueAfter == 0 {
			result.RequeueAfter = d
		}
		s.clock.Step(result.RequeueAfter)
		d -= result.RequeueAfter
	}
	var p v1alpha1.FencingProfile
	s.must(client.IgnoreNotFound(s.Client.Get(s.Context(), name, &p)))
	return p
}

func (s *rack) commands(address string) (n int) {
	for _, c := range s.world.Calls() {
		if c.Address == address && c.Operation != fake.Observe {
			n++
		}
	}
	return n
}

func (s *rack) expect(p v1alpha1.FencingProfile, step v1alpha1.DrillStep, says string) {
	s.Helper()
	if d := p.Status.Drill; d == nil || d.Step != step || !strings.Contains(d.Message, says) {
		s.Errorf("drill %+v, want step %s and %q", d, step, says)
	}
}

func TestDrillWaitsForLonghornToLiftItsBudget(t *testing.T) {
	for _, lifted := range []bool{true, false} {
		manager := newPod("instance-manager", "a", "InstanceManager")
		manager.OwnerReferences[0].APIVersion = "longhorn.io/v1beta2"
		s := newRack(t, [2]string{"pdu-a", "pdu-b"}, newPod("zk-0", "a", "StatefulSet"), manager) // zk-0 is listed last
		s.budget = manager.Name
		s.expect(s.run(3*lookEvery), v1alpha1.DrillDraining, manager.Name)
		if !s.node("a").Spec.Unschedulable || !slices.Equal(s.evicted, []string{"zk-0"}) {
			t.Fatalf("cordoned %v, evicted %v", s.node("a").Spec.Unschedulable, s.evicted)
		}
		if lifted {
			s.budget = ""
			s.expect(s.run(3*lookEvery), v1alpha1.DrillAwaitingShutdown, "shuts down")
			continue
		}
		s.expect(s.run(stepTimeout+lookEvery), v1alpha1.DrillRefused, "was not drained")
		if s.node("a").Spec.Unschedulable {
			t.Error("the node stays cordoned")
		}
	}
}

func TestDrillVerifiesDevice(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"}, newPod("db-0", "a", "StatefulSet"), newPod("log-1", "a", "DaemonSet"))
	p := s.run(3 * lookEvery)
	s.expect(p, v1alpha1.DrillAwaitingShutdown, "shuts down")
	if !s.node("a").Spec.Unschedulable || !slices.Equal(s.evicted, []string{"db-0"}) {
		t.Errorf("cordoned %v, evicted %v", s.node("a").Spec.Unschedulable, s.evicted)
	}
	if n := s.commands("pdu-a"); n != 0 {
		t.Fatalf("%d commands before the host was silent", n)
	}
	p = s.run(time.Minute)
	s.expect(p, v1alpha1.DrillAwaitingReturn, "")
	if s.powers["a"].Power() != fencing.PowerOn || s.commands("pdu-b") != 0 {
		t.Errorf("host a is %s, and the device of b got %d commands", s.powers["a"].Power(), s.commands("pdu-b"))
	}
	if got := s.reading("a"); got.Identity != evidence.IdentityUnchecked {
		t.Errorf("the device is accepted before its host is back: %+v", got)
	}
	s.boot("a")
	p = s.run(10 * time.Second)
	s.expect(p, v1alpha1.DrillPassed, "off and on")
	if p.Status.LastDrill == nil || len(p.Status.Verified) != 1 || p.Status.Verified[0].Device != "pdu-a" {
		t.Errorf("status %+v", p.Status)
	}
	if s.node("a").Spec.Unschedulable {
		t.Error("the host takes no pods after the drill")
	}
	if got := s.reading("a"); got.Identity != evidence.IdentityMatches || len(p.Finalizers) != 0 {
		t.Errorf("after the drill the device reads %+v, and the profile has the finalizers %v", got, p.Finalizers)
	}
	s.world.Add("pdu-c", "", credentials)
	s.edit(func(p *v1alpha1.FencingProfile) { p.Spec.Levels[0].Methods[0].IPMI.Hosts[0].Address = "pdu-c" })
	if got := s.reading("a"); got.Identity != evidence.IdentityUnchecked {
		t.Errorf("another device is accepted without a drill: %+v", got)
	}
}

var credentials = fencing.Credentials{Username: "u", Password: "p"}

// TestDrillWithoutAgent: a person shuts the host down, and had cordoned it before.
func TestDrillWithoutAgent(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.noAgents = true
	n := s.node("a")
	n.Spec.Unschedulable = true
	if err := s.Client.Update(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	s.expect(s.run(time.Minute), v1alpha1.DrillAwaitingShutdown, "ssh a")
	s.powers["a"].SetPower(fencing.PowerOff)
	s.run(time.Minute)
	s.boot("a")
	s.expect(s.run(10*time.Second), v1alpha1.DrillPassed, "kubectl uncordon a")
	if !s.node("a").Spec.Unschedulable {
		t.Error("the drill let a host take pods that somebody else had cordoned")
	}
}

// TestDrillLeavesHostThatIsNotEmpty: the host must not be shut down while a pod or a volume is on it.
func TestDrillLeavesHostThatIsNotEmpty(t *testing.T) {
	for says, leave := range map[string]func(*rack){
		"volumes are still attached": func(s *rack) {
			n := s.node("a")
			n.Status.VolumesAttached = []corev1.AttachedVolume{{Name: "pv-1"}}
			if err := s.Client.Status().Update(s.Context(), n); err != nil {
				s.Fatal(err)
			}
		},
		"a persistent volume is mounted": func(s *rack) {
			s.agents = fmt.Errorf("%w: a persistent volume is mounted on this host", wire.ErrNothingDone)
		},
		"has no controller": func(s *rack) {
			s.run(lookSoon) // the pod comes after the check
			if err := s.Client.Create(s.Context(), newPod("bare", "a", "")); err != nil {
				s.Fatal(err)
			}
		},
		"needs 1 healthy pod": func(s *rack) {
			s.run(lookSoon) // the budget is used up after the drill has begun
			s.budget = "db-0"
		},
	} {
		s := newRack(t, [2]string{"pdu-a", "pdu-b"}, newPod("db-0", "a", "StatefulSet"))
		leave(s)
		if d := s.run(time.Minute).Status.Drill; d.FinishedAt != nil || !strings.Contains(d.Message, says) {
			t.Errorf("drill %+v, want it to wait with %q", d, says)
		}
		s.clock.Step(stepTimeout)
		s.expect(s.run(2*lookEvery), v1alpha1.DrillRefused, says)
		if s.powers["a"].Power() != fencing.PowerOn || s.node("a").Spec.Unschedulable {
			t.Errorf("%s: host a is %s, cordoned %v", says, s.powers["a"].Power(), s.node("a").Spec.Unschedulable)
		}
	}
}

// TestDrillInterruptedByAnUpgrade: an older manager has journalled nothing about its commands. The host has to get its
// power back, and no device may be commanded off again.
func TestDrillInterruptedByAnUpgrade(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	p := s.run(3 * lookEvery)
	p.Status.Drill.Step, p.Status.Drill.Methods = v1alpha1.DrillTesting, nil
	s.must(s.Client.Status().Update(t.Context(), &p))
	s.restart()
	s.run(time.Minute)
	s.boot("a")
	p = s.run(lookEvery)
	s.expect(p, v1alpha1.DrillFailed, "interrupted")
	if s.powers["a"].Power() != fencing.PowerOn || s.commands("pdu-a") != 1 || len(p.Status.Verified) != 0 {
		t.Errorf("host a is %s after %d commands, status %+v", s.powers["a"].Power(), s.commands("pdu-a"), p.Status)
	}
}

// TestDrillWritesBeforeItCommands: without the API server no device is commanded.
func TestDrillWritesBeforeItCommands(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.runUntil(v1alpha1.DrillTesting)
	s.Client = interceptor.NewClient(s.Client.(client.WithWatch), interceptor.Funcs{SubResourcePatch: func(context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
		return errors.New("the API server does not answer")
	}})
	for range 6 {
		s.clock.Step(lookEvery)
		if _, err := s.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKey{Name: "rack"}}); err != nil && s.commands("pdu-a") != 0 {
			t.Fatalf("%d commands that nobody wrote down", s.commands("pdu-a"))
		}
	}
	if s.powers["a"].Power() != fencing.PowerOff {
		t.Error("the host has power")
	}
}

func TestDrillIsWithdrawn(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"}, newPod("db-0", "a", "StatefulSet"))
	p := s.run(lookSoon)
	p.Annotations = nil
	if err := s.Client.Update(t.Context(), &p); err != nil {
		t.Fatal(err)
	}
	s.expect(s.run(10*time.Second), v1alpha1.DrillRefused, "withdrawn")
	if s.powers["a"].Power() != fencing.PowerOn || s.node("a").Spec.Unschedulable {
		t.Error("the host was shut down, or takes no pods")
	}
}

// TestDrillDistrustsDeviceOfRunningHost: the device reads off, and the host goes on.
func TestDrillDistrustsDeviceOfRunningHost(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	s.agents = errors.New("no answer")
	s.run(10 * time.Second)
	s.powers["a"].SetFault(fake.FaultLieOff)
	s.expect(s.run(time.Minute), v1alpha1.DrillAwaitingShutdown, "")
	s.clock.Step(stepTimeout)
	s.expect(s.run(lookEvery), v1alpha1.DrillRefused, "not shut down")
	if n := s.commands("pdu-a"); n != 0 {
		t.Errorf("%d commands to a host that runs", n)
	}
}

func TestDrillsThatAreRefused(t *testing.T) {
	controlPlane := func(name string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"rack": "r", "node-role.kubernetes.io/control-plane": ""}},
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
	}
	appIn := func(mode v1alpha1.Mode) []client.Object {
		pod := newPod("db-0", "a", "StatefulSet")
		pod.Labels = map[string]string{v1alpha1.LabelApp: "db"}
		return []client.Object{pod, &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Spec: v1alpha1.GuardedStatefulAppSpec{Mode: mode}}}
	}
	bound := newPod("db-0", "a", "StatefulSet")
	bound.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "files"}}
	files := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "files"}}
	files.Spec.HostPath = &corev1.HostPathVolumeSource{Path: "/data"}
	inMaintenance := controlPlane("a")
	inMaintenance.Annotations = map[string]string{v1alpha1.AnnotationMaintenance: "4h"}
	other := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "other"}, Status: v1alpha1.FencingProfileStatus{Drill: &v1alpha1.Drill{NodeName: "c", Step: v1alpha1.DrillDraining}}}
	for says, objects := range map[string][]client.Object{
		"has no controller":                     {newPod("db-0", "a", "")},
		"without its files":                     {bound, claim, files},
		"incident b-1":                          {&v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "b-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "b"}, Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding}}},
		"quorum":                                {controlPlane("a"), controlPlane("b")},
		"budget is used up":                     {newConfig(0)},
		"drill of node c":                       {other},
		"shop/db on the node is Paused":         appIn(v1alpha1.ModePaused),
		"shop/db on the node is in mode Shadow": appIn(v1alpha1.ModeShadow),
		"in maintenance":                        {inMaintenance},
		"needs 1 healthy pod":                   {newPod("db-0", "a", "StatefulSet"), newPod("full", "a", "StatefulSet")},
	} {
		s := newRack(t, [2]string{"pdu-a", "pdu-b"}, objects...)
		s.budget = "full"
		s.expect(s.run(lookEvery), v1alpha1.DrillRefused, says)
		if len(s.evicted) != 0 || s.node("a").Spec.Unschedulable {
			t.Errorf("%s: the drill was refused after %v were evicted", says, s.evicted)
		}
	}
}

func TestDrillSkipsDetaching(t *testing.T) {
	for devices, want := range [][2]string{{string(v1alpha1.DrillRefused), "no fence device to test"}, {string(v1alpha1.DrillDraining), ""}} {
		s, p := newRack(t, [2]string{"pdu-a", "pdu-b"}), &v1alpha1.FencingProfile{}
		s.must(s.Client.Get(t.Context(), client.ObjectKey{Name: "rack"}, p))
		detach := v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{{Name: "volumes", Detach: &v1alpha1.DetachMethod{Drivers: []string{"disk"}}}}}
		p.Spec.Levels = append([]v1alpha1.FencingLevel{detach}, p.Spec.Levels[:devices]...)
		s.must(s.Client.Update(t.Context(), p))
		s.expect(s.runUntil(v1alpha1.DrillStep(want[0])), v1alpha1.DrillStep(want[0]), want[1])
		if devices == 0 {
			continue
		}
		if tested := s.runUntil(v1alpha1.DrillAwaitingReturn).Status.Drill.Methods; len(tested) != 1 || tested[0].Method != "pdu" {
			t.Errorf("the drill has tested %+v", tested)
		}
	}
}
