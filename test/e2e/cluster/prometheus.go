// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/config/prometheus"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// ScrapeInterval is also the interval at which Prometheus evaluates the alerts.
const ScrapeInterval = 5 * time.Second

// Prometheus is a real server outside the hosts, with Holdfast's alerts.
type Prometheus struct {
	// Data is the directory of its samples, and Promtool the path of that program.
	Data, Promtool string
	server         process.ID
	netNS          string
}

const prometheusAddress = "127.0.0.1:9090"

// StartPrometheus starts a server without samples, which scrapes the present managers as docs/runbooks/monitoring.md says.
func (s *Cluster) StartPrometheus(ctx context.Context) (*Prometheus, error) {
	dir, err := os.MkdirTemp(s.Lab.StateDir(), "prometheus")
	if err != nil {
		return nil, err
	}
	p := &Prometheus{Data: filepath.Join(dir, "data"), netNS: s.Lab.NetNS("client")}
	program, err := s.programOfPrometheus(ctx, "prometheus")
	if err != nil {
		return nil, err
	}
	if p.Promtool, err = s.programOfPrometheus(ctx, "promtool"); err != nil {
		return nil, err
	}
	config, err := s.prometheusConfig(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := alertRules()
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "prometheus.yaml")
	if err := errors.Join(os.WriteFile(file, config, 0o600), os.WriteFile(filepath.Join(dir, "rules.yaml"), rules, 0o600)); err != nil {
		return nil, err
	}
	p.server, err = s.Lab.Spawn(ctx, lab.Process{Name: "prometheus", NetNS: p.netNS,
		Args: []string{program, "--config.file", file, "--storage.tsdb.path", p.Data, "--web.listen-address", prometheusAddress}})
	if err != nil {
		return nil, err
	}
	return p, await.Every(ctx, time.Second, "the first scrape", func() (bool, error) {
		leaders, _ := p.Query(ctx, "holdfast_leader == 1") // it fails until the server listens
		return len(leaders) > 0, nil
	})
}

// Stop returns when the samples are on the disk.
func (p *Prometheus) Stop(ctx context.Context) error {
	return errors.Join(p.server.Signal(syscall.SIGTERM), p.server.Wait(ctx))
}

// Query evaluates an expression now.
func (p *Prometheus) Query(ctx context.Context, expression string) (found model.Vector, err error) {
	out, err := exec.CommandContext(ctx, "nsenter", "--net="+p.netNS, p.Promtool, "query", "instant", "-o", "json", "http://"+prometheusAddress, expression).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("promtool query %s: %w: %s", expression, err, out)
	}
	err = json.Unmarshal(out, &found)
	return found, err
}

// alertRules returns the spec of the PrometheusRule, which is a rule file.
func alertRules() ([]byte, error) {
	var object struct{ Spec any }
	text, err := prometheus.Manifests.ReadFile("alerts.yaml")
	if err := errors.Join(err, yaml.Unmarshal(text, &object)); err != nil {
		return nil, err
	}
	return yaml.Marshal(object.Spec)
}

func (s *Cluster) prometheusConfig(ctx context.Context) ([]byte, error) {
	token, err := s.scraperToken(ctx)
	if err != nil {
		return nil, err
	}
	var managers corev1.PodList
	if err := s.Client.List(ctx, &managers, client.InNamespace(HoldfastNamespace), client.MatchingLabels{"app.kubernetes.io/component": "manager"}); err != nil {
		return nil, err
	}
	var targets []any
	for _, p := range managers.Items {
		targets = append(targets, map[string]any{"targets": []string{p.Status.PodIP + ":8443"}, "labels": map[string]string{"pod": p.Name}})
	}
	return yaml.Marshal(map[string]any{
		"global":     map[string]any{"scrape_interval": ScrapeInterval.String(), "evaluation_interval": ScrapeInterval.String()},
		"rule_files": []string{"rules.yaml"},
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

// scraperToken installs the account of config/prometheus, and returns the token that the ServiceMonitor names.
func (s *Cluster) scraperToken(ctx context.Context) (string, error) {
	for _, file := range []string{"scraper_account.yaml", "scraper_binding.yaml", "scraper_token.yaml"} {
		if _, err := s.Kubectl(ctx, "apply", "-f", filepath.Join(s.Lab.Root(), "config/prometheus", file)); err != nil {
			return "", err
		}
	}
	var secret corev1.Secret
	err := await.Every(ctx, time.Second, "the scraper's token", func() (bool, error) {
		err := s.Client.Get(ctx, client.ObjectKey{Namespace: HoldfastNamespace, Name: "holdfast-scraper"}, &secret)
		return len(secret.Data[corev1.ServiceAccountTokenKey]) > 0, err
	})
	return string(secret.Data[corev1.ServiceAccountTokenKey]), err
}

// programOfPrometheus returns its path.
func (s *Cluster) programOfPrometheus(ctx context.Context, name string) (string, error) {
	find := exec.CommandContext(ctx, filepath.Join(s.Lab.Root(), "hack/promtool"), name)
	find.Stderr = os.Stderr
	path, err := find.Output()
	if err != nil {
		return "", fmt.Errorf("hack/promtool %s: %w", name, err)
	}
	return strings.TrimSpace(string(path)), nil
}
