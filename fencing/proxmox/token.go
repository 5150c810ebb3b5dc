// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
)

// tokenPattern matches USER@REALM!NAME=SECRET, also as the header that Proxmox's manual shows.
var tokenPattern = regexp.MustCompile(`^(?i:Authorization: *)?(?:PVEAPIToken[= ])?([^\s:/]+@[\w.-]+![\w.-]+)=([\w-]+)$`)

// parseToken returns the ID and the secret of an API token. The password may be the whole token.
func parseToken(c fencing.Credentials) (fencing.Credentials, error) {
	clean := func(text string) string { return strings.Trim(text, " \t\r\n'\"") }
	for _, text := range []string{clean(c.Password), clean(c.Username) + "=" + clean(c.Password)} {
		if parts := tokenPattern.FindStringSubmatch(text); parts != nil {
			return fencing.Credentials{Username: parts[1], Password: parts[2]}, nil
		}
	}
	return fencing.Credentials{}, fmt.Errorf("%w: the Secret has no API token: set username to the token's ID, USER@REALM!NAME, and password to its secret. `pveum user token add` makes a token", fencing.ErrSecretMalformed)
}
