// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package prometheus has the manifests for the Prometheus operator, for kubectl guard setup.
package prometheus

import "embed"

// Manifests has one object in each file.
//
//go:embed scraper_*.yaml service.yaml service_monitor.yaml alerts.yaml
var Manifests embed.FS
