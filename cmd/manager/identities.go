// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/internal/host/power/drivers"
)

// serviceAccounts creates clients that act as Holdfast's other service accounts. The manager does not have their
// permissions. It may only request short-lived tokens for them.
type serviceAccounts struct {
	config    *rest.Config
	namespace string
	scheme    *runtime.Scheme
	mapper    meta.RESTMapper
	direct    client.Client
}

// clientFor returns an uncached client that acts as the service account. address selects an API server; empty means the
// usual one.
func (i serviceAccounts) clientFor(account, address string) (client.Client, error) {
	c, err := client.New(i.configFor(account, address), client.Options{Scheme: i.scheme, Mapper: i.mapper})
	if err != nil {
		return nil, fmt.Errorf("create a client for service account %s: %w", account, err)
	}
	return c, nil
}

// fencer returns how drivers act as the service account.
func (i serviceAccounts) fencer(account, agentsSocket string) (drivers.Fencer, error) {
	config := i.configFor(account, "")
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return drivers.Fencer{}, err
	}
	client, err := rest.HTTPClientFor(config)
	return drivers.Fencer{APIServer: server.String(), Client: client, AgentsSocket: agentsSocket, Token: i.tokenFor(account).get}, err
}

func (i serviceAccounts) configFor(account, address string) *rest.Config {
	config := rest.AnonymousClientConfig(i.config)
	config.Timeout = apiTimeout
	if address != "" {
		if config.ServerName == "" {
			config.ServerName = serverName(i.config.Host)
		}
		config.Host = "https://" + address
	}
	t := i.tokenFor(account)
	config.Wrap(cutRefusals) // the anonymous copy has lost it
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return &bearer{token: t, next: next} })
	return config
}

func (i serviceAccounts) tokenFor(account string) *token {
	return &token{account: account, namespace: i.namespace, direct: i.direct}
}

// serverName returns the host name or address in the host of a client's configuration, which may be a URL. Certificates
// of all API servers have it.
func serverName(host string) string {
	if !strings.Contains(host, "://") {
		host = "https://" + host
	}
	u, err := url.Parse(host)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// servers returns the API servers for the canary: those in list, or the one that the manager uses. API servers behind a
// load balancer cannot be discovered and must be listed in --api-servers.
func (i serviceAccounts) servers(list string) ([]admission.Server, error) {
	addresses := addressList(list)
	if len(addresses) == 0 {
		addresses = []string{""}
	}
	var out []admission.Server
	for _, a := range addresses {
		c, err := i.clientFor("holdfast-canary", a)
		if err != nil {
			return nil, err
		}
		name := a
		if name == "" {
			name = i.config.Host
		}
		out = append(out, admission.Server{Name: name, Probe: c})
	}
	return out, nil
}

// addressList splits the value of --api-servers.
func addressList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// token is the token of one account. It is renewed when half of its lifetime is over.
type token struct {
	account   string
	namespace string
	direct    client.Client
	requests  singleflight.Group

	mu      sync.Mutex
	value   string
	askedAt time.Time
}

const (
	// tokenLifetime is the shortest that the API server grants.
	tokenLifetime = 10 * time.Minute
	// tokenUsedFor leaves time for the session that gets the token.
	tokenUsedFor = tokenLifetime - 2*time.Minute
)

// get returns the token, and waits only if there is no usable one. Asking for a token is a write, which may take longer than
// the caller has for a read. So the request goes on without the caller, and the next one finds the token.
func (t *token) get(ctx context.Context) (string, error) {
	t.mu.Lock()
	value, age := t.value, time.Since(t.askedAt)
	t.mu.Unlock()
	if value != "" && age < tokenLifetime/2 {
		return value, nil
	}
	answered := t.requests.DoChan("", func() (any, error) { return t.request(context.WithoutCancel(ctx)) })
	if value != "" && age < tokenUsedFor {
		return value, nil
	}
	select {
	case answer := <-answered:
		return answer.Val.(string), answer.Err
	case <-ctx.Done():
		return "", fmt.Errorf("wait for a token for service account %s/%s: %w", t.namespace, t.account, ctx.Err())
	}
}

func (t *token) request(ctx context.Context) (string, error) {
	ctx, done := context.WithTimeout(ctx, apiTimeout)
	defer done()
	account, asked := &corev1.ServiceAccount{}, time.Now()
	account.Namespace, account.Name = t.namespace, t.account
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: new(int64(tokenLifetime.Seconds()))}}
	err := t.direct.SubResource("token").Create(ctx, account, request)
	if apierrors.IsNotFound(err) { // not wrapped: to the caller it would say that the object it asks for is missing
		return "", fmt.Errorf("service account %s/%s is missing: install Holdfast again", t.namespace, t.account)
	}
	if err != nil {
		return "", fmt.Errorf("request a token for service account %s/%s: %w", t.namespace, t.account, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.value, t.askedAt = request.Status.Token, asked
	return t.value, nil
}

// forget drops a token that was rejected, for example because the account was recreated.
func (t *token) forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.value = ""
}

type bearer struct {
	token *token
	next  http.RoundTripper
}

// RoundTrip adds the token to a copy of the request.
func (b *bearer) RoundTrip(req *http.Request) (*http.Response, error) {
	value, err := b.token.get(req.Context())
	if err != nil {
		return nil, err
	}
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", "Bearer "+value)
	resp, err := b.next.RoundTrip(req)
	if err == nil && resp.StatusCode == http.StatusUnauthorized {
		b.token.forget()
	}
	return resp, err
}
