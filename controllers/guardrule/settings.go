// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"encoding/json"
	"errors"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// settings are the fields of an app that a rule gives.
type settings struct {
	v1alpha1.AppTemplate
	ExcludeClaims []string `json:"excludeClaims,omitempty"`
}

func settingsIn(spec *v1alpha1.GuardedStatefulAppSpec) settings {
	return settings{v1alpha1.AppTemplate{Mode: spec.Mode, OnApplicationFailure: spec.OnApplicationFailure, OnKubeletFailure: spec.OnKubeletFailure,
		OnIsolation: spec.OnIsolation, OnHostLoss: spec.OnHostLoss}, spec.ExcludeClaims}
}

func (s settings) writeTo(spec *v1alpha1.GuardedStatefulAppSpec) {
	spec.Mode = s.Mode
	spec.OnApplicationFailure = s.OnApplicationFailure
	spec.OnKubeletFailure = s.OnKubeletFailure
	spec.OnIsolation = s.OnIsolation
	spec.OnHostLoss = s.OnHostLoss
	spec.ExcludeClaims = s.ExcludeClaims
}

func (s settings) asJSON() []byte {
	text, _ := json.Marshal(s) // it has only strings and numbers
	return text
}

// grant is what a rule gives an app, as its annotations record it.
type grant struct {
	settings
	// awaitsEnforce is true if the mode is Observe in place of the rule's Enforce.
	awaitsEnforce bool
}

// lastGrant returns what the app has. If the record is not valid, all settings count as edits.
func lastGrant(app *v1alpha1.GuardedStatefulApp) (g grant) {
	_ = json.Unmarshal([]byte(app.Annotations[v1alpha1.AnnotationRuleSettings]), &g.settings)
	g.awaitsEnforce = metav1.HasAnnotation(app.ObjectMeta, v1alpha1.AnnotationRuleAwaits)
	return g
}

func (g grant) equals(other grant) bool {
	return g.awaitsEnforce == other.awaitsEnforce && equality.Semantic.DeepEqual(g.settings, other.settings)
}

// firstGrant never enforces. The settings come first, because the app is judged with them.
func firstGrant(wanted settings) grant {
	first := grant{wanted, wanted.Mode == v1alpha1.ModeEnforce}
	first.Mode = v1alpha1.ModeObserve
	return first
}

// nextGrant returns what a rule gives an app that exists. Once that has left mode Observe, it is not judged again, and guards the
// same claims whoever else begins to write to them.
func nextGrant(app *v1alpha1.GuardedStatefulApp, last grant, wanted settings) grant {
	if app.Spec.Mode != v1alpha1.ModeObserve {
		wanted.ExcludeClaims = last.ExcludeClaims
	}
	wasEnforced := last.Mode == v1alpha1.ModeEnforce || app.Spec.Mode == v1alpha1.ModeEnforce
	waiting := firstGrant(wanted)
	hasPassed := waiting.equals(last) && isEnforceable(app)
	if wasEnforced || hasPassed {
		return grant{settings: wanted}
	}
	return waiting
}

func isEnforceable(app *v1alpha1.GuardedStatefulApp) bool {
	c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionEnforceable)
	return guardedapp.AwaitsEnforce(app) && c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == app.Generation
}

// give changes an app. A field that differs from the last grant is somebody's edit, and stays.
func give(app *v1alpha1.GuardedStatefulApp, last settings, next grant) error {
	wanted := next.asJSON()
	edits, err := jsonpatch.CreateMergePatch(last.asJSON(), settingsIn(&app.Spec).asJSON())
	if err != nil {
		return err
	}
	merged, err := jsonpatch.MergePatch(wanted, edits)
	var result settings
	if err := errors.Join(err, json.Unmarshal(merged, &result)); err != nil {
		return err
	}
	result.writeTo(&app.Spec)
	metav1.SetMetaDataAnnotation(&app.ObjectMeta, v1alpha1.AnnotationRuleSettings, string(wanted))
	delete(app.Annotations, v1alpha1.AnnotationRuleAwaits)
	if next.awaitsEnforce {
		app.Annotations[v1alpha1.AnnotationRuleAwaits] = string(v1alpha1.ModeEnforce)
	}
	return nil
}
