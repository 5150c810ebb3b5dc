// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

const (
	// maxPause is the longest time between two writes of a ledger that never stops, on a quiet machine. It writes every
	// 10 ms.
	maxPause = 3 * time.Second
	// maxEndpointGap is the promised limit when only the kubelet fails.
	maxEndpointGap = time.Second
	// maxEndpointGapManyApps is the limit for four apps at once on an overloaded machine. It is more than the promised
	// one: up to 1.8 s were measured, when Kubernetes removed the endpoints before Holdfast had pinned them.
	maxEndpointGapManyApps = 3 * time.Second
	// interruption is a pause that no load explains. A ledger that stops, or an endpoint that Holdfast does not put
	// back, is missing until the fault ends, which takes at least twice as long.
	interruption = 10 * time.Second
	// afterKubernetesTimeouts is longer than the sum of Kubernetes' reactions to a silent kubelet: NotReady after 50 s,
	// eviction 300 s later, forced detach 360 s after that.
	afterKubernetesTimeouts = 13 * time.Minute

	// taintManager is the identity of the taint eviction controller.
	taintManager = "system:serviceaccount:kube-system:node-controller"
)

// allowedPause returns the promised pause in a timed run, which measures on a quiet machine. Any other run shares the
// machine, and checks only that nothing is interrupted.
func allowedPause(promised time.Duration) time.Duration {
	if *timed {
		return promised
	}
	return interruption
}

// secondApp is another ledger, whose volume is served to every host. allKindsOfApps adds the other combinations of
// workload kind and volume class.
var (
	secondApp      = []cluster.AppSpec{{Name: "orders", Kind: "StatefulSet", Class: "permissive", Interval: "50ms"}}
	allKindsOfApps = append(slices.Clone(secondApp),
		cluster.AppSpec{Name: "stock", Kind: "Deployment", Class: "enforcing", Interval: "50ms"},
		cluster.AppSpec{Name: "carts", Kind: "Deployment", Class: "permissive", Interval: "50ms"},
	)
)

// unguardedApps have no GuardedStatefulApp.
var unguardedApps = []cluster.AppSpec{
	{Name: "wiki", Kind: "StatefulSet", Class: "enforcing", Interval: "50ms", Unguarded: true},
	{Name: "blog", Kind: "Deployment", Class: "permissive", Interval: "50ms", Unguarded: true},
}

// TestCase1KubeletOnly: the kubelet dies and the ledgers keep running. They are not moved or restarted, by any
// controller, with or without Holdfast running.
func TestCase1KubeletOnly(t *testing.T) {
	runCase(t, 1,
		variant{"Holdfast alive", true, kubeletOnly},
		variant{"Holdfast killed after arming", false, killedAfterHold},
		variant{"Holdfast killed before arming", true, killedBeforeHold},
	)
}

// kubeletOnly is also case 7: some apps beside the ledgers are not guarded.
func kubeletOnly(t *testing.T) {
	s := startScenario(t, freeHost, append(slices.Clone(allKindsOfApps), unguardedApps...)...)
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	hi := s.awaitIncident("KubeletDown", verdictIs("KubeletDown"))
	s.markTime("detected")
	for _, p := range s.guardedApps() {
		s.checkHeldWithEvidence(p, hi)
	}
	s.checkBypassesRefused(bypassesWhileHeld(s, hi))
	s.checkWaitingPods()
	s.awaitTaintManagerAttempts()
	s.awaitUnguardedEvicted()
	s.checkStaysHeld()
	for _, p := range s.guardedApps() {
		if !s.CanProbeApps() {
			break
		}
		// On a busy machine the node controller may come before the pin, and Holdfast then puts the pod back.
		kept, restored := refusedUnready(p.pod.Name), holdfastStatusPatch(p.pod.Name, "HoldfastKeepsServing")
		either := kept
		either.Match = func(r events.Request) bool { return kept.Match(r) || restored.Match(r) }
		s.firstRequest("Holdfast to keep "+p.Name+" in its Service", either)
	}
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	s.checkSameContainers()
	until := mono.Nanoseconds()
	s.checkWroteThroughout(until)
	s.checkEndpointGapsWithin(until, maxEndpointGapManyApps)
	s.awaitUnguardedGone()
	s.checkGracefulDelete()
	s.checkLedgers()
}

