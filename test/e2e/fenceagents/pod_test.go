// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package fenceagents

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// podAddress is that of the lab's client. The API server is played there, because Go uses no proxy for loopback.
const podAddress = "10.90.0.20"

// onlyByProxy is a name of played devices that only the played proxy resolves.
const onlyByProxy = "device.test"

type options = map[string]string

// pod is the container of the fence agents, and the driver of a manager beside it.
type pod struct {
	agents.Driver
	container
	t      *testing.T
	socket agents.Socket
	// authority is the certificate that signed that of all played servers.
	authority   string
	certificate tls.Certificate
	secrets     sync.Map
}

// emptyNetwork returns a network namespace whose only link is loopback.
func emptyNetwork(t *testing.T) string {
	t.Helper()
	network := filepath.Join(t.TempDir(), "network")
	must(t, netns.Make(network))
	t.Cleanup(func() { must(t, netns.Remove(network)) })
	must(t, netns.Do(network, func() error {
		loopback, err := netlink.LinkByName("lo")
		if err == nil {
			err = netlink.LinkSetUp(loopback)
		}
		if err == nil {
			err = netlink.AddrAdd(loopback, &netlink.Addr{IPNet: netlink.NewIPNet(net.ParseIP(podAddress))})
		}
		return err
	}))
	return network
}

// volume returns a directory that every user can write to, with a path that is short enough for a socket.
func volume(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "volume")
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	must(t, os.Chmod(dir, 0o777))
	return dir
}

const (
	socketDir      = "/run/fence-agents"
	accountDir     = "/run/secrets/kubernetes.io/serviceaccount"
	authoritiesDir = "/etc/fence-agents/authorities"
)

func startPod(t *testing.T, network string, env ...string) *pod {
	t.Helper()
	p := &pod{t: t, container: container{image: agentImage, network: network,
		env:    append(env, "POD_NAMESPACE=holdfast-system", "KUBERNETES_SERVICE_HOST="+podAddress, "KUBERNETES_SERVICE_PORT=6443"),
		mounts: map[string]string{"/tmp": volume(t), socketDir: volume(t), accountDir: volume(t), authoritiesDir: volume(t)}}}
	authority, err := pki.New(t.TempDir())
	must(t, err)
	pair, err := authority.Issue(pki.Subject{File: "server", User: "server", DNS: []string{onlyByProxy}, IPs: []string{"127.0.0.1", podAddress}})
	must(t, err)
	p.certificate, err = tls.LoadX509KeyPair(pair.Cert, pair.Key)
	must(t, err)
	text, err := os.ReadFile(authority.CA().Cert)
	must(t, err)
	p.authority = string(text)
	p.write(accountDir+"/ca.crt", p.authority)
	p.serveTLS(podAddress+":6443", func(w http.ResponseWriter, r *http.Request) {
		data, _ := p.secrets.Load(path.Base(r.URL.Path))
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(corev1.Secret{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"}, Data: data.(map[string][]byte)})
	})

	p.start(t, p.entrypoint...)
	p.socket = agents.Socket{Path: p.mounts[socketDir] + "/socket", Token: func(context.Context) (string, error) { return "token", nil }}
	p.Driver = agents.New(p.socket)
	must(t, await.Until(limited(t), "the socket of the fence agents", func() (bool, error) {
		connection, err := net.Dial("unix", p.socket.Path)
		return err == nil && connection.Close() == nil, nil
	}))
	return p
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// write puts a file into a volume of the container.
func (p *pod) write(file, text string) {
	must(p.t, os.WriteFile(filepath.Join(p.mounts[path.Dir(file)], path.Base(file)), []byte(text), 0o644))
}

// target returns a device, and stores its Secret. All values of the Secret come from files that Windows saved.
func (p *pod) target(address string, port int, public, secret options) fencing.Target {
	data := map[string][]byte{}
	for key, value := range secret {
		data[key] = []byte(savedByWindows(value))
	}
	p.secrets.Store(public["agent"], data)
	return fencing.Target{Node: "host-1", Address: address, Port: port, Options: public, Secret: public["agent"]}
}

func savedByWindows(text string) string {
	text = "\ufeff" + strings.ReplaceAll(strings.TrimSuffix(text, "\n")+"\n", "\n", "\r\n")
	data, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text))) // it cannot fail for this type
	return string(data)
}

func listen(t *testing.T, network, address string) net.Listener {
	t.Helper()
	listener, err := netns.Listen(network, "tcp", address)
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() }) // a server may have closed it
	return listener
}

func serve(t *testing.T, listener net.Listener, handler http.HandlerFunc) {
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
}

func (p *pod) serveTLS(address string, handler http.HandlerFunc) {
	serve(p.t, tls.NewListener(listen(p.t, p.network, address), &tls.Config{Certificates: []tls.Certificate{p.certificate}}), handler)
}

// expectPower reads a device.
func (p *pod) expectPower(t *testing.T, target fencing.Target, want fencing.Power) {
	t.Helper()
	if r, err := p.Observe(limited(t), target); r.Power != want {
		t.Errorf("%s reads %v (%v), want %v", target.Options["agent"], r.Power, err, want)
	}
}

func permit(string) error { return nil }
