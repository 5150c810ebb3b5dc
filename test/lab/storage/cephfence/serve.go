// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cephfence

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/csi-addons/spec/lib/go/fence"
	"github.com/csi-addons/spec/lib/go/identity"
	"google.golang.org/grpc"

	"github.com/holdfast-dev/holdfast/test/lab/storage/csidriver"
)

// plugin is the identity service of one of the driver's two kinds of pod.
type plugin struct {
	identity.UnimplementedIdentityServer
	service identity.Capability_Service_Type
	fences  identity.Capability_NetworkFence_Type
}

// plugins has them by the names of their sockets. Only the sidecars of controllers elect a leader, and set bans.
var plugins = map[string]*plugin{
	"node.sock":       {service: identity.Capability_Service_NODE_SERVICE, fences: identity.Capability_NetworkFence_GET_CLIENTS_TO_FENCE},
	"controller.sock": {service: identity.Capability_Service_CONTROLLER_SERVICE, fences: identity.Capability_NetworkFence_NETWORK_FENCE},
}

func (*plugin) GetIdentity(context.Context, *identity.GetIdentityRequest) (*identity.GetIdentityResponse, error) {
	return &identity.GetIdentityResponse{Name: csidriver.Name(csidriver.Ceph)}, nil
}

func (p *plugin) GetCapabilities(context.Context, *identity.GetCapabilitiesRequest) (*identity.GetCapabilitiesResponse, error) {
	return &identity.GetCapabilitiesResponse{Capabilities: []*identity.Capability{
		{Type: &identity.Capability_Service_{Service: &identity.Capability_Service{Type: p.service}}},
		{Type: &identity.Capability_NetworkFence_{NetworkFence: &identity.Capability_NetworkFence{Type: p.fences}}},
	}}, nil
}

// Probe leaves out the field ready, which means that the plugin is.
func (*plugin) Probe(context.Context, *identity.ProbeRequest) (*identity.ProbeResponse, error) {
	return &identity.ProbeResponse{}, nil
}

// Serve answers on node.sock and controller.sock in a directory, until ctx is done.
func (c *Cluster) Serve(ctx context.Context, dir string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, len(plugins))
	for socket, p := range plugins {
		go func() {
			defer cancel()
			ended <- csidriver.ServeOn(ctx, filepath.Join(dir, socket), func(s *grpc.Server) {
				identity.RegisterIdentityServer(s, p)
				fence.RegisterFenceControllerServer(s, c)
			})
		}()
	}
	return errors.Join(<-ended, <-ended)
}
