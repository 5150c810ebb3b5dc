// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package forecasts reads what engine/forecast needs to know about the hosts of an app, and words the result for the app's status.
package forecasts

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/defences"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podsecurity"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Prober has the results of the manager's probes. [observation.Prober] describes its methods.
type Prober interface {
	App(uid string) (evidence.App, bool)
	UnreachableHosts(hosts []string) (unreachable []string, known int)
	SharedAddress(host string) string
}

// Reader reads the input of forecasts.
type Reader struct {
	// Cache reads from the cache, and Live from the API server.
	Cache, Live client.Reader
	Clock       *monotonic.Clock
	Prober      Prober
	// Leases may be nil.
	Leases  *observation.Leases
	Cluster *SharedCluster
	Writes  *dryrun.Inquiry
	// Reviews asks the API server for the manager's own rights, which stores nothing.
	Reviews leaders.Reviewer
}

// Pod is what would become of one pod if its host died now.
type Pod struct {
	forecast.Result
	// IfDark is the result if the host's BMC or hypervisor dies with it.
	IfDark            forecast.Result
	Host, noOtherHost string
	lacksRoom         bool
	// NotCreatedAgain says why nobody would create a successor. It is empty if somebody would.
	NotCreatedAgain string
	// Detaching is set if the host can be fenced only by detaching its volumes, or by a ban.
	Detaching *forecast.Obstacle
	Refusals  []forecast.Refusal
	// Erases names what a fence of the host may erase, if AtRisk has PersistentVolumes that may be on it.
	Erases string
	AtRisk []string
	// Worsens has the neighbours whose outcome is worse beside the app. It is set only for an app that awaits mode Enforce.
	Worsens []string
	// IfAttacherIsLost are further waits if the host also runs the leader of a CSI attacher.
	IfAttacherIsLost []forecast.Term
}

// HasOtherHost reports whether the pod could run on another host.
func (f Pod) HasOtherHost() bool { return f.noOtherHost == "" }

// Forecast asks the engine about each pod of the app that has a host.
func (r *Reader) Forecast(ctx context.Context, s *appstate.State, incidents journal.Incidents) map[types.UID]Pod {
	out := map[types.UID]Pod{}
	cluster := r.Cluster.view(ctx, r)
	others := scheduling.OtherHosts{Cache: r.Cache, Live: r.Live, Nodes: cluster.nodes, Rooms: cluster.rooms, CountsVolumes: true,
		HasIncident: incidents.KeepsPodsAway}
	byHost, byUID := map[string][]forecast.Pod{}, map[string]*corev1.Pod{}
	for i := range s.Guarded.Pods {
		if p := &s.Guarded.Pods[i]; p.Spec.NodeName != "" && !placement.Finished(p) {
			why, _ := others.WhyNone(ctx, p, s.Guarded.Workload) // a read that fails now says nothing about an incident
			pod := podOf(&s.App, string(p.UID), why)
			pod.NoRoom = r.shortageOn(ctx, p.Spec.NodeName, cluster, others)[p.UID]
			pod.LooseClaim = storage.LooseClaim(ctx, r.Cache, p)
			pod.Volumes = guardedapp.GuardedVolumesOf(ctx, r.Cache, p, &s.App)
			pod.Attacher = r.attacherQueue(ctx, p.Spec.NodeName, pod.Volumes)
			pod.SuccessorWaits = gate{s, cluster, others, incidents}.successorWaits(ctx, p)
			if volume := storage.VolumeNeverAttachedAgain(ctx, r.Cache, p); volume != "" {
				pod.SuccessorWaits = "for volume " + volume + ", which is marked for deletion, so that no node can attach it again"
			}
			pod.SuccessorRefusal = r.whyNotCreatedAgain(ctx, p)
			pod.Orphan = pod.SuccessorRefusal != ""
			if !pod.Orphan {
				pod.SuccessorRefusal = podsecurity.SuccessorRefusal(ctx, r.Cache, p)
			}
			byHost[p.Spec.NodeName], byUID[pod.Name] = append(byHost[p.Spec.NodeName], pod), p
		}
	}
	provenOff := journal.ProvenOff(incidents)
	for name, pods := range byHost {
		host, othersPolicy, known := r.hostNow(ctx, s, forecast.Host{Name: name, Pods: pods, Plans: &r.Cluster.plans}, incidents)
		if !known {
			continue // the condition FencingReady says that the Node is missing
		}
		host.Nodes, host.Late = cluster.countFor(name, host.Policy, provenOff)
		host.OnlyControlPlane = slices.Equal(cluster.controlPlane, []string{name})
		host.Attachments, host.Replicas = r.attachmentsOf(ctx, host), withGuarded(r.replicasOn(ctx, name), pods, s.Guarded.Claims)
		r.addBlocklist(ctx, &host, blocklist.Hosts{Nodes: cluster.nodes, Incidents: incidents}, cluster.node(name))
		host.DetachRefused = host.Detaches() && r.Writes.DetachRefused(host)
		var worsens []string
		if guardedapp.AwaitsEnforce(&s.App) {
			worsens = host.WorseBeside(appstate.Key(&s.App), othersPolicy())
		}
		for _, p := range pods {
			p.Refusals = r.Writes.Refusals(ctx, byUID[p.Name], host, s.Capable.MutatingPolicies)
			if byUID[p.Name].Status.Phase == corev1.PodPending && host.AwaitsArming(p) {
				continue // as for a pod that has no host yet
			}
			f := Pod{Result: host.WithTypical(host.Worst(p), p, defences.AgentsAnswer(&s.Config)), IfDark: host.IfDark(p), Host: name, noOtherHost: p.NoOtherHost,
				lacksRoom: p.NoRoom != "", Worsens: worsens, Refusals: p.Refusals, IfAttacherIsLost: r.attacherWaits(ctx, p.Volumes)}
			if f.Outcome == forecast.Moves && r.needsAttacher(ctx, p.Volumes) {
				f.Message += "; that leaves out the wait for another CSI attacher, if this node runs the active one"
			}
			if f.Outcome == forecast.Moves && len(byUID[p.Name].Spec.ResourceClaims) > 0 {
				f.Message += "; whether another node has the device of its ResourceClaim was not checked"
			}
			f.Message += host.IfKubeletDies(p)
			if p.Orphan {
				f.NotCreatedAgain = p.SuccessorRefusal
			}
			if host.OnlyDetaches() {
				f.Detaching = ptr.To(host.WhyNotDetach(p))
			}
			if host.MayEraseVolumes() {
				f.Erases, f.AtRisk = host.Erases(), host.LocalVolumes
			}
			out[types.UID(p.Name)] = f
		}
	}
	return out
}

