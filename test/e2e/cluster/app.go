// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// AppSpec describes a ledger workload.
type AppSpec struct {
	// Name of the workload, of its GuardedStatefulApp, and value of the label app of its pods. Its volume outlives a test,
	// so the apps of one lab share a name only if they share Kind and Class too.
	Name string
	// Kind of the workload: StatefulSet or Deployment.
	Kind string
	// Class of its only volume, one of the lab's.
	Class string
	// Unguarded leaves out the GuardedStatefulApp.
	Unguarded bool
	// WhenNotServing is what Holdfast does when the host is alive and the app does not answer: Hold (also when empty)
	// or Fence.
	WhenNotServing v1alpha1.WhenNotServing
	// MinimumProof is the weakest proof that its guard accepts. Default: Holdfast's own.
	MinimumProof v1alpha1.MinimumProof
	// Interval between two lines, in the form of the ledger's flag. Default 10ms.
	Interval string
	// Placement is one line of its pod's spec, such as "nodeSelector: {pool: a}".
	Placement string
	// Share is a further claim that its pods mount writable.
	Share string
}

// Workload returns the workload's name in the form that kubectl takes.
func (r AppSpec) Workload() string {
	return map[string]string{"StatefulSet": "statefulset/", "Deployment": "deployment/"}[r.Kind] + r.Name
}

// Volume returns the name of its volume on the array, and of its PersistentVolume.
func (r AppSpec) Volume() string { return r.Name + "-0" }

// Claim returns the name of its PersistentVolumeClaim.
func (r AppSpec) Claim() string {
	if r.Kind == "StatefulSet" {
		return "data-" + r.Name + "-0"
	}
	return r.Name + "-data"
}

// Args returns the ledger's arguments.
func (r AppSpec) Args() []string {
	var args []string
	if r.Interval != "" {
		args = append(args, "--interval="+r.Interval)
	}
	if r.Class == lab.CephClass {
		args = append(args, "--own-epoch")
	}
	return args
}

func (r AppSpec) manifest() string {
	return map[string]string{"StatefulSet": "statefulset.yaml.tmpl", "Deployment": "deployment.yaml.tmpl"}[r.Kind]
}

// ledgerSpec is the ledger that every cluster has.
var ledgerSpec = AppSpec{Name: LedgerName, Kind: "StatefulSet", Class: "enforcing"}

// App is one ledger: a workload of one pod with a volume, a Service, and a client outside the hosts that follows the
// Service and records the acknowledgements. It is checked by the array's log, the acknowledgements and the ledger's own
// file.
type App struct {
	AppSpec
	// Endpoints records the endpoints of the Service.
	Endpoints *Endpoints

	cluster *Cluster
	acks    string
}

// StartApp starts an app and returns once its client is served and, if it is guarded, its GuardedStatefulApp is Ready.
// An app with the same spec that already runs is kept.
func (s *Cluster) StartApp(ctx context.Context, r AppSpec) (*App, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	a, err := s.deployApp(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.Name, err)
	}
	if !r.Unguarded && !s.options.WithoutHoldfast {
		if err := a.guard(ctx); err != nil {
			return nil, fmt.Errorf("guard %s: %w", r.Name, err)
		}
	}
	return a, a.startClient(ctx)
}

// deployApp makes the volume, starts the workload and follows its Service.
func (s *Cluster) deployApp(ctx context.Context, r AppSpec) (*App, error) {
	a := &App{AppSpec: r, cluster: s}
	if err := s.Lab.CreateVolume(ctx, lab.Volume{Name: r.Volume(), Claim: r.Claim(), Namespace: Namespace, Class: r.Class}); err != nil {
		return nil, err
	}
	if err := a.Deploy(ctx); err != nil {
		return nil, err
	}
	if err := a.followEndpoints(); err != nil {
		return nil, err
	}
	_, err := a.AwaitPod(ctx, r.Name+" to be ready", PodReady)
	return a, err
}

// Deploy creates or updates the app's workload and Services.
func (a *App) Deploy(ctx context.Context) error { return a.apply(ctx, a.manifest()) }

func (a *App) guard(ctx context.Context) error {
	if err := a.apply(ctx, "guard.yaml.tmpl"); err != nil {
		return err
	}
	return a.AwaitReady(ctx)
}

// SetReplicas scales the app, which must be a StatefulSet. Each member has its own volume. It waits until all members
// are ready and the others are gone. Lines acknowledged by other members than the first cannot be checked.
func (a *App) SetReplicas(ctx context.Context, members int) error {
	for n := range members {
		name := fmt.Sprintf("%s-%d", a.Name, n)
		if err := a.cluster.Lab.CreateVolume(ctx, lab.Volume{Name: name, Claim: "data-" + name, Namespace: Namespace, Class: a.Class}); err != nil {
			return err
		}
	}
	if _, err := a.cluster.Kubectl(ctx, "scale", "-n", Namespace, a.Workload(), fmt.Sprintf("--replicas=%d", members)); err != nil {
		return err
	}
	err := watchUntil(ctx, a.cluster.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(Namespace), client.MatchingLabels{"app": a.Name}}, func(now map[string]*corev1.Pod) bool {
		for _, p := range now {
			if !PodReady(p) {
				return false
			}
		}
		return len(now) == members
	})
	if err != nil {
		return fmt.Errorf("scaling %s to %d members: %w", a.Name, members, err)
	}
	return nil
}

