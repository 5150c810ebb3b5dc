// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// waitTimeout bounds each wait of a scenario. With the timings of Kubernetes, a taint evicts after 350 s. A scenario
// measures times, and only checks those that are promised. A session with a BMC of a hardened site takes seconds.
func waitTimeout() time.Duration {
	if lab.Site(*site) == lab.HardenedSite {
		return byTimings(4*time.Minute, 8*time.Minute)
	}
	return byTimings(90*time.Second, 8*time.Minute)
}

// scenario is one run on the shared cluster. All waits end with ctx.
type scenario struct {
	*testing.T
	*cluster.Stage
	ctx context.Context //nolint:containedctx // like testing.T's own context
	// host runs the ledger. pod is the ledger's pod at the start of the scenario.
	host *lab.Host
	boot string
	pod  *corev1.Pod
	// extraWait is added to every wait of the scenario.
	extraWait time.Duration
	// apps are the apps on that host, the ledger first.
	apps []testApp
	// faultAt is the start of the fault, CLOCK_MONOTONIC in nanoseconds.
	faultAt int64
	times   map[string]time.Duration
}

// testApp is an app of a scenario, with its pod at the start.
type testApp struct {
	*cluster.App
	pod *corev1.Pod
	// interleavings is how often its volume had two writers at once in earlier scenarios.
	interleavings int
}

// timeColumns are the columns of the table of times, each counted from the fault. Gap is how long a guarded Service had
// no endpoint, and held is how long no pod was released.
var timeColumns = []string{"detected", "proven", "released", "recovered", "leader", "endpoint out", "gap", "held"}

type row struct {
	test  string
	times map[string]time.Duration
}

var rows []row

// reportTimes prints the measured times as a Markdown table, and writes it to out/times.md, because go test may hide
// the output of a passed run.
func reportTimes() error {
	if len(rows) == 0 {
		return nil
	}
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 0, 1, ' ', 0)
	fmt.Fprintf(w, "\n| scenario\t| %s\t|\n", strings.Join(timeColumns, "\t| "))
	fmt.Fprintf(w, "|---%s\t|\n", strings.Repeat("\t|---", len(timeColumns)))
	for _, r := range rows {
		fmt.Fprintf(w, "| %s", r.test)
		for _, c := range timeColumns {
			text := ""
			if d, ok := r.times[c]; ok {
				text = fmt.Sprintf("%.2f s", d.Seconds())
			}
			fmt.Fprintf(w, "\t| %s", text)
		}
		fmt.Fprintln(w, "\t|")
	}
	if err := w.Flush(); err != nil {
		return err
	}
	fmt.Print(out.String())
	dir := filepath.Join(shared.Lab.Root(), "out")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "times.md"), out.Bytes(), 0o644)
}

// startScenario starts a scenario on a healthy cluster. The ledger runs on the host that choose returns, with one app
// for each spec beside it. All faults are undone afterwards, also after a failure.
func startScenario(t *testing.T, choose func(scenario) string, specs ...cluster.AppSpec) *scenario {
	t.Helper()
	s := &scenario{T: t, Stage: shared.Stage(t, 12*time.Hour, setUp), ctx: t.Context(), times: map[string]time.Duration{}}
	t.Cleanup(func() {
		rows = append(rows, row{t.Name(), s.times})
		s.DiagnoseFailure()
		s.healAll()
	})
	s.awaitHealthy()
	apps := append([]*cluster.App{s.App}, s.ensureApps(specs)...)
	name := choose(*s)
	var err error
	s.host, err = s.Lab.Host(name)
	s.Must(err)
	placed, err := s.MoveApps(s.waitContext(), name, apps...)
	s.Must(err)
	s.pod = placed[0]
	for i, a := range apps {
		if !a.Unguarded {
			s.Must(a.AwaitReady(s.waitContext()))
		}
		before, err := a.CheckLedger(s.ctx)
		s.Must(err)
		s.apps = append(s.apps, testApp{App: a, pod: placed[i], interleavings: len(before.Interleavings)})
	}
	s.boot, err = s.host.BootID()
	s.Must(err)
	s.faultAt = mono.Nanoseconds() // until a fault is marked, so that no check sees what earlier scenarios did on this lab
	return s
}

