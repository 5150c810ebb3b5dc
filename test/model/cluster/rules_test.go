// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// settle is long enough for a chain of several writes through the slowest caches.
const settle = 20 * time.Second

var (
	observe = v1alpha1.AppTemplate{Mode: v1alpha1.ModeObserve}
	enforce = v1alpha1.AppTemplate{Mode: v1alpha1.ModeEnforce}
	patient = v1alpha1.AppTemplate{Mode: v1alpha1.ModeEnforce, OnHostLoss: v1alpha1.OnHostLoss{ConfirmAfterSeconds: 20}}
)

// withRule plays on a cluster whose StatefulSet db has a pod on n2, and an app of a rule.
func withRule(t *testing.T, stream uint64, template v1alpha1.AppTemplate, play func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newEmptyWorld(t, sequence{rooms: []int{0, 3, 0, 0}, readingTakes: 20 * time.Millisecond}, rand.New(rand.NewPCG(seed.Value(), stream)))
		defer w.StopManager()
		w.addStatefulSet("db", 1)
		w.run(2 * time.Second)
		for range 3 {
			w.addRoom(w.machine("n3"))
		}
		w.setRules(v1alpha1.GuardRule{Template: template})
		w.StartManager()
		w.run(settle)
		w.expectApps("db.auto " + string(template.Mode))
		play(w)
	})
}

func (w *world) setRules(rules ...v1alpha1.GuardRule) {
	config := &v1alpha1.GuardConfig{ObjectMeta: Named("", v1alpha1.GuardConfigName)}
	w.Change(config, func() {
		config.Spec.Guard = rules
		w.setDefaults(config, "guardconfigs")
	})
}

// expectApps takes the name and the mode of each.
func (w *world) expectApps(want ...string) {
	w.T.Helper()
	var got []string
	for _, app := range view(w, &v1alpha1.GuardedStatefulAppList{}).Items {
		got = append(got, app.Name+" "+string(app.Spec.Mode))
	}
	if !slices.Equal(got, want) {
		w.T.Fatalf("the apps are %q, want %q", got, want)
	}
}

func (w *world) app(name string) *v1alpha1.GuardedStatefulApp {
	w.T.Helper()
	app := &v1alpha1.GuardedStatefulApp{ObjectMeta: Named(namespace, name)}
	if !w.Get(app) {
		w.T.Fatalf("there is no app %s", name)
	}
	return app
}

// insistOnGuard checks after each write that the pod db-0 has the label of an app that guards, and that its claim is listed.
func (w *world) insistOnGuard() {
	w.API.mu.Lock()
	defer w.API.mu.Unlock()
	stored := func(kind string, key client.ObjectKey) client.Object {
		for gvk, objects := range w.API.decoded {
			if gvk.Kind == kind {
				return objects[key]
			}
		}
		return nil
	}
	w.API.OnWrite = func(before, after client.Object) {
		w.seeWrite(before, after)
		label := stored("Pod", client.ObjectKey{Namespace: namespace, Name: "db-0"}).GetLabels()[v1alpha1.LabelApp]
		list := stored("Namespace", client.ObjectKey{Name: namespace}).GetAnnotations()[v1alpha1.AnnotationClaims]
		app, _ := stored("GuardedStatefulApp", client.ObjectKey{Namespace: namespace, Name: label}).(*v1alpha1.GuardedStatefulApp)
		enforces := app != nil && app.Spec.Mode == v1alpha1.ModeEnforce && slices.Contains(app.Finalizers, v1alpha1.FinalizerApp)
		volumeIsGuarded := stored("PersistentVolume", client.ObjectKey{Name: "data-db-0"}).GetLabels()[v1alpha1.LabelGuardedVolume] != ""
		if !enforces || !volumeIsGuarded || admission.AppOf(list, []string{"data-db-0"}) == "" {
			w.T.Errorf("after a write of %T, the pod has the label %q, the list is %q, and the volume is guarded: %t", after, label, list, volumeIsGuarded)
		}
	}
}

