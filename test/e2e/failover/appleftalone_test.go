// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// noRepairPeriod is three times the afterSeconds of the databases.
const noRepairPeriod = 30 * time.Second

// redisScenario has a real Redis that asks to be restarted and moved when it hangs.
type redisScenario struct {
	*scenario
	database cluster.Database
	app      *cluster.App
}

// databaseLeftAlone: a database fails in ways that no restart cures. Its status says so, and no pod is evicted. In the
// end one pod hangs without such a cause, which shows that repairs were possible all the time.
func databaseLeftAlone(t *testing.T) {
	s := redisScenario{scenario: startScenario(t, freeHost), database: cluster.Databases[2]}
	s.database.Name, s.database.VolumeBytes = "sessions", 4<<20
	s.database.Start += " --key-load-delay 100000" // it replays ten commands a second
	s.app = s.startDatabase(s.database)
	s.markFault()
	for _, failure := range []func(){s.connectionLimit, s.longReplayAndNewLeader, s.fullDisk, s.allReplicasSilent, s.badRollout} {
		failure()
		s.Must(s.app.AwaitReady(s.waitContext()))
	}
	s.signal(s.podName(1), unix.SIGSTOP)
	_, err := s.app.AwaitGuard(s.waitContext(), "a restart", hasRepairs)
	s.Must(err)
	s.checkNothingFenced()
}

func (s redisScenario) connectionLimit() {
	s.shell(`({ echo config set maxclients 1; until [ -e /tmp/over ]; do sleep 1; done; echo config set maxclients 100; } | redis-cli) >/dev/null 2>&1 &`)
	s.checkLeftAlone("Full ERR", noRepairPeriod)
	s.shell(`touch /tmp/over; until [ "$(redis-cli ping 2>&1)" = PONG ]; do sleep 1; done`)
}

// longReplayAndNewLeader kills the server as the OOM killer does. Its replay takes 150 s, which is longer than
// startupSeconds, and it is silent for most of that time.
func (s redisScenario) longReplayAndNewLeader() {
	s.shell("redis-cli -r 1500 incr n")
	s.signal(s.podName(0), unix.SIGKILL)
	s.checkLeftAlone("0/1", 3*noRepairPeriod)
	s.killLeaderProcess()
	s.checkLeftAlone("0/1", noRepairPeriod)
}

func (s redisScenario) fullDisk() {
	s.shell("dd if=/dev/zero of=/data/large bs=4096; dd if=/dev/zero of=/data/rest bs=16; redis-cli bgsave")
	s.checkLeftAlone("Full MISCONF", noRepairPeriod)
	s.shell("rm /data/large /data/rest && redis-cli save")
}

func (s redisScenario) allReplicasSilent() {
	s.Must(s.Lab.CreateVolume(s.ctx, s.database.Volume(1)))
	s.replaceSecondPod(`{"spec":{"replicas":2}}`, "")
	s.signal(s.podName(0), unix.SIGSTOP)
	s.signal(s.podName(1), unix.SIGSTOP)
	s.checkLeftAlone("all pods", noRepairPeriod)
	s.signal(s.podName(0), unix.SIGCONT)
	s.signal(s.podName(1), unix.SIGCONT)
}

// badRollout has the first pod of a new revision answer and then hang. The rollout is taken back.
func (s redisScenario) badRollout() {
	s.replaceSecondPod(`{"spec":{"updateStrategy":{"rollingUpdate":{"partition":1}},"template":{"metadata":{"labels":{"version":"bad"}}}}}`, "bad")
	s.signal(s.podName(1), unix.SIGSTOP)
	s.checkLeftAlone("rollout", noRepairPeriod)
	s.replaceSecondPod(`{"spec":{"template":{"metadata":{"labels":{"version":null}}}}}`, "")
}

// replaceSecondPod patches the StatefulSet, and waits until its second pod has that version and passes the probe.
func (s redisScenario) replaceSecondPod(patch, version string) {
	s.Helper()
	_, err := s.Kubectl(s.ctx, "patch", "-n", cluster.Namespace, s.app.Workload(), "--type=merge", "-p", patch)
	s.Must(err)
	pod, err := s.app.AwaitPod(s.waitContext(), "the second pod", func(p *corev1.Pod) bool {
		return p.Name == s.podName(1) && p.Labels["version"] == version && cluster.PodReady(p)
	})
	s.Must(err)
	_, err = s.app.AwaitGuard(s.waitContext(), "both pods to answer", func(g *v1alpha1.GuardedStatefulApp) bool {
		return g.Status.Healthy == "2/2" && g.Status.Members[1].PodUID == string(pod.UID)
	})
	s.Must(err)
}

// checkLeftAlone waits until a pod's answer or the app's health has the words, and checks for a while that no repair has begun.
func (s redisScenario) checkLeftAlone(words string, period time.Duration) {
	s.Helper()
	g, err := s.app.AwaitGuard(s.waitContext(), "the status to say "+words, func(g *v1alpha1.GuardedStatefulApp) bool {
		isAnswer := slices.ContainsFunc(g.Status.Members, func(m v1alpha1.Member) bool { return m.Answer == words })
		return isAnswer || healthSays(g, words) || hasRepairs(g)
	})
	s.Must(err)
	s.Logf("%s: %+v", words, g.Status.Members)
	if _, err := s.app.AwaitGuard(s.withTimeout(period), "a repair", hasRepairs); !errors.Is(err, context.DeadlineExceeded) {
		s.Fatalf("a repair has begun, and the status should say %q (%v)", words, err)
	}
}

func hasRepairs(g *v1alpha1.GuardedStatefulApp) bool { return len(g.Status.Repairs) > 0 }

func (s redisScenario) podName(ordinal int) string {
	return fmt.Sprintf("%s-%d", s.database.Name, ordinal)
}

// shell runs a script in the first pod.
func (s redisScenario) shell(script string) {
	s.Helper()
	_, err := s.Kubectl(s.waitContext(), "exec", "-n", cluster.Namespace, s.podName(0), "--", "/bin/sh", "-c", script)
	s.Must(err)
}

func (s redisScenario) signal(name string, signal unix.Signal) {
	s.Helper()
	pod, err := s.app.AwaitPod(s.waitContext(), "pod "+name, func(p *corev1.Pod) bool { return p.Name == name })
	s.Must(err)
	server, err := s.ProcessOf(pod, s.database.Process)
	s.Must(err)
	s.Must(server.Signal(signal))
}