// ensureApps removes the apps of earlier scenarios, and then starts the missing ones. Each takes seconds, so they are
// handled at the same time.
func (s *scenario) ensureApps(specs []cluster.AppSpec) []*cluster.App {
	s.Helper()
	var removals, starts errgroup.Group
	running := make([]*cluster.App, len(specs))
	for _, app := range shared.otherApps {
		if i := slices.Index(specs, app.AppSpec); i >= 0 {
			running[i] = app
		} else {
			removals.Go(func() error { return app.Remove(s.waitContext()) })
		}
	}
	s.Must(removals.Wait())
	for i, spec := range specs {
		starts.Go(func() (err error) {
			if running[i] != nil {
				return running[i].AwaitServed(s.waitContext())
			}
			running[i], err = s.StartApp(s.ctx, spec)
			return err
		})
	}
	err := starts.Wait()
	shared.otherApps = slices.DeleteFunc(slices.Clone(running), func(app *cluster.App) bool { return app == nil })
	s.Must(err)
	return running
}

// guardedApps returns the apps that Holdfast guards.
func (s *scenario) guardedApps() []testApp {
	return slices.DeleteFunc(slices.Clone(s.apps), func(p testApp) bool { return p.Unguarded })
}

// freeHost returns a host without a pod of Holdfast. leaderHost returns the leader's host.
func freeHost(s scenario) string {
	s.Helper()
	name, err := s.FreeHost(s.waitContext())
	s.Must(err)
	return name
}

func leaderHost(s scenario) string {
	s.Helper()
	p, err := s.Leader(s.waitContext())
	s.Must(err)
	return p.Spec.NodeName
}

// waitContext returns a context with the deadline for one wait.
func (s *scenario) waitContext() context.Context { return s.withTimeout(waitTimeout() + s.extraWait) }

func (s *scenario) withTimeout(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.ctx, d)
	s.Cleanup(cancel)
	return ctx
}

// markFault records the start of the fault.
func (s *scenario) markFault() {
	s.waitRandomPhase()
	s.faultAt = mono.Nanoseconds()
}

// markTime records the time since the fault in a column.
func (s *scenario) markTime(column string) {
	s.times[column] = time.Duration(mono.Nanoseconds() - s.faultAt)
}

// awaitHealthy waits until every host, app and manager is healthy.
func (s *scenario) awaitHealthy() {
	s.Helper()
	s.awaitHostsReady()
	s.Must(s.ReplaceCrashLooping(s.waitContext()))
	s.Must(s.Scale(s.waitContext(), cluster.Replicas))
	s.Must(s.AwaitReady(s.waitContext()))
	s.Must(s.AwaitServed(s.waitContext()))
}

// awaitAppsReady waits until every guarded app of the scenario is Ready.
func (s *scenario) awaitAppsReady() {
	s.Helper()
	for _, p := range s.guardedApps() {
		s.Must(p.AwaitReady(s.waitContext()))
	}
}

// awaitHostsReady waits until every host is Ready and accepts pods.
func (s *scenario) awaitHostsReady() {
	s.Helper()
	for _, h := range s.Lab.Hosts() {
		_, err := s.AwaitNode(s.waitContext(), h.Name(), h.Name()+" to be Ready and without taints", func(n *corev1.Node) bool {
			return cluster.NodeReady(n) && len(n.Spec.Taints) == 0
		})
		s.Must(err)
	}
}

// healAll undoes every fault that a scenario may have left.
func (s *scenario) healAll() {
	if err := s.Lab.StartAPI(context.Background(), 0); err != nil {
		s.Error(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout())
	defer cancel()
	for _, h := range s.Lab.Hosts() {
		err := errors.Join(h.SetBMCMode(ctx, bmc.Clear), h.Heal(ctx, fault.All, fault.Both), h.EndHang(ctx), h.OpenFirewall())
		if !h.Powered() {
			err = errors.Join(err, h.PowerOn(ctx))
		}
		if err := errors.Join(err, h.StartKubelet(ctx)); err != nil {
			s.Error(err)
		}
		if _, err := s.Kubectl(ctx, "uncordon", h.Name()); err != nil {
			s.Error(err)
		}
	}
}

// awaitIncident waits until the condition is true for an incident of the host's current boot that was opened after the
// fault.
func (s *scenario) awaitIncident(what string, reached func(*v1alpha1.HostIncident) bool) *v1alpha1.HostIncident {
	s.Helper()
	opened := time.Now().Add(-time.Duration(mono.Nanoseconds() - s.faultAt)).Truncate(time.Second)
	h, err := s.AwaitIncident(s.waitContext(), s.host.Name(), what, func(h *v1alpha1.HostIncident) bool {
		return h.Spec.BootID == s.boot && !h.CreationTimestamp.Time.Before(opened) && reached(h)
	})
	s.Must(err)
	return h
}

func stepIs(want v1alpha1.IncidentStep) func(*v1alpha1.HostIncident) bool {
	return func(h *v1alpha1.HostIncident) bool { return h.Status.Step == want }
}

// verdictIs reports whether the incident has this verdict of a living host. If Holdfast cannot reach the host, any
// verdict that holds the pods is accepted.
func verdictIs(want string) func(*v1alpha1.HostIncident) bool {
	return func(h *v1alpha1.HostIncident) bool {
		return h.Status.Verdict == want || !shared.CanProbeHosts() && cluster.ConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked)
	}
}

