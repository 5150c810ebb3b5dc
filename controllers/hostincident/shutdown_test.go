// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
)

// TestKubeletShutdownIsJournalled checks that an announced shutdown stays in the journal until the kubelet is ready
// again in the same boot.
func TestKubeletShutdownIsJournalled(t *testing.T) {
	r := newReleasedHost(t, func(r *releasedHost) { r.incident.Status = v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding} })
	for _, c := range []struct {
		name, boot string
		ready      corev1.ConditionStatus
		message    string
		journalled bool
	}{
		{"not ready for another reason", "b1", corev1.ConditionFalse, "container runtime is down", false},
		{"shuts down", "b1", corev1.ConditionFalse, "[container runtime is down, node is shutting down]", true},
		{"the node controller sets Unknown", "b1", corev1.ConditionUnknown, "Kubelet stopped posting node status.", true},
		{"the shutdown was cancelled", "b1", corev1.ConditionTrue, "kubelet is posting ready status", false},
		{"the node controller sets Unknown again", "b1", corev1.ConditionUnknown, "Kubelet stopped posting node status.", false},
		{"the next boot shuts down", "b2", corev1.ConditionFalse, "node is shutting down", false},
	} {
		var node corev1.Node
		if err := r.Client.Get(t.Context(), r.host, &node); err != nil {
			t.Fatal(err)
		}
		node.Status.NodeInfo.BootID = c.boot
		node.Status.Conditions[0].Status, node.Status.Conditions[0].Message = c.ready, c.message
		if err := r.Client.Status().Update(t.Context(), &node); err != nil {
			t.Fatal(err)
		}
		r.reconcile()
		if at := r.stored().ShutdownAnnouncedAt; (at != nil) != c.journalled {
			t.Errorf("%s: the journal has %v", c.name, at)
		}
	}
}

// writeAgentLease replaces the Lease of the agent of host "h" by one of boot b1 with this annotation.
func (r *releasedHost) writeAgentLease(shutdown string) {
	r.Helper()
	at := metav1.NewMicroTime(time.Now())
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: wire.Namespace, Name: "h"}}
	if err := client.IgnoreNotFound(r.Client.Delete(r.Context(), lease)); err != nil {
		r.Fatal(err)
	}
	lease = &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: wire.Namespace, Name: "h",
		Annotations: map[string]string{wire.AnnotationShutdown: shutdown}},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: ptr.To("b1"), RenewTime: &at, LeaseDurationSeconds: ptr.To[int32](1)}}
	if err := r.Client.Create(r.Context(), lease); err != nil {
		r.Fatal(err)
	}
}

// enableAgents starts the manager's client for agents, and waits until it knows that agents are enabled.
func (r *releasedHost) enableAgents() {
	r.Helper()
	agents := agentclient.NewAgents(r.Hosts.Clock, func(string) {})
	r.Hosts.Agents = agents
	agents.ListHosts = func(context.Context) (agentclient.HostList, error) { return agentclient.HostList{On: true}, nil }
	ctx, end := context.WithCancel(context.Background())
	var asking sync.WaitGroup
	asking.Go(func() { _ = agents.Start(ctx) }) // it returns no error
	r.Cleanup(func() { end(); asking.Wait() })
	for !agents.On() {
		if r.Context().Err() != nil {
			r.Fatal("the manager does not find the agents")
		}
	}
}

// TestAgentShutdownIsJournalled checks shutdowns announced by the agent. They count also if they were announced before
// the incident was opened, while the Node is still Ready, but only in the incident's boot.
func TestAgentShutdownIsJournalled(t *testing.T) {
	now := time.Now().UTC().Format(time.RFC3339)
	for _, c := range []struct {
		says       string
		ready      corev1.ConditionStatus
		journalled bool
	}{
		{"", corev1.ConditionTrue, false},
		{"Announced " + now + " b0", corev1.ConditionTrue, false},
		{"Announced " + now + " b1", corev1.ConditionTrue, true},
		{"Announced " + now + " b1", corev1.ConditionUnknown, true},
		{"CalledOff " + now + " b1", corev1.ConditionUnknown, false},
		{"Announced " + time.Now().Add(-time.Hour).UTC().Format(time.RFC3339) + " b1", corev1.ConditionUnknown, false},
	} {
		t.Run(fmt.Sprintf("%s, Ready=%s", c.says, c.ready), func(t *testing.T) {
			r := newReleasedHost(t, func(r *releasedHost) { r.incident.Status = v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding} })
			r.enableAgents()
			r.writeAgentLease(c.says)
			var node corev1.Node
			if err := r.Client.Get(t.Context(), r.host, &node); err != nil {
				t.Fatal(err)
			}
			node.Status.Conditions[0].Status = c.ready
			if err := r.Client.Status().Update(t.Context(), &node); err != nil {
				t.Fatal(err)
			}
			r.reconcile()
			if at := r.stored().ShutdownAnnouncedAt; (at != nil) != c.journalled {
				t.Errorf("the journal has %v", at)
			}
		})
	}
}
