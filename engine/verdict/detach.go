// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// detachMayProve reports whether detached volumes may be the proof. They do not replace a stronger proof that has released
// everything: that one can still be refuted.
func (in *input) detachMayProve() bool {
	detached := slices.ContainsFunc(in.Power, func(p evidence.Power) bool { return p.Detaches && p.State == evidence.PowerOff })
	strongerStands := in.lossIsComplete() && in.Journal.Proof.Strength() > evidence.ProofDetached.Strength()
	return detached && !strongerStands
}

func volumesDetached(in *input) (string, bool) {
	if in.provingRule() != ruleVolumesDetached {
		return "", false
	}
	return "the CSI drivers have confirmed that the guarded volumes are detached (" + in.proof.Methods() + "), and the Node is tainted; the machine may still run", true
}
