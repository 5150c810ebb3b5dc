// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// probedPort is the port of every application.
const probedPort = 5432

// sensors are the world's probes and witness agents, in the place of the manager's prober and its client of the agents. Tests
// in the packages hoststate and agentclient compare those with the world's.
type sensors struct{ *store }

// App and Reports read the world's pods while the clean-up after a release may remove one.
func (s sensors) App(uid string) (evidence.App, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.Pod(uid); p != nil {
		return s.Probed(p)
	}
	for i, x := range s.Successors {
		if successorPath(i, x) == uid {
			return evidence.App{Serving: cmp.Or(x.Serving, when(s.NeverReady, evidence.ServingYes))}, true
		}
	}
	return evidence.App{}, false
}

func (s sensors) Reports(string) evidence.AgentReports {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.AgentReports()
}

func (s sensors) Compare(string, []string, time.Duration) observation.Comparison {
	return observation.Comparison{FailsElsewhere: s.Storage.FailsElsewhere}
}

func (s sensors) KubeletPort(string) evidence.Port       { return s.Port() }
func (s sensors) RebootedSinceHeard(string) bool         { return s.Leader.Rebooted }
func (s sensors) CameLate(string) bool                   { return s.LeaderCameLate() }
func (s sensors) ReachesKubeletBeside(string) bool       { return s.LeaderReachesOtherKubelet() }
func (s sensors) On() bool                               { return len(s.Peers) > 0 }
func (s sensors) Knows(string) bool                      { return !s.Drill.NoAgent }
func (s sensors) Begin(_, ip string, _ time.Duration)    { s.ResetConnections(ip) }
func (s sensors) Stop(_, ip, _ string)                   { s.StopReset(ip) }
func (sensors) Health(string) (observation.Health, bool) { return observation.Health{}, false }
func (sensors) ProbePorts(string) []int32                { return []int32{probedPort} }

// The world probes a host whether or not it is suspected.

func (sensors) WatchPort(observation.Kubelet)   {}
func (sensors) UnwatchPort(string)              {}
func (sensors) Suspect(context.Context, string) {}
func (sensors) Unsuspect(string)                {}
func (sensors) SuspectedByGossip(string) bool   { return false }

func (s sensors) Starting() bool { return false }

func (s sensors) PeerNames() []string {
	peer, _ := s.PeerWrite()
	return []string{peer}
}

func (s sensors) Progress(ip string) (agentclient.ResetProgress, bool) {
	return agentclient.ResetProgress{}, s.Resetting(ip)
}

func (s sensors) Restart(context.Context, string, wire.RestartRequest) (wire.RestartAnswer, error) {
	return wire.RestartAnswer{}, when(!s.RestartKubelet(), wire.ErrNothingDone)
}

func (s sensors) PowerOff(context.Context, string, wire.PowerOffRequest) error {
	return when(!s.ShutDownInDrill(), wire.ErrNothingDone)
}

// Eventf gets the events of drills. A scheduled one that is refused leaves nothing else.
func (s sensors) Eventf(_, _ runtime.Object, _, reason, _, note string, args ...any) {
	if reason == "DrillPostponed" {
		s.JournalDrill(drill.Plan{Step: drill.Refused, Message: fmt.Sprintf(note, args...)})
	}
}
