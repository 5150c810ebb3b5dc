// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

// journal puts a plan into the profile's status.
func (r *Reconciler) journal(s *state, todo drill.Plan) {
	status, now := &s.profile.Status, metav1.NewTime(r.Clock.Now())
	d := status.Drill
	if step := v1alpha1.DrillStep(todo.Step); step != d.Step {
		d.Step, d.StepAt = step, now
	}
	d.Message = todo.Message
	if todo.Step != drill.Draining && todo.Step != drill.Refused {
		s.journalMethods(todo.Methods)
	}
	if todo.Step.Over() {
		d.FinishedAt = &now
	}
	switch todo.Step {
	case drill.Failed:
		status.DrillFailedAt = &now
	case drill.Passed:
		status.LastDrill, status.DrillFailedAt = &now, nil
		if !d.Cordoned {
			d.Message += ". It takes pods again after: kubectl uncordon " + d.NodeName
		}
	}
	s.updateTrust(todo, now)
}

func (s *state) journalMethods(methods []drill.Method) {
	d := s.profile.Status.Drill
	for i, m := range methods {
		key := methodKey(m.Host, m.Name)
		if i == len(d.Methods) {
			d.Methods = append(d.Methods, v1alpha1.DrillMethod{NodeName: m.Host, Method: m.Name, Device: s.devices[key].Address()})
		}
		to := &d.Methods[i]
		to.TurnedOff, to.Result, to.Message = m.TurnedOff, string(m.Result), m.Message
		to.OffMilliseconds = cmp.Or(s.calls[string(drill.SwitchOff)+key].took.Milliseconds(), to.OffMilliseconds)
	}
}

// updateTrust refutes a wrong device at once. A failed drill revokes what earlier ones have verified for its host, and a
// device is verified only when its host is back.
func (s *state) updateTrust(todo drill.Plan, now metav1.Time) {
	status := &s.profile.Status
	if todo.Step == drill.Failed {
		status.Verified = slices.DeleteFunc(status.Verified, func(v v1alpha1.VerifiedDevice) bool { return v.NodeName == s.host.Node })
	}
	for _, m := range status.Drill.Methods {
		wrong, works := m.Result == string(drill.Wrong), m.Result == string(drill.Works) && todo.Returned
		if !wrong && !works {
			continue
		}
		status.Verified = slices.DeleteFunc(status.Verified, func(v v1alpha1.VerifiedDevice) bool { return v.NodeName == m.NodeName && v.Method == m.Method })
		status.Refuted = slices.DeleteFunc(status.Refuted, func(v v1alpha1.RefutedDevice) bool { return v.NodeName == m.NodeName && v.Method == m.Method })
		if wrong {
			status.Refuted = append(status.Refuted, v1alpha1.RefutedDevice{NodeName: m.NodeName, Method: m.Method, Device: m.Device, Message: m.Message})
		} else {
			status.Verified = append(status.Verified, v1alpha1.VerifiedDevice{NodeName: m.NodeName, Method: m.Method, Device: m.Device,
				SystemUUID: s.host.SystemUUID, At: now, OffMilliseconds: m.OffMilliseconds})
		}
	}
}

// record writes the finalizer, the status and the annotation of the profile, and uncordons hosts. It reports whether the
// drill has a new step.
func (r *Reconciler) record(ctx context.Context, s *state) (bool, error) {
	d := s.profile.Status.Drill
	if isOpen(d) { // the finalizer comes before the journal, and goes after it
		if err := r.patchMetadata(ctx, s, func(p client.Object) { controllerutil.AddFinalizer(p, v1alpha1.FinalizerDrill) }); err != nil {
			return false, err
		}
	}
	if err := r.uncordon(ctx, s); err != nil {
		return false, err
	}
	if s.stillCordoned == nil && d != nil && !isOpen(d) {
		d.Cordoned = false
	}
	if err := r.writeStatus(ctx, s); err != nil {
		return false, err
	}
	r.remember(s)
	changed := d != nil && (s.stored.Drill == nil || s.stored.Drill.Step != d.Step || s.stored.Drill.Request != d.Request)
	if changed {
		kind := corev1.EventTypeNormal
		if d.Step == v1alpha1.DrillFailed || d.Step == v1alpha1.DrillRefused {
			kind = corev1.EventTypeWarning
		}
		r.Events.Eventf(s.profile, nil, kind, "Drill"+string(d.Step), "Drill", "node %s: %s", d.NodeName, d.Message)
	}
	return changed, r.patchMetadata(ctx, s, func(p client.Object) {
		if d != nil && d.Request != "" && d.Request == s.request() {
			p.SetAnnotations(labels.Merge(p.GetAnnotations(), labels.Set{v1alpha1.AnnotationDrillTaken: d.Request}))
		}
		if !isOpen(d) {
			controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerDrill)
		}
	})
}

