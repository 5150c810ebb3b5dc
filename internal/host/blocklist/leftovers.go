// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"context"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
	"github.com/holdfast-dev/holdfast/internal/manager/workers"
)

// liftLeftovers lifts the bans whose journal was deleted, once they are no longer needed. The bans of a host with an open
// incident are left to that incident.
func (r Recorder) liftLeftovers(ctx context.Context, fences []unstructured.Unstructured, nodes []corev1.Node, failing map[string]bool) error {
	hosts := hostsOf(nodes)
	var lifts []func() error
	for i := range fences {
		o := &fences[i]
		ban, ours := leftoverOf(o.GetAnnotations())
		if !ours || failing[ban.Banned.Node] {
			continue
		}
		grant, refusal := permit.LiftLeftover(ban, hosts)
		if refusal != nil {
			continue // the ban is still needed
		}
		lifts = append(lifts, func() error {
			_, err := Fences{Client: r.Client, Host: ban.Banned}.lift(ctx, grant, o)
			eventqueue.TellRefusal(r.Events, o, err)
			return err
		})
	}
	return workers.Each(lifts, func(lift func() error) error { return lift() })
}

func hostsOf(nodes []corev1.Node) []evidence.Host {
	hosts := make([]evidence.Host, len(nodes))
	for i := range nodes {
		n := &nodes[i]
		hosts[i] = evidence.Host{Node: n.Name, SystemUUID: observation.SystemUUID(n), BootID: observation.BootID(n)}
	}
	return hosts
}

// leftoverOf reads from the annotations of a NetworkFence whether it is Holdfast's, and which boot it bans.
func leftoverOf(annotations map[string]string) (ban permit.Leftover, ours bool) {
	if parts := strings.SplitN(annotations[v1alpha1.AnnotationFencedBoot], "/", 3); len(parts) == 3 {
		return permit.Leftover{Banned: evidence.Host{Node: parts[0], SystemUUID: parts[1], BootID: parts[2]}, IsFence: true}, true
	}
	node, boot, ours := strings.Cut(annotations[v1alpha1.AnnotationBannedBoot], "/")
	return permit.Leftover{Banned: evidence.Host{Node: node, BootID: boot}}, ours
}
