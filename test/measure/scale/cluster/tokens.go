// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"encoding/csv"
	"os"
	"strings"
)

const administrator = "administrator"

// tokenUsers are the users who send many requests, with their groups. Each one's token is its name. A client certificate
// would be verified anew for every request.
var tokenUsers = map[string][]string{
	administrator:                 {"system:masters"},
	managerUser:                   managerGroups,
	"system:" + controllerManager: nil,
	"system:" + scheduler:         nil,
}

// writeTokens writes the API server's file of tokens.
func writeTokens(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	defer f.Close()
	w := csv.NewWriter(f)
	for user, groups := range tokenUsers {
		if err := w.Write([]string{user, user, user, strings.Join(groups, ",")}); err != nil {
			return err
		}
	}
	w.Flush()
	return w.Error()
}
