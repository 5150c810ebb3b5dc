// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
)

// TestGatherMatchesSimulation lets a host fail in the simulation, with which the rules are tested, and in front of the
// manager's own code. Then it compares all fields of the two snapshots. No incident is open, so they have no journal and
// no reading of a device. Package agentclient compares the reports of agents.
func TestGatherMatchesSimulation(t *testing.T) {
	healthy := hostBehaviour{renews: true, kubelet: answersTLS, app: answersPing}
	for fault, failed := range map[string]hostBehaviour{
		"app db-0 serves":             healthy,
		"app db-0 stops serving":      {renews: true, reportsUnready: true, kubelet: answersTLS, app: refuses},
		"app db-0 hangs":              {renews: true, reportsUnready: true, kubelet: answersTLS, app: onlyAccepts},
		"kubelet freezes":             {kubelet: onlyAccepts, app: answersPing},
		"app db-0 lets no probe in":   {renews: true, kubelet: answersTLS, app: drops},
		"firewall rejects port 10250": {renews: true, kubelet: refuses, app: answersPing},
		"host cannot be reached":      {renews: true, kubelet: drops, app: drops},
		"host loses the API":          {kubelet: answersTLS, app: answersPing},
		"kubelet dies":                {kubelet: refuses, app: answersPing},
		"userspace freezes":           {kubelet: onlyAccepts, app: onlyAccepts},
		"host loses power":            {kubelet: drops, app: drops},
	} {
		t.Run(fault, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const span = 24 * time.Second // before and after the fault
				simulated := scenario.New(StartManager(t.Context()), "h", "b1")
				simulated.AddPod("db-0", "csi.example.org")
				simulated.Pods[0].Unlabelled = true // no controller labels it here
				simulated.Advance(span)
				if err := simulated.Execute(fault); err != nil {
					t.Fatal(err)
				}
				simulated.Advance(span)

				host := observeHost(t, healthy)
				host.advance(t, span)
				host.change(t, failed)
				if diff := cmp.Diff(simulated.Look().Seen, host.advance(t, span), sameSnapshot); diff != "" {
					t.Errorf("snapshots differ (-simulated +gathered):\n%s", diff)
				}
			})
		})
	}
}

// sameSnapshot lets times differ by one period of the application's probe.
var sameSnapshot = cmp.Options{
	cmpopts.EquateEmpty(),
	cmpopts.IgnoreFields(evidence.Cluster{}, "OwnHostNotBefore"),    // this manager runs on no Node
	cmpopts.IgnoreFields(evidence.Lease{}, "RenewedAt", "StoredAt"), // the two worlds have different calendars
	cmpopts.IgnoreFields(evidence.Writer{}, "Running"),              // this test's pod has no statuses of containers
	cmpopts.IgnoreFields(evidence.Repairs{}, "Read"),                // only this test's app asks for restarts
	cmp.Comparer(func(a, b time.Duration) bool { return (a - b).Abs() <= 2*time.Second }),
	cmp.Comparer(func(a, b evidence.Instant) bool { return a.Sub(b).Abs() <= 2*time.Second }),
}

// hostBehaviour says what a host's kubelet writes to the API, and how two ports treat a connection.
type hostBehaviour struct {
	renews, reportsUnready bool
	kubelet, app           func() (net.Conn, error)
}

func drops() (net.Conn, error)   { return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT} }
func refuses() (net.Conn, error) { return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED} }

var (
	onlyAccepts = accepts(func(net.Conn) {})
	answersTLS  = accepts(func(c net.Conn) { _ = tls.Server(c, &tls.Config{}).Handshake() }) // with an alert
	answersPing = accepts(func(c net.Conn) {
		_, _ = c.Read(make([]byte, 64))
		_, _ = io.WriteString(c, "+PONG\r\n")
	})
)

// accepts returns a port that answers, and then waits until its client hangs up.
func accepts(answer func(net.Conn)) func() (net.Conn, error) {
	return func() (net.Conn, error) {
		here, there := net.Pipe()
		go func() {
			answer(there)
			_, _ = io.Copy(io.Discard, there)
		}()
		return here, nil
	}
}

// observedHost is host "h" of a cluster of three, and a manager that observes it.
type observedHost struct {
	*Reader
	client client.Client
	// probe tells the prober of the pod, as the app's controller does.
	probe     func(unready bool)
	behaviour atomic.Pointer[hostBehaviour]
}

