// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sizes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/manager/rush"
)

func TestStatusOfLargeWorkloadCanBeWritten(t *testing.T) {
	for _, c := range []struct{ replicas, claims, members int }{{1, 30, 1}, {50, 30, 50}, {500, 1, 500}, {500, 30, 500}} {
		s := newShop(t, 50)
		w := s.add("db", statefulSet, c.replicas, c.claims)
		s.start()
		s.expectGuarded("db", w.pods...)
		if g := s.stored("db"); admission.JSONSize(g) > etcdLimit/2 || len(g.Status.Members) != c.members {
			t.Errorf("%+v: the app has %d bytes and %d members", c, admission.JSONSize(g), len(g.Status.Members))
		}
	}
}

func TestHeldMembersAreTheLastToBeLeftOut(t *testing.T) {
	s := newShop(t, 3)
	w := s.add(strings.Repeat("d", 240), operator, 1600, 1)
	w.app.Name, s.apps = "db", []string{"db"}
	for _, p := range w.pods {
		p.Spec.NodeName = ""
	}
	last := w.pods[999]
	last.Labels[v1alpha1.LabelHold] = "incident"
	s.start()
	s.expectGuarded("db", w.pods...)
	status := s.stored("db").Status
	if size := admission.JSONSize(status); size > 600*kib || status.Members[len(status.Members)-1].Pod != last.Name || status.Healthy != "0/1600" {
		t.Errorf("the status has %d bytes and %d members, and counts %s", size, len(status.Members), status.Healthy)
	}
}

// TestAppsOfOneNamespace counts the objects that one app reads. Each app looks through the pods of its namespace a few times,
// but not once for each other app.
func TestAppsOfOneNamespace(t *testing.T) {
	const apps, replicas = 100, 3
	bytes := map[shape]int{}
	for _, of := range []shape{statefulSet, operator, operatorsSet, selectedByApps} {
		s := newShop(t, 100)
		for i := range apps {
			s.add(fmt.Sprint("db", i), of, replicas, 1)
		}
		bytes[of] = s.atRest()
		t.Logf("%s: %d MiB allocated, read %v", of, bytes[of]/mib, s.read)
		for kind, n := range s.read {
			if n/apps > 3*apps*replicas {
				t.Errorf("%s: each app reads %d objects of the kind %s", of, n/apps, kind)
			}
		}
		if bytes[of] > 5*bytes[statefulSet] {
			t.Errorf("%s: the apps allocate %d MiB, and those of StatefulSets %d MiB", of, bytes[of]/mib, bytes[statefulSet]/mib)
		}
		s.expectGuarded(fmt.Sprint("db", apps-1))
	}
}

func TestYoungerAppOfTheSamePodsIsRefused(t *testing.T) {
	for _, older := range []shape{statefulSet, operator, operatorsSet, selectedByApps} {
		s := newShop(t, 3)
		s.add("other", older, 1, 1)
		s.add("db", older, 1, 1)
		second := s.add("second", selectedByApps, 0, 0)
		second.app.Spec.PodSelector.MatchLabels = map[string]string{"runs": "db"}
		s.start()
		if c := s.accepted("second"); c.Reason != v1alpha1.ReasonWorkloadTaken || !strings.Contains(c.Message, "GuardedStatefulApp db ") {
			t.Errorf("after the app of %s: %+v", older, c)
		}
	}
}

// numbered returns n different words.
func numbered(n int, format string) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf(format, i))
	}
	return all
}

func selecting(values ...string) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "runs", Operator: metav1.LabelSelectorOpIn, Values: values}}}
}

func TestInvalidSelectorNamesOnlyItsFirstError(t *testing.T) {
	for _, n := range []int{500, 5000, 350_000} {
		s := newShop(t, 3)
		s.add("db", selectedByApps, 1, 1).app.Spec.PodSelector = selecting(append([]string{"db"}, numbered(n, "%d ")...)...)
		bytes := s.atRest()
		if c := s.accepted("db"); c.Reason != v1alpha1.ReasonPreflightFailed || !strings.Contains(c.Message, `"0 "`) || len(c.Message) > 500 || bytes > mib {
			t.Errorf("%d values: a reconcile allocates %d KiB, and says %.600s", n, bytes/kib, c.Message)
		}
	}
}

