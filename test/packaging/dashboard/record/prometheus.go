// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

const scrapeInterval = 5 * time.Second

// startPrometheus starts a server outside the hosts that scrapes the managers as docs/runbooks/monitoring.md says.
func startPrometheus(ctx context.Context, c *cluster.Cluster, dir string) (process.ID, error) {
	program, err := programPath(ctx, "prometheus")
	if err != nil {
		return process.ID{}, err
	}
	config, err := configuration(ctx, c)
	if err != nil {
		return process.ID{}, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return process.ID{}, err
	}
	file := filepath.Join(dir, "prometheus.yaml")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		return process.ID{}, err
	}
	return c.Lab.Spawn(ctx, lab.Process{Name: "prometheus", NetNS: c.Lab.NetNS("client"), Args: []string{program,
		"--config.file", file, "--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", "127.0.0.1:9090"}})
}

func configuration(ctx context.Context, c *cluster.Cluster) ([]byte, error) {
	token, err := readerToken(ctx, c)
	if err != nil {
		return nil, err
	}
	var managers corev1.PodList
	if err := c.Client.List(ctx, &managers, client.InNamespace(cluster.HoldfastNamespace), client.MatchingLabels{"app.kubernetes.io/component": "manager"}); err != nil {
		return nil, err
	}
	var targets []any
	for _, p := range managers.Items {
		targets = append(targets, map[string]any{"targets": []string{p.Status.PodIP + ":8443"}, "labels": map[string]string{"pod": p.Name}})
	}
	return yaml.Marshal(map[string]any{
		"global": map[string]any{"scrape_interval": scrapeInterval.String()},
		"scrape_configs": []any{map[string]any{
			"job_name": "holdfast", "scheme": "https", "honor_labels": true, "static_configs": targets,
			"authorization": map[string]any{"credentials": token}, "tls_config": map[string]any{"insecure_skip_verify": true},
			"metric_relabel_configs": []any{ // what the dashboard does not need
				map[string]any{"action": "drop", "source_labels": []string{"__name__"}, "regex": ".+_bucket"},
				map[string]any{"action": "labeldrop", "regex": "instance|job"},
			},
		}},
	})
}

// readerToken returns the token of a new account that may read metrics.
func readerToken(ctx context.Context, c *cluster.Cluster) (string, error) {
	const name, namespace = "prometheus", cluster.HoldfastNamespace
	var out string
	for _, args := range [][]string{
		{"create", "serviceaccount", name, "-n", namespace},
		{"create", "clusterrolebinding", "holdfast-metrics-reader", "--clusterrole=holdfast-metrics-reader", "--serviceaccount=" + namespace + ":" + name},
		{"create", "token", name, "-n", namespace},
	} {
		var err error
		if out, err = c.Kubectl(ctx, args...); err != nil {
			return "", fmt.Errorf("kubectl %s: %w: %s", strings.Join(args, " "), err, out)
		}
	}
	return strings.TrimSpace(out), nil
}

// programPath returns the path of a program of Prometheus.
func programPath(ctx context.Context, name string) (string, error) {
	find := exec.CommandContext(ctx, "hack/promtool", name)
	find.Stderr = os.Stderr
	path, err := find.Output()
	if err != nil {
		return "", fmt.Errorf("hack/promtool %s: %w; run this in the root of the repository", name, err)
	}
	return strings.TrimSpace(string(path)), nil
}
