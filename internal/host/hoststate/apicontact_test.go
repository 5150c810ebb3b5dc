// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"net/http"
	"net/http/httptest"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// TestAPIAnsweredIgnoresProxies uses that proxies and load balancers answer in plain text or HTML.
func TestAPIAnsweredIgnoresProxies(t *testing.T) {
	gone := `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","code":404,"message":"nodes \"a\" not found"}`
	forbidden := `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403}`
	busy := `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Timeout","code":504}`
	for says, c := range map[string]struct {
		code     int
		body     string
		answered bool
	}{
		"the Node does not exist":                   {http.StatusNotFound, gone, true},
		"the manager may not read it":               {http.StatusForbidden, forbidden, true},
		"the API server timed out":                  {http.StatusGatewayTimeout, busy, false},
		"a load balancer gets no answer":            {http.StatusGatewayTimeout, "upstream request timeout", false},
		"a load balancer has no healthy API server": {http.StatusBadGateway, "<html>502 Bad Gateway</html>", false},
		"a load balancer does not know the path":    {http.StatusNotFound, "<html>404 Not Found</html>", false},
		"a proxy requires a login":                  {http.StatusForbidden, "<html>Sign in</html>", false},
	} {
		t.Run(says, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if c.body[0] == '{' {
					w.Header().Set("Content-Type", "application/json")
				}
				w.WriteHeader(c.code)
				_, _ = w.Write([]byte(c.body))
			}))
			defer server.Close()
			client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL,
				ContentConfig: rest.ContentConfig{ContentType: "application/json"}})
			if err != nil {
				t.Fatal(err)
			}
			_, err = client.CoreV1().Nodes().Get(t.Context(), "a", metav1.GetOptions{})
			if err == nil || apiAnswered(err) != c.answered {
				t.Errorf("%v: answered %v, want %v (not found %v)", err, apiAnswered(err), c.answered, apierrors.IsNotFound(err))
			}
		})
	}
}
