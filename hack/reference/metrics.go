// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"go.yaml.in/yaml/v3"

	"github.com/holdfast-dev/holdfast/internal/manager/metrics"
)

const (
	alertsFile = "config/prometheus/alerts.yaml"

	metricsIntroduction = `# Metrics and alerts

This page lists the manager's Prometheus metrics, and the alerts that Holdfast ships. [Monitoring](../runbooks/monitoring.md) says how to scrape the metrics and how to install the alerts.

## Metrics

Every replica reports the state of the whole cluster. **Aggregate over the replicas with ´max´ or ´min´**, because ´sum´ would count everything once for each replica. For example, ´max by (namespace, app) (holdfast_held_pods)´ returns the number of held pods of each app.

A metric is a gauge unless its description says otherwise. Timestamps are Unix times in seconds, and are 0 if the event has never happened. The labels ´namespace´ and ´app´ name a GuardedStatefulApp. The gauges leave out the incidents that Holdfast records for apps in mode ´Observe´, because Holdfast takes no action in those incidents. The manager also exports the standard metrics of controller-runtime.

| Metric | Labels | Value |
|---|---|---|
`
	alertsIntroduction = `
## Alerts

Each name leads to the alert's runbook.

| Alert | Severity | Is an application affected now? | Expression | For |
|---|---|---|---|---|
`
)

// description matches the text of a prometheus.Desc, which has no other way to show its parts.
var description = regexp.MustCompile(`fqName: "(\w+)", help: "([^"]*)", .*variableLabels: \{(.*)\}\}$`)

func metricsPage() (string, error) {
	descriptions := make(chan *prometheus.Desc, 100)
	metrics.New(nil, nil, nil).Describe(descriptions)
	close(descriptions)
	page := backticks(metricsIntroduction)
	for d := range descriptions {
		parts := description.FindStringSubmatch(d.String())
		if parts == nil {
			return "", fmt.Errorf("cannot read %s", d)
		}
		labels := strings.FieldsFunc(parts[3], func(r rune) bool { return r == ',' })
		page += fmt.Sprintf("| `%s` | %s | %s |\n", parts[1], codeList(labels), parts[2])
	}
	alerts, err := alertRows()
	return page + alertsIntroduction + alerts, err
}

// alertRows returns a row for each alert. The comment above an alert says whether an application is affected.
func alertRows() (string, error) {
	text, err := os.ReadFile(alertsFile)
	if err != nil {
		return "", err
	}
	var manifest struct {
		Spec struct {
			Groups []struct{ Rules []yaml.Node }
		}
	}
	if err := yaml.Unmarshal(text, &manifest); err != nil {
		return "", err
	}
	var rows strings.Builder
	for _, group := range manifest.Spec.Groups {
		for _, node := range group.Rules {
			var rule struct {
				Alert, Expr, For string
				Labels           struct{ Severity string }
			}
			if err := node.Decode(&rule); err != nil {
				return "", err
			}
			affected, ok := strings.CutPrefix(yamlComment(&node), "Is an application affected now? ")
			if !ok {
				return "", fmt.Errorf(`%s needs a comment above it that answers "Is an application affected now?"`, rule.Alert)
			}
			fmt.Fprintf(&rows, "| [%s](../runbooks/alerts.md#%s) | %s | %s | `%s` | %s |\n", rule.Alert, strings.ToLower(rule.Alert),
				rule.Labels.Severity, affected, cell(strings.TrimSpace(rule.Expr)), rule.For)
		}
	}
	return rows.String(), nil
}
