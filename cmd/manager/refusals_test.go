// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

func TestLongRefusalsAreCutAndKeepTheirKind(t *testing.T) {
	const begins = `admission webhook "no.example.com" denied the request: `
	for _, media := range clientgoscheme.Codecs.SupportedMediaTypes() {
		if media.MediaType != runtime.ContentTypeJSON && media.MediaType != runtime.ContentTypeProtobuf {
			continue
		}
		for _, size := range []int{100, 900_000, 2 * maxRefusal} {
			sent := &metav1.Status{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, Status: metav1.StatusFailure, Code: http.StatusForbidden,
				Reason: metav1.StatusReasonForbidden, Message: begins + strings.Repeat("x", size),
				Details: &metav1.StatusDetails{Causes: slices.Repeat([]metav1.StatusCause{{Type: "Any", Message: strings.Repeat("x", size/100)}}, 10)}}
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", media.MediaType)
				w.WriteHeader(int(sent.Code))
				_ = media.Serializer.Encode(sent, w) // the client may have left
			}))
			config := &rest.Config{Host: server.URL, WrapTransport: cutRefusals, ContentConfig: rest.ContentConfig{ContentType: media.MediaType}}
			err := kubernetes.NewForConfigOrDie(config).CoreV1().Pods("shop").Delete(t.Context(), "db-0", metav1.DeleteOptions{})
			server.Close()
			got, ok := errors.AsType[*apierrors.StatusError](err)
			if !ok || !apierrors.IsForbidden(err) || got.ErrStatus.Size() > 8<<10 || !strings.Contains(err.Error(), "no.example.com") {
				t.Fatalf("%s, %d bytes: %.300v", media.MediaType, size, err)
			}
			if size < maxRefusal && (!strings.HasPrefix(err.Error(), begins) || !apierrors.HasStatusCause(err, "Any")) {
				t.Errorf("%s, %d bytes: the refusal has lost its beginning or its cause: %.300v", media.MediaType, size, err)
			}
		}
	}
}
