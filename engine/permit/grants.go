// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import "github.com/holdfast-dev/holdfast/engine/evidence"

// This file has the values that the permit grants. Their fields have different names, so that none converts to another.

// Recording allows a proof of one kind to be recorded for one boot.
type Recording struct {
	proven evidence.Host
	kind   evidence.ProofKind
}

// Covers reports whether it is for this boot and this kind of proof.
func (r Recording) Covers(bootID string, kind evidence.ProofKind) bool {
	return r.proven.Node != "" && r.proven.BootID == bootID && r.kind == kind
}

// Entry allows the journal to change what it says about one method or one attempt.
type Entry struct{ subject string }

// Subject returns the method's name or the attempt's ID.
func (e Entry) Subject() string { return e.subject }

// Deletion allows one pod to be deleted by force.
type Deletion struct{ deleted string }

// Pod returns the pod's UID.
func (d Deletion) Pod() string { return d.deleted }

// PodHoldEnd allows the hold of one pod to be removed.
type PodHoldEnd struct{ heldPod string }

// Pod returns the pod's UID.
func (e PodHoldEnd) Pod() string { return e.heldPod }

// VolumeHoldEnd allows the hold of one VolumeAttachment to be removed.
type VolumeHoldEnd struct{ heldAttachment string }

// Attachment returns the VolumeAttachment's name.
func (e VolumeHoldEnd) Attachment() string { return e.heldAttachment }

// Detachment allows one VolumeAttachment to be deleted.
type Detachment struct{ detached string }

// Attachment returns the VolumeAttachment's name.
func (d Detachment) Attachment() string { return d.detached }

// FinalizerEnd allows Holdfast's finalizer to be removed from one VolumeAttachment.
type FinalizerEnd struct{ kept string }

// Attachment returns the VolumeAttachment's name.
func (e FinalizerEnd) Attachment() string { return e.kept }

// OutOfService allows the out-of-service taint on one Node.
type OutOfService struct{ tainted string }

// Node returns the Node's name.
func (o OutOfService) Node() string { return o.tainted }

// Eviction allows one pod to become terminating.
type Eviction struct{ evicted string }

// Pod returns the pod's UID.
func (e Eviction) Pod() string { return e.evicted }

// Exclusion allows the fenced taint on one Node.
type Exclusion struct{ excluded string }

// Node returns the Node's name.
func (e Exclusion) Node() string { return e.excluded }

// Declaration allows others to be told that one node is down.
type Declaration struct{ down string }

// Node returns the Node's name.
func (d Declaration) Node() string { return d.down }

// Return allows the fenced taint to be removed from one Node.
type Return struct{ untainted string }

// Node returns the Node's name.
func (r Return) Node() string { return r.untainted }

// IncidentEnd allows one incident to be closed or retired.
type IncidentEnd struct{ ended string }

// Incident returns the incident's name.
func (e IncidentEnd) Incident() string { return e.ended }

// Lift allows the bans of one node to be lifted.
type Lift struct{ banned string }

// Node returns the Node's name.
func (l Lift) Node() string { return l.banned }

// Cut allows one fencing method to power off, reboot, ban or detach one boot of a node.
type Cut struct{ node, bootID, method string }

// Covers reports whether it is for this boot and this method.
func (c Cut) Covers(node, bootID, method string) bool {
	return c.CoversBoot(node, bootID) && c.method == method
}

// CoversBoot reports whether it is for this boot.
func (c Cut) CoversBoot(node, bootID string) bool {
	return node != "" && c.node == node && c.bootID == bootID
}

// PowerBack allows one fencing method to power a node on.
type PowerBack struct{ node, method string }

// Covers reports whether it is for this node and this method.
func (p PowerBack) Covers(node, method string) bool {
	return node != "" && p == PowerBack{node, method}
}

// Shutdown allows one boot of a node to be shut down in a drill.
type Shutdown struct{ drilled, bootID string }

// Node returns the Node's name.
func (s Shutdown) Node() string { return s.drilled }

// BootID returns the boot.
func (s Shutdown) BootID() string { return s.bootID }
