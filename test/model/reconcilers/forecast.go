// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/forecasts"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// Forecast returns, by app, the member of its status that is on the host. The forecasts, the check of the devices and the dry runs
// are the manager's own. The rest of the apps' controller is played here.
func Forecast(leader scenario.Manager) (members map[string]v1alpha1.Member, err error) {
	p := leader.(*process)
	p.watch()
	before := slices.Concat(p.all("FencingProfile"), p.all("GuardedStatefulApp"))
	p.group("webhook", p.renderWebhook, p.WebhookOnHost())
	p.run(func() { members, err = p.forecast() })
	for _, o := range before { // nobody would keep their statuses current
		p.replace(o.DeepCopyObject().(client.Object))
	}
	return members, err
}

func (p *process) forecast() (map[string]v1alpha1.Member, error) {
	if err := p.checkDevices(); err != nil {
		return nil, err
	}
	clock := clocktesting.NewFakeClock(world.Epoch) // the world does not wait for the dry runs
	tester := dryrun.NewWithClients(api{process: p, cached: true}, statusAPI{api{process: p}}, monotonic.NewClock(clock), admission.DefaultNamespace)
	for range 2 { // in the second round, each app finds its neighbours' members
		if _, err := p.forecastApps(tester); err != nil {
			return nil, err
		}
	}
	if err := tester.ReadConfig(p.ctx); err != nil {
		return nil, err
	}
	clock.Step(time.Minute)
	for due := true; due; {
		due = tester.TryNext(p.ctx)
	}
	return p.forecastApps(tester)
}

// checkDevices has the real reconciler write the readiness of the profile.
func (p *process) checkDevices() error {
	checks := *p.checks
	checks.Client = statusAPI{api{process: p, cached: true}}
	_, err := checks.Reconcile(context.WithValue(p.ctx, regularCheck, true), ctrl.Request{NamespacedName: client.ObjectKey{Name: profileName}})
	for _, o := range p.all("FencingProfile") {
		profile := o.(*v1alpha1.FencingProfile).DeepCopy()
		for _, level := range profile.Spec.Levels {
			m := level.Methods[0]
			if m.Device != nil { // a forecast tells by the fence agent whether a device outlives its host
				m.Device.Driver = "agent"
				m.Device.Options = map[string]string{"agent": cmp.Or(when(p.Device(m.Name).Apart, "fence_apc"), "fence_ipmilan")}
			}
		}
		p.replace(profile)
	}
	return err
}

// forecastApps writes the members of each app, in which its neighbours read them.
func (p *process) forecastApps(tester *dryrun.Tester) (map[string]v1alpha1.Member, error) {
	cache := api{process: p, cached: true}
	incidents, err := history.List(p.ctx, cache)
	if err != nil {
		return nil, err
	}
	onHost := map[string]v1alpha1.Member{}
	reader := forecasts.Reader{Cache: cache, Live: api{process: p}, Reviews: cache, Clock: p.hosts.Clock, Leases: p.hosts.Leases,
		Prober: sensors{p.store}, Cluster: &forecasts.SharedCluster{}}
	for _, o := range p.all("GuardedStatefulApp") {
		s, err := p.readApp(o.(*v1alpha1.GuardedStatefulApp))
		if err != nil {
			return nil, err
		}
		reader.Writes = tester.Inquire(&s.Guarded)
		said := reader.Forecast(p.ctx, s, incidents)
		reader.Writes.Close()
		s.App.Status.Members = nil
		for _, pod := range s.LivePods() {
			probed, _ := reader.Prober.App(string(pod.UID))
			m := v1alpha1.Member{Pod: pod.Name, PodUID: string(pod.UID), Host: pod.Spec.NodeName, Healthy: probed.Serving.String()}
			if f, known := said[pod.UID]; known {
				m.IfHostDies, m.IfHostGoesDark = f.Status(s.App.Namespace)
			}
			s.App.Status.Members = append(s.App.Status.Members, m)
			if m.Host == p.Host.Name {
				onHost[appstate.Key(&s.App)] = m
			}
		}
		p.replace(&s.App)
	}
	return onHost, nil
}

