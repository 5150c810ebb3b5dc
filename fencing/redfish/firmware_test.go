// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/test/lab/redfish/redfishtest"
)

const (
	systemsPath = "/redfish/v1/Systems"
	hostPath    = systemsPath + "/System.Embedded.1"
	boardPath   = systemsPath + "/HGX_Baseboard_0"
	resetPath   = hostPath + "/Actions/ComputerSystem.Reset"
	loginPath   = "/redfish/v1/SessionService/Sessions"
	rolePath    = "/redfish/v1/AccountService/Roles/own"
)

// firmware stands before the lab's service. It answers some requests itself, and records all.
type firmware struct {
	*redfishtest.Machine

	mu       sync.Mutex
	own      map[string]http.Handler // by path
	slashes  int                     // the status that redirects paths without a trailing slash, or 0
	requests []string
	failed   int // passwords that were answered with 401; a request may carry two
}

func newFirmware(t *testing.T) *firmware {
	f := &firmware{Machine: redfishtest.New(t, machineA, 0), own: map[string]http.Handler{}}
	f.Server.Config.Handler = f
	return f
}

func (f *firmware) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests = append(f.requests, r.Method+" "+r.URL.Path)
	answer := httptest.NewRecorder()
	switch own := f.own[r.URL.Path]; {
	case r.Header.Get("OData-Version") != "4.0":
		answer.WriteHeader(http.StatusPreconditionFailed)
	case own != nil:
		own.ServeHTTP(answer, r)
	case f.slashes != 0 && !strings.HasSuffix(r.URL.Path, "/"):
		http.Redirect(answer, r, "https://"+r.Host+r.URL.Path+"/", f.slashes)
	default:
		f.Service.ServeHTTP(answer, r)
	}
	if _, _, basic := r.BasicAuth(); basic && answer.Code == http.StatusUnauthorized {
		f.failed++
	}
	if r.URL.Path == loginPath && answer.Code == http.StatusUnauthorized {
		f.failed++
	}
	for name, values := range answer.Header() {
		w.Header()[name] = values
	}
	w.WriteHeader(answer.Code)
	_, _ = answer.Body.WriteTo(w)
}

// take returns the requests and failed logins since it was last called.
func (f *firmware) take() (requests []string, failed int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	requests, failed, f.requests, f.failed = f.requests, f.failed, nil, 0
	return requests, failed
}

func answers(status int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = w.Write([]byte(body))
	})
}

// system is a ComputerSystem that resets the lab's machine.
func system(uuid, power, types string) http.Handler {
	return answers(http.StatusOK, fmt.Sprintf(`{"UUID": %q, "PowerState": %q, "Actions": {"#ComputerSystem.Reset": {"target": %q, "ResetType@Redfish.AllowableValues": [%s]}}}`,
		uuid, power, resetPath, types))
}

// dropReusedConnections makes the device close a connection when its second request arrives.
func (f *firmware) dropReusedConnections() {
	var clients sync.Map
	f.Server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, known := clients.LoadOrStore(r.RemoteAddr, true); known {
			panic(http.ErrAbortHandler)
		}
		f.ServeHTTP(w, r)
	})
}

func TestReadableDeviceThatDropsReusedConnectionsTakesACommand(t *testing.T) {
	for _, sessions := range []bool{false, true} {
		f, driver := newFirmware(t), redfish.New()
		f.dropReusedConnections()
		f.Service.SessionsOnly = sessions
		_, _ = driver.Observe(within(t), f.Target()) // its login may be dropped
		if _, err := driver.Observe(within(t), f.Target()); err != nil {
			t.Errorf("sessions %t: the second reading fails: %v", sessions, err)
		}
		r, err := driver.Isolate(within(t), f.Target(), permit)
		if err != nil || r.After.Power != fencing.PowerOff || f.Commands(t) != (conformance.Commands{Off: 1}) {
			t.Errorf("sessions %t: receipt %+v (%v), commands %+v", sessions, r, err, f.Commands(t))
		}
	}
}

