// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vsphere

import (
	"bytes"
	"io"
	"net/http"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// maxAnswer limits the bytes of an answer. The largest have maxRecords tasks or events.
const maxAnswer = 8 << 20

// limited reads each answer to its end before govmomi decodes it. govmomi has no limit.
type limited struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t limited) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.Transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := foreign.ReadXML(response.Body, maxAnswer)
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(text))
	return response, nil
}
