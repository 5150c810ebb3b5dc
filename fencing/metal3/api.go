// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metal3

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// API is the Kubernetes API with the BareMetalHosts.
type API struct {
	// URL of the API server.
	URL string
	// Client authenticates itself.
	Client *http.Client
}

// objectKey names an object of Kubernetes.
type objectKey struct{ namespace, name string }

func (k objectKey) String() string { return k.namespace + "/" + k.name }

// annotation makes the operator keep a host off for as long as it is there.
const annotation = "reboot.metal3.io/holdfast"

// host reads a BareMetalHost. In a cluster without it, the answer is Forbidden as long as no role is bound.
func (a API) host(ctx context.Context, key objectKey) (h bareMetalHost, err error) {
	err = a.call(ctx, http.MethodGet, hostPath(key), nil, &h)
	if errors.Is(err, errNotFound) || errors.Is(err, fencing.ErrDenied) {
		err = fmt.Errorf("%w. If it is in another cluster, such as the management cluster of Cluster API, use the driver redfish or ipmi instead", err)
	}
	return h, err
}

// credentials reads the Secret of a BMC. It trims blanks, as the operator does.
func (a API) credentials(ctx context.Context, key objectKey) (fencing.Credentials, error) {
	var secret struct{ Data map[string][]byte }
	err := a.call(ctx, http.MethodGet, "/api/v1"+pathOf("secrets", key), nil, &secret)
	if errors.Is(err, errNotFound) {
		return fencing.Credentials{}, fmt.Errorf("%w: create Secret %s with the keys username and password", fencing.ErrSecretMissing, key)
	}
	if err != nil {
		return fencing.Credentials{}, err
	}
	c, err := fencing.ParseCredentials(key.String(), secret.Data)
	return fencing.Credentials{Username: strings.TrimSpace(c.Username), Password: strings.TrimSpace(c.Password)}, err
}

// keepOff sets the annotation, or only tries whether it may.
func (a API) keepOff(ctx context.Context, host objectKey, dryRun bool) error {
	path := hostPath(host)
	if dryRun {
		path += "?dryRun=All"
	}
	hard := `{"mode":"hard"}` // the default asks the operating system, which may hang
	return a.annotate(ctx, path, &hard)
}

// letOn removes the annotation.
func (a API) letOn(ctx context.Context, host objectKey) error {
	return a.annotate(ctx, hostPath(host), nil)
}

func (a API) annotate(ctx context.Context, path string, value *string) error {
	patch := map[string]any{"metadata": map[string]any{"annotations": map[string]*string{annotation: value}}}
	return a.call(ctx, http.MethodPatch, path, patch, nil)
}

func hostPath(host objectKey) string {
	return "/apis/metal3.io/v1alpha1" + pathOf("baremetalhosts", host)
}

func pathOf(resource string, key objectKey) string {
	return fmt.Sprintf("/namespaces/%s/%s/%s", url.PathEscape(key.namespace), resource, url.PathEscape(key.name))
}

// maxAnswer limits the bytes that are read of an answer.
const maxAnswer = 4 << 20

// call sends one request, with a merge patch if there is one, and reads the answer into out.
func (a API) call(ctx context.Context, method, path string, patch, out any) error {
	var body io.Reader
	if patch != nil {
		text, err := json.Marshal(patch)
		if err != nil {
			return err
		}
		body = strings.NewReader(string(text))
	}
	q, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(a.URL, "/")+path, body)
	if err != nil {
		return fmt.Errorf("%w: %w", fencing.ErrInvalidTarget, err)
	}
	q.Header.Set("Accept", "application/json")
	q.Header.Set("Content-Type", "application/merge-patch+json")
	answer, err := a.Client.Do(q)
	if err != nil {
		return fmt.Errorf("%w: the Kubernetes API: %w", fencing.ErrUnreachable, err)
	}
	defer answer.Body.Close()
	text, err := foreign.ReadAll(answer.Body, maxAnswer)
	if err != nil {
		return fmt.Errorf("%w: the Kubernetes API: %w", fencing.ErrUnreachable, err)
	}
	if answer.StatusCode != http.StatusOK {
		return refusal(answer, text)
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(text, out); err != nil {
		return fmt.Errorf("%w: the answer of the Kubernetes API: %w", fencing.ErrUnreachable, err)
	}
	return nil
}

// errNotFound means that the API server has no such object.
var errNotFound = fmt.Errorf("%w: not found: correct the address", fencing.ErrInvalidTarget)

// refusal returns what the API server says, and the remedy.
func refusal(answer *http.Response, text []byte) error {
	var status struct{ Message string }
	_ = json.Unmarshal(text, &status) // without a message, the HTTP status has to do
	said := foreign.Text(cmp.Or(status.Message, answer.Status))
	switch answer.StatusCode {
	case http.StatusNotFound:
		return fmt.Errorf("%w: %s", errNotFound, said)
	case http.StatusForbidden:
		return fmt.Errorf("%w: bind the ClusterRole holdfast-metal3 in its namespace: %s", fencing.ErrDenied, said)
	default:
		return fmt.Errorf("%w: the Kubernetes API: %s", fencing.ErrUnreachable, said)
	}
}
