// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package runner starts fence agents. It runs in a container of its own, beside the manager, and is the only part of
// Holdfast that reads the Secrets of devices that agents command.
//
// An agent gets its parameters on standard input, never as arguments, and of the container's environment only what
// sets a proxy or an identity in a cloud. When a call ends, every process that the agent has started is killed.
package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Secrets reads a Secret of Holdfast's namespace.
type Secrets func(ctx context.Context, name string) (map[string]string, error)

// Runner implements agents.Runner on this machine.
type Runner struct {
	// Dir has the agents.
	Dir string
	// Secrets reads the Secrets that calls name.
	Secrets Secrets

	mu    sync.Mutex
	known map[string]metadata
}

var _ agents.Runner = (*Runner)(nil)

// maxAtOnce limits the agents that run at the same time: each takes some 40 MiB.
const maxAtOnce = 6

// maxOutput limits what is kept of an agent's standard output, and of its standard error. maxMetadata limits its description.
const maxOutput, maxMetadata = 64 << 10, 1 << 20

var slots = make(chan struct{}, maxAtOnce)

// Run implements agents.Runner.
func (r *Runner) Run(ctx context.Context, c agents.Call) (agents.Result, error) {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return agents.Result{}, fmt.Errorf("%w: %d other fence agents were running all the time", fencing.ErrUnreachable, maxAtOnce)
	}
	dir, err := os.MkdirTemp("", "agent-")
	if err != nil {
		return agents.Result{}, fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	}
	defer os.RemoveAll(dir)
	lines, secret, err := r.prepare(ctx, c, dir)
	if err != nil {
		return agents.Result{}, err
	}
	if err := context.Cause(ctx); err != nil {
		return agents.Result{}, fmt.Errorf("%w: %w", fencing.ErrUnreachable, err)
	}
	hidden := valuesToHide(secret)
	out, errs := &foreign.Tail{Most: maxOutput, Secrets: hidden}, &foreign.Tail{Most: maxOutput, Secrets: hidden}
	err = r.start(ctx, c.Agent, nil, lines, out, errs, "KNOWN_HOSTS="+filepath.Join(dir, knownHosts))
	if err := out.Err(); err != nil { // its last lines are not its answer; standard error only explains one
		return agents.Result{Errors: errs.String()}, fmt.Errorf("read the output of %s: %w", c.Agent, err)
	}
	result := agents.Result{Output: out.String(), Errors: errs.String()}
	var ended *exec.ExitError
	if ctx.Err() == nil && errors.As(err, &ended) && ended.Exited() {
		result.Exit, err = ended.ExitCode(), nil
	}
	if err != nil {
		return result, fmt.Errorf("%s did not end in time and was killed: %w", c.Agent, err)
	}
	return result, nil
}

// prepare returns the input of an agent, and the content of the Secret. It starts the agent only for its description.
func (r *Runner) prepare(ctx context.Context, c agents.Call, dir string) (lines string, secret map[string]string, err error) {
	m, err := r.metadataOf(ctx, c.Agent)
	if err != nil {
		return "", nil, err
	}
	if c.Secret != "" {
		stored, err := r.Secrets(ctx, c.Secret)
		if err != nil {
			return "", nil, err
		}
		secret = map[string]string{}
		for key, value := range stored {
			secret[key] = fencing.SecretText([]byte(value))
		}
	}
	lines, err = input(m, c.Action, c.Parameters, secret, dir)
	return lines, secret, err
}

// start runs an agent until it ends or the context does, and then kills what it has left behind.
func (r *Runner) start(ctx context.Context, agent string, args []string, input string, out, errs io.Writer, variables ...string) error {
	command := exec.CommandContext(ctx, r.Dir+"/"+agent, args...)
	mark := newMark()
	command.Env = slices.Concat(environment(), variables, []string{mark})
	command.Stdin, command.Stdout, command.Stderr = strings.NewReader(input), out, errs
	command.Dir = "/"
	command.Cancel = func() error { return killMarked(mark) }
	command.WaitDelay = waitDelay
	err := command.Run()
	return errors.Join(err, killMarked(mark))
}

// valuesToHide returns the values of a Secret, and the credentials in the environment.
func valuesToHide(secret map[string]string) []string {
	return slices.DeleteFunc(slices.AppendSeq(credentialsInEnvironment(), maps.Values(secret)), func(value string) bool { return len(value) <= 2 })
}
