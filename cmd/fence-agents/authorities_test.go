// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

func TestAuthorities(t *testing.T) {
	authority, err := pki.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(authority.CA().Cert)
	if err != nil {
		t.Fatal(err)
	}
	certificate := string(text)
	block, _ := pem.Decode(text)
	for name, c := range map[string]struct{ file, want string }{
		"PEM":                  {certificate, certificate},
		"a chain":              {certificate + certificate, certificate + certificate},
		"DER":                  {string(block.Bytes), certificate},
		"saved by Windows":     {"\ufeff" + strings.ReplaceAll(certificate, "\n", "\r\n"), certificate},
		"prose":                {"see the wiki", ""},
		"a broken certificate": {"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", ""},
	} {
		dir, private := t.TempDir(), t.TempDir()
		all, public := filepath.Join(dir, "all"), filepath.Join(dir, "public")
		if err := errors.Join(os.WriteFile(public, []byte("public\n"), 0o600), os.WriteFile(private+"/ours.crt", []byte(c.file), 0o600), os.Mkdir(private+"/..data", 0o700)); err != nil {
			t.Fatal(err)
		}
		err := writeAuthorities(all, public, private)
		if (err != nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), "key ours.crt") {
			t.Errorf("%s: error %v", name, err)
		}
		if got, err := os.ReadFile(all); string(got) != "public\n"+c.want {
			t.Errorf("%s: agents trust %q (%v)", name, got, err)
		}
	}
}
