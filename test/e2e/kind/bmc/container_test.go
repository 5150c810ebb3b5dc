// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// serveEngine answers every question about a container with this status and body, and records the commands.
func serveEngine(t *testing.T, status int, body string) (_ container, commands *[]string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "bmc") //nolint:usetesting // the path of a socket has to be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket := filepath.Join(dir, "s")
	commands = new([]string)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			*commands = append(*commands, r.URL.Path)
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	_ = server.Listener.Close()
	if server.Listener, err = (&net.ListenConfig{}).Listen(t.Context(), "unix", socket); err != nil {
		t.Fatal(err)
	}
	server.Start()
	t.Cleanup(server.Close)
	return newContainer(socket, "abc"), commands
}

func state(status string) string { return `{"State":{"Status":"` + status + `"}}` }

func TestOnlyAnExitedContainerIsOff(t *testing.T) {
	for _, status := range []string{"running", "paused", "restarting", "stopping", "removing", "dead", "created", "exited"} {
		c, _ := serveEngine(t, http.StatusOK, state(status))
		if on, err := c.On(t.Context()); err != nil || on == (status == "exited") {
			t.Errorf("%s: on is %t (%v)", status, on, err)
		}
	}
}

func TestAnErrorOfTheEngineIsNoReading(t *testing.T) {
	for body, status := range map[string]int{state("exited"): http.StatusNotFound, "{}": http.StatusOK, "<html>": http.StatusOK, "": http.StatusInternalServerError} {
		c, commands := serveEngine(t, status, body)
		if _, err := c.On(t.Context()); err == nil || c.Set(t.Context(), false) == nil || len(*commands) > 0 {
			t.Errorf("%d %q gives no error, or the commands %q", status, body, *commands)
		}
	}
}

func TestCommandsGoToTheNodesContainer(t *testing.T) {
	for status, want := range map[string][]string{"running": {"/containers/abc/kill"}, "exited": {"/containers/abc/start"}} {
		c, commands := serveEngine(t, http.StatusOK, state(status))
		for _, on := range []bool{true, false} {
			if err := c.Set(t.Context(), on); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(*commands, want) {
			t.Errorf("%s: the commands are %q", status, *commands)
		}
	}
}
