// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// reasonReplaced is the reason of the event about a pod that is deleted for an obsolete constraint.
const reasonReplaced = "ConstraintObsolete"

// replaceObsolete deletes the pods with a constraint that no longer holds, and reports whether the state is outdated by that.
// They have never run. Their owners create new ones, which wait like all others.
func (r *Reconciler) replaceObsolete(ctx context.Context, s *state) (outdated bool) {
	for _, c := range s.constrained {
		c.note.trackStranded(c.pod, s.readAt)
		why := s.constrainedPod(c).WhyObsolete(s.hosts)
		if why == "" || c.note.write.pauses(s.readAt) {
			continue
		}
		if s.addedTo(c.pod).Prefers {
			for _, p := range s.groupOf(c) {
				s.notes.of(p).preferredInVain = true
			}
		}
		err := r.deleteUnscheduled(ctx, c, c.pod, why)
		if err == nil {
			r.event(c, reasonReplaced, "deleted, so that its owner replaces it: "+why)
		}
		outdated = outdated || client.IgnoreNotFound(err) == nil
	}
	return outdated
}

func (n *note) trackStranded(p *corev1.Pod, now evidence.Instant) {
	if !placement.Stranded(p) {
		n.strandedSince = nil
	} else if n.strandedSince == nil {
		n.strandedSince = &now
	}
}

// deleteUnscheduled deletes a pod for the sake of w, unless it has changed since it was read without a host. The scheduler's
// binding is such a change, and the API server binds no pod that is being deleted, so only one of the two succeeds.
func (r *Reconciler) deleteUnscheduled(ctx context.Context, w *gatedPod, p *corev1.Pod, why string) error {
	err := r.Client.Delete(ctx, p, client.Preconditions{UID: &p.UID, ResourceVersion: &p.ResourceVersion})
	if err != nil {
		_ = r.noteRefusal(ctx, w, fmt.Errorf("delete pod %s/%s, because %s: %w", p.Namespace, p.Name, why, err)) // the caller has err
		return err
	}
	logf.FromContext(ctx).Info("Deleted a pod that was not scheduled", "pod", p.Name, "because", why)
	return nil
}

// constrainedPod returns the input for the decision on a pod with constraints.
func (s *state) constrainedPod(c *gatedPod) placement.ConstrainedPod {
	out := placement.ConstrainedPod{Pod: c.pod, Added: s.addedTo(c.pod), MovedFrom: s.movedFrom(c.pod)}
	if since := c.note.strandedSince; since != nil {
		out.StrandedFor = s.readAt.Sub(*since)
	}
	asWaiting := s.waitingPod(c)
	for _, o := range asWaiting.OtherUsers {
		stranded := placement.Replaceable(o.Pod) && placement.Unschedulable(o.Pod) && s.addedTo(o.Pod).Host != "" // also without a record
		if !stranded && !asWaiting.GivesUpOn(o) {
			out.OtherUsers = append(out.OtherUsers, o.Pod)
		}
	}
	return out
}

// addedTo returns the constraints that Holdfast has added to a pod. Without a record, a host counts as ruled out by
// Holdfast only if an app has moved a pod from there.
func (s *state) addedTo(p *corev1.Pod) placement.Constraints {
	if recorded := placement.RecordedConstraints(p); recorded != (placement.Constraints{}) {
		return recorded
	}
	template := &corev1.PodSpec{}
	var repairs []v1alpha1.AppRepair
	for _, app := range s.guardingApps.OfPod(p) {
		repairs = append(repairs, app.Status.Repairs...)
		if w := app.Workload; w != nil && w.Kind != workloads.KindPods && isOwnPod(app, p) {
			template = &w.Template.Spec
		}
	}
	added := placement.UnrecordedConstraints(p, template)
	if !slices.ContainsFunc(repairs, func(j v1alpha1.AppRepair) bool {
		return j.Action == string(apprepair.Migrate) && j.Host == added.RuledOut
	}) {
		added.RuledOut = ""
	}
	return added
}
