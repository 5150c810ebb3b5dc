// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package csidriver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// rbdBus is the interface of the kernel's RBD client.
const rbdBus = "/sys/bus/rbd"

// RBDNode is the CSI Node service of the class RBD. It maps images with the host's kernel, and mounts them at the paths that
// ceph-csi uses. The kernel has all its state.
type RBDNode struct {
	csi.UnimplementedNodeServer
	config NodeConfig
	// mu lets one call run at a time, because the kubelet repeats a call that it has given up.
	mu sync.Mutex
}

// NewRBDNode returns the node service. It uses only Class, Host and KubeletDir.
func NewRBDNode(config NodeConfig) *RBDNode { return &RBDNode{config: config} }

// Serve serves the kubelet until ctx is done.
func (n *RBDNode) Serve(ctx context.Context) error {
	if err := run("modprobe", "rbd"); err != nil {
		return err
	}
	return serveKubelet(ctx, n.config, n)
}

// NodeGetCapabilities offers staging.
func (n *RBDNode) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	return &csi.NodeGetCapabilitiesResponse{Capabilities: []*csi.NodeServiceCapability{{Type: &csi.NodeServiceCapability_Rpc{
		Rpc: &csi.NodeServiceCapability_RPC{Type: csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME},
	}}}}, nil
}

// NodeGetInfo returns the host's name.
func (n *RBDNode) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: n.config.Host}, nil
}

// NodeStageVolume maps the image, and mounts its ext4 below the staging path.
func (n *RBDNode) NodeStageVolume(ctx context.Context, q *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	if err := errors.Join(checkPaths(q.GetVolumeId(), q.GetStagingTargetPath()), checkCapability(RBD, q.GetVolumeCapability())); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	id, mapped := deviceOf(q.GetVolumeId())
	if !mapped {
		where, user := q.GetVolumeContext(), q.GetSecrets()
		if err := awaitNoWatcher(ctx, q); err != nil {
			return nil, err
		}
		line := fmt.Sprintf("%s name=%s,secret=%s,ms_mode=prefer-crc %s %s -", where["monitor"], user["userID"], user["userKey"], where["pool"], q.GetVolumeId())
		if err := os.WriteFile(rbdBus+"/add_single_major", []byte(line), 0); err != nil {
			return nil, fmt.Errorf("map %s: %w; the kernel's log has the reason", q.GetVolumeId(), err)
		}
		id, _ = deviceOf(q.GetVolumeId())
	}
	return &csi.NodeStageVolumeResponse{}, mountOnce(filepath.Join(q.GetStagingTargetPath(), q.GetVolumeId()), "-t", "ext4", "/dev/rbd"+id)
}

// awaitNoWatcher waits as ceph-csi does before it maps an image: it looks ten times, over about 50 s. A client that has died
// watches its image until Ceph's timeout, or until it is on the blocklist.
func awaitNoWatcher(ctx context.Context, q *csi.NodeStageVolumeRequest) error {
	where, user := q.GetVolumeContext(), q.GetSecrets()
	image := where["pool"] + "/" + q.GetVolumeId()
	pause := time.Second
	for looks := 1; ; looks++ {
		said, err := exec.CommandContext(ctx, "rbd", "status", image, "--conf=/dev/null", "--mon-host=v2:"+where["monitor"],
			"--id="+user["userID"], "--key="+user["userKey"]).CombinedOutput()
		switch {
		case err != nil:
			return fmt.Errorf("rbd status %s: %w: %s", image, err, said)
		case !strings.Contains(string(said), "watcher="):
			return nil
		case looks == 10:
			return status.Errorf(codes.Internal, "rbd image %s is still being used", image)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
			pause = pause * 14 / 10
		}
	}
}

// NodeUnstageVolume unmounts and unmaps the image.
func (n *RBDNode) NodeUnstageVolume(_ context.Context, q *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	if err := checkPaths(q.GetVolumeId(), q.GetStagingTargetPath()); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	err := unmount(filepath.Join(q.GetStagingTargetPath(), q.GetVolumeId()))
	if id, mapped := deviceOf(q.GetVolumeId()); err == nil && mapped {
		err = os.WriteFile(rbdBus+"/remove_single_major", []byte(id), 0)
	}
	return &csi.NodeUnstageVolumeResponse{}, err
}

// NodePublishVolume binds the staged file system to the target path.
func (n *RBDNode) NodePublishVolume(_ context.Context, q *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	if err := checkPaths(q.GetVolumeId(), q.GetTargetPath()); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	staged := filepath.Join(q.GetStagingTargetPath(), q.GetVolumeId())
	if mounted, err := hasMount(staged, "ext4"); err != nil || !mounted {
		return nil, errors.Join(err, status.Errorf(codes.FailedPrecondition, "staging_target_path: %s is not mounted; stage the volume first", staged))
	}
	options := "bind"
	if q.GetReadonly() {
		options += ",ro"
	}
	return &csi.NodePublishVolumeResponse{}, mountOnce(q.GetTargetPath(), "-o", options, staged)
}

// NodeUnpublishVolume undoes NodePublishVolume.
func (n *RBDNode) NodeUnpublishVolume(_ context.Context, q *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if err := checkPaths(q.GetVolumeId(), q.GetTargetPath()); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return &csi.NodeUnpublishVolumeResponse{}, unmount(q.GetTargetPath())
}

func checkPaths(volume, path string) error {
	if !plainName.MatchString(volume) || !filepath.IsAbs(path) {
		return status.Errorf(codes.InvalidArgument, "volume_id %q at %q: use the name of an image, and an absolute path", volume, path)
	}
	return nil
}

// deviceOf returns the number of the device to which an image is mapped.
func deviceOf(image string) (id string, mapped bool) {
	names, _ := filepath.Glob(rbdBus + "/devices/*/name") // the pattern is valid
	for _, path := range names {
		if name, err := os.ReadFile(path); err == nil && strings.TrimSpace(string(name)) == image {
			return filepath.Base(filepath.Dir(path)), true
		}
	}
	return "", false
}

// mountOnce creates the directory and mounts an ext4 there, unless it has one.
func mountOnce(dir string, args ...string) error {
	if mounted, err := hasMount(dir, "ext4"); err != nil || mounted {
		return err
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	return run("mount", append(args, dir)...)
}

// unmount undoes mountOnce.
func unmount(dir string) error {
	mounted, err := hasMount(dir, "ext4")
	if mounted {
		err = run("umount", dir)
	}
	if err != nil {
		return err
	}
	if err := os.Remove(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func run(program string, args ...string) error {
	if said, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, said)
	}
	return nil
}
