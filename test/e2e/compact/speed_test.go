// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package compact

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var cases = flag.Int("cases", 5, "how often TestSpeed plays each kind of loss")

// loss is a kind of loss of power. Without Holdfast, a program sets the out-of-service taint when the Node is not Ready.
type loss struct {
	name                        string
	leads                       []string
	withLeader, withoutHoldfast bool
}

var losses = []loss{
	{name: "nothing"},
	{name: "Kubernetes", leads: allLeaders},
	{name: "Kubernetes and Holdfast", leads: allLeaders, withLeader: true},
	{name: "Kubernetes, with the taint by a program", leads: allLeaders, withoutHoldfast: true},
}

// phases are the moments of a failover, as a client of the balancer sees them.
var phases = []string{"proven", "released", "scheduler", "controllers", "created", "bound", "serves"}

// TestSpeed prints the medians of the phases. The kinds take turns, so that a change of the machine's speed hits all alike.
func TestSpeed(t *testing.T) {
	times := map[string][]time.Duration{}
	for round := range *cases {
		for _, l := range losses {
			t.Run(fmt.Sprint(l.name, " ", round+1), func(t *testing.T) {
				took := newStage(t, l.withLeader, l.leads...).measure(l)
				for phase, d := range took {
					times[l.name+phase] = append(times[l.name+phase], d)
				}
				t.Log(took)
			})
		}
	}
	load, _ := os.ReadFile("/proc/loadavg")
	fmt.Printf("load %s\n| the lost node leads | %s |\n", load, strings.Join(phases, " | "))
	for _, l := range losses {
		row := []string{l.name}
		for _, phase := range phases {
			if all := slices.Sorted(slices.Values(times[l.name+phase])); len(all) > 0 {
				row = append(row, fmt.Sprintf("%.1f", all[len(all)/2].Seconds()))
			} else {
				row = append(row, "")
			}
		}
		fmt.Printf("| %s |\n", strings.Join(row, " | "))
	}
}

// measure cuts the power, and returns the time until each phase.
func (s *stage) measure(l loss) map[string]time.Duration {
	app := s.App
	if l.withoutHoldfast {
		var err error
		app, err = s.StartApp(s.Ctx, cluster.AppSpec{Name: "unguarded", Kind: "StatefulSet", Class: "enforcing", Unguarded: true})
		s.Must(err)
		defer func() { s.Must(app.Remove(s.Ctx)) }()
		s.place(s.App, s.other())
	}
	s.place(app, s.host)
	old, err := app.CurrentPod(s.Ctx)
	s.Must(err)
	watching, enough := context.WithCancel(s.Ctx)
	var watches sync.WaitGroup
	var mu sync.Mutex
	took, lost := map[string]time.Duration{}, mono.Nanoseconds()
	for phase, reached := range s.milestones(app, old, l) {
		watches.Go(func() {
			if reached(watching) == nil {
				mu.Lock()
				defer mu.Unlock()
				took[phase] = time.Duration(mono.Nanoseconds() - lost).Round(10 * time.Millisecond)
			}
		})
	}
	s.Must(s.host.PowerOff(s.Ctx))
	if l.withoutHoldfast {
		s.AwaitNotReady(s.host)
		s.Run("taint", "node", s.host.Name(), v1alpha1.TaintOutOfService+"=nodeshutdown:NoExecute")
	}
	ack, err := app.AwaitAckElsewhere(s.Ctx, s.host.Name(), lost)
	enough()
	watches.Wait()
	if s.Must(err); l.withoutHoldfast {
		s.Run("taint", "node", s.host.Name(), v1alpha1.TaintOutOfService+"-")
	}
	s.Must(s.BringBack(s.Ctx, s.host))
	took["serves"] = time.Duration(ack.Mono - lost).Round(10 * time.Millisecond)
	return took
}

// milestones returns functions that wait for the phases.
func (s *stage) milestones(app *cluster.App, old *corev1.Pod, l loss) map[string]func(context.Context) error {
	successor := func(reached func(*corev1.Pod) bool) func(context.Context) error {
		return func(ctx context.Context) error {
			_, err := app.AwaitPod(ctx, "the successor", func(p *corev1.Pod) bool { return p.UID != old.UID && reached(p) })
			return err
		}
	}
	takeover := func(program string) func(context.Context) error {
		return func(ctx context.Context) error {
			return await.Every(ctx, 200*time.Millisecond, "a new leader", func() (bool, error) {
				ctx, done := context.WithTimeout(ctx, time.Second)
				defer done()
				holder, _ := s.Lab.LeaseHolder(ctx, program)
				return holder != "" && holder != s.host.Name(), nil
			})
		}
	}
	all := map[string]func(context.Context) error{
		"proven":   func(ctx context.Context) error { _, err := s.AwaitProof(ctx, s.host.Name()); return err },
		"released": func(ctx context.Context) error { return s.AwaitGone(ctx, old) },
		"created":  successor(func(*corev1.Pod) bool { return true }),
		"bound":    successor(func(p *corev1.Pod) bool { return p.Spec.NodeName != "" }),
	}
	if len(l.leads) > 0 {
		all["scheduler"], all["controllers"] = takeover(lab.Scheduler), takeover(lab.ControllerManager)
	}
	return all
}
