// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package alerts tests the alerts of config/prometheus with promtool. Each alert has a file in testdata with its name,
// which has a case where it fires and one where it does not.
package alerts

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/internal/manager/metrics"
)

const (
	root     = "../../.."
	runbooks = "docs/runbooks/alerts.md"
)

// rules is the file format of Prometheus, and the spec of a PrometheusRule.
type rules struct {
	Groups []struct {
		Name  string `json:"name"`
		Rules []rule `json:"rules"`
	} `json:"groups"`
}

type rule struct {
	Alert       string            `json:"alert"`
	Expr        string            `json:"expr"`
	For         string            `json:"for,omitempty"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
}

func installed(t *testing.T) rules {
	t.Helper()
	var object struct{ Spec rules }
	parse(t, filepath.Join(root, "config/prometheus/alerts.yaml"), &object)
	if len(object.Spec.Groups) != 1 || len(object.Spec.Groups[0].Rules) == 0 {
		t.Fatal("config/prometheus/alerts.yaml has no rules, or more than one group")
	}
	return object.Spec
}

func parse(t *testing.T, file string, into any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(read(t, file)), into); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEveryAlertIsTestedBothWays(t *testing.T) {
	for _, r := range installed(t).Groups[0].Rules {
		var file struct {
			Tests []struct {
				AlertRuleTest []struct {
					AlertName string `json:"alertname"`
					ExpAlerts []any  `json:"exp_alerts"`
				} `json:"alert_rule_test"`
			}
		}
		parse(t, filepath.Join("testdata", r.Alert+".yaml"), &file)
		fires, silent := false, false
		for _, test := range file.Tests {
			for _, c := range test.AlertRuleTest {
				if c.AlertName != r.Alert {
					t.Errorf("testdata/%s.yaml tests %s", r.Alert, c.AlertName)
				}
				fires, silent = fires || len(c.ExpAlerts) > 0, silent || len(c.ExpAlerts) == 0
			}
		}
		if !fires || !silent {
			t.Errorf("testdata/%s.yaml has a case that fires: %t, and one that does not: %t; want both", r.Alert, fires, silent)
		}
	}
}

func TestEveryAlertHasARunbook(t *testing.T) {
	text := read(t, filepath.Join(root, runbooks))
	for _, r := range installed(t).Groups[0].Rules {
		if !strings.Contains(text, "\n## "+r.Alert+"\n") {
			t.Errorf("%s has no section %s", runbooks, r.Alert)
		}
		want := "/" + runbooks + "#" + strings.ToLower(r.Alert)
		if strings.Contains(r.Expr, "holdfast_incident_blocked") { // the index of names links to each reason's section
			want = "/docs/runbooks/blocked.md#{{ $labels.reason | toLower }}"
		}
		if url := r.Annotations["runbook_url"]; !strings.HasSuffix(url, want) {
			t.Errorf("runbook_url of %s is %s", r.Alert, url)
		}
	}
}

func TestAlertsAboutAnAppOrAnIncidentEndWithItsStatus(t *testing.T) {
	for about, command := range map[string]string{
		`^max by \([^)]*\bapp\b`:                      "kubectl describe gsa {{ $labels.app }} -n {{ $labels.namespace }}",
		`by \([^)]*\bincident\b`:                      "kubectl describe hi {{ $labels.incident }}",
		`^sum by \(node\)|holdfast_fence_budget_used`: "kubectl get hi -o wide",
	} {
		isAbout, found := regexp.MustCompile(about), false
		for _, r := range installed(t).Groups[0].Rules {
			if !isAbout.MatchString(r.Expr) {
				continue
			}
			found = true
			if text := r.Annotations["description"]; !strings.HasSuffix(text, command) || strings.Count(text, "kubectl") != 1 {
				t.Errorf("%s does not end with the one command %s: %s", r.Alert, command, text)
			}
		}
		if !found {
			t.Errorf("no alert's expression matches %s", about)
		}
	}
}

// TestNamesOfMetrics checks that the manager exports the metrics that the alerts use.
func TestNamesOfMetrics(t *testing.T) {
	descriptions := make(chan *prometheus.Desc, 100)
	metrics.New(nil, nil, nil).Describe(descriptions)
	close(descriptions)
	var sent []string
	for d := range descriptions {
		sent = append(sent, regexp.MustCompile(`fqName: "([^"]+)"`).FindStringSubmatch(d.String())[1])
	}
	for _, r := range installed(t).Groups[0].Rules {
		for _, name := range regexp.MustCompile(`holdfast_\w+`).FindAllString(r.Expr, -1) {
			if !slices.Contains(sent, name) {
				t.Errorf("%s uses %s, which the manager does not export", r.Alert, name)
			}
		}
	}
}
