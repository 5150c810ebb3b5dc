// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

// piraeusExempt is the annotation of a pod that Piraeus' HA controller leaves alone.
const piraeusExempt = "drbd.linbit.com/ignore-fail-over"

// hostPods has what the findings need to know of the storage's own pods on a host. The cache leaves such pods out.
type hostPods struct {
	// longhornEvicted is true if Kubernetes would evict an instance manager of Longhorn when the kubelet fails.
	longhornEvicted bool
	// longhornPinned is true if Longhorn gives all its pods a toleration that keeps them on a dead host.
	longhornPinned bool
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
		volumes := inventory.VolumesOf(ctx, a.Cache, p)
		uses := func(storage string) bool {
			return slices.ContainsFunc(volumes, func(v evidence.Volume) bool { return forecast.StorageOf(v.Driver).Name == storage })
		}
		if uses(forecast.Longhorn) && a.storagePodsOn(ctx, p.Spec.NodeName).longhornEvicted {
			out = append(out, finding(v1alpha1.ReasonStoragePodsEvicted, "",
				"if only a kubelet fails, Kubernetes evicts Longhorn's instance manager from that node, by default after 5 minutes, "+
					"and the volume fails under the pod: "+
					"let only the instance managers tolerate the taints %s and %s without limit; see docs/guides/longhorn.md",
				corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady))
		}
		if uses(forecast.Longhorn) && a.storagePodsOn(ctx, p.Spec.NodeName).longhornPinned {
			out = append(out, finding(v1alpha1.ReasonStoragePodsPinned, "",
				"Longhorn's setting taint-toleration keeps its CSI attachers and recurring jobs on a dead node, "+
					"where they can keep volumes from moving and backups from running: "+
					"remove what tolerates the taint %s from the setting, and give that to the instance managers only; see docs/guides/longhorn.md",
				corev1.TaintNodeUnreachable))
		}
		if _, exempt := p.Annotations[piraeusExempt]; !exempt && uses(forecast.LINSTOR) &&
			a.storagePodsOn(ctx, p.Spec.NodeName).piraeusFailsOver {
			out = append(out, s.piraeusFinding())
		}
	}
	return out
}

// piraeusFinding suggests to do without Piraeus' failover only if Holdfast would move every pod instead.
func (s *subject) piraeusFinding() v1alpha1.Finding {
	refused := "Piraeus' HA controller moves the pods of a lost node by itself, and Holdfast refuses that in every mode but Observe"
	for _, f := range s.forecasts {
		if f.Outcome == forecast.StaysHeld {
			return finding(v1alpha1.ReasonStorageFailoverRefused, "",
				"%s, although it could not move them now: "+
					"remove the obstacle that status.ifHostDies names, or leave the failover to Piraeus with spec.mode Observe", refused)
		}
	}
	if s.App.Spec.Mode == v1alpha1.ModeObserve {
		return finding(v1alpha1.ReasonStorageFailoverRefused, "",
			"%s: when you set spec.mode to Enforce, give the pods the annotation %s", refused, piraeusExempt)
	}
	exempt := s.patchWorkload("give the pods the annotation "+piraeusExempt,
		map[string]any{"template": map[string]any{"metadata": map[string]any{"annotations": map[string]string{piraeusExempt: ""}}}})
	return exempt.finding(v1alpha1.ReasonStorageFailoverRefused,
		"%s: leave the failover to Holdfast with the pods' annotation %s, or to Piraeus with spec.mode Observe", refused, piraeusExempt)
}

// storagePodsOn reads the pods of a host from the API server's cache. It finds nothing if they cannot be read.
func (a *Adviser) storagePodsOn(ctx context.Context, host string) hostPods {
	return a.Shared.hostPods.Get(host, a.Clock.Instant(), answerMaxAge, func() (found hostPods) {
		var pods corev1.PodList
		fromItsCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		if a.Live.List(ctx, &pods, fromItsCache, client.MatchingFields{inventory.IndexPodNode: host}) != nil {
			return found
		}
		for i := range pods.Items {
			switch p := &pods.Items[i]; {
			case p.Labels["longhorn.io/component"] == "instance-manager":
				found.longhornEvicted = found.longhornEvicted || !storagepods.Tolerates(p, corev1.TaintNodeUnreachable) ||
					!storagepods.Tolerates(p, corev1.TaintNodeNotReady)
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
