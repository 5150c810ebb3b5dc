// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
)

// deviceWarning is what a fence driver warns of in one method of a FencingProfile.
type deviceWarning struct{ profile, method, words string }

// deviceFindings has one finding for each warning of a fence device, however many of the app's hosts it concerns.
func (a *Adviser) deviceFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	var hosts []string
	for _, p := range s.LivePods() {
		if p.Spec.NodeName != "" {
			hosts = append(hosts, p.Spec.NodeName)
		}
	}
	slices.Sort(hosts)
	hostsOf := map[deviceWarning][]string{}
	for _, host := range slices.Compact(hosts) {
		for _, w := range a.deviceWarnings(ctx, host) {
			hostsOf[w] = append(hostsOf[w], host)
		}
	}
	for w, concerned := range hostsOf {
		whose := concerned[0]
		if more := len(concerned) - 1; more > 0 {
			whose += fmt.Sprintf(" and %d more", more)
		}
		out = append(out, finding(v1alpha1.ReasonDeviceWarning, "", "method %s of FencingProfile %s warns for node %s: %s",
			w.method, w.profile, whose, w.words))
	}
	return out
}

// deviceWarnings returns the warnings of all methods of a host, as the last check of its profile has found them. The
// condition FencingReady tells of a host without a Node or a profile.
func (a *Adviser) deviceWarnings(ctx context.Context, host string) (out []deviceWarning) {
	profile := a.profileOf(ctx, host)
	if profile == nil {
		return nil
	}
	for _, list := range [][]v1alpha1.HostReadiness{profile.Status.Readiness, profile.Status.OtherMethods} {
		for i := range list {
			if h := &list[i]; h.NodeName == host && h.Reason == v1alpha1.ReasonDeviceWarning {
				out = append(out, deviceWarning{profile.Name, h.Method, h.Message})
			}
		}
	}
	return out
}

// profileOf returns nil for a host without a Node, or without exactly one profile.
func (a *Adviser) profileOf(ctx context.Context, host string) *v1alpha1.FencingProfile {
	var node corev1.Node
	if a.Cache.Get(ctx, client.ObjectKey{Name: host}, &node, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	profile, err := fenceprofile.Of(ctx, a.Cache, &node)
	if err != nil {
		return nil
	}
	return profile
}
