// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/fencing"
)

// Agents that use libcurl have neither a parameter nor a variable for a certificate authority. So the Dockerfile makes
// the system's file of authorities a link to allAuthorities.
const (
	allAuthorities     = "/tmp/ca-certificates.crt"
	publicAuthorities  = "/etc/ssl/public.crt"
	privateAuthorities = "/etc/fence-agents/authorities"
)

// updateAuthorities only logs a failure, because most devices need no private authority.
func updateAuthorities() {
	if err := writeAuthorities(allAuthorities, publicAuthorities, privateAuthorities); err != nil {
		slog.Error("Fence agents cannot trust all certificate authorities", "error", err)
	}
}

// writeAuthorities replaces the file all with the content of the file public and the certificates in the directory
// private. It leaves out files that it cannot use, and reports them: with one of them, OpenSSL would read no authority.
func writeAuthorities(all, public, private string) error {
	text, err := os.ReadFile(public)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var problems []error
	files, _ := filepath.Glob(private + "/*") // the pattern is valid
	for _, file := range files {
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			continue // the kubelet's own
		}
		certificates, err := readCertificates(file)
		if err != nil {
			problems = append(problems, fmt.Errorf("key %s of ConfigMap holdfast-fence-authorities: %w: put certificates there, as PEM or DER", filepath.Base(file), err))
		}
		for _, c := range certificates {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
		}
	}
	next := all + "." + rand.Text() // other agents may be reading
	defer os.Remove(next)
	if err = os.WriteFile(next, text, 0o600); err == nil {
		err = os.Rename(next, all)
	}
	return errors.Join(append(problems, err)...)
}

func readCertificates(file string) ([]*x509.Certificate, error) {
	content, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var der []byte
	for block, rest := pem.Decode([]byte(fencing.SecretText(content))); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			der = append(der, block.Bytes...)
		}
	}
	if der == nil {
		der = content
	}
	return x509.ParseCertificates(der)
}