// ownerMaxAge is how long the forecasts use an answer for which a pod's owners may have been read past the cache.
const ownerMaxAge = time.Minute

func (r *Reader) whyNotCreatedAgain(ctx context.Context, p *corev1.Pod) string {
	ask := func() string { return workloads.WhyNotCreatedAgain(ctx, r.Live, p) }
	if !workloads.AsksOwner(p) {
		return ask()
	}
	return r.Cluster.orphans.Get(string(p.UID), r.Clock.Instant(), ownerMaxAge, ask)
}

func podOf(app *v1alpha1.GuardedStatefulApp, uid, noOtherHost string) forecast.Pod {
	p := forecast.Pod{App: appstate.Key(app), Name: uid, NoOtherHost: noOtherHost, StartsWithin: seconds(app.Spec.Health.StartupSeconds)}
	if asked := app.Spec.OnHostLoss.RestorePoint; asked != nil {
		p.SnapshotWithin = seconds(asked.WithinSeconds)
	}
	return p
}

// neighbourOf returns a pod of another app. Its volumes matter only where they may be detached.
func (r *Reader) neighbourOf(ctx context.Context, app *v1alpha1.GuardedStatefulApp, m v1alpha1.Member, withVolumes bool) forecast.Pod {
	out := podOf(app, m.PodUID, ptr.Deref(m.IfHostDies, v1alpha1.Forecast{}).NoOtherHost)
	if f := m.IfHostDies; f != nil && (f.Reason == v1alpha1.ReasonSuccessorRefused || strings.Contains(f.Message, forecast.NotCreatedAgain)) {
		out.SuccessorRefusal = f.Message
	}
	var p corev1.Pod
	key := types.NamespacedName{Namespace: app.Namespace, Name: m.Pod}
	if withVolumes && r.Cache.Get(ctx, key, &p, client.UnsafeDisableDeepCopy) == nil && !placement.Finished(&p) {
		out.Volumes = guardedapp.GuardedVolumesOf(ctx, r.Cache, &p, app)
		out.LooseClaim = storage.LooseClaim(ctx, r.Cache, &p)
	}
	return out
}

