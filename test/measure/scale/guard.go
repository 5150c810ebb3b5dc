// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// measureGuard guards all apps at once, and waits until the last one is accepted and its claims are in the annotation
// of its namespace.
func (s *session) measureGuard(ctx context.Context) error {
	began := time.Now()
	if err := s.GuardAll(ctx); err != nil {
		return err
	}
	// The list of 2,000 apps has several megabytes.
	interval := max(100*time.Millisecond, time.Duration(s.Apps)*time.Millisecond)
	if err := s.awaitEvery(ctx, interval, "all claims to be annotated", func() (bool, error) { return s.allAnnotated(ctx) }); err != nil {
		return err
	}
	if err := s.awaitEvery(ctx, interval, "all apps to be accepted", func() (bool, error) { return s.allAccepted(ctx) }); err != nil {
		return err
	}
	return s.record(guardTime, time.Since(began).Seconds())
}

func (s *session) allAnnotated(ctx context.Context) (bool, error) {
	var namespaces corev1.NamespaceList
	if err := s.Admin.List(ctx, &namespaces); err != nil {
		return false, err
	}
	apps := map[string]bool{}
	for _, n := range namespaces.Items {
		for _, c := range admission.ParseClaims(n.Annotations[v1alpha1.AnnotationClaims]) {
			apps[n.Name+"/"+c.App] = true
		}
	}
	for i := range s.Apps { // other claims belong to Holdfast's canary
		if namespace, name, _ := s.App(i); !apps[namespace+"/"+name] {
			return false, nil
		}
	}
	return true, nil
}

func (s *session) allAccepted(ctx context.Context) (bool, error) {
	var apps v1alpha1.GuardedStatefulAppList
	if err := s.Admin.List(ctx, &apps); err != nil {
		return false, err
	}
	for _, a := range apps.Items {
		if !meta.IsStatusConditionTrue(a.Status.Conditions, v1alpha1.ConditionAccepted) {
			return false, nil
		}
	}
	return true, nil
}
