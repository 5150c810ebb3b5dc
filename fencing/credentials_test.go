// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencing

import (
	"errors"
	"strings"
	"testing"
)

func TestSecretText(t *testing.T) {
	for name, c := range map[string]struct{ data, want string }{
		"clean":                      {"pä55", "pä55"},
		"from echo":                  {"pä55\n", "pä55"},
		"from Notepad":               {"\xef\xbb\xbfpä55\r\n", "pä55"},
		"from Windows PowerShell":    {"\xff\xfep\x00\xe4\x005\x005\x00\r\x00\n\x00", "pä55"},
		"UTF-16, big endian":         {"\xfe\xff\x00p\x00\xe4\x005\x005\x00\n", "pä55"},
		"UTF-16 with a surrogate":    {"\xff\xfe\x3d\xd8\x11\xdd", "\U0001f511"},
		"blanks are kept":            {" pä 55 \n", " pä 55 "},
		"inner line ends are kept":   {"one\ntwo\n\n", "one\ntwo"},
		"bytes that are not UTF-16":  {"\xff\xfe\x01", "\xff\xfe\x01"},
		"bytes that are not UTF-8":   {"p\xe455", "p\xe455"},
		"empty":                      {"", ""},
		"an empty file from Windows": {"\xff\xfe\r\x00\n\x00", ""},
	} {
		if got := SecretText([]byte(c.data)); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestParseCredentials(t *testing.T) {
	data := map[string][]byte{"username": []byte("\xef\xbb\xbfops\r\n"), "password": []byte("\xff\xfep\x00w\x00\r\x00\n\x00")}
	if got, err := ParseCredentials("bmc", data); err != nil || got != (Credentials{Username: "ops", Password: "pw"}) {
		t.Errorf("user %q and password %q (%v), want ops and pw", got.Username, got.Password, err)
	}
	data["password"] = []byte("\xef\xbb\xbf\r\n")
	if _, err := ParseCredentials("bmc", data); !errors.Is(err, ErrSecretMalformed) || !strings.Contains(err.Error(), "password") {
		t.Errorf("a file without text: error %v, want %v that names the key", err, ErrSecretMalformed)
	}
}
