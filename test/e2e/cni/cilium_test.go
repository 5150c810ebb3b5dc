// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cni

import (
	"context"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// ciliumAdmitsNodes admits the witness agents as docs/install.md says.
const ciliumAdmitsNodes = `
apiVersion: cilium.io/v2
kind: CiliumNetworkPolicy
metadata: {name: holdfast-agents, namespace: shop}
spec:
  endpointSelector: {matchLabels: {app: ledger}}
  ingress: [{fromEntities: [remote-node]}]
`

// identitySettles is longer than Cilium waits before it uses a new identity, which is 5 s.
const identitySettles = 12 * time.Second

func (s *stage) onCilium() bool { return s.Lab.Site() == lab.CiliumSite }

// TestCiliumDropsNothingForAHold needs -site cilium. The label of a hold gives the pod another identity, by which
// policies are enforced, and a node without the API server learns of neither.
func TestCiliumDropsNothingForAHold(t *testing.T) {
	t.Run("the kubelet dies", func(t *testing.T) {
		s := newStage(t)
		s.checkUnnoticed(func(*lab.Host) {
			s.KillKubeletAndHold(s.host)
			s.awaitIdentity(true)
		})
	})
	t.Run("the node loses the API server", func(t *testing.T) {
		s := newStage(t)
		s.checkUnnoticed(func(*lab.Host) {
			s.Must(s.host.Cut(s.Ctx, fault.API, fault.Both))
			_, err := s.AwaitPod(s.Ctx, "the hold", func(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" })
			s.Must(err)
			s.AwaitNotReady(s.host)
		})
	})
	t.Run("the kubelet dies while the node of the clients has no API server", func(t *testing.T) {
		s := newStage(t)
		s.checkUnnoticed(func(clients *lab.Host) {
			s.Must(clients.Cut(s.Ctx, fault.API, fault.Both))
			s.Must(s.host.KillKubelet(s.Ctx))
			s.awaitIdentity(true)
		})
	})
}

// checkUnnoticed has clients use old and new connections from before a hold until after it.
func (s *stage) checkUnnoticed(hold func(clients *lab.Host)) {
	clients, connections := s.standby(), s.connect()
	writer, err := s.StartHostClient(s.Ctx, cluster.ClientSpec{Host: clients.Name(), InPod: true})
	s.Must(err)
	defer func() { s.Must(writer.Stop(s.Ctx)) }()
	s.Must(writer.AwaitServed(s.Ctx))
	began, denied := mono.Nanoseconds(), s.deniedPackets()
	if denied == 0 {
		s.T.Fatal("Cilium has not counted the probes that it refused at first")
	}
	keepConnecting := func() {
		until := time.Now().Add(identitySettles)
		s.Poll("the identity to settle", func(ctx context.Context) (bool, error) {
			c, err := s.Connect(ctx, cluster.ClientSpec{Host: clients.Name(), InPod: true})
			if err != nil {
				return false, err
			}
			return time.Now().After(until), c.Close()
		})
	}

	hold(clients)
	keepConnecting()
	for _, h := range []*lab.Host{clients, s.host} {
		s.Must(h.Heal(s.Ctx, fault.API, fault.Both))
	}
	s.Must(s.host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
	s.awaitIdentity(false)
	keepConnecting()

	s.Must(writer.AwaitServed(s.Ctx))
	pause, err := writer.LongestPause(began, mono.Nanoseconds())
	s.Must(err)
	s.T.Logf("the longest pause between two acknowledgements was %s", pause)
	if more := s.deniedPackets() - denied; more > 0 {
		s.T.Errorf("Cilium's policies have dropped %.0f packets", more)
	}
	if s.Endpoints.NotReadyFor(began, mono.Nanoseconds()) > 0 {
		s.T.Errorf("the endpoint was withdrawn: %+v", s.Endpoints.Changes())
	}
	s.wantOpen(connections)
}

func (s *stage) awaitIdentity(held bool) {
	s.T.Helper()
	s.Poll("the pod's identity to follow its labels", func(context.Context) (bool, error) {
		labels := s.Run("get", "ciliumendpoint", "-n", cluster.Namespace, s.pod.Name, "-o=jsonpath={.status.identity.labels}")
		return strings.Contains(labels, v1alpha1.LabelHold) == held, nil
	})
}

var deniedMetric = regexp.MustCompile(`(?m)^cilium_drop_count_total\{.*reason="Policy denied".*\} (.+)$`)

// deniedPackets returns how many packets the policies have dropped on all hosts.
func (s *stage) deniedPackets() (sum float64) {
	request, err := http.NewRequestWithContext(s.Ctx, http.MethodGet, "http://"+lab.CiliumMetrics+"/metrics", nil)
	s.Must(err)
	for _, h := range s.Lab.Hosts() {
		answer, err := (&http.Transport{DialContext: s.Lab.Dialer(h.Name()), DisableKeepAlives: true}).RoundTrip(request)
		s.Must(err)
		text, err := foreign.ReadAll(answer.Body, 8<<20)
		answer.Body.Close()
		s.Must(err)
		for _, match := range deniedMetric.FindAllStringSubmatch(string(text), -1) {
			count, err := strconv.ParseFloat(match[1], 64)
			s.Must(err)
			sum += count
		}
	}
	return sum
}
