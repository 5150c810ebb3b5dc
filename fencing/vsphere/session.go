// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package vsphere

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"time"

	"github.com/vmware/govmomi/vim25"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// session implements hypervisor.Session.
type session struct {
	target fencing.Target
	client *soap.Client
	memory *hypervisor.Memory
	key    hypervisor.Key

	// service and id are set by the login.
	service types.ServiceContent
	id      string
}

func newSession(t fencing.Target, memory *hypervisor.Memory) (*session, string, error) {
	client, address, err := hypervisor.Client(t, Name, DefaultPort)
	if err != nil {
		return nil, "", err
	}
	uuid, err := hypervisor.Machine(t, Name)
	if err != nil {
		return nil, "", err
	}
	if t.Credentials.Username = strings.TrimSpace(t.Credentials.Username); t.Credentials.Username == "" || t.Credentials.Password == "" {
		return nil, "", fmt.Errorf("%w: set username and password in the Secret", fencing.ErrSecretMalformed)
	}
	s := &session{target: t, memory: memory, key: hypervisor.Key{Platform: address, UUID: uuid}}
	s.client = soap.NewClient(&url.URL{Scheme: "https", Host: address, Path: vim25.Path}, false)
	client.Jar, client.Transport = s.client.Jar, limited{client.Transport.(*http.Transport)}
	s.client.Client, s.client.UserAgent = *client, "holdfast"
	s.client.Namespace, s.client.Version = "urn:"+vim25.Namespace, vim25.Version
	return s, address, nil
}

var errEmpty = errors.New("the answer is not one of vSphere")

// answer returns the result of a method. govmomi returns nothing and no error for an envelope without one.
func answer[T any](result *T, err error) (*T, error) {
	if result == nil && err == nil {
		return nil, errEmpty
	}
	return result, err
}

func (s *session) login(ctx context.Context) error {
	if s.id != "" {
		return nil
	}
	content, err := answer(methods.RetrieveServiceContent(ctx, s.client, &types.RetrieveServiceContent{This: vim25.ServiceInstance}))
	if err == nil && (content.Returnval.SessionManager == nil || content.Returnval.SearchIndex == nil) {
		err = errEmpty
	}
	if err != nil {
		return fmt.Errorf("%w; check that address is that of vCenter", s.failure(err))
	}
	s.service = content.Returnval
	in, err := answer(methods.Login(ctx, s.client, &types.Login{This: *s.service.SessionManager,
		UserName: s.target.Credentials.Username, Password: s.target.Credentials.Password, Locale: "en"}))
	if err != nil {
		return s.failure(err)
	}
	s.id = in.Returnval.Key
	return nil
}

// Close implements hypervisor.Session. It logs out also after the call's context has ended, because vCenter has a limit
// of sessions for all its users together.
func (s *session) Close() {
	defer s.client.Client.CloseIdleConnections()
	if s.id == "" {
		return
	}
	ctx, done := context.WithTimeout(context.Background(), time.Second)
	defer done()
	_, _ = methods.Logout(ctx, s.client, &types.Logout{This: *s.service.SessionManager}) // an idle session ends by itself
}

// properties reads properties of an object. Those that it does not have, or that the account may not read, are left out.
func (s *session) properties(ctx context.Context, of types.ManagedObjectReference, paths ...string) (map[string]any, error) {
	got, err := answer(methods.RetrievePropertiesEx(ctx, s.client, &types.RetrievePropertiesEx{This: s.service.PropertyCollector, SpecSet: []types.PropertyFilterSpec{{
		ObjectSet: []types.ObjectSpec{{Obj: of}}, PropSet: []types.PropertySpec{{Type: of.Type, PathSet: paths}},
	}}}))
	if err != nil {
		return nil, err
	}
	if got.Returnval == nil || len(got.Returnval.Objects) != 1 {
		return nil, errEmpty
	}
	object := got.Returnval.Objects[0]
	for _, missing := range object.MissingSet {
		if _, denied := missing.Fault.Fault.(types.BaseNoPermission); denied {
			return nil, soap.WrapVimFault(missing.Fault.Fault)
		}
	}
	values := map[string]any{}
	for _, p := range object.PropSet {
		values[p.Name] = p.Val
	}
	return values, nil
}

// faultOf returns vSphere's reason for an error, or nil.
func faultOf(err error) types.BaseMethodFault {
	var with interface{ Fault() types.BaseMethodFault }
	if errors.As(err, &with) {
		return with.Fault()
	}
	return nil
}

// failure returns the error of the contract for a request that has changed nothing.
func (s *session) failure(err error) error {
	switch fault := faultOf(err).(type) {
	case nil:
		if soap.IsSoapFault(err) {
			return fmt.Errorf("%w: it answers %s", fencing.ErrUnreachable, s.quote(err.Error()))
		}
		return fmt.Errorf("%w: %w", fencing.ErrUnreachable, https.Explain(err, s.target.Credentials.Password, s.target.Credentials.Username))
	case *types.InvalidLogin, *types.PasswordExpired:
		return fmt.Errorf("%w: correct username, with its domain as in NAME@vsphere.local, and password; or unlock the account; or renew the password, which by default expires after 90 days", fencing.ErrLoginRejected)
	case *types.NoPermission:
		return fmt.Errorf("%w: the account lacks the privilege %s: give it a role with that privilege on the VM or its folder", fencing.ErrDenied, s.quote(fault.PrivilegeId))
	default:
		return fmt.Errorf("%w: it answers %s", fencing.ErrUnreachable, faultName(fault))
	}
}

func faultName(fault types.BaseMethodFault) string { return reflect.TypeOf(fault).Elem().Name() }

func (s *session) quote(words string) string {
	return foreign.Text(words, s.target.Credentials.Password, s.target.Credentials.Username)
}
