// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package repair_test

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// silenceTest is an app with one Redis, which hangs while hung is true.
type silenceTest struct {
	*apptest.Outcome
	clock     *monotonic.Clock
	prober    *observation.Prober
	hung      atomic.Bool
	evictions atomic.Int32
	// answer replaces PONG if it is set.
	answer atomic.Pointer[string]
	// evictionError is the answer of the API server to the next eviction.
	evictionError atomic.Pointer[error]
}

func newSilenceTest(t *testing.T, action string, change func(*apptest.Cluster)) *silenceTest {
	t.Helper()
	s := apptest.NewCluster()
	s.App.Spec.Health = v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "redis",
		Redis: &v1alpha1.DatabaseProbe{Port: intstr.FromString("sql")}, PeriodSeconds: 1, TimeoutSeconds: 1, SuccessThreshold: 1,
		FailureThreshold: 1}}}
	s.App.Spec.OnApplicationFailure = v1alpha1.OnApplicationFailure{Action: action, AfterSeconds: 1,
		Limit: v1alpha1.Limit{Count: 1, WindowSeconds: 3600}}
	runPod(s, time.Hour)
	change(s)
	c := &silenceTest{Outcome: s.Reconcile(t), clock: monotonic.NewClock(clock.RealClock{})}
	c.prober = observation.NewProber(c.clock, func(string) {})
	c.prober.Dial = func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		go c.serveRedis(there)
		return here, nil
	}
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- c.prober.Start(ctx) }()
	t.Cleanup(func() { stop(); <-over })
	c.startLeader("manager")
	return c
}

// runPod sets the pod to running, with a container that started some time ago.
func runPod(s *apptest.Cluster, ago time.Duration) {
	s.StartPod()
	s.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "db",
		State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(time.Now().Add(-ago))}}}}
}

// serveRedis answers every request while it does not hang.
func (c *silenceTest) serveRedis(conn net.Conn) {
	defer conn.Close()
	request := make([]byte, 256)
	for {
		if _, err := conn.Read(request); err != nil {
			return
		}
		if c.hung.Load() {
			_, _ = conn.Read(request) // until the client gives up
			return
		}
		if _, err := conn.Write([]byte(*cmp.Or(c.answer.Load(), new("+PONG")) + "\r\n")); err != nil {
			return
		}
	}
}

// startLeader replaces the leader by a new process, which knows what is in the API only.
func (c *silenceTest) startLeader(self string) {
	before := c.Reconciler
	api := interceptor.NewClient(c.WithWatch,
		interceptor.Funcs{SubResourceCreate: func(ctx context.Context, to client.Client, _ string, o, body client.Object,
			_ ...client.SubResourceCreateOption) error {
			if options := body.(*policyv1.Eviction).DeleteOptions; len(options.DryRun) > 0 {
				return nil
			}
			var app v1alpha1.GuardedStatefulApp
			if err := to.Get(ctx, types.NamespacedName{Namespace: "shop", Name: "app"}, &app); err != nil || len(app.Status.Repairs) == 0 ||
				app.Status.Repairs[len(app.Status.Repairs)-1].State != "Intended" {
				c.T.Errorf("a pod is evicted, and the journal has %+v, %v", app.Status.Repairs, err)
			}
			if err := c.evictionError.Swap(nil); err != nil {
				return *err
			}
			c.evictions.Add(1)
			return to.Delete(ctx, o)
		}})
	c.Reconciler = &guardedstatefulapp.Reconciler{Client: api, Live: before.Live, Clock: c.clock, Prober: c.prober, Self: self,
		Events: events.NewFakeRecorder(100)}
}

// await reconciles until the status is as wanted. The probes and the time since the last answer cause no event.
func (c *silenceTest) await(what string, is func(*v1alpha1.GuardedStatefulAppStatus) bool) {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), time.Minute)
	defer cancel()
	if err := await.Every(ctx, 50*time.Millisecond, what, func() (bool, error) {
		c.Reconcile()
		return is(&c.App.Status), nil
	}); err != nil {
		c.T.Fatalf("%v: %+v, %v", err, c.App.Status, c.Err)
	}
}

func (c *silenceTest) awaitRepair(state string) *v1alpha1.AppRepair {
	c.T.Helper()
	c.await("a repair that is "+state, func(s *v1alpha1.GuardedStatefulAppStatus) bool {
		return len(s.Repairs) > 0 && s.Repairs[len(s.Repairs)-1].State == state
	})
	return &c.App.Status.Repairs[len(c.App.Status.Repairs)-1]
}

func healthy(s *v1alpha1.GuardedStatefulAppStatus) bool { return s.Healthy == "1/1" }

// startSuccessor creates the pod that the StatefulSet would create.
func (c *silenceTest) startSuccessor() {
	c.T.Helper()
	s := apptest.NewCluster()
	runPod(s, 0)
	s.Pod.UID = "successor"
	apptest.Must(c.T, c.Create(c.T.Context(), s.Pod))
}

