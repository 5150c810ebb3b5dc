// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package observation remembers the observations of this process, each with its time by the process's own monotonic
// clock. A restart loses them, and every proof that rests on them starts anew (docs/concepts/overview.md#the-verdict). The package
// decides nothing.
//
// # The record of answers
//
// Each replica stores which nodes have answered it (docs/concepts/overview.md#when-silence-counts) in
// the annotation guard.holdfast.dev/heard. The value is a JSON object with one entry for each observed node. Above 16
// KiB, the JSON is compressed with gzip and encoded in base64.
//
//   - renewed is the time at which the node's kubelet last renewed its Lease.
//   - boot is the boot ID of the replica's own node at the time when the replica last saw such a renewal.
//   - port is true if port 10250 answered.
//   - certificates has short digests of the certificates that the node's kubelet has shown. It is left out if the
//     record would be too large with it.
//   - pods maps the UID of each pod to a sum: 1 if a failure of the pod's probes counts, plus 2 if anything answered at
//     the pod's address.
//
// The Lease's creationTimestamp says since when the node has had managers. Compared with a kubelet's last renewal, it
// tells whether they all came too late to hear that kubelet.
//
// # How often port 10250 is checked
//
// Every replica of the manager checks port 10250 of healthy nodes:
//
//   - Nodes with a guarded pod are checked every 10 s, at a rate of at most 100 nodes a second.
//   - Other nodes are checked every 90 s.
//
// Each witness agent that the manager polls also checks ports 10250 and 7947 of the nodes with a guarded pod, once a
// minute.
//
// Holdfast regards a source as reachable for two minutes after each answer.
package observation
