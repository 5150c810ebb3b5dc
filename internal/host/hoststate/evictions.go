// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// gatherEvictions finds the pods that Kubernetes would have evicted by now, and those that an operator runs.
func (l *look) gatherEvictions() {
	if l.Journal == nil || l.Node == nil {
		return
	}
	for i := range l.Seen.Writers {
		writer := &l.Seen.Writers[i]
		p := l.Pods[writer.UID]
		writer.OfOperator = l.workloadOf(writer.App).RunsByOperator(p)
		writer.EvictionDue = slices.ContainsFunc(l.Node.Spec.Taints, func(t corev1.Taint) bool { return evicts(t, p, l.Clock.Now()) })
	}
}

// evicts reports whether a taint is one that Kubernetes gives a Node that is not Ready, and the pod's toleration of it is
// over.
func evicts(t corev1.Taint, p *corev1.Pod, now time.Time) bool {
	if t.Effect != corev1.TaintEffectNoExecute || t.TimeAdded == nil ||
		t.Key != corev1.TaintNodeUnreachable && t.Key != corev1.TaintNodeNotReady {
		return false
	}
	span, limited := tolerates(p, t)
	return limited && now.Sub(t.TimeAdded.Time) >= span
}

// longestToleration keeps a number of seconds from overflowing.
const longestToleration = 100 * 365 * 24 * time.Hour

// tolerates returns for how long a pod tolerates a NoExecute taint, unless it does for ever. As in Kubernetes, the first
// toleration that matches counts.
func tolerates(p *corev1.Pod, t corev1.Taint) (span time.Duration, limited bool) {
	for _, toleration := range p.Spec.Tolerations {
		if toleration.ToleratesTaint(klog.Background(), &t, true) {
			seconds := min(max(0, ptr.Deref(toleration.TolerationSeconds, 0)), int64(longestToleration/time.Second))
			return time.Duration(seconds) * time.Second, toleration.TolerationSeconds != nil
		}
	}
	return 0, true
}

// taintsOfLostHosts say that a host may be dead. Only an incident moves a pod for that.
var taintsOfLostHosts = []string{corev1.TaintNodeUnreachable, v1alpha1.TaintOutOfService, v1alpha1.TaintFenced}

// gatherExpulsions finds out when the pods' tolerations of the Node's other NoExecute taints end.
func (l *look) gatherExpulsions() {
	var all []memory.Toleration
	for _, t := range cmp.Or(l.Node, &corev1.Node{}).Spec.Taints {
		if t.Effect != corev1.TaintEffectNoExecute || slices.Contains(taintsOfLostHosts, t.Key) {
			continue
		}
		for uid, p := range l.Pods {
			if span, limited := tolerates(p, t); limited {
				all = append(all, memory.Toleration{PodUID: uid, Taint: t.Key, For: span})
			}
		}
	}
	l.Memory.AddExpulsions(all, &l.Seen, l.Clock.Instant())
}
