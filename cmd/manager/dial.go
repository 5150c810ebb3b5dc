// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"net"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/apidial"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// dialNode connects to a port of a Node, at the address that answers first. This process may only reach one address
// family.
func dialNode(from client.Reader, node string, dial observation.Dial) observation.Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		var n corev1.Node
		if err := from.Get(ctx, types.NamespacedName{Name: node}, &n); err != nil {
			return nil, fmt.Errorf("read the addresses of Node %s: %w", node, err)
		}
		var all []string
		for _, ip := range observation.KubeletOf(&n).Addresses {
			all = append(all, net.JoinHostPort(ip, port))
		}
		if len(all) < 2 {
			return dial(ctx, network, address)
		}
		return dialFirst(ctx, network, all, dial)
	}
}

// dialFirst dials all addresses at the same time, and keeps the first connection.
func dialFirst(ctx context.Context, network string, addresses []string, dial observation.Dial) (net.Conn, error) {
	return apidial.First(ctx, len(addresses), 0, func(ctx context.Context, i int) (net.Conn, error) { return dial(ctx, network, addresses[i]) })
}
