// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Claim is one entry of the annotation guard.holdfast.dev/claims: an app, a claim that it guards, and the name of the
// only pod that may start on the claim without the gate guard.holdfast.dev/newcomer.
//
// A Name that ends in "*" covers the claims of a StatefulSet's ordinals: the text before the star, followed by digits
// only. A "*" at the end of ExpectedPod stands for the same digits. See [OrdinalClaims] and [OrdinalPods]. Without
// ExpectedPod, every pod on the claim must wait at the gate.
type Claim struct{ App, Name, ExpectedPod string }

// Readers stands in the place of the expected pod in an entry of the annotation guard.holdfast.dev/shared. The claim is
// then shared only with pods that mount it read-only.
const Readers = "readers"

// OrdinalClaims returns the name that covers all claims of a StatefulSet's claim template, including those of future
// ordinals.
func OrdinalClaims(template, statefulSet string) string { return template + "-" + statefulSet + "-*" }

// OrdinalPods returns the expected pods for the claims of [OrdinalClaims].
func OrdinalPods(statefulSet string) string { return statefulSet + "-*" }

// SetList sets an annotation of a Namespace to a formatted list, or removes it if the list is empty.
func SetList(ns *corev1.Namespace, annotation, list string) {
	if list == "" {
		delete(ns.Annotations, annotation)
		return
	}
	metav1.SetMetaDataAnnotation(&ns.ObjectMeta, annotation, list)
}

// IsName reports whether a claim or a pod can have this name. Kubernetes takes any text where one object refers to another, and
// text that is no name must not get into a list, a key or a request. It is called for each volume of each pod, and so uses no regexp.
func IsName(text string) bool {
	isOdd := func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-' && r != '.' }
	fits := text != "" && len(text) <= validation.DNS1123SubdomainMaxLength
	return fits && text == strings.Trim(text, "-.") && !strings.ContainsFunc(text, isOdd)
}

// withNames returns the entry without text that is no name. ok is false if its app or its claim cannot exist. If only its pod cannot,
// the claim stays guarded, and expects no pod.
func (c Claim) withNames() (_ Claim, ok bool) {
	isPattern := func(text string) bool {
		return IsName(text) || (strings.HasSuffix(text, "*") && IsName(text[:len(text)-1]+"0"))
	}
	if !isPattern(c.ExpectedPod) {
		c.ExpectedPod = ""
	}
	return c, IsName(c.App) && len(c.App) <= validation.LabelValueMaxLength && isPattern(c.Name)
}

// FormatClaims formats the annotation guard.holdfast.dev/claims. If several entries match a pod, the first one counts.
// It leaves out the entries of claims that cannot exist.
func FormatClaims(claims []Claim) string {
	entries := make([]string, 0, len(claims))
	for _, c := range claims {
		c, ok := c.withNames()
		if !ok {
			continue
		}
		entry := c.App + "=" + c.Name
		if c.ExpectedPod != "" {
			entry += "@" + c.ExpectedPod
		}
		entries = append(entries, entry)
	}
	return strings.Join(entries, ",")
}

// ParseClaims parses the annotation guard.holdfast.dev/claims. It skips the entries that [FormatClaims] would not write.
// Versions before 0.9.0 may have written such.
func ParseClaims(annotation string) []Claim {
	return parseClaims(annotation, func(string) bool { return true })
}

// ParseClaimsOf is [ParseClaims] for the entries of one app. Those of other apps cost no memory.
func ParseClaimsOf(app, annotation string) []Claim {
	return parseClaims(annotation, func(of string) bool { return of == app })
}

func parseClaims(annotation string, wanted func(app string) bool) (claims []Claim) {
	for e := range strings.SplitSeq(annotation, ",") {
		if app, claim, ok := strings.Cut(strings.TrimSpace(e), "="); ok && wanted(strings.TrimSpace(app)) {
			name, pod, _ := strings.Cut(claim, "@")
			if c, ok := (Claim{App: strings.TrimSpace(app), Name: name, ExpectedPod: pod}).withNames(); ok {
				claims = append(claims, c)
			}
		}
	}
	return claims
}

