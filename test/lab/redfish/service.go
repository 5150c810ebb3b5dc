// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package redfish serves the part of Redfish that fence agents and Holdfast use, for one machine, with the faults and
// peculiarities of real management controllers.
package redfish

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Machine is the machine behind the service.
type Machine interface {
	// On reports what the service is to say about the power.
	On(ctx context.Context) (bool, error)
	// Set is called for every accepted command, also for one that repeats the last.
	Set(ctx context.Context, on bool) error
}

// Fault is what is wrong with the service. The names are those of fencing/conformance and of the lab's BMCs.
type Fault string

// Faults that the service carries out itself. Machine carries out those that are about the power only: "ignore" and
// "lie-off".
const (
	Dead          Fault = "dead"           // requests are never answered
	Slow          Fault = "slow"           // they are answered after Service.Delay
	WrongPassword Fault = "wrong-password" // the account has another password
	WrongIdentity Fault = "wrong-identity" // the UUID is another machine's
	Unanswered    Fault = "unanswered"     // commands are carried out and not answered
	Unreadable    Fault = "unreadable"     // the power is neither On nor Off
	Garbage       Fault = "garbage"        // resources are not JSON
)

// Service implements http.Handler. Its fields must not change while it serves.
type Service struct {
	UUID, User, Password string
	Machine              Machine
	// Fault returns the present fault; nil means none.
	Fault func() Fault
	// Delay is the time until an answer with the fault Slow.
	Delay time.Duration

	// RefusesRepeated is the status for a command that would change nothing: 409 for iDRAC, 400 for iLO. 0 accepts it.
	RefusesRepeated int
	// SessionsOnly refuses Basic authentication, as a hardened OpenBMC does.
	SessionsOnly bool
	// ReadOnly refuses commands with 403, because the account lacks the privilege.
	ReadOnly bool
	// HasGPUBoard adds a second system, which comes first and has no action Reset, as AMI's firmware does.
	HasGPUBoard bool

	mu       sync.Mutex
	sessions []string
}

const (
	root           = "/redfish/v1"
	systems        = root + "/Systems"
	host           = systems + "/System.Embedded.1"
	board          = systems + "/HGX_Baseboard_0"
	resetHost      = host + "/Actions/ComputerSystem.Reset"
	accounts       = root + "/AccountService/Accounts"
	roles          = root + "/AccountService/Roles"
	sessionService = root + "/SessionService"
	sessions       = sessionService + "/Sessions"
	systemType     = "#ComputerSystem.v1_20_1.ComputerSystem"
	otherUUID      = "0badc0de-0000-4000-8000-00000badc0de"
)

// ServeHTTP implements http.Handler.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var fault Fault
	if s.Fault != nil {
		fault = s.Fault()
	}
	switch fault {
	case Dead:
		_, _ = io.Copy(io.Discard, r.Body) // or the server does not notice that the client has left
		<-r.Context().Done()
		panic(http.ErrAbortHandler) // a return would send an empty 200, which the leaving client may still read
	case Slow:
		select {
		case <-time.After(s.Delay):
		case <-r.Context().Done():
			panic(http.ErrAbortHandler)
		}
	}
	path := strings.TrimSuffix(r.URL.Path, "/")
	if r.Method == http.MethodPost && path == sessions {
		s.login(w, r, fault)
		return
	}
	if path != root && !s.authorized(r, fault) {
		refuse(w, http.StatusUnauthorized, "While accessing the resource, the service received an authorization error.")
		return
	}
	switch {
	case r.Method == http.MethodDelete && strings.HasPrefix(path, sessions+"/"):
		s.logout(strings.TrimPrefix(path, sessions+"/"))
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPost && path == resetHost:
		s.reset(w, r, fault)
	case r.Method != http.MethodGet:
		refuse(w, http.StatusMethodNotAllowed, "The operation is not allowed.")
	case fault == Garbage:
		_, _ = w.Write([]byte("<html>Starting…</html>"))
	default:
		s.get(w, r, path, fault)
	}
}

