// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// This file reads the files by which the agent and the API server trust each other. The kubelet replaces them while it runs.

// maxFileBytes limits a token and a bundle of authorities. A ConfigMap holds no more.
const maxFileBytes = 1 << 20

func readLimited(path string) ([]byte, error) {
	file, err := os.Open(path) //nolint:gosec // a flag names it
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return foreign.ReadAll(file, maxFileBytes)
}

// readTokens returns the tokens that can be read, first the one that expires last.
func readTokens(paths []string) (tokens []string, err error) {
	for _, path := range paths {
		text, unread := readLimited(path)
		if err = errors.Join(err, unread); unread == nil {
			tokens = append(tokens, strings.TrimSpace(string(text)))
		}
	}
	if len(tokens) == 0 {
		return nil, fmt.Errorf("read the token of this pod: %w", err)
	}
	slices.SortStableFunc(tokens, func(a, b string) int { return cmp.Compare(expiryOf(b), expiryOf(a)) })
	return tokens, nil
}

// expiryOf returns the claim exp of a JSON Web Token, or 0.
func expiryOf(token string) int64 {
	_, rest, _ := strings.Cut(token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	var claims struct {
		Expiry int64 `json:"exp"`
	}
	if text, err := base64.RawURLEncoding.DecodeString(payload); err != nil || json.Unmarshal(text, &claims) != nil {
		return 0
	}
	return claims.Expiry
}

// clusterAuthority verifies one API server by the last good content of a file.
type clusterAuthority struct {
	path, host string
	roots      atomic.Pointer[x509.CertPool]
}

func (a *clusterAuthority) reload() error {
	text, err := readLimited(a.path)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return fmt.Errorf("there is no certificate in %s", a.path)
	}
	a.roots.Store(roots)
	return nil
}

func (a *clusterAuthority) verify(state tls.ConnectionState) error {
	unread := a.reload()
	options := x509.VerifyOptions{DNSName: a.host, Roots: a.roots.Load(), Intermediates: x509.NewCertPool()}
	for _, c := range state.PeerCertificates[1:] {
		options.Intermediates.AddCert(c)
	}
	if _, err := state.PeerCertificates[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: errors.Join(err, unread)}
	}
	return nil
}

// apiTLS returns the configuration with which the API server at a URL is verified. It reads the authority for each connection.
func (o options) apiTLS(server string) (*tls.Config, error) {
	if server == "" {
		return nil, nil
	}
	address, err := url.Parse(server)
	if err != nil || address.Hostname() == "" {
		return nil, fmt.Errorf("--api %q: give a URL such as https://10.0.0.1:6443/readyz", server)
	}
	authority := &clusterAuthority{path: o.apiCA, host: address.Hostname()}
	if err := authority.reload(); err != nil {
		return nil, fmt.Errorf("--api-ca: %w", err)
	}
	//nolint:gosec // VerifyConnection checks the chain and the name, because RootCAs cannot change
	return &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, VerifyConnection: authority.verify}, nil
}
