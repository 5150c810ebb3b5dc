// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package prometheus has the manifests for the Prometheus operator, for kubectl guard setup.
package prometheus

import "embed"

// Manifests has service.yaml, service_monitor.yaml and alerts.yaml.
//
//go:embed service.yaml service_monitor.yaml alerts.yaml
var Manifests embed.FS
