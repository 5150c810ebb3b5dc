// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A claim for one node is exposed if no attachment keeps a second node from its volume, as on NFS. Where no gate can be added, only
// a refusal keeps the writers of such a claim on one node. The annotation guard.holdfast.dev/shared lists these claims, and the
// workloads that the refusal spares. See docs/adr/0022-refuse-where-no-gate-can-be-added.md.

// Nobody stands in the place of the expected pod in the entry of an exposed claim. Each workload that is spared has a further entry,
// with its [WorkloadKey] in that place. Both must pass [IsName], or the entry would be read as that of a claim which all may share.
const Nobody = "nobody"

// claimHasWriter: Before Kubernetes 1.36, a pod that would write to a guarded `ReadWriteOnce` claim cannot be created beside
// another writer, if no attachment would keep it from another node. Workloads that shared the claim before are exempt.
//
// Remedy: Mount the claim read-only, or give the workloads of both pods the scheduling gate
// `guard.holdfast.dev/newcomer`. See docs/workloads/shared-volumes.md#before-kubernetes-136.
var claimHasWriter = rule{
	name:       "ClaimHasWriter",
	operations: on(create),
	allow:      "variables.mayStart || !variables.mayRun || variables.written.size() == 0 || variables.overriddenAtBirth",
	message: "'creating ' + variables.pod + ' is refused: " + wouldWrite + "' + variables.written[0] + ' beside pod ' + params.metadata.name + ', and nothing would keep " +
		"it from another node. Mount the claim read-only, or give the workloads of both pods the scheduling gate " + v1alpha1.GateNewcomer + ", which keeps them on one node. " +
		"Controllers try again by themselves. ' + " + birthOverride,
}

// wouldWrite precedes the name of the claim in a refusal.
const wouldWrite = "it would write to claim "

// RefusedClaim returns the claim that a refusal by the rule ClaimHasWriter names, or "" for any other text.
func RefusedClaim(text string) string {
	_, refusal, _ := strings.Cut(text, claimHasWriter.messagePrefix())
	_, rest, _ := strings.Cut(refusal, wouldWrite)
	claim, _, _ := strings.Cut(rest, " ")
	return claim
}

// writerVariables returns these variables, for a new pod and another one, params:
//
//   - mayRun: whether the other pod has a node, or may get one at any moment. One with the new pod's name does not count, because
//     the API server's own answer, that the name is taken, is what controllers expect
//   - workload: the [WorkloadOf] the new pod
//   - written: the exposed claims to which both would write, unless that workload is spared
func writerVariables() []variable {
	listed := func(who string) string {
		return "variables.matching.exists(g, " + covers + " && g[0] + '=' + g[1] + '@' + " + who + " in variables.shared)"
	}
	writes := func(root string) string {
		return root + ".spec.volumes.exists(v, has(v.persistentVolumeClaim) && v.persistentVolumeClaim.claimName == c && !" + mountedReadOnly(root) + ")"
	}
	return []variable{
		{"mayRun", "params.metadata.name != variables.called && !variables.doubtful && !has(params.metadata.deletionTimestamp)" +
			" && !(" + quote(v1alpha1.GateNewcomer) + " in " + gatesOf("params") + ")"},
		{"workload", workloadOfNewPod()},
		{"written", "variables.contested.filter(c, " + writes("params") + " && " + writes("object") +
			" && " + listed(quote(Nobody)) + " && !" + listed("variables.workload") + ")"},
	}
}

// Exposure is what the annotation guard.holdfast.dev/shared says about one claim, by the entries of all apps.
type Exposure struct {
	// Listed is true if second writers are refused.
	Listed bool
	// Spared has the keys of the workloads that are not, sorted.
	Spared []string
}

// ExposureOf returns what the entries of the annotation say about a claim.
func ExposureOf(shared []Claim, claim string) (e Exposure) {
	for _, entry := range shared {
		switch {
		case !entry.Covers(claim):
		case entry.ExpectedPod == Nobody:
			e.Listed = true
		case strings.Contains(entry.ExpectedPod, "."):
			e.Spared = append(e.Spared, entry.ExpectedPod)
		}
	}
	slices.Sort(e.Spared)
	e.Spared = slices.Compact(e.Spared)
	return e
}

// generatedOwners are the controllers of pods that a workload names after itself: by the hash of a template, or by a time.
var generatedOwners = []struct {
	kind, workloadKind string
	suffix             *regexp.Regexp
}{
	{"ReplicaSet", "deployment", regexp.MustCompile(`-[4-9bcdf]{5,10}$`)},
	{"Job", "cronjob", regexp.MustCompile(`-[0-9]{8,}$`)},
}

// WorkloadKey returns "kind.name" of the workload behind the controller of a pod, such as "cronjob.backup".
func WorkloadKey(kind, name string) string {
	for _, g := range generatedOwners {
		if kind == g.kind && g.suffix.MatchString(name) {
			return g.workloadKind + "." + name[:strings.LastIndex(name, "-")]
		}
	}
	return strings.ToLower(kind) + "." + name
}

// WorkloadOf returns the [WorkloadKey] of a pod. One without a controller is its own workload. The policies compute the same.
func WorkloadOf(pod metav1.Object) string {
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		return WorkloadKey(owner.Kind, owner.Name)
	}
	return WorkloadKey("Pod", pod.GetName())
}

func workloadOfNewPod() string {
	var key strings.Builder
	for _, g := range generatedOwners {
		fmt.Fprintf(&key, "o.kind == %s && o.name.matches(%s) ? %s + o.name.substring(0, o.name.lastIndexOf('-')) : ",
			quote(g.kind), quote(g.suffix.String()), quote(g.workloadKind+"."))
	}
	key.WriteString("o.kind.lowerAscii() + '.' + o.name")
	controllers := "(has(object.metadata.ownerReferences) ? object.metadata.ownerReferences : []).filter(o, has(o.controller) && o.controller)"
	return "(" + controllers + ".map(o, " + key.String() + ") + ['pod.' + variables.called])[0]"
}
