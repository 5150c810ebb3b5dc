// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bmc

import (
	"context"

	"github.com/holdfast-dev/holdfast/test/lab/redfish"
)

// RedfishPort is the TCP port of the BMCs' Redfish services.
const RedfishPort = 443

// Redfish returns the Redfish service of the BMC. It has the account, the power, the faults and the journal of its IPMI
// side.
func (c Control) Redfish(machineID string) *redfish.Service {
	return &redfish.Service{UUID: redfishUUID(machineID), User: User, Password: Password(c.Host), Machine: redfishPower{c}, Fault: func() redfish.Fault {
		mode, err := ReadMode(c.Dir)
		switch {
		case err != nil:
			return redfish.Dead
		case mode == Dead || mode == WrongPassword || mode == WrongIdentity:
			return redfish.Fault(mode)
		default:
			return "" // c carries out the others
		}
	}}
}

// redfishUUID returns a machine ID with dashes.
func redfishUUID(id string) string {
	return id[:8] + "-" + id[8:12] + "-" + id[12:16] + "-" + id[16:20] + "-" + id[20:]
}

// redfishPower implements redfish.Machine.
type redfishPower struct{ Control }

// On implements redfish.Machine.
func (p redfishPower) On(ctx context.Context) (bool, error) { return p.get(ctx) }

// Set implements redfish.Machine.
func (p redfishPower) Set(ctx context.Context, on bool) error { return p.set(ctx, on) }
