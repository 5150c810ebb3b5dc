// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// This file has the steps that measure a cluster in trouble, or one with much that Holdfast does not guard.

// loadSizes are the clusters of the steps that need one of their own: a tenth of the load, and all of it.
var loadSizes = []cluster.Size{
	cluster.Crowded,
	{Load: "outage", Hosts: 30, Apps: 30, Tenants: 3}, {Load: "outage", Hosts: 300, Apps: 300, Tenants: 30},
	{Load: "agents", Hosts: 30, Apps: 30, Tenants: 3}, {Load: "agents", Hosts: 300, Apps: 300, Tenants: 30},
	{Load: "attachments", Hosts: 20, Apps: 10},
	{Load: "deletion", Hosts: 20, Apps: 30}, {Load: "deletion", Hosts: 20, Apps: 300},
	{Load: "rule", Hosts: 100, Pods: 1000, Apps: 2000},
}

func hasOwnCluster(step string) bool {
	return slices.ContainsFunc(loadSizes, func(size cluster.Size) bool { return size.Load == step })
}

// outageSpan is the period of the live looks at an incident that waits, so the counts do not depend on when it begins.
const outageSpan = 40 * time.Second

// outageStage is a state of an outage, and what is measured in it.
type outageStage struct {
	loseBMCs      bool
	requests, cpu measure
}

// measureOutage watches the lost hosts while their BMCs read On, and when those are dead too.
func (s *session) measureOutage(ctx context.Context) error {
	return s.watchOutage(ctx, outageStage{false, outageRequests, outageCPU}, outageStage{true, darkRequests, darkCPU})
}

// measureAgents watches them beside the agents that the manager asks. The other hosts have none.
func (s *session) measureAgents(ctx context.Context) error {
	if err := s.StartAgents(ctx, s.o.Witness, 7); err != nil {
		return err
	}
	return s.watchOutage(ctx, outageStage{false, agentsRequests, agentsCPU})
}

// watchOutage loses the last third of the hosts, with no budget to fence them, and lets them return after the stages.
func (s *session) watchOutage(ctx context.Context, stages ...outageStage) error {
	if err := errors.Join(s.Configure(ctx, `{"spec":{"fenceBudget":{"count":0}}}`), s.AddBMCs(ctx, s.Hosts...)); err != nil {
		return err
	}
	if err := s.awaitApps(ctx, "the apps to be probed", 0, s.Apps, v1alpha1.ConditionApplicationHealthy); err != nil {
		return err
	}
	var apps []int
	for app := s.Apps * 2 / 3; app < s.Apps; app++ {
		apps = append(apps, app)
	}
	if _, err := s.loseHosts(ctx, apps); err != nil {
		return err
	}
	lost := s.Hosts[apps[0]:]
	for _, stage := range stages {
		if stage.loseBMCs {
			for _, h := range lost {
				h.LoseBMC()
			}
		}
		if err := s.awaitEvents(ctx); err != nil {
			return err
		}
		used, err := s.observeIdle(ctx, outageSpan)
		if err != nil {
			return err
		}
		if err := s.recordAll(map[measure]float64{stage.requests: used.requests, stage.cpu: used.cores}); err != nil {
			return err
		}
	}
	began := time.Now()
	s.Return(lost...)
	err := s.awaitEvery(ctx, time.Second, "the holds to end", func() (bool, error) {
		var held corev1.PodList
		err := s.Admin.List(ctx, &held, client.HasLabels{v1alpha1.LabelHold})
		return !slices.ContainsFunc(held.Items, func(p corev1.Pod) bool { return p.Namespace != admission.DefaultNamespace }), err
	})
	return errors.Join(err, s.record(outageReturn, time.Since(began).Seconds()))
}

// awaitEvents waits until the incidents are confirmed, and the manager has sent their Events, of which it sends 20 a second.
func (s *session) awaitEvents(ctx context.Context) error {
	if err := await.Pause(ctx, 20*time.Second); err != nil {
		return err
	}
	enough, cancel := context.WithTimeout(ctx, 130*time.Second) // a manager that is overloaded may never stop
	defer cancel()
	if _, err := s.requestsUntilQuiet(enough); enough.Err() == nil {
		return err
	}
	return ctx.Err()
}

// measureAttachments fails over one app after the other, beside more and more attachments that no app guards.
func (s *session) measureAttachments(ctx context.Context) error {
	if err := s.Configure(ctx, `{"spec":{"fenceBudget":{"count":3}}}`); err != nil {
		return err
	}
	stored := 0
	for i, stage := range []struct {
		cpu         measure
		attachments int
	}{{plainFailoverCPU, 0}, {tenthFailoverCPU, 1000}, {fullFailoverCPU, 10_000}} {
		if err := s.AddAttachments(ctx, stored, stage.attachments); err != nil {
			return err
		}
		stored = stage.attachments
		spent, err := s.failOver(ctx, s.Apps-1-i, 1)
		if err = errors.Join(err, s.record(stage.cpu, spent.cpuMillis)); err != nil {
			return err
		}
	}
	return nil
}

// measureDeletion deletes five apps of one namespace, one after the other.
func (s *session) measureDeletion(ctx context.Context) error {
	const deleted = 5
	if err := s.awaitApps(ctx, "the apps to be protected", 0, s.Apps, v1alpha1.ConditionProtected); err != nil {
		return err
	}
	if _, err := s.requestsUntilQuiet(ctx); err != nil {
		return err
	}
	for i := range deleted {
		if err := s.Unguard(ctx, i); err != nil {
			return err
		}
	}
	if err := await.Pause(ctx, 5*time.Second); err != nil { // the sweeper looks at the objects again
		return err
	}
	asked, err := s.NewRequests()
	campaign.Logf("%d apps are deleted; requests: %s", deleted, asked)
	return errors.Join(err, s.record(deletionLists, float64(asked["list all guardedstatefulapps"])/deleted))
}

// measurePlugin stores five incidents and ten Events for each host, and runs the plugin's two most expensive commands.
func (s *session) measurePlugin(ctx context.Context) error {
	like, err := storedIncident()
	if err != nil {
		return err
	}
	s.stopManager()
	if err := errors.Join(s.AddHistory(ctx, like, 0, 5*s.Size.Hosts), s.AddEvents(ctx, 10*s.Size.Hosts)); err != nil {
		return err
	}
	for command, of := range map[string][2]measure{"support-bundle": {bundleCPU, bundleMemory}, "scan": {scanCPU, scanMemory}} {
		cpu, memory, err := s.RunPlugin(ctx, s.o.Plugin, command)
		if err != nil {
			return err
		}
		if err := s.recordAll(map[measure]float64{of[0]: cpu.Seconds(), of[1]: memory}); err != nil {
			return err
		}
	}
	return nil
}

// storedIncident returns the closed incident of a failover, as a released manager has stored it.
func storedIncident() (*v1alpha1.HostIncident, error) {
	text, err := os.ReadFile("test/compat/testdata/69e5ab5a/stored.json")
	var objects []json.RawMessage
	if err := errors.Join(err, json.Unmarshal(text, &objects)); err != nil {
		return nil, err
	}
	for _, o := range objects {
		h := &v1alpha1.HostIncident{}
		if json.Unmarshal(o, h) == nil && h.Status.Step.Over() && h.Status.Proof != nil { // other kinds do not fit
			return h, nil
		}
	}
	return nil, errors.New("the stored objects have no closed incident with a proof")
}
