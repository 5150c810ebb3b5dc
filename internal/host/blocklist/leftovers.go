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

// liftLeftovers lifts the bans whose journal was deleted, once their boot has ended or their Node is gone. The bans of a
// host with an open incident are left to that incident.
func (r Recorder) liftLeftovers(ctx context.Context, nodes []corev1.Node, failing map[string]bool) error {
	all := &unstructured.UnstructuredList{}
	all.SetAPIVersion(apiVersion)
	all.SetKind("NetworkFenceList")
	if err := r.Live.List(ctx, all); err != nil {
		return err
	}
	var left []*unstructured.Unstructured
	for i := range all.Items {
		o := &all.Items[i]
		host, boot, ours := strings.Cut(o.GetAnnotations()[v1alpha1.AnnotationBannedBoot], "/")
		mayRun := slices.ContainsFunc(nodes, func(n corev1.Node) bool {
			return n.Name == host && (observation.BootID(&n) == boot || observation.BootID(&n) == "")
		})
		if ours && !failing[host] && !mayRun {
			left = append(left, o)
		}
	}
	return workers.Each(left, func(ban *unstructured.Unstructured) error {
		_, err := Fences{Client: r.Client}.lift(ctx, ban)
		eventqueue.TellRefusal(r.Events, ban, err)
		return err
	})
}
