// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package trim

import (
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
)

// Annotations that [ForCache] gives a large app. Their keys are not valid, so no user can write them.
const (
	// cachedExcesses marks a trimmed app. It has a line for each limit that the app exceeds.
	cachedExcesses = "cached excesses"
	// cachedNoSelector marks an app whose spec.podSelector was left out.
	cachedNoSelector = "cached without selector"
)

// largeMetadata is the size in bytes from which an app is trimmed although it exceeds no limit.
const largeMetadata = 32 << 10

// App makes a large app small. It changes nothing that g shares with a copy. The status stays whole.
func App(g *v1alpha1.GuardedStatefulApp) {
	if IsTrimmed(g) {
		return
	}
	excesses := admission.Excesses(g)
	if len(excesses) == 0 && g.ObjectMeta.Size() <= largeMetadata {
		return
	}
	g.Annotations = withAnnotations(managedby.SourceOf(g).Annotations(), g,
		v1alpha1.AnnotationAllowCopies, v1alpha1.AnnotationRuleSettings, v1alpha1.AnnotationRuleAwaits)
	metav1.SetMetaDataAnnotation(&g.ObjectMeta, cachedExcesses, strings.Join(excesses, "\n"))
	g.Labels, g.OwnerReferences, g.ManagedFields = nil, nil, nil
	guards := slices.Contains(g.Finalizers, v1alpha1.FinalizerApp)
	if g.Finalizers = nil; guards {
		g.Finalizers = []string{v1alpha1.FinalizerApp}
	}
	if isLargeSelector(g.Spec.PodSelector) {
		g.Spec.PodSelector, g.Annotations[cachedNoSelector] = nil, "true"
	}
	g.Spec = *g.Spec.DeepCopy()
	for _, port := range portsOf(&g.Spec) {
		if len(port.StrVal) > admission.MaxPortName { // no container has the whole name or this beginning
			port.StrVal = strings.ToValidUTF8(port.StrVal[:admission.MaxPortName], "") + "..."
		}
	}
}

func isLargeSelector(s *metav1.LabelSelector) bool {
	return s != nil && admission.JSONSize(s) > admission.MaxPodSelector
}

func portsOf(spec *v1alpha1.GuardedStatefulAppSpec) (ports []*intstr.IntOrString) {
	for _, p := range spec.Health.Probes {
		switch _, database := p.Database(); {
		case database != nil:
			ports = append(ports, &database.Port)
		case p.TCPSocket != nil:
			ports = append(ports, &p.TCPSocket.Port)
		case p.HTTPGet != nil:
			ports = append(ports, &p.HTTPGet.Port)
		case p.GRPC != nil:
			ports = append(ports, &p.GRPC.Port)
		}
	}
	if recycle := spec.Connections.Recycle; recycle != nil {
		for i := range recycle.Ports {
			ports = append(ports, &recycle.Ports[i])
		}
	}
	return ports
}

// IsTrimmed reports whether an app lacks parts of its metadata and its spec. No write may send those back.
func IsTrimmed(g *v1alpha1.GuardedStatefulApp) bool {
	return metav1.HasAnnotation(g.ObjectMeta, cachedExcesses)
}

// LacksSelector reports whether an app's spec.podSelector was too large to be kept. The pods that it selects are then those of
// status.members.
func LacksSelector(g *v1alpha1.GuardedStatefulApp) bool {
	return metav1.HasAnnotation(g.ObjectMeta, cachedNoSelector)
}

// ExcessesOf returns a message for each limit that a trimmed app exceeds.
func ExcessesOf(g *v1alpha1.GuardedStatefulApp) []string {
	return strings.FieldsFunc(g.Annotations[cachedExcesses], func(r rune) bool { return r == '\n' })
}

// appsPerPage is how many apps are in memory before they are trimmed. One can take 10 MiB.
const appsPerPage = 16

// ListApps returns the apps that the API server has, trimmed.
func ListApps(ctx context.Context, live client.Reader, opts ...client.ListOption) (*v1alpha1.GuardedStatefulAppList, error) {
	all, err := inPages(func(next string) (runtime.Object, error) {
		page := &v1alpha1.GuardedStatefulAppList{}
		return page, live.List(ctx, page, append(slices.Clip(opts), client.Limit(appsPerPage), client.Continue(next))...)
	})
	apps, _ := all.(*v1alpha1.GuardedStatefulAppList)
	return apps, err
}
