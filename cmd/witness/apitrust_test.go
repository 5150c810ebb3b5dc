// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/util/cert"

	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
)

// A watchdog resets its node once the agent cannot write its Lease. So these tests ask whether it still can.

// ageingCluster is an API server whose clock, signing key and certificate a test changes, and the files of an agent's pod.
type ageingCluster struct {
	*testing.T
	options
	now, signingKey, refusals atomic.Int64
	shown                     atomic.Pointer[tls.Certificate]
	client                    *leaseClient
}

func newAgeingCluster(t *testing.T) *ageingCluster {
	dir, api := t.TempDir(), &fakeLeaseAPI{T: t}
	c := &ageingCluster{T: t, options: options{node: "host-1", leases: "place", token: dir + "/token", lastingToken: dir + "/lasting", apiCA: dir + "/ca"}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var key, expiry int64
		if _, err := fmt.Sscanf(r.Header.Get("Authorization"), "Bearer %d-%d.", &key, &expiry); err != nil || key != c.signingKey.Load() || expiry < c.now.Load() {
			c.refusals.Add(1)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		api.ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.SetKeepAlivesEnabled(false)
	server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{*c.shown.Load()}}, nil
	}}
	server.StartTLS()
	t.Cleanup(server.Close)
	c.write(c.apiCA, c.newCertificate("127.0.0.1"))
	c.issue(c.token, 3607)
	trust, err := c.apiTLS(server.URL)
	must(t, err)
	c.client = c.newLeaseClient(server.URL, trust)
	return c
}

func (c *ageingCluster) write(file string, text []byte) { must(c.T, os.WriteFile(file, text, 0o600)) }

// newCertificate gives the server one of a new authority, and returns both.
func (c *ageingCluster) newCertificate(host string) []byte {
	chain, key, err := cert.GenerateSelfSignedCertKey(host, nil, nil)
	must(c.T, err)
	pair, err := tls.X509KeyPair(chain, key)
	must(c.T, err)
	c.shown.Store(&pair)
	return chain
}

func (c *ageingCluster) issue(file string, seconds int64) {
	expiry := c.now.Load() + seconds
	c.write(file, fmt.Appendf(nil, "%d-%d.%s.signature\n", c.signingKey.Load(), expiry, base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"exp":%d}`, expiry))))
}

// expect writes the Lease. failure is a part of the error, and empty for none.
func (c *ageingCluster) expect(when, failure string) {
	c.Helper()
	err := c.client.Write(c.Context(), lease.Renewal{BootID: "b1", At: time.Now(), Interval: time.Second})
	if (err == nil) != (failure == "") || !strings.Contains(fmt.Sprint(err), failure) {
		c.Errorf("%s, the write returns %v, want %q", when, err, failure)
	}
}

// lastingSeconds returns the lifetime of the token that the pod of an agent with a watchdog has at the agent's default path.
func lastingSeconds() int64 {
	pod := manifest.Options{Settings: v1alpha1.Witness{Watchdog: &v1alpha1.WitnessWatchdog{}}}.DaemonSet().Spec.Template.Spec
	for _, v := range pod.Volumes {
		for _, m := range pod.Containers[0].VolumeMounts {
			if v.Projected != nil && m.Name == v.Name && filepath.Join(m.MountPath, v.Projected.Sources[0].ServiceAccountToken.Path) == wire.LastingToken {
				return *v.Projected.Sources[0].ServiceAccountToken.ExpirationSeconds
			}
		}
	}
	return 0
}

func TestTokenOutlastsItsKubelet(t *testing.T) {
	const day = 24 * 60 * 60
	for name, seconds := range map[string][]int64{
		"tokens are not extended": {3607, lastingSeconds()},
		"the second is capped":    {365 * day, day},
	} {
		c := newAgeingCluster(t)
		c.issue(c.token, seconds[0])
		c.issue(c.lastingToken, seconds[1])
		c.now.Store(360 * day)
		if c.expect("if "+name, ""); c.refusals.Load() > 0 {
			t.Errorf("if %s, the agent tries the expired token first", name)
		}
		c.now.Store(slices.Max(seconds) + 1)
		c.expect("when both have expired", "401")
	}
}

func TestAgentFollowsANewSigningKey(t *testing.T) {
	c := newAgeingCluster(t)
	c.issue(c.lastingToken, lastingSeconds())
	c.signingKey.Add(1)
	c.issue(c.token, 3607)
	c.expect("before the kubelet has replaced the lasting token", "")
}

func TestAgentFollowsTheClustersAuthority(t *testing.T) {
	c := newAgeingCluster(t)
	c.expect("at the start", "")
	next := c.newCertificate("127.0.0.1")
	c.expect("before the file has the new authority", "unknown authority")
	c.write(c.apiCA, next)
	c.expect("after the rotation", "")
	c.write(c.apiCA, nil)
	c.expect("with an empty file", "")
	must(t, os.Remove(c.apiCA))
	c.expect("without the file", "")
	c.write(c.apiCA, c.newCertificate("192.0.2.1"))
	c.expect("with the certificate of another server", "not 127.0.0.1")
}