func TestRedirectToTrailingSlash(t *testing.T) {
	for _, status := range []int{http.StatusMovedPermanently, http.StatusTemporaryRedirect, http.StatusPermanentRedirect} {
		for _, sessions := range []bool{false, true} {
			f := newFirmware(t)
			f.slashes, f.Service.SessionsOnly = status, sessions
			r, err := redfish.New().Isolate(within(t), f.Target(), permit)
			if err != nil || r.After.Power != fencing.PowerOff || f.Commands(t) != (conformance.Commands{Off: 1}) || f.Service.OpenSessions() != 0 {
				t.Errorf("%d, sessions %t: receipt %+v (%v), commands %+v, %d open sessions", status, sessions, r, err, f.Commands(t), f.Service.OpenSessions())
			}
		}
	}
}

func TestRedirectsThatAreNotFollowed(t *testing.T) {
	other := newFirmware(t)
	for name, c := range map[string]struct {
		from, to string // PORT is the device's own
		status   int
		want     error
		says     string
	}{
		"to another port":             {systemsPath, other.Server.URL + systemsPath + "/", 307, fencing.ErrUnreachable, other.Server.Listener.Addr().String()},
		"to another host":             {systemsPath, "https://localhost:PORT" + systemsPath + "/", 307, fencing.ErrUnreachable, "set the address"},
		"to plain HTTP":               {systemsPath, "http://127.0.0.1:PORT" + systemsPath + "/", 308, fencing.ErrUnreachable, "308"},
		"a command to another port":   {resetPath, other.Server.URL + resetPath + "/", 308, fencing.ErrUnclear, "308"},
		"a command to another system": {resetPath, boardPath + "/Actions/ComputerSystem.Reset", 308, fencing.ErrUnclear, "308"},
		"a command that may be done":  {resetPath, resetPath + "/", 303, fencing.ErrUnclear, "303"},
	} {
		f := newFirmware(t)
		f.own[c.from] = http.RedirectHandler(strings.Replace(c.to, "PORT", fmt.Sprint(f.Target().Port), 1), c.status)
		_, err := redfish.New().Isolate(within(t), f.Target(), permit)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: error %v, want %v with %q", name, err, c.want, c.says)
		}
		own, _ := f.take()
		if others, _ := other.take(); len(others) != 0 || !strings.HasSuffix(own[len(own)-1], c.from) {
			t.Errorf("%s: the device got %q, and the other one %q", name, own, others)
		}
	}
}

func TestOnlyOneRedirectIsFollowed(t *testing.T) {
	f := newFirmware(t)
	f.own[systemsPath] = http.RedirectHandler("/first", http.StatusFound)
	f.own["/first"] = http.RedirectHandler(systemsPath+"/", http.StatusFound)
	_, err := redfish.New().Observe(within(t), f.Target())
	if requests, _ := f.take(); !errors.Is(err, fencing.ErrUnreachable) || len(requests) != 2 {
		t.Errorf("error %v after %q, want %v after two requests", err, requests, fencing.ErrUnreachable)
	}
}

func TestVendorsPrivileges(t *testing.T) {
	for id, want := range map[string]error{"ReadOnly": fencing.ErrDenied, "PowerOnly": nil} {
		f := newFirmware(t)
		f.own[rolePath] = answers(http.StatusOK, fmt.Sprintf(`{"Id": %q, "AssignedPrivileges": ["Login"], "OemPrivileges": ["Something"]}`, id))
		if err := redfish.New().CheckRights(within(t), f.Target()); !errors.Is(err, want) {
			t.Errorf("role %s: error %v, want %v", id, err, want)
		}
	}
}

