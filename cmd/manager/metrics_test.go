// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache/informertest"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/metrics"
	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

// newReviewServer returns an API server that knows two tokens. Only the user prometheus may get /metrics.
func newReviewServer(t *testing.T) *httptest.Server {
	t.Helper()
	answer := func(w http.ResponseWriter, review any) {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(review); err != nil {
			t.Error(err)
		}
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /apis/authentication.k8s.io/v1/tokenreviews", func(w http.ResponseWriter, r *http.Request) {
		var review authenticationv1.TokenReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			t.Error(err)
		}
		review.Status.Authenticated = review.Spec.Token == "prometheus" || review.Spec.Token == "jo"
		review.Status.User.Username = review.Spec.Token
		answer(w, review)
	})
	mux.HandleFunc("POST /apis/authorization.k8s.io/v1/subjectaccessreviews", func(w http.ResponseWriter, r *http.Request) {
		var review authorizationv1.SubjectAccessReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			t.Error(err)
		}
		asked := review.Spec.NonResourceAttributes
		review.Status.Allowed = review.Spec.User == "prometheus" && asked != nil && *asked == authorizationv1.NonResourceAttributes{Path: "/metrics", Verb: "get"}
		answer(w, review)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server
}

// serveMetrics serves metrics until the test ends.
func serveMetrics(t *testing.T, o options) {
	t.Helper()
	api := newReviewServer(t)
	server, err := metricsserver.NewServer(metricsOptions(o), &rest.Config{Host: api.URL, ContentConfig: rest.ContentConfig{ContentType: "application/json"}}, api.Client())
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- metricsEndpoint{server}.Start(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// scrape gets a URL with a token, and retries until the server is up.
func scrape(t *testing.T, url, token string) (code int, body string) {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	defer transport.CloseIdleConnections()
	for deadline := time.Now().Add(20 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		ask, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		if token != "" {
			ask.Header.Set("Authorization", "Bearer "+token)
		}
		answer, err := transport.RoundTrip(ask)
		if err == nil {
			text, err := io.ReadAll(answer.Body)
			if err := errors.Join(err, answer.Body.Close()); err != nil {
				t.Error(err)
			}
			return answer.StatusCode, string(text)
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func TestMetricsAuthorization(t *testing.T) {
	address := ports.Reserve(t).String()
	serveMetrics(t, options{metrics: address, metricsSecure: true})
	for token, want := range map[string]int{
		"":           http.StatusUnauthorized,
		"unknown":    http.StatusInternalServerError,
		"jo":         http.StatusForbidden,
		"prometheus": http.StatusOK,
	} {
		if got, _ := scrape(t, "https://"+address+"/metrics", token); got != want {
			t.Errorf("token %q gets %d, want %d", token, got, want)
		}
	}
}

func TestMetricsWithoutAuthorization(t *testing.T) {
	address := ports.Reserve(t).String()
	serveMetrics(t, options{metrics: address})
	if got, _ := scrape(t, "http://"+address+"/metrics", ""); got != http.StatusOK {
		t.Errorf("status %d, want 200", got)
	}
	for _, secure := range []bool{false, true} {
		if server, err := metricsserver.NewServer(metricsOptions(options{metrics: "0", metricsSecure: secure}), &rest.Config{}, http.DefaultClient); server != nil || err != nil {
			t.Errorf("address 0 gives %v, %v; want no server", server, err)
		}
	}
}

func TestMetricsAddressInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	server, err := metricsserver.NewServer(metricsOptions(options{metrics: taken.Addr().String()}), &rest.Config{}, http.DefaultClient)
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Fatalf("error %v, want that the address is in use", err)
	}
	ctx, stop := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer stop()
	if err := (metricsEndpoint{server}).Start(ctx); err != nil || ctx.Err() == nil {
		t.Errorf("the endpoint ended with %v before the manager stopped", err)
	}
}

// TestManagerServesMetrics starts a manager with an empty cache and no leader election.
func TestManagerServesMetrics(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	mgr, err := ctrl.NewManager(&rest.Config{Host: newReviewServer(t).URL}, ctrl.Options{
		Scheme: scheme, Metrics: metricsserver.Options{BindAddress: "0"},
		NewCache: func(*rest.Config, cache.Options) (cache.Cache, error) {
			return &informertest.FakeInformers{Scheme: scheme}, nil
		},
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return meta.NewDefaultRESTMapper(nil), nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	address := ports.Reserve(t).String()
	collector := metrics.New(mgr.GetCache(), clock.RealClock{}, func([]string) ([]string, int) { return nil, 0 })
	if err := setupMetrics(mgr, options{metrics: address}, collector); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- mgr.Start(ctx) }()
	leads := func() bool {
		_, body := scrape(t, "http://"+address+"/metrics", "")
		return strings.Contains(body, "\nholdfast_leader 1\n") && strings.Contains(body, "\nholdfast_policies_proven_timestamp_seconds 0\n")
	}
	for deadline := time.Now().Add(20 * time.Second); !leads(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("/metrics does not show that this replica leads")
		}
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
