// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

// Budget limits how many running hosts are switched off in a sliding window (invariant I5).
type Budget struct {
	// Used is the number of other hosts that count. The host in question is left out, so that a second command for it,
	// by another method or in another incident, costs nothing.
	Used int
	Max  int
}

// Left reports whether the budget allows the host in question to be switched off.
func (b Budget) Left() bool { return b.Used < b.Max }

// CountHosts returns how many hosts count for the budget, without the one named except. commanded has the name of the
// host for each Off command in the window that switched a running machine off, or may have.
func CountHosts(commanded []string, except string) int {
	hosts := map[string]bool{}
	for _, host := range commanded {
		hosts[host] = true
	}
	delete(hosts, except)
	return len(hosts)
}
