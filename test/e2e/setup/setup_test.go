// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package setup follows kubectl guard setup as a new user would, on each kind of cluster of the lab. make test-setup runs it.
package setup

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var (
	command = regexp.MustCompile(`(?m)^# +\$ (.*)$`)
	// placeholder marks a command that needs something which the lab does not have, such as an account of AWS.
	placeholder = regexp.MustCompile(`\b[A-Z]{3,}\b`)
	// promise matches the typical time for a node that hangs or is terminated, and the limit.
	promise = regexp.MustCompile(`after (\w+)(?: if it hangs)?\. The application's start .*? serves on another node within (\w+)`)
)

var timed = flag.Bool("timed", false, "check the times that the plan gives, which needs a quiet machine")

// times are those that a plan gives.
type times struct{ typical, limit time.Duration }

// compare fails a timed run if a failover has taken longer than the limit, or differs from the typical time by more than a factor of two. The
// ledger starts at once.
func (p times) compare(t *testing.T, took time.Duration) {
	t.Logf("the ledger serves again after %s, and the plan said typically %s and at most %s", took, p.typical, p.limit)
	if *timed && (took > p.limit || took > 2*p.typical || 2*took < p.typical) {
		t.Error("that is not what the plan said")
	}
}

func TestSetupLeadsToAFailover(t *testing.T) {
	for name, o := range map[string]cluster.Options{
		"plain": {}, "hardened": {Site: lab.HardenedSite}, "compact": {Site: lab.CompactSite}, "cloud": {Site: lab.CloudSite},
		"ceph": {Storage: []string{lab.CephClass}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, o)
			s.Must(s.InstallPlugin(s.Ctx))
			promised := followPlan(s)
			took, incident := loseHost(s, append(o.Storage, "enforcing")[0])
			promised.compare(t, took)
			if ban := incident.Status.AfterProof.Bans; name == "ceph" && len(ban) == 0 {
				t.Error("the host was not put on the blocklist")
			}
		})
	}
}

// newStage returns a lab of its own, on which Holdfast is only installed.
func newStage(t *testing.T, o cluster.Options) *cluster.Stage {
	t.Helper()
	var own cluster.Shared
	o.Lab, o.Timings, o.OnlyInstalled, o.WithoutLedger = fmt.Sprint("setup-", os.Getpid()), lab.DefaultTimings, true, true
	t.Cleanup(func() {
		if err := cluster.TearDown(context.Background(), own.Cluster, o.Lab); err != nil {
			t.Error(err)
		}
	})
	return own.Stage(t, 6*time.Minute, func(ctx context.Context) (err error) {
		own.Cluster, err = cluster.SetUp(ctx, o)
		return err
	})
}

// followPlan runs the commands that the plan lists, and returns the times that it promises.
func followPlan(s *cluster.Stage) times {
	shell := func(commands string) string {
		out, err := s.Shell(s.Ctx, commands)
		s.Must(err)
		return out
	}
	setup := "kubectl guard setup"
	if s.Lab.Site() != lab.CloudSite {
		list := "Host Name;BMC IP;User;Password;Protocol\r\n"
		for _, h := range s.Lab.Hosts() {
			list += fmt.Sprintf("%s;%s;admin;lab-%s;IPMI\r\n", strings.ToUpper(h.Name()), h.BMCAddress(), h.Name())
		}
		s.Must(os.WriteFile(filepath.Join(s.Lab.StateDir(), "servers.csv"), []byte(list), 0o600))
		setup += " --bmcs servers.csv"
	}
	plan := shell(setup + " 2>summary.txt | tee plan.yaml")
	s.T.Log(plan)
	fill := strings.NewReplacer("THIS-FILE", "plan.yaml", "GROUP", "on-call")
	for _, found := range command.FindAllStringSubmatch(plan, -1) {
		if step := fill.Replace(found[1]); !placeholder.MatchString(step) {
			shell(step)
		}
	}
	for _, again := range []string{shell(setup), shell("kubectl guard setup")} {
		if strings.Contains(again, "kubectl apply") || strings.Count(again, "\n---\n") != strings.Count(plan, "\n---\n") {
			s.T.Errorf("after its steps, the plan is:\n%s", again)
		}
	}
	found := promise.FindStringSubmatch(strings.Join(slices.DeleteFunc(strings.Fields(plan), func(word string) bool { return word == "#" }), " "))
	if found == nil {
		s.T.Fatal("the plan promises no time")
	}
	typical, err := time.ParseDuration(found[1])
	s.Must(err)
	limit, err := time.ParseDuration(found[2])
	s.Must(err)
	return times{typical, limit}
}

// loseHost guards a ledger, and returns how long it is down when its host hangs, or when its instance is terminated.
func loseHost(s *cluster.Stage, class string) (time.Duration, *v1alpha1.HostIncident) {
	app, err := s.StartApp(s.Ctx, cluster.AppSpec{Name: "ledger", Kind: "StatefulSet", Class: class, Interval: "50ms", Unguarded: true})
	s.Must(err)
	_, err = s.Shell(s.Ctx, `kubectl guard add statefulset/ledger -n shop --mode Enforce --apply --yes
		kubectl wait gsa/ledger -n shop --for=condition=Protected --timeout=2m`)
	s.Must(err)
	pod, err := app.CurrentPod(s.Ctx)
	s.Must(err)
	host, err := s.Lab.Host(pod.Spec.NodeName)
	s.Must(err)
	if class == lab.CephClass {
		// The typical time is that for a host without a leader.
		others := slices.DeleteFunc(s.Lab.Hosts(), func(h *lab.Host) bool { return h.Name() == host.Name() })
		s.Must(s.Lab.PlaceAddons(s.Ctx, lab.AddonsHosts{Controller: others[0], Leader: others[0], Standby: others[1]}))
		s.Must(s.AwaitBannable(s.Ctx, host))
	}
	lose := func(ctx context.Context) error { return host.Hang(ctx, lab.HangDead) }
	if s.Lab.Site() == lab.CloudSite { // instead of waiting until the Node is ten minutes old
		s.Run("patch", "guardconfig", v1alpha1.GuardConfigName, "--type=merge", "-p", `{"spec":{"providers":{"minNodeAgeSeconds":1}}}`)
		lose = host.Terminate
	}
	lost := mono.Nanoseconds()
	s.Must(lose(s.Ctx))
	ack, err := app.AwaitAckElsewhere(s.Ctx, host.Name(), lost)
	s.Must(err)
	s.WantOneWriter(app)
	incident, err := s.AwaitIncident(s.Ctx, host.Name(), "a proof", func(i *v1alpha1.HostIncident) bool { return i.Status.Proof != nil })
	s.Must(err)
	return time.Duration(ack.Mono - lost).Round(100 * time.Millisecond), incident
}
