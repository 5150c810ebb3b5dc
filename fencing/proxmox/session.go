// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// session implements hypervisor.Session. An API token needs no login.
type session struct {
	target    fencing.Target
	token     fencing.Credentials
	address   string
	client    *http.Client
	memory    *hypervisor.Memory
	key       hypervisor.Key
	directory *directory
	// quorum is what the last Find has read.
	quorum quorum
}

func newSession(t fencing.Target, memory *hypervisor.Memory, known *directories) (*session, string, error) {
	client, address, err := hypervisor.Client(t, Name, DefaultPort)
	if err != nil {
		return nil, "", err
	}
	uuid, err := hypervisor.Machine(t, Name)
	if err != nil {
		return nil, "", err
	}
	token, err := parseToken(t.Credentials)
	if err != nil {
		return nil, "", err
	}
	client.Transport.(*http.Transport).MaxConnsPerHost = maxReaders
	return &session{target: t, token: token, address: address, client: client, memory: memory,
		key: hypervisor.Key{Platform: address, UUID: uuid}, directory: known.of(address, token.Username)}, address, nil
}

// Close implements hypervisor.Session.
func (s *session) Close() { s.client.CloseIdleConnections() }

// refusal is an answer with a status other than 200.
type refusal struct {
	status int
	// words is the status line, in which Proxmox has its message.
	words string
	// parameters are those of the request that are refused, with the reasons.
	parameters map[string]string
}

func (r *refusal) Error() string { return "it answers " + r.words }

// refusesParameter reports whether a request was refused for that parameter.
func refusesParameter(err error, name string) bool {
	r, ok := errors.AsType[*refusal](err)
	return ok && r.status == http.StatusBadRequest && r.parameters[name] != ""
}

const (
	// maxAnswer limits the bytes of an answer, and maxGuests those of the list at pathGuests, which has about 400 for each VM.
	maxAnswer, maxGuests = 1 << 20, 16 << 20
	pathGuests           = "/cluster/resources?type=vm"
)

var errNotProxmox = errors.New("the answer is not one of Proxmox VE: check address and port")

// request sends a request, with the form as its body, and reads the data of the answer into out.
func (s *session) request(ctx context.Context, path string, form url.Values, out any) error {
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	q, err := http.NewRequestWithContext(ctx, method, "https://"+s.address+"/api2/json"+path, strings.NewReader(form.Encode()))
	if err != nil {
		return err
	}
	q.Header.Set("Authorization", "PVEAPIToken="+s.token.Username+"="+s.token.Password)
	if form != nil {
		q.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	response, err := s.client.Do(q)
	if err != nil {
		return https.Explain(err, s.token.Password, s.token.Username)
	}
	defer response.Body.Close()
	most := maxAnswer
	if path == pathGuests {
		most = maxGuests
	}
	text, err := foreign.ReadJSON(response.Body, most)
	if err != nil {
		return https.Explain(err, s.token.Password, s.token.Username)
	}
	var said struct {
		Data   json.RawMessage
		Errors map[string]string
	}
	err = json.Unmarshal(text, &said)
	if response.StatusCode != http.StatusOK {
		return &refusal{status: response.StatusCode, words: s.quote(response.Status), parameters: said.Errors}
	}
	if err != nil || string(said.Data) == "null" || json.Unmarshal(said.Data, out) != nil {
		return errNotProxmox
	}
	return nil
}

// get reads a resource into out. Its error is one of the contract.
func (s *session) get(ctx context.Context, path string, out any) error {
	return failure(s.request(ctx, path, nil, out))
}

// statusNoConnection is the first of the codes with which a host says that it could not pass a request on to another.
const statusNoConnection = 595

// failure returns the error of the contract for a request that has changed nothing.
func failure(err error) error {
	r, answered := errors.AsType[*refusal](err)
	switch {
	case err == nil:
		return nil
	case answered && r.status == http.StatusUnauthorized:
		return fmt.Errorf("%w: correct the token's ID in username and its secret in password, or renew the token", fencing.ErrLoginRejected)
	case answered && r.status == http.StatusForbidden:
		return fmt.Errorf("%w: %w: %s", fencing.ErrDenied, err, grantAdvice("that privilege"))
	case answered && r.status >= statusNoConnection:
		return fmt.Errorf("%w: %w, because the VM's Proxmox host does not answer: repair that host (docs/guides/vsphere-proxmox.md#5-plan-for-a-dead-hypervisor)", fencing.ErrUnreachable, err)
	default:
		return fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	}
}

// grantAdvice says how to grant a privilege. A token with privilege separation has only what it and its user both have.
func grantAdvice(privilege string) string {
	return "give both the token and its user " + privilege + " on the VM or its pool"
}

func (s *session) quote(words string) string {
	return foreign.Text(words, s.token.Password, s.token.Username)
}
