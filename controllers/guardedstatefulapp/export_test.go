// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

// AssumeKubeletPorts lets the kubelet ports of this many hosts answer, until the next check.
func (r *Reconciler) AssumeKubeletPorts(hosts int) {
	r.kubeletPorts.at, r.kubeletPorts.hosts, r.kubeletPorts.known = r.Clock.Instant(), hosts, hosts
}

// ListedApps returns the apps that a manager reconciles for a Namespace when it starts.
var ListedApps = listedApps
