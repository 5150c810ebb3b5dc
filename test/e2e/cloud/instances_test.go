// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"context"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// TestLifeOfAnInstance tests the lab and the cloud controller, on a host without guarded pods.
func TestLifeOfAnInstance(t *testing.T) {
	s := newStage(t)
	h := s.launch("")
	t.Cleanup(func() { s.retire(h) })
	first := s.node(h)
	if want := s.instance(h).ProviderID; first.Spec.ProviderID != want || !strings.HasPrefix(want, "aws:///lab-1a/i-") {
		t.Fatalf("the Node has the provider ID %q, the instance %q", first.Spec.ProviderID, want)
	}
	onDisk := func(args ...string) error {
		cmd, err := h.Command(s.Wait(), append(args, "/var/lib/mark")...)
		s.Must(err)
		return cmd.Run()
	}
	s.Must(onDisk("touch"))

	s.Must(h.PowerOff(s.Wait()))
	s.Poll("the taint of a stopped instance", func(context.Context) (bool, error) {
		return slices.ContainsFunc(s.node(h).Spec.Taints, func(t corev1.Taint) bool { return t.Key == "node.cloudprovider.kubernetes.io/shutdown" }), nil
	})
	s.Must(h.Cut(s.Wait(), fault.All, fault.Both))
	s.Must(h.Terminate(s.Wait()))
	s.awaitNoNode(h)
	if err := h.PowerOn(s.Wait()); err == nil || !strings.Contains(err.Error(), "cloud replace "+h.Name()) {
		t.Fatalf("starting a terminated instance: %v; want an error with the remedy", err)
	}

	s.Must(h.Replace(s.Wait()))
	s.Must(h.WaitReady(s.Wait()))
	if next := s.node(h); next.Spec.ProviderID == first.Spec.ProviderID || next.Status.NodeInfo.SystemUUID == first.Status.NodeInfo.SystemUUID {
		t.Errorf("the replacement has the old provider ID or system UUID: %s, %s", next.Spec.ProviderID, next.Status.NodeInfo.SystemUUID)
	}
	if err := onDisk("test", "!", "-e"); err != nil {
		t.Errorf("the replacement has a file of the old disk: %v", err)
	}
}