func conditionIsTrue(kind string) func(*v1alpha1.HostIncident) bool {
	return func(h *v1alpha1.HostIncident) bool { return cluster.ConditionTrue(h.Status.Conditions, kind) }
}

// checkPodsUnchanged checks that the guarded pods are the same as at the start and are not being deleted.
func (s *scenario) checkPodsUnchanged(after string) {
	s.Helper()
	for _, p := range s.guardedApps() {
		var now corev1.Pod
		if err := s.Client.Get(s.ctx, client.ObjectKeyFromObject(p.pod), &now); err != nil {
			s.Fatalf("after %s: %v", after, err)
		}
		if now.UID != p.pod.UID || now.DeletionTimestamp != nil || now.Spec.NodeName != p.pod.Spec.NodeName {
			s.Fatalf("after %s %s is pod %s on %s, deleted %v; want %s on %s, not deleted",
				after, p.pod.Name, now.UID, now.Spec.NodeName, now.DeletionTimestamp, p.pod.UID, p.pod.Spec.NodeName)
		}
	}
}

// checkLedgers runs ledger-check on every guarded app.
func (s *scenario) checkLedgers() {
	s.Helper()
	for _, p := range s.guardedApps() {
		j, err := p.CheckLedger(s.ctx)
		s.Must(err)
		if err := j.Violation(); err != nil {
			s.Errorf("%s: %v", p.Name, err)
		}
	}
}

// awaitSecondWriter waits until the app's volume has two writers at once. This is expected of apps without sufficient
// protection.
func (s *scenario) awaitSecondWriter(p testApp) {
	s.Helper()
	s.poll("the second writer of "+p.Name, func() (bool, error) {
		j, err := p.CheckLedger(s.ctx)
		return len(j.Interleavings) > p.interleavings, err
	})
}

// checkContains checks that the text contains all these words.
func (s *scenario) checkContains(who, said string, words ...string) {
	s.Helper()
	for _, w := range words {
		if !strings.Contains(said, w) {
			s.Errorf("%s: %q is not in: %s", who, w, said)
		}
	}
}

// poll checks a condition four times a second, for sources without a watch such as the audit log.
func (s *scenario) poll(what string, reached func() (bool, error)) {
	s.Helper()
	s.Must(await.Every(s.waitContext(), 250*time.Millisecond, what, reached))
}

// holdfastStatusPatch matches a patch of a pod's status by Holdfast for the given reason.
func holdfastStatusPatch(pod, reason string) events.Query {
	return events.Query{Verbs: []string{"patch"}, Resource: "pods", Subresource: "status", Namespace: cluster.Namespace, Name: pod,
		Match: func(r events.Request) bool {
			return r.Code == 200 && cluster.ByHoldfast(r) && strings.Contains(string(r.Sent), reason)
		}}
}

// refusedUnready matches a write of the node controller to a pod's status that the rule StillServing has refused.
func refusedUnready(pod string) events.Query {
	return events.Query{Verbs: []string{"update", "patch"}, Resource: "pods", Subresource: "status", Namespace: cluster.Namespace, Name: pod,
		Match: func(r events.Request) bool { return r.Code/100 == 4 && strings.Contains(r.Message, "[StillServing]") }}
}

// firstRequest returns the first request since the fault for which the condition is true.
func (s *scenario) firstRequest(what string, q events.Query) events.Request {
	s.Helper()
	var found []events.Request
	s.poll(what+" to be in the audit log", func() (_ bool, err error) { // a request is logged after it has had its effect
		found, err = s.Requests(s.faultAt, q)
		return len(found) > 0, err
	})
	return found[0]
}
