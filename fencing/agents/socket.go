// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Socket implements Runner by the container of the fence agents, which listens on a socket.
type Socket struct {
	// Path of the socket. It is empty if the installation has no fence agents.
	Path string
	// Token returns a token that may read the Secrets of devices.
	Token func(ctx context.Context) (string, error)
}

// Answer is the body of the container's answer: a result, or an error with its kind.
type Answer struct {
	Result Result `json:"result"`
	Kind   string `json:"kind,omitempty"`
	Error  string `json:"error,omitempty"`
}

// kinds has the errors that say what became of a call, by their names in an Answer.
var kinds = map[string]error{
	"Unreachable": fencing.ErrUnreachable, "InvalidTarget": fencing.ErrInvalidTarget, "Unsupported": fencing.ErrUnsupported,
	"SecretMissing": fencing.ErrSecretMissing, "SecretMalformed": fencing.ErrSecretMalformed,
}

// AnswerOf returns the answer that a runner's result and error make.
func AnswerOf(r Result, err error) Answer {
	a := Answer{Result: r}
	if err != nil {
		a.Kind, a.Error = "Unclear", foreign.Cut(err.Error(), foreign.MaxMessage)
	}
	for name, kind := range kinds {
		if errors.Is(err, kind) {
			a.Kind = name
		}
	}
	return a
}

// remoteError is an error that the container has reported. Its text begins with that of its kind already.
type remoteError struct {
	text string
	kind error
}

func (e remoteError) Error() string { return e.text }
func (e remoteError) Unwrap() error { return e.kind }

// Run implements Runner. If ctx ends, the container kills the agent.
func (s Socket) Run(ctx context.Context, c Call) (Result, error) {
	if s.Path == "" {
		return Result{}, fmt.Errorf("%w: this installation has no fence agents: install Holdfast with them (docs/guides/fence-agents.md)", fencing.ErrUnsupported)
	}
	token, err := s.Token(ctx)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	}
	body, err := json.Marshal(c)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", fencing.ErrInvalidTarget, err)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://fence-agents/run", bytes.NewReader(body))
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", fencing.ErrInvalidTarget, err)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	answer, err := s.send(request)
	switch {
	case err != nil:
		return Result{}, err
	case answer.Error != "":
		return answer.Result, remoteError{foreign.Cut(answer.Error, foreign.MaxMessage), kinds[answer.Kind]}
	}
	return answer.Result, nil
}

// maxAnswer limits the container's answer. It has room for all that the runner keeps of an agent's output, as JSON.
const maxAnswer = 1 << 20

// send uses one connection for each request, so that a request is never sent twice.
func (s Socket) send(request *http.Request) (Answer, error) {
	var dialer net.Dialer
	transport := &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: foreign.MaxHeader, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dialer.DialContext(ctx, "unix", s.Path)
	}}
	response, err := (&http.Client{Transport: transport}).Do(request)
	var dial *net.OpError
	if errors.As(err, &dial) && dial.Op == "dial" {
		return Answer{}, fmt.Errorf("%w: the manager's container fence-agents does not listen: see its log (%w)", fencing.ErrUnreachable, dial.Err)
	}
	if err != nil {
		return Answer{}, fmt.Errorf("the container fence-agents did not answer: %w", foreign.Error(err))
	}
	defer response.Body.Close()
	var a Answer
	text, err := foreign.ReadAll(response.Body, maxAnswer)
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	if err != nil {
		return Answer{}, fmt.Errorf("the container fence-agents answered with status %d: %w", response.StatusCode, foreign.Error(err))
	}
	return a, nil
}
