// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/podgate"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// workload wants one pod.
type workload struct {
	template *corev1.Pod
	guarded  bool
	// byName makes it a StatefulSet. If it is guarded, its pod gets no gate while its claims are open.
	byName bool
	// arrives is the round in which it creates its first pod.
	arrives int
	// created counts its pods.
	created int
}

func newWorkload(name string, claims ...string) *workload {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{"app": name}}}
	p.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}, PodAffinity: &corev1.PodAffinity{}, PodAntiAffinity: &corev1.PodAntiAffinity{}}
	program := corev1.Container{Name: name, Image: name}
	for _, name := range claims {
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: name, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}})
		program.VolumeMounts = append(program.VolumeMounts, corev1.VolumeMount{Name: name})
	}
	p.Spec.Containers = []corev1.Container{program}
	return &workload{template: p}
}

func termFor(key, value, topology string) corev1.PodAffinityTerm {
	return corev1.PodAffinityTerm{TopologyKey: topology, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{key: value}}}
}

func (w *workload) requires(terms ...corev1.PodAffinityTerm) {
	w.template.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution = terms
}

func (w *workload) avoids(terms ...corev1.PodAffinityTerm) {
	w.template.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution = terms
}

// objects returns those of the workload, and makes one of them the owner of its pods.
func (w *workload) objects() (objects []client.Object) {
	name := w.template.Name
	meta := metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}
	template := corev1.PodTemplateSpec{Spec: w.template.Spec}
	ownedBy := func(kind string, o client.Object) []metav1.OwnerReference {
		objects = append(objects, o)
		return []metav1.OwnerReference{*metav1.NewControllerRef(o, appsv1.SchemeGroupVersion.WithKind(kind))}
	}
	app := guardedApp("Deployment")
	if w.byName {
		app = guardedApp("StatefulSet")
		w.template.OwnerReferences = ownedBy("StatefulSet", &appsv1.StatefulSet{ObjectMeta: meta, Spec: appsv1.StatefulSetSpec{Template: template}})
	} else {
		set := &appsv1.ReplicaSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name + "-5c", UID: meta.UID + "-5c"}}
		set.OwnerReferences = ownedBy("Deployment", &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Template: template}})
		w.template.OwnerReferences = ownedBy("ReplicaSet", set)
	}
	if w.guarded {
		app.Name = name
		app.Spec.WorkloadRef.Name = name
		objects = append(objects, app)
	}
	return objects
}

// newScheduler returns four Nodes in two zones, of which the last has a taint.
func newScheduler() (s scheduler) {
	for i, zone := range []string{"a", "a", "b", "b"} {
		n := readyNode(fmt.Sprint("host-", i))
		n.Labels[corev1.LabelHostname] += ".example.com"
		n.Labels[corev1.LabelTopologyZone] = zone
		s.nodes = append(s.nodes, n)
	}
	s.nodes[3].Spec.Taints = []corev1.Taint{{Key: "example.com/reserved", Effect: corev1.TaintEffectNoSchedule}}
	return s
}

// group plays the workloads' controllers, the list of claims, admission and the scheduler around the real gate.
type group struct {
	*testNamespace
	scheduler
	workloads []*workload
	random    *rand.Rand
	gate      *podgate.Reconciler
	rounds    int
}

func newGroup(t *testing.T, random *rand.Rand, s scheduler, workloads ...*workload) *group {
	t.Helper()
	g := &group{testNamespace: newTestNamespace(t, ""), scheduler: s, workloads: workloads, random: random}
	g.gate = g.newReconciler(interceptor.Funcs{})
	if err := g.api.DeleteAllOf(t.Context(), &corev1.Node{}); err != nil {
		t.Fatal(err)
	}
	for _, n := range s.nodes {
		g.create(n.DeepCopy())
	}
	for _, p := range s.placed {
		g.create(runningOn(p.node.Name, p.DeepCopy()))
	}
	claims := map[string]bool{}
	for _, w := range workloads {
		g.create(w.objects()...)
		for _, v := range w.template.Spec.Volumes {
			claims[v.Name] = true
		}
	}
	for name := range claims {
		pv := volume(name)
		pv.Spec.CSI.VolumeHandle = name
		g.create(pv, claim("shop", name, name))
	}
	return g
}

// pods returns the pod of each workload, by the workload's name.
func (g *group) pods() map[string]*corev1.Pod {
	var list corev1.PodList
	if err := g.api.List(g.t.Context(), &list); err != nil {
		g.t.Fatal(err)
	}
	pods := map[string]*corev1.Pod{}
	for i := range list.Items {
		pods[list.Items[i].Labels["app"]] = &list.Items[i]
	}
	return pods
}

