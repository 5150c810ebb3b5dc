// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/holdfast-dev/holdfast/agent/rpc"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// askCRI returns a check that asks a container runtime for its version.
func askCRI(socket string) func(context.Context) reply {
	return func(ctx context.Context) reply {
		client, end, err := dialCRI(ctx, socket)
		if err != nil {
			return replyOfError(ctx, err)
		}
		defer end()
		_, err = client.Version(ctx, &cri.VersionRequest{})
		switch {
		case err == nil:
			return answered
		case ctx.Err() != nil:
			return silent
		default:
			return unclear
		}
	}
}

// dialCRI opens a new connection. A kept one might have died with an earlier process of the runtime.
func dialCRI(ctx context.Context, socket string) (client cri.RuntimeServiceClient, end func(), err error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", socket)
	if err != nil {
		return nil, nil, err
	}
	over, err := rpc.Over(conn, "localhost") // gRPC uses this authority for Unix sockets
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return cri.NewRuntimeServiceClient(over), func() {
		_ = over.Close()
		_ = conn.Close() // if no call used it
	}, nil
}

// PodAddresses returns the addresses of the pods that run on this host, from its container runtime.
func PodAddresses(ctx context.Context, socket string) ([]netip.Addr, error) {
	client, end, err := dialCRI(ctx, socket)
	if err != nil {
		return nil, fmt.Errorf("ask the container runtime for its pods: %w", err)
	}
	defer end()
	running, err := sandboxes(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("ask the container runtime for its pods: %w", foreign.Error(err))
	}
	var pods []netip.Addr
	for _, pod := range running {
		its, err := addresses(ctx, client, pod.GetId())
		if err != nil {
			return nil, fmt.Errorf("ask the container runtime for the addresses of the pod %q: %w", foreign.Text(pod.GetId()), foreign.Error(err))
		}
		pods = append(pods, its...)
	}
	return pods, nil
}

// sandboxes returns the running pods.
func sandboxes(ctx context.Context, client cri.RuntimeServiceClient) ([]*cri.PodSandbox, error) {
	list, err := client.ListPodSandbox(ctx, &cri.ListPodSandboxRequest{Filter: &cri.PodSandboxFilter{State: &cri.PodSandboxStateValue{State: cri.PodSandboxState_SANDBOX_READY}}})
	return list.GetItems(), err
}

// addresses returns the addresses of one pod. A pod that has ended meanwhile has none, nor has one on the host's
// network.
func addresses(ctx context.Context, client cri.RuntimeServiceClient, id string) (its []netip.Addr, err error) {
	said, err := client.PodSandboxStatus(ctx, &cri.PodSandboxStatusRequest{PodSandboxId: id})
	if status.Code(err) == codes.NotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	network := said.GetStatus().GetNetwork()
	texts := []string{network.GetIp()}
	for _, more := range network.GetAdditionalIps() {
		texts = append(texts, more.GetIp())
	}
	for _, text := range texts {
		if ip, err := netip.ParseAddr(text); err == nil {
			its = append(its, ip.Unmap())
		}
	}
	return its, nil
}
