// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fenceprofile

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

// MethodsOf returns the fencing methods of a host for a forecast, as the last check of its profile has found them. hasDevices
// reports whether a method has devices for the host. The profile may be nil.
func MethodsOf(profile *v1alpha1.FencingProfile, node *corev1.Node, hasDevices func(v1alpha1.FencingMethod) bool) (out []forecast.Method) {
	if profile == nil {
		return nil
	}
	for _, l := range profile.Spec.Levels {
		for _, m := range l.Methods {
			method := forecast.Method{Name: m.Name, Timeout: seconds(m.TimeoutSeconds), Settle: seconds(m.SettleSeconds),
				Location: LocationOf(m, node.Name)}
			switch {
			case m.Detach != nil:
				method.Detaches = DetachDrivers(m.Detach)
			case m.Blocklist != nil:
				method.Blocklists = true
			case hasDevices(m):
				method.Problem = problemOf(profile, node.Name, m.Name)
				method.Erases, method.Reboots = erasureOf(profile, node.Name, m.Name)
			default:
				continue
			}
			out = append(out, method)
		}
	}
	return out
}

// problemOf returns the reason why a method of a host is not ready, or "".
func problemOf(profile *v1alpha1.FencingProfile, host, method string) string {
	problem := "it has not been read yet"
	for _, list := range [][]v1alpha1.HostReadiness{profile.Status.Readiness, profile.Status.OtherMethods} {
		for i := range list {
			switch h := &list[i]; {
			case h.NodeName != host:
			case h.Method != method && h.Method != "" && h.Ready == "True":
				problem = "" // the list of further methods may lack those that are ready
			case h.Method != method && h.Method != "":
			case h.Ready == "True":
				return ""
			default:
				return h.Reason
			}
		}
	}
	return problem
}

// erasureOf returns what a method's Off command erases of a host. The list of further methods may lack the host, and another
// host's entry then stands for it.
func erasureOf(profile *v1alpha1.FencingProfile, host, method string) (erases string, reboots bool) {
	for _, list := range [][]v1alpha1.HostReadiness{profile.Status.Readiness, profile.Status.OtherMethods} {
		for i := range list {
			if h := &list[i]; h.Method == method && h.NodeName == host {
				return h.Erases, h.Reboots
			} else if h.Method == method {
				erases, reboots = h.Erases, h.Reboots
			}
		}
	}
	return erases, reboots
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
