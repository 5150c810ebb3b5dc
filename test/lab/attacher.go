// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"fmt"
	"path/filepath"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AttacherLease is the Lease in StorageNamespace by which the attachers of the class hosted elect their leader. Its
// holder is the name of a pod.
const AttacherLease = "external-attacher-leader-hosted-lab-holdfast-dev"

//go:embed manifests/attacher.yaml
var attacherObjects string

// PlaceAttacher starts the two pods of the class hosted's attacher anew, and returns once one leads and the other runs.
// With the same host twice there is no standby. The hosts of the present pods have to work.
func (l *Lab) PlaceAttacher(ctx context.Context, leader, standby *Host) error {
	if err := l.checkClass(HostedClass); err != nil {
		return err
	}
	client, err := l.Client()
	if err != nil {
		return err
	}
	program, err := filepath.EvalSymlinks(l.program("csi-attacher"))
	if err != nil {
		return err
	}
	objects := fmt.Sprintf(attacherObjects, StorageNamespace, l.path("array"), program, PauseImage, leader.Name(), standby.Name())
	if err := l.kubectl(ctx, objects, "apply", "--server-side", "--force-conflicts", "-f", "-"); err != nil {
		return err
	}
	if err := l.scaleAttacher(ctx); err != nil {
		return err
	}
	// An attacher that ends keeps its lease, so the next one would wait 137 s.
	leases := client.CoordinationV1().Leases(StorageNamespace)
	if err := leases.Delete(ctx, AttacherLease, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err := l.scaleAttacher(ctx, leader.Name()); err != nil {
		return err
	}
	err = untilAPI(ctx, "the attacher to lead", func() (bool, error) {
		_, err := leases.Get(ctx, AttacherLease, metav1.GetOptions{})
		return err == nil, nil
	})
	if err != nil || leader.Name() == standby.Name() {
		return err
	}
	return l.scaleAttacher(ctx, leader.Name(), standby.Name())
}

// scaleAttacher waits until the attacher has a running pod on each of these hosts, and no other.
func (l *Lab) scaleAttacher(ctx context.Context, hosts ...string) error {
	client, err := l.Client()
	if err != nil {
		return err
	}
	if err := l.kubectl(ctx, "", "scale", "-n", StorageNamespace, "deployment/attacher", fmt.Sprint("--replicas=", len(hosts))); err != nil {
		return err
	}
	return untilAPI(ctx, fmt.Sprint("attachers on the hosts ", hosts), func() (bool, error) {
		pods, err := client.CoreV1().Pods(StorageNamespace).List(ctx, metav1.ListOptions{LabelSelector: "app=attacher"})
		if err != nil {
			return false, err
		}
		return len(pods.Items) == len(hosts) && !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
			return p.Status.Phase != corev1.PodRunning || !slices.Contains(hosts, p.Spec.NodeName)
		}), nil
	})
}
