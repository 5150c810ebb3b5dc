// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A sidecar with strict mutual TLS demands a client certificate, whether or not an application is behind it.
func TestHandshakeOfAProxyIsNotTheApplicationsAnswer(t *testing.T) {
	for demands, want := range map[tls.ClientAuthType]string{tls.RequireAnyClientCert: wire.CodeProxy, tls.NoClientCert: "200"} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		server.TLS = &tls.Config{ClientAuth: demands}
		server.StartTLS()
		t.Cleanup(server.Close)
		port := intstr.FromInt(server.Listener.Addr().(*net.TCPAddr).Port)
		probe := v1alpha1.Probe{Name: "p", HTTPGet: &v1alpha1.HTTPProbe{Port: port, Path: "/", Scheme: "HTTPS"}}
		if demands == tls.RequireAnyClientCert {
			probe = v1alpha1.Probe{Name: "p", Redis: &v1alpha1.DatabaseProbe{Port: port, TLS: true}}
		}
		pod := &podProbes{target: Target{IP: "127.0.0.1", Proxied: map[string]Proxied{"p": ProxiedHandshake}}, tally: map[string]*tally{"p": {}}}
		pod.observe(probe, askAll(t.Context(), dial, probe, pod.target), 1)
		if got := pod.tally["p"].said; got.Code != want || !pod.hasAnswer {
			t.Errorf("the answer is %q, and shows life: %t; want the code %s", got.Summary(), pod.hasAnswer, want)
		}
	}
}
