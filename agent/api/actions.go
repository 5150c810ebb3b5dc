// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/reset"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// Actions are what the agent does on its own host for the manager. Requests for a nil one are refused: the agent is not
// configured for it.
type Actions struct {
	Connections Connections
	Recycling   Recycling
	Kubelet     Kubelet
	Host        Host
	// ConnectionsErr is why Connections and Recycling are nil on this host, though the agent is configured for them.
	ConnectionsErr error
}

// notConfigured refuses an action that the agent is not configured for. A reason of the host's replaces why.
func (h Actions) notConfigured(why string) *refusal {
	if h.ConnectionsErr != nil {
		why = h.ConnectionsErr.Error()
	}
	return &refusal{kind: NotConfigured, status: http.StatusNotImplemented, why: why}
}

// Connections resets TCP connections to lost addresses. A [reset.Table] implements it, together with the container
// runtime. It is safe for concurrent use.
type Connections interface {
	// LocalAddresses returns the addresses of this host and of the pods that run on it. None of them can be lost.
	LocalAddresses(ctx context.Context) ([]netip.Addr, error)
	// ResetConnections, IsLost and Restore are those of [reset.Table].
	ResetConnections(ctx context.Context, addresses []netip.Addr, span time.Duration) (found int, err error)
	IsLost(address netip.Addr) bool
	Restore(address netip.Addr) error
}

// Kubelet restarts this host's kubelet. A [unit.Kubelet] implements it.
type Kubelet interface {
	// String names the unit or program that is restarted.
	String() string
	// Restart stops the kubelet and starts it again. It returns done once the new kubelet runs. Without done and
	// without an error, the restart has begun.
	Restart(ctx context.Context) (done bool, err error)
}

// Action is a kind of action that the server counts.
type Action string

// Values of Action.
const (
	// AddressLost and AddressBack count single addresses.
	AddressLost Action = "AddressLost"
	AddressBack Action = "AddressBack"
	// ConnectionRecycled counts connections to running pods that the agent began to end.
	ConnectionRecycled Action = "ConnectionRecycled"
	// KubeletRestarted counts restarts that were ordered.
	KubeletRestarted Action = "KubeletRestarted"
	// HostShutDown counts shutdowns that were ordered.
	HostShutDown Action = "HostShutDown"
)

// maxResets bounds the reset requests that are handled at a time.
const maxResets = 4

// actions are the Actions of one server, with their limits and counts.
type actions struct {
	Actions
	resetSlots   chan struct{}
	restartSlots chan struct{}
	recycleSlots chan struct{}

	mu          sync.Mutex
	counts      map[Action]uint64
	lastRestart time.Time // start of the last restart; zero if there was none since the agent started
}

// SetActions configures the server's actions. It must be called before Serve.
func (s *Server) SetActions(h Actions) { s.actions.Actions = h }

// ActionCounts returns how often each action was done since the server was created.
func (s *Server) ActionCounts() map[Action]uint64 {
	s.actions.mu.Lock()
	defer s.actions.mu.Unlock()
	return maps.Clone(s.actions.counts)
}

func (h *actions) count(what Action, times int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if times > 0 {
		h.counts[what] += uint64(times)
	}
}

// handleReset resets connections to lost addresses, or restores addresses.
func (s *Server) handleReset(w http.ResponseWriter, r *http.Request) *refusal {
	if s.actions.Connections == nil {
		return s.actions.notConfigured("this agent does not reset connections; start it with --reset-connections")
	}
	leave, no := acquire(s.actions.resetSlots, "reset requests are being answered")
	if no != nil {
		return no
	}
	defer leave()
	var request wire.ResetRequest
	if no := decodeBody(w, r, &request); no != nil {
		return no
	}
	order, err := parseReset(request)
	if err != nil {
		return &refusal{kind: Malformed, status: http.StatusBadRequest, why: err.Error()}
	}
	ctx, done := context.WithTimeout(r.Context(), wire.ResetTimeoutMillis*time.Millisecond)
	defer done()
	if no := s.refuseLocalAddresses(ctx, order.lost); no != nil {
		return no
	}
	found, no := s.applyReset(ctx, order)
	if no != nil {
		return no
	}
	self := s.view.View()
	return s.reply(w, wire.ResetAnswer{Node: self.Node, BootID: self.BootID, Found: found})
}

