// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/test/lab/await"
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

// measureRule lets one rule create and enforce all apps, and then watches the manager at rest.
func (s *session) measureRule(ctx context.Context) error {
	if err := s.AddBMCs(ctx, s.Hosts...); err != nil {
		return err
	}
	began := time.Now()
	if err := s.Configure(ctx, `{"spec":{"guard":[{"namespaceSelector":{},"template":{"mode":"Enforce"}}]}}`); err != nil {
		return err
	}
	err := s.awaitEvery(ctx, 2*time.Second, "all workloads to be enforced", func() (bool, error) {
		var namespaces corev1.NamespaceList
		err := s.Admin.List(ctx, &namespaces)
		listed := 0
		for _, n := range namespaces.Items {
			listed += strings.Count(n.Annotations[v1alpha1.AnnotationClaims], guardedapp.RuleSuffix+"=")
		}
		return listed == s.Apps, err
	})
	if err := errors.Join(err, s.record(ruleTime, time.Since(began).Seconds())); err != nil {
		return err
	}
	if err := await.Pause(ctx, 2*time.Minute); err != nil { // the runtime returns the memory of the rush
		return err
	}
	used, err := s.observeIdle(ctx, time.Minute) // each app is reconciled once in that time
	return errors.Join(err, s.recordAll(map[measure]float64{ruleMemory: used.memory.Now, ruleCPU: used.cores}))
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
