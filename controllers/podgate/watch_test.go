// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

func TestWhatWakesTheGate(t *testing.T) {
	annotated := func(o client.Object, key string) client.Object {
		o = o.DeepCopyObject().(client.Object)
		o.SetAnnotations(map[string]string{key: "true"})
		trim.ForCache(o)
		return o
	}
	app := guardedApp("Deployment")
	reported := app.DeepCopy()
	reported.Status.Healthy = "1/2"
	held, incident := heldMount()
	free := held.DeepCopy()
	free.Labels = nil
	closed := incident.DeepCopy()
	closed.Status.Step = v1alpha1.StepClosed
	r := withWaiting(t, database("db-5c-b", ofReplicaSet)).newReconciler(interceptor.Funcs{})
	for name, test := range map[string]struct {
		before, after client.Object
		wakes         bool
	}{
		"copies are allowed":            {app, annotated(app, v1alpha1.AnnotationAllowCopies), true},
		"an app's status changes":       {app, reported, false},
		"the hold of a volume ends":     {held, free, true},
		"that hold is overridden":       {held, annotated(held, v1alpha1.AnnotationOverride), true},
		"a held attachment is deleted":  {held, nil, true},
		"another attachment is deleted": {free, nil, false},
		"an incident ends":              {incident, closed, true},
	} {
		if r.IsWokenBy(t.Context(), test.before, test.after) != test.wakes {
			t.Errorf("%s: the gate is woken: %t", name, !test.wakes)
		}
	}
}
