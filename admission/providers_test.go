// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	eventPolicy = "holdfast-provider-events/"

	onlyHoldfasts  = `{"metadata":{"finalizers":["guard.holdfast.dev/node"]}}`
	onlyKarpenters = `{"metadata":{"finalizers":["karpenter.sh/termination"]}}`
)

// cloudController has the default account of providers.
var cloudController = controller("node-controller")

// keptNode returns a Node with finalizers.
func keptNode(labels, annotations map[string]string, finalizers ...string) func(string) client.Object {
	return func(name string) client.Object {
		n := node(labels, annotations)(name)
		n.SetFinalizers(finalizers)
		return n
	}
}

func ownedNode(labels, annotations map[string]string) func(string) client.Object {
	return keptNode(labels, annotations, admission.KarpenterFinalizer, v1alpha1.FinalizerNode)
}

func nodeEvent(reason string) func(string) client.Object {
	return func(name string) client.Object {
		return &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: name}, Reason: reason, InvolvedObject: corev1.ObjectReference{Kind: "Node", Name: hostName}}
	}
}

// createInEventsGroup reports a machine as gone through the other API group.
func createInEventsGroup(ctx context.Context, c client.Client, o client.Object) error {
	return c.Create(ctx, &eventsv1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: o.GetName() + "-new"}, Reason: admission.ReasonDeletingNode,
		EventTime: metav1.NowMicro(), Type: corev1.EventTypeNormal, Action: "Delete", ReportingController: "example.com/tool", ReportingInstance: "tool", Regarding: corev1.ObjectReference{Kind: "Node", Name: hostName}})
}

var (
	goneEvent, otherEvent = nodeEvent(admission.ReasonDeletingNode), nodeEvent("NodeNotReady")
	namesTheSetting       = []string{"If alice is its account", "spec.providers.accounts"}
)

// providerAttempts are requests that delete a Node which Karpenter owns, or report a machine as gone.
var providerAttempts = map[string]clusterAttempt{
	"a Node with both finalizers can be deleted":    {ownedNode(carries, nil), alice, remove, "", nil},
	"a Node with only Karpenter's finalizer cannot": {keptNode(carries, nil, admission.KarpenterFinalizer), cloudController, remove, nodePolicy + "NodeDelete", []string{"by " + cloudController.user}},
	"a Node with only Holdfast's finalizer cannot":  {keptNode(carries, nil, v1alpha1.FinalizerNode), alice, remove, nodePolicy + "NodeDelete", nil},
	"the provider removes Karpenter's finalizer":    {ownedNode(carries, nil), cloudController, change(onlyHoldfasts), "", nil},
	"a user cannot":                   {ownedNode(carries, nil), alice, change(onlyHoldfasts), fencedPolicy + "NodeFinalizers", namesTheSetting},
	"nor through the status":          {ownedNode(carries, nil), alice, changeStatus(onlyHoldfasts), fencedPolicy + "NodeFinalizers", nil},
	"nor while only volumes are left": {ownedNode(nil, nil), alice, change(onlyHoldfasts), fencedPolicy + "NodeFinalizers", nil},
	"nor with an override":            {ownedNode(carries, override), overrider, change(onlyHoldfasts), fencedPolicy + "NodeFinalizers", nil},
	"a user removes it from a Node that Holdfast does not keep": {keptNode(nil, nil, admission.KarpenterFinalizer), alice, change(noFinalizers), "", nil},
	"the provider cannot remove Holdfast's finalizer":           {ownedNode(carries, nil), cloudController, change(onlyKarpenters), fencedPolicy + "NodeFinalizers", nil},
	"an override removes both":                                  {ownedNode(carries, override), overrider, change(noFinalizers), "", nil},
	"a user cannot add Holdfast's finalizer":                    {node(carries, nil), alice, change(onlyHoldfasts), nodePolicy + "NodeKeys", nil},

	"the provider reports a machine as gone": {otherEvent, cloudController, createOther(goneEvent), "", nil},
	"the provider repeats its report":        {goneEvent, cloudController, change(`{"count":2}`), "", nil},
	"a user cannot report":                   {otherEvent, alice, createOther(goneEvent), eventPolicy + "ProviderEvent", namesTheSetting},
	"nor in the API group events.k8s.io":     {otherEvent, alice, createInEventsGroup, eventPolicy + "ProviderEvent", nil},
	"nor by changing another Event":          {otherEvent, alice, change(`{"reason":"DeletingNode"}`), eventPolicy + "ProviderEvent", nil},
	"nor by renewing an old report":          {goneEvent, alice, change(`{"lastTimestamp":"2030-01-01T00:00:00Z"}`), eventPolicy + "ProviderEvent", nil},
	"a user records other Events":            {otherEvent, alice, createOther(otherEvent), "", nil},
}

func TestProviders(t *testing.T) { runCluster(t, providerAttempts) }