// TestFailedLogin has a device that has answered Basic authentication with 401.
func TestFailedLogin(t *testing.T) {
	for status, want := range map[int]error{
		401: fencing.ErrLoginRejected, 403: fencing.ErrLoginRejected, 400: fencing.ErrLoginRejected,
		404: fencing.ErrLoginRejected, 405: fencing.ErrLoginRejected, 501: fencing.ErrLoginRejected, // it has no sessions, so its 401 stands
		429: fencing.ErrUnreachable, 500: fencing.ErrUnreachable, 503: fencing.ErrUnreachable,
		200: fencing.ErrUnreachable, // without a token
	} {
		f, driver := newFirmware(t), redfish.New()
		f.Service.SessionsOnly, f.own[loginPath] = true, answers(status, "")
		for call := range 3 {
			if _, err := driver.Observe(within(t), f.Target()); !errors.Is(err, want) {
				t.Errorf("%d, call %d: error %v, want %v", status, call+1, err, want)
			}
			if _, failed := f.take(); call > 0 && failed > 1 {
				t.Errorf("%d, call %d: %d failed logins", status, call+1, failed)
			}
		}
	}
}

func TestForbiddenReadingIsNoRejectedLogin(t *testing.T) {
	f := newFirmware(t)
	f.own[systemsPath] = answers(http.StatusForbidden, "")
	_, err := redfish.New().Observe(within(t), f.Target())
	if !errors.Is(err, fencing.ErrDenied) || errors.Is(err, fencing.ErrLoginRejected) {
		t.Errorf("error %v, want that of a missing privilege", err)
	}
}

func TestWrongPasswordCostsOneLogin(t *testing.T) {
	for name, set := range map[string]func(*firmware){
		"both schemes":  func(*firmware) {},
		"sessions only": func(f *firmware) { f.Service.SessionsOnly = true },
		"no sessions":   func(f *firmware) { f.own[loginPath] = answers(http.StatusMethodNotAllowed, "") },
	} {
		t.Run(name, func(t *testing.T) {
			f, driver := newFirmware(t), redfish.New()
			set(f)
			call := func(password string, want error, most int) {
				t.Helper()
				target := f.Target()
				target.Credentials.Password = password
				_, err := driver.Observe(within(t), target)
				if _, failed := f.take(); !errors.Is(err, want) || failed > most {
					t.Errorf("error %v after %d failed logins, want %v after at most %d", err, failed, want, most)
				}
			}
			call("mistyped", fencing.ErrDenied, 2) // nothing is known of the device yet
			for range 3 {
				call("mistyped", fencing.ErrDenied, 1)
			}
			call(redfishtest.Password, nil, 1)
			call(redfishtest.Password, nil, 0)
			for range 3 {
				call("outdated", fencing.ErrDenied, 1)
			}
			call(redfishtest.Password, nil, 1)
		})
	}
}

func TestDeviceChangesItsScheme(t *testing.T) {
	f, driver := newFirmware(t), redfish.New()
	read := func() error { _, err := driver.Observe(within(t), f.Target()); return err }
	if err := read(); err != nil {
		t.Fatal(err)
	}
	f.Service.SessionsOnly = true
	if first, second := read(), read(); !errors.Is(first, fencing.ErrDenied) || second != nil {
		t.Errorf("Basic authentication was switched off: errors %v and %v, want only the first", first, second)
	}
	if err := read(); err != nil {
		t.Fatal(err)
	}
	f.Service.SessionsOnly, f.own[loginPath] = false, answers(http.StatusServiceUnavailable, "")
	if err := read(); err != nil {
		t.Errorf("it is on again, and all sessions are taken: %v", err)
	}
}

// TestBasicAuthenticationReturns: a session costs two more requests, and devices have few of them.
func TestBasicAuthenticationReturns(t *testing.T) {
	f, driver := newFirmware(t), redfish.New()
	for _, fault := range []conformance.Fault{conformance.FaultNone, conformance.FaultWrongPassword, conformance.FaultNone, conformance.FaultNone} {
		f.SetFault(t, fault)
		f.take()
		if _, err := driver.Observe(within(t), f.Target()); (err == nil) != (fault == conformance.FaultNone) {
			t.Errorf("with the fault %s: %v", fault, err)
		}
	}
	if requests, _ := f.take(); len(requests) != 1 {
		t.Errorf("the last reading took %q, want one request", requests)
	}
}

