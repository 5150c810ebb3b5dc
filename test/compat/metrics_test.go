// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"path/filepath"
	"regexp"
	"testing"
)

var (
	metricType  = regexp.MustCompile(`(?m)^# TYPE (\w+) (\w+)$`)
	metricLabel = regexp.MustCompile(`[{,](\w+)="`)
	series      = regexp.MustCompile(`(?m)^(\w+)(\{.*\}) `)
)

// metrics returns the type of each metric, and the labels of its series. They are read from the scrape with which the
// tests of internal/manager/metrics compare the collector.
func metrics(t *testing.T, root string) inventory {
	t.Helper()
	file := filepath.Join(root, "internal/manager/metrics/testdata/metrics.txt")
	found, scrape := inventory{}, read(t, file)
	for _, match := range metricType.FindAllStringSubmatch(scrape, -1) {
		found["metric "+match[1]] = match[2]
	}
	for _, match := range series.FindAllStringSubmatch(scrape, -1) {
		for _, label := range metricLabel.FindAllStringSubmatch(match[2], -1) {
			found["label "+label[1]+" of "+match[1]] = "yes"
		}
	}
	return found
}
