// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package csidriver

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	registerapi "k8s.io/kubelet/pkg/apis/pluginregistration/v1"

	"github.com/holdfast-dev/holdfast/test/lab/storage/arrayclient"
)

// registration is the service that the kubelet calls on a socket in the directory plugins_registry.
type registration struct {
	registerapi.UnimplementedRegistrationServer
	name, endpoint string
}

func (r *registration) GetInfo(context.Context, *registerapi.InfoRequest) (*registerapi.PluginInfo, error) {
	return &registerapi.PluginInfo{Type: registerapi.CSIPlugin, Name: r.name, Endpoint: r.endpoint,
		SupportedVersions: []string{"1.0.0"}}, nil
}

func (r *registration) NotifyRegistrationStatus(_ context.Context, s *registerapi.RegistrationStatus) (*registerapi.RegistrationStatusResponse, error) {
	if s.GetPluginRegistered() {
		slog.Info("the kubelet has registered the driver", "driver", r.name)
	} else {
		slog.Error("the kubelet did not register the driver and will try again", "driver", r.name, "err", s.GetError())
	}
	return &registerapi.RegistrationStatusResponse{}, nil
}

// Serve serves the kubelet until ctx is done. It also registers the host with the array. The mounts stay after its end:
// a dead mount returns errors, but an empty directory in its place would accept writes that belong to the volume.
func (n *Node) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	n.restore(ctx)
	go n.introduce(ctx)
	return serveKubelet(ctx, n.config, n)
}

// serveKubelet serves CSI on KubeletDir/plugins/CLASS/csi.sock, and registration on KubeletDir/plugins_registry/CLASS-reg.sock.
func serveKubelet(ctx context.Context, config NodeConfig, node csi.NodeServer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	endpoint := filepath.Join(config.pluginDir(), "csi.sock")
	csiSocket, err := listenUnix(endpoint)
	if err != nil {
		return err
	}
	registrationSocket, err := listenUnix(filepath.Join(config.KubeletDir, "plugins_registry", string(config.Class)+"-reg.sock"))
	if err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() {
		ended <- serve(ctx, csiSocket, func(s *grpc.Server) {
			csi.RegisterIdentityServer(s, &identity{class: config.Class, ready: func(context.Context) error { return nil }})
			csi.RegisterNodeServer(s, node)
		})
	}()
	go func() {
		ended <- serve(ctx, registrationSocket, func(s *grpc.Server) {
			registerapi.RegisterRegistrationServer(s, &registration{name: Name(config.Class), endpoint: endpoint})
		})
	}()
	err = <-ended
	cancel()
	return errors.Join(err, <-ended)
}

// introduce registers the host with the array, because a volume can only be attached to a registered host.
func (n *Node) introduce(ctx context.Context) {
	tick := time.NewTicker(retryEvery)
	defer tick.Stop()
	for {
		err := arrayclient.Register(ctx, arrayclient.Config{Address: n.config.Array, Host: n.config.Host, Boot: n.config.Boot})
		if err == nil {
			return
		}
		slog.Warn("the array does not know this host yet", "array", n.config.Array, "err", err)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
