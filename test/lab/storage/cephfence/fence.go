// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package cephfence serves the identity and fence services that the sidecar of csi-addons calls, as the RBD driver of
// ceph-csi does.
package cephfence

import (
	"context"
	"net/netip"
	"os/exec"

	"github.com/csi-addons/spec/lib/go/fence"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// banSeconds is how long ceph-csi bans an address: five years.
const banSeconds = "157784760"

// Cluster is a Ceph cluster. It implements the fence service.
type Cluster struct {
	fence.UnimplementedFenceControllerServer
	// Monitor is the host:port of a monitor that speaks msgr2.
	Monitor string
	FSID    string
}

// request is what all calls have: the parameters of the NetworkFenceClass, and the Secret that it names.
type request interface {
	GetParameters() map[string]string
	GetSecrets() map[string]string
}

func check(q request) error {
	switch {
	case q.GetParameters()["clusterID"] == "":
		return status.Error(codes.InvalidArgument, "parameters.clusterID: missing; set it in the NetworkFenceClass")
	case q.GetSecrets()["userID"] == "" || q.GetSecrets()["userKey"] == "":
		return status.Error(codes.InvalidArgument, "secrets: name a Secret with userID and userKey in the NetworkFenceClass")
	}
	return nil
}

// GetFenceClients returns the fsid, and the address at which the monitor sees this host.
func (c *Cluster) GetFenceClients(ctx context.Context, q *fence.GetFenceClientsRequest) (*fence.GetFenceClientsResponse, error) {
	if err := check(q); err != nil {
		return nil, err
	}
	address, err := addressAt(ctx, c.Monitor)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "monitor %s: %v", c.Monitor, err)
	}
	single := &fence.CIDR{Cidr: netip.PrefixFrom(address, address.BitLen()).String()}
	return &fence.GetFenceClientsResponse{Clients: []*fence.ClientDetails{{Id: c.FSID, Addresses: []*fence.CIDR{single}}}}, nil
}

// FenceClusterNetwork adds the ranges to the blocklist.
func (c *Cluster) FenceClusterNetwork(ctx context.Context, q *fence.FenceClusterNetworkRequest) (*fence.FenceClusterNetworkResponse, error) {
	return &fence.FenceClusterNetworkResponse{}, c.change(ctx, q, q.GetCidrs(), "add")
}

// UnfenceClusterNetwork removes the ranges from the blocklist. A range that is not there is no error.
func (c *Cluster) UnfenceClusterNetwork(ctx context.Context, q *fence.UnfenceClusterNetworkRequest) (*fence.UnfenceClusterNetworkResponse, error) {
	return &fence.UnfenceClusterNetworkResponse{}, c.change(ctx, q, q.GetCidrs(), "rm")
}

// change acts as the user of the request's Secret, so that Ceph decides what is allowed.
func (c *Cluster) change(ctx context.Context, q request, ranges []*fence.CIDR, operation string) error {
	if err := check(q); err != nil {
		return err
	}
	if len(ranges) == 0 {
		return status.Error(codes.InvalidArgument, "cidrs: missing")
	}
	for _, one := range ranges {
		prefix, err := netip.ParsePrefix(one.GetCidr())
		if err != nil {
			return status.Errorf(codes.InvalidArgument, "cidrs: %v; use a range such as 10.90.0.101/32", err)
		}
		args := []string{"--conf=/dev/null", "--keyring=/dev/null", "-m", "v2:" + c.Monitor, "--id", q.GetSecrets()["userID"], "--key=" + q.GetSecrets()["userKey"],
			"osd", "blocklist", "range", operation, prefix.String()}
		if operation == "add" {
			args = append(args, banSeconds)
		}
		// As in ceph-csi, a command goes on when its caller gives up.
		if said, err := exec.CommandContext(context.WithoutCancel(ctx), "ceph", args...).CombinedOutput(); err != nil {
			return status.Errorf(codes.Internal, "range %s: %v: %.500s", prefix, err, said)
		}
	}
	return nil
}
