// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package wire

// Default ports of the agents. They differ from memberlist's own 7946, which other programs on the host network use,
// such as MetalLB.
const (
	GossipPort = 7948
	Port       = 7947
)

// Signer is the signer name in the agents' certificate requests.
const Signer = "guard.holdfast.dev/witness"

// ManagerName is the URI in the manager's certificate.
const ManagerName = "holdfast:manager"

// AgentName returns the URI in the certificate of the agent on a Node.
func AgentName(node string) string { return "holdfast:witness/" + node }

// Namespace is the namespace of the agents and of their hosts' Leases.
const Namespace = "holdfast-witness"

// Annotations of the Lease of a host.
const (
	// AnnotationSelfFence is the number of seconds after this renewal within which a watchdog resets the host, unless
	// another renewal follows. It is absent if no watchdog is armed, or if systemd may take the watchdog over.
	AnnotationSelfFence = "guard.holdfast.dev/self-fence-seconds"
	// AnnotationSelfFenceFeeds is the number of late feeds that AnnotationSelfFence includes. It is absent from older
	// agents, which included one, and did not allow for hardware that takes twice its timeout.
	AnnotationSelfFenceFeeds = "guard.holdfast.dev/self-fence-feeds"
	// AnnotationStandby is "true" if the agent's watchdog seems usable, and is to be armed once a persistent volume is
	// mounted. It promises no reset.
	AnnotationStandby = "guard.holdfast.dev/watchdog-standby"
	// AnnotationPulse is "true" on a heartbeat: a renewal that an agent with a watchdog writes although it is not
	// isolated.
	AnnotationPulse = "guard.holdfast.dev/pulse"
	// AnnotationUnable lists, for people, the actions that the agent is configured for and that its host does not
	// support, each with the remedy. It is absent if there are none.
	AnnotationUnable = "guard.holdfast.dev/unable"
)

// MaxSelfFenceSeconds bounds the time in which a host may announce to reset itself. It is more than the longest contact
// timeout and six times the longest watchdog timeout of agent/watchdog.
const MaxSelfFenceSeconds = 7200

// LastingToken is the file in which an agent with a watchdog finds a token that outlasts its kubelet. No flag names it, so that
// the image of an earlier version still starts.
const LastingToken = "/var/run/secrets/holdfast.dev/token" //nolint:gosec // a path
