// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scan

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// Outcome is what a failure does to a pod. For a lost host of a guarded pod, it is that of the manager's forecast.
type Outcome string

// Outcomes. Meanings explains them.
const (
	MayWriteTwice   Outcome = "MayWriteTwice"
	LosesFiles      Outcome = "LosesFiles"
	StaysDown       Outcome = "StaysDown"
	WaitsForVolume  Outcome = "WaitsForVolume"
	WaitsForHost    Outcome = "WaitsForHost"
	LosesTraffic    Outcome = "LosesTraffic"
	NoForecast      Outcome = "NoForecast"
	KeepsServing    Outcome = "KeepsServing"
	StaysHeld               = Outcome(v1alpha1.OutcomeStaysHeld)
	RestartsInPlace         = Outcome(v1alpha1.OutcomeRestartsInPlace)
	Moves                   = Outcome(v1alpha1.OutcomeMoves)
)

// Meaning explains an outcome.
type Meaning struct {
	Outcome Outcome
	Means   string
}

// Meanings has all outcomes, the worst first. Times are those of Kubernetes' defaults.
var Meanings = []Meaning{
	{MayWriteTwice, "after about 6 minutes another pod starts on the volume, although the first may still write"},
	{LosesFiles, "after about 6 minutes another pod starts on another node, without the files of its hostPath volume"},
	{StaysDown, "the pod is not replaced until its node is back or a person steps in"},
	{WaitsForVolume, "after about 6 minutes there is a new pod, but it cannot get the volume until the node is back or a person steps in"},
	{WaitsForHost, "the volume is on the node's own disk, so the pod can run nowhere else"},
	{LosesTraffic, "the pod runs on, but its Services drop it after about 50 s, until the kubelet is back"},
	{StaysHeld, "Holdfast holds the pod until a person acts or the node is back: kubectl guard explain NAMESPACE/APP says why"},
	{NoForecast, "no manager has made a forecast for this pod: kubectl guard status says whether one runs"},
	{RestartsInPlace, "Holdfast has the node booted again, because the pod can run nowhere else"},
	{Moves, "Holdfast proves that the node cannot write, and the pod starts on another"},
	{KeepsServing, "Holdfast holds the pod, and it keeps its traffic"},
}

// worse returns the worse of two outcomes. The empty one is the best.
func worse(a, b Outcome) Outcome {
	for _, m := range Meanings {
		if m.Outcome == a || m.Outcome == b {
			return m.Outcome
		}
	}
	return ""
}

// onlyShare is beside the reasons of [v1alpha1.Unguarded]. Only its owner knows whether a share is meant for one writer.
const onlyShare = "OnlyShare"

// Row is what a failure would do to a workload today. Outcomes are the worst of its pods, and absent if none has a host.
type Row struct {
	Namespace string       `json:"namespace"`
	Workload  stateful.Ref `json:"workload"`
	// Pods counts those with a host and a disk or, if the workload has none, a share. Hosts counts their hosts.
	Pods          int     `json:"pods"`
	Hosts         int     `json:"hosts"`
	IfHostDies    Outcome `json:"ifHostDies,omitempty"`
	IfKubeletDies Outcome `json:"ifKubeletDies,omitempty"`
	Apps          []App   `json:"apps,omitempty"`
	// NotCovered says why neither add --all nor a rule guards the workload. It is empty if they do.
	NotCovered string `json:"notCovered,omitempty"`
}

// App is a GuardedStatefulApp of a workload.
type App struct {
	Name string        `json:"name"`
	Mode v1alpha1.Mode `json:"mode"`
	// Refused is true if the manager has not accepted the app.
	Refused bool `json:"refused,omitempty"`
	// IfHostDies and IfHostGoesDark are those of its status. In mode Observe they say what Enforce would do.
	IfHostDies     *v1alpha1.Forecast `json:"ifHostDies,omitempty"`
	IfHostGoesDark *v1alpha1.Forecast `json:"ifHostGoesDark,omitempty"`
}

// Judge returns what a failure would do to the workload, with its apps.
func (f *Found) Judge(w *stateful.Workload, apps []*v1alpha1.GuardedStatefulApp, s *cluster.State) Row {
	row := Row{Namespace: w.Namespace, Workload: w.Ref, NotCovered: w.WhyLeftOut()}
	if !w.HasDisk() {
		row.NotCovered = cmp.Or(row.NotCovered, onlyShare)
	}
	for _, app := range apps {
		row.Apps = append(row.Apps, App{app.Name, app.Spec.Mode, meta.IsStatusConditionFalse(app.Status.Conditions, v1alpha1.ConditionAccepted),
			app.Status.IfHostDies, app.Status.IfHostGoesDark})
	}
	hosts := map[string]bool{}
	for _, p := range w.Parts {
		if p.Pod == nil || p.Pod.Spec.NodeName == "" || len(p.Disks) == 0 && w.HasDisk() {
			continue
		}
		host, kubelet := f.unguarded(p)
		if i := slices.IndexFunc(apps, func(app *v1alpha1.GuardedStatefulApp) bool { return guardedapp.Guards(app) && p.BelongsTo(app) }); i >= 0 {
			host, kubelet = guarded(p.Pod, apps[i], s)
		}
		hosts[p.Pod.Spec.NodeName] = true
		row.Pods, row.Hosts = row.Pods+1, len(hosts)
		row.IfHostDies, row.IfKubeletDies = worse(row.IfHostDies, host), worse(row.IfKubeletDies, kubelet)
	}
	return row
}

