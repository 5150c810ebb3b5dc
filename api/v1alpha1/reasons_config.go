// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Reasons that only the conditions of the GuardConfig have.
const (
	// On the GuardConfig, with PoliciesEffective=False: The manager could not install the policies, or could not test
	// them.
	//
	// Remedy: If the message says that a kind is not served, upgrade Kubernetes to 1.30 or later.
	ReasonPoliciesMissing = "PoliciesMissing"

	// On the GuardConfig, with PoliciesEffective=False: One of your admission rules or a quota refuses the pods that
	// the test uses. The message quotes the refusal.
	//
	// Remedy: If an admission rule refuses the pods, exempt the pods `holdfast-canary-*` in Holdfast's namespace from
	// that rule. If a quota refuses them, raise the quota. Up to four such pods exist for a few seconds, and each
	// requests the resources of a manager. See docs/concepts/hold.md#installation-and-test-of-the-policies.
	ReasonCanaryRefused = "CanaryRefused"

	// On the GuardConfig, with MutatingPolicies=True: All API servers have shown MutatingAdmissionPolicy, and none has
	// lacked it since.
	ReasonServedByAll = "ServedByAll"

	// On the GuardConfig, with MutatingPolicies=False: An API server lacks MutatingAdmissionPolicy, so the protection is that
	// of Kubernetes 1.35. The message names the server's address.
	//
	// Remedy: For the full protection, upgrade all API servers to 1.36 or later. See docs/upgrade.md#upgrading-kubernetes.
	ReasonNotServed = "NotServed"

	// On the GuardConfig, with MutatingPolicies=False: The API servers that answer have MutatingAdmissionPolicy, but one is
	// silent, or they have not all had it for a minute yet. The message names the silent server.
	//
	// Remedy: Wait. If the manager can never reach that address, allow the connection, or list addresses that it can reach
	// in the manager's flag `--api-servers`. See docs/upgrade.md#upgrading-kubernetes.
	ReasonAwaitingServers = "AwaitingServers"

	// On the GuardConfig, with Ready=False: The GuardConfig was deleted, and all its settings are lost. Holdfast does
	// not power off running nodes until you set `fenceBudget`.
	//
	// Remedy: Apply your own manifest of the GuardConfig again. See docs/guides/settings.md#deleting-the-guardconfig.
	ReasonBudgetUnknown = "BudgetUnknown"

	// On the GuardConfig, with WitnessesReady=True: Every node has a witness agent. The message names the nodes on
	// which the witness agent cannot do all its work.
	ReasonWitnessesReady = "AgentsReady"

	// On the GuardConfig, with WitnessesReady=True: Every node has a witness agent, but the watchdog of some nodes is not armed.
	//
	// Remedy: Mend what the message names. See docs/guides/without-device.md#set-up-the-watchdog.
	ReasonWatchdogsUnarmed = "WatchdogsUnarmed"

	// On the GuardConfig, with WitnessesReady=False: Some witness agents are not ready.
	//
	// Remedy: Find them with `kubectl get pods -n holdfast-witness -o wide`.
	ReasonWitnessesUnready = "AgentsUnready"

	// On the GuardConfig, with WitnessesReady=False: The witness agents of some Ready nodes have not answered for two minutes.
	//
	// Remedy: Open their ports, and read their logs. See docs/runbooks/alerts.md#holdfastwitnessagentsfail.
	ReasonWitnessesSilent = "AgentsSilent"

	// On the GuardConfig, with WitnessesReady=False: No witness agent has answered for two minutes, so Holdfast works as if it had
	// none.
	//
	// Remedy: Open their ports, and read their logs. See docs/runbooks/alerts.md#holdfastwitnessagentsfail.
	ReasonAllWitnessesSilent = "AllAgentsSilent"

	// On the GuardConfig, with HistoryFits=True: The closed incidents are few enough to be listed quickly.
	ReasonHistoryShort = "HistoryShort"

	// On the GuardConfig, with HistoryFits=False: So many closed incidents are kept that listing them may soon take too long.
	// No node would be fenced then, and no hold would end.
	//
	// Remedy: Lower `spec.incidentRetention`. See docs/guides/settings.md#the-history-of-incidents.
	ReasonHistoryLong = "HistoryLong"

	// On the GuardConfig, with WitnessesReady=False: The manager could not read or write an object that the witness
	// agents need. The message has the error.
	//
	// Remedy: Remove the cause of that error.
	ReasonWitnessesFailing = "AgentsFailing"

	// On the GuardConfig, with WitnessesReady=False: Witness agents are not enabled.
	//
	// Remedy: If you want witness agents, set `spec.witness.enabled`.
	ReasonWitnessesDisabled = "Disabled"

	// On the GuardConfig, with WitnessesReady=False: The witness agents are being started or replaced.
	//
	// Remedy: With a watchdog, you have to replace their pods yourself. Otherwise wait, and if nothing changes, run
	// `kubectl describe daemonset -n holdfast-witness`. See docs/guides/without-device.md#replace-or-remove-witness-agents.
	ReasonRollingOut = "RollingOut"

	// On the GuardConfig, with WitnessesReady=False: The namespace `holdfast-witness` does not exist, as after an
	// installation with OLM.
	//
	// Remedy: Apply `config/witness` of this version. The message has the command. See
	// docs/guides/olm.md#install.
	ReasonNamespaceMissing = "NamespaceMissing"
)
