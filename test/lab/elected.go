// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// elected is a Deployment whose pods elect a leader by a Lease. They have the label app with its name.
type elected struct {
	lab                    *Lab
	namespace, name, lease string
}

// restart ends the pods, and returns once a new one leads and another runs. With the same host twice there is no standby. The
// pods' template has to prefer the leader's host, and to allow only these two.
func (e elected) restart(ctx context.Context, leader, standby *Host) error {
	client, err := e.lab.Client()
	if err != nil {
		return err
	}
	if err := e.scale(ctx); err != nil {
		return err
	}
	// A pod that ends keeps its lease, so the next one would wait for minutes.
	leases := client.CoordinationV1().Leases(e.namespace)
	if err := leases.Delete(ctx, e.lease, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	if err := e.scale(ctx, leader.Name()); err != nil {
		return err
	}
	err = untilAPI(ctx, "a pod of "+e.name+" to lead", func() (bool, error) {
		_, err := leases.Get(ctx, e.lease, metav1.GetOptions{})
		return err == nil, nil
	})
	if err != nil || leader.Name() == standby.Name() {
		return err
	}
	return e.scale(ctx, leader.Name(), standby.Name())
}

// scale waits until there is a running pod on each of these hosts, and no other.
func (e elected) scale(ctx context.Context, hosts ...string) error {
	client, err := e.lab.Client()
	if err != nil {
		return err
	}
	if err := e.lab.kubectl(ctx, "", "scale", "-n", e.namespace, "deployment/"+e.name, fmt.Sprint("--replicas=", len(hosts))); err != nil {
		return err
	}
	return untilAPI(ctx, fmt.Sprint("pods of ", e.name, " on the hosts ", hosts), func() (bool, error) {
		pods, err := client.CoreV1().Pods(e.namespace).List(ctx, metav1.ListOptions{LabelSelector: "app=" + e.name})
		if err != nil {
			return false, err
		}
		return len(pods.Items) == len(hosts) && !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool {
			return p.Status.Phase != corev1.PodRunning || !slices.Contains(hosts, p.Spec.NodeName)
		}), nil
	})
}
