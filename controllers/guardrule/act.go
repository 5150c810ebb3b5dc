// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// fieldOwner has a name that package managedby takes for no operator's, so that findings keep their commands.
const fieldOwner = client.FieldOwner("holdfast-rule")

// reasonRuleApplied is that of the Event for each write.
const reasonRuleApplied = "RuleApplied"

// act carries out a plan, unless the cache shows an older rule than the API server. That could lower a mode. The failure of one write
// does not prevent the others, and a write that has come too late is left to the next event.
func (r *Reconciler) act(ctx context.Context, s *state, todo *plan) error {
	if len(todo.creations)+len(todo.changes)+len(todo.deletions) == 0 {
		return nil
	}
	var live state
	if err := r.readRule(ctx, r.Live, s.namespace.Name, &live); err != nil || !equality.Semantic.DeepEqual(live.template, s.template) {
		return client.IgnoreNotFound(err)
	}
	var failed []error
	for _, c := range todo.creations {
		err := client.IgnoreAlreadyExists(r.create(ctx, c))
		if eventqueue.IsRefusal(err) {
			todo.unguarded[v1alpha1.UnguardedWriteRefused]++
		}
		failed = append(failed, r.told(&s.config, "create", c.app, err))
	}
	for _, c := range todo.changes {
		failed = append(failed, r.told(c.app, "change", c.app, r.change(ctx, c)))
	}
	for _, d := range todo.deletions {
		failed = append(failed, r.told(d.app, "delete", d.app, r.delete(ctx, d)))
	}
	return errors.Join(failed...)
}

// told returns the error of a write that has to be tried again, and reports a refusal on an object.
func (r *Reconciler) told(on client.Object, verb string, app *v1alpha1.GuardedStatefulApp, err error) error {
	if client.IgnoreNotFound(err) == nil || apierrors.IsConflict(err) {
		return nil
	}
	err = fmt.Errorf("%s the rule's app %s: %w", verb, client.ObjectKeyFromObject(app), err)
	eventqueue.TellRefusal(r.Events, on, err)
	return err
}

func (r *Reconciler) create(ctx context.Context, c change) error {
	if err := give(c.app, c.last, c.next); err != nil {
		return err
	}
	return r.Client.Create(ctx, c.app, fieldOwner)
}

func (r *Reconciler) change(ctx context.Context, c change) error {
	app := c.app.DeepCopy()
	if err := give(app, c.last, c.next); err != nil {
		return err
	}
	if err := r.Client.Patch(ctx, app, client.MergeFromWithOptions(c.app, client.MergeFromWithOptimisticLock{}), fieldOwner); err != nil {
		return err
	}
	words := fmt.Sprintf("the app has the settings of its rule, and is in mode %s", app.Spec.Mode)
	if !equality.Semantic.DeepEqual(settingsIn(&app.Spec), c.next.settings) {
		words += "; the fields that somebody has edited stay as they are"
	}
	r.tell(app, words)
	return nil
}

func (r *Reconciler) delete(ctx context.Context, d deletion) error {
	if err := r.Client.Delete(ctx, d.app.DeepCopy(), client.Preconditions{UID: &d.app.UID, ResourceVersion: &d.app.ResourceVersion}); err != nil {
		return err
	}
	r.tell(d.app, "the rule's app is deleted, because "+d.why)
	return nil
}

func (r *Reconciler) tell(app *v1alpha1.GuardedStatefulApp, words string) {
	if r.Events != nil {
		r.Events.Eventf(app, nil, corev1.EventTypeNormal, reasonRuleApplied, reasonRuleApplied, "%s", words)
	}
}
