// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/guest"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// waitLimit bounds each wait of a test. It allows for emulation on a busy machine.
const waitLimit = 3 * time.Minute

var agentAddress = net.JoinHostPort(guestAddress, strconv.Itoa(wire.Port))

// host is the guest of one test. Its methods fail the test.
type host struct {
	guest.Guest
	t       *testing.T
	net     *network
	api     *apiServer
	manager *call.Client
	// boot is known once the agent runs.
	boot string
}

// newHost restores the guest. Its agent does not run yet.
func newHost(t *testing.T) *host {
	t.Helper()
	t.Parallel()
	h := &host{t: t}
	h.must(saveOnce())
	dir, err := os.MkdirTemp(saved.Dir, "")
	h.must(err)
	h.Guest = guest.Guest{Dir: dir, Disk: saved.Dir}
	h.net, err = newNetwork(dir)
	h.must(err)
	t.Cleanup(h.net.remove)
	h.net.start(t.Output(), h.RestoreCommand(systemID))
	t.Cleanup(h.diagnose)
	h.must(h.AwaitRestore(h.ctx()))
	h.playManager()
	h.playAPIServer()
	return h
}

func (h *host) playManager() {
	ca, err := authority.New(time.Now())
	h.must(err)
	certificate, key, err := ca.IssueKeyPair(wire.ManagerName, time.Now())
	h.must(err)
	authorities, _, err := ca.PEM()
	h.must(err)
	who, err := identity.Parse(certificate, key, authorities)
	h.must(err)
	h.api, h.manager = &apiServer{authority: ca}, call.New(node, who)
	h.manager.Dial = netns.Dialer(h.net.path)
	h.t.Cleanup(h.manager.Close)
	h.write("/etc/holdfast/agents.crt", string(authorities))
}

func (h *host) playAPIServer() {
	ca, err := pki.New(h.Dir)
	h.must(err)
	pair, err := ca.Issue(pki.Subject{File: "api", IPs: []string{apiAddress}})
	h.must(err)
	listener, err := netns.Listen(h.net.path, "tcp", apiAddress+":443")
	h.must(err)
	server := &http.Server{Handler: h.api, ErrorLog: log.New(io.Discard, "", 0)} // guests end without a farewell
	go func() { _ = server.ServeTLS(listener, pair.Cert, pair.Key) }()
	h.t.Cleanup(func() { server.Close() })
	text, err := os.ReadFile(ca.CA().Cert)
	h.must(err)
	h.write("/etc/holdfast/api.crt", string(text))
}

// startAgent runs the agent as the unit witness, and returns once it answers the manager.
func (h *host) startAgent(flags ...string) {
	h.t.Helper()
	h.run("mkdir -p /run/holdfast; systemd-run --unit=witness -E KUBERNETES_SERVICE_HOST=" + apiAddress + " -E KUBERNETES_SERVICE_PORT=443 " +
		"/usr/local/bin/witness --node=" + node + " --address=" + guestAddress + " --lease-namespace=" + wire.Namespace +
		" --authority=/etc/holdfast/agents.crt --api-ca=/etc/holdfast/api.crt --token=/etc/holdfast/token " + strings.Join(flags, " "))
	h.boot = h.awaitFacts("an answer", func(wire.Facts) bool { return true }).BootID
}

// awaitFacts waits until the condition is true for what the agent tells the manager about its host.
func (h *host) awaitFacts(what string, reached func(wire.Facts) bool) (facts wire.Facts) {
	h.t.Helper()
	var last error
	err := await.Every(h.ctx(), time.Second, what, func() (bool, error) {
		var view wire.View
		if view, last = h.manager.View(h.t.Context(), agentAddress); last != nil {
			return false, nil
		}
		facts = view.Hosts[0].Facts
		return reached(facts), nil
	})
	if err != nil {
		h.t.Fatalf("%v; the last facts are %+v, and the last error is %v", err, facts, last)
	}
	return facts
}

// awaitRenewal waits until the condition is true for the agent's Lease.
func (h *host) awaitRenewal(what string, reached func(renewal) bool) (last renewal) {
	h.t.Helper()
	if err := await.Until(h.ctx(), what, func() (bool, error) { last = h.api.lastRenewal(); return reached(last), nil }); err != nil {
		h.t.Fatalf("%v; the last renewal is %+v", err, last)
	}
	return last
}

// awaitShell waits until a condition of the shell is true in the guest.
func (h *host) awaitShell(condition string) {
	h.t.Helper()
	h.run("until " + condition + "; do sleep 0.5; done")
}

// mountVolume mounts a file system where the kubelet mounts a pod's volumes of that plugin.
func (h *host) mountVolume(plugin, source string) {
	h.t.Helper()
	h.run(fmt.Sprintf("mount --mkdir %s /var/lib/kubelet/pods/1/volumes/kubernetes.io~%s/data", source, plugin))
}

func (h *host) run(script string) string {
	h.t.Helper()
	out, err := h.Run(h.ctx(), script)
	h.must(err)
	return out
}

func (h *host) write(path, text string) {
	h.t.Helper()
	h.run(fmt.Sprintf("install -D /dev/stdin %s <<'END'\n%s\nEND", path, text))
}

// ctx returns a context for one wait.
func (h *host) ctx() context.Context {
	ctx, cancel := context.WithTimeout(h.t.Context(), waitLimit)
	h.t.Cleanup(cancel)
	return ctx
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) diagnose() {
	if h.t.Failed() {
		h.t.Log(h.Diagnose(context.Background()))
	}
}
