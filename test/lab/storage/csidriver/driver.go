// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package csidriver has the CSI drivers of the lab, one for each class.
package csidriver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/holdfast-dev/holdfast/test/lab/storage/array"
)

const version = "0.1.0"

// The classes of drivers besides those of the array. The lab creates their volumes.
const (
	// Hosted serves enforcing volumes under another name, so that it can have an attacher of its own.
	Hosted array.Class = "hosted"
	// Migrated serves enforcing volumes under the name to which Kubernetes migrates awsElasticBlockStore.
	Migrated array.Class = "migrated"
	// Longhorn serves enforcing volumes under the name of Longhorn's driver.
	Longhorn array.Class = "longhorn"
	// Ceph serves directories of CephFS. As with ceph-csi, its attachments enforce nothing.
	Ceph array.Class = "ceph"
	// RBD serves images of Ceph with the kernel's client. Its attachments enforce nothing either.
	RBD array.Class = "rbd"
)

// maxSocketPath is the size of sockaddr_un.sun_path without its terminating zero.
const maxSocketPath = 107

// Name returns the name of the driver for a class.
func Name(class array.Class) string {
	switch class {
	case Migrated:
		return "ebs.csi.aws.com"
	case Longhorn:
		return "driver.longhorn.io"
	default:
		return string(class) + ".lab.holdfast.dev"
	}
}

// identity is the CSI Identity service. ready returns nil if the driver can work.
type identity struct {
	csi.UnimplementedIdentityServer
	class array.Class
	ready func(context.Context) error
}

func (i *identity) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: Name(i.class), VendorVersion: version}, nil
}

func (i *identity) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	return &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{{
		Type: &csi.PluginCapability_Service_{Service: &csi.PluginCapability_Service{
			Type: csi.PluginCapability_Service_CONTROLLER_SERVICE,
		}},
	}}}, nil
}

func (i *identity) Probe(ctx context.Context, _ *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	if err := i.ready(ctx); err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "the array: %v", err)
	}
	return &csi.ProbeResponse{Ready: wrapperspb.Bool(true)}, nil
}

// checkCapability accepts mounted file systems, and for enforcing volumes only access from one host.
func checkCapability(class array.Class, c *csi.VolumeCapability) error {
	if c == nil {
		return status.Error(codes.InvalidArgument, "volume_capability: missing")
	}
	if c.GetMount() == nil {
		return status.Error(codes.InvalidArgument, "volume_capability.access_type: only mounted file systems are offered, no block devices")
	}
	mode := c.GetAccessMode().GetMode()
	switch {
	case mode == csi.VolumeCapability_AccessMode_UNKNOWN:
		return status.Error(codes.InvalidArgument, "volume_capability.access_mode: missing")
	case (class == array.Enforcing || class == Hosted || class == Migrated || class == Longhorn) && strings.HasPrefix(mode.String(), "MULTI_NODE"):
		return status.Errorf(codes.InvalidArgument, "volume_capability.access_mode %s: an enforcing volume has one host at a time; use a SINGLE_NODE mode", mode)
	}
	return nil
}

// grpcError returns the CSI code for an error of the array.
func grpcError(err error) error {
	if _, isStatus := status.FromError(err); isStatus { // nil is a status too
		return err
	}
	var refusal *array.Refusal
	code := codes.Unavailable
	switch {
	case errors.As(err, &refusal):
		code = map[array.Kind]codes.Code{
			array.KindInvalid: codes.InvalidArgument, array.KindNotFound: codes.NotFound,
			array.KindConflict: codes.FailedPrecondition, array.KindDetached: codes.FailedPrecondition,
		}[refusal.Kind]
		if code == codes.OK {
			code = codes.Internal
		}
	case errors.Is(err, syscall.ENOENT):
		code = codes.NotFound
	case errors.Is(err, syscall.EACCES):
		code = codes.FailedPrecondition
	}
	return status.Error(code, err.Error())
}

// listenUnix listens on path and removes the socket of an ended process.
func listenUnix(path string) (net.Listener, error) {
	if len(path) > maxSocketPath {
		return nil, fmt.Errorf("socket %s: %d bytes, but Linux takes %d: use a directory with a shorter path", path, len(path), maxSocketPath)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("socket: %w", err)
	}
	return net.Listen("unix", path)
}

// ServeOn answers on a unix socket until ctx is done.
func ServeOn(ctx context.Context, socket string, register func(*grpc.Server)) error {
	l, err := listenUnix(socket)
	if err != nil {
		return err
	}
	return serve(ctx, l, register)
}

// serve answers on l until ctx is done.
func serve(ctx context.Context, l net.Listener, register func(*grpc.Server)) error {
	server := grpc.NewServer(grpc.UnaryInterceptor(logged))
	register(server)
	stop := context.AfterFunc(ctx, server.Stop)
	defer stop()
	slog.Info("serving", "socket", l.Addr().String())
	return server.Serve(l)
}

// logged logs every call that changes something or fails.
func logged(ctx context.Context, q any, call *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	r, err := next(ctx, q)
	_, method, _ := strings.Cut(strings.TrimPrefix(call.FullMethod, "/"), "/")
	if keyed, ok := q.(interface{ GetSecrets() map[string]string }); ok && len(keyed.GetSecrets()) > 0 {
		q = "not shown, because it has secrets"
	}
	switch {
	case err != nil:
		slog.Warn(method, "request", q, "err", err)
	case strings.Contains(method, "ublish"), strings.Contains(method, "Create"), strings.Contains(method, "Delete"):
		slog.Info(method, "request", q)
	}
	return r, err
}