// killedAfterHold: with every process of Holdfast dead, the pods stay held and all refusals stay in force.
func killedAfterHold(t *testing.T) {
	s := startScenario(t, freeHost, allKindsOfApps...)
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	hi := s.awaitIncident("KubeletDown", verdictIs("KubeletDown"))
	s.markTime("detected")
	for _, p := range s.guardedApps() {
		s.awaitHold(p, hi)
	}
	s.Must(s.KillHoldfast(s.waitContext()))
	s.checkBypassesRefused(bypassesWhileHeld(s, hi))
	s.awaitTaintManagerAttempts()
	s.checkStaysHeld()
	s.Must(s.Scale(s.waitContext(), cluster.Replicas))
	s.checkKubeletReturn()
}

// checkKubeletReturn starts the kubelet, and checks that the held apps ran on without a restart or a pause.
func (s *scenario) checkKubeletReturn() {
	s.Helper()
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	s.markTime("recovered")
	s.checkSameContainers()
	s.checkWroteThroughout(mono.Nanoseconds())
	s.checkLedgers()
}

// killedBeforeHold: no pod is held yet, and the permanent admission rules suffice.
func killedBeforeHold(t *testing.T) {
	s := startScenario(t, freeHost, allKindsOfApps...)
	s.Must(s.KillHoldfast(s.waitContext()))
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	_, err := s.AwaitNode(s.waitContext(), s.host.Name(), "NotReady", func(n *corev1.Node) bool { return !cluster.NodeReady(n) })
	s.Must(err)
	s.markTime("detected")
	s.checkBypassesRefused(bypassesWithoutHold(s))
	s.awaitTaintManagerAttempts()
	s.checkStaysHeld()
	s.Must(s.host.StartKubelet(s.ctx))
	for _, p := range s.guardedApps() {
		_, err := p.AwaitPod(s.waitContext(), "the pod to be Ready", cluster.PodReady)
		s.Must(err)
	}
	s.markTime("recovered")
	s.Must(s.Scale(s.waitContext(), cluster.Replicas))
	s.checkSameContainers()
	s.checkWroteThroughout(mono.Nanoseconds())
	s.checkLedgers()
}

// checkHeldWithEvidence checks that the app's status has the incident, the reason and dated evidence.
func (s *scenario) checkHeldWithEvidence(p testApp, hi *v1alpha1.HostIncident) {
	s.Helper()
	g, err := p.AwaitGuard(s.waitContext(), p.Name+" Held", func(g *v1alpha1.GuardedStatefulApp) bool {
		return cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionHeld) && g.Status.Verdict == "KubeletDown"
	})
	s.Must(err)
	if g.Status.Incident != hi.Name || g.Status.Host != s.host.Name() {
		s.Errorf("%s names incident %q on %q, want %s on %s", p.Name, g.Status.Incident, g.Status.Host, hi.Name, s.host.Name())
	}
	sources := map[string]bool{}
	for _, e := range g.Status.Evidence {
		sources[e.Source] = true
		if age := time.Since(e.ObservedAt.Time); age < -time.Second || age > waitTimeout() || e.Reading == "" {
			s.Errorf("evidence %+v of %s has a date outside of this scenario, or no text", e, p.Name)
		}
	}
	if len(sources) < 2 {
		s.Errorf("the hold of %s rests on %v, want at least two sources: %+v", p.Name, slices.Collect(maps.Keys(sources)), g.Status.Evidence)
	}
	s.awaitHold(p, hi)
}

// awaitHold waits until the pod has the label and the finalizer of the hold.
func (s *scenario) awaitHold(p testApp, hi *v1alpha1.HostIncident) {
	s.Helper()
	_, err := p.AwaitPod(s.waitContext(), "the hold on "+p.pod.Name, func(now *corev1.Pod) bool {
		return now.UID == p.pod.UID && now.Labels[v1alpha1.LabelHold] == hi.Name && slices.Contains(now.Finalizers, v1alpha1.FinalizerHold)
	})
	s.Must(err)
}

