// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package blocklist bans the storage clients of a lost host through the NetworkFence of csi-addons, and records their
// addresses beforehand. Package engine/plan decides when a ban begins and ends. See docs/guides/ceph.md.
//
// The kinds of csi-addons are never watched, because a cluster may lack them and the right to read them is optional.
package blocklist

import (
	"context"
	"errors"
	"net/netip"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	apiVersion       = "csiaddons.openshift.io/v1alpha1"
	fenced, unfenced = "Fenced", "Unfenced"
)

// confirmations has the message with which csi-addons confirms each state. After a change of the state the old result
// stays for a while, so only the message tells which state is confirmed.
var confirmations = map[string]string{fenced: "fencing operation successful", unfenced: "unfencing operation successful"}

// Fences changes NetworkFences.
type Fences struct {
	// Client writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	// Host and BootID say whom new NetworkFences ban.
	Host, BootID string
}

func networkFence(name string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	o.SetAPIVersion(apiVersion)
	o.SetKind("NetworkFence")
	o.SetName(name)
	return o
}

func (f Fences) create(ctx context.Context, b v1alpha1.Ban, state string, opts ...client.CreateOption) error {
	var cidrs []any
	for _, text := range b.Addresses {
		address, err := netip.ParseAddr(text)
		if err != nil {
			return err
		}
		cidrs = append(cidrs, netip.PrefixFrom(address, address.BitLen()).String())
	}
	o := networkFence(b.NetworkFence)
	o.SetLabels(map[string]string{v1alpha1.LabelNoBackup: "true"}) // a restored one would ban the host again
	o.SetAnnotations(map[string]string{v1alpha1.AnnotationBannedBoot: f.Host + "/" + f.BootID})
	o.Object["spec"] = map[string]any{"networkFenceClassName": b.Class, "fenceState": state, "cidrs": cidrs}
	return client.IgnoreAlreadyExists(f.Client.Create(ctx, o, opts...)) // an earlier leader may have created it
}

// DryRun returns the error with which the API server would refuse the ban.
func (f Fences) DryRun(ctx context.Context, b v1alpha1.Ban) error {
	return f.create(ctx, b, fenced, client.DryRunAll)
}

// Request creates the ban's NetworkFence. After an error it may exist.
func (f Fences) Request(ctx context.Context, b v1alpha1.Ban) error { return f.create(ctx, b, fenced) }

// InForce reports whether csi-addons has confirmed the ban. The error may be that of csi-addons.
func (f Fences) InForce(ctx context.Context, b v1alpha1.Ban) (bool, error) {
	o := networkFence(b.NetworkFence)
	if err := f.Live.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
		return false, err
	}
	return confirms(o, fenced)
}

// Lift takes the next step to end a ban, and reports whether csi-addons has confirmed the end. Deleting a NetworkFence
// lifts nothing, so a missing one is created again.
func (f Fences) Lift(ctx context.Context, b v1alpha1.Ban) (bool, error) {
	o := networkFence(b.NetworkFence)
	switch err := f.Live.Get(ctx, client.ObjectKeyFromObject(o), o); {
	case apierrors.IsNotFound(err):
		return false, f.create(ctx, b, unfenced)
	case err != nil:
		return false, err
	}
	return f.lift(ctx, o)
}

func (f Fences) lift(ctx context.Context, o *unstructured.Unstructured) (bool, error) {
	if field(o, "spec", "fenceState") != unfenced {
		return false, f.Client.Patch(ctx, o, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"fenceState":"`+unfenced+`"}}`)))
	}
	if done, err := confirms(o, unfenced); !done {
		return false, err
	}
	err := client.IgnoreNotFound(f.Client.Delete(ctx, o))
	return err == nil, err
}

func confirms(o *unstructured.Unstructured, state string) (bool, error) {
	result, message := field(o, "status", "result"), field(o, "status", "message")
	if result == "Failed" {
		return false, errors.New("csi-addons reports: " + foreign.Text(message))
	}
	return result == "Succeeded" && message == confirmations[state], nil
}

func field(o *unstructured.Unstructured, path ...string) string {
	text, _, _ := unstructured.NestedString(o.Object, path...)
	return text
}
