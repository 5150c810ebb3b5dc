// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// This file writes the plan's remedies into status.steps, with their commands for a POSIX shell.

// ReasonPlaceholder stands for the reason in an attesting command. It is shorter than the API server accepts.
const ReasonPlaceholder = "HOW YOU KNOW"

// maxSteps is the schema's limit.
const maxSteps = 10

func steps(seen *evidence.Snapshot, policy verdict.Policy, remedies []advice.Remedy) (out []v1alpha1.HelpStep) {
	for _, r := range remedies[:min(len(remedies), maxSteps)] {
		out = append(out, v1alpha1.HelpStep{Kind: v1alpha1.HelpKind(r.Kind), Text: foreign.Cut(r.Text, foreign.MaxMessage), Command: command(seen, policy, r),
			Target: foreign.Text(r.Target)})
	}
	return out
}

func command(seen *evidence.Snapshot, policy verdict.Policy, r advice.Remedy) string {
	host := seen.Host
	switch r.Kind {
	case advice.DoAttest:
		return attestation(seen, policy)
	case advice.DoAttestReturn:
		return attestation(seen, policy, field(" returnedAs", r.Target))
	case advice.DoConfirmOff:
		return attestation(seen, verdict.Policy{}, field(" confirmsOff", r.Target))
	case advice.DoAttestRemoval:
		return attestation(seen, verdict.Policy{}, field(" machineRemoved", host.SystemUUID))
	case advice.DoApprove:
		return "kubectl annotate --overwrite hostincident " + Word(seen.Journal.Name) + " " + Word(v1alpha1.AnnotationApproved+"="+host.BootID)
	case advice.DoBoot:
		if r.Target == "" {
			return ""
		}
		return "kubectl patch settings.longhorn.io auto-salvage -n " + Word(r.Target) + " --type merge -p " + Word(`{"value":"false"}`)
	case advice.DoCreateNode:
		return create(Word("apiVersion: v1"), Word("kind: Node"), Word("metadata:"), field(" name", host.Node))
	case advice.DoDeleteNode:
		return "kubectl delete node " + Word(host.Node)
	case advice.DoEndMaintenance:
		return "kubectl annotate node " + Word(host.Node) + " " + v1alpha1.AnnotationMaintenance + "-"
	case advice.DoRaiseBudget:
		return patchConfig(`"fenceBudget":{"count":` + r.Target + `}`)
	case advice.DoRaiseBlindness:
		return patchConfig(`"blindness":{"staleHostsPercent":` + r.Target + `}`)
	case advice.DoDeletePod:
		namespace, name, _ := strings.Cut(r.Target, "/")
		return "kubectl delete pod --force -n " + Word(namespace) + " " + Word(name)
	case advice.DoRepairStorage:
		if r.Target == "" {
			return ""
		}
		return "kubectl describe volumeattachment " + Word(r.Target)
	default:
		return ""
	}
}

// attestation returns the command that creates a HostAttestation. It overrides minimumProof only if an app needs that. The reason and
// the user are block scalars, so that they may have any character.
func attestation(seen *evidence.Snapshot, policy verdict.Policy, more ...string) string {
	incident := seen.Journal.Name
	lines := slices.Concat([]string{Word("apiVersion: " + v1alpha1.GroupVersion.String()), Word("kind: HostAttestation"), Word("metadata:"), field(" generateName", incident+"-"),
		Word("spec:"), field(" nodeName", seen.Host.Node), field(" bootID", seen.Host.BootID), Word(" reason: |-"), `"  $REASON"`}, more)
	if policy.Any(func(s verdict.Settings) bool { return s.MinimumProof > evidence.StrengthAttested }) {
		lines = append(lines, Word(" override:"), field("  incident", incident), Word("  user: |-"), `"   $(kubectl auth whoami -o 'jsonpath={.status.userInfo.username}')"`)
	}
	return `REASON="` + ReasonPlaceholder + `"; ` + create(lines...)
}

// create takes one word of the shell for each line of a manifest.
func create(lines ...string) string {
	return `printf '%s\n' ` + strings.Join(lines, " ") + " | kubectl create -f -"
}

func patchConfig(setting string) string {
	return "kubectl patch guardconfig " + v1alpha1.GuardConfigName + " --type merge -p " + Word(`{"spec":{`+setting+`}}`)
}

// field returns a line of YAML as a word of the shell. A kubelet may report any text as its boot ID or system UUID.
func field(key, value string) string {
	quoted, _ := json.Marshal(value) // a string always has that form
	return Word(key + ": " + string(quoted))
}

// Word quotes a text for the shell, on one line.
func Word(text string) string {
	return "'" + strings.NewReplacer("'", `'\''`, "\n", " ").Replace(text) + "'"
}
