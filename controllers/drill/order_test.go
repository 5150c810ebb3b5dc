// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

func TestRestoredProfileRepeatsNoDrill(t *testing.T) {
	for name, restore := range map[string]func(*rack, *v1alpha1.FencingProfile){
		"from a backup into a new cluster": func(s *rack, _ *v1alpha1.FencingProfile) {
			n := s.node("a")
			n.Annotations = nil
			s.must(s.Client.Update(s.Context(), n))
		},
		"from its manifest": func(_ *rack, p *v1alpha1.FencingProfile) { delete(p.Annotations, v1alpha1.AnnotationDrillTaken) },
	} {
		s := newRack(t, [2]string{"pdu-a", "pdu-b"})
		p := s.pass()
		s.must(errors.Join(s.Client.Create(t.Context(), newPod("db-0", "a", "StatefulSet")), s.Client.Delete(t.Context(), &p)))
		p.ResourceVersion, p.Status = "", v1alpha1.FencingProfileStatus{}
		restore(s, &p)
		s.must(s.Client.Create(t.Context(), &p))
		s.expect(s.run(time.Minute), v1alpha1.DrillRefused, "change the text of the annotation")
		if len(s.evicted) != 0 {
			t.Errorf("%s: %v were evicted", name, s.evicted)
		}
	}
}

func TestRequestNamesItsBoot(t *testing.T) {
	for request, want := range map[string]v1alpha1.DrillStep{" node/a  boot=1 ": v1alpha1.DrillDraining, "a today boot=0": v1alpha1.DrillRefused, " ": v1alpha1.DrillRefused} {
		s := newRack(t, [2]string{"pdu-a", "pdu-b"})
		s.edit(func(p *v1alpha1.FencingProfile) { p.Annotations[v1alpha1.AnnotationDrill] = request })
		s.expect(s.run(lookSoon), want, "")
	}
}

// TestNoHostStaysOffOrCordoned deletes something in each step of a drill.
func TestNoHostStaysOffOrCordoned(t *testing.T) {
	remove := func(o client.Object, namespace, name string) func(*rack) {
		return func(s *rack) {
			o.SetNamespace(namespace)
			o.SetName(name)
			s.must(client.IgnoreNotFound(s.Client.Delete(s.Context(), o)))
		}
	}
	profile := remove(&v1alpha1.FencingProfile{}, "", "rack")
	for what, deletes := range map[string]func(*rack){
		"the profile":                  profile,
		"the profile, with the leader": func(s *rack) { profile(s); s.restart() },
		"the profile and its finalizer": func(s *rack) {
			s.edit(func(p *v1alpha1.FencingProfile) { p.Finalizers = nil })
			profile(s)
		},
		"the request": func(s *rack) { s.edit(func(p *v1alpha1.FencingProfile) { p.Annotations = nil }) },
		"the host's entry": func(s *rack) {
			s.edit(func(p *v1alpha1.FencingProfile) { p.Spec.Levels[0].Methods[0].IPMI.Hosts[0].NodeName = "c" })
		},
		"the Secret":                remove(&corev1.Secret{}, "holdfast-system", "pdu"),
		"the GuardConfig":           remove(&v1alpha1.GuardConfig{}, "", v1alpha1.GuardConfigName),
		"the Node":                  remove(&corev1.Node{}, "", "a"),
		"the Node, with the leader": func(s *rack) { remove(&corev1.Node{}, "", "a")(s); s.restart() },
	} {
		for _, step := range []v1alpha1.DrillStep{v1alpha1.DrillDraining, v1alpha1.DrillAwaitingShutdown, v1alpha1.DrillTesting, v1alpha1.DrillAwaitingReturn} {
			t.Run(what+" in "+string(step), func(t *testing.T) {
				s := newRack(t, [2]string{"pdu-a", "pdu-b"})
				if s.runUntil(step); step == v1alpha1.DrillAwaitingShutdown {
					s.run(lookSoon) // the host shuts down
				}
				deletes(s)
				if s.run(2 * time.Minute); s.powers["a"].Power() != fencing.PowerOn {
					t.Fatalf("the host is off: %+v", s.run(0).Status.Drill)
				}
				s.clock.Step(stepTimeout)
				p, n := s.run(time.Minute), &corev1.Node{}
				s.must(client.IgnoreNotFound(s.Client.Get(t.Context(), client.ObjectKey{Name: "a"}, n)))
				if n.Spec.Unschedulable || n.Annotations[v1alpha1.AnnotationCordonedBy] != "" || len(p.Finalizers) != 0 {
					t.Errorf("the Node is cordoned: %v, with %v; the profile has the finalizers %v", n.Spec.Unschedulable, n.Annotations, p.Finalizers)
				}
			})
		}
	}
}

func TestCordonOfADrillThatNobodyRemembersIsLifted(t *testing.T) {
	s := newRack(t, [2]string{"pdu-a", "pdu-b"})
	p := s.runUntil(v1alpha1.DrillDraining)
	s.edit(func(p *v1alpha1.FencingProfile) { p.Finalizers = nil })
	s.must(s.Client.Delete(t.Context(), &p))
	s.restart()
	if s.run(lookEvery); s.node("a").Spec.Unschedulable {
		t.Error("the host takes no pods")
	}
}
