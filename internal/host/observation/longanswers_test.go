// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// bytesHeldBy returns the size of the messages of an error and of all its causes.
func bytesHeldBy(err error) (n int) {
	switch err := err.(type) { //nolint:errorlint // it walks the causes
	case interface{ Unwrap() error }:
		n = bytesHeldBy(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, cause := range err.Unwrap() {
			n += bytesHeldBy(cause)
		}
	case nil:
		return 0
	}
	return n + len(err.Error())
}

// TestLongAnswersOfGRPCAreSignsOfLife checks the result that the prober keeps for each probe of each pod.
func TestLongAnswersOfGRPCAreSignsOfLife(t *testing.T) {
	alarm := func(stream grpc.ServerStream, text string) error {
		var answer emptypb.Empty
		answer.ProtoReflect().SetUnknown(protowire.AppendString(protowire.AppendTag(nil, 8, protowire.BytesType), "CORRUPT "+text))
		return stream.SendMsg(&answer)
	}
	for name, answer := range map[string]func(grpc.ServerStream, string) error{
		"error":   func(_ grpc.ServerStream, text string) error { return status.Error(codes.Internal, text) },
		"message": alarm,
		"header": func(stream grpc.ServerStream, text string) error {
			return errors.Join(stream.SendHeader(metadata.Pairs("x", text)), alarm(stream, ""))
		},
		"trailer": func(stream grpc.ServerStream, text string) error {
			stream.SetTrailer(metadata.Pairs("x", text))
			return alarm(stream, "")
		},
	} {
		for _, size := range []int{60_000, 100_000, 4_000_000} {
			listener, text := listen(t), strings.Repeat("X", size)
			server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error { return answer(stream, text) }))
			go func() { _ = server.Serve(listener) }() // ends with Stop
			port := intstr.FromInt(portNumber(listener))
			for _, p := range []v1alpha1.Probe{{GRPC: &v1alpha1.GRPCProbe{Port: port}}, {Etcd: &v1alpha1.DatabaseProbe{Port: port}}} {
				p.PeriodSeconds = 60
				got := ask(t.Context(), dial, p, Target{IP: "127.0.0.1"})
				if held := bytesHeldBy(got.err); !errors.Is(got.err, errUnhealthy) || got.said.State != wire.ServerAnswers || held > 4<<10 {
					t.Errorf("%s of %d bytes, etcd: %t: %+v, and an error that holds %d bytes: %.200v", name, size, p.Etcd != nil, got.said, held, got.err)
				}
			}
			server.Stop()
		}
	}
}
