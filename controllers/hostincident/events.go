// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
)

// teller sends an event. It may outlive its round.
type teller func(kind, reason, format string, args ...any)

// event sends an event about the whole node: to its incident, the Node, the apps, their pods on it, and the pods' workloads.
// On a full node, it goes only to the first two.
func (r *round) event(kind, reason, format string, args ...any) {
	r.tellerAbout("")(kind, reason, format, args...)
}

// flaps reports whether the incident only repeats those just before it.
func (r *round) flaps() bool {
	return r.state.Journal != nil && r.state.Incidents.IsFlap(r.state.Journal.Incident(), r.reconciler.Hosts.Clock.Now())
}

// routine returns the teller for an event that every incident has. It is silent while the node flaps.
func (r *round) routine(tell teller) teller {
	if r.flaps() {
		return r.tellerOnlyTo(nil)
	}
	return tell
}

// isFull reports whether the node has so many apps that events about each would slow their failover down.
func (r *round) isFull() bool { return len(r.state.Apps) > plan.MaxReleases }

// news is an event about the node that even the apps of a full node get.
func (r *round) news(kind, reason, format string, args ...any) {
	tell := r.tellerAbout("")
	if r.isFull() {
		tell = r.tellerTo(r.allApps())
	}
	tell(kind, reason, format, args...)
}

func (r *round) allApps() (all []runtime.Object) {
	for i := range r.state.Apps {
		all = append(all, &r.state.Apps[i].GuardedStatefulApp)
	}
	return all
}

// tellerAbout returns the teller for the target of an action. An event about one pod or volume does not go to the
// other apps, which may be a hundred, and other tenants'.
func (r *round) tellerAbout(target string) teller {
	switch {
	case target == "" && r.isFull():
		return r.tellerTo(nil)
	case target == "":
		return r.tellerTo(append(withWorkloads(slices.Collect(maps.Values(r.state.Pods))), r.allApps()...))
	}
	app := ""
	if i := slices.IndexFunc(r.state.Seen.Writers, func(w evidence.Writer) bool { return w.UID == target }); i >= 0 {
		app = r.state.Seen.Writers[i].App
	} else if a, known := r.state.Seen.AttachmentNamed(target); known {
		app = a.App
	}
	concerned := r.appNamed(app)
	if r.isFull() && len(concerned) > 0 {
		return r.tellerOnlyTo(concerned)
	}
	if pod := r.state.Pods[target]; pod != nil {
		concerned = append(withWorkloads([]*corev1.Pod{pod}), concerned...)
	}
	return r.tellerTo(concerned)
}

// appNamed returns the node's app with this key, or nothing.
func (r *round) appNamed(key string) []runtime.Object {
	for i := range r.state.Apps {
		if r.state.Apps[i].Key() == key {
			return []runtime.Object{&r.state.Apps[i].GuardedStatefulApp}
		}
	}
	return nil
}

// tellerTo returns a teller to the incident, the Node and further objects.
func (r *round) tellerTo(concerned []runtime.Object) teller {
	var first []runtime.Object
	if r.state.Journal != nil {
		first = append(first, r.incidentReference())
	}
	if r.state.Node != nil {
		first = append(first, r.state.Node)
	}
	return r.tellerOnlyTo(append(first, concerned...))
}

func (r *round) tellerOnlyTo(concerned []runtime.Object) teller {
	if r.reconciler.Events == nil {
		return func(string, string, string, ...any) {}
	}
	incident, tenants := r.incidentReference(), r.tenants()
	return func(kind, reason, format string, args ...any) {
		whole := fmt.Sprintf(format, args...)
		for _, about := range concerned {
			related := incident
			if _, itself := about.(*v1alpha1.HostIncident); itself {
				related = nil
			}
			text := whole
			if o, isObject := about.(metav1.Object); isObject && o.GetNamespace() != "" {
				text = tenants.TextFor(o.GetNamespace(), whole)
			}
			r.reconciler.Events.Eventf(about, related, kind, reason, reason, "%s", text)
		}
	}
}

// tenants returns the namespaces that the node's Events may name.
func (r *round) tenants() report.Tenants {
	all := report.Tenants{}
	if r.state.Journal != nil {
		all = report.TenantsOf(&r.state.Journal.Incident().Status)
	}
	for i := range r.state.Apps {
		all[r.state.Apps[i].Namespace] = true
	}
	return all
}

func (r *round) incidentReference() runtime.Object {
	if r.state.Journal == nil {
		return nil
	}
	return &v1alpha1.HostIncident{ObjectMeta: r.state.Journal.Incident().ObjectMeta}
}

func withWorkloads(pods []*corev1.Pod) (all []runtime.Object) {
	known := map[types.UID]bool{}
	for _, p := range pods {
		all = append(all, p)
		if owner := metav1.GetControllerOfNoCopy(p); owner != nil && !known[owner.UID] {
			known[owner.UID] = true
			all = append(all, &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: owner.APIVersion, Kind: owner.Kind},
				ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: owner.Name, UID: owner.UID}})
		}
	}
	return all
}
