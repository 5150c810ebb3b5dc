// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

func (l *look) gatherNode(ctx context.Context) {
	var node corev1.Node
	host := &l.Seen.Host
	answered, err := request(ctx, func(c context.Context) error { return l.from.Get(c, types.NamespacedName{Name: host.Node}, &node) })
	if l.how == live && answered {
		l.api.Answered()
	}
	seen := evidence.Node{Missing: answered && apierrors.IsNotFound(err), At: l.Clock.Instant()}
	if err == nil {
		l.Node, l.kubelet = &node, observation.KubeletOf(&node)
		l.Leases.ObserveNode(&node, l.startedAt, l.how == live)
		fillNode(&seen, &node)
		seen.StatusSeen, seen.StatusNotBefore = l.Leases.LastStatus(node.Name)
		host.NodeUID, host.BootID, host.SystemUUID, host.ProviderID = seen.UID, seen.BootID, seen.SystemUUID, node.Spec.ProviderID
	}
	if seen.Read = err == nil || seen.Missing; seen.Read {
		seen = l.Memory.ObserveNode(seen, l.how == live)
		l.Seen.Asked.Maintenance = true
		l.Seen.Maintenance = l.Memory.ObserveMaintenance(maintenanceOf(&node, l.Clock.Now()), seen.At)
	}
	if !seen.Read {
		logf.FromContext(ctx).Info("Cannot read the Node", "because", err.Error())
	}
	if *host = l.Memory.Identify(*host); l.Journal != nil {
		*host = l.Journal.Host(*host)
	}
	seen.FencedTaintOutdated = seen.FencedTaint && !journal.NamesBoot(fencedBy(l.Node), *host)
	l.Seen.Node = seen
}

func fillNode(seen *evidence.Node, node *corev1.Node) {
	seen.UID, seen.BootID, seen.SystemUUID = string(node.UID), observation.BootID(node), observation.SystemUUID(node)
	for _, c := range node.Status.Conditions {
		if c.Type != corev1.NodeReady {
			continue
		}
		seen.ReadyReason = foreign.Text(c.Reason)
		seen.Ready = map[corev1.ConditionStatus]evidence.Ready{
			corev1.ConditionTrue: evidence.ReadyTrue, corev1.ConditionFalse: evidence.ReadyFalse, corev1.ConditionUnknown: evidence.ReadyUnknown,
		}[c.Status]
		seen.RuntimeDown = c.Status == corev1.ConditionFalse && runtimeDown(c.Message)
		seen.ShuttingDown = c.Status == corev1.ConditionFalse && announcesShutdown(c.Message)
	}
	seen.RebootPlanned, seen.Cordoned = nodefacts.RebootPlanned(node), node.Spec.Unschedulable
	seen.FencedTaint = slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == v1alpha1.TaintFenced && t.Effect == corev1.TaintEffectNoExecute
	})
	seen.OutOfService = hasTaint(node, v1alpha1.TaintOutOfService)
	seen.ForeignOutOfService = seen.OutOfService && !OwnsOutOfService(node)
}

// maintenanceOf returns the maintenance that a Node's annotation declares. An invalid value does not count; the
// maintenance controller removes it.
func maintenanceOf(node *corev1.Node, now time.Time) evidence.Maintenance {
	left, _, err := v1alpha1.ParseMaintenance(node.Annotations[v1alpha1.AnnotationMaintenance], now)
	return evidence.Maintenance{Set: err == nil, Left: left}
}

// OutOfService is the taint as Kubernetes documents it. Administrators and cloud controllers set the same one, so only
// v1alpha1.AnnotationTaints tells whose it is.
var OutOfService = corev1.Taint{Key: v1alpha1.TaintOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}

func hasTaint(node *corev1.Node, key string) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == key })
}

// OwnsOutOfService reports whether the Node has an out-of-service taint that Holdfast has set. Releases without the
// annotation set it only beside their fenced taint.
func OwnsOutOfService(node *corev1.Node) bool {
	there := slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == OutOfService.Key && t.Value == OutOfService.Value
	})
	if own, listed := node.Annotations[v1alpha1.AnnotationTaints]; listed {
		return there && slices.Contains(strings.Split(own, ","), OutOfService.Key)
	}
	return there && hasTaint(node, v1alpha1.TaintFenced)
}

// fencedBy returns the name of the incident that tainted the Node.
func fencedBy(node *corev1.Node) string {
	if node == nil {
		return ""
	}
	for _, t := range node.Spec.Taints {
		if t.Key == v1alpha1.TaintFenced {
			return t.Value
		}
	}
	return ""
}