// TestNoDeathOfTheManagerUnguardsAPod kills it after its first write, then after its second, and so on.
func TestNoDeathOfTheManagerUnguardsAPod(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		apps   []string
	}{
		"a rule changes": {func(w *world) {
			w.addDeployment("web")
			w.setRules(v1alpha1.GuardRule{Template: patient}, v1alpha1.GuardRule{Template: observe})
		}, []string{"db.auto Enforce", "web.auto Enforce"}},
		"a written app takes over": {func(w *world) {
			w.guard("StatefulSet", "db", v1alpha1.ModeEnforce)
			w.setRules(v1alpha1.GuardRule{Template: patient})
		}, []string{"db Enforce"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for writes, outlived := 1, false; !outlived && !t.Failed(); writes++ {
				withRule(t, uint64(writes), enforce, func(w *world) {
					w.insistOnGuard()
					w.Manager.DieAfter(writes)
					c.change(w)
					w.run(settle)
					outlived = w.Manager.Spare()
					w.StopManager()
					w.StartManager()
					w.run(settle)
					w.expectApps(c.apps...)
					if app := view(w, &v1alpha1.GuardedStatefulAppList{}).Items[0]; app.Name == "db.auto" && app.Spec.OnHostLoss.ConfirmAfterSeconds != 20 {
						t.Errorf("after a death at write %d, the app has %+v", writes, app.Spec.OnHostLoss)
					}
				})
			}
		})
	}
}

func TestRules(t *testing.T) {
	for i, c := range []struct {
		name     string
		template v1alpha1.AppTemplate
		play     func(*world)
	}{
		{"a workload that would not roll out is enforced once it does", enforce, playStalledRollout},
		{"no finding lowers a mode", enforce, func(w *world) {
			w.Remove(&v1alpha1.FencingProfile{ObjectMeta: Named("", "rack")})
			w.addDeployment("web")
			w.setRules(v1alpha1.GuardRule{Template: patient})
			w.run(settle)
			w.expectApps("db.auto Enforce", "web.auto Observe")
			w.expectHarm("web.auto", "the pod stays held, because no FencingProfile selects the node")
		}},
		{"a changed rule waits for the end of an incident", enforce, func(w *world) {
			w.befall("n2", kubeletDies)
			w.run(time.Minute)
			w.setRules(v1alpha1.GuardRule{Template: observe})
			w.run(settle)
			w.expectApps("db.auto Enforce")
			w.befall("n2", kubeletReturns)
			w.run(2 * time.Minute)
			w.expectApps("db.auto Observe")
		}},
		{"an app stays as it is without a rule, or behind an invalid one", enforce, func(w *world) {
			invalid := metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: "tier", Operator: "in"}}}
			for _, rules := range [][]v1alpha1.GuardRule{nil, {{NamespaceSelector: invalid, Template: enforce}, {Template: observe}}} {
				w.setRules(rules...)
				w.addDeployment("web")
				w.run(settle)
				w.expectApps("db.auto Enforce")
			}
		}},
		{"the first rule that selects the namespace counts", observe, func(w *world) {
			production := metav1.LabelSelector{MatchLabels: map[string]string{"tier": "production"}}
			w.setRules(v1alpha1.GuardRule{NamespaceSelector: production, Template: enforce}, v1alpha1.GuardRule{Template: observe})
			w.run(settle)
			w.expectApps("db.auto Observe")
			ns := &corev1.Namespace{ObjectMeta: Named("", namespace)}
			w.Change(ns, func() { ns.Labels = production.MatchLabels })
			w.run(settle)
			w.expectApps("db.auto Enforce")
		}},
		{"an edit stays, and the other settings follow the rule", enforce, func(w *world) {
			app := w.app("db.auto")
			w.Change(app, func() { app.Spec.Mode = v1alpha1.ModePaused })
			w.setRules(v1alpha1.GuardRule{Template: patient})
			w.run(settle)
			w.expectApps("db.auto Paused")
			if got := w.app("db.auto").Spec.OnHostLoss; got.ConfirmAfterSeconds != 20 {
				w.T.Errorf("the app has %+v", got)
			}
		}},
		{"an annotation opts out", enforce, func(w *world) {
			set := &appsv1.StatefulSet{ObjectMeta: Named(namespace, "db")}
			for _, step := range []struct {
				value string
				apps  []string
			}{{"true", nil}, {"False", []string{"db.auto Enforce"}}} {
				w.Change(set, func() { set.Annotations = map[string]string{v1alpha1.AnnotationOptOut: step.value} })
				w.run(settle)
				w.expectApps(step.apps...)
			}
		}},
		{"a written app that only observes wins too", enforce, func(w *world) {
			w.guard("StatefulSet", "db", v1alpha1.ModeObserve)
			w.run(settle)
			w.expectApps("db Observe")
		}},
		{"a written app that is refused takes nothing over", enforce, func(w *world) {
			w.insistOnGuard()
			w.createWithDefaults(&v1alpha1.GuardedStatefulApp{ObjectMeta: Named(namespace, "db"), Spec: v1alpha1.GuardedStatefulAppSpec{
				WorkloadRef: w.app("db.auto").Spec.WorkloadRef, ExcludeClaims: []string{"data-*"}}}, "guardedstatefulapps")
			w.run(2 * time.Minute)
			w.expectApps("db Enforce", "db.auto Enforce")
		}},
		{"a written app for some pods leaves the others guarded", enforce, playPartialTakeover},
		{"orphans stay guarded, and the app goes with the last", enforce, playOrphans},
		{"a workload that is installed again keeps its app", enforce, func(w *world) {
			before := w.app("db.auto").UID
			w.Remove(&appsv1.StatefulSet{ObjectMeta: Named(namespace, "db")})
			w.endPod("db-0")
			w.run(settle)
			w.addStatefulSet("db", 1)
			w.run(2 * time.Minute)
			if w.expectApps("db.auto Enforce"); w.app("db.auto").UID != before {
				w.T.Error("the app has been replaced")
			}
		}},
		{"a restored app takes the place of no other", enforce, playRestore},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			withRule(t, uint64(i), c.template, c.play)
		})
	}
}

