// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// errUnhealthy means that the target answered, but not as a healthy application does. It is still a sign of life: a
// database that answers 503 because it lost its peers does not run on a dead host.
var errUnhealthy = errors.New("answered")

// errRefused means that the connection was refused, by the host's kernel or by a firewall on its behalf.
var errRefused = errors.New("refused")

// errNoRoute means that the manager's kernel or a router has no way to the address. The error does not say which.
var errNoRoute = errors.New("not routed")

// Dial opens a connection, as net.Dialer does.
type Dial = probe.Dial

// result is the result of one probe. err is nil if the application is healthy, and wraps errUnhealthy or errRefused for
// any other answer.
type result struct {
	said wire.ServerAnswer
	err  error
}

// ask sends one probe to a target.
func ask(ctx context.Context, dial Dial, p v1alpha1.Probe, t Target) result {
	question, err := QuestionOf(p, t)
	if err != nil {
		return result{err: err}
	}
	if port := p.TargetPort(); question.Port == 0 { // a firewall would refuse that, also for a dead host
		return result{err: fmt.Errorf("the pod has no port with the name %q", foreign.Text(port.String()))}
	}
	// A derived probe may wait longer than its period for an answer. A kernel accepts at once, however slow the application.
	promptly := func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, done := context.WithTimeout(ctx, seconds(max(1, p.PeriodSeconds)))
		defer done()
		return dial(ctx, network, address)
	}
	answer, err := probe.Ask(ctx, promptly, question)
	return result{answer.ServerAnswer, errorOf(answer.Outcome, err)}
}

func errorOf(outcome wire.Outcome, err error) error {
	switch outcome {
	case wire.Refused:
		return fmt.Errorf("%w: %w", errRefused, err)
	case wire.NoRoute:
		return fmt.Errorf("%w: %w", errNoRoute, err)
	case wire.Failed: // also after an accepted connection without any data: a kernel accepted it
		return fmt.Errorf("%w: %w", errUnhealthy, err)
	default:
		return err
	}
}

// askAll sends one probe to all addresses of a target at once, and returns the best result: passed, or else any answer.
func askAll(ctx context.Context, dial Dial, p v1alpha1.Probe, t Target) result {
	if len(t.IPs) < 2 {
		return ask(ctx, dial, p, t)
	}
	results := make(chan result, len(t.IPs))
	for _, ip := range t.IPs {
		at := t
		at.IP = ip
		go func() {
			// It is not broken off when another address has passed: servers log clients that hang up.
			own, done := context.WithTimeout(context.WithoutCancel(ctx), seconds(max(1, p.TimeoutSeconds)))
			defer done()
			results <- ask(own, dial, p, at)
		}()
	}
	best := <-results
	for range t.IPs[1:] {
		if best.err == nil {
			break
		}
		if r := <-results; rank(r.err) > rank(best.err) || rank(r.err) == rank(best.err) && best.worseThan(r) {
			best = r
		}
	}
	return best
}

// rank orders results by how much they prove to be alive.
func rank(err error) int {
	switch {
	case err == nil:
		return 3
	case errors.Is(err, errUnhealthy):
		return 2
	case errors.Is(err, errRefused):
		return 1
	default:
		return 0
	}
}

// QuestionOf returns the question that a probe asks the target.
func QuestionOf(p v1alpha1.Probe, t Target) (wire.Question, error) {
	q := wire.Question{Name: p.Name, Address: t.IP}
	switch {
	case p.HTTPGet != nil:
		q.HTTP, q.TLS = &p.HTTPGet.Path, p.HTTPGet.Scheme == "HTTPS"
		for _, h := range ptr.Deref(p.HTTPGet.HTTPHeaders, nil) {
			q.Headers += h.Name + ": " + h.Value + "\n"
		}
	case p.GRPC != nil:
		q.GRPC = &p.GRPC.Service
	case p.TCPSocket != nil:
		q.Send, q.Expect, q.TLS = string(p.TCPSocket.Send), string(p.TCPSocket.Expect), p.TCPSocket.TLS
	default:
		name, database := p.Database()
		if database == nil {
			return q, fmt.Errorf("probe %s has no handler", p.Name)
		}
		q.Database, q.TLS = wire.Database(name), database.TLS
	}
	port := p.TargetPort()
	q.Port = port.IntVal
	if port.Type == intstr.String {
		q.Port = t.Ports[port.StrVal] // an unknown name gives port 0
	}
	return q, nil
}

// tally counts the successes and failures of one probe in a row, and applies the probe's thresholds.
type tally struct {
	streak  int32 // successes in a row if positive, failures if negative
	serving evidence.Serving
	// everPassed is true if the probe has passed since it was set.
	everPassed bool
	// onlyConnected is true if the probe showed no more than an open connection when it last passed.
	onlyConnected bool
	silence       Silence
	result        // the last one
}

func (t *tally) count(ok bool, p v1alpha1.Probe) {
	t.everPassed = t.everPassed || ok
	switch {
	case ok && t.streak > 0:
		t.streak++
	case ok:
		t.streak = 1
	case t.streak < 0:
		t.streak--
	default:
		t.streak = -1
	}
	if t.streak >= max(1, p.SuccessThreshold) {
		t.serving = evidence.ServingYes
	}
	if -t.streak >= max(1, p.FailureThreshold) {
		t.serving = evidence.ServingNo
	}
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
