// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leaders

import (
	"context"
	"slices"
	"strconv"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/forecast"
)

// RateFlag sets the requests a second of a CSI attacher.
const RateFlag = "--kube-api-qps"

// AttacherRate returns the requests a second of the slowest attacher that holds one of these Leases. That is the default if there is
// none, or if a holder is no pod that can be read.
func AttacherRate(ctx context.Context, live client.Reader, leases []coordinationv1.Lease) float64 {
	if len(leases) == 0 {
		return forecast.DefaultAttacherRate
	}
	var rates []float64
	for _, lease := range leases {
		var holder corev1.Pod
		key := client.ObjectKey{Namespace: lease.Namespace, Name: ptr.Deref(lease.Spec.HolderIdentity, "")}
		if live.Get(ctx, key, &holder) != nil {
			return forecast.DefaultAttacherRate
		}
		rates = append(rates, rateOf(&holder))
	}
	return slices.Min(rates)
}

// rateOf reads the flag of the attacher's container. The other sidecars of its pod have the same flag.
func rateOf(p *corev1.Pod) float64 {
	for _, c := range p.Spec.Containers {
		if !strings.Contains(c.Name+c.Image, "attacher") {
			continue
		}
		args := strings.Fields(strings.ReplaceAll(strings.Join(slices.Concat(c.Command, c.Args), " "), "=", " "))
		if i := slices.Index(args, RateFlag); i >= 0 && i+1 < len(args) {
			if rate, err := strconv.ParseFloat(args[i+1], 64); err == nil && rate >= 1 {
				return rate
			}
		}
	}
	return forecast.DefaultAttacherRate
}
