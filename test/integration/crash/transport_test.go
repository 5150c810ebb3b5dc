// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"regexp"
	"sync"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// withoutDeadlines returns a client whose requests outlast their context. The manager's deadlines are in real time, and
// the tests have their own clock, so a busy machine must not fail a request. A transport could not see to that: client-go
// sends nothing if the deadline has passed while a test checked the write.
func withoutDeadlines(c client.WithWatch) client.WithWatch {
	return interceptor.NewClient(c, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			return c.Get(context.WithoutCancel(ctx), key, o, opts...)
		},
		List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
			return c.List(context.WithoutCancel(ctx), list, opts...)
		},
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			return c.Create(context.WithoutCancel(ctx), o, opts...)
		},
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return c.Update(context.WithoutCancel(ctx), o, opts...)
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			return c.Patch(context.WithoutCancel(ctx), o, p, opts...)
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return c.Delete(context.WithoutCancel(ctx), o, opts...)
		},
		SubResourceUpdate: func(ctx context.Context, c client.Client, sub string, o client.Object, opts ...client.SubResourceUpdateOption) error {
			return c.SubResource(sub).Update(context.WithoutCancel(ctx), o, opts...)
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
			return c.SubResource(sub).Patch(context.WithoutCancel(ctx), o, p, opts...)
		},
	})
}

// resourceInPath finds the resource, such as pods, in the path of a request.
var resourceInPath = regexp.MustCompile(`^/(?:api|apis/[^/]+)/[^/]+/(?:namespaces/[^/]+/)?([^/]+)`)

// repeatingTransport repeats the API server's answer to a read until its test writes an object of the same resource.
// That answer is never stale: the API server has no controllers, and a test and its managers share one transport, so
// nobody else changes their objects. Without it, repeated reads take most of this package's CPU time.
type repeatingTransport struct {
	next http.RoundTripper

	mu sync.Mutex // held during a request, so that no read overlaps a write
	// answers has the answers by resource, and then by request.
	answers map[string]map[string]answer
	// lostWrite is set after a write without an answer, which may take effect at any later time.
	lostWrite bool
}

type answer struct {
	head http.Response
	body []byte
}

func repeatReads(next http.RoundTripper) http.RoundTripper {
	return &repeatingTransport{next: next, answers: map[string]map[string]answer{}}
}

func (t *repeatingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	match, query := resourceInPath.FindStringSubmatch(request.URL.Path), request.URL.Query()
	switch {
	case match == nil || t.lostWrite || query.Has("watch") || query.Has("resourceVersion"):
		return t.next.RoundTrip(request)
	case request.Method == http.MethodGet:
		return t.read(match[1], request)
	}
	delete(t.answers, match[1])
	if match[1] == "status" || match[1] == "finalize" { // in these paths of a Namespace, the subresource was matched
		delete(t.answers, "namespaces")
	}
	response, err := t.next.RoundTrip(request)
	t.lostWrite = err != nil
	return response, err
}

func (t *repeatingTransport) read(resource string, request *http.Request) (*http.Response, error) {
	key := request.URL.String() + " " + request.Header.Get("Accept")
	known, found := t.answers[resource][key]
	if !found {
		response, err := t.next.RoundTrip(request)
		if err != nil || response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound {
			return response, err
		}
		defer response.Body.Close()
		known.head = *response
		if known.body, err = io.ReadAll(response.Body); err != nil {
			return nil, err
		}
		if t.answers[resource] == nil {
			t.answers[resource] = map[string]answer{}
		}
		t.answers[resource][key] = known
	}
	known.head.Body = io.NopCloser(bytes.NewReader(known.body))
	return &known.head, nil
}