// hostNow completes a host that has its name and the app's own pods, also with the pods of the other apps that guard there. It
// also returns the policy of those apps alone. known is false if the host cannot be read.
func (r *Reader) hostNow(ctx context.Context, s *appstate.State, host forecast.Host, incidents journal.Incidents) (_ forecast.Host, othersPolicy func() verdict.Policy, known bool) {
	name := host.Name
	var node corev1.Node
	apps, err := guardedapp.On(ctx, r.Cache, name, func(app *v1alpha1.GuardedStatefulApp) bool {
		return app.UID != s.App.UID && guardedapp.Guards(app)
	})
	if errors.Join(err, r.Cache.Get(ctx, types.NamespacedName{Name: name}, &node, client.UnsafeDisableDeepCopy)) != nil {
		return forecast.Host{}, nil, false
	}
	host.BootID, host.ProviderID, host.Architecture = observation.BootID(&node), node.Spec.ProviderID, node.Labels[corev1.LabelArchStable]
	host.NotReady = !nodefacts.Ready(&node)
	host.Leaders = leaders.Longest(r.leaderWaits(ctx, &node))
	host.Budget = journal.BudgetFor(name, s.Config.Spec.FenceBudget, incidents, r.Clock.Now())
	profile, err := fenceprofile.Of(ctx, r.Cache, &node)
	if err != nil && !errors.Is(err, fenceprofile.ErrNoProfile) {
		host.NoMethodReason = err.Error()
	}
	devices := power.Addresses(profile, &node)
	host.Methods = fenceprofile.MethodsOf(profile, &node, func(m v1alpha1.FencingMethod) bool { return devices[m.Name] != "" })
	host.Policy = hostpolicy.For(append(apps, s.Guarded), profile, s.Config.Spec)
	if host.Erases() != "" {
		host.LocalVolumes, _ = storage.LocalVolumesOn(ctx, r.Cache, &node) // the cache has answered for the Node
	}
	answers, mayDetach := r.answersOn(s, name), host.MayDetach()
	host.Pods = slices.Grow(slices.Clone(host.Pods), len(apps))
	for _, app := range apps {
		for _, m := range app.Status.Members {
			if m.Host == name {
				host.Pods = append(host.Pods, r.neighbourOf(ctx, &app.GuardedStatefulApp, m, mayDetach))
				answers = answers || m.Healthy == string(metav1.ConditionTrue)
			}
		}
	}
	slices.SortFunc(host.Pods, forecast.ByName)
	host.Maintenance.Left, _, err = v1alpha1.ParseMaintenance(node.Annotations[v1alpha1.AnnotationMaintenance], r.Clock.Now())
	host.Maintenance.Set = err == nil
	host.WantsWatchdog = s.Config.Spec.Witness.Enabled && s.Config.Spec.Witness.Watchdog != nil
	if unreachable, _ := r.Prober.UnreachableHosts([]string{name}); !defences.AgentsAnswer(&s.Config) || r.Leases == nil {
		host.Unobservable = len(unreachable) > 0 && !answers
	}
	if s.Config.Spec.Witness.Enabled && r.Leases != nil { // a watchdog needs only the API server
		if l := r.Leases.AgentLease(name, true, false, r.Clock.Instant()); l.BootID == observation.BootID(&node) {
			host.ResetWithin = l.ResetWithin
		}
	}
	host.Unobservable = host.Unobservable || r.Prober.SharedAddress(name) != ""
	return host, func() verdict.Policy { return hostpolicy.For(apps, profile, s.Config.Spec) }, true
}

// answersOn reports whether a pod of the app on a host passes its probes.
func (r *Reader) answersOn(s *appstate.State, host string) bool {
	return slices.ContainsFunc(s.Guarded.Pods, func(p corev1.Pod) bool {
		a, _ := r.Prober.App(string(p.UID))
		return p.Spec.NodeName == host && a.Serving == evidence.ServingYes
	})
}

// attachmentsOf returns the attachments that the pods of a host use, if they may be detached. One that cannot be
// read is missing, so that its volume does not count as covered.
func (r *Reader) attachmentsOf(ctx context.Context, host forecast.Host) (out []evidence.Attachment) {
	var all storagev1.VolumeAttachmentList
	onHost := client.MatchingFields{indexed.AttachmentNode: host.Name}
	if !host.MayDetach() || r.Cache.List(ctx, &all, onHost, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	var used evidence.Snapshot
	for _, p := range host.Pods {
		used.Writers = append(used.Writers, evidence.Writer{Volumes: p.Volumes})
	}
	for i := range all.Items {
		if seen := storage.DescribeAttachment(ctx, r.Cache, &all.Items[i]); seen.Handle != "" && used.InUse(seen) {
			out = append(out, seen)
		}
	}
	slices.SortFunc(out, func(a, b evidence.Attachment) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// replicasMaxAge is how long the apps of a host share a reading of Longhorn.
const replicasMaxAge = time.Minute

func (r *Reader) replicasOn(ctx context.Context, host string) evidence.Replicas {
	return r.Cluster.replicas.Get(host, r.Clock.Instant(), replicasMaxAge, func() evidence.Replicas {
		var attached storagev1.VolumeAttachmentList
		if err := r.Cache.List(ctx, &attached, client.MatchingFields{indexed.AttachmentNode: host}, client.UnsafeDisableDeepCopy); err != nil {
			return evidence.Replicas{Unread: err.Error()}
		}
		return longhorn.Reader{Cache: r.Cache, Live: r.Live}.Replicas(ctx, host, attached.Items)
	})
}

// withGuarded counts the volumes of an app's claims as guarded. In mode Observe, they lack the label that says so.
func withGuarded(replicas evidence.Replicas, pods []forecast.Pod, claims map[string]bool) evidence.Replicas {
	replicas.Volumes = slices.Clone(replicas.Volumes)
	for _, p := range pods {
		for _, v := range p.Volumes {
			i := slices.IndexFunc(replicas.Volumes, func(of evidence.ReplicatedVolume) bool { return of.Name == v.Handle })
			if i >= 0 && claims[v.Claim] {
				replicas.Volumes[i].Guarded = true
			}
		}
	}
	return replicas
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