func (r *Reconciler) remember(s *state) {
	if r.running == nil {
		r.running = map[string]*openDrill{}
	}
	delete(r.running, s.profile.Name)
	if isOpen(s.profile.Status.Drill) {
		s.lastProfile, r.running[s.profile.Name] = s.profile, s.openDrill
	}
}

// patchMetadata changes the profile's metadata, and leaves the status in s as it is.
func (r *Reconciler) patchMetadata(ctx context.Context, s *state, change func(client.Object)) error {
	if s.gone {
		return nil
	}
	now := s.profile.DeepCopy()
	if s.profile.DeletionTimestamp == nil || !isOpen(s.profile.Status.Drill) { // an object that is being deleted takes no finalizer
		change(now)
	}
	err := r.patch(ctx, now, s.profile)
	s.profile.ObjectMeta = now.ObjectMeta
	return err
}

// writeStatus writes the fields that the drill has changed. The optimistic lock rejects the journal of a leader that another
// has replaced. It also fails if the check of readiness has written meanwhile, so that is tried again.
func (r *Reconciler) writeStatus(ctx context.Context, s *state) error {
	if s.gone || equality.Semantic.DeepEqual(s.stored, &s.profile.Status) {
		return nil
	}
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		before := &v1alpha1.FencingProfile{}
		if err := r.Live.Get(ctx, client.ObjectKeyFromObject(s.profile), before); err != nil {
			return err
		}
		if before.UID != s.profile.UID || !equality.Semantic.DeepEqual(before.Status.Drill, s.stored.Drill) {
			return errors.New("another manager has written the drill's journal")
		}
		now := before.DeepCopy()
		before.Status, now.Status = *s.stored, *s.profile.Status.DeepCopy()
		err := r.Client.Status().Patch(ctx, now, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}), client.FieldOwner("holdfast-drill"))
		s.profile.ObjectMeta = now.ObjectMeta
		return err
	})
}

// forgetDeletedHosts drops the results of drills for hosts that have neither a Node nor an open incident, which may still
// need the device. Only a drill brings an entry back, so the API server has to confirm that a Node is gone.
func (r *Reconciler) forgetDeletedHosts(ctx context.Context, p *v1alpha1.FencingProfile) error {
	gone := sets.New[string]()
	for _, v := range p.Status.Verified {
		gone.Insert(v.NodeName)
	}
	for _, v := range p.Status.Refuted {
		gone.Insert(v.NodeName)
	}
	for host := range gone {
		for _, from := range []client.Reader{r.Client, r.Live} {
			if gone.Has(host) && !apierrors.IsNotFound(from.Get(ctx, client.ObjectKey{Name: host}, &corev1.Node{})) {
				gone.Delete(host)
			}
		}
	}
	if gone.Len() == 0 {
		return nil
	}
	incidents, err := history.List(ctx, r.Live)
	if err != nil {
		return fmt.Errorf("list incidents: %w", err)
	}
	for _, h := range incidents {
		if h.InForce() {
			gone.Delete(h.Spec.NodeName)
		}
	}
	p.Status.Verified = slices.DeleteFunc(p.Status.Verified, func(v v1alpha1.VerifiedDevice) bool { return gone.Has(v.NodeName) })
	p.Status.Refuted = slices.DeleteFunc(p.Status.Refuted, func(v v1alpha1.RefutedDevice) bool { return gone.Has(v.NodeName) })
	return nil
}
