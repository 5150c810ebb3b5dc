// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command devices measures how long a host takes from "Off is needed" to "proven off" by each driver, on one BMC of a
// lab, in turn. It starts a lab with one host, and needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/agents/runner"
	"github.com/holdfast-dev/holdfast/fencing/ipmi"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

func main() {
	rounds := flag.Int("rounds", 10, "how often each driver switches the host off")
	within := flag.String("within", "", "for the program itself: address of the BMC, in whose network it runs")
	authority := flag.String("authority", "", "for the program itself: certificate authority of the BMC")
	flag.Parse()
	err := errors.New("rounds must be 1 or more")
	switch {
	case *rounds < 1:
	case *within != "":
		err = measure(context.Background(), *within, *authority, *rounds)
	default:
		err = run(context.Background(), *rounds)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "devices:", err)
		os.Exit(1)
	}
}

// run starts a lab, and this program in the network of its BMCs.
func run(ctx context.Context, rounds int) (err error) {
	l, err := lab.Up(ctx, lab.Options{Name: "devices", Hosts: 1, Progress: os.Stderr})
	if l != nil {
		defer func() { err = errors.Join(err, l.Down(ctx)) }()
	}
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	c := exec.CommandContext(ctx, "nsenter", "--net="+l.NetNS("bmc"), self, "-rounds", fmt.Sprint(rounds), "-within", l.Hosts()[0].BMCAddress(), "-authority", l.Authority())
	c.Stdout, c.Stderr = os.Stdout, os.Stderr
	return c.Run()
}

// driver is one way to command the BMC.
type driver struct {
	name   string
	driver fencing.Driver
	target fencing.Target
	// offs has the time from the command to the first reading of Off after it, for each round.
	offs []time.Duration
}

func drivers(address, authority string) []*driver {
	const host = "host-1"
	secret := map[string]string{"username": bmc.User, "password": bmc.Password(host)}
	fenceAgents := agents.New(&runner.Runner{Dir: "/usr/sbin", Secrets: func(context.Context, string) (map[string]string, error) { return secret, nil }})
	native := fencing.Target{Address: address, Credentials: fencing.Credentials{Username: bmc.User, Password: bmc.Password(host)}}
	byAgent := func(options map[string]string) fencing.Target {
		return fencing.Target{Address: address, Secret: "bmc", Options: options}
	}
	byRedfish := native
	byRedfish.Options = map[string]string{redfish.OptionCertificateAuthority: authority}
	return []*driver{
		{name: "`ipmi`", driver: ipmi.New(), target: native},
		{name: "`redfish`", driver: redfish.New(), target: byRedfish},
		{name: "`fence_ipmilan`", driver: fenceAgents, target: byAgent(map[string]string{"agent": "fence_ipmilan", "lanplus": "1", "cipher": "3"})},
		{name: "`fence_redfish`", driver: fenceAgents, target: byAgent(map[string]string{"agent": "fence_redfish", "ssl_insecure": "1", "systems_uri": "/redfish/v1/Systems/System.Embedded.1"})},
	}
}

func measure(ctx context.Context, address, authority string, rounds int) error {
	pem, err := os.ReadFile(authority)
	if err != nil {
		return err
	}
	all := drivers(address, string(pem))
	for range rounds {
		for _, d := range all { // in turn, so that a busy moment hits all of them
			if err := d.round(ctx); err != nil {
				return fmt.Errorf("%s: %w", d.name, err)
			}
		}
	}
	fmt.Printf("| driver | median ms | slowest ms |\n|---|---|---|\n")
	for _, d := range all {
		slices.Sort(d.offs)
		fmt.Printf("| %s | %d | %d |\n", d.name, d.offs[len(d.offs)/2].Milliseconds(), d.offs[len(d.offs)-1].Milliseconds())
	}
	return nil
}

// round switches the host off, until a reading that began after the command says Off, and on again.
func (d *driver) round(ctx context.Context) error {
	ctx, done := context.WithTimeout(ctx, 2*time.Minute)
	defer done()
	began := time.Now()
	r, err := d.driver.Isolate(ctx, d.target, func(string) error { return nil })
	if err != nil {
		return err
	}
	for power := r.After.Power; power != fencing.PowerOff; {
		reading, err := d.driver.Observe(ctx, d.target)
		if err != nil {
			return err
		}
		power = reading.Power
	}
	d.offs = append(d.offs, time.Since(began))
	if _, err := d.driver.Release(ctx, d.target); err != nil {
		return err
	}
	for {
		if reading, err := d.driver.Observe(ctx, d.target); err != nil || reading.Power == fencing.PowerOn {
			return err
		}
	}
}
