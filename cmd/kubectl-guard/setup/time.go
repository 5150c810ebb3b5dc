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
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// The API's defaults, for objects that no API server has seen yet. TestDefaultsAreThoseOfTheAPI compares them.
const (
	defaultConfirmAfterSeconds = 15
	defaultStartupSeconds      = 120
	defaultTimeoutSeconds      = 5
	defaultSettleSeconds       = 20
	defaultFenceBudget         = 2
)

var defaultProviders = []string{"aws", "azure", "gce", "hcloud"}

// typicalApp is the name of the app that the forecasts are for.
const typicalApp = "some/app"

// maxKinds limits the kinds of node that get a forecast.
const maxKinds = 6

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }

// forecast asks the manager's forecast about an app with default settings, on one node of each kind.
func (p *planner) forecast() {
	if p.runs(autopilot) || older(p.ServerVersion, oldestKubernetes) {
		return
	}
	pod, servers := p.typicalPod(), p.namesOf(leaders.RunsControlPlane)
	anyTakes := len(p.namesOf(takesApps)) > 0
	kinds, said := map[string]bool{}, map[string]bool{}
	for i := range p.nodes {
		n := &p.nodes[i]
		if !takesApps(n) && (anyTakes || !mayRunApps(n)) {
			continue
		}
		if slices.Equal(servers, []string{n.Name}) {
			p.Expect = append(p.Expect, fmt.Sprintf("If %s is lost, no pod moves, because it runs the only API server.", n.Name))
			continue
		}
		selecting, thwarted := p.profilesOf(n), p.thwartedByMetal3(n)
		kind := fmt.Sprint(selecting, thwarted, provider(n), compact(*n), p.hasWatchdog(n), n.Labels[corev1.LabelArchStable], cmp.Or(selecting...).methodsOf(n))
		if kinds[kind] {
			continue
		}
		kinds[kind] = true
		sentences := p.describe(n, pod)
		if thwarted {
			sentences = []string{"the pod may stay held, because Holdfast cannot keep Metal3 from powering the node on again."}
		} else if compact(*n) && len(servers) == 2 {
			sentences[0] += " All that needs an etcd that does not run on the two nodes of the control plane."
		}
		if all := strings.Join(sentences, " "); !said[all] && len(said) < maxKinds {
			said[all], sentences[0] = true, "If a node like "+n.Name+" is lost, "+sentences[0]
			p.Expect = append(p.Expect, sentences...)
		}
	}
}

// typicalPod has a volume of each driver.
func (p *planner) typicalPod() forecast.Pod {
	pod := forecast.Pod{App: typicalApp, Name: "pod", StartsWithin: seconds(defaultStartupSeconds)}
	for _, driver := range p.drivers {
		pod.Volumes = append(pod.Volumes, evidence.Volume{Claim: "data", Driver: driver, Handle: "volume", Name: driver, OneHost: true})
	}
	if !p.sharedStorage {
		pod.NoOtherHost = "its volume is on the node's own disk"
	} else if len(p.namesOf(takesApps)) < 2 {
		pod.NoOtherHost = "no other node takes applications"
	}
	return pod
}

// describe words the forecasts for a node. The first sentence lacks its beginning.
func (p *planner) describe(n *corev1.Node, pod forecast.Pod) []string {
	host := p.hostLike(n, pod, v1alpha1.MinimumProofPowerOff)
	worst := host.Worst(pod)
	sentences := []string{worst.Message + "."}
	if worst.Outcome == forecast.Moves {
		sentences[0] = fmt.Sprintf("the pod typically starts on another node after %s if the node loses power, and after %s if it hangs. %s",
			host.Typical(forecast.PowerLoss, pod, p.agents), host.Typical(forecast.Hang, pod, p.agents), limitOf(worst))
	} else if host.Bans() || host.ResetWithin > 0 {
		sentences[0] = "and its app has default settings, " + sentences[0]
	}
	if gone, trusted := host.OnceGone(pod); trusted && worst.Outcome != forecast.Moves && pod.NoOtherHost == "" {
		sentences = append(sentences, fmt.Sprintf("If it is terminated, and older than providers.minNodeAgeSeconds of the GuardConfig, the pod typically starts on another node after %s. %s",
			host.TypicalOnceGone(pod), limitOf(gone)))
	}
	if pod.NoOtherHost == "" {
		sentences = append(sentences, p.describeDark(n, host, pod)...)
	}
	return sentences
}

func limitOf(r forecast.Result) string {
	return fmt.Sprintf("The application's start comes on top. If every timeout is used up, %s. That is %s.", r.Message, termsOf(r))
}

func termsOf(r forecast.Result) string {
	var parts []string
	for _, t := range r.Terms {
		parts = append(parts, fmt.Sprintf("%s for %s", t.Takes, t.Setting))
	}
	return strings.Join(parts, ", ")
}