// applyReset restores addresses before it adds lost ones, so that there is room for them.
func (s *Server) applyReset(ctx context.Context, order parsedReset) (found int, no *refusal) {
	for _, a := range order.back {
		if err := s.actions.Connections.Restore(a); err != nil {
			return 0, failed(err)
		}
		s.actions.count(AddressBack, 1)
	}
	if len(order.lost) > 0 {
		var err error
		switch found, err = s.actions.Connections.ResetConnections(ctx, order.lost, order.span); {
		case errors.Is(err, reset.ErrTooManyAddresses):
			return 0, &refusal{kind: TooManyRequests, status: http.StatusTooManyRequests, why: err.Error(), header: [2]string{"Retry-After", "10"}}
		case err != nil:
			return 0, failed(err)
		}
		s.actions.count(AddressLost, len(order.lost))
	}
	s.log.Info("Connections to lost addresses are reset", "lost", order.lost, "for", order.span.String(), "found", found, "back", order.back)
	return found, nil
}

// refuseLocalAddresses refuses addresses of this host and of its pods.
func (s *Server) refuseLocalAddresses(ctx context.Context, lost []netip.Addr) *refusal {
	if len(lost) == 0 {
		return nil
	}
	here, err := s.actions.Connections.LocalAddresses(ctx)
	if err != nil {
		return failed(fmt.Errorf("nothing was reset, since nobody says which addresses live here: %w", err))
	}
	for _, a := range lost {
		if slices.Contains(here, a) {
			return &refusal{kind: FailedPrecondition, status: http.StatusConflict, why: fmt.Sprintf("lost: %s is an address of this host or of a pod that runs here; leave it out", a)}
		}
	}
	return nil
}

func failed(err error) *refusal {
	return &refusal{kind: Failed, status: http.StatusInternalServerError, why: err.Error()}
}

// parsedReset is a valid ResetRequest.
type parsedReset struct {
	lost, back []netip.Addr
	span       time.Duration
}

// parseReset validates a request. Its error names the field and the values that are allowed.
func parseReset(r wire.ResetRequest) (parsedReset, error) {
	order := parsedReset{span: time.Duration(r.ForMillis) * time.Millisecond}
	if n := len(r.Lost) + len(r.Back); n < 1 || n > wire.MaxAddresses {
		return order, fmt.Errorf("lost, back: there are %d addresses; give 1 to %d at a time", n, wire.MaxAddresses)
	}
	if len(r.Lost) == 0 && r.ForMillis != 0 {
		return order, errors.New("forMillis: it applies to lost addresses only, and there are none; leave it out")
	}
	if len(r.Lost) > 0 && (r.ForMillis < 1 || r.ForMillis > wire.MaxLostMillis) {
		return order, fmt.Errorf("forMillis: %d; give 1 to %d", r.ForMillis, wire.MaxLostMillis)
	}
	named := map[netip.Addr]bool{}
	for _, list := range []struct {
		field string
		texts []string
		into  *[]netip.Addr
	}{{"lost", r.Lost, &order.lost}, {"back", r.Back, &order.back}} {
		for n, text := range list.texts {
			if err := checkUnicast(text); err != nil {
				return order, fmt.Errorf("%s[%d]: %w", list.field, n, err)
			}
			address := netip.MustParseAddr(text) // checkUnicast parsed it
			switch {
			case address.Is4In6():
				return order, fmt.Errorf("%s[%d]: %s is an IPv4 address as IPv6; write it as %s", list.field, n, text, address.Unmap())
			case named[address]:
				return order, fmt.Errorf("%s[%d]: %s is listed twice; list it once, in lost or in back", list.field, n, text)
			}
			named[address] = true
			*list.into = append(*list.into, address)
		}
	}
	return order, nil
}

