// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// system is the part of a ComputerSystem that fencing needs.
type system struct {
	ID         string `json:"@odata.id"`
	UUID       string
	PowerState string
	Actions    struct {
		Reset *struct {
			Target string      `json:"target"`
			Types  []resetType `json:"ResetType@Redfish.AllowableValues"`
		} `json:"#ComputerSystem.Reset"`
	}
}

// power returns the power state. Only On and Off are known: a machine that is powering off may still write.
func (s system) power() fencing.Power {
	switch s.PowerState {
	case "On":
		return fencing.PowerOn
	case "Off":
		return fencing.PowerOff
	default:
		return fencing.PowerUnreadable
	}
}

func (c *connection) describe(s system) string {
	if s.power() == fencing.PowerUnreadable {
		return fmt.Sprintf("%s: %s has the PowerState %q", c.address, c.quote(s.ID), c.quote(s.PowerState))
	}
	return "PowerState " + s.PowerState
}

// findSystem returns the system of the host. Some devices have several, such as a board for GPUs.
func (c *connection) findSystem(ctx context.Context, identity string) (system, error) {
	if c.system != "" {
		if s, err := c.readSystem(ctx, c.system); err == nil && fencing.SameMachine(s.UUID, identity) == nil {
			return s, nil
		}
	}
	var list struct {
		Members []struct {
			ID string `json:"@odata.id"`
		}
	}
	if err := c.get(ctx, "/redfish/v1/Systems", &list); err != nil {
		return system{}, err
	}
	var other system // the last of those that may be the host's, whose UUIDs are in others
	var others []string
	var unread error
	for _, m := range list.Members {
		s, err := c.readSystem(ctx, m.ID)
		if err != nil {
			unread = cmp.Or(unread, err)
			continue
		}
		if fencing.SameMachine(s.UUID, identity) == nil {
			c.system = s.ID
			return s, nil
		}
		if s.Actions.Reset != nil || len(list.Members) == 1 {
			other, others = s, append(others, strconv.Quote(c.quote(s.UUID)))
		}
	}
	switch {
	case unread != nil: // it may be the host's, and then another must not be taken for it
		return system{}, unread
	case len(others) == 1:
		return other, nil // the caller checks its identity
	case len(others) == 0:
		return system{}, fmt.Errorf("%w: it lists no system that can be switched", fencing.ErrUnsupported)
	default:
		return system{}, fmt.Errorf("%w: pinnedSystemUUID: the device has the systems %s, and none is the node's %q", fencing.ErrInvalidTarget, foreign.Text(strings.Join(others, ", ")), identity)
	}
}

func (c *connection) readSystem(ctx context.Context, path string) (system, error) {
	s := system{}
	found, err := c.locate(ctx, path, &s)
	s.ID = found
	return s, err
}

// resetType is a kind of power command.
type resetType string

const (
	forceOff resetType = "ForceOff"
	on       resetType = "On"
)

// takes reports whether a command is to be sent. Some devices list only the types that would change the power. They get
// the command all the same, because a reading of Off alone proves nothing (invariant I3). A device that is off and lists
// other ways to switch off really lacks ForceOff.
func (s system) takes(kind resetType) bool {
	types := s.Actions.Reset.Types
	onlyOn := !slices.ContainsFunc(types, func(t resetType) bool { return t != on && t != "ForceOn" })
	return len(types) == 0 || slices.Contains(types, kind) || s.PowerState == wanted[kind] && (kind == on || onlyOn)
}

// reset sends a power command once, and returns the device's answer in words.
func (c *connection) reset(ctx context.Context, s system, kind resetType) (string, error) {
	action := s.Actions.Reset
	if action == nil {
		return "", fmt.Errorf("%w: %s has no action Reset", fencing.ErrUnsupported, c.quote(s.ID))
	}
	if !s.takes(kind) {
		return "", fmt.Errorf("%w: %s offers the reset types %v, not %s", fencing.ErrUnsupported, c.quote(s.ID), c.quote(fmt.Sprint(action.Types)), kind)
	}
	a, sent, err := c.post(ctx, action.Target, map[string]resetType{"ResetType": kind})
	switch {
	case a.status/100 == 2 && (err == nil || errors.Is(err, foreign.ErrTooLarge)): // the status says all
		return string(kind) + " accepted", nil
	case err != nil && !sent:
		return "", fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	case err != nil:
		return "", fmt.Errorf("%w: %w", fencing.ErrUnclear, err)
	case a.status == http.StatusUnauthorized || a.status == http.StatusForbidden:
		return "", fmt.Errorf("%w: the account may read the power, but not switch it: %s", fencing.ErrDenied, c.reason(a))
	case a.status == http.StatusNotFound || a.status == http.StatusMethodNotAllowed:
		return "", fmt.Errorf("%w: %s", fencing.ErrUnsupported, c.reason(a))
	case a.status/100 != 4:
		return "", fmt.Errorf("%w: it answers %s", fencing.ErrUnclear, c.reason(a))
	}
	// Some devices refuse to switch off a machine that is off: iDRAC with 409, iLO with 400.
	if now, err := c.readSystem(ctx, s.ID); err == nil && now.PowerState == wanted[kind] {
		return fmt.Sprintf("already %s: %s", now.PowerState, c.reason(a)), nil
	}
	return "", fmt.Errorf("%w: it refuses %s: %s", fencing.ErrUnreachable, kind, c.reason(a))
}

// wanted is the PowerState that each command leads to.
var wanted = map[resetType]string{forceOff: "Off", on: "On"}
