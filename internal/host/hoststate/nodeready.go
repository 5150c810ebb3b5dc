// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"iter"
	"strings"

	"github.com/holdfast-dev/holdfast/admission"
)

// notReadyMessages has the beginnings of the kubelet's messages for Ready=False. The first entry that matches counts.
//
// Source: Kubernetes 1.30.1, 1.32.1, 1.34.1, 1.36.1 and 1.37.1, files pkg/kubelet/runtime.go, kubelet.go, errors.go,
// pleg, nodeshutdown, nodestatus/setters.go, and pkg/volume/csi/csi_plugin.go. Every version has all messages, except
// where an entry names a version.
var notReadyMessages = []struct {
	begins string
	// runtimeDown is whether the container runtime has stopped working, so that the kubelet cannot change any pod.
	runtimeDown bool
}{
	// The kubelet is starting. It has not queried the runtime yet, or not finished its first list of containers.
	{"container runtime status check may not have completed yet", false},
	{"PLEG is not healthy: pleg has yet to be successful", false},

	// The runtime has not answered for 30 s, reports that it is not ready, or does not list its containers any more.
	{"container runtime is down", true},
	{"container runtime not ready", true},
	{"PLEG is not healthy", true},
	{"EventedPLEG is not healthy", true}, // up to 1.36, with the feature gate EventedPLEG

	// There is no pod network, for example while a CNI plugin is installed or upgraded. Running pods continue, and are
	// stopped when they are deleted.
	{"container runtime network not ready", false},
	{"network state unknown", false},

	// The kubelet has not registered its CSI drivers, the host is shutting down, or the kubelet does not know the
	// host's capacity.
	{"CSINode is not yet initialized", false},
	{"failed to initialize CSINode", false},
	{admission.NodeShuttingDown, false},
	{"missing node capacity for resources", false},
}

// runtimeDown reports whether the message of a Node's Ready=False says that the container runtime does not work. The
// kubelet writes several errors as "[a, b]"; one of them is enough. An unknown message does not count.
func runtimeDown(message string) bool {
	for text := range errorsIn(message) {
		for _, known := range notReadyMessages {
			if strings.HasPrefix(text, known.begins) {
				if known.runtimeDown {
					return true
				}
				break
			}
		}
	}
	return false
}

// announcesShutdown reports whether the message of a Node's Ready=False says that the host is shutting down.
func announcesShutdown(message string) bool {
	for text := range errorsIn(message) {
		if strings.HasPrefix(text, admission.NodeShuttingDown) {
			return true
		}
	}
	return false
}

func errorsIn(message string) iter.Seq[string] {
	return strings.SplitSeq(strings.TrimPrefix(message, "["), ", ")
}