// TestAppThatWasStoredEarlier has each field as large as etcd allows.
func TestAppThatWasStoredEarlier(t *testing.T) {
	huge := strings.Repeat("x", mib)
	for field, enlarge := range map[string]func(*v1alpha1.GuardedStatefulApp){
		"spec.podSelector": func(g *v1alpha1.GuardedStatefulApp) {
			g.Spec.PodSelector = selecting(append(slices.Repeat([]string{"a"}, 350_000), "db")...)
		},
		"metadata.labels": func(g *v1alpha1.GuardedStatefulApp) { g.Labels = keysOf(100_000) },
		"metadata.annotations": func(g *v1alpha1.GuardedStatefulApp) {
			g.Annotations = map[string]string{"meta.helm.sh/release-name": huge}
		},
		"metadata.finalizers": func(g *v1alpha1.GuardedStatefulApp) { g.Finalizers = numbered(100_000, "a/%d") },
		"metadata.ownerReferences": func(g *v1alpha1.GuardedStatefulApp) {
			g.OwnerReferences = []metav1.OwnerReference{{Name: huge, Controller: new(true)}}
		},
		"metadata.managedFields": func(g *v1alpha1.GuardedStatefulApp) {
			g.ManagedFields = []metav1.ManagedFieldsEntry{{FieldsV1: metav1.NewFieldsV1(`{"f:` + huge + `":{}}`)}}
		},
		"a port in spec.health.probes": func(g *v1alpha1.GuardedStatefulApp) {
			g.Finalizers = []string{v1alpha1.FinalizerApp}
			g.Spec.Health.Probes = []v1alpha1.Probe{{Name: "sql", MySQL: &v1alpha1.DatabaseProbe{Port: intstr.FromString(huge)}}}
		},
	} {
		t.Run(field, func(t *testing.T) {
			s := newShop(t, 3)
			w := s.add("db", selectedByApps, 2, 1)
			enlarge(w.app)
			bytes, cached := s.atRest(), &v1alpha1.GuardedStatefulApp{}
			must(t, s.Get(t.Context(), client.ObjectKeyFromObject(w.app), cached))
			if size, reads := admission.JSONSize(cached), s.api.read["GuardedStatefulApp"]; size > 16*kib || bytes > mib || reads > 0 {
				t.Errorf("the cache keeps %d KiB, and a reconcile allocates %d KiB and reads the app %d times", size/kib, bytes/kib, reads)
			}
			stored := s.stored("db")
			if !slices.ContainsFunc(stored.Status.Findings, func(f v1alpha1.Finding) bool {
				return f.Reason == v1alpha1.ReasonTooLarge && strings.HasPrefix(f.Message, field+" has ")
			}) {
				t.Errorf("the findings are %+v", stored.Status.Findings)
			}
			if admission.JSONSize(stored) < admission.JSONSize(w.app) {
				t.Error("a write has shrunk the app")
			}
			for _, g := range []*v1alpha1.GuardedStatefulApp{cached, stored} {
				app, err := guardedapp.Resolve(t.Context(), s.cluster, *g)
				if must(t, err); !guardedapp.Guards(g) || len(app.Pods) != 2 || len(app.Claims) != 2 || app.Pods[0].Labels[v1alpha1.LabelApp] != "db" {
					t.Errorf("the app has %d pods and the claims %v", len(app.Pods), app.Claims)
				}
			}
		})
	}
}

func keysOf(n int) map[string]string {
	all := map[string]string{}
	for _, key := range numbered(n, "k%d") {
		all[key] = ""
	}
	return all
}

func TestSelectorThatTheCacheLacksFindsNewPods(t *testing.T) {
	s := newShop(t, 3)
	w := s.add("db", selectedByApps, 2, 1)
	w.app.Spec.PodSelector = selecting(append(numbered(100_000, "%d"), "db")...)
	later := w.pods[1]
	later.Labels["runs"] = "something-else"
	s.start()
	if members := s.stored("db").Status.Members; len(members) != 1 {
		t.Fatalf("the members are %+v", members)
	}
	later.Labels["runs"] = "99999"
	must(t, s.put(later))
	s.reconcile()
	s.expectGuarded("db", w.pods...)
}

// TestStatusWaitsForARush has a status show at once that a pod is held, that its incident is blocked, and that it runs elsewhere.
func TestStatusWaitsForARush(t *testing.T) {
	s := newShop(t, 3)
	pod := s.add("db", statefulSet, 1, 1).pods[0]
	s.start()
	s.reconciler.Rush = rush.New(s.reconciler.Clock)
	releasing := plan.Decision{Seen: evidence.Snapshot{Host: evidence.Host{Node: pod.Spec.NodeName}, Journal: evidence.Journal{Step: evidence.StepReleasing, Pods: 60}}}
	for _, step := range []struct {
		name     string
		obstacle plan.ObstacleKind
		change   func()
		shown    bool
	}{
		{"the hold", plan.NoObstacle, func() { pod.Labels[v1alpha1.LabelHold] = "incident" }, true},
		{"a step between", plan.NoObstacle, func() { delete(pod.Labels, v1alpha1.LabelHold) }, false},
		{"the same step in a blocked incident", plan.AwaitingApproval, func() {}, true},
		{"another node", plan.NoObstacle, func() { pod.Spec.NodeName = "elsewhere" }, true},
	} {
		releasing.Plan.Obstacle.Kind = step.obstacle
		s.reconciler.Rush.Note(&releasing)
		must(t, s.api.Get(t.Context(), client.ObjectKeyFromObject(pod), pod))
		step.change()
		must(t, s.put(pod))
		s.reconcile()
		m := s.stored("db").Status.Members[0]
		if shown := m.Held == pod.Labels[v1alpha1.LabelHold] && m.Host == pod.Spec.NodeName; shown != step.shown {
			t.Errorf("%s is shown: %t, want %t", step.name, shown, step.shown)
		}
	}
}
