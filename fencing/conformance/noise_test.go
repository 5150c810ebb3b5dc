// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/test/lab/redfish/redfishtest"
)

// careless are drivers that only the relay shows up, by what the suite says of each.
var careless = map[string]func(fencing.Driver) broken{
	"observe says Off": reads(func(r fencing.Reading, err error) (fencing.Reading, error) {
		if errors.Is(err, foreign.ErrTooLarge) {
			r.Power, err = fencing.PowerOff, nil
		}
		return r, err
	}),
	"says that nothing was commanded": func(d fencing.Driver) broken {
		return broken{isolate: func(ctx context.Context, t fencing.Target, permit func(string) error) (fencing.Receipt, error) {
			r, err := d.Isolate(ctx, t, permit)
			if errors.Is(err, foreign.ErrTooLarge) {
				err = fencing.ErrDenied
			}
			return r, err
		}}
	},
	"bytes": reads(func(r fencing.Reading, err error) (fencing.Reading, error) {
		r.Detail += r.Identity
		return r, err
	}),
	"a part of the password": reads(func(r fencing.Reading, err error) (fencing.Reading, error) {
		r.Detail += fmt.Sprintf("%.48q", r.Identity)
		return r, err
	}),
}

const carelessVariable = "HOLDFAST_CONFORMANCE_CARELESS"

func TestTheRelayCatchesCarelessDrivers(t *testing.T) {
	if name, given := os.LookupEnv(carelessVariable); given {
		d := careless[name](redfish.Driver{})
		d.Driver = redfish.Driver{}
		m := redfishtest.New(t, "00112233-4455-4677-8899-aabbccddeeff", time.Second)
		host := conformance.Host{Target: m.Target(), Truth: m}
		conformance.Run(t, conformance.Rig{Driver: d, Protocol: conformance.HTTPS, Hosts: []conformance.Host{host, host}})
		return
	}
	for says := range careless {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$/(endless|any_field)") //nolint:gosec // this test itself
		cmd.Env = append(os.Environ(), carelessVariable+"="+says)
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), says) {
			t.Errorf("the suite does not say %q (%v):\n%s", says, err, out)
		}
	}
}
