// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// This file says why a fencing method cannot be used, and how its commands have ended.

// whyUnusable says why a method cannot be commanded now. It is empty if it can.
func (f methodFacts) whyUnusable() string {
	method := f.device.Method
	switch defect := f.asked().Defect(); defect {
	case plan.Usable:
		return ""
	case plan.Unreadable:
		return method + " cannot be read: " + quote(f.device.UnreadReason)
	case plan.TooWeak:
		return f.device.WhyTooWeak(f.policy.MinimumProof)
	case plan.TriesUsedUp:
		return fmt.Sprintf("%s was given %d Off commands and they had no effect", method, f.Attempts.Count(method, evidence.AttemptSuperseded))
	case plan.DetachTooWeak:
		app := first(f.seen.Unreleased(), f.RefusesDetach).App
		return fmt.Sprintf("%s proves Detached, and minimumProof of app %s or of the FencingProfile is %s", method, app, f.policy.Of(app).MinimumProof)
	case plan.NothingWouldMove:
		writers := evidence.PodsIfAny(f.seen.Unreleased())
		if i := slices.IndexFunc(writers, func(w evidence.Writer) bool { return w.FitsElsewhere == evidence.No }); i >= 0 {
			return method + " would not help, because no other node can run " + writers[i].Describe()
		}
		return method + " may not help, because it is not known whether another node can run " + writers[0].Describe()
	case plan.WouldProveNothing:
		return method + " would prove nothing: " + f.device.UnreadReason
	case plan.ErasesInVain, plan.ErasesLocalData:
		return f.whyNotErase()
	default:
		return method + " " + defects[defect]
	}
}

// defects follow the name of a method.
var defects = map[plan.Defect]string{
	plan.OfOtherMachine:  "belongs to another machine",
	plan.NeverOn:         "does not name its machine, and it or one of its devices has never read On in this boot of the node, so it may be another machine's",
	plan.Unidentified:    "does not say which machine it belongs to",
	plan.MachineUnknown:  "knows no such machine any more",
	plan.MayOnlySleep:    "cannot tell a machine that sleeps from one that is off",
	plan.NotRepaired:     "has read Off while the node ran, and is not known to be repaired",
	plan.Distrusted:      "gave a false reading in this incident",
	plan.Contradicted:    "reads Off while the node shows life",
	plan.Caught:          "has read Off while the node ran, which counts against it for five minutes",
	plan.FailedRecently:  "did not confirm the last two commands, and is tried again later",
	plan.OffContradicted: "was commanded off and reads Off, but other evidence contradicts it",
	plan.CannotEndBoot:   "cannot end a boot that was declared lost",
	plan.BansOnlySilent:  "bans only a node that does not answer",
}

// whyNotErase is for a method whose Off command would erase too much.
func (f methodFacts) whyNotErase() string {
	erases := f.device.Method + " would erase " + f.device.Erases
	if f.asked().DefectOfErasing() == plan.ErasesInVain {
		return erases + ", and no pod is known to have another node"
	}
	return erases + ", which may hold " + f.localData() + ", and eraseLocalVolumes is not Allow"
}

// localData names a volume that may be only on the host's own disks. It is empty if there is known to be none.
func (f *facts) localData() string {
	switch machine := f.seen.Machine; {
	case machine.LocalVolume != "":
		return "PersistentVolume " + machine.LocalVolume
	case !machine.NoLocalVolume:
		return "PersistentVolumes that cannot be read"
	default:
		return f.seen.Longhorn.OnlyHere(f.HasOnlyReplica)
	}
}

// refusalBy returns the device's answer, if the last command by the method that has ended was not taken.
func (f *facts) refusalBy(method string) (answer string, refused bool) {
	for _, a := range slices.Backward(f.Attempts) {
		if a.Method == method && a.State != evidence.AttemptIntended {
			return a.Message, a.State == evidence.AttemptFailed
		}
	}
	return "", false
}

// readingOn returns the method whose device says that the machine of the incident has power.
func (f *facts) readingOn() string {
	i := slices.IndexFunc(f.seen.Power, func(device evidence.Power) bool { return device.SaysOn() && !f.seen.Journal.Distrusts(device.Method) })
	if i < 0 {
		return ""
	}
	return f.seen.Power[i].Method
}

func (f *facts) describeUnsettled() string {
	a, _ := f.Attempts.FirstUnsettled()
	if a.Blocklist {
		return fmt.Sprintf("command %s by %s is %s, and csi-addons has not confirmed the ban yet", a.ID, a.Method, a.State)
	}
	if a.Detach {
		return fmt.Sprintf("command %s by %s is %s, and the CSI drivers have not confirmed yet that the volumes are detached", a.ID, a.Method, a.State)
	}
	if f.Devices.Stopping(a.Method) {
		return fmt.Sprintf("Off command %s by %s is %s, and the machine is stopping", a.ID, a.Method, a.State)
	}
	return fmt.Sprintf("Off command %s by %s is %s, and its effect is not known yet", a.ID, a.Method, a.State)
}

func (f methodFacts) whyNotReadOff() string {
	switch {
	case f.seen.Journal.Distrusts(f.device.Method):
		return f.device.Method + " gave a false reading in this incident"
	case f.device.Identity == evidence.IdentityDiffers:
		return f.device.Method + " belongs to another machine"
	case f.device.BeingRead:
		return f.device.Method + " is being read"
	case f.Devices.State(f.device.Method) == evidence.PowerUnread:
		cause, _ := whyUnread(f.facts, f.device.Method)
		return cause
	default:
		return f.device.Method + " has no recent reading"
	}
}

// whyNotOwed says why the journal does not tell Holdfast to switch the host on.
func whyNotOwed(j evidence.Journal) string {
	switch {
	case j.Proof == evidence.ProofMachineRemoved:
		return "an attestation says that the machine is out of service"
	case len(j.Attempts) > 0 && j.Attempts[0].PowerBefore == evidence.PowerOff:
		return "it was off before Holdfast commanded its device, which may have cancelled a pending start"
	default:
		return "the journal does not say that Holdfast is to switch it on again"
	}
}

// describeSwitchOn says how the last On command ended.
func describeSwitchOn(back evidence.PowerBack, method string) string {
	answer := "has not answered"
	switch back.State {
	case evidence.PowerBackAccepted:
		answer = "accepted"
	case evidence.PowerBackFailed:
		answer = "did not accept"
	}
	words := fmt.Sprintf("%s %s the command to switch the node on; it is repeated after %s unless the node has power by then", method, answer, plan.PauseAfterOn(back))
	if back.Commands > 1 {
		words += fmt.Sprintf(". %d commands were given", back.Commands)
	}
	return words
}
