// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package identities

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// checkMetrics reads /metrics as a service account with the role holdfast-metrics-reader, as one without it, and
// without credentials.
func checkMetrics(t *testing.T, cluster *envtest.Cluster, address string) {
	t.Helper()
	for _, name := range []string{"prometheus", "unknown"} {
		create(t, cluster, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}})
	}
	create(t, cluster, &rbacv1.ClusterRoleBinding{ObjectMeta: metav1.ObjectMeta{Name: "prometheus"},
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "holdfast-metrics-reader"},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: "default", Name: "prometheus"}}})
	awaitMetricsReader(t, cluster, "system:serviceaccount:default:prometheus")
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the manager's certificate is self-signed
	defer transport.CloseIdleConnections()
	for name, c := range map[string]struct {
		token string
		want  int
	}{
		"prometheus": {token(t, cluster, "default", "prometheus", nil), http.StatusOK},
		"unknown":    {token(t, cluster, "default", "unknown", nil), http.StatusForbidden},
		"nobody":     {"nobody", http.StatusInternalServerError},
	} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+address+"/metrics", nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+c.token)
		response, err := transport.RoundTrip(request)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close() // opened for reading only
		if err != nil || response.StatusCode != c.want || (c.want == http.StatusOK) != strings.Contains(string(body), "holdfast_leader 1") {
			t.Errorf("%s gets %s and %d bytes, %v; want %d", name, response.Status, len(body), err, c.want)
		}
	}
}

// awaitMetricsReader waits until the API server has read the user's binding. The manager would remember an earlier
// refusal.
func awaitMetricsReader(t *testing.T, cluster *envtest.Cluster, user string) {
	t.Helper()
	if err := wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{User: user,
			NonResourceAttributes: &authorizationv1.NonResourceAttributes{Verb: "get", Path: "/metrics"}}}
		err := cluster.Client.Create(ctx, review)
		return review.Status.Allowed, err
	}); err != nil {
		t.Fatalf("%s may not read /metrics: %v", user, err)
	}
}
