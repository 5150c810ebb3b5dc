// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package hostincident handles failures of hosts that carry guarded pods. Package hoststate gathers and has the engine decide.
// This package carries out the plan, and stores the journal that engine/journal keeps.
//
// test/model/scenario runs the stories through it, and test/integration/crash tests it against a real API server.
// docs/contributing/invariants.md lists the invariants that comments refer to.
//
// # Corners of an incident
//
//   - An incident is Resolved when each lost pod of a StatefulSet serves again, as many pods of a Deployment as it has
//     replicas, or one pod of an app with podSelector. A replacement that has never answered Holdfast's probes counts
//     once it is Ready.
//   - A Resolved incident whose node has been silent for 30 s is read from the API server only every 30 s, unless a
//     command is pending. The cache, the probes and the witness agents are checked each second, and any sign of life or
//     change of the Node ends that rest. A changed setting or an attestation can therefore take 30 s to show its
//     effect.
//   - If an open incident disappears, its pods stay held and its Node keeps its taints. The manager opens the next
//     episode. The record of the old commands is lost, so it sends a new Off command before any release, and charges
//     the fence budget again.
//   - A write that fails is tried again every 2 to 10 s, and blocks the incident after 10 s. If the HostIncident itself
//     cannot be written, Holdfast does nothing irreversible, and reports that by the Node's Event WriteRefused and the
//     alert HoldfastWritesFail.
//
// # Corners of the fast paths
//
// docs/contributing/architecture.md#fast-paths says why each of them is safe.
//
// While holdFirst runs for any node, the full reconciles of failing nodes and the reconciles of guardedstatefulapp wait
// for up to 2 s, so that their requests do not slow the holds down.
//
// A guarded pod that starts in the first second after its Node has registered can be held for about 20 s, and runs
// normally meanwhile.
//
// Holdfast cannot add its finalizer to a Node that Karpenter has already deleted, so if a pod becomes guarded there and
// the machine hangs, the incident is blocked with NodeMissing.
//
// Kubernetes' taint eviction repeats each deletion that a hold refuses, falls behind, and deletes by name, so Holdfast
// also refuses its late deletions of the new pod.
//
// The controller traffic waits 300 ms first, because the EndpointSlice controller pauses for a second if a pod changes
// again too soon.
//
// # Ending the Leases of the control plane
//
// Holdfast deletes such a Lease (docs/concepts/fencing.md#end-the-leases-of-the-control-plane) only after a device's
// reading or a watchdog's reset, never on the word of a person or a provider. The hostname in holderIdentity must be
// that of the lost node and of no other Node of the control plane. The Lease must not have been renewed for 2.2 s, and
// must not have changed since it was read.
//
// After a false reading of Off, a node that is cut off cannot reach etcd, and a node that still renews its Leases keeps
// them. Two leaders are therefore possible only if the node's clock is also behind. The admission policies apply to
// both of them.
//
// # Time limits
//
// A slow step after a proof (docs/concepts/fencing.md#after-the-proof) cannot hold up the failover: each time Holdfast
// reconciles the incident, these steps get one second for reading and one second for writing. Lifting a ban gets 11 s,
// and so does each step on a slow API server.
//
// # Time limits on a slow API server
//
// Holdfast notices a slow API server by its own writes. Once one has taken a second or more, it allows 5 s for each.
//
// For 30 s after a slow write of the leader's Lease, the Lease of every kubelet gets 5 s more before it is late, and
// before a reading of Off counts as proof. The reason is that a kubelet counts its interval from the end of its last
// write.
//
// The following holds after a slow write of the leader's Lease or for the node, until the node's incident ends:
//
//   - An attempt's callSeconds: It is 15 s higher, for the writes before the command. A method that detaches also gets
//     10 s for each attachment, and a slow device the time for another reading. The time still counts from before the
//     attempt is recorded.
//   - A write of the node that appears after a reading of Off: It shows the reading to be false only if it appears 5 s
//     later than usual, because the node may have sent it before it lost power. It still delays the proof.
//   - The Lease of the node's witness agent: Its next write gets 5 s more before its absence shortens the wait for a
//     proof.
//   - The reading of a slow device: It is still valid for only 5 s. If it has expired during a write, Holdfast waits
//     for the next one.
//   - A write that conflicts with those of others: It counts as failing after 60 s instead of 10 s.
//   - The deletion of VolumeAttachments after a proof: It follows the deletion of the app's pods, so that Kubernetes
//     does not attach their volumes to the lost node again.
//   - A period in which a device reads Off: Its readings may be 21 s apart instead of 6 s.
//   - The steps after a proof (docs/concepts/fencing.md#after-the-proof), and creating a VolumeSnapshot: Each step gets
//     11 s, and the snapshot's request 7 s.
package hostincident