func observeHost(t *testing.T, first hostBehaviour) *observedHost {
	t.Helper()
	api, own := fakeapi.New(t, simulatedObjects()...), monotonic.NewClock(clock.RealClock{})
	prober := observation.NewProber(own, func(string) {})
	sources := Sources{Cache: api, Live: api, Clock: own, Leases: observation.NewLeases(own), Prober: prober}
	prober.Leases = sources.Leases
	h := &observedHost{Reader: NewReader(sources), client: api}
	h.behaviour.Store(&first)
	prober.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		if strings.HasSuffix(address, ":10250") {
			return h.behaviour.Load().kubelet()
		}
		return h.behaviour.Load().app()
	}
	ping := v1alpha1.Probe{Name: "ping", Redis: &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(6379)}, PeriodSeconds: 2, FailureThreshold: 3}
	h.probe = func(unready bool) {
		prober.SetTargets("shop/db-0", []observation.Target{{App: "shop/db-0", Pod: "db-0", UID: "uid-db-0", Host: "h", IP: "10.1.0.1",
			Health: v1alpha1.Health{Probes: []v1alpha1.Probe{ping}}, Unready: unready}})
	}
	h.probe(false)
	go func() { _ = prober.Start(t.Context()) }() // it never fails
	synctest.Wait()
	prober.WatchPort(observation.KubeletOf(fixtures.ReadyNode("h")))
	return h
}

func (h *observedHost) change(t *testing.T, to hostBehaviour) {
	t.Helper()
	h.behaviour.Store(&to)
	if !to.reportsUnready {
		return
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse},
		{Type: corev1.ContainersReady, Status: corev1.ConditionFalse}}
	if err := h.client.Status().Patch(t.Context(), pod, client.Merge); err != nil {
		t.Fatal(err)
	}
}

// advance gathers once a second, and returns the last snapshot. Kubelets renew their Leases every ten seconds.
func (h *observedHost) advance(t *testing.T, d time.Duration) (last evidence.Snapshot) {
	t.Helper()
	for range d / time.Second {
		<-h.Clock.After(time.Second)
		synctest.Wait()
		for name, renews := range map[string]bool{"h": h.behaviour.Load().renews, "x": true, "y": true} {
			if renews && h.Clock.Instant().Sub(0)%(10*time.Second) == 0 {
				h.probe(h.behaviour.Load().reportsUnready)
				if err := h.client.Patch(t.Context(), fixtures.FreshLease(name), client.Merge); err != nil {
					t.Fatal(err)
				}
			}
		}
		last = h.Fresh(t.Context(), "h").Seen
	}
	return last
}

// simulatedObjects returns the API objects of a simulation with the pod db-0.
func simulatedObjects() []client.Object {
	node := fixtures.ReadyNode("h")
	node.UID, node.Status.NodeInfo.SystemUUID, node.Status.Conditions[0].Reason = "node-uid-1", "machine-1", "KubeletReady"

	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "vol-db-0"}}
	volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "csi.example.org", VolumeHandle: volume.Name}
	node.Status.VolumesInUse = []corev1.UniqueVolumeName{corev1.UniqueVolumeName("kubernetes.io/csi/csi.example.org^" + volume.Name)}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data-db-0"}}
	claim.Spec.VolumeName, volume.Spec.ClaimRef = volume.Name, &corev1.ObjectReference{Namespace: "shop", Name: claim.Name}
	attachment := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "att-db-0",
		Finalizers: []string{"external-attacher/csi-example-org"}}, Status: storagev1.VolumeAttachmentStatus{Attached: true}}
	attachment.Spec.NodeName, attachment.Spec.Attacher, attachment.Spec.Source.PersistentVolumeName = "h", volume.Spec.CSI.Driver, &volume.Name

	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "uid-db-0", Labels: map[string]string{"app": "db"}}}
	pod.Spec.NodeName, pod.Status.PodIP, pod.Status.PodIPs = "h", "10.1.0.1", []corev1.PodIP{{IP: "10.1.0.1"}}
	pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim.Name}}}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue},
		{Type: corev1.ContainersReady, Status: corev1.ConditionTrue}}
	app := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop",
		Name: "db-0", Finalizers: []string{v1alpha1.FinalizerApp}}}
	app.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: pod.Labels}
	app.Spec.OnKubeletFailure.Repair = v1alpha1.RepairRestartKubelet // or restarts are not gathered

	return []client.Object{node, fixtures.ReadyNode("x"), fixtures.ReadyNode("y"), fixtures.FreshLease("h"),
		fixtures.FreshLease("x"), fixtures.FreshLease("y"), volume, claim, attachment, pod, app,
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop",
			Annotations: map[string]string{v1alpha1.AnnotationClaims: "db-0=" + claim.Name}}}}
}

// StartManager starts the simulation's manager. The external tests set it, because that manager imports this package.
var StartManager func(context.Context) scenario.Start
