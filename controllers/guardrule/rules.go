// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

// kubernetesNamespaces are named one by one, because users have others that begin with kube-. OpenShift reserves its prefix.
var kubernetesNamespaces = []string{metav1.NamespaceSystem, metav1.NamespacePublic, corev1.NamespaceNodeLease, "openshift"}

// isOfUsers reports whether a Namespace is there for the workloads of users.
func (r *Reconciler) isOfUsers(ns *corev1.Namespace) bool {
	ofPlatform := slices.Contains(kubernetesNamespaces, ns.Name) || strings.HasPrefix(ns.Name, "openshift-")
	return !ofPlatform && !slices.Contains(r.OwnNamespaces, ns.Name) && ns.DeletionTimestamp == nil
}

// templateFor returns that of the first rule that selects a Namespace, or nil. An invalid rule ends the search, because a later one
// could lower a mode.
func (r *Reconciler) templateFor(ns *corev1.Namespace, rules []v1alpha1.GuardRule) *v1alpha1.AppTemplate {
	if !r.isOfUsers(ns) {
		return nil
	}
	for i := range rules {
		switch selector := &rules[i].NamespaceSelector; {
		case selectors.Check(selector) != nil:
			return nil
		case selectors.Selects(selector, ns.Labels):
			return &rules[i].Template
		}
	}
	return nil
}

// Report sets what the GuardConfig's status says of the workloads, and of its rules.
func (r *Reconciler) Report(ctx context.Context, config *v1alpha1.GuardConfig) {
	config.Status.Unguarded = r.memory.unguarded()
	var apps v1alpha1.GuardedStatefulAppList
	if r.Client.List(ctx, &apps, client.UnsafeDisableDeepCopy) == nil { // it fails only while the manager stops
		config.Status.Workloads = new(guardedapp.Count(apps.Items, config.Status.Unguarded))
	}
	if len(config.Spec.Guard) == 0 {
		meta.RemoveStatusCondition(&config.Status.Conditions, v1alpha1.ConditionRulesValid)
		return
	}
	valid := metav1.Condition{Type: v1alpha1.ConditionRulesValid, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonSelectorsValid,
		Message: "each rule has a valid namespaceSelector", ObservedGeneration: config.Generation, LastTransitionTime: metav1.NewTime(r.Clock.Now())}
	for i := range config.Spec.Guard {
		if err := selectors.Check(&config.Spec.Guard[i].NamespaceSelector); err != nil {
			valid.Status = metav1.ConditionFalse
			valid.Reason = v1alpha1.ReasonSelectorInvalid
			valid.Message = fmt.Sprintf("spec.guard[%d].namespaceSelector is invalid (%v): correct it, because this rule and those after it do nothing", i, err)
			break
		}
	}
	meta.SetStatusCondition(&config.Status.Conditions, valid)
}
