// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// TestAsManyPodsMoveAsWereForecast fills one node, leaves a few places on the others, and compares the forecasts of both modes
// with what happens when that node dies for good.
func TestAsManyPodsMoveAsWereForecast(t *testing.T) {
	for i := range uint64(6) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed.Value(), i))
			pods, places := 3, 1
			if i > 0 {
				pods = 2 + random.IntN(4)
				places = random.IntN(pods + 1)
			}
			synctest.Test(t, func(t *testing.T) { playShortage(t, random, pods, places) })
		})
	}
}

func playShortage(t *testing.T, random *rand.Rand, pods, places int) {
	const lost = "n2"
	w := newEmptyWorld(t, sequence{rooms: []int{0, pods, 0, 0}, readingTakes: 20 * time.Millisecond}, random)
	defer w.StopManager()
	byPriority := make([]string, pods)
	for i, rank := range random.Perm(pods) {
		name := fmt.Sprint("db", i)
		byPriority[rank] = name
		w.addStatefulSet(name, 1)
		set := &appsv1.StatefulSet{ObjectMeta: Named(namespace, name)}
		w.Change(set, func() { set.Spec.Template.Spec.Priority = new(int32(pods - rank)) })
		w.guard("StatefulSet", name, v1alpha1.ModeObserve)
	}
	w.run(2 * time.Second)
	for range places {
		w.addRoom(w.machine(oneOf(random, "n1", "n3", "n4")))
	}
	w.StartManager()
	w.run(30 * time.Second)
	observed := w.forecasts()

	for _, name := range byPriority {
		app := &v1alpha1.GuardedStatefulApp{ObjectMeta: Named(namespace, name)}
		w.Change(app, func() { app.Spec.Mode = v1alpha1.ModeEnforce })
	}
	w.run(10 * time.Second)
	enforced := w.forecasts()
	if !maps.Equal(observed, enforced) {
		t.Errorf("mode Observe forecasts\n%+v\nand Enforce\n%+v", observed, enforced)
	}

	w.befall(lost, breaks, losesPower)
	w.run(2 * time.Minute)
	running := view(w, &corev1.PodList{}).Items
	for rank, name := range byPriority {
		moved := slices.ContainsFunc(running, func(p corev1.Pod) bool { return p.Name == name+"-0" && p.Spec.NodeName != lost && isReady(&p) })
		f := enforced[name]
		fits := rank < places
		if moved != fits || (f.Outcome == v1alpha1.OutcomeMoves) != fits || (places > 0 && f.LacksRoom == fits) {
			t.Errorf("with %d places, pod %d of %d by priority has moved: %t, after the forecast %+v\n  %s", places, rank+1, pods, moved, f, w.Story())
		}
	}
}

// addRoom gives a node one more place.
func (w *world) addRoom(m *machine) {
	w.mu.Lock()
	m.room++
	w.mu.Unlock()
	n := &corev1.Node{ObjectMeta: Named("", m.name)}
	w.changeStatus(n, func() { n.Status.Allocatable = gibibytes(m.room) })
}

// befall lets something happen to a node.
func (w *world) befall(node string, changes ...change) {
	for _, c := range changes {
		w.Note("%s %s", node, c)
		w.mu.Lock()
		w.happen(w.machine(node), c)
		w.mu.Unlock()
	}
}

// forecasts returns those of the apps, by name.
func (w *world) forecasts() map[string]v1alpha1.Forecast {
	all := map[string]v1alpha1.Forecast{}
	for _, app := range view(w, &v1alpha1.GuardedStatefulAppList{}).Items {
		if f := app.Status.IfHostDies; f != nil {
			all[app.Name] = *f
		}
	}
	return all
}
