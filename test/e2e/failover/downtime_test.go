// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"math"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestDowntimeCounter compares the counter in a real Prometheus with what the ledger's client has seen.
func TestDowntimeCounter(t *testing.T) {
	for name, fail := range map[string]func(*scenario){
		"an app that hangs": func(s *scenario) {
			s.signalLedger(syscall.SIGSTOP)
			s.letPass(40 * time.Second)
			s.signalLedger(syscall.SIGCONT)
		},
		"a lost node": func(s *scenario) {
			s.Must(s.host.PowerOff(s.ctx))
			s.awaitIncident("Recovered", conditionIsTrue(v1alpha1.ConditionRecovered))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startScenario(t, freeHost)
			prometheus, err := s.StartPrometheus(s.ctx)
			s.Must(err)
			defer func() { s.Must(prometheus.Stop(s.ctx)) }()
			counted := func() (seconds float64) {
				s.letPass(3 * cluster.ScrapeInterval)
				s.poll("the counter of an app that serves", func() (bool, error) {
					found, err := prometheus.Query(s.ctx, "sum(holdfast_app_down_seconds_total) and max(holdfast_workloads_down) == 0")
					if len(found) == 1 {
						seconds = float64(found[0].Value)
					}
					return len(found) == 1, err
				})
				return seconds
			}
			before := counted()
			began := mono.Nanoseconds() - time.Second.Nanoseconds()
			s.markFault()
			fail(s)
			s.Must(s.AwaitServed(s.waitContext()))
			told, seen := counted()-before, s.longestSilence(began).Seconds()
			t.Logf("the counter says %.1f s, and the client has seen %.1f s", told, seen)
			if math.Abs(told-seen) > 3 {
				t.Error("they differ by more than 3 s")
			}
		})
	}
}

func (s *scenario) signalLedger(signal syscall.Signal) {
	ledger, err := s.ProcessOf(s.pod, "ledger")
	s.Must(err)
	s.Must(ledger.Signal(signal))
}

// TestMemberThatFailsFirst has two members. One stops answering before its node is lost, and its successor never becomes Ready.
func TestMemberThatFailsFirst(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.InstallPlugin(s.ctx))
	s.Stage.Run("cordon", s.host.Name())
	s.Must(s.SetReplicas(s.waitContext(), 2))
	s.Stage.Run("uncordon", s.host.Name())
	s.awaitOutput("kubectl get gsa -n shop ledger -o jsonpath='{.status.usuallyServing}'", "2")
	s.changeNextPod(`"readinessProbe":{"httpGet":{"path":"/missing"}}`)
	s.markFault()
	s.signalLedger(syscall.SIGSTOP)
	s.awaitOutput("kubectl get gsa -n shop ledger", "1/2")
	s.letPass(5 * time.Second)
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitOutput("kubectl get hi -o wide", "is not Ready")
	const everything = "kubectl get hi,gsa -A -o wide; kubectl guard status; kubectl guard explain shop/ledger; kubectl guard timeline --since 1m\n" +
		`kubectl get hi -o jsonpath='{range .items[?(@.status.step!="Closed")]}Recovered={.status.conditions[?(@.type=="Recovered")].status}{end}'`
	for _, change := range []func(){func() { s.letPass(30 * time.Second) }, s.bringHostBack} {
		change()
		out, err := s.Shell(s.ctx, everything)
		s.Must(err)
		t.Log(out)
		saysRecovered := strings.Contains(out, "Recovered=True") || strings.Contains(out, "serve again")
		if saysRecovered || !strings.Contains(out, " 1 down.") || !strings.Contains(out, "had fewer than its 2 serving members") {
			t.Error("something says that the app has recovered, or nothing that it is down")
		}
	}
	s.repairNextPod()
	s.Must(s.SetReplicas(s.waitContext(), 1))
}

func (s *scenario) bringHostBack() {
	s.Must(s.host.PowerOn(s.ctx))
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
}
