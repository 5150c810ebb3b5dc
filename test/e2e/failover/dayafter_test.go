// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestDayAfter asks what has failed, and for how long the app was down, and compares that with what its client has seen.
func TestDayAfter(t *testing.T) {
	for cause, fail := range map[v1alpha1.IncidentCause]func(*scenario){
		v1alpha1.CauseKubeletDown: func(s *scenario) {
			s.KillKubeletAndHold(s.host)
			s.letPass(25 * time.Second)
			s.Must(s.host.StartKubelet(s.ctx))
		},
		v1alpha1.CausePowerLoss: func(s *scenario) {
			s.Must(s.host.PowerOff(s.ctx))
			s.awaitIncident("Recovered", conditionIsTrue(v1alpha1.ConditionRecovered))
			s.Must(s.host.PowerOn(s.ctx))
		},
		v1alpha1.CauseUnresponsive: func(s *scenario) {
			s.Must(s.host.Hang(s.ctx, lab.HangDead))
			s.awaitIncident("Recovered", conditionIsTrue(v1alpha1.ConditionRecovered))
			s.Must(s.host.PowerOn(s.ctx))
		},
	} {
		t.Run(string(cause), func(t *testing.T) {
			s := startScenario(t, freeHost)
			s.Must(s.InstallPlugin(s.ctx))
			s.letPass(3 * time.Second)
			before := mono.Nanoseconds() - time.Second.Nanoseconds()
			s.markFault()
			fail(s)
			s.Must(s.AwaitNoOpenIncident(s.waitContext()))
			s.Must(s.AwaitServed(s.waitContext()))
			past := s.lastIncident()
			s.awaitOutput("kubectl guard explain -n shop ledger -o wide | tail -6", past.Summary)
			s.awaitOutput("kubectl get hi "+past.Incident, string(cause))
			var h v1alpha1.HostIncident
			s.Must(s.Client.Get(s.ctx, client.ObjectKey{Name: past.Incident}, &h))
			told, seen := time.Duration(h.Status.Outages[0].DownMillis)*time.Millisecond, s.longestSilence(before)
			t.Logf("the incident says %s, and the client has seen %s", told, seen)
			if past.Cause != cause || (told-seen).Abs() > 3*time.Second || h.Status.Outages[0].UnknownMillis > 0 {
				t.Errorf("the cause is %s, and the outage %+v", past.Cause, h.Status.Outages[0])
			}
		})
	}
}

// lastIncident returns the newest one that the plugin lists for the ledger, once that serves.
func (s *scenario) lastIncident() (last show.Past) {
	s.poll("the ledger's last incident", func() (bool, error) {
		var told show.Explanation
		out, err := s.Shell(s.ctx, "kubectl guard explain -n shop ledger -o json")
		if err = errors.Join(err, json.Unmarshal([]byte(out), &told)); err != nil || len(told.App.Past) == 0 {
			return false, err
		}
		last = told.App.Past[0]
		return last.Outcome != "" && last.Outcome != v1alpha1.OutcomeNotRecovered, nil
	})
	return last
}

// longestSilence returns the longest time between two acknowledgements of the ledger's client.
func (s *scenario) longestSilence(since int64) (longest time.Duration) {
	acks, err := s.Acks(since)
	s.Must(err)
	for i := 1; i < len(acks); i++ {
		longest = max(longest, time.Duration(acks[i].Mono-acks[i-1].Mono))
	}
	return longest
}

// TestLateSuccessor changes the template for the next pod only.
func TestLateSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		container string
		fail      func(*lab.Host, context.Context) error
		says      string
	}{
		"never Ready":               {`"readinessProbe":{"httpGet":{"path":"/missing"}}`, (*lab.Host).PowerOff, "is not Ready"},
		"no image after a shutdown": {`"image":"holdfast.dev/lab/missing:dev"`, (*lab.Host).ShutDown, "Warning: "},
	} {
		t.Run(name, func(t *testing.T) {
			s := startScenario(t, freeHost)
			s.extraWait = evidence.RecoveryWithin + time.Minute
			s.Must(s.InstallPlugin(s.ctx))
			s.changeNextPod(c.container)
			s.markFault()
			s.Must(c.fail(s.host, s.ctx))
			incident := "kubectl get hi " + s.awaitIncident("the release", func(h *v1alpha1.HostIncident) bool { return h.Status.Step == v1alpha1.StepRecovering }).Name
			s.letPass(30 * time.Second)
			s.awaitOutput(incident, "Recovering")
			s.Must(s.host.PowerOn(s.ctx))
			s.Must(s.AwaitNoOpenIncident(s.waitContext()))
			s.awaitOutput("kubectl guard explain -n shop ledger -o wide", c.says)
			s.awaitOutput(incident+" -o wide", v1alpha1.ReasonNoSuccessor)
			s.awaitOutput("kubectl get gsa -n shop ledger", "0/1")
			s.awaitOutput("kubectl get node "+s.host.Name()+" -o jsonpath='[{.spec.taints}]'", "[]")

			s.repairNextPod()
			s.awaitOutput(incident+" -o jsonpath='{.status.outcome}'", string(v1alpha1.OutcomeFailedOver))
			s.awaitOutput("kubectl guard timeline "+s.host.Name(), "was down for")
		})
	}
}

// changeNextPod patches the ledger's container in its template, and leaves the present pods alone.
func (s *scenario) changeNextPod(container string) {
	s.Stage.Run("patch", "-n", cluster.Namespace, s.Workload(), "-p",
		`{"spec":{"updateStrategy":{"type":"OnDelete","rollingUpdate":null},"template":{"spec":{"containers":[{"name":"ledger",`+container+`}]}}}}`)
}

// repairNextPod undoes that, and replaces the scenario's pod.
func (s *scenario) repairNextPod() {
	s.changeNextPod(`"image":"holdfast.dev/lab/ledger:dev","readinessProbe":{"httpGet":{"path":"/readyz"}}`)
	s.Stage.Run("delete", "pod", "-n", cluster.Namespace, s.pod.Name)
	s.Must(s.AwaitServed(s.waitContext()))
	s.Stage.Run("patch", "-n", cluster.Namespace, s.Workload(), "-p", `{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}`)
}

// TestCrashingKubelet damages a file that the kubelet reads at each start.
func TestCrashingKubelet(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.InstallPlugin(s.ctx))
	onHost := func(script string) {
		command, err := s.host.Command(s.ctx, "sh", "-c", script)
		s.Must(err)
		s.Must(command.Run())
	}
	onHost("echo x >/var/lib/kubelet/cpu_manager_state")
	s.extraWait = 2 * time.Minute
	s.markFault()
	s.Must(s.host.Reset(s.ctx))
	s.letPass(90 * time.Second)
	forecasts := map[string]bool{}
	for range 20 {
		for _, subject := range []string{"-n shop ledger", s.host.Name()} {
			out, err := s.Shell(s.ctx, "kubectl guard explain -o wide "+subject)
			if err != nil || !strings.Contains(out, "kubelet's log") {
				t.Errorf("explain %s does not name the kubelet's log: %v\n%s", subject, err, out)
			}
		}
		forecasts[s.Stage.Run("get", "gsa", "-n", "shop", "ledger", "-o", "jsonpath={.status.ifHostDies.outcome} {.status.ifHostDies.reason}")] = true
		s.letPass(3 * time.Second)
	}
	if len(forecasts) != 1 {
		t.Errorf("the forecast has changed among %v", forecasts)
	}
	onHost("rm /var/lib/kubelet/cpu_manager_state")
	s.Must(s.AwaitServed(s.waitContext()))
}
