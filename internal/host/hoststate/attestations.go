// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"

	"k8s.io/utils/ptr"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/cluster/attestations"
)

// gatherAttestations reads the attestations for the host. If they cannot be read, there are none.
func (l *look) gatherAttestations(ctx context.Context) {
	at := l.Clock.Instant()
	shared := l.sharedReads.Batch(l.Live)
	shared.WillList(ctx, &v1alpha1.HostAttestationList{})
	var list v1alpha1.HostAttestationList
	if _, err := request(ctx, func(c context.Context) error { return shared.List(c, &list) }); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot list attestations; they do not count in this reconcile")
		return
	}
	l.Memory.Attestations.Keep(func(uid memory.UID) bool {
		return slices.ContainsFunc(list.Items, func(a v1alpha1.HostAttestation) bool { return memory.UID(a.UID) == uid })
	})
	for i := range list.Items {
		a := &list.Items[i]
		if a.Spec.NodeName != l.Seen.Host.Node {
			continue
		}
		first := l.Memory.Attestations.Since(memory.UID(a.UID), l.Clock.Instant())
		override := ptr.Deref(a.Spec.Override, v1alpha1.AttestationOverride{})
		l.Seen.Attestations = append(l.Seen.Attestations, evidence.Attestation{Name: a.Name, UID: string(a.UID), BootID: a.Spec.BootID,
			ConfirmsOff: a.Spec.ConfirmsOff, MachineRemoved: a.Spec.MachineRemoved, ReturnedAs: a.Spec.ReturnedAs, At: at, Created: a.CreationTimestamp.Time,
			Overrides: override.Incident, OverrideChecked: override.Incident != "" && admission.CheckedOverride(l.configStatus, a.CreationTimestamp.Time),
			FirstSeen: first, Valid: !attestations.Expired(a, l.Clock.Now(), l.Clock.Instant().Sub(first))})
	}
}
