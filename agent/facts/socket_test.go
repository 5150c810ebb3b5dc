// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package facts

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// singlePodRuntime is a fake runtime that runs one pod, or fails to list pods if err is set.
type singlePodRuntime struct {
	cri.UnimplementedRuntimeServiceServer
	pod string
	err error
}

func (r singlePodRuntime) Version(context.Context, *cri.VersionRequest) (*cri.VersionResponse, error) {
	return &cri.VersionResponse{RuntimeApiVersion: "v1"}, r.err
}

func (r singlePodRuntime) ListPodSandbox(context.Context, *cri.ListPodSandboxRequest) (*cri.ListPodSandboxResponse, error) {
	return &cri.ListPodSandboxResponse{Items: []*cri.PodSandbox{{Id: "other", Metadata: &cri.PodSandboxMetadata{Uid: "other"}}, {Id: "x", Metadata: &cri.PodSandboxMetadata{Uid: r.pod}}}}, r.err
}

func listen(t *testing.T, dir, name string, r singlePodRuntime) (socket string, stop func()) {
	t.Helper()
	socket = filepath.Join(dir, name)
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	cri.RegisterRuntimeServiceServer(server, r)
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return socket, server.Stop
}

// Hosts may have their runtime at different sockets, and may have a second one that is not the kubelet's.
func TestFindRuntime(t *testing.T) {
	dir := t.TempDir()
	ours, _ := listen(t, dir, "ours", singlePodRuntime{pod: "agent"})
	foreign, _ := listen(t, dir, "strange", singlePodRuntime{pod: "somebody"})
	docker, _ := listen(t, dir, "docker", singlePodRuntime{err: status.Error(codes.Unimplemented, "unknown service runtime.v1.RuntimeService")})
	none := filepath.Join(dir, "none")
	for _, c := range []struct {
		name, pod string
		sockets   []string
		want      string
	}{
		{"as configured", "agent", []string{ours, none}, ours},
		{"k3s under the default value", "agent", []string{none, ours}, ours},
		{"k3s beside a containerd of Docker", "agent", []string{docker, ours}, ours},
		{"k3s beside a runtime with pods of its own", "agent", []string{foreign, ours}, ours},
		{"nowhere", "agent", []string{none, foreign, docker}, ""},
		{"only one is named", "agent", []string{none}, none},
		{"not in a pod", "", []string{foreign, ours}, foreign},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := NewRuntime(c.pod, c.sockets...).Find(t.Context())
			if got != c.want || errors.Is(err, ErrNoRuntime) != (c.want == "") {
				t.Errorf("%q, %v; want %q", got, err, c.want)
			}
		})
	}
}

func TestFindRuntimeThatIsSilent(t *testing.T) {
	mute := filepath.Join(t.TempDir(), "mute")
	l, err := net.Listen("unix", mute)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, over := context.WithCancel(t.Context())
	over()
	r := NewRuntime("agent", "/nowhere", mute)
	if _, err := r.Find(ctx); err == nil || errors.Is(err, ErrNoRuntime) {
		t.Errorf("after a timeout the error is %v, want one that is not ErrNoRuntime", err)
	}
	if pods, err := r.PodAddresses(ctx); err == nil {
		t.Errorf("without a known runtime the pod addresses are %v", pods)
	}
}

// After the kubelet's runtime has been found, only that one counts.
func TestRuntimeDeadAfterItWasFound(t *testing.T) {
	dir := t.TempDir()
	ours, stop := listen(t, dir, "ours", singlePodRuntime{pod: "agent"})
	foreign, _ := listen(t, dir, "strange", singlePodRuntime{pod: "somebody"})
	h := newHost(t, func(c *Config) { c.Runtime = NewRuntime("agent", foreign, ours) })
	h.want("runtime", h.next("runtime"), wire.Alive)
	stop()
	h.want("runtime", h.nextAfter("runtime", RuntimePeriod), wire.Dead)
}
