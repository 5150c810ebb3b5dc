// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

// gatherBoundPods finds the pods of the host whose files are in a directory there, guarded or not.
func (l *look) gatherBoundPods(ctx context.Context) {
	if l.Journal == nil {
		return
	}
	l.Seen.Asked.BoundPods = true
	for i := range l.allPods {
		p := &l.allPods[i]
		if placement.TerminalPhase(p) || storagepods.BelongsToNode(p) || storage.LooseClaim(ctx, l.Cache, p) == "" {
			continue
		}
		_, guarded := l.Pods[string(p.UID)]
		l.Seen.BoundPods = append(l.Seen.BoundPods, evidence.BoundPod{
			Name:             p.Namespace + "/" + p.Name,
			OutlastsNotReady: len(TaintsToOutlast(p, false)) == 0,
			OutlastsFence:    storagepods.Tolerates(p, v1alpha1.TaintFenced) && storagepods.Tolerates(p, v1alpha1.TaintOutOfService),
			KeptByHoldfast:   !guarded && slices.Contains(p.Spec.Tolerations, Toleration(v1alpha1.TaintOutOfService)),
		})
	}
}

// TaintsToOutlast returns the taints that a bound pod does not tolerate yet, and has to. Kubernetes alone replaces the pod of a
// ReplicaSet or a Job when its tolerations run out, and that stays so.
func TaintsToOutlast(p *corev1.Pod, fenced bool) (taints []string) {
	if owner := metav1.GetControllerOfNoCopy(p); owner == nil || owner.Kind != "ReplicaSet" && owner.Kind != "Job" {
		taints = append(taints, corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady)
	}
	if fenced {
		taints = append(taints, v1alpha1.TaintFenced, v1alpha1.TaintOutOfService)
	}
	return slices.DeleteFunc(taints, func(taint string) bool { return storagepods.Tolerates(p, taint) })
}

// Toleration returns what Holdfast gives a pod that has to outlast a taint.
func Toleration(taint string) corev1.Toleration {
	return corev1.Toleration{Key: taint, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute}
}