// readApp reads as much about an app as its forecast needs. It leaves out the scheduling gate, because a pod of the world passes that
// without a write that could be refused.
func (p *process) readApp(app *v1alpha1.GuardedStatefulApp) (s *appstate.State, err error) {
	cache := api{process: p, cached: true}
	s = &appstate.State{App: *app.DeepCopy()}
	s.App.Spec.Health.StartupSeconds = seconds(world.DetachTime + world.StartTime + world.ProbeEvery)
	s.Guarded, err = guardedapp.Resolve(p.ctx, cache, s.App)
	return s, errors.Join(err, cache.Get(p.ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &s.Config))
}

// renderWebhook renders the webhook for the apps' pods whose only server runs on the host.
func (s *store) renderWebhook() {
	if !s.WebhookOnHost() {
		return
	}
	const name = "policy"
	put(s, &admissionv1.ValidatingWebhookConfiguration{}, name, func(o *admissionv1.ValidatingWebhookConfiguration) {
		pods := admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}}
		noServer := metav1.LabelSelectorRequirement{Key: name, Operator: metav1.LabelSelectorOpDoesNotExist}
		o.Webhooks = []admissionv1.ValidatingWebhook{{
			Name:           "policy.example.org",
			ClientConfig:   admissionv1.WebhookClientConfig{Service: &admissionv1.ServiceReference{Namespace: name, Name: name}},
			Rules:          []admissionv1.RuleWithOperations{{Operations: []admissionv1.OperationType{admissionv1.OperationAll}, Rule: pods}},
			ObjectSelector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{noServer}},
		}}
	})
	put(s, &discoveryv1.EndpointSlice{}, name+"/"+name, func(o *discoveryv1.EndpointSlice) {
		o.Labels = map[string]string{discoveryv1.LabelServiceName: name}
		o.Endpoints = []discoveryv1.Endpoint{{NodeName: new(s.Host.Name), TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: name}}}
	})
	put(s, &corev1.Pod{}, name+"/"+name, func(o *corev1.Pod) {
		o.Labels = map[string]string{name: "server"}
		o.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
	})
}

// UnreachableHosts implements forecasts.Prober for a host whose kubelet reports.
func (s sensors) UnreachableHosts(hosts []string) (unreachable []string, known int) {
	port := s.Port()
	return when(!port.HasAnswer || port.Failing, hosts), len(hosts)
}

func (sensors) SharedAddress(string) string { return "" }

// statusAPI knows dry runs of a status, and stores any other status without rendering its object again.
type statusAPI struct{ api }

func (a statusAPI) Status() client.SubResourceWriter { return a.SubResource("status") }

func (a statusAPI) SubResource(string) client.SubResourceClient { return statusWriter{api: a.api} }

type statusWriter struct {
	client.SubResourceClient
	api api
}

func (w statusWriter) Update(ctx context.Context, o client.Object, opts ...client.SubResourceUpdateOption) error {
	return w.write(ctx, o, (&client.SubResourceUpdateOptions{}).ApplyOptions(opts).DryRun)
}

func (w statusWriter) Patch(ctx context.Context, o client.Object, _ client.Patch, opts ...client.SubResourcePatchOption) error {
	return w.write(ctx, o, (&client.SubResourcePatchOptions{}).ApplyOptions(opts).DryRun)
}

func (w statusWriter) write(ctx context.Context, o client.Object, dryRun []string) error {
	return w.api.write(ctx, world.Write{Verb: "update", Kind: kindOf(o) + "/status", Name: o.GetName()}, func() error {
		if len(dryRun) == 0 {
			w.api.replace(o.DeepCopyObject().(client.Object))
		}
		return nil
	})
}
