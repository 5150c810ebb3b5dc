// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

// hostPods has what the findings need to know of the storage's own pods on a host. The cache leaves such pods out.
type hostPods struct {
	// longhornPinned is true if Longhorn gives all its pods a toleration that keeps them on a dead host.
	longhornPinned bool
	// longhornNamespace is that of an instance manager.
	longhornNamespace string
	// piraeusFailsOver is true if Piraeus' HA controller runs.
	piraeusFailsOver bool
	// cephBans is true if ceph-csi's node plugin has its own fencing.
	cephBans bool
}

// storageFindings returns where the storage's own pods and Holdfast work against each other.
func (a *Adviser) storageFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	for _, p := range s.LivePods() {
		if p.Spec.NodeName == "" {
			continue
		}
		user := storageUser{p, storage.VolumesOf(ctx, a.Cache, p)}
		if user.uses(forecast.Longhorn) && a.storagePodsOn(ctx, p.Spec.NodeName).longhornPinned {
			out = append(out, finding(v1alpha1.ReasonStoragePodsPinned, "",
				"Longhorn's setting taint-toleration keeps its CSI attachers and recurring jobs on a dead node, "+
					"where they can keep volumes from moving and backups from running: "+
					"remove what tolerates the taint %s from the setting; see docs/guides/longhorn.md",
				corev1.TaintNodeUnreachable))
		}
		if user.uses(forecast.LINSTOR) && a.storagePodsOn(ctx, p.Spec.NodeName).piraeusFailsOver {
			out = append(out, s.piraeusFindings(p)...)
		}
		out = append(out, a.failoverFindings(ctx, s, user)...)
	}
	return out
}

// storagePodsOn reads the pods of a host from the API server's cache. It finds nothing if they cannot be read.
func (a *Adviser) storagePodsOn(ctx context.Context, host string) hostPods {
	return a.Shared.hostPods.Get(host, a.Clock.Instant(), answerMaxAge, func() (found hostPods) {
		var pods corev1.PodList
		fromItsCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		if a.Live.List(ctx, &pods, fromItsCache, client.MatchingFields{indexed.PodNode: host}) != nil {
			return found
		}
		for i := range pods.Items {
			switch p := &pods.Items[i]; {
			case p.Labels[longhorn.LabelComponent] == longhorn.InstanceManager:
				found.longhornNamespace = p.Namespace
				found.longhornPinned = found.longhornPinned || storagepods.Tolerates(longhornTemplate(p), corev1.TaintNodeUnreachable)
			// by the operator, or by the chart
			case p.Labels["app.kubernetes.io/component"] == "ha-controller", p.Labels["app.kubernetes.io/name"] == "piraeus-ha-controller":
				found.piraeusFailsOver = true
			case storagepods.BansByItself(*p):
				found.cephBans = true
			}
		}
		return found
	})
}

// longhornTemplate returns a pod with the tolerations that Longhorn gives all its pods. It records them on each, so an
// instance manager also tells of the attachers on other hosts.
func longhornTemplate(p *corev1.Pod) *corev1.Pod {
	var template corev1.Pod
	_ = json.Unmarshal([]byte(p.Annotations["longhorn.io/last-applied-tolerations"]), &template.Spec.Tolerations) // no record, no finding
	return &template
}