// appAccepting returns the apps of a node that has one, with default settings but for its minimumProof.
func appAccepting(proof v1alpha1.MinimumProof) []guardedapp.App {
	var app guardedapp.App
	app.Namespace, app.Name, _ = strings.Cut(typicalApp, "/")
	app.Spec.OnHostLoss.ConfirmAfterSeconds, app.Spec.OnHostLoss.MinimumProof = defaultConfirmAfterSeconds, proof
	return []guardedapp.App{app}
}

// hostLike returns a node as it will be when the plan is applied. The steps for a proof that is asked for are taken to be done.
func (p *planner) hostLike(n *corev1.Node, pod forecast.Pod, proof v1alpha1.MinimumProof) forecast.Host {
	config := p.config.Spec
	config.Providers = cmp.Or(config.Providers, &v1alpha1.Providers{Trusted: defaultProviders})
	host := forecast.Host{Name: n.Name, ProviderID: n.Spec.ProviderID, Architecture: n.Labels[corev1.LabelArchStable], Nodes: len(p.nodes),
		Pods: []forecast.Pod{pod}, Blocklists: p.blocklists || p.asks(Blocklist), Budget: journal.BudgetFor(n.Name, config.FenceBudget, nil, time.Time{})}
	var selected *v1alpha1.FencingProfile
	if selecting := p.profilesOf(n); len(selecting) > 1 {
		host.NoMethodReason = fenceprofile.ErrConflicted.Error()
	} else if len(selecting) == 1 {
		selected, host.Methods = &selecting[0].FencingProfile, selecting[0].methodsOf(n)
	}
	host.Policy = hostpolicy.For(appAccepting(proof), selected, config)
	for _, v := range pod.Volumes {
		host.Attachments = append(host.Attachments, evidence.Attachment{Name: v.Driver, Volume: v.Claim, Driver: v.Driver, Handle: v.Handle, App: pod.App,
			OneHost: true, Attached: true, DriverFinalizer: true})
		if v.Driver == evidence.LonghornDriver { // by default, every node has replicas
			host.Replicas.Volumes = []evidence.ReplicatedVolume{{Guarded: true, Attached: true, InUse: true, Here: true, Others: []string{"another"},
				Patience: p.replicaTimeout}}
		}
	}
	if host.Bans() && host.Blocklists && p.agents {
		host.Storage = host.WithBlocklist().Storage
	}
	if p.hasWatchdog(n) {
		host.ResetWithin = resetWithin(config.Witness.Watchdog)
	}
	if compact(*n) {
		host.Leaders = leaders.Longest(leaders.Waits(p.ctx, p.from, func(client.ObjectKey) bool { return true }))
	}
	return host
}

// methodsOf returns the methods of a node as the manager reads them. Devices that the manager has yet to try are taken to answer.
// The profile may be nil.
func (f *profile) methodsOf(n *corev1.Node) []forecast.Method {
	if f == nil {
		return nil
	}
	behind := f.changed() || f.Status.ObservedGeneration != f.Generation || len(f.Status.Readiness) == 0
	untried := behind && !slices.ContainsFunc(f.Status.Readiness, func(h v1alpha1.HostReadiness) bool { return h.NodeName == n.Name })
	methods := fenceprofile.MethodsOf(&f.FencingProfile, n, func(m v1alpha1.FencingMethod) bool { return covers(m, n.Name) })
	for i := range methods {
		m := &methods[i]
		if untried || f.changesBMC(m.Name, n.Name) {
			m.Problem = ""
		}
		m.Timeout, m.Settle = cmp.Or(m.Timeout, seconds(defaultTimeoutSeconds)), cmp.Or(m.Settle, seconds(defaultSettleSeconds))
	}
	return methods
}

func (f *profile) methodsBesideBlocklist(n *corev1.Node) []forecast.Method {
	return slices.DeleteFunc(f.methodsOf(n), func(m forecast.Method) bool { return m.Blocklists })
}

// covers reports whether a method names devices for a node. The profile's status says whether their addresses are any good. The
// manager asks package power, which would link gRPC into the plugin.
func covers(m v1alpha1.FencingMethod, node string) bool {
	lacks := func(d v1alpha1.DeviceMethod) bool {
		forAll := d.HostTemplate != nil || d.Address != "" || d.Driver == "ec2"
		return !forAll && !slices.ContainsFunc(d.Hosts, func(h v1alpha1.HostDevice) bool { return h.NodeName == node })
	}
	switch {
	case m.Device != nil:
		return !lacks(*m.Device)
	case m.IPMI != nil:
		return !lacks(v1alpha1.DeviceMethod{Hosts: m.IPMI.Hosts})
	}
	return !slices.ContainsFunc(m.Devices, lacks)
}
