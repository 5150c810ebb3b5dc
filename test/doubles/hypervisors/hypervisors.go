// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package hypervisors has what the doubles of vCenter and Proxmox VE share: a server with faults, and the machines behind it.
package hypervisors

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
)

// OtherUUID is what a VM has under conformance.FaultWrongIdentity.
const OtherUUID = "0badc0de-1111-4222-8333-444455556666"

// Power is the power switch of a machine, such as a lab's host.
type Power interface {
	On(ctx context.Context) (bool, error)
	Set(ctx context.Context, on bool) error
}

// inMemory is the power of a machine that runs nothing.
type inMemory struct{ off atomic.Bool }

func (p *inMemory) On(context.Context) (bool, error)     { return !p.off.Load(), nil }
func (p *inMemory) Set(_ context.Context, on bool) error { p.off.Store(!on); return nil }

// Server serves a double over TLS. It has one fault at a time, for all its machines.
type Server struct {
	*httptest.Server
	fault atomic.Value
}

// Serve starts a server that ends with the test. A nil listener stands for one on loopback. isCommand is called for
// requests under conformance.FaultUnanswered.
func Serve(t testing.TB, listener net.Listener, api http.HandlerFunc, isCommand func(*http.Request) bool) *Server {
	s := &Server{}
	s.fault.Store(conformance.FaultNone)
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch fault := s.Fault(); {
		case fault == conformance.FaultGarbage:
			_, _ = io.WriteString(w, "<html>Welcome</html>")
		case fault == conformance.FaultDead, fault == conformance.FaultSlow:
			_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the client leaves
			<-r.Context().Done()
			panic(http.ErrAbortHandler) // a return would send an empty 200, which the leaving client may still read
		case fault == conformance.FaultUnanswered && isCommand(r):
			api(httptest.NewRecorder(), r)
			<-r.Context().Done()
			panic(http.ErrAbortHandler)
		default:
			api(w, r)
		}
	}))
	if listener != nil {
		_ = s.Listener.Close()
		s.Listener = listener
	}
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // tests refuse certificates on purpose
	s.StartTLS()
	t.Cleanup(func() { s.CloseClientConnections(); s.Close() })
	return s
}

// Fault returns the present fault.
func (s *Server) Fault() conformance.Fault { return s.fault.Load().(conformance.Fault) }

// Target returns the target of a host with that UUID.
func (s *Server) Target(uuid string, c fencing.Credentials) fencing.Target {
	address, sum := s.Listener.Addr().(*net.TCPAddr), sha256.Sum256(s.Certificate().Raw)
	return fencing.Target{Node: "worker", Address: address.IP.String(), Port: address.Port, Identity: uuid, Credentials: c,
		Options: map[string]string{"certificateSHA256": hex.EncodeToString(sum[:])}}
}

// Machine is what runs in a VM. It implements conformance.Truth.
type Machine struct {
	UUID   string
	power  Power
	server *Server

	mu       sync.Mutex
	commands conformance.Commands
}

// NewMachine returns a machine behind the server. With a nil power it runs nothing, and is on.
func (s *Server) NewMachine(uuid string, power Power) *Machine {
	if power == nil {
		power = new(inMemory)
	}
	return &Machine{UUID: uuid, power: power, server: s}
}

// SeemsOn returns what the platform is to say about the power.
func (m *Machine) SeemsOn(ctx context.Context) (bool, error) {
	on, err := m.power.On(ctx)
	return on && m.server.Fault() != conformance.FaultLieOff, err
}

// Command counts a power command, and carries it out unless the fault forbids that.
func (m *Machine) Command(ctx context.Context, on bool) error {
	var err error
	if fault := m.server.Fault(); on || fault != conformance.FaultIgnore && fault != conformance.FaultLieOff {
		err = m.power.Set(context.WithoutCancel(ctx), on)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if on {
		m.commands.On++
	} else {
		m.commands.Off++
	}
	return err
}

// On implements conformance.Truth.
func (m *Machine) On(t testing.TB) bool {
	on, err := m.power.On(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return on
}

// SetOn implements conformance.Truth.
func (m *Machine) SetOn(t testing.TB, on bool) {
	if err := m.power.Set(context.Background(), on); err != nil {
		t.Fatal(err)
	}
}

// Identity implements conformance.Truth.
func (m *Machine) Identity(testing.TB) string { return m.UUID }

// SetFault implements conformance.Truth.
func (m *Machine) SetFault(_ testing.TB, f conformance.Fault) { m.server.fault.Store(f) }

// Commands implements conformance.Truth.
func (m *Machine) Commands(testing.TB) conformance.Commands {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.commands
}
