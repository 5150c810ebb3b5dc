// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/holdfast-dev/holdfast/agent/credential"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	requestsPath = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
	// requestTimeout bounds one request to the API server. answerBytes bounds its answer.
	requestTimeout = 10 * time.Second
	answerBytes    = 1 << 20
)

// apiServer sends requests with the token of the agent's pod.
type apiServer struct {
	url    string
	client *http.Client
	// tokens are the paths of the pod's tokens.
	tokens []string
}

// send makes one request and reads its answer, whatever the status is. If the token is refused, it tries the other: after a change of
// the cluster's signing key, the kubelet needs up to a day to replace a lasting one.
func (s apiServer) send(ctx context.Context, method, path, kind string, body []byte) (code int, text []byte, err error) {
	tokens, err := readTokens(s.tokens)
	for _, token := range tokens {
		if code, text, err = s.sendWith(ctx, token, method, path, kind, bytes.NewReader(body)); code != http.StatusUnauthorized {
			break
		}
	}
	return code, text, err
}

func (s apiServer) sendWith(ctx context.Context, token, method, path, kind string, body io.Reader) (code int, text []byte, err error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url+path, body)
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", kind)
	request.Header.Set("Accept", "application/json")
	response, err := s.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	text, err = io.ReadAll(io.LimitReader(response.Body, answerBytes))
	return response.StatusCode, text, err
}

// requests are the CertificateSigningRequests of an API server. It implements credential.Requests. client-go would double
// the memory of an agent: docs/adr/0013-what-an-agent-is-made-of.md.
type requests struct{ apiServer }

// signingRequest has the fields of a certificates.k8s.io/v1 CertificateSigningRequest that an agent uses.
type signingRequest struct {
	APIVersion string        `json:"apiVersion"`
	Kind       string        `json:"kind"`
	Metadata   metadata      `json:"metadata"`
	Spec       signingSpec   `json:"spec"`
	Status     signingStatus `json:"status,omitzero"`
}

type metadata struct {
	Name string `json:"name"`
}

type signingSpec struct {
	SignerName string   `json:"signerName"`
	Request    []byte   `json:"request"`
	Usages     []string `json:"usages"`
}

type signingStatus struct {
	Certificate []byte      `json:"certificate"`
	Conditions  []condition `json:"conditions"`
}

type condition struct {
	Type    string `json:"type"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
}

// Create implements credential.Requests.
func (r requests) Create(ctx context.Context, name string, request []byte) error {
	body, err := json.Marshal(signingRequest{APIVersion: "certificates.k8s.io/v1", Kind: "CertificateSigningRequest", Metadata: metadata{name},
		Spec: signingSpec{SignerName: wire.Signer, Request: request, Usages: []string{"digital signature", "server auth", "client auth"}}})
	if err != nil {
		return err
	}
	_, err = r.ask(ctx, http.MethodPost, "", body)
	return err
}

// Get implements credential.Requests.
func (r requests) Get(ctx context.Context, name string) (credential.RequestStatus, error) {
	seen, err := r.ask(ctx, http.MethodGet, name, nil)
	if err != nil {
		return credential.RequestStatus{}, err
	}
	for _, c := range seen.Status.Conditions {
		if c.Type == "Denied" || c.Type == "Failed" {
			return credential.RequestStatus{Refused: foreign.Text(c.Type + ", " + c.Reason + ": " + c.Message)}, nil
		}
	}
	return credential.RequestStatus{Certificate: seen.Status.Certificate}, nil
}

func (r requests) ask(ctx context.Context, method, name string, body []byte) (seen signingRequest, err error) {
	path := requestsPath
	if name != "" {
		path += "/" + name
	}
	code, text, err := r.send(ctx, method, path, "application/json", body)
	if err != nil {
		return seen, err
	}
	if code/100 != 2 {
		return seen, apiError(code, text)
	}
	if err := json.Unmarshal(text, &seen); err != nil {
		return seen, fmt.Errorf("read what the API server answers: %w", err)
	}
	return seen, nil
}

// apiError returns the error of the API server, or of a proxy before it. Only a Status of the API server itself can
// mean that the request is gone.
func apiError(code int, text []byte) error {
	var says struct{ Kind, Reason, Message string }
	if err := json.Unmarshal(text, &says); err != nil || says.Kind != "Status" {
		return fmt.Errorf("HTTP status %d: %q", code, foreign.Text(string(text)))
	}
	if says.Reason == "NotFound" || says.Reason == "Forbidden" {
		return fmt.Errorf("%w: %s", credential.ErrRequestGone, foreign.Text(says.Message))
	}
	return errors.New(foreign.Text(says.Reason + ": " + says.Message))
}