// TestHungAppRestartedOnce lets the leader die between the journal and the eviction.
func TestHungAppRestartedOnce(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Restart", func(*apptest.Cluster) {})
	c.await("the app to be healthy", healthy)
	down := errors.New("the API server does not answer")
	c.evictionError.Store(&down)
	c.hung.Store(true)
	began := *c.awaitRepair("Intended")
	if began.Pod != "db-0" || began.Host != "node-1" || began.By != "manager" || c.evictions.Load() != 0 {
		t.Errorf("%+v after %d evictions", began, c.evictions.Load())
	}
	c.startLeader("manager/2")
	c.awaitRepair("Evicted")
	c.hung.Store(false)
	c.startSuccessor()
	c.awaitRepair("Verified")
	c.hung.Store(true)
	c.await("the limit to be named", func(s *v1alpha1.GuardedStatefulAppStatus) bool {
		return strings.Contains(apptest.MessageOf(s, v1alpha1.ConditionApplicationHealthy), "spec.onApplicationFailure.limit is 1")
	})
	if n := c.evictions.Load(); n != 1 || len(c.App.Status.Repairs) != 1 {
		t.Errorf("%d evictions, journal %+v", n, c.App.Status.Repairs)
	}
}

func TestPodOnHostPathIsNotRestarted(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Restart", func(s *apptest.Cluster) {
		s.SetVolumeSource(corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/data"}})
	})
	c.await("the app to be healthy", healthy)
	c.hung.Store(true)
	c.await("a repair or the reason against it", func(s *v1alpha1.GuardedStatefulAppStatus) bool {
		return len(s.Repairs) > 0 || strings.Contains(apptest.MessageOf(s, v1alpha1.ConditionApplicationHealthy), "without the files of claim data")
	})
	if len(c.App.Status.Repairs) > 0 {
		t.Errorf("the pod is replaced: %+v", c.App.Status.Repairs)
	}
}

// restartedBefore journals a restart half an hour ago, so that the next repair is a move. Another host is ready for it.
func restartedBefore(s *apptest.Cluster) {
	ago := metav1.NewTime(time.Now().Add(-30 * time.Minute))
	s.App.Status.Repairs = []v1alpha1.AppRepair{{Number: 1, Action: "Restart", State: "Verified", Pod: "db-0", PodUID: "older",
		Host: "node-1", By: "manager", BeganAt: ago, EndedAt: &ago}}
	for _, h := range s.Hosts {
		h.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	}
}

func TestMoveWaitsForBackup(t *testing.T) {
	t.Parallel()
	backup := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "backup", UID: "backup"}, Spec: apptest.PodSpec()}
	backup.Spec.NodeName = "node-1"
	c := newSilenceTest(t, "Migrate", func(s *apptest.Cluster) {
		restartedBefore(s)
		s.MorePods = append(s.MorePods, backup)
	})
	c.await("the app to be healthy", healthy)
	c.hung.Store(true)
	c.await("the backup to be named, or a move", func(s *v1alpha1.GuardedStatefulAppStatus) bool {
		return len(s.Repairs) > 1 || strings.Contains(apptest.MessageOf(s, v1alpha1.ConditionApplicationHealthy),
			"pod shop/backup uses its volume on node-1")
	})
	if len(c.App.Status.Repairs) > 1 {
		t.Fatalf("journal %+v", c.App.Status.Repairs)
	}
	apptest.Must(t, c.Delete(t.Context(), backup))
	if j := c.awaitRepair("Intended"); j.Action != "Migrate" {
		t.Errorf("%+v", j)
	}
}

// TestHungAppMoves: the pod was restarted half an hour ago, and hangs again.
func TestHungAppMoves(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Migrate", restartedBefore)
	c.await("the app to be healthy", healthy)
	c.hung.Store(true)
	if j := c.awaitRepair("Intended"); j.Action != "Migrate" || j.Host != "node-1" {
		t.Errorf("%+v", j)
	}
	var ns corev1.Namespace
	apptest.Must(t, c.Get(t.Context(), types.NamespacedName{Name: "shop"}, &ns))
	if claims := ns.Annotations[v1alpha1.AnnotationClaims]; !strings.Contains(claims+",", "app=data,") {
		t.Errorf("claims %q: the next pod would not wait at the gate", claims)
	}
	if c.evictions.Load() != 0 {
		t.Error("the pod was evicted before API servers could know of the gate")
	}
	c.awaitRepair("Evicted")
}

// TestHungAppRestartedAfterOldFailure: a restart that did not help counts only within the window.
func TestHungAppRestartedAfterOldFailure(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Restart", func(s *apptest.Cluster) {
		ago := metav1.NewTime(time.Now().Add(-2 * time.Hour))
		s.App.Status.Repairs = []v1alpha1.AppRepair{{Number: 7, Action: "Restart", State: "Failed", Pod: "db-0", PodUID: "older", Host: "node-1",
			By: "manager", BeganAt: ago, EndedAt: &ago}}
	})
	c.await("the app to be healthy", healthy)
	c.hung.Store(true)
	if r := c.awaitRepair("Evicted"); r.Number != 8 || len(c.App.Status.Repairs) != 1 {
		t.Errorf("journal %+v", c.App.Status.Repairs)
	}
}

