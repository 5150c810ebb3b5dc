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

// gift is what a rule gives an app, as its annotations record it.
type gift struct {
	settings
	// awaitsEnforce is true if the mode is Observe in place of the rule's Enforce.
	awaitsEnforce bool
}

// lastGift returns what the app has. If the record is not valid, all settings count as edits.
func lastGift(app *v1alpha1.GuardedStatefulApp) (g gift) {
	_ = json.Unmarshal([]byte(app.Annotations[v1alpha1.AnnotationRuleSettings]), &g.settings)
	g.awaitsEnforce = metav1.HasAnnotation(app.ObjectMeta, v1alpha1.AnnotationRuleAwaits)
	return g
}

func (g gift) equals(other gift) bool {
	return g.awaitsEnforce == other.awaitsEnforce && equality.Semantic.DeepEqual(g.settings, other.settings)
}

// firstGift never enforces. The settings come first, because the app is judged with them.
func firstGift(wanted settings) gift {
	first := gift{wanted, wanted.Mode == v1alpha1.ModeEnforce}
	first.Mode = v1alpha1.ModeObserve
	return first
}

// nextGift returns what a rule gives an app that exists. Once that has left mode Observe, it is not judged again, and guards the
// same claims whoever else begins to write to them.
func nextGift(app *v1alpha1.GuardedStatefulApp, last gift, wanted settings) gift {
	if app.Spec.Mode != v1alpha1.ModeObserve {
		wanted.ExcludeClaims = last.ExcludeClaims
	}
	wasEnforced := last.Mode == v1alpha1.ModeEnforce || app.Spec.Mode == v1alpha1.ModeEnforce
	if waiting := firstGift(wanted); !wasEnforced && (!waiting.equals(last) || !isEnforceable(app)) {
		return waiting
	}
	return gift{settings: wanted}
}

func isEnforceable(app *v1alpha1.GuardedStatefulApp) bool {
	c := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionEnforceable)
	return guardedapp.AwaitsEnforce(app) && c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == app.Generation
}

// give changes an app. A field that differs from the last gift is somebody's edit, and stays.
func give(app *v1alpha1.GuardedStatefulApp, last settings, next gift) error {
	given, err1 := json.Marshal(last)
	has, err2 := json.Marshal(settingsIn(&app.Spec))
	wanted, err3 := json.Marshal(next.settings)
	edits, err4 := jsonpatch.CreateMergePatch(given, has)
	merged, err5 := jsonpatch.MergePatch(wanted, edits)
	var result settings
	if err := errors.Join(err1, err2, err3, err4, err5, json.Unmarshal(merged, &result)); err != nil {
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
