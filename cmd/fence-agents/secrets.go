// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents/runner"
)

// secretsOf returns a reader of the namespace's Secrets, which uses the token of each call.
func secretsOf(authority, namespace string) runner.Secrets {
	return func(ctx context.Context, name string) (map[string]string, error) {
		c, err := corev1.NewForConfig(&rest.Config{
			Host:            "https://" + net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")),
			TLSClientConfig: rest.TLSClientConfig{CAFile: authority},
			BearerToken:     runner.Token(ctx),
			Proxy:           http.ProxyURL(nil), // the container's proxy is for the agents
		})
		if err != nil {
			return nil, fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
		}
		s, err := c.Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return nil, fmt.Errorf("%w: create Secret %s/%s, with a key for each parameter of the fence agent that is secret, such as username and password", fencing.ErrSecretMissing, namespace, name)
		case err != nil:
			return nil, fmt.Errorf("%w: read Secret %s/%s: %w", fencing.ErrUnreachable, namespace, name, err)
		}
		out := map[string]string{}
		for key, value := range s.Data {
			out[key] = string(value)
		}
		return out, nil
	}
}
