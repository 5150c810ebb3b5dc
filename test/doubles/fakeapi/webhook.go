// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fakeapi

import (
	"context"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// Denial is the API server's message when [ErrDenied] is its answer.
const Denial = `admission webhook "pods.example.com" denied the request: the label team is missing`

// ErrDenied is the answer to a write that a webhook refuses without naming a code.
var ErrDenied error = apierrors.NewBadRequest(Denial)

// Webhook returns hooks that ask review before every change of an object. The verb is "update", "delete" or a subresource.
func Webhook(review func(verb string, o client.Object) error) interceptor.Funcs {
	ask := func(verb string, o client.Object, write func() error) error {
		if err := review(verb, o); err != nil {
			return err
		}
		return write()
	}
	return interceptor.Funcs{
		Update: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			return ask("update", o, func() error { return c.Update(ctx, o, opts...) })
		},
		Patch: func(ctx context.Context, c client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			return ask("update", o, func() error { return c.Patch(ctx, o, p, opts...) })
		},
		Delete: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			return ask("delete", o, func() error { return c.Delete(ctx, o, opts...) })
		},
		SubResourcePatch: func(ctx context.Context, c client.Client, sub string, o client.Object, p client.Patch,
			opts ...client.SubResourcePatchOption) error {
			return ask(sub, o, func() error { return c.SubResource(sub).Patch(ctx, o, p, opts...) })
		},
		SubResourceCreate: func(ctx context.Context, c client.Client, sub string, o, body client.Object,
			opts ...client.SubResourceCreateOption) error {
			return ask(sub, o, func() error { return c.SubResource(sub).Create(ctx, o, body, opts...) })
		},
	}
}

// Refusing returns a client on which a webhook refuses these requests. Each is a verb and a name, such as "update db-0".
func Refusing(api client.Client, requests ...string) client.WithWatch {
	return interceptor.NewClient(api.(client.WithWatch), Webhook(func(verb string, o client.Object) error {
		if slices.Contains(requests, verb+" "+o.GetName()) {
			return ErrDenied
		}
		return nil
	}))
}

// ExpectWarning fails unless one of the recorded events warns of the [Denial].
func ExpectWarning(t *testing.T, recorded *events.FakeRecorder) {
	t.Helper()
	for len(recorded.Events) > 0 {
		if e := <-recorded.Events; strings.HasPrefix(e, "Warning WriteRefused") && strings.Contains(e, Denial) {
			return
		}
	}
	t.Error("no event has the API server's message")
}