// awaitTaintManagerAttempts waits until the taint manager has deleted the unguarded pods, and was refused the guarded
// ones.
func (s *scenario) awaitTaintManagerAttempts() {
	s.Helper()
	for _, p := range s.apps {
		q := events.ToPod(cluster.Namespace, p.pod.Name)
		q.Verbs, q.User = []string{"delete"}, taintManager
		var answers []events.Request
		interval := byTimings(250*time.Millisecond, 5*time.Second) // each look reads the whole audit log
		s.Must(await.Every(s.waitContext(), interval, "the taint manager to delete "+p.pod.Name, func() (bool, error) {
			var err error
			answers, err = s.Requests(s.faultAt, q)
			return len(answers) > 0, err
		}))
		if p.Unguarded && answers[0].Code != 200 {
			s.Errorf("%s has no guard, want it deleted: %s", p.Name, answers[0])
		}
		for _, r := range answers {
			if p.Unguarded {
				break
			}
			if r.Code/100 != 4 {
				s.Errorf("the taint manager was not refused: %s", r)
			}
			s.checkContains("refusal of the taint manager", r.Message, "ValidatingAdmissionPolicy", "holdfast-")
		}
	}
	s.checkPodsUnchanged("the taint manager's attempt")
}

// checkStaysHeld checks that nothing is released. With the timings of Kubernetes it waits until Kubernetes alone would
// have ended the pods. With fast timings it ends after the taint manager's attempt.
func (s *scenario) checkStaysHeld() {
	s.Helper()
	if timings() == lab.DefaultTimings {
		ctx := s.withTimeout(afterKubernetesTimeouts - time.Duration(mono.Nanoseconds()-s.faultAt))
		var pods []*corev1.Pod
		for _, p := range s.guardedApps() {
			pods = append(pods, p.pod)
		}
		if gone, err := s.AwaitAnyGone(ctx, pods...); !errors.Is(err, context.DeadlineExceeded) {
			s.Fatalf("%s was released: %v", gone, err)
		}
	}
	s.checkPodsUnchanged("all reactions of Kubernetes")
	s.markTime("held")
}

// checkSameContainers checks that the kubelet's return restarted no container, that the holds are removed, and that the apps are Ready.
func (s *scenario) checkSameContainers() {
	s.Helper()
	s.checkSameContainersAreFree()
	s.awaitAppsReady()
}

// checkSameContainersAreFree does not wait for Ready, which an app is not while a false reading counts against its node's device.
func (s *scenario) checkSameContainersAreFree() {
	s.Helper()
	s.checkPodsUnchanged("the kubelet's return")
	for _, p := range s.guardedApps() {
		now, err := p.AwaitPod(s.waitContext(), p.pod.Name+" to be free and Ready", func(p *corev1.Pod) bool {
			_, held := p.Labels[v1alpha1.LabelHold]
			return cluster.PodReady(p) && !held && !slices.Contains(p.Finalizers, v1alpha1.FinalizerHold)
		})
		s.Must(err)
		before, after := p.pod.Status.ContainerStatuses[0], now.Status.ContainerStatuses[0]
		if before.ContainerID != after.ContainerID || after.RestartCount != before.RestartCount {
			s.Errorf("the container of %s was %s (%d restarts) and is %s (%d restarts)",
				p.Name, before.ContainerID, before.RestartCount, after.ContainerID, after.RestartCount)
		}
		_, err = p.AwaitGuard(s.waitContext(), p.Name+" not to be Held", func(g *v1alpha1.GuardedStatefulApp) bool {
			return !cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionHeld)
		})
		s.Must(err)
	}
	s.checkNotListedAsHeld()
}

// checkNotListedAsHeld waits until the namespace's list of held pods has none of this scenario.
func (s *scenario) checkNotListedAsHeld() {
	s.Helper()
	for _, p := range s.apps {
		s.Must(await.Until(s.waitContext(), p.pod.Name+" to leave the list of held pods", func() (bool, error) {
			var ns corev1.Namespace
			err := s.Client.Get(s.ctx, types.NamespacedName{Name: cluster.Namespace}, &ns)
			return !strings.Contains(ns.Annotations[v1alpha1.AnnotationHeld], p.pod.Name), err
		}))
	}
}

