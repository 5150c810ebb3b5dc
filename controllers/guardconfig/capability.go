// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/apiservers"
)

// The capability MutatingPolicies begins when all API servers show it, and ends when one is seen to lack it. A silent server
// changes nothing. The condition MutatingPolicies is the record from which a new leader goes on.

// Survey asks the API servers whether they serve MutatingAdmissionPolicy. See [apiservers.Survey].
type Survey interface {
	Ask(ctx context.Context, connections int) apiservers.Answers
}

const (
	// fewConnections go to the usual address in every reconcile. manyConnections precede the capability: if a load balancer
	// chooses at random among five servers, they miss one with a chance of 1 %.
	fewConnections, manyConnections = 2, 20
	// settleFor is how long all servers have to show the kind, so that one which has just started has joined its load balancer.
	settleFor = 50 * time.Second
	// renewedWithin is the time in which a running API server renews its Lease at least twice.
	renewedWithin = 25 * time.Second
	// removedAfter is the age of a Lease from which its API server counts as removed. Kubernetes keeps the Lease for an hour.
	removedAfter = 10 * time.Minute
	// maxLeases limits the Leases of API servers that are read.
	maxLeases = 100
	// ownServer names the server at the end of the manager's own connection.
	ownServer = "the one that the manager is connected to"
)

// capability is what a reconcile has found out about MutatingAdmissionPolicy.
type capability struct {
	reason, message string
	// imminent is true if all servers show the kind, but not for long enough.
	imminent bool
}

func (c capability) capabilities() admission.Capabilities {
	return admission.Capabilities{MutatingPolicies: c.reason == v1alpha1.ReasonServedByAll}
}

func (c capability) condition() metav1.Condition {
	status := metav1.ConditionFalse
	if c.capabilities().MutatingPolicies {
		status = metav1.ConditionTrue
	}
	return metav1.Condition{Type: v1alpha1.ConditionMutatingPolicies, Status: status, Reason: c.reason, Message: c.message}
}

var servedByAll = capability{reason: v1alpha1.ReasonServedByAll, message: "all API servers have MutatingAdmissionPolicy"}

func notServedBy(servers []string) capability {
	return capability{reason: v1alpha1.ReasonNotServed,
		message: "an API server lacks MutatingAdmissionPolicy, so the protection is that of Kubernetes 1.35: " + strings.Join(servers, ", ")}
}

func awaiting(servers []string) capability {
	return capability{reason: v1alpha1.ReasonAwaitingServers,
		message: "the protection stays that of Kubernetes 1.35 until a silent API server shows MutatingAdmissionPolicy too, or is removed: " + strings.Join(servers, ", ")}
}

// gatherCapability asks the API servers, and goes on from the capability that the status has recorded. Without a record, it
// goes on from the stored policies, and does not wait for the servers to settle.
func (r *Reconciler) gatherCapability(ctx context.Context, status v1alpha1.GuardConfigStatus) capability {
	recorded := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionMutatingPolicies)
	before := admission.Capabilities{MutatingPolicies: recorded != nil && recorded.Status == metav1.ConditionTrue}
	if recorded == nil {
		var err error
		if before, err = admission.InstalledCapabilities(ctx, r.Direct); err != nil {
			logf.FromContext(ctx).Error(err, "Cannot read the stored admission policies; only the API servers' answers count")
		}
	}
	answers := r.askServers(ctx, fewConnections)
	if !before.MutatingPolicies && len(answers.Lacking)+len(answers.Silent) == 0 {
		answers = r.askServers(ctx, manyConnections)
	}
	soFar := r.unanimity
	r.unanimity = unanimity{}
	switch {
	case len(answers.Lacking) > 0:
		return notServedBy(answers.Lacking)
	case before.MutatingPolicies:
		return servedByAll
	case len(answers.Silent) > 0:
		return awaiting(answers.Silent)
	case recorded == nil:
		return servedByAll
	}
	return r.settle(ctx, soFar)
}

// askServers adds the manager's own server to the survey. A load balancer may send no new connection to it any more.
func (r *Reconciler) askServers(ctx context.Context, connections int) (answers apiservers.Answers) {
	if r.Survey != nil {
		answers = r.Survey.Ask(ctx, connections)
	}
	if len(answers.Lacking) > 0 {
		return answers
	}
	switch err := r.Direct.List(ctx, &admissionv1.MutatingAdmissionPolicyBindingList{}, client.Limit(1)); {
	case meta.IsNoMatchError(err), apierrors.IsNotFound(err):
		answers.Lacking = append(answers.Lacking, ownServer)
	case err != nil:
		answers.Silent = append(answers.Silent, ownServer)
	}
	return answers
}

// unanimity is a time in which every answer has shown the kind.
type unanimity struct {
	since evidence.Instant
	// prepared is true once the mutating policies were to be installed.
	prepared bool
	// renewals has the last renewal of each API server's Lease, by the Lease's name. It is nil before the time begins.
	renewals map[string]renewal
}

// renewal is a time that a server has written, and when this process first read it. The clocks may differ.
type renewal struct {
	written time.Time
	read    evidence.Instant
}

// settle continues a unanimity, and begins the capability once that has lasted while every server ran. A server that is down
// is in no load balancer and no Service. Only its Lease tells of it, and it may come back with the older version.
func (r *Reconciler) settle(ctx context.Context, soFar unanimity) capability {
	var leases coordinationv1.LeaseList
	if err := r.Direct.List(ctx, &leases, client.InNamespace(metav1.NamespaceSystem), client.Limit(maxLeases),
		client.MatchingLabels{"apiserver.kubernetes.io/identity": "kube-apiserver"}); err != nil {
		return awaiting([]string{ownServer})
	}
	now := r.Clock.Instant()
	r.unanimity = unanimity{since: soFar.since, renewals: map[string]renewal{}}
	var down []string
	for _, lease := range leases.Items {
		if lease.Spec.RenewTime == nil || r.Clock.Since(lease.Spec.RenewTime.Time) > removedAfter {
			continue
		}
		last, known := soFar.renewals[lease.Name]
		if !known || !last.written.Equal(lease.Spec.RenewTime.Time) {
			last = renewal{written: lease.Spec.RenewTime.Time, read: now}
		}
		if r.unanimity.renewals[lease.Name] = last; now.Sub(last.read) >= renewedWithin {
			down = append(down, lease.Labels[corev1.LabelHostname]+" (Lease kube-system/"+lease.Name+")")
		}
	}
	if soFar.renewals == nil || len(down) > 0 {
		r.unanimity.since = now
	}
	lasted := now.Sub(r.unanimity.since)
	r.unanimity.prepared = lasted >= renewedWithin
	switch {
	case len(down) > 0:
		return awaiting(slices.Sorted(slices.Values(down)))
	case lasted >= settleFor && soFar.prepared:
		return servedByAll
	}
	return capability{reason: v1alpha1.ReasonAwaitingServers, imminent: r.unanimity.prepared,
		message: "the API servers show MutatingAdmissionPolicy, and the full protection begins once all of them have done so for a minute"}
}