func (s *Service) get(w http.ResponseWriter, r *http.Request, path string, fault Fault) {
	type object = map[string]any
	link := func(id string) object { return object{"@odata.id": id} }
	switch {
	case path == root:
		answer(w, http.StatusOK, object{"@odata.id": root, "@odata.type": "#ServiceRoot.v1_15_0.ServiceRoot", "Id": "RootService", "Name": "Root Service",
			"RedfishVersion": "1.17.0", "Systems": link(systems), "SessionService": link(sessionService), "Links": object{"Sessions": link(sessions)}})
	case path == sessionService:
		answer(w, http.StatusOK, object{"@odata.id": sessionService, "@odata.type": "#SessionService.v1_1_8.SessionService", "Id": "SessionService",
			"Name": "Session Service", "ServiceEnabled": true, "Sessions": link(sessions)})
	case path == systems:
		members := []object{link(host)}
		if s.HasGPUBoard {
			members = []object{link(board), link(host)}
		}
		answer(w, http.StatusOK, object{"@odata.id": systems, "@odata.type": "#ComputerSystemCollection.ComputerSystemCollection", "Name": "Systems", "Members": members, "Members@odata.count": len(members)})
	case path == board && s.HasGPUBoard:
		answer(w, http.StatusOK, object{"@odata.id": board, "@odata.type": systemType, "Id": "HGX_Baseboard_0", "Name": "GPU board", "UUID": otherUUID, "PowerState": "On"})
	case path == accounts:
		answer(w, http.StatusOK, object{"@odata.id": accounts, "@odata.type": "#ManagerAccountCollection.ManagerAccountCollection", "Name": "Accounts", "Members": []object{link(accounts + "/1")}, "Members@odata.count": 1})
	case path == accounts+"/1":
		answer(w, http.StatusOK, object{"@odata.id": path, "@odata.type": "#ManagerAccount.v1_12_0.ManagerAccount", "Id": "1", "Name": "Account", "UserName": s.User, "Links": object{"Role": link(roles + "/own")}})
	case path == roles+"/own":
		id, privileges := "Operator", []string{"Login", "ConfigureSelf", "ConfigureComponents"}
		if s.ReadOnly {
			id, privileges = "ReadOnly", privileges[:2]
		}
		answer(w, http.StatusOK, object{"@odata.id": path, "@odata.type": "#Role.v1_3_1.Role", "Id": id, "Name": "Role", "AssignedPrivileges": privileges})
	case path == host:
		state, uuid := "Off", s.UUID
		on, err := s.Machine.On(r.Context())
		switch {
		case err != nil:
			refuse(w, http.StatusInternalServerError, err.Error())
			return
		case fault == Unreadable:
			state = "PoweringOff"
		case on:
			state = "On"
		}
		if fault == WrongIdentity {
			uuid = otherUUID
		}
		answer(w, http.StatusOK, object{"@odata.id": host, "@odata.type": systemType, "Id": "System.Embedded.1", "Name": "System",
			"Boot": object{"BootSourceOverrideEnabled": "Disabled", "BootSourceOverrideTarget": "None"}, "UUID": uuid, "PowerState": state,
			"Actions": object{"#ComputerSystem.Reset": object{"target": resetHost, "ResetType@Redfish.AllowableValues": []string{"On", "ForceOff", "ForceRestart"}}}})
	default:
		refuse(w, http.StatusNotFound, "The resource was not found.")
	}
}

func (s *Service) reset(w http.ResponseWriter, r *http.Request, fault Fault) {
	var body struct{ ResetType string }
	err := json.NewDecoder(r.Body).Decode(&body)
	turnOn := body.ResetType == "On"
	switch {
	case err != nil || !turnOn && body.ResetType != "ForceOff":
		refuse(w, http.StatusBadRequest, "The value for the property ResetType is not in the list of acceptable values.")
		return
	case s.ReadOnly:
		refuse(w, http.StatusForbidden, "There are insufficient privileges for the account.")
		return
	case s.RefusesRepeated != 0:
		if on, err := s.Machine.On(r.Context()); err == nil && on == turnOn {
			refuse(w, s.RefusesRepeated, "Server is already powered "+strings.ToUpper(strings.TrimPrefix(body.ResetType, "Force"))+".")
			return
		}
	}
	if err := s.Machine.Set(context.WithoutCancel(r.Context()), turnOn); err != nil { // a BMC goes on when its client leaves
		refuse(w, http.StatusInternalServerError, err.Error())
		return
	}
	if fault == Unanswered {
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(http.StatusNoContent)
}

func (s *Service) authorized(r *http.Request, fault Fault) bool {
	if token := r.Header.Get("X-Auth-Token"); token != "" {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Contains(s.sessions, token)
	}
	user, password, ok := r.BasicAuth()
	return ok && !s.SessionsOnly && fault != WrongPassword && user == s.User && password == s.Password
}

func (s *Service) login(w http.ResponseWriter, r *http.Request, fault Fault) {
	var body struct{ UserName, Password string }
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil || fault == WrongPassword || body.UserName != s.User || body.Password != s.Password {
		refuse(w, http.StatusUnauthorized, "Unable to log in as "+body.UserName+".")
		return
	}
	token := time.Now().Format("150405.000000000")
	s.mu.Lock()
	s.sessions = append(s.sessions, token)
	s.mu.Unlock()
	w.Header().Set("X-Auth-Token", token)
	w.Header().Set("Location", sessions+"/"+token)
	answer(w, http.StatusCreated, map[string]any{"@odata.id": sessions + "/" + token})
}

func (s *Service) logout(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sessions = slices.DeleteFunc(s.sessions, func(t string) bool { return t == token })
}

// OpenSessions returns how many sessions are open.
func (s *Service) OpenSessions() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.sessions)
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}

func refuse(w http.ResponseWriter, status int, message string) {
	answer(w, status, map[string]any{"error": map[string]any{"code": "Base.1.8.GeneralError", "message": "See @Message.ExtendedInfo.",
		"@Message.ExtendedInfo": []any{map[string]any{"Message": message}}}})
}
