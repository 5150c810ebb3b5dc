// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// networkAgent is the name of the DaemonSet of a hardened site, in kube-system.
const networkAgent = "network-agent"

// installNetworkAgent runs an idle pod on the network of every host, like the agents of network plugins and kube-proxy
// in most clusters.
func installNetworkAgent(ctx context.Context, client kubernetes.Interface) error {
	labels := map[string]string{"app": networkAgent}
	mounts := false
	daemon := &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: networkAgent},
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec: corev1.PodSpec{
					HostNetwork: true, PriorityClassName: "system-node-critical", AutomountServiceAccountToken: &mounts,
					Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
					Containers:  []corev1.Container{{Name: "agent", Image: PauseImage, ImagePullPolicy: corev1.PullNever}},
				},
			},
		},
	}
	_, err := client.AppsV1().DaemonSets(metav1.NamespaceSystem).Create(ctx, daemon, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("DaemonSet %s: %w", networkAgent, err)
	}
	return nil
}