// Stem returns the part of a name that an entry has in common with every claim that it covers. It is never empty.
func Stem(name string) string { return strings.TrimRight(name, "*0123456789") + "*" }

// AppOf returns the app that guards a pod with the given claims, or "". The policies compute the same. The manager
// labels pods by it if the API server has no MutatingAdmissionPolicy.
func AppOf(annotation string, claimNames []string) string {
	for _, c := range ParseClaims(annotation) {
		for _, name := range claimNames {
			if c.Covers(name) {
				return c.App
			}
		}
	}
	return ""
}

// MustWait reports whether a pod with the given name and claims must wait at the gate guard.holdfast.dev/newcomer. It
// must, unless it is the expected pod in every entry that covers one of its claims. A pod without a name yet is never
// the expected one. The policies compute the same.
func MustWait(annotation, podName string, claimNames []string) bool {
	return MustWaitBy(ParseClaims(annotation), podName, claimNames...)
}

// MustWaitBy is [MustWait] for a list that is parsed.
func MustWaitBy(list []Claim, podName string, claimNames ...string) bool {
	for _, c := range list {
		for _, name := range claimNames {
			if digits, covers := c.covers(name); covers && !c.expects(podName, digits) {
				return true
			}
		}
	}
	return false
}

// IsCanary reports whether this is the entry of the canary's claim, which no app accounts for.
func (c Claim) IsCanary() bool { return c == Claim{App: canaryApp, Name: canaryClaim} }

// Covers reports whether the entry covers the claim.
func (c Claim) Covers(name string) bool {
	_, ok := c.covers(name)
	return ok
}

// covers reports whether the entry covers the claim, and returns the digits that the star stands for.
func (c Claim) covers(name string) (digits string, ok bool) {
	if name == c.Name {
		return "", true
	}
	stem, pattern := strings.CutSuffix(c.Name, "*")
	digits, ok = strings.CutPrefix(name, stem)
	return digits, pattern && ok && digits != "" && strings.Trim(digits, "0123456789") == ""
}

func (c Claim) expects(podName, digits string) bool {
	if stem, pattern := strings.CutSuffix(c.ExpectedPod, "*"); pattern {
		return digits != "" && podName == stem+digits
	}
	return podName != "" && podName == c.ExpectedPod
}

// Hold is one entry of the annotation guard.holdfast.dev/held: a held pod and its HostIncident.
type Hold struct{ Pod, Incident string }

// IsCanary reports whether this is the entry of the held canary. It stays between two proofs, without its pod.
func (h Hold) IsCanary() bool { return h == Hold{Pod: canaryHeld, Incident: canaryIncident} }

// Evictable reports whether the incident that holds a pod lets others evict it. The policies compute the same.
func Evictable(pod metav1.Object) bool {
	incident := pod.GetLabels()[v1alpha1.LabelHold]
	return incident != "" && pod.GetAnnotations()[v1alpha1.AnnotationEvictable] == incident
}

// FormatHeld formats the annotation guard.holdfast.dev/held.
func FormatHeld(holds []Hold) string {
	entries := make([]string, 0, len(holds))
	for _, h := range holds {
		entries = append(entries, h.Pod+"="+h.Incident)
	}
	return strings.Join(entries, ",")
}

// ParseHeld parses the annotation guard.holdfast.dev/held. An entry without "=" has an unknown incident, as in the
// eviction policy.
func ParseHeld(annotation string) []Hold {
	var holds []Hold
	for _, e := range entries(annotation) {
		pod, incident, _ := strings.Cut(e, "=")
		holds = append(holds, Hold{Pod: pod, Incident: incident})
	}
	return holds
}

func entries(annotation string) []string {
	var trimmed []string
	for e := range strings.SplitSeq(annotation, ",") {
		if e = strings.TrimSpace(e); e != "" {
			trimmed = append(trimmed, e)
		}
	}
	return trimmed
}
