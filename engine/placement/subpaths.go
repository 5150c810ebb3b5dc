// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// part is a path in a volume, with a slash at its end. It is empty for the whole volume.
type part string

func (p part) overlaps(other part) bool {
	return strings.HasPrefix(string(p), string(other)) || strings.HasPrefix(string(other), string(p))
}

const (
	// maxPath is how many bytes of a sub-path or a variable are read.
	maxPath = 512
	// unknown stands for text that cannot be told from the pod. No path has this character.
	unknown = "\x00"
	// ofNextPod stands for a value that the pod of a template will have, and no other pod.
	ofNextPod = "<next pod>"
)

// subPaths resolves the sub-paths of one container.
type subPaths struct {
	pod *metav1.ObjectMeta
	env []corev1.EnvVar
	// values is nil until a subPathExpr needs it.
	values map[string]string
}

// partOf returns what a mount reaches. If only the beginning of its path is known, that is the whole directory above.
func (s *subPaths) partOf(m corev1.VolumeMount) part {
	text := bounded(m.SubPath)
	if m.SubPathExpr != "" {
		s.readEnvironment()
		text = s.expand(m.SubPathExpr)
	}
	if known, _, cut := strings.Cut(text, unknown); cut {
		text, _ = path.Split(known)
	}
	return part(strings.TrimLeft(path.Clean("/"+text)+"/", "/"))
}

func (s *subPaths) readEnvironment() {
	if s.values != nil {
		return
	}
	s.values = map[string]string{}
	for _, e := range s.env {
		switch {
		case e.ValueFrom == nil:
			s.values[e.Name] = s.expand(e.Value)
		case e.ValueFrom.FieldRef != nil:
			s.values[e.Name] = bounded(s.field(e.ValueFrom.FieldRef.FieldPath))
		default:
			s.values[e.Name] = unknown
		}
	}
}

// reference matches $(NAME), and the escape $$.
var reference = regexp.MustCompile(`\$\$|\$\([^)]*\)?`)

func (s *subPaths) expand(text string) string {
	grown := 0
	return bounded(reference.ReplaceAllStringFunc(bounded(text), func(found string) string {
		value, known := s.values[strings.Trim(found, "$()")]
		if !known || grown > maxPath {
			return unknown
		}
		grown += len(value)
		return value
	}))
}

// field returns a value of the downward API.
func (s *subPaths) field(fieldPath string) string {
	missing := unknown
	if isTemplate := s.pod.UID == ""; isTemplate {
		missing = ofNextPod
	}
	switch field, key, _ := strings.Cut(strings.TrimSuffix(fieldPath, "']"), "['"); field {
	case "metadata.name":
		return cmp.Or(s.pod.Name, missing)
	case "metadata.uid":
		return cmp.Or(string(s.pod.UID), missing)
	case "metadata.labels":
		return cmp.Or(s.pod.Labels[key], missing)
	case "metadata.annotations":
		return cmp.Or(s.pod.Annotations[key], missing)
	case "metadata.namespace", "spec.nodeName": // a copy would have those of its original
		return "<" + field + ">"
	default:
		return unknown
	}
}

func bounded(text string) string {
	if len(text) > maxPath {
		return text[:maxPath] + unknown
	}
	return text
}
