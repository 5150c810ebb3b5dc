// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The schemas of released fields cannot be narrowed, because OLM checks every stored object against a new CRD. So the
// fields without a limit in their schema get one here. See docs/reference/sizes.md.

// Limits in bytes that other packages need too.
const (
	// MaxPodSelector is for a selector of pods.
	MaxPodSelector = 32 << 10
	// MaxPortName is for the name of a port. That of a container has at most 15 characters.
	MaxPortName = 63
)

// Limit bounds one field of Holdfast's kinds.
type Limit struct {
	// Kind is empty if the limit applies to all kinds.
	Kind  string
	Field string
	Bytes int

	remedy string
	// cel is an expression for the size of the field of ROOT, and size computes it in Go. They may differ by the spaces
	// after commas, which only cel counts.
	cel  string
	size func(metav1.Object) int
	// growsWithEdits is true if the API server enlarges the field when somebody edits another. An object that is past such a
	// limit already is not checked, or it could not be edited at all.
	growsWithEdits bool
}

const (
	kindApp     = "GuardedStatefulApp"
	kindProfile = "FencingProfile"
	kindConfig  = "GuardConfig"
)

// Limits returns all limits.
func Limits() []Limit { return slices.Clone(limits) }

var limits = []Limit{
	{Field: "metadata.labels", Bytes: 16 << 10, remedy: "remove some",
		cel: sizeOfField("metadata", "labels"), size: func(o metav1.Object) int { return JSONSize(o.GetLabels()) }},
	{Field: "metadata.finalizers", Bytes: 4 << 10, remedy: "remove some",
		cel: sizeOfField("metadata", "finalizers"), size: func(o metav1.Object) int { return JSONSize(o.GetFinalizers()) }},
	{Field: "metadata.ownerReferences", Bytes: 8 << 10, remedy: "remove some",
		cel: sizeOfField("metadata", "ownerReferences"), size: func(o metav1.Object) int { return JSONSize(o.GetOwnerReferences()) }},

	{Kind: kindApp, Field: "metadata.annotations", Bytes: 128 << 10, remedy: "remove some",
		cel: sizeOfField("metadata", "annotations"), size: func(o metav1.Object) int { return JSONSize(o.GetAnnotations()) }},
	{Kind: kindApp, Field: "metadata.managedFields", Bytes: 128 << 10, remedy: resetManagedFields, growsWithEdits: true,
		cel: sizeOfManagedFields("!"), size: func(o metav1.Object) int {
			return JSONSize(slices.DeleteFunc(slices.Clone(o.GetManagedFields()), func(e metav1.ManagedFieldsEntry) bool { return e.Subresource != "" }))
		}},
	// Holdfast's own entry grows with the app's pods, and is no fault of the app.
	{Kind: kindApp, Field: "metadata.managedFields of the status", Bytes: 64 << 10, remedy: resetManagedFields,
		cel: sizeOfManagedFields(""), size: func(metav1.Object) int { return 0 }},
	{Kind: kindApp, Field: "spec.podSelector", Bytes: MaxPodSelector,
		remedy: "give the pods a common label, and select them by that in a new GuardedStatefulApp",
		cel:    sizeOfField("spec", "podSelector"), size: ofApp(func(s *v1alpha1.GuardedStatefulAppSpec) int { return JSONSize(s.PodSelector) })},
	{Kind: kindApp, Field: "a port in spec.health.probes", Bytes: MaxPortName, remedy: namePort,
		cel: sizeOfLongPorts("(has(ROOT.spec.health) && has(ROOT.spec.health.probes) ? ROOT.spec.health.probes : [])" +
			".map(p, " + quoteAll(probeTypes) + ".filter(t, t in p).map(t, p[t].port)[0])"),
		size: ofApp(func(s *v1alpha1.GuardedStatefulAppSpec) (n int) {
			for _, p := range s.Health.Probes {
				n += longPorts(p.TargetPort())
			}
			return n
		})},
	{Kind: kindApp, Field: "a port in spec.connections.recycle.ports", Bytes: MaxPortName, remedy: namePort,
		cel: sizeOfLongPorts("(has(ROOT.spec.connections) && has(ROOT.spec.connections.recycle) ? ROOT.spec.connections.recycle.ports : [])"),
		size: ofApp(func(s *v1alpha1.GuardedStatefulAppSpec) int {
			if s.Connections.Recycle == nil {
				return 0
			}
			return longPorts(s.Connections.Recycle.Ports...)
		})},

	{Kind: kindProfile, Field: "spec", Bytes: 1152 << 10, remedy: "split the profile",
		cel: sizeOf("ROOT.spec"), size: func(o metav1.Object) int { return JSONSize(&o.(*v1alpha1.FencingProfile).Spec) }},
	{Kind: kindProfile, Field: "annotation " + v1alpha1.AnnotationDrill, Bytes: 1 << 10, remedy: "shorten it",
		cel:  "size(bytes(string(" + valueOf("ROOT", "annotations", v1alpha1.AnnotationDrill) + ")))",
		size: func(o metav1.Object) int { return len(o.GetAnnotations()[v1alpha1.AnnotationDrill]) }},
	{Kind: kindConfig, Field: "spec.guard", Bytes: 64 << 10, remedy: "give the namespaces a common label, and select them by that",
		cel: sizeOfField("spec", "guard"), size: func(o metav1.Object) int { return JSONSize(o.(*v1alpha1.GuardConfig).Spec.Guard) }},
}