// handleRestart restarts the kubelet, only in the requested boot and once per window.
func (s *Server) handleRestart(w http.ResponseWriter, r *http.Request) *refusal {
	if s.actions.Kubelet == nil {
		return &refusal{kind: NotConfigured, status: http.StatusNotImplemented, why: "this agent does not restart the kubelet; start it with --kubelet-restart"}
	}
	leave, no := acquire(s.actions.restartSlots, "restart is under way")
	if no != nil {
		return no
	}
	defer leave()
	var request wire.RestartRequest
	if no := decodeBody(w, r, &request); no != nil {
		return no
	}
	window, err := parseRestart(request)
	if err != nil {
		return &refusal{kind: Malformed, status: http.StatusBadRequest, why: err.Error()}
	}
	self := s.view.View()
	if no := refuseOtherBoot(request.BootID, self.BootID); no != nil {
		return no
	}
	if no := s.actions.reserveRestart(s.now(), window); no != nil {
		return no
	}
	s.log.Info("Restarting the kubelet", "by", s.actions.Kubelet.String(), "reason", request.Reason)
	ctx, over := context.WithTimeout(r.Context(), restartTimeout(r))
	defer over()
	done, err := s.actions.Kubelet.Restart(ctx)
	if errors.Is(err, wire.ErrFailedPrecondition) {
		return &refusal{kind: FailedPrecondition, status: http.StatusConflict, why: err.Error()}
	} else if err != nil {
		return failed(err)
	}
	s.actions.count(KubeletRestarted, 1)
	state, says := wire.RestartBegun, "The restart of the kubelet has begun"
	if done {
		state, says = wire.RestartDone, "The kubelet was restarted"
	}
	s.log.Info(says, "by", s.actions.Kubelet.String(), "state", state)
	return s.reply(w, wire.RestartAnswer{Node: self.Node, BootID: self.BootID, State: state, By: s.actions.Kubelet.String()})
}

// restartTimeout ends the wait for a restart while the caller still listens. A kubelet that hangs may ignore SIGTERM, and
// systemd then takes much longer.
func restartTimeout(r *http.Request) time.Duration {
	const most = wire.RestartTimeoutMillis * time.Millisecond
	waits, err := strconv.ParseInt(r.Header.Get(wire.HeaderWaitMillis), 10, 32)
	if err != nil || waits <= 0 {
		return most
	}
	return min(most, time.Duration(waits)*time.Millisecond*4/5)
}

func parseRestart(r wire.RestartRequest) (window time.Duration, err error) {
	if r.WindowMillis == 0 {
		r.WindowMillis = wire.WindowMillis
	}
	if err := checkOrder(r.BootID, r.Reason); err != nil {
		return 0, err
	}
	switch {
	case r.WindowMillis < wire.MinWindowMillis || r.WindowMillis > wire.MaxWindowMillis:
		return 0, fmt.Errorf("windowMillis: %d; give %d to %d, or leave it out for %d", r.WindowMillis, wire.MinWindowMillis, wire.MaxWindowMillis, wire.WindowMillis)
	}
	return time.Duration(r.WindowMillis) * time.Millisecond, nil
}

// reserveRestart starts a new window if the last one is over. A restart that fails uses its window too, so that failing
// restarts are not repeated in a loop.
func (h *actions) reserveRestart(now time.Time, window time.Duration) *refusal {
	h.mu.Lock()
	defer h.mu.Unlock()
	if left := window - now.Sub(h.lastRestart); !h.lastRestart.IsZero() && left > 0 {
		seconds := int64((left + time.Second - 1) / time.Second)
		return &refusal{
			kind: FailedPrecondition, status: http.StatusConflict, why: fmt.Sprintf("windowMillis: a restart was begun %s ago; come back in %ds", now.Sub(h.lastRestart).Round(time.Second), seconds),
			header: [2]string{"Retry-After", fmt.Sprint(seconds)},
		}
	}
	h.lastRestart = now
	return nil
}
