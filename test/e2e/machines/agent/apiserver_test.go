// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"encoding/json"
	"net/http"
	"strconv"
	"sync"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// apiServer plays what an agent needs of Kubernetes and the manager: it signs its certificate, and takes its Lease.
type apiServer struct {
	authority *authority.Authority

	mu      sync.Mutex
	request certificatesv1.CertificateSigningRequest
	last    renewal
}

// renewal is a write of the agent's Lease.
type renewal struct {
	number      int
	at          time.Time
	annotations map[string]string
}

// bound returns the time within which the renewal promises a reset, or zero.
func (r renewal) bound() time.Duration {
	seconds, _ := strconv.Atoi(r.annotations[wire.AnnotationSelfFence])
	return time.Duration(seconds) * time.Second
}

func (s *apiServer) lastRenewal() renewal {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var answer any
	var err error
	switch r.Method {
	case http.MethodPatch:
		answer, err = s.renew(json.NewDecoder(r.Body))
	case http.MethodPost:
		answer, err = s.sign(json.NewDecoder(r.Body))
	default: // /readyz takes any answer
		s.mu.Lock()
		answer = s.request
		s.mu.Unlock()
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(answer) // the guest may be gone
}

func (s *apiServer) renew(body *json.Decoder) (lease coordinationv1.Lease, err error) {
	if err := body.Decode(&lease); err != nil {
		return lease, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = renewal{s.last.number + 1, time.Now(), lease.Annotations}
	lease.ResourceVersion = strconv.Itoa(s.last.number)
	return lease, nil
}

func (s *apiServer) sign(body *json.Decoder) (request certificatesv1.CertificateSigningRequest, err error) {
	if err := body.Decode(&request); err != nil {
		return request, err
	}
	key, err := authority.Check(request.Spec.Request, node)
	if err != nil {
		return request, err
	}
	request.Status.Certificate, err = s.authority.Issue(key, wire.AgentName(node), time.Now())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.request = request
	return request, err
}
