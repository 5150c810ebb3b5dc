// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command manager is Holdfast's manager. It watches guarded apps and their hosts, holds pods, fences lost hosts, and
// releases the pods.
//
// # Runnables
//
// Work that is not a reconcile runs as a manager.Runnable. Each item says what the runnable writes to the API, if
// anything.
//
//   - observation.Prober, on all replicas, probes guarded pods and kubelet ports.
//   - observation.Records, on all replicas, stores which ports and pods have answered, for the next process on the same
//     node. It writes the Lease heard-from-NODE.
//   - watchAll in hostincident, on all replicas, notes when each Lease renewal and Node status arrives.
//   - power.NameResolver, on all replicas, resolves the names of fence devices ahead of time, in case DNS is lost with
//     a node.
//   - retention.Cleaner, on all replicas, forgets removed nodes, every five minutes. On the leader, it deletes the
//     Leases of witness agents and managers on removed nodes, and old HostAttestations.
//   - cacheReadiness, on all replicas, reports the replica ready once its caches are filled.
//   - metricsEndpoint, on all replicas, serves /metrics. It writes TokenReviews and SubjectAccessReviews, with
//     --metrics-secure.
//   - ping in hostincident, on the leader, reads the GuardConfig every 1.5 s, to notice when the API server stops
//     answering.
//   - power.Devices, on the leader, runs the sessions with fence devices in the background. It writes BareMetalHosts,
//     with the driver metal3, as holdfast-fencer.
//   - agentclient.Agents, on the leader, collects the reports of witness agents, and asks them to probe nodes that may
//     be lost.
//   - agentclient.Resetter, on the leader, asks witness agents to reset connections to the pods of a lost node.
//   - agentclient.Recycler, on the leader, asks witness agents to end long-lived connections
//     (docs/workloads/failures.md#long-lived-connections) to running pods.
//   - clientCertificate, on the leader, issues and renews the certificate with which the manager calls witness agents.
//     It writes the certificate authority's Secret if it is missing, as holdfast-authority.
//   - blocklist.Recorder, on the leader, records the address at which Ceph sees each healthy node, tests whether bans
//     can be lifted, and removes leftover blocklist entries. It writes Nodes and NetworkFences.
//   - dryrun.Tester, on the leader, sends the dry runs that the apps' reconciles have asked for, and reads the
//     admission configuration.
//   - eventqueue, on the leader, sends queued Events.
//   - rush.Hosts, on the leader, collects garbage less often while a full node fails over.
//   - leaderSelfCheck, on the leader, makes the leader step down if its own node has a problem and another replica is
//     ready on a healthy node.
//   - metrics.Collector, on the leader, notes since when this replica leads.
//
// # Connections to the API server
//
// The manager does not wait for the API server of a lost node. It gives up a connection whose data has not been
// acknowledged for a second, or an idle one that has left two keep-alive probes unanswered, which takes 3 s. One lost
// packet thus ends no connection. When the manager connects, it tries another server every 200 ms.
package main
