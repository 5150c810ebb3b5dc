// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// ManagerLogs returns what the managers have logged, from the disks of the lab's hosts. These also have the log of a container
// that has ended.
func ManagerLogs(labDir string) (texts []string, err error) {
	logs, err := filepath.Glob(filepath.Join(labDir, "hosts/*/disk/var/log/pods", HoldfastNamespace+"_*/manager/*.log*"))
	if err != nil {
		return nil, err
	}
	for _, log := range logs {
		text, err := os.ReadFile(log)
		if err != nil && !os.IsNotExist(err) { // the kubelet rotates logs
			return nil, err
		}
		texts = append(texts, string(text))
	}
	return texts, nil
}

// showsDefect reports whether a line of a manager's log has a refusal by the permit, or a panic. The manager recovers from a
// reconciler's panic, so a test would pass in spite of it.
func showsDefect(line string) bool {
	return strings.Contains(line, evidence.PermitRefuses) || strings.Contains(line, "Observed a panic") || strings.Contains(line, " panic: ")
}

// CheckDefects returns an error for each defect of a manager that it has not returned before. The cluster may be nil.
func (s *Cluster) CheckDefects(ctx context.Context) error {
	if s == nil || s.Lab == nil {
		return nil
	}
	texts, err := ManagerLogs(s.Lab.StateDir())
	for _, text := range append(texts, s.refusalEvents(ctx)...) {
		for line := range strings.Lines(text) {
			if showsDefect(line) && !slices.Contains(s.defects, line) {
				s.defects = append(s.defects, line)
				err = errors.Join(err, errors.New(line))
			}
		}
	}
	return err
}

// refusalEvents tells of the managers whose pods are gone with their logs. A test may leave the API server down.
func (s *Cluster) refusalEvents(ctx context.Context) (messages []string) {
	ctx, done := context.WithTimeout(ctx, 5*time.Second)
	defer done()
	var told corev1.EventList
	if s.Client == nil || s.Client.List(ctx, &told, client.MatchingFields{"reason": v1alpha1.ReasonPermitRefused}) != nil {
		return nil
	}
	for i := range told.Items {
		messages = append(messages, told.Items[i].Message)
	}
	return messages
}
