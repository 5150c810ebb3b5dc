// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package retention drops what Holdfast has kept about nodes and boots that are over, so that nothing grows with the nodes
// that have come and gone. Closed incidents are deleted by package guardconfig.
package retention

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/cluster/attestations"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

const (
	cleanEvery = 5 * time.Minute
	// leaseKeptFor is how long the Lease of a removed node must have been unchanged. A node may register again, and its
	// agent may still run.
	leaseKeptFor = time.Hour
)

// Memory is what a process remembers of hosts. A hoststate.Reader implements it.
type Memory interface {
	Hosts() []string
	Forget(host string)
}

// Cleaner runs on all replicas. Each forgets removed nodes, and the leader also deletes objects.
type Cleaner struct {
	// Client reads from the cache and deletes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	Clock  *monotonic.Clock
	// Namespace is the manager's.
	Namespace string
	// Elected is closed when this replica leads.
	Elected  <-chan struct{}
	Memories []Memory

	// unused has the Leases of removed nodes.
	unused memory.Timers[leaseVersion]
}

type leaseVersion struct {
	uid     types.UID
	version string
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (*Cleaner) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (c *Cleaner) Start(ctx context.Context) error {
	tick := c.Clock.NewTicker(cleanEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}
		if err := c.clean(ctx); err != nil && ctx.Err() == nil {
			logf.FromContext(ctx).Error(err, "Cannot delete what is left of removed nodes, retrying")
		}
	}
}

func (c *Cleaner) clean(ctx context.Context) error {
	incidents, err := history.List(ctx, c.Client)
	if err != nil {
		return fmt.Errorf("list incidents: %w", err)
	}
	for _, m := range c.Memories {
		for _, host := range m.Hosts() {
			if c.removed(ctx, host, incidents) {
				m.Forget(host)
			}
		}
	}
	select {
	case <-c.Elected:
	default:
		return nil
	}
	if incidents, err = history.List(ctx, c.Live); err != nil {
		return fmt.Errorf("list incidents: %w", err)
	}
	return errors.Join(c.deleteLeases(ctx, incidents), c.deleteAttestations(ctx, incidents))
}

// removed reports whether the cache shows nothing of a host for which Holdfast might still need a proof. The Lease of its
// agent may carry the deadline of its watchdog, and the memory may know that the watchdog has failed.
func (c *Cleaner) removed(ctx context.Context, host string, incidents journal.Incidents) bool {
	var pods corev1.PodList
	var attachments storagev1.VolumeAttachmentList
	return apierrors.IsNotFound(c.Client.Get(ctx, client.ObjectKey{Name: host}, &corev1.Node{}, client.UnsafeDisableDeepCopy)) &&
		!hasOpenIncident(host, incidents) &&
		c.Client.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host}) == nil && len(pods.Items) == 0 &&
		c.Client.List(ctx, &attachments, client.MatchingFields{indexed.AttachmentNode: host}, client.HasLabels{v1alpha1.LabelGuardedVolume}) == nil &&
		len(attachments.Items) == 0
}

func hasOpenIncident(host string, incidents journal.Incidents) bool {
	return slices.ContainsFunc(incidents, func(h *v1alpha1.HostIncident) bool { return h.Spec.NodeName == host && !h.Status.Step.Over() })
}

// deleteLeases deletes the Leases of the agents and of the managers on removed nodes. A Lease that is missing proves nothing,
// so its deletion cannot release a pod.
func (c *Cleaner) deleteLeases(ctx context.Context, incidents journal.Incidents) error {
	var ofAgents, ofManagers coordinationv1.LeaseList
	if err := errors.Join(c.Client.List(ctx, &ofAgents, client.InNamespace(wire.Namespace)), c.Live.List(ctx, &ofManagers, client.InNamespace(c.Namespace))); err != nil {
		return fmt.Errorf("list Leases: %w", err)
	}
	var failed error
	unused := map[leaseVersion]bool{}
	for _, lease := range slices.Concat(ofAgents.Items, ofManagers.Items) {
		host, ofNode := lease.Name, true
		if lease.Namespace == c.Namespace {
			host, ofNode = strings.CutPrefix(lease.Name, observation.RecordsLeasePrefix)
		}
		if !ofNode || !c.removed(ctx, host, incidents) {
			continue
		}
		version := leaseVersion{lease.UID, lease.ResourceVersion}
		unused[version] = true
		if c.unused.For(version, c.Clock.Instant()) >= leaseKeptFor && failed == nil &&
			apierrors.IsNotFound(c.Live.Get(ctx, client.ObjectKey{Name: host}, &corev1.Node{})) {
			failed = c.deleteExactly(ctx, &lease)
		}
	}
	c.unused.Keep(func(version leaseVersion) bool { return unused[version] })
	return failed
}

// deleteAttestations keeps an attestation for as long as a closed incident, and for as long as its Node shows the boot that it
// names: a tool that applies it again would make it valid anew.
func (c *Cleaner) deleteAttestations(ctx context.Context, incidents journal.Incidents) error {
	var config v1alpha1.GuardConfig
	var list v1alpha1.HostAttestationList
	if err := c.Client.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config); err != nil || config.Spec.IncidentRetention.MaxAgeSeconds == 0 {
		return client.IgnoreNotFound(err) // the retention is unknown
	}
	if err := c.Client.List(ctx, &list); err != nil {
		return fmt.Errorf("list attestations: %w", err)
	}
	var failed []error
	for i := range list.Items {
		a := &list.Items[i]
		kept := time.Duration(config.Spec.IncidentRetention.MaxAgeSeconds) * time.Second
		if c.Clock.Now().Sub(a.CreationTimestamp.Time) < attestations.Lasts(a)+kept || hasOpenIncident(a.Spec.NodeName, incidents) {
			continue
		}
		var node corev1.Node
		err := c.Live.Get(ctx, client.ObjectKey{Name: a.Spec.NodeName}, &node)
		if apierrors.IsNotFound(err) || (err == nil && observation.BootID(&node) != a.Spec.BootID) {
			err = c.deleteExactly(ctx, a)
		}
		failed = append(failed, err)
	}
	return errors.Join(failed...)
}

// deleteExactly deletes an object unless it has changed.
func (c *Cleaner) deleteExactly(ctx context.Context, o client.Object) error {
	uid, version := o.GetUID(), o.GetResourceVersion()
	if err := c.Client.Delete(ctx, o, client.Preconditions{UID: &uid, ResourceVersion: &version}); client.IgnoreNotFound(err) != nil && !apierrors.IsConflict(err) {
		return fmt.Errorf("delete %T %s: %w", o, client.ObjectKeyFromObject(o), err)
	}
	return nil
}
