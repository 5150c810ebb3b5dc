// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package leaders knows the leader Leases of Kubernetes' own control plane: who holds them, and whether Holdfast may end them.
package leaders

import (
	"context"
	"slices"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

// Role is the ClusterRole that lets Holdfast end these Leases.
const Role = "holdfast-control-plane-leases"

// NotOfHosts leaves out the Leases of kubelets and witness agents, of which a large cluster has thousands.
var NotOfHosts = fields.AndSelectors(fields.OneTermNotEqualSelector("metadata.namespace", corev1.NamespaceNodeLease),
	fields.OneTermNotEqualSelector("metadata.namespace", wire.Namespace))

// needed are the Leases of the programs without which no pod starts elsewhere.
var needed = []types.NamespacedName{
	{Namespace: metav1.NamespaceSystem, Name: "kube-controller-manager"},
	{Namespace: metav1.NamespaceSystem, Name: "kube-scheduler"},
	{Namespace: "openshift-kube-scheduler", Name: "kube-scheduler"},
}

var ofCloudControllers = []types.NamespacedName{
	{Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"},
	{Namespace: metav1.NamespaceSystem, Name: "k3s-cloud-controller-manager"},
	{Namespace: metav1.NamespaceSystem, Name: "rke2-cloud-controller-manager"},
	{Namespace: "openshift-cloud-controller-manager", Name: "cloud-controller-manager"},
}

// OfControlPlane reports whether a Lease is that of kube-scheduler, kube-controller-manager or the cloud controller.
func OfControlPlane(lease types.NamespacedName) bool {
	return slices.Contains(needed, lease) || slices.Contains(ofCloudControllers, lease)
}

// RunsControlPlane reports whether a Node has a label of the control plane.
func RunsControlPlane(n *corev1.Node) bool {
	return metav1.HasLabel(n.ObjectMeta, "node-role.kubernetes.io/control-plane") || metav1.HasLabel(n.ObjectMeta, "node-role.kubernetes.io/master")
}

// Holder returns the Node of the control plane that has the hostname of a Lease's holder. It is empty unless exactly one has.
// These programs lead as HOSTNAME_UUID, and on k3s they have no pods that would tell more.
func Holder(lease *coordinationv1.Lease, nodes []corev1.Node) (holder string) {
	identity := ptr.Deref(lease.Spec.HolderIdentity, "")
	hostname := identity[:max(0, strings.LastIndex(identity, "_"))]
	for i := range nodes {
		if n := &nodes[i]; hostname != "" && RunsControlPlane(n) && hasHostname(n, hostname) {
			if holder != "" {
				return ""
			}
			holder = n.Name
		}
	}
	return holder
}

// hasHostname allows for one of the two names to lack its domain.
func hasHostname(n *corev1.Node, hostname string) bool {
	names := []string{n.Name, n.Labels[corev1.LabelHostname]}
	for _, a := range n.Status.Addresses {
		if a.Type == corev1.NodeHostName {
			names = append(names, a.Address)
		}
	}
	hostname = strings.ToLower(hostname) + "."
	return slices.ContainsFunc(names, func(name string) bool {
		name = strings.ToLower(name) + "."
		return name != "." && (strings.HasPrefix(name, hostname) || strings.HasPrefix(hostname, name))
	})
}

// renewedWithin is the interval at which these programs renew their Leases by default, and a margin.
const renewedWithin = 2200 * time.Millisecond

// StillRenewed reports whether the holder of a Lease seems to run. A host is silent for longer than that before any proof. This
// compares two clocks, so it can only spare a Lease, and is no evidence.
func StillRenewed(lease *coordinationv1.Lease, now time.Time) bool {
	return lease.Spec.RenewTime != nil && now.Sub(lease.Spec.RenewTime.Time) < renewedWithin
}

// Reviewer creates SelfSubjectAccessReviews.
type Reviewer interface {
	Create(ctx context.Context, review client.Object, opts ...client.CreateOption) error
}

// MayEnd reports whether Role is bound for a Lease. It asks for a verb that only this role has, because the role for the Leases
// of CSI controllers, which is often bound in kube-system, would allow the deletion too.
func MayEnd(ctx context.Context, c Reviewer, lease types.NamespacedName) (bool, error) {
	return May(ctx, c, "end", lease)
}

// May reports whether the caller has a verb for a Lease.
func May(ctx context.Context, c Reviewer, verb string, lease types.NamespacedName) (bool, error) {
	review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{
		ResourceAttributes: &authorizationv1.ResourceAttributes{
			Verb: verb, Group: coordinationv1.GroupName, Resource: "leases", Namespace: lease.Namespace, Name: lease.Name}}}
	err := c.Create(ctx, review)
	return review.Status.Allowed, err
}

// Wait is how long a failover may wait for the standby of one program.
type Wait struct {
	Lease types.NamespacedName
	// Ended is true if Holdfast may end the Lease. Otherwise Takes includes its duration.
	Ended bool
	Takes time.Duration
}

// Waits returns the waits for the leaders of the control plane that a failover needs. It leaves out Leases that cannot be read.
func Waits(ctx context.Context, live client.Reader, mayEnd func(types.NamespacedName) bool) (out []Wait) {
	for _, key := range needed {
		var lease coordinationv1.Lease
		if live.Get(ctx, key, &lease) != nil {
			continue
		}
		lasts := time.Duration(ptr.Deref(lease.Spec.LeaseDurationSeconds, 0)) * time.Second
		// A standby tries within 2.2 times its retry period, which is 2 s of 15 s by default, and 26 s of 137 s on OpenShift.
		wait := Wait{Lease: key, Takes: (lasts * 42 / 100).Round(time.Second)}
		if wait.Ended = mayEnd(key); !wait.Ended {
			wait.Takes += lasts
		}
		out = append(out, wait)
	}
	return out
}

// Longest returns the longest of the waits, which run at the same time.
func Longest(waits []Wait) (term forecast.Term) {
	for _, w := range waits {
		if w.Takes <= term.Takes {
			continue
		}
		if term = (forecast.Term{Setting: "the takeover by a standby of " + w.Lease.Name, Takes: w.Takes}); !w.Ended {
			term.Setting, term.ShortenedBy = "the Lease of "+w.Lease.Name, Role
		}
	}
	return term
}
