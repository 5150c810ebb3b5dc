// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// This file has the status as a list of exceptions, whose length does not grow with the number of apps.

// headline is the cluster, or a namespace, in one line.
func (st Status) headline(s *cluster.State) string {
	n := st.Workloads
	where := ""
	if s.Namespace != "" {
		where = " in " + s.Namespace
	}
	unguarded := fmt.Sprint(n.Unguarded, " unguarded")
	if !s.KnowsUnguarded {
		unguarded = "and perhaps unguarded ones"
	}
	return fmt.Sprintf("%s%s: %d guarded, %d observed, %s. %d would fail over. %d down.",
		Plural(int(n.Guarded+n.Observed+n.Unguarded), "stateful workload"), where, n.Guarded, n.Observed, unguarded, n.WouldFailOver, n.Down)
}

// printDeviations writes what is not as it should be, beside the apps that are down and the incidents.
func (st Status) printDeviations(p *Page, s *cluster.State) {
	printGroups(p, "Not healthy", ofApps(s, whyUnhealthy))
	printGroups(p, "Would not fail over", ofApps(s, func(app *v1alpha1.GuardedStatefulApp) []Problem { return whyStays(s, app) }))
	printGroups(p, problemsTitle, st.Problems)
	printGroups(p, "Findings, which kubectl guard explain APP describes", ofApps(s, adviceFor))
	var last []string
	if len(st.Observed) > 0 {
		last = append(last, fmt.Sprintf("Mode Observe has recorded %s. %s", Plural(len(st.Observed), "failure"), sumUpObservations(p, st.Observed)))
	}
	if st.Workloads.Unguarded > 0 || len(s.Apps) == 0 {
		last = append(last, "kubectl guard scan lists what could be guarded.")
	}
	if len(last) > 0 {
		p.Line("")
		p.Text("", strings.Join(last, " "))
	}
}

func ofApps(s *cluster.State, problemsOf func(*v1alpha1.GuardedStatefulApp) []Problem) (all []Problem) {
	for i := range s.Apps {
		all = append(all, problemsOf(&s.Apps[i])...)
	}
	return all
}

// downApps returns them with the longest outage first. Those of one incident share a reason, which leaves the details to it.
func downApps(s *cluster.State) (all []Problem) {
	var down []*v1alpha1.GuardedStatefulApp
	for i := range s.Apps {
		if app := &s.Apps[i]; app.Status.DownSince != nil {
			down = append(down, app)
		}
	}
	slices.SortStableFunc(down, func(a, b *v1alpha1.GuardedStatefulApp) int {
		return a.Status.DownSince.Compare(b.Status.DownSince.Time)
	})
	for _, app := range down {
		why := Problem{Object: fmt.Sprintf("%s (%s)", nameOf(app), s.Age(metav1.Time(*app.Status.DownSince))), Reason: "NotReady"}
		if c := healthOf(app); c.Status != metav1.ConditionTrue {
			why.Reason, why.Message = cmp.Or(c.Reason, why.Reason), c.Message
		}
		if app.Status.Incident != "" {
			why.Reason, why.Message = "With "+app.Status.Host, whyNotStarted(app)
		}
		all = append(all, why)
	}
	return all
}

// healthOf returns the condition ApplicationHealthy, or the zero value.
func healthOf(app *v1alpha1.GuardedStatefulApp) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionApplicationHealthy), metav1.Condition{})
}

func whyUnhealthy(app *v1alpha1.GuardedStatefulApp) []Problem {
	c := healthOf(app)
	isWell := c.Status != metav1.ConditionFalse && c.Reason != v1alpha1.ReasonPodWaits
	if isWell || app.Status.DownSince != nil {
		return nil
	}
	return []Problem{{nameOf(app), c.Reason, c.Message}}
}

// whyStays leaves out an app whose incident says what happens to it.
func whyStays(s *cluster.State, app *v1alpha1.GuardedStatefulApp) []Problem {
	f := app.Status.IfHostDies
	if f == nil || f.Outcome == v1alpha1.OutcomeMoves || app.Status.Incident != "" {
		return nil
	}
	return []Problem{{nameOf(app), f.Reason, DescribeForecast(s, app, f)}}
}

// adviceFor returns the findings that are not among the problems, without their messages.
func adviceFor(app *v1alpha1.GuardedStatefulApp) (all []Problem) {
	for _, f := range app.Status.Findings {
		if !f.BlocksPods {
			all = append(all, Problem{Object: nameOf(app), Reason: f.Reason})
		}
	}
	return all
}