const (
	resetManagedFields = "leave them out of a new object, or reset them to [{}]"
	namePort           = "write the number or the name of a container port"
)

// probeTypes are the fields of which a probe has exactly one.
var probeTypes = []string{"tcpSocket", "httpGet", "grpc", "postgresql", "mysql", "redis", "mongodb", "kafka", "etcd"}

// sizeOf returns an expression for the size of a value as text. Unlike a loop, it stays within the cost limit of CEL however many
// items the value has.
func sizeOf(value string) string { return "size(bytes('%s'.format([" + value + "])))" }

func sizeOfField(section, field string) string {
	path := "ROOT." + section + "." + field
	return "(has(" + path + ") ? " + sizeOf(path) + " : 0)"
}

// sizeOfManagedFields measures the entries of subresources, or with "!" the others. More entries than a loop can afford are too
// large in any case.
func sizeOfManagedFields(not string) string {
	const all = "ROOT.metadata.managedFields"
	return "(has(" + all + ") ? " + sizeOf("size("+all+") > 2000 ? "+all+" : "+all+".filter(e, "+not+"has(e.subresource))") + " : 0)"
}

// sizeOfLongPorts adds up the names that are too long, so that no further one can be added to a stored object.
func sizeOfLongPorts(ports string) string {
	return fmt.Sprintf("%s.map(p, size(bytes(string(p)))).filter(n, n > %d).sum()", ports, MaxPortName)
}

func longPorts(ports ...intstr.IntOrString) (n int) {
	for _, p := range ports {
		if len(p.StrVal) > MaxPortName {
			n += len(p.StrVal)
		}
	}
	return n
}

func ofApp(size func(*v1alpha1.GuardedStatefulAppSpec) int) func(metav1.Object) int {
	return func(o metav1.Object) int { return size(&o.(*v1alpha1.GuardedStatefulApp).Spec) }
}

// JSONSize returns the bytes that a field of an API object has as JSON.
func JSONSize(field any) int {
	var n byteCount
	encoder := json.NewEncoder(&n)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(field) // what was decoded from JSON can be encoded
	return int(n) - len("\n")
}

type byteCount int

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

// Excesses returns a message for each limit that an object exceeds.
func Excesses(o metav1.Object) (messages []string) {
	kind := ""
	switch o.(type) {
	case *v1alpha1.GuardedStatefulApp:
		kind = kindApp
	case *v1alpha1.FencingProfile:
		kind = kindProfile
	case *v1alpha1.GuardConfig:
		kind = kindConfig
	}
	for _, l := range limits {
		if l.Kind != "" && l.Kind != kind {
			continue
		}
		if size := l.size(o); size > l.Bytes {
			messages = append(messages, fmt.Sprintf("%s has %d bytes, %s", l.Field, size, l.advice()))
		}
	}
	return messages
}

func (l Limit) advice() string { return fmt.Sprintf("and the limit is %d: %s", l.Bytes, l.remedy) }