// Remove stops the client, and deletes the GuardedStatefulApp and then the workload. The volume and its data stay.
func (a *App) Remove(ctx context.Context) error {
	if err := a.stopClient(ctx); err != nil {
		return err
	}
	pods, err := a.Pods(ctx)
	if err != nil {
		return err
	}
	if _, err := a.cluster.Kubectl(ctx, "delete", "-n", Namespace, "gsa/"+a.Name, "--ignore-not-found"); err != nil {
		return err
	}
	if _, err := a.cluster.Kubectl(ctx, "delete", "-n", Namespace, a.Workload(), "--ignore-not-found"); err != nil {
		return err
	}
	for _, p := range pods {
		if err := a.cluster.AwaitGone(ctx, &p); err != nil {
			return err
		}
	}
	return nil
}

// apply fills the spec into a manifest and applies it.
func (a *App) apply(ctx context.Context, name string) error {
	t, err := template.ParseFiles(filepath.Join(a.cluster.Lab.Root(), "test", "e2e", "manifests", name))
	if err != nil {
		return err
	}
	var yaml bytes.Buffer
	if err := t.Execute(&yaml, a.AppSpec); err != nil {
		return err
	}
	_, err = a.cluster.kubectl(ctx, yaml.Bytes(), "apply", "--server-side", "--force-conflicts", "-f", "-")
	return err
}

// CurrentPod returns the app's pod. If there are two, it returns the one that is not being deleted.
func (a *App) CurrentPod(ctx context.Context) (*corev1.Pod, error) {
	pods, err := a.Pods(ctx)
	if err != nil {
		return nil, err
	}
	if len(pods) == 0 {
		return nil, fmt.Errorf("%s has no pod", a.Name)
	}
	slices.SortFunc(pods, func(p, q corev1.Pod) int { return p.CreationTimestamp.Compare(q.CreationTimestamp.Time) })
	if i := slices.IndexFunc(pods, func(p corev1.Pod) bool { return p.DeletionTimestamp == nil }); i >= 0 {
		return &pods[i], nil
	}
	return &pods[0], nil
}

// Pods returns all pods with the app's label.
func (a *App) Pods(ctx context.Context) ([]corev1.Pod, error) {
	var pods corev1.PodList
	err := a.cluster.Client.List(ctx, &pods, client.InNamespace(Namespace), client.MatchingLabels{"app": a.Name})
	return pods.Items, err
}

// AwaitPod waits until the condition is true for a pod of the app.
func (a *App) AwaitPod(ctx context.Context, what string, reached func(*corev1.Pod) bool) (*corev1.Pod, error) {
	return awaitObject(ctx, a.cluster, &corev1.PodList{}, what, func(p *corev1.Pod) bool {
		return p.Namespace == Namespace && p.Labels["app"] == a.Name && reached(p)
	})
}

// AwaitGuard waits until the condition is true for the app's GuardedStatefulApp, which may be that of a rule.
func (a *App) AwaitGuard(ctx context.Context, what string, reached func(*v1alpha1.GuardedStatefulApp) bool) (*v1alpha1.GuardedStatefulApp, error) {
	return awaitObject(ctx, a.cluster, &v1alpha1.GuardedStatefulAppList{}, what, func(g *v1alpha1.GuardedStatefulApp) bool {
		return g.Namespace == Namespace && strings.TrimSuffix(g.Name, guardedapp.RuleSuffix) == a.Name && reached(g)
	})
}

// AwaitReady waits until the GuardedStatefulApp is Ready.
func (a *App) AwaitReady(ctx context.Context) error {
	_, err := a.AwaitGuard(ctx, a.Name+" to be Ready", func(g *v1alpha1.GuardedStatefulApp) bool {
		return g.Status.ObservedGeneration >= g.Generation && a.cluster.healthy(g)
	})
	return err
}

// PatchGuard applies a JSON merge patch to the app's GuardedStatefulApp.
func (a *App) PatchGuard(ctx context.Context, patch string) error {
	g := &v1alpha1.GuardedStatefulApp{}
	g.Namespace, g.Name = Namespace, a.Name
	return a.cluster.Client.Patch(ctx, g, client.RawPatch(types.MergePatchType, []byte(patch)))
}

// MoveApps moves apps to the host as an administrator would: it cordons the other hosts and deletes the pods
// gracefully. It returns once each app is Ready there and its client is served.
func (s *Cluster) MoveApps(ctx context.Context, host string, apps ...*App) ([]*corev1.Pod, error) {
	placed := make([]*corev1.Pod, len(apps))
	var moving []int
	for i, a := range apps {
		p, err := a.CurrentPod(ctx)
		if err != nil {
			return nil, err
		}
		if placed[i] = p; p.Spec.NodeName != host {
			moving = append(moving, i)
		}
	}
	if len(moving) == 0 {
		return placed, nil
	}
	others := slices.DeleteFunc(s.hostNames(), func(name string) bool { return name == host })
	if _, err := s.Kubectl(ctx, append([]string{"cordon"}, others...)...); err != nil {
		return nil, err
	}
	err := s.movePods(ctx, host, apps, placed, moving)
	_, uncordon := s.Kubectl(ctx, append([]string{"uncordon"}, others...)...)
	return placed, errors.Join(err, uncordon)
}

// movePods deletes the pods of these apps at the same time, and waits for their successors.
func (s *Cluster) movePods(ctx context.Context, host string, apps []*App, placed []*corev1.Pod, moving []int) error {
	for _, i := range moving {
		if err := s.Client.Delete(ctx, placed[i]); err != nil {
			return err
		}
	}
	for _, i := range moving {
		old := placed[i].UID
		moved, err := apps[i].AwaitPod(ctx, apps[i].Name+" on "+host, func(p *corev1.Pod) bool {
			return p.UID != old && p.Spec.NodeName == host && PodReady(p)
		})
		if err != nil {
			return err
		}
		placed[i] = moved
		if err := apps[i].AwaitServed(ctx); err != nil {
			return err
		}
	}
	return nil
}
