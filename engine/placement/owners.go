// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Owner is the workload of a pod, as far as the pod tells. The zero value is none.
type Owner struct{ Namespace, Kind, Name string }

// OwnerOf returns a pod's controller, or the Deployment that has named its ReplicaSet.
func OwnerOf(p *corev1.Pod) Owner {
	ref := metav1.GetControllerOfNoCopy(p)
	if ref == nil {
		return Owner{}
	}
	if name, hashed := strings.CutSuffix(ref.Name, "-"+p.Labels["pod-template-hash"]); hashed && ref.Kind == "ReplicaSet" {
		return Owner{p.Namespace, "Deployment", name}
	}
	return Owner{p.Namespace, ref.Kind, ref.Name}
}

func isBare(p *corev1.Pod) bool { return len(p.OwnerReferences) == 0 }

// areReplicas reports whether one workload has made both pods from its template. An operator's resource may own pods of any sort.
func areReplicas(a, b *corev1.Pod) bool {
	switch owner := OwnerOf(a); owner.Kind {
	case "Deployment", "ReplicaSet", "ReplicationController", "StatefulSet":
		if owner == OwnerOf(b) {
			return true
		}
	}
	return isOrphanBeside(a, b) || isOrphanBeside(b, a)
}

// isOrphanBeside reports whether a pod has left the Deployment of another, as when its labels were changed.
func isOrphanBeside(orphan, p *corev1.Pod) bool {
	return isBare(orphan) && OwnerOf(p) == Owner{orphan.Namespace, "Deployment", DeploymentByName(orphan)}
}

// DeploymentByName returns the Deployment that has created a pod, or "". An orphan still has its ReplicaSet's name in generateName.
func DeploymentByName(p *corev1.Pod) string {
	if name := generatedByDeployment.FindStringSubmatch(p.GenerateName); name != nil {
		return name[1]
	}
	return ""
}

// generatedByDeployment matches a Deployment's name and the hash of a template, for which Kubernetes uses only these characters.
var generatedByDeployment = regexp.MustCompile(`^(.+)-[4-9bcdf]{5,10}-$`)

// hasLowerOrdinal reports whether a comes before b in one StatefulSet. While a waits, the StatefulSet may not even be scaled down.
func hasLowerOrdinal(a, b *corev1.Pod) bool {
	owner := OwnerOf(a)
	order := cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
	return owner.Kind == "StatefulSet" && owner == OwnerOf(b) && order < 0
}