func (w *world) expectHarm(app, words string) {
	w.T.Helper()
	c := meta.FindStatusCondition(w.app(app).Status.Conditions, v1alpha1.ConditionEnforceable)
	if c == nil || c.Reason != v1alpha1.ReasonWouldHarm || !strings.Contains(c.Message, words) {
		w.T.Errorf("the condition of %s is %+v, want %q", app, c, words)
	}
}

// endPod stops a pod, and deletes it.
func (w *world) endPod(name string) {
	w.mu.Lock()
	for _, m := range w.machines {
		maps.DeleteFunc(m.processes, func(_ types.UID, p process) bool { return p.pod == name })
	}
	w.mu.Unlock()
	w.Remove(&corev1.Pod{ObjectMeta: Named(namespace, name)})
}

func playStalledRollout(w *world) {
	w.addDeployment("web")
	d := &appsv1.Deployment{ObjectMeta: Named(namespace, "web")}
	w.Change(d, func() { d.Spec.Strategy.Type = appsv1.RollingUpdateDeploymentStrategyType })
	w.run(settle)
	w.expectApps("db.auto Enforce", "web.auto Observe")
	w.expectHarm("web.auto", `kubectl -n shop patch deployment web --type strategic -p '{"spec":{"strategy":{"rollingUpdate":{"maxUnavailable":"100%"}}}}'`)
	w.Change(d, func() {
		d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromString("100%"))}
	})
	w.run(settle)
	w.expectApps("db.auto Enforce", "web.auto Enforce")
}

func playPartialTakeover(w *world) {
	w.addClaim("data-db-1")
	set := &appsv1.StatefulSet{ObjectMeta: Named(namespace, "db")}
	w.Change(set, func() { set.Spec.Replicas = new(int32(2)) })
	w.run(settle)
	second := &corev1.Pod{ObjectMeta: Named(namespace, "db-1")}
	w.Change(second, func() { second.Labels["role"] = "replica" })
	w.insistOnGuard()
	w.createWithDefaults(&v1alpha1.GuardedStatefulApp{ObjectMeta: Named(namespace, "replica"), Spec: v1alpha1.GuardedStatefulAppSpec{
		PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"role": "replica"}}}}, "guardedstatefulapps")
	w.run(2 * time.Minute)
	w.expectApps("db.auto Enforce", "replica Enforce")
}

func playOrphans(w *world) {
	w.Remove(&appsv1.StatefulSet{ObjectMeta: Named(namespace, "db")})
	pod := &corev1.Pod{ObjectMeta: Named(namespace, "db-0")}
	w.Change(pod, func() { pod.OwnerReferences = nil })
	w.run(3 * time.Minute)
	w.expectApps("db.auto Enforce")

	w.endPod("db-0")
	w.CreatePod(Named(namespace, "shell"), templateOn("data-db-0").Spec)
	w.run(3 * time.Minute)
	w.expectApps("db.auto Enforce")

	w.endPod("shell")
	w.run(time.Minute + settle)
	w.expectApps()
}

// playRestore brings the app back before its workload, and later one of another name, as if two workloads had had the same.
func playRestore(w *world) {
	saved := w.app("db.auto")
	restore := func(name string) {
		w.Create(&v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Annotations: saved.Annotations,
			Finalizers: saved.Finalizers}, Spec: saved.Spec})
		w.run(settle)
	}
	w.Remove(&appsv1.StatefulSet{ObjectMeta: Named(namespace, "db")})
	w.endPod("db-0")
	w.run(time.Minute + settle)
	w.expectApps()

	restore("db.auto")
	w.addStatefulSet("db", 1)
	w.run(settle)
	w.insistOnGuard()
	restore("db-statefulset.auto")
	w.expectApps("db.auto Enforce")
}
