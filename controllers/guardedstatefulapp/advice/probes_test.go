// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// probePostgreSQL reconciles an app with a running pod, no readinessProbe, and a probe of PostgreSQL at this port.
func probePostgreSQL(t *testing.T, port int32) *apptest.Outcome {
	s := apptest.NewCluster()
	s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
	s.App.Spec.Health.Probes[0].TCPSocket, s.App.Spec.Health.Probes[0].PostgreSQL = nil, &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(port)}
	s.Template().Spec.Containers[0].ReadinessProbe = nil
	s.StartPod()
	return s.Reconcile(t)
}

func finding(s *apptest.Outcome, reason string) v1alpha1.Finding {
	for _, f := range s.App.Status.Findings {
		if f.Reason == reason {
			return f
		}
	}
	return v1alpha1.Finding{}
}

func TestProbeOnWrongPort(t *testing.T) {
	saw := probePostgreSQL(t, 5433)
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }, func() bool {
		return meta.FindStatusCondition(saw.App.Status.Conditions, v1alpha1.ConditionObservable).Reason == v1alpha1.ReasonProbesUnheard
	})
	saw.Reconcile()
	if fix := finding(saw, v1alpha1.ReasonReadinessProbeMissing).Fix; !strings.Contains(fix, `"port":5432`) {
		t.Errorf("the suggested readinessProbe does not ask the container's own port: %s", fix)
	}

	var pod corev1.Pod
	if err := saw.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: "db-0"}, &pod); err != nil {
		t.Fatal(err)
	}
	pod.Labels[v1alpha1.LabelHold] = "incident"
	if err := saw.Update(t.Context(), &pod); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	saw.ExpectCondition(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonProbesUnheard, "port 5433")
}

func TestProbeThatPostgreSQLRefuses(t *testing.T) {
	saw := probePostgreSQL(t, 5432)
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		go func() { _, _ = io.WriteString(there, "N"+"E\x00\x00\x00\x0cC28000\x00\x00") }() // no TLS, and no rule for the client
		return here, nil
	}, func() bool { return saw.App.Status.Healthy == "1/1" })
	saw.Reconcile()
	if f := finding(saw, v1alpha1.ReasonProbeLogged); !strings.Contains(f.Message, "pg_hba.conf") {
		t.Errorf("no finding names the remedy: %+v", saw.App.Status.Findings)
	}
}

// TestProbeThatMySQLDelays has a server that greets, and never answers the login.
func TestProbeThatMySQLDelays(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
	s.App.Spec.Health.Probes[0].TCPSocket, s.App.Spec.Health.Probes[0].MySQL = nil, &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(3306)}
	s.StartPod()
	saw := s.Reconcile(t)
	saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		context.AfterFunc(t.Context(), func() { _ = there.Close() })
		go func() { _, _ = io.Copy(io.Discard, there) }()
		go func() { _, _ = io.WriteString(there, "\x03\x00\x00\x00\x0a9\x00") }()
		return here, nil
	}, func() bool { return saw.App.Status.Healthy == "1/1" })
	saw.Reconcile()
	if f := finding(saw, v1alpha1.ReasonProbeLogged); !strings.Contains(f.Message, "CREATE USER 'holdfast-probe'") {
		t.Errorf("no finding names the remedy: %+v", saw.App.Status.Findings)
	}
	if seen, _ := saw.Reconciler.Prober.App("db-0"); !seen.TCPOnly {
		t.Error("an open connection counts as an answer of the application")
	}
}

func TestRefusedProbesPassWithAFinding(t *testing.T) {
	const greeting = "\x03\x00\x00\x00\x0a9\x00"
	at := func(port int32) *v1alpha1.DatabaseProbe { return &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(port)} }
	for remedy, c := range map[string]struct {
		mysql, redis *v1alpha1.DatabaseProbe
		says, reason string
	}{
		"CREATE USER":         {mysql: at(1), says: greeting + "\x03\x00\x00\x02\xff\xf4\x05", reason: v1alpha1.ReasonProbeLogged}, // 1524
		"offline_mode":        {mysql: at(2), says: greeting + "\x03\x00\x00\x02\xff\xd8\x0b", reason: v1alpha1.ReasonProbeBlind},  // 3032
		"user holdfast-probe": {redis: at(3), says: "-NOAUTH x\r\n-WRONGPASS x\r\n", reason: v1alpha1.ReasonProbeBlind},
	} {
		probe := apptest.TCPProbe
		probe.TCPSocket, probe.MySQL, probe.Redis = nil, c.mysql, c.redis
		s := apptest.NewCluster()
		s.App.Spec.Health.Probes = []v1alpha1.Probe{probe}
		s.StartPod()
		saw := s.Reconcile(t)
		saw.ProbeUntil(t, func(context.Context, string, string) (net.Conn, error) {
			here, there := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, there) }()
			go func() { _, _ = io.WriteString(there, c.says) }()
			return here, nil
		}, func() bool { return saw.App.Status.Healthy == "1/1" })
		saw.Reconcile()
		if !strings.Contains(finding(saw, c.reason).Message, remedy) {
			t.Errorf("no finding %s names %q: %+v", c.reason, remedy, saw.App.Status.Findings)
		}
	}
}

func TestProbeOfPgBouncerIsBlind(t *testing.T) {
	for port, want := range map[int32]bool{5432: false, 6432: true} {
		if got := finding(probePostgreSQL(t, port), v1alpha1.ReasonProbeBlind).Message != ""; got != want {
			t.Errorf("port %d has the finding: %t, want %t", port, got, want)
		}
	}
}
