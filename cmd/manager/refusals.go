// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// maxPlainRefusal is the size up to which a refusal is passed on as it is. The test of the admission policies needs
	// the whole of theirs.
	maxPlainRefusal = 4 << 10
	// maxRefusal limits what is read of one, and maxCauses how many of its causes are kept.
	maxRefusal, maxCauses = 4 << 20, 8
)

// cutRefusals shortens the API server's refusals, in which a webhook or a policy may say any amount. All errors of the
// manager's clients come through here, on their way into statuses, events, logs and memory.
func cutRefusals(next http.RoundTripper) http.RoundTripper { return refusalCutter{next} }

type refusalCutter struct{ next http.RoundTripper }

// WrappedRoundTripper lets client-go reach the transport.
func (c refusalCutter) WrappedRoundTripper() http.RoundTripper { return c.next }

// RoundTrip implements http.RoundTripper.
func (c refusalCutter) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.next.RoundTrip(request)
	if err != nil || response.StatusCode < http.StatusBadRequest {
		return response, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxRefusal)) // a part of it is a refusal all the same
	if err == nil && len(body) > maxPlainRefusal {
		body, err = json.Marshal(shortStatus(body, response.StatusCode))
		response.Header.Set("Content-Type", "application/json")
		response.Header.Del("Content-Length")
	}
	if err != nil {
		return nil, err
	}
	response.Body, response.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return response, nil
}

// shortStatus keeps the code and the reason of a refusal, by which callers tell what has happened.
func shortStatus(body []byte, code int) *metav1.Status {
	decoded, _, _ := clientgoscheme.Codecs.UniversalDeserializer().Decode(body, nil, nil) // JSON or protobuf
	status, ok := decoded.(*metav1.Status)
	if !ok {
		status = &metav1.Status{Status: metav1.StatusFailure, Code: int32(code), Message: string(body)} //nolint:gosec // three digits
	}
	status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	status.Reason = metav1.StatusReason(foreign.Text(string(status.Reason)))
	status.Message = foreign.Cut(status.Message, foreign.MaxMessage)
	if d := status.Details; d != nil {
		status.Details = &metav1.StatusDetails{Name: foreign.Text(d.Name), Group: foreign.Text(d.Group), Kind: foreign.Text(d.Kind),
			RetryAfterSeconds: d.RetryAfterSeconds}
		for _, c := range d.Causes[:min(len(d.Causes), maxCauses)] {
			status.Details.Causes = append(status.Details.Causes,
				metav1.StatusCause{Type: metav1.CauseType(foreign.Text(string(c.Type))), Message: foreign.Text(c.Message), Field: foreign.Text(c.Field)})
		}
	}
	return status
}