// claimList lists a claim with its expected pod, and also without while another pod uses it or is admitted.
func (g *group) claimList() string {
	var entries []string
	pods := g.pods()
	admitted := g.annotation(v1alpha1.AnnotationAdmitted)
	for _, w := range g.workloads {
		if !w.guarded {
			continue
		}
		app := w.template.Name
		for _, claim := range podfacts.ClaimsOf(w.template) {
			taken := strings.Contains(admitted, claim+"=")
			for owner, p := range pods {
				uses := !placement.Gated(p) && slices.Contains(podfacts.ClaimsOf(p), claim)
				taken = taken || (uses && owner != app)
			}
			if w.byName {
				entries = append(entries, app+"="+claim+"@"+app+"-0")
			}
			if taken || !w.byName {
				entries = append(entries, app+"="+claim)
			}
		}
	}
	return strings.Join(entries, ",")
}

// createPods gives each workload the pod that it lacks. Timestamps have whole seconds, so some pods are of one age.
func (g *group) createPods() {
	list := g.claimList()
	g.listClaims(list)
	pods := g.pods()
	for _, w := range g.workloads {
		if pods[w.template.Name] != nil || w.arrives > g.rounds {
			continue
		}
		w.created++
		p := w.template.DeepCopy()
		p.UID = types.UID(fmt.Sprint(p.Name, "-", w.created))
		p.Name = string(p.UID)
		if w.byName {
			p.Name = w.template.Name + "-0"
		}
		p.CreationTimestamp = metav1.NewTime(g.clock.Now().Add(-time.Duration(g.random.IntN(3)) * time.Second))
		mustWait := func(claim string) bool { return admission.MustWaitBy(admission.ParseClaims(list), p.Name, claim) }
		if slices.ContainsFunc(podfacts.ClaimsOf(p), mustWait) {
			p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		}
		g.create(p)
	}
}

// schedule tries every pod without a gate once, in any order, and checks the first law. A pod that it puts off is tried next time.
func (g *group) schedule() {
	pods := g.pods()
	for _, i := range g.random.Perm(len(g.workloads)) {
		p := pods[g.workloads[i].template.Name]
		if p == nil || placement.Gated(p) || p.Spec.NodeName != "" {
			continue
		}
		nodes := g.best(p)
		if len(nodes) == 0 {
			if !placement.Unschedulable(p) {
				g.failScheduling(p.Name)
			}
			continue
		}
		if g.rounds%2 == 0 && g.random.IntN(3) == 0 {
			continue
		}
		n := nodes[g.random.IntN(len(nodes))]
		if g.usedElsewhere(p, n) {
			g.t.Fatalf("%s gets %s, while another node has its volume:\n%s", p.Name, n.Name, g)
		}
		g.change(p, func() { runningOn(n.Name, p) })
		g.scheduler = g.with(p, n)
	}
}

// playUntil plays rounds until the goal is reached, and fails if an hour does not suffice. The later rounds are long.
func (g *group) playUntil(goal string, reached func() bool) {
	g.t.Helper()
	const shortRounds = 12
	for begin := g.clock.Now(); !reached(); g.rounds++ {
		if g.clock.Since(begin) > time.Hour {
			g.t.Fatalf("it is never true that %s:\n%s", goal, g)
		}
		g.createPods()
		g.reconcile(g.gate)
		g.schedule()
		g.clock.Step(5 * time.Second)
		if g.rounds >= shortRounds {
			g.clock.Step(35 * time.Second)
		}
	}
}

func (g *group) runs(w *workload) bool {
	return slices.ContainsFunc(g.placed, func(p placedPod) bool { return p.Labels["app"] == w.template.Name })
}

func (g *group) allRun() bool {
	return !slices.ContainsFunc(g.workloads, func(w *workload) bool { return !g.runs(w) })
}

func (g *group) String() string {
	var lines []string
	for _, w := range g.workloads {
		lines = append(lines, fmt.Sprintf("%s: guarded %t, %d pods from round %d on", w.template.Name, w.guarded, w.created, w.arrives))
	}
	for _, p := range g.pods() {
		rules, _ := json.Marshal([]any{p.Spec.NodeSelector, p.Spec.Affinity, p.Spec.Tolerations, p.Spec.PriorityClassName})
		line := fmt.Sprintf("%s: node %q, claims %v, labels %v, rules %s", p.Name, p.Spec.NodeName, podfacts.ClaimsOf(p), p.Labels, rules)
		for _, c := range p.Status.Conditions {
			line += "\n\t" + c.Reason + " " + c.Message
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
