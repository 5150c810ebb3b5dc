// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// The limits of IncidentPod.Volumes and of HostIncidentStatus.HeldVolumes. A volume beyond either is held nevertheless.
const maxVolumesOfPod, maxHeldVolumes = 16, 256

// noteVolumes lists the volumes that are held without a pod, and those that may leave with their pod.
func (j *Journal) noteVolumes(seen *evidence.Snapshot) {
	if !seen.Listed {
		return
	}
	j.status.HeldVolumes = nil
	for _, a := range seen.Attachments {
		if a.Held && !j.status.Step.Over() && len(j.status.HeldVolumes) < maxHeldVolumes {
			j.status.HeldVolumes = append(j.status.HeldVolumes, v1alpha1.HeldVolume{Attachment: a.Name, Claim: a.Claim, NodeName: seen.Host.Node})
		}
	}
	for _, w := range seen.Writers {
		hasFinalizer := w.Held && !w.Terminating // without it, the pod may also vanish because its kubelet has ended it
		switch known := j.pod(w.UID); {
		case known == nil:
		case w.Finished && !w.Overridden:
			known.Volumes = nil
		case hasFinalizer || w.Overridden:
			known.Volumes = volumeNames(w)
		}
	}
}

func volumeNames(w evidence.Writer) (names []string) {
	for _, v := range w.Volumes {
		if v.Name != "" && len(names) < maxVolumesOfPod {
			names = append(names, v.Name)
		}
	}
	return names
}
