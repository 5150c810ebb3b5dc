// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build servers

package alerts

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/metrics"
)

// TestNoDefenceDecaysInSilence scrapes a leader for an hour, with the real collector and a real controller. A defence breaks after
// five minutes, as the statuses show it.
func TestNoDefenceDecaysInSilence(t *testing.T) {
	for name, c := range map[string]struct {
		decay  func(*installation)
		alerts []string
	}{
		"none":                   {func(*installation) {}, nil},
		"some agents are silent": {agentsAre(v1alpha1.ReasonWitnessesSilent), []string{"HoldfastWitnessAgentsFail"}},
		"all agents are silent, behind a closed port 10250": {agentsAre(v1alpha1.ReasonAllWitnessesSilent),
			[]string{"HoldfastWitnessAgentsFail", "HoldfastHostNotObservable"}},
		"the second device refuses its password": {func(i *installation) { i.profile.Status.OtherMethods[0].Ready = "False" },
			[]string{"HoldfastFenceMethodBroken"}},
		"the watchdog beside a BMC is lost": {func(i *installation) { i.app.Status.IfHostGoesDark.Outcome = "StaysHeld" },
			[]string{"HoldfastFallbackLost"}},
		"a controller keeps failing": {func(i *installation) { i.work <- func(context.Context) error { return errors.ErrUnsupported } },
			[]string{"HoldfastControllerFails"}},
		"a controller hangs": {func(i *installation) { i.work <- func(ctx context.Context) error { <-ctx.Done(); return nil } },
			[]string{"HoldfastControllerFails"}},
	} {
		t.Run(name, func(t *testing.T) {
			var test strings.Builder
			test.WriteString("rule_files: [rules.yaml]\ntests:\n- interval: 1m\n  input_series:\n")
			synctest.Test(t, func(t *testing.T) {
				for series, values := range scrapeAnHour(t, c.decay) {
					fmt.Fprintf(&test, "  - {series: %q, values: %q}\n", series, strings.Join(values, " "))
				}
			})
			test.WriteString("  promql_expr_test:\n  - eval_time: 59m\n" +
				"    expr: count by (alertname) (ALERTS{alertstate='firing',severity='warning'})\n    exp_samples:\n")
			for _, alert := range c.alerts {
				fmt.Fprintf(&test, "    - {labels: '{alertname=%q}', value: 1}\n", alert)
			}
			testRules(t, map[string]string{"decay": test.String()})
		})
	}
}

// installation has one node, whose kubelet only the agents reach.
type installation struct {
	config  v1alpha1.GuardConfig
	profile v1alpha1.FencingProfile
	app     v1alpha1.GuardedStatefulApp
	// work replaces what the controller does.
	work chan func(context.Context) error
}

func agentsAre(reason string) func(*installation) {
	return func(i *installation) {
		i.config.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionWitnessesReady, Status: metav1.ConditionFalse, Reason: reason}}
	}
}

func newInstallation() *installation {
	i := &installation{work: make(chan func(context.Context) error, 1)}
	i.config.Name, i.profile.Name, i.app.Name = v1alpha1.GuardConfigName, "rack", "db"
	i.config.Spec.Witness.Enabled = true
	i.profile.Status.Readiness = []v1alpha1.HostReadiness{{NodeName: "a", Method: "bmc", Ready: "True"}}
	i.profile.Status.OtherMethods = []v1alpha1.HostReadiness{{NodeName: "a", Method: "pdu", Ready: "True"}}
	i.app.Spec.Mode = v1alpha1.ModeEnforce
	i.app.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionProtected, Status: metav1.ConditionTrue}}
	i.app.Status.IfHostGoesDark = &v1alpha1.Forecast{Outcome: "Moves"}
	return i
}

// startController uses one name in all cases, because its metrics are global.
func (i *installation) startController(t *testing.T) {
	work := func(context.Context) error { return nil }
	c, err := controller.NewUnmanaged("some", controller.Options{SkipNameValidation: new(true),
		Reconciler: reconcile.Func(func(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
			select {
			case work = <-i.work:
			default:
			}
			return reconcile.Result{RequeueAfter: 30 * time.Second}, work(ctx)
		})})
	must(t, err)
	must(t, c.Watch(source.Func(func(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		queue.Add(reconcile.Request{})
		return nil
	})))
	go func() { _ = c.Start(t.Context()) }() // it ends with the test
}

// scrapeAnHour returns the value of each series in each minute.
func scrapeAnHour(t *testing.T, decay func(*installation)) map[string][]string {
	i, scheme, ctx := newInstallation(), runtime.NewScheme(), t.Context()
	must(t, v1alpha1.AddToScheme(scheme))
	api := fake.NewClientBuilder().WithScheme(scheme).WithObjects(&i.config, &i.profile, &i.app).Build()
	collector := metrics.New(api, clock.RealClock{}, func(hosts []string) ([]string, int) { return hosts, len(hosts) })
	go func() { _ = collector.Start(ctx) }() // it never fails
	own := prometheus.NewRegistry()
	own.MustRegister(collector)
	i.startController(t)

	all, scrapes := map[string][]string{}, time.Tick(time.Minute)
	for minute := range 60 {
		if <-scrapes; minute == 5 {
			decay(i)
			must(t, errors.Join(api.Update(ctx, &i.config), api.Update(ctx, &i.profile), api.Update(ctx, &i.app)))
		}
		families, err := prometheus.Gatherers{own, ctrlmetrics.Registry}.Gather()
		must(t, err)
		for _, family := range families {
			for _, m := range family.GetMetric() {
				var labels []string
				for _, l := range m.GetLabel() {
					labels = append(labels, fmt.Sprintf("%s=%q", l.GetName(), l.GetValue()))
				}
				series := family.GetName() + "{" + strings.Join(labels, ",") + "}"
				for len(all[series]) < minute {
					all[series] = append(all[series], "_")
				}
				all[series] = append(all[series], fmt.Sprintf("%f", m.GetGauge().GetValue()+m.GetCounter().GetValue()))
			}
		}
	}
	return all
}
