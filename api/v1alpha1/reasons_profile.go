// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Reasons that only the conditions of a FencingProfile have.
const (
	// On a FencingProfile, with FencingReady=False: A node could not be fenced, or the profile selects no node.
	// Holdfast also sends a Warning event with this reason.
	//
	// Remedy: Look up the node's reason in `status.readiness`, or correct the profile's `nodeSelector`.
	ReasonHostsUnready = "HostsUnready"

	// On a FencingProfile, with ShutdownsAnnounced=True: The witness agents of all nodes would tell Holdfast when their
	// node shuts down, so Holdfast would wait for an orderly reboot instead of fencing. See
	// docs/guides/witness-agents.md#announcing-a-shutdown.
	ReasonAgentsAnnounce = "AgentsAnnounce"

	// On a FencingProfile, with ShutdownsAnnounced=Unknown: Some nodes have no witness agent that announces shutdowns.
	// A kubelet with `shutdownGracePeriod` reports a shutdown too, but Holdfast cannot check whether your kubelets have
	// that setting.
	//
	// Remedy: Enable witness agents with `spec.witness.enabled` and `announceShutdowns` of the GuardConfig, or set
	// `shutdownGracePeriod` in the configuration of the kubelets. See
	// docs/concepts/fencing.md#a-node-that-announces-its-shutdown-or-reboot.
	ReasonAgentsMissing = "AgentsMissing"

	// On a FencingProfile, with ShutdownsAnnounced=False: Some nodes have no systemd-logind, so their witness agents
	// would not learn of a shutdown.
	//
	// Remedy: Install systemd-logind. Until then, mark such a node as in maintenance before you reboot it. Otherwise
	// Holdfast might fence the node. See docs/runbooks/maintenance.md.
	ReasonLogindMissing = "LogindMissing"

	// On a FencingProfile, with Conflicted=True: Another profile selects one of these nodes too.
	//
	// Remedy: Narrow the `nodeSelector` of one profile.
	//
	// On a misconfigured method: Another profile selects the node too.
	//
	// Remedy: Narrow the `nodeSelector` of one profile.
	ReasonOverlap = "OverlappingProfiles"
)

// Reasons for the readiness of a node's method, in the status of a FencingProfile.
const (
	// On a doubtful device: The device reports another UUID than the node's, or none.
	//
	// Remedy: Correct the address. If the device has no UUID, verify it with a drill. See docs/runbooks/drill.md.
	ReasonIdentityMismatch = "IdentityMismatch"

	// On a misconfigured method: The profile names no Secret for the node, or the Secret does not exist.
	//
	// Remedy: Create the Secret in Holdfast's namespace, and name it in the profile.
	ReasonSecretMissing = "SecretMissing"

	// On a misconfigured method: A key of the Secret is missing or empty.
	//
	// Remedy: Set `username` and `password`.
	ReasonSecretMalformed = "SecretMalformed"

	// On an unusable device: The device gives no usable answer.
	//
	// Remedy: Correct the address, the network or the certificate, as the message says.
	ReasonDeviceUnreadable = "DeviceUnreadable"

	// On an unusable device: The device refuses the credentials, or the account may not read the power state.
	//
	// Remedy: Correct the Secret or the account. Holdfast waits 15 minutes before it tries again, so that the device
	// does not lock the account. During an incident, that wait is 2 minutes. To make Holdfast try again at once, change
	// the Secret or the profile's spec. Rejected credentials pause the checks of all nodes with the same address and credentials,
	// and a missing privilege only those of one node. An incident on another node makes its own attempt.
	ReasonDeviceDenied = "DeviceDenied"

	// On a misconfigured method: The profile selects the node, but `hosts` does not list it.
	//
	// Remedy: Add the node to `hosts`.
	ReasonHostUnlisted = "HostUnlisted"

	// On a doubtful device: Two nodes have the same UUID.
	//
	// Remedy: Delete the Node or the entry that is no longer in use. If both are in use, set `pinnedSystemUUID` for
	// each, or `identityCheck: AddressOnly`.
	ReasonIdentityShared = "IdentityShared"

	// On a doubtful device: Two nodes have the same device, with `identityCheck: AddressOnly`.
	//
	// Remedy: Correct one of the addresses.
	ReasonAddressShared = "AddressShared"

	// On a ready method: The device answers, and belongs to the node.
	ReasonDeviceReady = "DeviceReady"

	// On an unusable device: The method has several devices, and some of them read Off.
	//
	// Remedy: Turn that power supply on, or correct the entry of its device.
	ReasonPartlyOn = "PartlyOn"

	// On a doubtful device: The device has read Off while the node ran. The reason also appears if the device reports no
	// UUID or is a hypervisor, and has not read On since the node last booted.
	//
	// Remedy: Repair the device, or correct its address or plug. See docs/concepts/fencing.md#a-false-reading.
	ReasonDeviceReadsOff = "DeviceReadsOff"

	// On a doubtful device: A drill has shown that the device belongs to another machine.
	//
	// Remedy: Correct the entry, and repeat the drill. See docs/runbooks/drill.md#if-a-drill-fails.
	ReasonDeviceRefuted = "DeviceRefuted"

	// On an unusable device: A reading takes more than half of `timeoutSeconds`, so an Off command would not finish in
	// time.
	//
	// Remedy: Raise `timeoutSeconds` to the value in the message.
	ReasonDeviceSlow = "DeviceSlow"

	// On an unusable device: The driver does not understand the Node's provider ID, or the platform does not list the
	// machine or reports it as gone.
	//
	// Remedy: Use the account and the region of the machine, or take the node out of `nodeSelector`.
	ReasonMachineUnknown = "MachineUnknown"

	// On an unusable device: The account may see the machine but not power it off, or the machine cannot be stopped.
	// For such a machine, the device gives a proof only once the machine no longer exists.
	//
	// Remedy: Grant the permission, or set the option, that the message names. Take a node that the driver cannot fence
	// out of `nodeSelector`. Holdfast waits 5 minutes before it tries again. To make Holdfast try again at once, change
	// the profile's spec. See docs/guides/eks.md#auto-mode-hybrid-nodes-and-fargate.
	ReasonCannotSwitchOff = "CannotSwitchOff"

	// On a ready method: The method can detach volumes. If one of the CSI drivers in `detach.drivers` cannot detach,
	// the message names it. To see whether the method can detach all volumes of an app, read that app's condition
	// `FencingReady`.
	ReasonDetachReady = "DetachReady"

	// On a ready method: Holdfast can put the node on Ceph's blocklist, and has shown that it can lift that ban. To see
	// whether the ban covers all volumes of an app, read that app's `status.ifHostGoesDark`.
	ReasonBlocklistReady = "BlocklistReady"

	// On a misconfigured method: The witness agents are off, csi-addons has reported no address of the node, or Holdfast
	// has not shown that it can lift a ban.
	//
	// Remedy: Do what the message says. See docs/guides/ceph.md#the-blocklist-as-a-fence.
	ReasonBlocklistUnready = "BlocklistUnready"

	// On a misconfigured method: None of the CSI drivers in `detach.drivers` can detach, and at least one has no
	// CSIDriver object.
	//
	// Remedy: Correct the names.
	ReasonDriverMissing = "DriverMissing"

	// On a misconfigured method: None of the CSI drivers in `detach.drivers` can detach, and at least one has
	// `attachRequired: false`.
	//
	// Remedy: Use a fence device instead.
	ReasonDriverNotAttaching = "DriverNotAttaching"
)
