// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var (
	seed   = flag.Uint64("seed", 1, "the seed of the random groups of pods")
	groups = flag.Uint64("groups", 40, "how many random groups each property gets; a quarter of them with -short")
)

func groupCount() uint64 {
	if testing.Short() {
		return *groups / 4
	}
	return *groups
}

// TestGateHasNoDeadlock checks the second law for the gate on healthy nodes.
func TestGateHasNoDeadlock(t *testing.T) {
	for name, property := range map[string]func(*testing.T, *rand.Rand){"together": linkedGroupStarts, "anyhow": nobodyWaitsInVain} {
		for i := range groupCount() {
			t.Run(fmt.Sprint(name, "/", i), func(t *testing.T) { property(t, rand.New(rand.NewPCG(*seed, i))) })
		}
	}
}

// linkedGroupStarts: pods whose volumes tie them to one node come to the gate together, as after a drain. If Kubernetes alone
// could start them with any luck, they all start, and none is deleted on the way.
func linkedGroupStarts(t *testing.T, random *rand.Rand) {
	s, workloads := randomGroup(random)
	for !areLinked(workloads) || !s.couldStart(templates(workloads)...) {
		s, workloads = randomGroup(random)
	}
	g := newGroup(t, random, s, workloads...)
	g.playUntil("all pods run", g.allRun)
	if slices.ContainsFunc(workloads, func(w *workload) bool { return w.created > 1 }) {
		t.Errorf("a pod was deleted:\n%s", g)
	}
}

// nobodyWaitsInVain: any pods come at any time, some without the gate, and with obstacles that the gate cannot foresee. In the end,
// Kubernetes alone could start none of the pods that are left, apart from the documented waits.
func nobodyWaitsInVain(t *testing.T, random *rand.Rand) {
	s, workloads := randomGroup(random)
	for _, w := range workloads {
		w.arrives = random.IntN(3)
		w.byName = random.IntN(3) == 0
	}
	bystander := &workload{template: s.placed[0].Pod}
	switch random.IntN(4) {
	case 0:
		oneOf(random, workloads...).template.Spec.PriorityClassName = hugeClass
	case 1:
		bystander.avoids(termFor("app", oneOf(random, workloads...).template.Name, corev1.LabelTopologyZone))
	case 2:
		bystander.template.Labels["part-of"] = "shop"
	}
	g := newGroup(t, random, s, workloads...)
	waitsInVain := func(w *workload) bool { return !g.runs(w) && g.couldStart(w.template) && !g.waitsAsDocumented(w) }
	g.playUntil("every pod runs that could", func() bool { return !slices.ContainsFunc(workloads, waitsInVain) })
}

// waitsAsDocumented reports whether an unguarded pod shares a volume with one that could not start even beside the pods that it requires.
func (g *group) waitsAsDocumented(w *workload) bool {
	return !w.guarded && slices.ContainsFunc(g.workloads, func(other *workload) bool {
		modest := &workload{template: other.template.DeepCopy()}
		modest.requires()
		return !g.runs(other) && shareClaim(w.template, other.template) && !g.couldStart(modest.template)
	})
}

func oneOf[T any](random *rand.Rand, all ...T) T { return all[random.IntN(len(all))] }

func templates(workloads []*workload) (pods []*corev1.Pod) {
	for _, w := range workloads {
		pods = append(pods, w.template)
	}
	return pods
}

func areLinked(workloads []*workload) bool {
	linked := templates(workloads[:1])
	for i := 0; i < len(linked); i++ {
		for _, p := range templates(workloads) {
			if shareClaim(p, linked[i]) && !slices.Contains(linked, p) {
				linked = append(linked, p)
			}
		}
	}
	return len(linked) == len(workloads)
}

// randomGroup returns two to five workloads on up to three guarded claims, and a cluster in which one other pod runs.
func randomGroup(random *rand.Rand) (scheduler, []*workload) {
	s := newScheduler()
	s = s.with(newWorkload("cache").template, oneOf(random, s.nodes...))
	names := []string{"api", "celery", "db", "web", "worker"}
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	names = names[:max(2+random.IntN(4), 2+random.IntN(4))] // few of the large groups can start
	var workloads []*workload
	guarded := map[string]bool{}
	for _, name := range names {
		claims := strings.Fields(oneOf(random, "data", "data", "data", "logs", "data logs", "data logs", "logs media", "media", ""))
		w := newWorkload(name, claims...)
		for _, claim := range claims {
			w.guarded = w.guarded || !guarded[claim] || random.IntN(3) == 0
			guarded[claim] = true
		}
		w.addNodeRules(random, oneOf(random, s.nodes...))
		w.addPodRules(random, names)
		workloads = append(workloads, w)
	}
	return s, workloads
}

func (w *workload) addNodeRules(random *rand.Rand, n *corev1.Node) {
	spec := &w.template.Spec
	if random.IntN(2) == 0 {
		spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists}}
	}
	key := oneOf(random, corev1.LabelHostname, corev1.LabelTopologyZone)
	switch random.IntN(9) {
	case 0:
		spec.NodeSelector = map[string]string{key: n.Labels[key]}
	case 1:
		spec.Affinity.NodeAffinity = naming(&corev1.Pod{}, n.Name).Spec.Affinity.NodeAffinity
	case 2:
		elsewhere := corev1.NodeSelectorRequirement{Key: key, Operator: corev1.NodeSelectorOpNotIn, Values: []string{n.Labels[key]}}
		spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution = &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{elsewhere}}}}
	}
}

// addPodRules makes chains and cycles by the label app, and mutual affinities by the label part-of.
func (w *workload) addPodRules(random *rand.Rand, names []string) {
	term := func(key, value string) corev1.PodAffinityTerm {
		made := termFor(key, value, oneOf(random, corev1.LabelHostname, corev1.LabelHostname, corev1.LabelTopologyZone))
		made.NamespaceSelector = oneOf(random, nil, nil, &metav1.LabelSelector{})
		made.Namespaces = oneOf(random, nil, []string{"shop"}, []string{"other", "shop"})
		return made
	}
	if random.IntN(2) == 0 {
		w.template.Labels["part-of"] = "shop"
	}
	switch random.IntN(12) {
	case 0, 1, 2, 3:
		w.requires(term("app", oneOf(random, names...)))
	case 4, 5:
		w.requires(term("part-of", "shop"))
	case 6:
		w.requires(term("part-of", "shop"), term("app", oneOf(random, names...)))
	case 7:
		w.requires(term("app", "cache"))
	}
	if random.IntN(4) == 0 {
		w.avoids(term("app", oneOf(random, "cache", oneOf(random, names...))))
	}
}
