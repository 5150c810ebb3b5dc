// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// maxAccounts limits the accounts that are read. Some devices have one for each of their slots.
const maxAccounts = 32

// privilege is what the standard demands for a reset.
const privilege = "ConfigureComponents"

// CheckRights implements fencing.RightsChecker, on devices that let an account read its own role.
func (d Driver) CheckRights(ctx context.Context, t fencing.Target) error {
	return d.within(ctx, t, func(c *connection) error {
		r, known := c.readRole(ctx)
		// A vendor's own privileges may permit a reset, but not in the standard role ReadOnly, where Lenovo lists one.
		if !known || slices.Contains(r.AssignedPrivileges, privilege) || len(r.OemPrivileges) > 0 && r.ID != "ReadOnly" {
			return nil
		}
		return fmt.Errorf("%w: the account may read the power, but not switch it: it has the role %s with the privileges %s. Give it the role Operator",
			fencing.ErrDenied, foreign.Text(r.ID, c.credentials.Password), foreign.Text(strings.Join(r.AssignedPrivileges, ", "), c.credentials.Password))
	})
}

type role struct {
	ID                                string `json:"Id"`
	AssignedPrivileges, OemPrivileges []string
}

// readRole returns the role of the account that c uses, if the device tells it.
func (c *connection) readRole(ctx context.Context) (role, bool) {
	type link struct {
		ID string `json:"@odata.id"`
	}
	var list struct{ Members []link }
	if c.get(ctx, "/redfish/v1/AccountService/Accounts", &list) != nil {
		return role{}, false
	}
	for _, m := range list.Members[:min(len(list.Members), maxAccounts)] {
		var account struct {
			UserName string
			Links    struct{ Role link }
		}
		if c.get(ctx, m.ID, &account) != nil || account.UserName != c.credentials.Username {
			continue
		}
		var r role
		if c.get(ctx, account.Links.Role.ID, &r) != nil || len(r.AssignedPrivileges) == 0 {
			return role{}, false
		}
		return r, true
	}
	return role{}, false
}
