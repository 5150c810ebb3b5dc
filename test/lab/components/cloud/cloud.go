// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
)

// cloud is the provider's API. It calls "lab cloud", because a pinned module cannot import the lab.
type cloud struct{ lab string }

// instance is a part of lab.Instance.
type instance struct {
	ProviderID string `json:"providerID"`
	Owner      string `json:"owner"`
	State      string `json:"state"`
	Hidden     bool   `json:"hidden"`
}

// list returns the instances that exist, as far as the provider admits.
func (c cloud) list(ctx context.Context) ([]instance, error) {
	var all []instance
	err := c.call(ctx, &all, "list")
	return slices.DeleteFunc(all, func(i instance) bool { return i.Hidden || i.State == "terminated" }), err
}

func (c cloud) find(ctx context.Context, providerID string) (_ instance, found bool, _ error) {
	all, err := c.list(ctx)
	at := slices.IndexFunc(all, func(i instance) bool { return i.ProviderID == providerID })
	if err != nil || at < 0 {
		return instance{}, false, err
	}
	return all[at], true, nil
}

func (c cloud) launch(ctx context.Context, owner string) (instance, error) {
	var launched instance
	err := c.call(ctx, &launched, "launch", "--owner", owner)
	return launched, err
}

// terminate leaves an instance running that the provider does not find.
func (c cloud) terminate(ctx context.Context, providerID string) (found bool, _ error) {
	if _, found, err := c.find(ctx, providerID); err != nil || !found {
		return false, err
	}
	return true, c.call(ctx, &instance{}, "terminate", providerID)
}

func (c cloud) call(ctx context.Context, answer any, args ...string) error {
	var errs bytes.Buffer
	cmd := exec.CommandContext(ctx, "lab", append([]string{"--lab", c.lab, "--output", "json", "cloud"}, args...)...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, &errs)
	}
	return json.Unmarshal(out, answer)
}
