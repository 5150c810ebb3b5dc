// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// AddProxy puts a proxy before the API server, for the programs that start later. The function that it returns sets by how long
// the answers to their reads are delayed. Watches are not.
func (c *Cluster) AddProxy() (delayReads func(time.Duration), err error) {
	target, err := url.Parse(c.env.Config.Host)
	if err != nil {
		return nil, err
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // the client reports what it has given up on
	if proxy.Transport, err = rest.TransportFor(rest.AnonymousClientConfig(c.env.Config)); err != nil {
		return nil, err
	}
	var delay atomic.Int64
	proxy.ModifyResponse = func(answer *http.Response) error {
		if r := answer.Request; r.Method == http.MethodGet && !r.URL.Query().Has("watch") {
			return await.Pause(r.Context(), time.Duration(delay.Load()))
		}
		return nil
	}
	server := httptest.NewUnstartedServer(proxy)
	server.EnableHTTP2 = true
	server.StartTLS()
	context.AfterFunc(c.ctx, server.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	c.server = &clientcmdapi.Cluster{Server: server.URL, CertificateAuthorityData: authority}
	return func(d time.Duration) { delay.Store(int64(d)) }, nil
}
