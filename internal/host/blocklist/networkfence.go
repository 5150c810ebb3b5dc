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
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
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
	// Host says whom new NetworkFences ban.
	Host evidence.Host
}

func networkFence(name string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	o.SetAPIVersion(apiVersion)
	o.SetKind("NetworkFence")
	o.SetName(name)
	return o
}

// objectFor returns the NetworkFence of a ban, with these labels.
func objectFor(b v1alpha1.Ban, state string, labels ...string) (*unstructured.Unstructured, error) {
	var cidrs []any
	for _, text := range b.Addresses {
		address, err := netip.ParseAddr(text)
		if err != nil {
			return nil, err
		}
		cidrs = append(cidrs, netip.PrefixFrom(address, address.BitLen()).String())
	}
	o, set := networkFence(b.NetworkFence), map[string]string{v1alpha1.LabelNoBackup: "true"} // a restored one would ban the host again
	for _, key := range labels {
		set[key] = "true"
	}
	o.SetLabels(set)
	o.Object["spec"] = map[string]any{"networkFenceClassName": b.Class, "fenceState": state, "cidrs": cidrs}
	return o, nil
}

func (f Fences) create(ctx context.Context, b v1alpha1.Ban, state string, opts ...client.CreateOption) error {
	var labels []string
	whose := map[string]string{v1alpha1.AnnotationBannedBoot: f.Host.Node + "/" + f.Host.BootID}
	if b.AsFence != nil {
		labels = []string{v1alpha1.LabelFence}
		whose = map[string]string{v1alpha1.AnnotationFencedBoot: f.Host.Node + "/" + f.Host.SystemUUID + "/" + f.Host.BootID}
	}
	o, err := objectFor(b, state, labels...)
	if err != nil {
		return err
	}
	o.SetAnnotations(whose)
	return client.IgnoreAlreadyExists(f.Client.Create(ctx, o, opts...)) // an earlier leader may have created it
}

// DryRun returns the error with which the API server would refuse the ban.
func (f Fences) DryRun(ctx context.Context, b v1alpha1.Ban) error {
	return f.create(ctx, b, fenced, client.DryRunAll)
}

// Request creates the ban's NetworkFence. After an error it may exist.
func (f Fences) Request(ctx context.Context, grant permit.Cut, b v1alpha1.Ban) error {
	if !grant.CoversBoot(f.Host.Node, f.Host.BootID) {
		return errNotGranted
	}
	return f.create(ctx, b, fenced)
}

// errNotGranted means that the permit's value is for another node or boot.
var errNotGranted = errors.New("the permit is not for this node")

// Read returns how far csi-addons has come with a ban. The error may be that of csi-addons.
func (f Fences) Read(ctx context.Context, b v1alpha1.Ban) (evidence.BanRequest, error) {
	o := networkFence(b.NetworkFence)
	switch err := f.Live.Get(ctx, client.ObjectKeyFromObject(o), o); {
	case apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err): // and not the 404 of a proxy
		return evidence.RequestMissing, nil
	case err != nil:
		return evidence.RequestUnread, err
	}
	wanted, err := objectFor(b, fenced)
	if err != nil || field(o, "spec", "fenceState") != fenced || field(o, "spec", "networkFenceClassName") != b.Class ||
		!slices.Equal(cidrsOf(o), cidrsOf(wanted)) {
		return evidence.RequestUnread, errors.New("somebody has changed its spec")
	}
	if done, err := confirms(o, fenced); !done {
		return evidence.RequestPending, err
	}
	return evidence.RequestConfirmed, nil
}

func cidrsOf(o *unstructured.Unstructured) []string {
	cidrs, _, _ := unstructured.NestedStringSlice(o.Object, "spec", "cidrs")
	return cidrs
}

// Lift takes the next step to end a ban, and reports whether csi-addons has confirmed the end. Deleting a NetworkFence
// lifts nothing, so a missing one is created again.
func (f Fences) Lift(ctx context.Context, grant permit.Lift, b v1alpha1.Ban) (bool, error) {
	if grant.Node() != f.Host.Node {
		return false, errNotGranted
	}
	o := networkFence(b.NetworkFence)
	switch err := f.Live.Get(ctx, client.ObjectKeyFromObject(o), o); {
	case apierrors.IsNotFound(err):
		return false, f.create(ctx, b, unfenced)
	case err != nil:
		return false, err
	}
	return f.lift(ctx, grant, o)
}

func (f Fences) lift(ctx context.Context, grant permit.Lift, o *unstructured.Unstructured) (bool, error) {
	if grant.Node() != f.Host.Node {
		return false, errNotGranted
	}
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
