// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package drivers has the fence drivers of the manager. No other part of it imports one.
package drivers

import (
	"context"
	"net/http"

	_ "golang.org/x/crypto/x509roots/fallback" // the manager's image has no certificate authorities, and clouds use public ones

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
	"github.com/holdfast-dev/holdfast/fencing/ipmi"
	"github.com/holdfast-dev/holdfast/fencing/metal3"
	"github.com/holdfast-dev/holdfast/fencing/names"
	"github.com/holdfast-dev/holdfast/fencing/proxmox"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/fencing/vsphere"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// Fencer is how drivers act as the service account that may read the credentials of devices.
type Fencer struct {
	// APIServer is the URL that Client talks to.
	APIServer string
	Client    *http.Client
	// AgentsSocket is the path at which the container of fence agents listens. It asks for the Token.
	AgentsSocket string
	Token        func(context.Context) (string, error)
}

// All returns every driver.
func All(f Fencer) power.Drivers {
	all := fencing.Registry{}
	all.Add(ipmi.New())
	all.Add(redfish.New())
	all.Add(ec2.New())
	all.Add(metal3.New(metal3.API{URL: f.APIServer, Client: f.Client}))
	all.Add(agents.New(agents.Socket{Path: f.AgentsSocket, Token: f.Token}))
	all.Add(vsphere.New())
	all.Add(proxmox.New())
	return power.DriversOf(all)
}

// Resolve looks up the name of a device, and keeps its addresses for the drivers.
func Resolve(ctx context.Context, name string) error { return names.Resolve(ctx, name) }