// TestHungAppWithReadyPod: the kubelet's readiness probe passes, so the fault may be Holdfast's.
func TestHungAppWithReadyPod(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Restart", func(s *apptest.Cluster) {
		s.Pod.Spec.Containers[0].ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{Exec: &corev1.ExecAction{}}}
		s.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	})
	c.await("the app to be healthy", healthy)
	c.hung.Store(true)
	c.await("the doubt to be named", func(s *v1alpha1.GuardedStatefulAppStatus) bool {
		return strings.Contains(apptest.MessageOf(s, v1alpha1.ConditionApplicationHealthy), "health.readiness")
	})
	if len(c.App.Status.Repairs) != 0 {
		t.Errorf("journal %+v", c.App.Status.Repairs)
	}
	c.App.Spec.Health.Readiness = v1alpha1.ReadinessIgnore
	apptest.Must(t, c.Update(t.Context(), &c.App))
	c.awaitRepair("Evicted")
}

// TestHungAppLeftAlone: an app that asks for nothing, or is only observed, keeps its pod.
func TestHungAppLeftAlone(t *testing.T) {
	t.Parallel()
	for action, mode := range map[string]v1alpha1.Mode{"None": v1alpha1.ModeEnforce, "Restart": v1alpha1.ModeObserve} {
		t.Run(string(mode), func(t *testing.T) {
			t.Parallel()
			c := newSilenceTest(t, action, func(s *apptest.Cluster) { s.App.Spec.Mode = mode })
			c.await("the app to be healthy", healthy)
			c.hung.Store(true)
			c.await("the failure to be reported", func(s *v1alpha1.GuardedStatefulAppStatus) bool { return s.Verdict == "AppDown" })
			c.await("the app to be silent for longer than afterSeconds", func(*v1alpha1.GuardedStatefulAppStatus) bool {
				h, _ := c.prober.Health("db-0")
				return h.Silence.PassedBefore && c.clock.Instant().Sub(h.Silence.Since) > 2*time.Second
			})
			if n := c.evictions.Load(); n != 0 || len(c.App.Status.Repairs) != 0 {
				t.Errorf("%d evictions, journal %+v", n, c.App.Status.Repairs)
			}
		})
	}
}

func TestAdviceInsteadOfRestart(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Restart", func(*apptest.Cluster) {})
	c.await("the app to be healthy", healthy)
	for answer, advice := range map[string]string{
		"-ERR max number of clients reached": "db-0 has no free connection",
		"-MISCONF No space left on device":   "db-0 cannot write to its disk",
		"-LOADING the dataset":               "db-0 is recovering",
	} {
		c.answer.Store(&answer)
		c.await(advice, func(s *v1alpha1.GuardedStatefulAppStatus) bool {
			return strings.Contains(apptest.MessageOf(s, v1alpha1.ConditionApplicationHealthy), advice)
		})
	}
	if len(c.App.Status.Repairs) != 0 {
		t.Errorf("journal %+v", c.App.Status.Repairs)
	}
}

// TestTerminatingNeighbourAsEvidence: another pod on the host was deleted two hours ago, with a grace period of one. That speaks
// against the host only if the kubelet has had that hour.
func TestTerminatingNeighbourAsEvidence(t *testing.T) {
	t.Parallel()
	for want, readyFor := range map[string]time.Duration{"Migrate": 3 * time.Hour, "Restart": 10 * time.Minute} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			c := newSilenceTest(t, "Migrate", func(s *apptest.Cluster) {
				neighbour := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "neighbour"}, Spec: corev1.PodSpec{NodeName: "node-1"}}
				apptest.Terminating(neighbour, time.Now().Add(-2*time.Hour), time.Hour)
				s.MorePods = append(s.MorePods, neighbour)
				s.ReadySince(time.Now().Add(-readyFor))
			})
			c.await("the app to be healthy", healthy)
			c.hung.Store(true)
			c.await("a repair", func(s *v1alpha1.GuardedStatefulAppStatus) bool { return len(s.Repairs) > 0 })
			if got := c.App.Status.Repairs[0]; got.Action != want {
				t.Errorf("%+v, want the action %s", got, want)
			}
		})
	}
}

func TestWaitingCopyHindersNoRepair(t *testing.T) {
	t.Parallel()
	c := newSilenceTest(t, "Restart", (*apptest.Cluster).AddWaitingCopy)
	c.await("the original to be healthy", func(s *v1alpha1.GuardedStatefulAppStatus) bool { return s.Healthy == "1/2" })
	c.hung.Store(true)
	c.awaitRepair("Evicted")
	c.hung.Store(false)
	c.startSuccessor()
	c.awaitRepair("Verified")
}
