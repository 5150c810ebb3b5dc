// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package cni plays both promises on the pod network of kube-router or Cilium, in a namespace that denies by default.
// make test-cni runs it.
package cni

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var (
	shared cluster.Shared
	site   = flag.String("site", string(lab.KubeRouterSite), "of the lab: kube-router or cilium")
)

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(shared.Run("cni", m.Run))
}

// tenantPolicies deny everything but the ledger's clients: the pods of its namespace, and the client outside the hosts.
const tenantPolicies = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: default-deny, namespace: shop}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: clients, namespace: shop}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
  ingress: [{from: [{podSelector: {}}, {ipBlock: {cidr: 10.90.0.20/32}}]}]
  egress: [{to: [{podSelector: {}}]}]
`

type stage struct {
	*cluster.Stage
	// host has the ledger, and no manager.
	host *lab.Host
	pod  *corev1.Pod
}

// newStage isolates the ledger, sees that its probes are then refused, and lets them through as the manual says.
func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, 6*time.Minute, func(ctx context.Context) (err error) {
		shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Site: lab.Site(*site), Agents: true,
			Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
		return err
	})}
	name, err := s.FreeHost(s.Ctx)
	s.Must(err)
	s.host, err = s.Lab.Host(name)
	s.Must(err)
	pods, err := s.MoveApps(s.Ctx, name, s.App)
	s.Must(err)
	s.pod = pods[0]
	s.Must(s.AwaitReady(s.Ctx))

	s.Must(s.Apply(s.Ctx, []byte(tenantPolicies)))
	s.Run("delete", "networkpolicy", "-n", cluster.Namespace, "holdfast-probes", "--ignore-not-found")
	_, err = s.AwaitGuard(s.Ctx, "probes that the policy refuses", func(g *v1alpha1.GuardedStatefulApp) bool {
		return !cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionApplicationHealthy)
	})
	s.Must(err)
	sample, err := os.ReadFile("../../../config/samples/network-policy.yaml")
	s.Must(err)
	adapt := strings.NewReplacer("app.kubernetes.io/name: orders-db", "app: "+s.Name, "# - ipBlock: {cidr: 192.0.2.0/24}", "- ipBlock: {cidr: 10.90.0.100/30}")
	s.Must(s.Apply(s.Ctx, []byte(adapt.Replace(string(sample)))))
	if s.onCilium() {
		s.Must(s.Apply(s.Ctx, []byte(ciliumAdmitsNodes)))
	}
	s.Must(s.AwaitReady(s.Ctx))
	t.Cleanup(func() { s.WantOneWriter(s.App) })
	return s
}

// standby returns the host that has neither the ledger nor Holdfast's leader.
func (s *stage) standby() *lab.Host {
	leader, err := s.Leader(s.Ctx)
	s.Must(err)
	return slices.DeleteFunc(s.Lab.Hosts(), func(h *lab.Host) bool { return h.Name() == s.host.Name() || h.Name() == leader.Spec.NodeName })[0]
}

// connect opens connections to the ledger's Service, from a pod and from the network of another host.
func (s *stage) connect() (all []*cluster.Connection) {
	s.T.Helper()
	for _, seat := range cluster.ClientSpecs(s.standby().Name()) {
		var c *cluster.Connection
		s.Must(await.Every(s.Ctx, time.Second, "the network to admit the client", func() (done bool, err error) {
			if c, err = s.Connect(s.Ctx, seat); err != nil {
				s.T.Log(err) // a host does not know a new client or a new endpoint yet
			}
			return err == nil, nil
		}))
		s.T.Cleanup(func() { c.Close() })
		all = append(all, c)
	}
	return all
}

func TestDeadKubeletMovesNothing(t *testing.T) {
	s := newStage(t)
	connections := s.connect()
	s.KillKubeletAndHold(s.host)
	if said, err := s.Kubectl(s.Ctx, "delete", "pod", "-n", cluster.Namespace, s.pod.Name, "--force"); err == nil || !strings.Contains(said, "holdfast") {
		t.Fatalf("Holdfast does not refuse a forced deletion: %s", said)
	}
	s.Must(s.AwaitServed(s.Ctx))
	s.Must(s.host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
	now, err := s.CurrentPod(s.Ctx)
	if s.Must(err); now.UID != s.pod.UID {
		t.Error("the pod was replaced")
	}
	s.wantOpen(connections)
}

func (s *stage) wantOpen(connections []*cluster.Connection) {
	s.T.Helper()
	for _, c := range connections {
		if !c.IsOpen() {
			s.T.Errorf("the connection of the %s has ended", c.ClientSpec)
		}
	}
}

func TestLostHostIsFencedAndItsConnectionsAreReset(t *testing.T) {
	s := newStage(t)
	connections := s.connect()
	lost := mono.Nanoseconds()
	s.Must(s.host.Hang(s.Ctx, lab.HangDead))
	_, err := s.AwaitAckElsewhere(s.Ctx, s.host.Name(), lost)
	if s.Must(err); s.host.Powered() {
		t.Error("the ledger has moved, and its host has power")
	}
	var beyondReach []*cluster.Connection
	for _, c := range connections {
		if c.InPod && s.onCilium() { // their packets bypass netfilter, as docs/install.md says
			beyondReach = append(beyondReach, c)
			continue
		}
		_, how, err := c.AwaitEnd(s.Ctx)
		if s.Must(err); !errors.Is(how, syscall.ECONNRESET) && !errors.Is(how, syscall.ECONNABORTED) {
			t.Errorf("the connection of the %s has ended with %v", c.ClientSpec, how)
		}
	}
	s.connect()
	s.wantOpen(beyondReach)
	s.Must(s.BringBack(s.Ctx, s.host))
}
