// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/certificate"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// setupAgentClient configures the client of the agents. It makes no requests while agents are disabled.
func setupAgentClient(mgr ctrl.Manager, o options, authority *certificate.Authority, prober *observation.Prober, w *agentclient.Agents) (*agentclient.Agents, error) {
	from := mgr.GetClient()
	own := &clientCertificate{readAuthority: authority.Ensure, clock: clock.RealClock{}, firstRefresh: make(chan struct{}), needed: func(ctx context.Context) (bool, error) {
		settings, err := agentSettings(ctx, from)
		return settings.Enabled, err
	}}
	w.NewClient = func(node string) agentclient.Agent {
		c := call.New(node, own)
		c.Dial = dialNode(from, node, c.Dial)
		return c
	}
	w.ListHosts = func(ctx context.Context) (agentclient.HostList, error) {
		own.awaitFirstRefresh(ctx) // requests without a certificate fail and are repeated a second later
		return listHosts(ctx, from)
	}
	w.Targets, w.OwnHost, w.Log = prober.Targets, o.host, ctrl.Log.WithName("agents")
	w.Owners = prober
	return w, errors.Join(mgr.Add(own), mgr.Add(w))
}

const (
	// certificateCheckEvery is how often the certificate is checked against the authority, certificateRetryEvery while
	// there is none.
	certificateCheckEvery = 30 * time.Second
	certificateRetryEvery = 2 * time.Second
	// certificateTimeout bounds one check.
	certificateTimeout = 10 * time.Second
)

// errNoCertificate is returned until the first certificate exists.
var errNoCertificate = errors.New("no client certificate for the agents yet")

// clientCertificate is the manager's client certificate for the agents. The leader issues it itself, and its key only
// exists in memory. It implements call.Identity and manager.Runnable.
type clientCertificate struct {
	// readAuthority reads the certificate authority. needed reports whether agents are enabled.
	readAuthority func(context.Context) (*authority.Authority, error)
	needed        func(context.Context) (bool, error)
	clock         clock.WithTicker
	// firstRefresh is closed after the first refresh.
	firstRefresh chan struct{}

	mu           sync.Mutex
	own          *identity.Identity
	authorityPEM []byte // the authority's certificate
	renewAt      time.Time
	err          error
}

// NeedLeaderElection implements manager.LeaderElectionRunnable: standbys do not need the authority.
func (b *clientCertificate) NeedLeaderElection() bool { return true }

// Start implements manager.Runnable.
func (b *clientCertificate) Start(ctx context.Context) error {
	b.refresh(ctx)
	close(b.firstRefresh)
	for {
		again := certificateCheckEvery
		if own, _ := b.Identity(); own == nil {
			again = certificateRetryEvery
		}
		timer := b.clock.NewTimer(again)
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-timer.C():
		}
		b.refresh(ctx)
	}
}

// awaitFirstRefresh waits for the first refresh, whether it succeeds or not.
func (b *clientCertificate) awaitFirstRefresh(ctx context.Context) {
	select {
	case <-b.firstRefresh:
	case <-ctx.Done():
	}
}

// refresh issues a new certificate if there is none, if half of its lifetime is over, or if the authority has changed.
// On errors the old one stays.
func (b *clientCertificate) refresh(ctx context.Context) {
	ctx, done := context.WithTimeout(ctx, certificateTimeout)
	defer done()
	wanted, err := b.needed(ctx)
	if err == nil && wanted {
		err = b.renewIfDue(ctx)
	}
	b.mu.Lock()
	said := b.err
	b.err = err
	b.mu.Unlock()
	if err != nil && (said == nil || said.Error() != err.Error()) && ctx.Err() == nil {
		logf.FromContext(ctx).Error(err, "Cannot renew the client certificate for the witness agents, retrying")
	}
}

func (b *clientCertificate) renewIfDue(ctx context.Context) error {
	a, err := b.readAuthority(ctx)
	if err != nil {
		return err
	}
	ca, _, err := a.PEM()
	if err != nil {
		return err
	}
	now := b.clock.Now()
	b.mu.Lock()
	good := b.own != nil && bytes.Equal(ca, b.authorityPEM) && now.Before(b.renewAt)
	good = good && !now.Before(b.own.Certificate().Leaf.NotBefore) // the clock may have been set back
	b.mu.Unlock()
	if good {
		return nil
	}
	certificate, key, err := a.IssueKeyPair(wire.ManagerName, now)
	if err != nil {
		return err
	}
	own, err := identity.Parse(certificate, key, ca)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.own, b.authorityPEM, b.renewAt = own, ca, now.Add(authority.CertificateLifetime/2)
	return nil
}

// Identity returns the present certificate and the trusted authorities.
func (b *clientCertificate) Identity() (*identity.Identity, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.own == nil {
		return nil, errors.Join(errNoCertificate, b.err)
	}
	return b.own, nil
}

// agentSettings reads the settings of the agents from the GuardConfig.
func agentSettings(ctx context.Context, from client.Reader) (v1alpha1.Witness, error) {
	var config v1alpha1.GuardConfig
	if err := from.Get(ctx, types.NamespacedName{Name: v1alpha1.GuardConfigName}, &config); err != nil {
		return v1alpha1.Witness{}, fmt.Errorf("read GuardConfig %s: %w", v1alpha1.GuardConfigName, err)
	}
	return config.Spec.Witness, nil
}

// listHosts returns the Nodes, and whether and where their agents can be reached.
func listHosts(ctx context.Context, from client.Reader) (agentclient.HostList, error) {
	settings, err := agentSettings(ctx, from)
	out := agentclient.HostList{On: settings.Enabled, Port: settings.Port}
	if err != nil || !out.On {
		return out, err
	}
	if out.Port == 0 {
		out.Port = wire.Port
	}
	var nodes corev1.NodeList
	if err := from.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return agentclient.HostList{}, fmt.Errorf("list Nodes: %w", err)
	}
	for i := range nodes.Items {
		out.Hosts = append(out.Hosts, hostOf(&nodes.Items[i]))
	}
	return out, nil
}

func hostOf(n *corev1.Node) agentclient.Host {
	kubelet := observation.KubeletOf(n)
	h := agentclient.Host{KubeletPort: kubelet.Port, Node: n.Name, Zone: n.Labels[corev1.LabelTopologyZone], NoAgent: !manifest.HasAgent(n)}
	if len(kubelet.Addresses) > 0 {
		h.Address = kubelet.Addresses[0]
	}
	for _, c := range n.Status.Conditions {
		h.Ready = h.Ready || c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}
	return h
}
