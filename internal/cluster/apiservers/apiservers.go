// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package apiservers asks the API servers of a cluster, one by one, whether they serve MutatingAdmissionPolicy. They differ
// while Kubernetes is upgraded.
package apiservers

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
)

const (
	// askTimeout is the time after which a server counts as silent.
	askTimeout = 5 * time.Second
	// maxServers limits the addresses that are taken from the Service, and maxAnswer the size of an answer.
	maxServers = 32
	maxAnswer  = 1 << 20
)

// Answers has the addresses that did not show the kind.
type Answers struct {
	// Lacking have answered without it. Silent have given no answer that could be understood.
	Lacking, Silent []string
}

// Survey knows how to reach the API servers.
type Survey struct {
	usual  url.URL
	listed []string
	// endpoints reads the Service kubernetes. It is nil if the manager does not use that Service, and so may have no route to
	// its endpoints.
	endpoints client.Reader
	http      *http.Client
}

// NewSurvey returns a survey of the servers behind the address in config, and of the listed ones, which are HOST:PORT. Without
// a list, a manager in a pod asks the endpoints of the Service kubernetes. live must not read from a cache.
func NewSurvey(config *rest.Config, live client.Reader, listed []string) (*Survey, error) {
	usual, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	s := &Survey{usual: *usual, listed: listed}
	if len(listed) == 0 && usual.Host == net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")) {
		s.endpoints = live
	}
	config = rest.CopyConfig(config)
	config.ServerName = cmp.Or(config.ServerName, usual.Hostname()) // the certificates of all servers have it
	config.NextProtos = []string{"http/1.1"}                        // HTTP/2 would send all requests over one connection
	s.http, err = rest.HTTPClientFor(config)
	return s, err
}

// Ask asks each server that has an address of its own. It also asks the usual address over that many new connections, which a
// load balancer spreads over its servers.
func (s *Survey) Ask(ctx context.Context, connections int) Answers {
	ctx, done := context.WithTimeout(ctx, askTimeout)
	defer done()
	var (
		behindUsual, ofEach Answers
		asking              sync.WaitGroup
	)
	asking.Go(func() { behindUsual = s.askAll(ctx, slices.Repeat([]string{s.usual.Host}, connections)) })
	asking.Go(func() { ofEach = s.askEach(ctx) })
	asking.Wait()
	if len(behindUsual.Silent) == connections {
		ofEach.Silent = append(ofEach.Silent, s.usual.Host)
	}
	if len(ofEach.Lacking) == 0 { // otherwise the answers would change with the choice of a load balancer
		ofEach.Lacking = behindUsual.Lacking
	}
	return Answers{Lacking: distinct(ofEach.Lacking), Silent: distinct(ofEach.Silent)}
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// askEach asks the servers that have an address of their own.
func (s *Survey) askEach(ctx context.Context) Answers {
	if s.endpoints == nil {
		return s.askAll(ctx, s.listed)
	}
	addresses, err := s.readEndpoints(ctx)
	if err != nil {
		return Answers{Silent: []string{"the endpoints of the Service kubernetes"}}
	}
	answers := s.askAll(ctx, addresses)
	if len(answers.Silent) == len(addresses) {
		return Answers{} // the network lets the manager reach the servers only through the Service
	}
	return answers
}

// readEndpoints returns the addresses that the API servers have announced.
func (s *Survey) readEndpoints(ctx context.Context) (addresses []string, err error) {
	var list discoveryv1.EndpointSliceList
	if err := s.endpoints.List(ctx, &list, client.InNamespace(metav1.NamespaceDefault), client.MatchingFields{metav1.ObjectNameField: "kubernetes"}); err != nil {
		return nil, err
	}
	for _, slice := range list.Items {
		if len(slice.Ports) == 0 || slice.Ports[0].Port == nil {
			continue
		}
		for _, e := range slice.Endpoints {
			for _, ip := range e.Addresses {
				addresses = append(addresses, net.JoinHostPort(ip, strconv.Itoa(int(*slice.Ports[0].Port))))
			}
		}
	}
	return addresses[:min(len(addresses), maxServers)], nil
}

func (s *Survey) askAll(ctx context.Context, addresses []string) (answers Answers) {
	var (
		mu     sync.Mutex
		asking sync.WaitGroup
	)
	for _, address := range addresses {
		asking.Go(func() {
			served, err := s.ask(ctx, address)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				answers.Silent = append(answers.Silent, address)
			} else if !served {
				answers.Lacking = append(answers.Lacking, address)
			}
		})
	}
	asking.Wait()
	return answers
}

// ask reads the discovery document of the group's version. A server writes that one alone, whereas it may merge the kinds of its
// peers into the document of all groups, and pass requests for their objects on.
func (s *Survey) ask(ctx context.Context, address string) (served bool, err error) {
	target := s.usual.JoinPath("apis", admission.MutatingPolicyKind.Group, admission.MutatingPolicyKind.Version)
	target.Host = address
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target.String(), nil)
	if err != nil {
		return false, err
	}
	request.Close = true
	response, err := s.http.Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }() // only read
	var list metav1.APIResourceList
	if err := json.NewDecoder(io.LimitReader(response.Body, maxAnswer)).Decode(&list); err != nil || len(list.APIResources) == 0 {
		return false, fmt.Errorf("%s lists no resources, with the status %s", address, response.Status)
	}
	return slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Kind == admission.MutatingPolicyKind.Kind }), nil
}
