// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// The texts are those of kubelets 1.30 to 1.37, with what a runtime or a CNI plugin says in them.
func TestRuntimeDown(t *testing.T) {
	const (
		starting  = "container runtime status check may not have completed yet"
		firstList = "PLEG is not healthy: pleg has yet to be successful"
		hangs     = "PLEG is not healthy: pleg was last seen active 3m12.5s ago; threshold is 3m0s"
		noNetwork = "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady " +
			"message:Network plugin returns error: cni plugin not initialized"
		notReady = "container runtime not ready: RuntimeReady=false reason:ContainerdNotReady message:containerd is starting, please wait"
	)
	for _, c := range []struct {
		name, message string
		down          bool
	}{
		{"runtime does not answer", "container runtime is down", true},
		{"runtime reports not ready", notReady, true},
		{"runtime gives no condition", "container runtime not ready: <nil>", true},
		{"runtime hangs", hangs, true},
		{"runtime sends more events than are read",
			"EventedPLEG is not healthy: EventedPLEG: pleg event channel capacity is full with 1000 events", true},
		{"runtime does not answer and hangs", "[container runtime is down, " + hangs + "]", true},
		{"runtime hangs while the CNI plugin is upgraded", "[" + hangs + ", " + noNetwork + "]", true},
		{"runtime does not answer since before the first list", "[container runtime is down, " + firstList + "]", true},
		{"runtime does not answer, with a warning", "container runtime is down. WARNING: CPU hardcapping unsupported", true},

		{"CNI plugin upgraded", noNetwork, false},
		{"no network condition", "container runtime network not ready: <nil>", false},
		{"network not queried yet", "network state unknown", false},
		{"kubelet starts", "[" + starting + ", " + firstList + ", network state unknown, CSINode is not yet initialized]", false},
		{"kubelet starts, runtime answered", "[" + firstList + ", CSINode is not yet initialized]", false},
		{"kubelet starts, lists answered", starting, false},
		{"CSI drivers not registered", `failed to initialize CSINode: csinodes.storage.k8s.io "host-1" is forbidden`, false},
		{"orderly shutdown", "node is shutting down", false},
		{"capacity unknown", "missing node capacity for resources: cpu, memory, pods, ephemeral-storage", false},
		{"unknown message", "the container runtime was replaced, see the vendor's manual", false},
		{"no message", "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := runtimeDown(c.message); got != c.down {
				t.Errorf("runtimeDown(%q) is %v", c.message, got)
			}
			node := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{
				{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Reason: "KubeletNotReady", Message: c.message}}}}
			var n evidence.Node
			fillNode(&n, node)
			if n.RuntimeDown != c.down || n.Ready != evidence.ReadyFalse || n.ReadyReason != "KubeletNotReady" {
				t.Errorf("the Node is read as %+v", n)
			}
		})
	}
}

// A kubelet joins its errors. An error that says that the runtime is down counts in any position.
func TestRuntimeDownAmongOtherErrors(t *testing.T) {
	for _, a := range notReadyMessages {
		for _, b := range notReadyMessages {
			message := utilerrors.NewAggregate([]error{errors.New(a.begins + ": [x, y]"), errors.New(b.begins + ": z")}).Error()
			if got := runtimeDown(message); got != (a.runtimeDown || b.runtimeDown) {
				t.Errorf("runtimeDown(%q) is %v", message, got)
			}
		}
	}
}
