// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

const ifDark = "dies together with its BMC or hypervisor, as after a pulled cord, "

// describeDark words the forecasts for a node that goes dark: one for each proof without a device that it has, or else that for an
// app with default settings. host is the node with such an app.
func (p *planner) describeDark(n *corev1.Node, host forecast.Host, pod forecast.Pod) (sentences []string) {
	onRBD, others := onlyRBD(pod)
	plain := host.IfDark(pod)
	if plain.Outcome != forecast.Moves && host.Bans() && len(onRBD.Volumes) > 0 {
		banned := p.hostLike(n, onRBD, v1alpha1.MinimumProofDetached)
		banned.ResetWithin = 0
		r := banned.After(forecast.Dark, onRBD)
		sentence := "With onHostLoss.minimumProof Detached, and only RBD images that the kernel maps: if the node " + ifDark + withTerms(r)
		if r.Outcome == forecast.Moves {
			sentence += fmt.Sprintf(" A node that runs the controller of csi-addons, or the leader of its sidecars, may take %s more.", forecast.ControllerWait.Takes)
		}
		if len(others) > 0 {
			sentence += " A node with a guarded volume of " + some(others) + " gets no such proof."
		}
		sentences = append(sentences, sentence)
	}
	if plain.Outcome != forecast.Moves && host.ResetWithin > 0 {
		r := p.hostLike(n, pod, v1alpha1.MinimumProofSelfFenced).IfDark(pod)
		sentences = append(sentences, "With onHostLoss.minimumProof SelfFenced, and an armed watchdog: if the node "+ifDark+withTerms(r)+remedyOf("To change that", r)+
			" A long outage of the API server resets every node that has a persistent volume mounted.")
	}
	if len(sentences) > 0 {
		return sentences
	}
	sentence := "If it " + ifDark + plain.Message + "." + remedyOf("To change that", plain)
	if len(others) > 0 && len(onRBD.Volumes) > 0 && p.hasKernelRBD() {
		if r := p.hostLike(n, onRBD, v1alpha1.MinimumProofPowerOff).IfDark(onRBD); r.Step == forecast.AddBlocklist {
			sentence += remedyOf("For nodes whose guarded volumes are all on Ceph RBD", r)
		}
	}
	return []string{sentence}
}

// onlyRBD returns the pod without its other volumes, and their drivers.
func onlyRBD(pod forecast.Pod) (_ forecast.Pod, others []string) {
	pod.Volumes = slices.DeleteFunc(slices.Clone(pod.Volumes), func(v evidence.Volume) bool {
		if !isRBD(v.Driver) {
			others = append(others, v.Driver)
		}
		return !isRBD(v.Driver)
	})
	return pod, others
}

func withTerms(r forecast.Result) string {
	if len(r.Terms) == 0 {
		return withLinks(r.Message) + "."
	}
	return r.Message + ". That is " + termsOf(r) + "."
}

func remedyOf(purpose string, r forecast.Result) string {
	if r.Remedy == "" {
		return ""
	}
	return " " + purpose + ", " + withLinks(r.Remedy) + "."
}

func withLinks(words string) string { return strings.ReplaceAll(words, "docs/", manual("")) }
