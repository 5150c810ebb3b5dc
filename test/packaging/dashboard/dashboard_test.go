// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package dashboard tests the dashboard in config/grafana against metrics that were recorded on a lab.
package dashboard

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../../.."

type panel struct {
	Type        string `json:"type"`
	Title       string `json:"title"`
	Description string `json:"description"`
	Links       []struct {
		URL string `json:"url"`
	} `json:"links"`
	Targets []struct {
		Expr string `json:"expr"`
	} `json:"targets"`
}

// panels returns the panels that show data.
func panels(t *testing.T) (all []panel) {
	t.Helper()
	var dashboard struct {
		Panels []panel `json:"panels"`
	}
	if err := json.Unmarshal([]byte(read(t, "config/grafana/holdfast.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, p := range dashboard.Panels {
		if p.Type != "row" {
			all = append(all, p)
		}
	}
	if len(all) == 0 {
		t.Fatal("the dashboard has no panels")
	}
	return all
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, file))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestPanelsUseExportedMetrics(t *testing.T) {
	exported := read(t, "docs/reference/metrics.md") // generated from the collector
	for _, p := range panels(t) {
		for _, target := range p.Targets {
			names := regexp.MustCompile(`holdfast_\w+`).FindAllString(target.Expr, -1)
			if len(names) == 0 {
				t.Errorf("panel %q uses no metric of Holdfast", p.Title)
			}
			for _, name := range names {
				name = regexp.MustCompile(`_(sum|count|bucket)$`).ReplaceAllString(name, "")
				if !strings.Contains(exported, "\n| `"+name+"` |") {
					t.Errorf("panel %q uses %s, which the manager does not export", p.Title, name)
				}
			}
		}
	}
}

func TestPanelsAreExplained(t *testing.T) {
	for _, p := range panels(t) {
		if p.Description == "" || len(p.Links) == 0 {
			t.Errorf("panel %q has no description or no link", p.Title)
		}
		for _, link := range p.Links {
			path, ok := strings.CutPrefix(link.URL, "https://github.com/holdfast-dev/holdfast/blob/main/")
			file, section, _ := strings.Cut(path, "#")
			headings := strings.ReplaceAll(strings.ToLower(read(t, file)), " ", "-")
			if !ok || section != "" && !strings.Contains(headings, "\n##-"+section+"\n") {
				t.Errorf("panel %q links to %s, which does not exist", p.Title, link.URL)
			}
		}
	}
}
