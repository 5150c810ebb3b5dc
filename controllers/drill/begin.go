// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
)

// retryAfter is how long after a host that could not be drained no other one is. Otherwise two such hosts would take turns.
const retryAfter = 20 * time.Hour

// isRequested reports whether the annotation has a request that the status does not know.
func (s *state) isRequested() bool {
	d := s.profile.Status.Drill
	return s.request() != "" && (d == nil || d.Request != s.request())
}

func (s *state) request() string { return s.profile.Annotations[v1alpha1.AnnotationDrill] }

// begin journals the requested drill, or why it is refused.
func (r *Reconciler) begin(ctx context.Context, s *state) error {
	host, boot := "", ""
	for i, word := range strings.Fields(s.request()) {
		if id, named := strings.CutPrefix(word, "boot="); named {
			boot = id
		} else if i == 0 {
			host = strings.TrimPrefix(word, "node/")
		}
	}
	todo, err := r.propose(ctx, s, &v1alpha1.Drill{NodeName: host, BootID: boot})
	if err == nil {
		r.journal(s, todo)
	}
	return err
}

// propose puts a new drill into the profile's status, and returns its first plan.
func (r *Reconciler) propose(ctx context.Context, s *state, d *v1alpha1.Drill) (drill.Plan, error) {
	d.Request, d.StartedAt = s.request(), metav1.NewTime(r.Clock.Now())
	s.profile.Status.Drill, s.openDrill = d, newOpenDrill()
	if err := r.gather(ctx, s); err != nil {
		return drill.Plan{}, err
	}
	d.BootID, d.SystemUUID = s.host.BootID, s.host.SystemUUID
	todo := drill.Decide(s.drill)
	d.Cordoned = !todo.Step.Over() && !s.node.Spec.Unschedulable
	return todo, nil
}

// whyWithdrawn says why the order of the drill does not stand. It is empty if it does.
func (s *state) whyWithdrawn() string {
	d := s.profile.Status.Drill
	taken := func(o client.Object) bool { return o.GetAnnotations()[v1alpha1.AnnotationDrillTaken] == d.Request }
	switch {
	case s.profile.DeletionTimestamp != nil:
		return "the FencingProfile is being deleted"
	case d.Request != s.request() || d.Scheduled && s.profile.Spec.Drills == nil:
		return "the request was changed or withdrawn before the node was shut down"
	case d.Step == "" && !d.Scheduled && (taken(s.profile) || s.stored.Drill == nil && taken(s.node)):
		return "Holdfast has acted on this request before the profile was restored or created again. For another drill, change the text of the annotation"
	case d.Step == "" && lastTest(s.profile, d.NodeName).IsZero() && isFull(s.profile):
		return "the FencingProfile is too large to keep the result of one more node: split the profile"
	default:
		return ""
	}
}

// isFull reports whether further results of drills would take the place of the shortest entries in status.readiness.
func isFull(p *v1alpha1.FencingProfile) bool {
	room := fenceprofile.RoomForReadiness(p)
	for _, h := range p.Status.Readiness {
		room -= len(h.NodeName) + len(`{"nodeName":"","ready":"False","reason":"DeviceUnreadable"},`)
	}
	return room < 0
}

// beginScheduled begins the drill of the host whose devices were not tested for the longest time, if one is due. After
// a failure none begins until a requested drill has passed: the next host might stay off as well.
func (r *Reconciler) beginScheduled(ctx context.Context, s *state) error {
	p, last := s.profile, s.profile.Status.Drill
	undrained := last != nil && last.Scheduled && last.Step == v1alpha1.DrillRefused
	if p.Spec.Drills == nil || p.Status.DrillFailedAt != nil || undrained && r.Clock.Since(last.StartedAt.Time) < retryAfter || !inWindow(*p.Spec.Drills, r.Clock.Now()) {
		return nil
	}
	hosts, err := r.dueHosts(ctx, p)
	if err != nil {
		return err
	}
	for i := range hosts {
		todo, err := r.propose(ctx, s, &v1alpha1.Drill{NodeName: hosts[i].Name, Scheduled: true})
		if err != nil {
			return err
		}
		if !todo.Step.Over() {
			r.journal(s, todo)
			return nil
		}
		p.Status.Drill = last
		r.Events.Eventf(p, nil, corev1.EventTypeNormal, "DrillPostponed", "Drill", "node %s: %s", hosts[i].Name, todo.Message)
	}
	return nil
}

// dueHosts returns the hosts that are to be tested, the one that was not tested for the longest time first.
func (r *Reconciler) dueHosts(ctx context.Context, p *v1alpha1.FencingProfile) ([]corev1.Node, error) {
	var nodes corev1.NodeList
	if err := r.Client.List(ctx, &nodes); err != nil {
		return nil, err
	}
	before := r.Clock.Now().AddDate(0, 0, -int(p.Spec.Drills.EveryDays))
	refused := "" // the others come first now
	if last := p.Status.Drill; last != nil && last.Scheduled && last.Step == v1alpha1.DrillRefused {
		refused = last.NodeName
	}
	selects, full := fenceprofile.Selector(p), isFull(p)
	due := slices.DeleteFunc(nodes.Items, func(n corev1.Node) bool {
		last := lastTest(p, n.Name)
		return !selects(&n) || !nodefacts.Ready(&n) || n.Name == refused || n.Spec.Unschedulable || last.After(before) || last.IsZero() && full
	})
	slices.SortFunc(due, func(a, b corev1.Node) int {
		if order := lastTest(p, a.Name).Compare(lastTest(p, b.Name)); order != 0 {
			return order
		}
		return strings.Compare(a.Name, b.Name)
	})
	return due, nil
}

// lastTest returns when the last of the host's devices was tested, or the zero time.
func lastTest(p *v1alpha1.FencingProfile, node string) (at time.Time) {
	for _, v := range p.Status.Verified {
		if v.NodeName == node && v.At.After(at) {
			at = v.At.Time
		}
	}
	return at
}

// inWindow reports whether drills may begin now. A window whose ends are equal is the whole day.
func inWindow(s v1alpha1.DrillSchedule, now time.Time) bool {
	hour, from, until := int32(now.UTC().Hour()), s.FromHour, s.UntilHour //nolint:gosec // an hour is small
	if from < until {
		return from <= hour && hour < until
	}
	return from <= hour || hour < until
}
