// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Constraints are the rules for hosts that Holdfast adds to a pod when it removes the gate. Nobody can change them
// afterwards.
type Constraints struct {
	// Host is the value of kubernetes.io/hostname that the pod is bound to. RuledOut is a Node that it may not run on.
	// Both may be empty.
	Host, RuledOut string
	// Prefers is true if the pod has a preference from [Prefer].
	Prefers bool
}

// Prefixes of the entries of v1alpha1.AnnotationConstraints.
const (
	hostPrefix     = "on="
	ruledOutPrefix = "not-on="
)

// prefersEntry is the entry for [Constraints.Prefers].
const prefersEntry = "prefers"

// AddTo adds the constraints to a pod with the gate. If the pod has a controller, an annotation records those that it did
// not have before.
func (c Constraints) AddTo(p *corev1.Pod) {
	var added []string
	if c.Host != "" && NamedNode(p) == "" && p.Spec.NodeSelector[corev1.LabelHostname] != c.Host {
		if p.Spec.NodeSelector == nil {
			p.Spec.NodeSelector = map[string]string{}
		}
		p.Spec.NodeSelector[corev1.LabelHostname] = c.Host
		added = append(added, hostPrefix+c.Host)
	}
	if c.RuledOut != "" {
		ruleOut(&p.Spec, c.RuledOut)
		added = append(added, ruledOutPrefix+c.RuledOut)
	}
	if c.Prefers {
		added = append(added, prefersEntry)
	}
	if len(added) > 0 && metav1.GetControllerOfNoCopy(p) != nil {
		metav1.SetMetaDataAnnotation(&p.ObjectMeta, v1alpha1.AnnotationConstraints, strings.Join(added, ","))
	}
}

// ruleOut keeps a pod from a Node. Terms are alternatives, so each of them gets the rule.
func ruleOut(pod *corev1.PodSpec, node string) {
	if rules := nodeAffinityOf(pod); rules.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		rules.RequiredDuringSchedulingIgnoredDuringExecution = &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{}}}
	}
	terms := requiredTerms(pod)
	for i := range terms {
		terms[i].MatchFields = append(terms[i].MatchFields, corev1.NodeSelectorRequirement{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpNotIn, Values: []string{node}})
	}
}

// Prefer asks the scheduler for one of these values of kubernetes.io/hostname, as strongly as a preference can.
func Prefer(p *corev1.Pod, hosts []string) {
	const highestWeight = 100
	oneOf := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: hosts}
	term := corev1.PreferredSchedulingTerm{Weight: highestWeight, Preference: corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{oneOf}}}
	rules := nodeAffinityOf(&p.Spec)
	rules.PreferredDuringSchedulingIgnoredDuringExecution = append(rules.PreferredDuringSchedulingIgnoredDuringExecution, term)
}

// nodeAffinityOf returns a pod's node affinity, after adding an empty one if it has none.
func nodeAffinityOf(pod *corev1.PodSpec) *corev1.NodeAffinity {
	if pod.Affinity == nil {
		pod.Affinity = &corev1.Affinity{}
	}
	if pod.Affinity.NodeAffinity == nil {
		pod.Affinity.NodeAffinity = &corev1.NodeAffinity{}
	}
	return pod.Affinity.NodeAffinity
}

func requiredTerms(pod *corev1.PodSpec) []corev1.NodeSelectorTerm {
	if pod.Affinity == nil || pod.Affinity.NodeAffinity == nil || pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution == nil {
		return nil
	}
	return pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
}

// NamedNode returns the Node that a pod has, or that its required node affinity demands by name. It is empty if there is none.
// The pods of a DaemonSet have such an affinity, and so do those that were created with spec.nodeName on a guarded claim.
func NamedNode(p *corev1.Pod) (node string) {
	if p.Spec.NodeName != "" {
		return p.Spec.NodeName
	}
	for i, term := range requiredTerms(&p.Spec) {
		if i > 0 && nodeIn(term) != node { // terms are alternatives
			return ""
		}
		node = nodeIn(term)
	}
	return node
}

func nodeIn(term corev1.NodeSelectorTerm) string {
	for _, field := range term.MatchFields {
		if field.Key == metav1.ObjectNameField && field.Operator == corev1.NodeSelectorOpIn && len(field.Values) == 1 {
			return field.Values[0]
		}
	}
	return ""
}

// Replaceable reports whether a pod is past the gate, has no host yet, and has a controller that would create another.
func Replaceable(p *corev1.Pod) bool {
	return awaitsScheduler(p) && metav1.GetControllerOfNoCopy(p) != nil
}

// RecordedConstraints returns what [Constraints.AddTo] has recorded on a pod.
func RecordedConstraints(p *corev1.Pod) (c Constraints) {
	for entry := range strings.SplitSeq(p.Annotations[v1alpha1.AnnotationConstraints], ",") {
		if host, is := strings.CutPrefix(entry, hostPrefix); is {
			c.Host = host
		}
		if node, is := strings.CutPrefix(entry, ruledOutPrefix); is {
			c.RuledOut = node
		}
		c.Prefers = c.Prefers || entry == prefersEntry
	}
	return c
}

// Ends of the messages with which releases without v1alpha1.AnnotationConstraints admitted pods. No present message may
// end like them: a pod whose template has such a rule would be replaced again and again.
const (
	releasedJoined = ", where its volumes are in use"
	releasedAlone  = ": no other pod uses its volumes"
)

// UnrecordedConstraints returns the constraints that a release without the annotation may have added to a pod, except
// those of its template. The template is empty if it is not known.
func UnrecordedConstraints(p *corev1.Pod, template *corev1.PodSpec) (c Constraints) {
	i := slices.IndexFunc(p.Status.Conditions, func(is corev1.PodCondition) bool {
		return is.Type == v1alpha1.ConditionLetIn && is.Status == corev1.ConditionTrue
	})
	if i < 0 {
		return c
	}
	joined, alone := strings.HasSuffix(p.Status.Conditions[i].Message, releasedJoined), strings.HasSuffix(p.Status.Conditions[i].Message, releasedAlone)
	if joined && template.NodeSelector[corev1.LabelHostname] == "" {
		c.Host = p.Spec.NodeSelector[corev1.LabelHostname]
	}
	if node := lastRuledOut(&p.Spec); (joined || alone) && node != lastRuledOut(template) {
		c.RuledOut = node
	}
	return c
}

// lastRuledOut returns the Node in a rule that has the form and the place of one from [ruleOut], or "".
func lastRuledOut(pod *corev1.PodSpec) string {
	terms := requiredTerms(pod)
	if len(terms) == 0 || len(terms[0].MatchFields) == 0 {
		return ""
	}
	last := terms[0].MatchFields[len(terms[0].MatchFields)-1]
	if last.Operator != corev1.NodeSelectorOpNotIn || len(last.Values) != 1 {
		return ""
	}
	return last.Values[0]
}
