// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// The API's defaults, for objects that no API server has seen yet. TestDefaultsAreThoseOfTheAPI compares them.
const (
	defaultConfirmAfterSeconds = 15
	defaultStartupSeconds      = 120
	defaultTimeoutSeconds      = 5
	defaultSettleSeconds       = 20
)

var defaultProviders = []string{"aws", "azure", "gce", "hcloud"}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }

// forecast asks the manager's forecast about an app with default settings, on one node of each kind.
func (p *planner) forecast() {
	pod := forecast.Pod{App: "some/app", Name: "pod", StartsWithin: seconds(defaultStartupSeconds)}
	for _, driver := range p.drivers {
		pod.Volumes = append(pod.Volumes, evidence.Volume{Driver: driver})
	}
	type kind struct {
		profile  *v1alpha1.FencingProfile
		provider string
		compact  bool
	}
	seen := map[kind]bool{}
	for i := range p.nodes {
		n := &p.nodes[i]
		k := kind{p.profileOf(n), provider(n), compact(*n)}
		if seen[k] || !isLinux(n) || leaders.RunsControlPlane(n) && !k.compact {
			continue
		}
		seen[k] = true
		host := p.hostLike(n, k.profile, pod)
		result := host.Worst(pod)
		p.expect(fmt.Sprintf("If a node like %s is lost, %s.", n.Name, result.Message), result)
		if gone, trusted := host.OnceGone(pod); trusted && result.Outcome != forecast.Moves {
			p.expect(fmt.Sprintf("If it is terminated, and older than providers.minNodeAgeSeconds of the GuardConfig, %s.", gone.Message), gone)
		}
	}
	p.Shorten = append(p.Shorten, "Each part is a limit that is rarely used up. To lower the limits, set health.startupSeconds of an app to the time that its start takes, and timeoutSeconds of a method to what its devices need.")
}

func (p *planner) expect(sentence string, r forecast.Result) {
	var parts []string
	for _, t := range r.Terms {
		parts = append(parts, fmt.Sprintf("%s for %s", t.Takes, t.Setting))
	}
	if len(parts) > 0 {
		sentence += " That is " + strings.Join(parts, ", ") + "."
	}
	p.Expect = append(p.Expect, sentence)
}

// hostLike returns a node as it will be when the plan is applied, and its fence devices answer.
func (p *planner) hostLike(n *corev1.Node, profile *v1alpha1.FencingProfile, pod forecast.Pod) forecast.Host {
	var app inventory.App
	app.Namespace, app.Name, _ = strings.Cut(pod.App, "/")
	app.Spec.OnHostLoss.ConfirmAfterSeconds = defaultConfirmAfterSeconds
	config := p.config.Spec
	config.Providers = cmp.Or(config.Providers, &v1alpha1.Providers{Trusted: defaultProviders})
	host := forecast.Host{Name: n.Name, ProviderID: n.Spec.ProviderID, Nodes: len(p.nodes), Pods: []forecast.Pod{pod}, Blocklists: p.blocklists,
		Policy: inventory.PolicyFor([]inventory.App{app}, profile, config), Budget: plan.Budget{Max: 1}}
	if profile != nil {
		for _, level := range profile.Spec.Levels {
			for _, m := range level.Methods {
				if m.Detach == nil && (m.Device == nil || hasDevice(m.Device, n.Name)) {
					host.Methods = append(host.Methods, forecast.Method{Name: m.Name,
						Timeout: seconds(cmp.Or(m.TimeoutSeconds, defaultTimeoutSeconds)), Settle: seconds(cmp.Or(m.SettleSeconds, defaultSettleSeconds))})
				}
			}
		}
	}
	if compact(*n) {
		host.Leaders = leaders.Longest(leaders.Waits(p.ctx, p.from, func(client.ObjectKey) bool { return true }))
	}
	return host
}

func hasDevice(d *v1alpha1.DeviceMethod, node string) bool {
	return len(d.Hosts) == 0 || d.HostTemplate != nil || slices.ContainsFunc(d.Hosts, func(h v1alpha1.HostDevice) bool { return h.NodeName == node })
}
