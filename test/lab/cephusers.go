// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"strings"
)

// CephUser is a user of the lab's Ceph. The Secret of that name in StorageNamespace has its key.
type CephUser string

const (
	// RookUser has the rights that Rook gives the provisioner of RBD.
	RookUser CephUser = "rook"
	// WeakUser has the rights that ceph-csi documents. It may set a ban, but not lift it.
	WeakUser CephUser = "weak"
)

// cephRights has the capabilities of all daemons and users, as lines of a keyring.
var cephRights = map[string][]string{
	"mon.":                       {`mon = "allow *"`},
	"osd.0":                      {`mon = "allow profile osd"`, `osd = "allow *"`},
	"mds.a":                      {`mon = "allow profile mds"`, `osd = "allow *"`, `mds = "allow *"`},
	"client.admin":               {`mon = "allow *"`, `osd = "allow *"`, `mds = "allow *"`},
	"client." + string(RookUser): {`mon = "profile rbd, allow command 'osd blocklist'"`, `osd = "profile rbd"`, `mgr = "allow rw"`},
	"client." + string(WeakUser): {`mon = "profile rbd"`, `osd = "profile rbd"`},
}

// writeKeyring writes the one keyring with which the monitor is created, and that all programs outside pods use.
func (l *Lab) writeKeyring(ctx context.Context) error {
	var keyring []byte
	for name, rights := range cephRights {
		key, err := l.runCeph(ctx, "ceph-authtool", "--gen-print-key")
		if err != nil {
			return err
		}
		keyring = fmt.Appendf(keyring, "[%s]\nkey = %s\ncaps %s\n", name, strings.TrimSpace(key), strings.Join(rights, "\ncaps "))
	}
	return os.WriteFile(l.path("ceph", "keyring"), keyring, 0o600)
}

// createCephSecrets gives each CephUser its Secret, in the form that ceph-csi takes.
func (l *Lab) createCephSecrets(ctx context.Context) error {
	for _, user := range []CephUser{RookUser, WeakUser} {
		key, err := l.runCeph(ctx, "ceph-authtool", "--print-key", "--name", "client."+string(user), l.path("ceph", "keyring"))
		if err != nil {
			return err
		}
		err = l.kubectl(ctx, "", "create", "secret", "generic", string(user), "-n", StorageNamespace,
			"--from-literal=userID="+string(user), "--from-literal=userKey="+strings.TrimSpace(key))
		if err != nil {
			return err
		}
	}
	return nil
}