// checkWroteThroughout checks that every guarded volume had one writer without a pause, from before the fault until
// now.
func (s *scenario) checkWroteThroughout(until int64) {
	s.Helper()
	for _, p := range s.guardedApps() {
		writers, err := p.Writers(s.ctx, s.faultAt, until)
		s.Must(err)
		if len(writers) != 1 || writers[0].Host != s.host.Name() || writers[0].Boot != s.boot {
			s.Fatalf("writers of %s: %+v, want %s in boot %s alone", p.Name, writers, s.host.Name(), s.boot)
		}
		w := writers[0]
		pause := max(w.MaxGap, time.Duration(w.First-s.faultAt), time.Duration(until-w.Last))
		s.Logf("%s wrote %d times in %v, its longest pause was %v", p.Name, w.Count, time.Duration(until-s.faultAt), pause)
		if most := allowedPause(maxPause); pause > most {
			s.Errorf("%s paused for %v, want at most %v", p.Name, pause, most)
		}
	}
}

// checkEndpointGaps checks that no Service of a guarded app was without endpoints for longer than promised. Nothing is
// promised for apps that Holdfast cannot probe.
func (s *scenario) checkEndpointGaps(until int64) {
	s.Helper()
	s.checkEndpointGapsWithin(until, maxEndpointGap)
}

func (s *scenario) checkEndpointGapsWithin(until int64, most time.Duration) {
	s.Helper()
	most = allowedPause(most)
	s.times["gap"] = 0
	for _, p := range s.guardedApps() {
		gap := p.Endpoints.NotReadyFor(s.faultAt, until)
		s.times["gap"] = max(s.times["gap"], gap)
		if gap > most && s.CanProbeApps() {
			s.Errorf("the Service of %s had no endpoint for %v in total, want at most %v: %+v", p.Name, gap, most, p.Endpoints.Changes())
		}
	}
}

// checkGracefulDelete checks that an ordinary delete of a guarded pod works.
func (s *scenario) checkGracefulDelete() {
	s.Helper()
	_, err := s.Kubectl(s.waitContext(), "delete", "pod", "-n", cluster.Namespace, cluster.LedgerPod)
	s.Must(err)
	_, err = s.AwaitPod(s.waitContext(), "a successor", func(p *corev1.Pod) bool { return p.UID != s.pod.UID && cluster.PodReady(p) })
	s.Must(err)
	s.Must(s.AwaitServed(s.waitContext()))
}

// awaitUnguardedEvicted waits until Kubernetes has removed the unguarded pods' endpoints and deleted them. They stay
// until their kubelet returns. The Deployment starts another pod on another host at once, and its volume then has two
// writers. Guarded apps are protected from this.
func (s *scenario) awaitUnguardedEvicted() {
	s.Helper()
	for _, p := range s.apps {
		if !p.Unguarded {
			continue
		}
		if gap := p.Endpoints.NotReadyFor(s.faultAt, mono.Nanoseconds()); gap == 0 && p.Kind == "StatefulSet" {
			s.Errorf("the Service of %s, without guard, always had an endpoint", p.Name)
		}
		if p.Kind == "StatefulSet" {
			continue
		}
		_, err := p.AwaitPod(s.waitContext(), "a second pod of "+p.Name, func(now *corev1.Pod) bool {
			return now.UID != p.pod.UID && now.Spec.NodeName != s.host.Name() && cluster.PodReady(now)
		})
		s.Must(err)
		s.awaitSecondWriter(p)
	}
}

// awaitUnguardedGone waits until the unguarded pods are gone after the kubelet's return.
func (s *scenario) awaitUnguardedGone() {
	s.Helper()
	for _, p := range s.apps {
		if p.Unguarded {
			s.Must(s.AwaitGone(s.waitContext(), p.pod))
		}
	}
}
