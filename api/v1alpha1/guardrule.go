// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// GuardRule makes the manager keep a GuardedStatefulApp for each stateful workload in some namespaces.
type GuardRule struct {
	// NamespaceSelector selects the namespaces by their labels. {} selects all. No rule applies to the namespaces of
	// Kubernetes, OpenShift or Holdfast.
	NamespaceSelector metav1.LabelSelector `json:"namespaceSelector"`
	// Template has the settings of the apps.
	// +kubebuilder:default={}
	Template AppTemplate `json:"template,omitempty,omitzero"`
}

// AppTemplate has the settings of a GuardedStatefulApp that do not depend on its workload.
type AppTemplate struct {
	// Mode is Observe or Enforce. With Enforce, an app stays in mode Observe until its condition Enforceable is True.
	// +kubebuilder:default=Observe
	// +kubebuilder:validation:XValidation:rule="self in ['Observe', 'Enforce']",message="a rule's mode is Observe or Enforce: set Shadow or Paused in single apps"
	Mode Mode `json:"mode,omitempty"`
	// OnApplicationFailure says what Holdfast does when the application fails while its node's kubelet works.
	// +kubebuilder:default={action: None}
	OnApplicationFailure OnApplicationFailure `json:"onApplicationFailure,omitempty,omitzero"`
	// OnKubeletFailure says what Holdfast does when the kubelet is down on a node that is alive.
	// +kubebuilder:default={traffic: Keep}
	OnKubeletFailure OnKubeletFailure `json:"onKubeletFailure,omitempty,omitzero"`
	// OnIsolation says what Holdfast does with a node that is alive but cut off.
	// +kubebuilder:default={whenNotServing: Hold}
	OnIsolation OnIsolation `json:"onIsolation,omitempty,omitzero"`
	// OnHostLoss says what Holdfast does with a node that shows no sign of life.
	// +kubebuilder:default={action: FenceAndMigrate}
	OnHostLoss OnHostLoss `json:"onHostLoss,omitempty,omitzero"`
}

// WorkloadCounts counts stateful workloads. Each is guarded, observed or unguarded. Those without an app are left out in the
// namespaces of Kubernetes, OpenShift and Holdfast.
type WorkloadCounts struct {
	// Guarded have an app that holds their pods if their node fails.
	Guarded int32 `json:"guarded"`
	// Observed have an app in mode Observe.
	Observed int32 `json:"observed"`
	// Unguarded have no app, or one that is not accepted.
	Unguarded int32 `json:"unguarded"`
	// WouldFailOver are the guarded ones with the forecast Moves.
	WouldFailOver int32 `json:"wouldFailOver"`
	// Down are those whose app has status.downSince.
	Down int32 `json:"down"`
}

// Unguarded counts the stateful workloads that have no app for one reason.
type Unguarded struct {
	// Reason is NoRule, OptedOut, StorageDaemon, NoGuardableOwner or WriteRefused.
	Reason string `json:"reason"`
	// Workloads is their number. kubectl guard scan names them.
	Workloads int32 `json:"workloads"`
}

// Names that belong to the rules of the GuardConfig.
const (
	// On an app: True if mode `Enforce` would not harm the workload or its neighbours. Only an app that a rule is about to enforce
	// has the condition. See docs/workloads/rules.md#an-app-that-stays-in-observe.
	ConditionEnforceable = "Enforceable"

	// On an app, with Enforceable=True: Nothing stands against mode `Enforce`, which the rule sets next.
	ReasonHarmless = "Harmless"

	// On an app, with Enforceable=False: Mode `Enforce` would refuse the workload, keep one of its pods from starting, or leave it
	// or a neighbour down after the loss of a node. So the rule leaves the app in mode `Observe`.
	//
	// Remedy: Make the change that the message names. The rule then enforces the app by itself.
	ReasonWouldHarm = "WouldHarm"

	// On an app, with Enforceable=Unknown: The app has no forecast yet, usually because none of its pods has a node.
	ReasonNotJudged = "NotJudged"

	// On the GuardConfig: True unless a rule in `spec.guard` has an invalid selector. The condition does not affect `Ready`.
	ConditionRulesValid = "RulesValid"

	// On the GuardConfig, with RulesValid=True: All rules have a valid `namespaceSelector`.
	ReasonSelectorsValid = "SelectorsValid"

	// On the GuardConfig, with RulesValid=False: A rule's `namespaceSelector` is invalid. That rule and those after it create and
	// change no app.
	//
	// Remedy: Correct the selector that the message names.
	ReasonSelectorInvalid = "SelectorInvalid"
)

// The reasons in [Unguarded].
const (
	// UnguardedNoRule means that no rule selects the workload's namespace.
	UnguardedNoRule = "NoRule"
	// UnguardedOptedOut means that the workload has AnnotationOptOut.
	UnguardedOptedOut = "OptedOut"
	// UnguardedStorageDaemon means that the workload is a part of the cluster's storage.
	UnguardedStorageDaemon = "StorageDaemon"
	// UnguardedNoOwner means that the pods have no owner that spec.workloadRef can name.
	UnguardedNoOwner = "NoGuardableOwner"
	// UnguardedWriteRefused means that the API server has refused to create the app.
	UnguardedWriteRefused = "WriteRefused"
)
