// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// post sends a command. sent reports whether any part of it may have left this machine.
func (c *connection) post(ctx context.Context, path string, body any) (a answer, sent bool, err error) {
	var began atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaderField: func(string, []string) { began.Store(true) }})
	a, err = c.send(ctx, http.MethodPost, path, body)
	return a, began.Load(), err
}

// secrets returns what a device may repeat of a request.
func (c *connection) secrets() []string {
	basic := base64.StdEncoding.EncodeToString([]byte(c.credentials.Username + ":" + c.credentials.Password))
	return []string{c.credentials.Username, c.credentials.Password, basic, c.token}
}

// quote returns the device's words for a message.
func (c *connection) quote(words string) string { return foreign.Text(words, c.secrets()...) }

// reason returns the status of an answer and the device's first message.
func (c *connection) reason(a answer) string {
	var said struct {
		Error struct {
			Message string
			Info    []struct{ Message string } `json:"@Message.ExtendedInfo"`
		}
	}
	status := fmt.Sprintf("%d %s", a.status, http.StatusText(a.status))
	if json.Unmarshal(a.body, &said) != nil {
		return status
	}
	words := said.Error.Message
	if len(said.Error.Info) > 0 && said.Error.Info[0].Message != "" {
		words = said.Error.Info[0].Message
	}
	if words == "" {
		return status
	}
	return status + ": " + c.quote(words)
}
