// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"math/rand/v2"
	"slices"
	"time"
)

// renewEvery is the kubelet's renewal interval for its lease with default timings.
const renewEvery = 10 * time.Second

// Case is one planned fault.
type Case struct {
	Seed   uint64
	Kind   Kind
	Number int // from 1
	// Renewals and Age determine the time of the fault: after this number of further renewals of the host's lease, and
	// Age after the last of them. Age is spread evenly over the 10 s between two renewals, so every run has faults
	// right after a renewal and right before the next. The stock kinds wait for one or two renewals. Together these
	// spread over 20 s, the period of pod garbage collection, and so also over the 5 s period of the node lifecycle
	// controller. The kinds with Holdfast wait for none: the existing renewal counts if its Age is still to come.
	Renewals int
	Age      time.Duration
	// Shift is how long the host's kubelet waits with a restart before the case. The kubelets of a lab begin in step, so without
	// that the proof, which follows this one's Lease, would always meet the same phase of the new kubelet's status updates.
	Shift time.Duration
	// Pick selects one of the hosts that may be lost.
	Pick uint64
}

// Cases returns n cases of a kind. The same seed gives the same cases, and case i does not depend on the other kinds.
func Cases(kind Kind, n int, seed uint64) []Case {
	random := rand.New(rand.NewPCG(seed, uint64(slices.Index(Kinds, kind))))
	strata := random.Perm(n)
	var out []Case
	for i := range n {
		age := (float64(strata[i]) + random.Float64()) / float64(n)
		c := Case{Seed: seed, Kind: kind, Number: i + 1, Renewals: 1 + random.IntN(2), Age: time.Duration(age * float64(renewEvery)), Pick: random.Uint64()}
		if kind.ByHoldfast() {
			c.Renewals = 0
		}
		out = append(out, c)
	}
	for i, stratum := range random.Perm(n) {
		out[i].Shift = time.Duration((float64(stratum) + random.Float64()) / float64(n) * float64(renewEvery))
	}
	return out
}

// Missing returns the cases that have no row yet.
func Missing(cases []Case, rows []Row) []Case {
	return slices.DeleteFunc(slices.Clone(cases), func(c Case) bool {
		return slices.ContainsFunc(rows, func(r Row) bool { return r.Seed == c.Seed && r.Kind == c.Kind && r.Number == c.Number })
	})
}
