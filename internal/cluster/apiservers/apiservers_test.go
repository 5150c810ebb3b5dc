// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package apiservers_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"sync/atomic"
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cluster/apiservers"
)

// The answers of API servers to a request for the resources of their group.
const (
	older    = `{"resources":[{"kind":"ValidatingAdmissionPolicy"}]}`
	newer    = `{"resources":[{"kind":"ValidatingAdmissionPolicy"},{"kind":"MutatingAdmissionPolicy"}]}`
	starting = `{"kind":"Status","code":503}`
	garbled  = `<html>`
)

// server gives the answers in turn, and returns its address.
func server(t *testing.T, answers ...string) string {
	t.Helper()
	var turn atomic.Int64
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/apis/admissionregistration.k8s.io/v1" || !r.Close {
			t.Errorf("request for %s, which ends its connection: %t", r.URL.Path, r.Close)
		}
		fmt.Fprint(w, answers[int(turn.Add(1))%len(answers)])
	}))
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func ask(t *testing.T, usual string, live client.Reader, listed ...string) apiservers.Answers {
	t.Helper()
	survey, err := apiservers.NewSurvey(&rest.Config{Host: "http://" + usual}, live, listed)
	if err != nil {
		t.Fatal(err)
	}
	return survey.Ask(t.Context(), 3)
}

func TestAsk(t *testing.T) {
	old, upgraded, silent := server(t, older), server(t, newer), server(t, garbled)
	mixed, restarting := server(t, newer, newer, older), server(t, newer, starting)
	for says, c := range map[string]struct {
		usual  string
		listed []string
		want   apiservers.Answers
	}{
		"all show the kind":                               {upgraded, []string{upgraded}, apiservers.Answers{}},
		"one server behind a load balancer lacks it":      {mixed, nil, apiservers.Answers{Lacking: []string{mixed}}},
		"a listed server is named in place of a balancer": {mixed, []string{old, upgraded}, apiservers.Answers{Lacking: []string{old}}},
		"a listed server is silent":                       {upgraded, []string{silent, upgraded}, apiservers.Answers{Silent: []string{silent}}},
		"a connection of a load balancer fails":           {restarting, nil, apiservers.Answers{}},
		"all its connections fail":                        {silent, nil, apiservers.Answers{Silent: []string{silent}}},
	} {
		if got := ask(t, c.usual, nil, c.listed...); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", says, got, c.want)
		}
	}
}

// endpoints returns a cluster whose Service kubernetes has these endpoints. They differ in their ports, so each has a slice.
func endpoints(t *testing.T, addresses ...string) client.Reader {
	t.Helper()
	api := fake.NewClientBuilder().WithIndex(&discoveryv1.EndpointSlice{}, metav1.ObjectNameField, func(client.Object) []string { return []string{"kubernetes"} })
	for i, address := range addresses {
		a, err := net.ResolveTCPAddr("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		api.WithObjects(&discoveryv1.EndpointSlice{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: fmt.Sprint("slice-", i)},
			Ports: []discoveryv1.EndpointPort{{Port: new(int32(a.Port))}}, Endpoints: []discoveryv1.Endpoint{{Addresses: []string{a.IP.String()}}}})
	}
	return api.Build()
}

func TestEndpointsAreAskedOnlyFromAPod(t *testing.T) {
	old, upgraded, silent := server(t, older), server(t, newer), server(t, garbled)
	if got := ask(t, upgraded, endpoints(t, old)); !reflect.DeepEqual(got, apiservers.Answers{}) {
		t.Errorf("outside the cluster: %+v", got)
	}
	host, port, _ := net.SplitHostPort(upgraded)
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	for says, c := range map[string]struct {
		endpoints []string
		want      apiservers.Answers
	}{
		"one lacks the kind":              {[]string{upgraded, old}, apiservers.Answers{Lacking: []string{old}}},
		"one is silent":                   {[]string{upgraded, silent}, apiservers.Answers{Silent: []string{silent}}},
		"only the Service can be reached": {[]string{silent}, apiservers.Answers{}},
	} {
		if got := ask(t, upgraded, endpoints(t, c.endpoints...)); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: %+v, want %+v", says, got, c.want)
		}
	}
}
