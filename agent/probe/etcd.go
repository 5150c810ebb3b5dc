// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/holdfast-dev/holdfast/agent/rpc"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// etcdErrors is the number of the field errors of etcd's StatusResponse.
const etcdErrors = 8

// checkEtcd asks a member for its own status. Unlike /health, this logs nothing while the member has an alarm.
func checkEtcd(ctx context.Context, conn net.Conn) (said wire.ServerAnswer, err error) {
	client, err := rpc.Over(conn, conn.RemoteAddr().String())
	if err != nil {
		return said, err
	}
	defer client.Close()
	var answer emptypb.Empty // keeps all fields as unknown ones
	if err := client.Invoke(ctx, "/etcdserverpb.Maintenance/Status", &emptypb.Empty{}, &answer, grpc.MaxCallRecvMsgSize(maxMessage)); err != nil {
		switch code := status.Code(err); code {
		case codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated: // it wants a user
			return answered(wire.ServerRefusesOnlyUs, code.String()), nil
		case codes.Unavailable:
			if ctx.Err() == nil {
				return said, fmt.Errorf("%w: %w", errOtherProtocol, err)
			}
		}
		return grpcError(ctx, err)
	}
	problems, err := etcdProblems(answer.ProtoReflect().GetUnknown())
	switch {
	case err != nil:
		return said, err
	case strings.Contains(problems, "CORRUPT"):
		return answered(wire.ServerAnswers, "CORRUPT"), errors.New("etcd says " + problems)
	case strings.Contains(problems, "NOSPACE"):
		return answered(wire.ServerFull, "NOSPACE"), nil
	case strings.Contains(problems, "no leader"): // this member can do nothing about it
		return answered(wire.ServerAnswers, "NoLeader"), nil
	default:
		return answered(wire.ServerAnswers, ""), nil
	}
}

// etcdProblems returns the errors in a StatusResponse.
func etcdProblems(response []byte) (string, error) {
	var problems []string
	for len(response) > 0 {
		number, kind, head := protowire.ConsumeTag(response)
		if head < 0 {
			return "", fmt.Errorf("%w: %w", errOtherProtocol, protowire.ParseError(head))
		}
		size := protowire.ConsumeFieldValue(number, kind, response[head:])
		if size < 0 {
			return "", fmt.Errorf("%w: %w", errOtherProtocol, protowire.ParseError(size))
		}
		if number == etcdErrors && kind == protowire.BytesType {
			text, _ := protowire.ConsumeBytes(response[head:])
			problems = append(problems, string(text))
		}
		response = response[head+size:]
	}
	return strings.Join(problems, ", "), nil
}
