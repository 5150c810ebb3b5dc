// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

// Unmodelled are the exceptions whose cause the model lacks. Their comments are like those in exceptions.go.
var Unmodelled = []string{
	// A machine is off for a moment and is about to start, as during a power cycle or the delay after an outage. Holdfast
	// commands it off, and on some BMCs that may cancel the start. The guarded pods move, but the node stays off.
	//
	// Why: A machine that is only restarting must not start its old pods, and Holdfast powers on only what it has seen running.
	//
	// What ends it: Power the machine on by hand.
	"OffCancelsStart",
	// A hypervisor is shut down without a drain of its nodes. A VM announces its shutdown, and the hypervisor's API goes while
	// Holdfast still waits for a reboot. Its pods stay down, where Kubernetes alone would move them after six minutes.
	//
	// Why: Nothing can prove any more that the VM is off, and a shorter wait would turn reboots into failovers.
	//
	// What ends it: Confirm the loss, or start the hypervisor. To avoid this case, drain its nodes first.
	"HypervisorShutDown",
	// A node with an armed watchdog shuts down slowly, after its witness agent has stopped. The watchdog resets it, so it boots
	// again where it would have turned off.
	//
	// Why: Its pods may still write, so the watchdog has to stay armed.
	//
	// What ends it: Drain the node first, or set the watchdog's `timeoutSeconds` above your slowest shutdown.
	"WatchdogEndsShutdown",
	// A snapshot of vSphere pauses a VM for so long that Holdfast fences it, and vSphere then cannot detach the disks that the
	// snapshot includes. The pods stay down, where Kubernetes alone would have lost only the pause.
	//
	// Why: Holdfast cannot tell the pause from a hang, and a fence cannot be taken back.
	//
	// What ends it: Delete the snapshot. To avoid this case, set `floors.confirmAfterSeconds` above the longest pause.
	"SnapshotKeepsDisk",
}
