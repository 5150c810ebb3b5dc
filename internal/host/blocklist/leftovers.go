// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// liftLeftovers lifts the bans whose journal was deleted, once they are no longer needed. The bans of a host with an open
// incident are left to that incident.
func (r Recorder) liftLeftovers(ctx context.Context, fences []unstructured.Unstructured, nodes []corev1.Node, failing map[string]bool) error {
	var left []*unstructured.Unstructured
	for i := range fences {
		if host, over := banIsOver(fences[i].GetAnnotations(), nodes); over && !failing[host] {
			left = append(left, &fences[i])
		}
	}
	return workers.Each(left, func(ban *unstructured.Unstructured) error {
		_, err := Fences{Client: r.Client}.lift(ctx, ban)
		eventqueue.TellRefusal(r.Events, ban, err)
		return err
	})
}

// banIsOver reports whether a NetworkFence is Holdfast's, and its boot has ended or its Node is gone. One that is a fence is
// over only when the same machine has booted again.
func banIsOver(annotations map[string]string, nodes []corev1.Node) (host string, over bool) {
	if parts := strings.SplitN(annotations[v1alpha1.AnnotationFencedBoot], "/", 3); len(parts) == 3 {
		return parts[0], slices.ContainsFunc(nodes, func(n corev1.Node) bool {
			return n.Name == parts[0] && observation.SystemUUID(&n) == parts[1] && !mayBeInBoot(&n, parts[2])
		})
	}
	host, boot, ours := strings.Cut(annotations[v1alpha1.AnnotationBannedBoot], "/")
	return host, ours && !slices.ContainsFunc(nodes, func(n corev1.Node) bool { return n.Name == host && mayBeInBoot(&n, boot) })
}

func mayBeInBoot(n *corev1.Node, boot string) bool {
	return observation.BootID(n) == boot || observation.BootID(n) == ""
}
