// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package repair

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// replaceTime is how long a new pod may take to be scheduled and to get its volume, beside the time that the old one has
// to end and the application to start.
const replaceTime = 2 * time.Minute

// silentApp gathers the input of the decision on repairs. It reads from the API server only if a pod may be repaired.
func (r *Repairer) silentApp(ctx context.Context, s *state) (apprepair.App, error) {
	asked := s.App.Spec.OnApplicationFailure
	a := apprepair.App{After: seconds(asked.AfterSeconds), Limit: int(asked.Limit.Count), Window: seconds(asked.Limit.WindowSeconds),
		Paused: s.App.Spec.Mode == v1alpha1.ModePaused, Shadow: s.App.Spec.Mode == v1alpha1.ModeShadow, Desired: s.Guarded.RunnableReplicas(),
		VerifyWithin: replaceTime + seconds(s.App.Spec.Health.StartupSeconds) + grace(&s.Guarded.Workload.Template.Spec)}
	if asked.Action == string(apprepair.Restart) || asked.Action == string(apprepair.Migrate) {
		a.Action = apprepair.Kind(asked.Action)
	}
	if h := s.CurrentIncident(); h != nil {
		a.Incident = h.Name
	}
	for i := range s.Guarded.Pods {
		if p := &s.Guarded.Pods[i]; !placement.Finished(p) && !placement.WaitsAsCopy(p) {
			a.Pods = append(a.Pods, r.silentPod(s, p))
		}
	}
	if s.Guarded.Workload.Kind == workloads.KindPods {
		a.Desired = len(a.Pods) // nobody says how many there should be
	}
	for _, entry := range s.App.Status.Repairs {
		past := apprepair.Repair{Kind: apprepair.Kind(entry.Action), State: apprepair.State(entry.State), Pod: entry.Pod, UID: entry.PodUID,
			Host: entry.Host, BegunAgo: r.Clock.Since(entry.BeganAt.Time)}
		if past.State.Over() && past.BegunAgo > a.Window {
			continue
		}
		a.Journal = append(a.Journal, past)
		if !past.State.Over() && s.Guarded.Workload.Kind == workloads.KindPods {
			a.Desired = int(entry.Pods)
		}
	}
	candidate := a.Candidate()
	if candidate == nil || a.Action == "" {
		return a, nil
	}
	if silence := s.Health[candidate.UID].Silence; silence.Silent {
		a.OtherApps = r.Prober.SilentWith(appstate.Key(&s.App), silence.Since, s.catchUpTime())
	}
	i := slices.IndexFunc(s.Guarded.Pods, func(p corev1.Pod) bool { return string(p.UID) == candidate.UID })
	if a.Action == apprepair.Migrate {
		var err error
		if a.Host, err = r.hostEvidence(ctx, &s.Guarded.Pods[i], candidate.FailsFor, appstate.Key(&s.App)); err != nil {
			return a, err
		}
	}
	if candidate.SilentFor == 0 && a.HostFault(candidate) == "" {
		return a, nil
	}
	return a, r.checkReplacement(ctx, s, &s.Guarded.Pods[i], &a)
}

// catchUpTime is how long a pod may stay silent after others, which were silent with it, answer again. They do not all
// recover at the same moment, and are not probed at the same moment.
func (s *state) catchUpTime() time.Duration {
	var period int32
	for _, f := range s.Facts {
		for _, p := range f.Probes {
			period = max(period, p.PeriodSeconds, p.TimeoutSeconds)
		}
	}
	return seconds(s.App.Spec.OnApplicationFailure.AfterSeconds + period)
}

// silentPod returns what the probes and the kubelet say about a pod.
func (r *Repairer) silentPod(s *state, p *corev1.Pod) apprepair.Pod {
	uid := string(p.UID)
	h := s.Health[uid]
	out := apprepair.Pod{UID: uid, Name: p.Name, Host: p.Spec.NodeName, Serves: h.Serving == evidence.ServingYes,
		Ending: p.DeletionTimestamp != nil, AnsweredBefore: h.Silence.PassedBefore || s.AnsweredStart(p) != nil}
	out.JustRecovered = h.LastSilence.EndedWithin(s.catchUpTime(), r.Clock.Instant())
	if h.Silence.Silent {
		out.SilentFor = max(r.Clock.Instant().Sub(h.Silence.Since), time.Nanosecond) // zero would mean that it answers
	}
	switch state := h.Answer.State; {
	case crashLoops(p):
		out.FailsFor, out.Broken = h.FailsFor, true
	case h.Started && state != wire.ServerRecovering && state != wire.ServerStopping:
		out.FailsFor, out.Broken = h.FailsFor, state == wire.ServerAnswers
	}
	out.NotStarted = p.Spec.NodeName != "" && p.Status.Phase == corev1.PodPending && p.Status.PodIP == ""
	switch {
	case p.DeletionTimestamp != nil:
		out.Blocked = "it is being deleted already"
	case metav1.GetControllerOf(p) == nil:
		out.Blocked = "it has no controller that would start a new one"
	case !h.Silence.Silent:
	case restarting(p):
		out.Blocked = "the kubelet restarts it already"
	case s.App.Spec.Health.Readiness != v1alpha1.ReadinessIgnore && podfacts.ConditionTrue(p, corev1.PodReady) &&
		(h.Answer.Code == wire.CodeNoConnection || asksApplication(p)):
		out.Blocked = "its kubelet says that it is ready, so perhaps only Holdfast hears nothing (health.readiness: Ignore disregards that)"
	}
	return out
}

// crashLoops reports whether the kubelet has given up restarting a container at once.
func crashLoops(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		failedAgain := c.State.Terminated != nil && c.LastTerminationState.Terminated != nil
		return failedAgain || c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	})
}

func restarting(p *corev1.Pod) bool {
	for _, c := range p.Status.ContainerStatuses {
		if c.State.Waiting != nil {
			return true
		}
	}
	return false
}

// asksApplication reports whether a readiness probe gets its answer from the application. A kernel accepts connections
// for an application that hangs.
func asksApplication(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		return c.ReadinessProbe != nil && c.ReadinessProbe.TCPSocket == nil
	})
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }

func grace(pod *corev1.PodSpec) time.Duration {
	if pod.TerminationGracePeriodSeconds == nil {
		return corev1.DefaultTerminationGracePeriodSeconds * time.Second
	}
	return time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second
}