func TestSystemIsRemembered(t *testing.T) {
	f, driver := newFirmware(t), redfish.New()
	f.slashes, f.Service.HasGPUBoard = http.StatusPermanentRedirect, true
	if _, err := driver.Observe(within(t), f.Target()); err != nil {
		t.Fatal(err)
	}
	f.take()
	_, err := driver.Observe(within(t), f.Target())
	if requests, _ := f.take(); err != nil || !slices.Equal(requests, []string{"GET " + hostPath + "/"}) {
		t.Errorf("the second reading took %q (%v), want one request", requests, err)
	}
	for name, old := range map[string]http.Handler{"gone": answers(http.StatusNotFound, ""), "another machine's": system(machineB, "On", "")} {
		f, driver := newFirmware(t), redfish.New()
		f.Service.HasGPUBoard = true
		_, before := driver.Observe(within(t), f.Target())
		f.own[systemsPath] = answers(http.StatusOK, `{"Members": [{"@odata.id": "/moved"}]}`)
		f.own[hostPath], f.own["/moved"] = old, system(machineA, "Off", "")
		if r, err := driver.Observe(within(t), f.Target()); cmp.Or(before, err) != nil || r.Power != fencing.PowerOff || r.Identity != machineA {
			t.Errorf("the remembered system is %s: reading %+v (%v, %v), want that of the new path", name, r, before, err)
		}
	}
}

func TestSystemThatCannotBeRead(t *testing.T) {
	f := newFirmware(t)
	f.Service.HasGPUBoard, f.own[boardPath] = true, answers(http.StatusInternalServerError, "")
	target := f.Target()
	target.Identity = ""
	if _, err := redfish.New().Isolate(within(t), target, permit); !errors.Is(err, fencing.ErrUnreachable) || !strings.Contains(err.Error(), boardPath) || !f.On(t) {
		t.Errorf("the unread system may be the host's: error %v, on: %t; want %v that names it, and no command", err, f.On(t), fencing.ErrUnreachable)
	}
	if _, err := redfish.New().Isolate(within(t), f.Target(), permit); err != nil || f.On(t) {
		t.Errorf("the other system has the host's UUID: error %v, on: %t", err, f.On(t))
	}
}

func TestCommandThatWouldChangeNothing(t *testing.T) {
	for name, c := range map[string]struct {
		power, types string
		status       int // of the command
		on           bool
		want         error
		sent         bool
	}{
		"off, and only On is offered":       {"Off", `"On", "ForceOn"`, 400, false, nil, true},
		"on, and On is not offered":         {"On", `"ForceOff"`, 409, true, nil, true},
		"on, and only On is offered":        {"On", `"On"`, 400, false, fencing.ErrUnsupported, false},
		"off, and it never has ForceOff":    {"Off", `"On", "GracefulShutdown"`, 400, false, fencing.ErrUnsupported, false},
		"off, and the device fails at Off":  {"Off", `"On", "ForceOff"`, 500, false, fencing.ErrUnclear, true},
		"on, and the device refuses an Off": {"On", `"On", "ForceOff"`, 409, false, fencing.ErrUnreachable, true},
	} {
		f := newFirmware(t)
		f.own[hostPath], f.own[resetPath] = system(machineA, c.power, c.types), answers(c.status, "")
		var err error
		if c.on {
			_, err = redfish.New().Release(within(t), f.Target())
		} else {
			_, err = redfish.New().Isolate(within(t), f.Target(), permit)
		}
		if requests, _ := f.take(); !errors.Is(err, c.want) || slices.Contains(requests, "POST "+resetPath) != c.sent {
			t.Errorf("%s: error %v after %q, want %v and a command: %t", name, err, requests, c.want, c.sent)
		}
	}
}