// unguarded returns what Kubernetes alone does if the pod's host or only its kubelet dies. It marks the pod as deleted in
// both cases, and cannot end it. Only a ReplicaSet replaces a pod that has not ended.
func (f *Found) unguarded(p stateful.Part) (host, kubelet Outcome) {
	ofReplicaSet := len(p.Chain) > 1 && p.Chain[1].APIVersion == "apps/v1" && p.Chain[1].Kind == "ReplicaSet"
	switch {
	case ofReplicaSet && slices.ContainsFunc(p.Disks, isLoose):
		return LosesFiles, LosesFiles
	case slices.ContainsFunc(p.Disks, func(d stateful.Disk) bool { return isLocalTo(d, p.Pod.Spec.NodeName) }):
		return WaitsForHost, LosesTraffic
	case !ofReplicaSet:
		return StaysDown, LosesTraffic
	case slices.ContainsFunc(p.Disks, f.isExclusive):
		return WaitsForVolume, LosesTraffic
	default:
		return MayWriteTwice, MayWriteTwice
	}
}

// isExclusive reports whether Kubernetes keeps a disk from a second host. For most, only their attachment does.
func (f *Found) isExclusive(d stateful.Disk) bool {
	v := d.Volume
	switch {
	case slices.Contains(d.Modes, corev1.ReadWriteMany):
		return false
	case v == nil || slices.Contains(d.Modes, corev1.ReadWriteOncePod):
		return true
	default:
		return v.Spec.NFS == nil && v.Spec.HostPath == nil && !f.unattached[storage.IDOf(v).Driver]
	}
}

func isLoose(d stateful.Disk) bool { return d.Volume != nil && storage.IsLoose(d.Volume) }

// isLocalTo reports whether only this host can use the volume. Drivers of local disks name the host by labels of their own.
func isLocalTo(d stateful.Disk, host string) bool {
	if d.Volume == nil {
		return false
	}
	spec := d.Volume.Spec
	if spec.Local != nil || isLoose(d) {
		return true
	}
	if spec.NodeAffinity == nil || spec.NodeAffinity.Required == nil || len(spec.NodeAffinity.Required.NodeSelectorTerms) != 1 {
		return false
	}
	term := spec.NodeAffinity.Required.NodeSelectorTerms[0]
	return slices.ContainsFunc(slices.Concat(term.MatchExpressions, term.MatchFields), func(e corev1.NodeSelectorRequirement) bool {
		return e.Operator == corev1.NodeSelectorOpIn && len(e.Values) == 1 && (e.Values[0] == host || e.Key == corev1.LabelHostname)
	})
}

// guarded returns what the app's status says of the pod. Only a manager moves a pod, or keeps it in its Services.
func guarded(p *corev1.Pod, app *v1alpha1.GuardedStatefulApp, s *cluster.State) (host, kubelet Outcome) {
	host, kubelet = NoForecast, LosesTraffic
	i := slices.IndexFunc(app.Status.Members, func(m v1alpha1.Member) bool { return m.Pod == p.Name })
	if i < 0 || s.Old() != "" {
		return host, kubelet
	}
	member := app.Status.Members[i]
	if f := member.IfHostDies; f != nil {
		host = Outcome(f.Outcome)
	}
	if WhyTrafficEnds(hostpolicy.SettingsOf(app), member) == "" {
		kubelet = KeepsServing
	}
	return host, kubelet
}

// WhyTrafficEnds says why a manager would not keep a guarded pod in its Services if only its kubelet died. It is empty if one would.
func WhyTrafficEnds(own verdict.Settings, m v1alpha1.Member) string {
	switch {
	case !own.Enforced():
		_, mode := forecast.Veto(own)
		return "its app has " + mode
	case !own.KeepTraffic:
		return "its app has onKubeletFailure.traffic: Follow"
	case m.IfHostDies != nil && strings.Contains(m.IfHostDies.Message, forecast.LeavesServices):
		return "Longhorn stops watching its replicas"
	case m.Healthy != "True":
		return "it does not pass its probes"
	}
	return ""
}
