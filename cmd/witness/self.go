// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/agent/apidial"
	"github.com/holdfast-dev/holdfast/agent/credential"
	"github.com/holdfast-dev/holdfast/agent/identity"
)

// certificateSource is where the agent gets its certificate.
type certificateSource struct {
	files identity.Files
	// credential is nil if the certificate is given in files.
	credential *credential.Credential
	// leases is nil if the agent keeps no Lease.
	leases *leaseClient
}

// newCertificateSource uses the files of --identity, or with --authority requests a certificate from the cluster's API
// server. With --authority that API server is also the one whose health is checked, unless --api names another.
func (o *options) newCertificateSource(log logr.Logger) (certificateSource, error) {
	if o.authority == "" {
		if o.leases != "" {
			return certificateSource{}, errors.New("--lease-namespace: only an agent in a pod can keep a Lease; give --authority too")
		}
		return certificateSource{files: identity.Files{Certificate: filepath.Join(o.identity, "tls.crt"), Key: filepath.Join(o.identity, "tls.key"),
			Authorities: filepath.Join(o.identity, "ca.crt")}}, nil
	}
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return certificateSource{}, errors.New("--authority: it works only in a pod: KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set")
	}
	url := "https://" + net.JoinHostPort(host, port)
	if o.api == "" {
		o.api = url + "/readyz"
	}
	server, err := o.apiTLS(url)
	if err != nil {
		return certificateSource{}, err
	}
	file := filepath.Join(o.identity, "agent.pem")
	return certificateSource{leases: o.newLeaseClient(url, server), files: identity.Files{Certificate: file, Key: file, Authorities: o.authority}, credential: credential.New(credential.Config{
		Node: o.node, File: file, Requests: requests{apiServer{url: url, tokens: []string{o.token, o.lastingToken}, client: &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: server}}}},
		Clock: clock.RealClock{}, Log: log.WithName("credential")})}, nil
}

// setUnavailable sets the actions that the agent's Lease, if there is one, lists as not supported by this host. It must
// be called before the Lease is first written.
func (s certificateSource) setUnavailable(unable []string) {
	if s.leases != nil {
		s.leases.unavailable = unable
	}
}

// identity waits until there is a certificate, or returns an error.
func (s certificateSource) identity(ctx context.Context) (*identity.Source, error) {
	if s.credential != nil {
		if err := s.credential.Obtain(ctx); err != nil {
			return nil, err
		}
	}
	who, err := identity.Open(s.files)
	if err != nil {
		return nil, fmt.Errorf("--identity: %w", err)
	}
	return who, nil
}

// renew renews the certificate until ctx ends.
func (s certificateSource) renew(ctx context.Context) error {
	if s.credential == nil {
		return nil
	}
	if err := s.credential.Run(ctx); ctx.Err() == nil {
		return err
	}
	return nil
}

// idleConnTimeout is how long an idle connection to the API server is kept. An older one may be dead without a sign of
// it.
const idleConnTimeout = 5 * time.Second

// newLeaseClient returns the client for the agent's Lease, or nil without --lease-namespace.
func (o *options) newLeaseClient(url string, server *tls.Config) *leaseClient {
	if o.leases == "" {
		return nil
	}
	return &leaseClient{namespace: o.leases, node: o.node, outdated: make(chan struct{}, 1),
		apiServer: apiServer{url: url, tokens: []string{o.token, o.lastingToken}, client: &http.Client{
			Transport: &http.Transport{TLSClientConfig: server, IdleConnTimeout: idleConnTimeout, DialContext: apidial.Dial}}}}
}
