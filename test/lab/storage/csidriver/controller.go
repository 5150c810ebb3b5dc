// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package csidriver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"regexp"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-dev/holdfast/test/lab/storage/array"
	"github.com/holdfast-dev/holdfast/test/lab/storage/arrayclient"
)

const defaultBytes = 64 << 20

// Controller is the CSI Controller service of one class. It has no state, because the array has it.
type Controller struct {
	csi.UnimplementedControllerServer
	class   array.Class
	control *arrayclient.Control
}

// NewController returns the controller of a class, which uses the array's control API.
func NewController(class array.Class, control *arrayclient.Control) *Controller {
	return &Controller{class: class, control: control}
}

// Serve answers on a unix socket until ctx is done.
func (c *Controller) Serve(ctx context.Context, socket string) error {
	return ServeOn(ctx, socket, func(s *grpc.Server) {
		csi.RegisterIdentityServer(s, &identity{class: c.class, ready: c.control.Healthy})
		csi.RegisterControllerServer(s, c)
	})
}

// ControllerGetCapabilities offers attaching for all classes but permissive.
func (c *Controller) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	offered := []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME, csi.ControllerServiceCapability_RPC_CREATE_DELETE_SNAPSHOT,
	}
	if c.class != array.Permissive {
		offered = append(offered, csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME)
	}
	r := &csi.ControllerGetCapabilitiesResponse{}
	for _, t := range offered {
		r.Capabilities = append(r.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: t}},
		})
	}
	return r, nil
}

// CreateVolume creates a volume. Its ID is its name, or a digest of a name that the array does not accept.
func (c *Controller) CreateVolume(ctx context.Context, q *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	if q.GetName() == "" {
		return nil, status.Error(codes.InvalidArgument, "name: missing")
	}
	if len(q.GetVolumeCapabilities()) == 0 {
		return nil, status.Error(codes.InvalidArgument, "volume_capabilities: missing")
	}
	for _, one := range q.GetVolumeCapabilities() {
		if err := checkCapability(c.class, one); err != nil {
			return nil, err
		}
	}
	source := q.GetVolumeContentSource()
	if source != nil && source.GetSnapshot() == nil {
		return nil, status.Error(codes.InvalidArgument, "volume_content_source: only snapshots are offered, no clones")
	}
	size := q.GetCapacityRange().GetRequiredBytes()
	if size == 0 {
		size = defaultBytes
		if limit := q.GetCapacityRange().GetLimitBytes(); limit > 0 {
			size = min(size, limit)
		}
	}
	made, err := c.control.CreateVolume(ctx, array.Record{Name: volumeID(q.GetName()), Class: c.class, SizeBytes: size, Snapshot: source.GetSnapshot().GetSnapshotId()})
	if err != nil {
		return nil, creationError(err)
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{VolumeId: made.Name, CapacityBytes: made.SizeBytes, ContentSource: source}}, nil
}

// creationError returns the CSI code for a creation that failed. A conflict means that the name is taken.
func creationError(err error) error {
	var refusal *array.Refusal
	if errors.As(err, &refusal) && refusal.Kind == array.KindConflict {
		return status.Error(codes.AlreadyExists, refusal.Message)
	}
	return grpcError(err)
}

var plainName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$`)

func volumeID(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return "csi-" + hex.EncodeToString(sum[:])
}

// DeleteVolume removes a volume and its files. A missing volume is no error.
func (c *Controller) DeleteVolume(ctx context.Context, q *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if q.GetVolumeId() == "" {
		return nil, status.Error(codes.InvalidArgument, "volume_id: missing")
	}
	return &csi.DeleteVolumeResponse{}, grpcError(c.control.DeleteVolume(ctx, q.GetVolumeId()))
}

// ValidateVolumeCapabilities confirms the capabilities that checkCapability accepts.
func (c *Controller) ValidateVolumeCapabilities(ctx context.Context, q *csi.ValidateVolumeCapabilitiesRequest) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	if q.GetVolumeId() == "" {
		return nil, status.Error(codes.InvalidArgument, "volume_id: missing")
	}
	if len(q.GetVolumeCapabilities()) == 0 {
		return nil, status.Error(codes.InvalidArgument, "volume_capabilities: missing")
	}
	if _, err := c.control.Volume(ctx, q.GetVolumeId()); err != nil {
		return nil, grpcError(err)
	}
	for _, one := range q.GetVolumeCapabilities() {
		if err := checkCapability(c.class, one); err != nil {
			return &csi.ValidateVolumeCapabilitiesResponse{Message: status.Convert(err).Message()}, nil
		}
	}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: &csi.ValidateVolumeCapabilitiesResponse_Confirmed{
		VolumeCapabilities: q.GetVolumeCapabilities(), VolumeContext: q.GetVolumeContext(),
	}}, nil
}

// ControllerPublishVolume attaches a volume to a host.
func (c *Controller) ControllerPublishVolume(ctx context.Context, q *csi.ControllerPublishVolumeRequest) (*csi.ControllerPublishVolumeResponse, error) {
	switch {
	case q.GetVolumeId() == "":
		return nil, status.Error(codes.InvalidArgument, "volume_id: missing")
	case q.GetNodeId() == "":
		return nil, status.Error(codes.InvalidArgument, "node_id: missing")
	}
	if err := checkCapability(c.class, q.GetVolumeCapability()); err != nil {
		return nil, err
	}
	if c.class == Ceph || c.class == RBD {
		return &csi.ControllerPublishVolumeResponse{}, nil
	}
	if _, err := c.control.Attach(ctx, q.GetVolumeId(), q.GetNodeId()); err != nil {
		return nil, grpcError(err)
	}
	return &csi.ControllerPublishVolumeResponse{}, nil
}

// ControllerUnpublishVolume detaches a volume. After it succeeds, the array refuses the host, but Ceph does not.
func (c *Controller) ControllerUnpublishVolume(ctx context.Context, q *csi.ControllerUnpublishVolumeRequest) (*csi.ControllerUnpublishVolumeResponse, error) {
	if q.GetVolumeId() == "" {
		return nil, status.Error(codes.InvalidArgument, "volume_id: missing")
	}
	if c.class == Ceph || c.class == RBD {
		return &csi.ControllerUnpublishVolumeResponse{}, nil
	}
	_, err := c.control.Detach(ctx, q.GetVolumeId(), q.GetNodeId())
	var refusal *array.Refusal
	if errors.As(err, &refusal) && refusal.Kind == array.KindNotFound {
		err = nil // a deleted volume is not attached
	}
	return &csi.ControllerUnpublishVolumeResponse{}, grpcError(err)
}
