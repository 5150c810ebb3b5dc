// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file says what keeps the applications from serving elsewhere.

// describeEndedPod names a pod whose kubelet was lost between ending it and removing its object, which a StatefulSet waits for.
// Kubernetes removes it only from a Node that is out of service.
func describeEndedPod(seen *evidence.Snapshot) string {
	w, found := endedPod(seen)
	return reasonIf(found, "pod "+nameOf(w)+" has ended, and no kubelet removes its object")
}

func endedPod(seen *evidence.Snapshot) (evidence.Writer, bool) {
	for _, w := range seen.Writers {
		stays := w.Finished && w.Terminating && !w.Removed
		if stays && !seen.Node.OutOfService {
			return w, true
		}
	}
	return evidence.Writer{}, false
}

// describeLaterPod names a pod that the incident leaves alone.
func describeLaterPod(seen *evidence.Snapshot) string {
	if len(seen.LeftAlone.Pods) == 0 {
		return ""
	}
	w := seen.LeftAlone.Pods[0]
	if w.NamesHost {
		return "pod " + w.Namespace + "/" + w.Name + " waits for this node, which its template names in spec.nodeName"
	}
	return "pod " + w.Namespace + "/" + w.Name + " has come to this node again and again, and waits for it"
}

// describeAttached says which volumes are still attached to the lost boot, with a driver's error if there is one.
func describeAttached(attached []evidence.Attachment) string {
	for _, a := range attached {
		if a.DetachError != "" {
			return fmt.Sprintf("driver %s cannot detach %s: %s", a.Driver, a.Describe(), quote(a.DetachError))
		}
	}
	return fmt.Sprintf("%d volumes are still attached", len(attached))
}

// appsNeedHost reports whether an application cannot start elsewhere: a volume is not detached, or a successor has no
// host.
func appsNeedHost(seen *evidence.Snapshot) bool {
	if seen.Journal.Step == evidence.StepResolved {
		return false
	}
	return len(seen.Attachments) > 0 || lacksNode(seen)
}

// lacksNode reports whether a successor is missing, or has no host.
func lacksNode(seen *evidence.Snapshot) bool {
	return slices.ContainsFunc(seen.Journal.ExpectedPods, func(app string) bool {
		return !slices.ContainsFunc(seen.Successors, func(s evidence.Successor) bool { return s.App == app })
	})
}
