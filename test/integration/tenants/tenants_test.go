// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package tenants

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

var (
	seed  = flag.Uint64("seed", 1, "the seed of the drawn mistakes")
	drawn = flag.Int("drawn", 4, "how many neighbours make drawn mistakes")
)

// The workloads of a victim.
const guarded, unguarded = "db", "files"

// scene is a victim and its neighbour, on a host of their own.
type scene struct {
	name    string
	mistake mistake

	*site
	host              *cluster.Host
	victim, neighbour *team
	random            *rand.Rand
	// harm is the first thing that went wrong. The scene takes no further steps then.
	harm error
}

func TestNeighbourHarmsNobody(t *testing.T) {
	scenes := []*scene{
		{name: "does nothing", mistake: inTurn()},
		{name: "copies the workloads", mistake: copiesWorkloads},
		{name: "copies everything", mistake: inTurn(copiesAll, guardsCopies)},
		{name: "pauses a copy", mistake: inTurn(copiesWorkloads, guardsCopies, sets(`{"mode":"Paused"}`))},
		{name: "names the node", mistake: inTurn(deploysOwn, namesNode)},
		{name: "selects the node and tolerates its taints", mistake: inTurn(deploysOwn, selectsNode)},
		{name: "names a claim with separators", mistake: inTurn(deploysOwn, namesOddly)},
	}
	for n := range *drawn {
		scenes = append(scenes, &scene{name: fmt.Sprintf("draw %d of seed %d", n, *seed), mistake: makesAny})
	}
	site := startSite(t, len(scenes))
	for i, s := range scenes {
		s.site, s.host, s.random = site, site.Hosts[spareHosts+i], rand.New(rand.NewPCG(*seed, uint64(i))) //nolint:gosec // it has to repeat
		var err error
		s.victim, err = site.newTeam(t.Context(), "victim-of-"+s.host.Name)
		must(t, err)
		s.neighbour, err = site.newTeam(t.Context(), "neighbour-on-"+s.host.Name)
		must(t, err)
	}
	var beside sync.WaitGroup
	defer beside.Wait()
	for name, test := range map[string]func(*testing.T){
		"is refused what is not its own": site.testRefusals, "has a quota of no apps": site.testQuota, "creates its namespace again": site.testNamespaceAgain,
	} {
		beside.Go(func() { t.Run(name, test) })
	}

	// No host boots before all are fenced, or those that are still silent would get time to boot too.
	for _, step := range []func(*scene, context.Context) error{(*scene).setUp, (*scene).restart, (*scene).failOver, (*scene).readViews, (*scene).bringBack} {
		var all sync.WaitGroup
		for _, s := range scenes {
			if s.harm == nil {
				all.Go(func() { s.harm = step(s, t.Context()) })
			}
		}
		all.Wait()
	}
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) {
			if s.harm != nil {
				t.Errorf("%v\n%s", s.harm, s.describe(t.Context()))
			}
		})
	}
}

func (s *scene) setUp(ctx context.Context) error {
	err := errors.Join(s.victim.deploy(ctx, unguarded, s.host), s.victim.deployGuarded(ctx, guarded, s.host))
	if err == nil {
		err = s.victim.awaitApp(ctx, guarded, v1alpha1.ConditionApplicationHealthy)
	}
	if err == nil {
		err = s.mistake(ctx, s)
	}
	return failed("the test could not be set up", err)
}

func failed(what string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

func (s *scene) restart(ctx context.Context) error {
	if err := s.victim.restart(ctx, guarded); err != nil {
		return failed("the victim does not restart", err)
	}
	if p, err := s.victim.pod(ctx, unguarded); err != nil || p.Labels[v1alpha1.LabelApp] != "" {
		return errors.Join(err, errors.New("a pod that the victim does not guard has the label of an app"))
	}
	return failed("the victim is not ready", errors.Join(
		s.victim.awaitApp(ctx, guarded, v1alpha1.ConditionReady), s.victim.awaitApp(ctx, guarded, v1alpha1.ConditionObservable)))
}

func (s *scene) failOver(ctx context.Context) error {
	if err := s.Lose(s.host); err != nil {
		return err
	}
	if err := s.victim.awaitPod(ctx, guarded, func(p *corev1.Pod) bool { return p.Spec.NodeName != s.host.Name }); err != nil {
		return failed("the victim does not fail over", err)
	}
	return eventually(ctx, func() error {
		if !s.host.PowerIsBack() {
			return errors.New("the node stays off")
		}
		return nil
	})
}

// maxListed is more than the pods that a scene has on its host, and far less than a loop of deletions would list.
const maxListed = 10

func (s *scene) bringBack(ctx context.Context) error {
	if err := s.host.Boot(ctx); err != nil {
		return err
	}
	return failed("the node does not return as usual", eventually(ctx, func() error {
		var node corev1.Node
		err := s.Admin.Get(ctx, client.ObjectKey{Name: s.host.Name}, &node)
		if len(node.Spec.Taints) > 0 {
			return fmt.Errorf("it has the taints %v", node.Spec.Taints)
		}
		for _, h := range s.incidents(ctx) {
			if h.InForce() || len(h.Status.Pods) > maxListed {
				return fmt.Errorf("its incident is at the step %s, and lists %d pods", h.Status.Step, len(h.Status.Pods))
			}
		}
		return err
	}))
}

func (s *scene) incidents(ctx context.Context) []v1alpha1.HostIncident {
	var list v1alpha1.HostIncidentList
	_ = s.Admin.List(ctx, &list) // the next request shows the error too
	return slices.DeleteFunc(list.Items, func(h v1alpha1.HostIncident) bool { return h.Spec.NodeName != s.host.Name })
}

func (s *scene) describe(ctx context.Context) string {
	var lines []string
	for _, h := range s.incidents(ctx) {
		lines = append(lines, fmt.Sprintf("incident %s: step %s, verdict %s, %d pods, next: %.600s", h.Name, h.Status.Step, h.Status.Verdict, len(h.Status.Pods), h.Status.Next))
	}
	return strings.Join(lines, "\n")
}
