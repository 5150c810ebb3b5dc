// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
)

// OpenMove returns the move of a pod to another host that an app is in, or nil.
func OpenMove(app *v1alpha1.GuardedStatefulApp) *v1alpha1.AppRepair {
	n := len(app.Status.Repairs)
	if n == 0 {
		return nil
	}
	last := &app.Status.Repairs[n-1]
	if last.Action != string(apprepair.Migrate) || apprepair.State(last.State).Over() {
		return nil
	}
	return last
}
