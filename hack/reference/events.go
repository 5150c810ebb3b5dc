// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const eventsFile = "hack/reference/events.yaml"

//go:embed events.yaml
var eventsText []byte

// eventSection is a part of the page. A section without a heading is the introduction.
type eventSection struct {
	Heading, Text string
	Events        []struct{ Reason, Type, Meaning string }
}

// eventsPage returns the list of Events. It fails unless the explained Events are exactly those that the manager sends.
func eventsPage() (string, error) {
	var sections []eventSection
	if err := yaml.Unmarshal(eventsText, &sections); err != nil {
		return "", fmt.Errorf("%s: %w", eventsFile, err)
	}
	sent, err := managerEvents()
	if err != nil {
		return "", err
	}
	if err := compareEvents(sent, sections); err != nil {
		return "", err
	}
	page := "# Events\n"
	for _, section := range sections {
		if section.Heading != "" {
			page += "\n## " + section.Heading + "\n"
		}
		page += "\n" + strings.TrimSpace(section.Text) + "\n"
		var rows [][]string
		for _, e := range section.Events {
			rows = append(rows, []string{e.Reason, e.Type, cell(e.Meaning)})
		}
		if len(rows) > 0 {
			page += "\n" + namesTable(rows, "Reason", "Type", "Meaning") + "\n"
		}
	}
	return page, nil
}

func compareEvents(sent []sentEvent, sections []eventSection) error {
	var problems []error
	explainedTypes := map[string]string{}
	for _, section := range sections {
		for _, e := range section.Events {
			if e.Meaning != "" && e.Type != "" {
				explainedTypes[e.Reason] = e.Type
			}
			if !slices.ContainsFunc(sent, func(s sentEvent) bool { return s.reason == e.Reason }) {
				problems = append(problems, fmt.Errorf("no code sends the Event %s: remove it from %s", e.Reason, eventsFile))
			}
		}
	}
	for _, s := range sent {
		switch kinds, explained := explainedTypes[s.reason]; {
		case !explained:
			problems = append(problems, fmt.Errorf("%s: explain the Event %s in %s", s.position, s.reason, eventsFile))
		case len(s.kinds) == 1 && !strings.Contains(kinds, s.kinds[0]):
			problems = append(problems, fmt.Errorf("%s: give the Event %s the type %s in %s", s.position, s.reason, s.kinds[0], eventsFile))
		}
	}
	return errors.Join(problems...)
}

// managerEvents returns the Events that the packages of the manager send.
func managerEvents() ([]sentEvent, error) {
	api, err := parseGoPackage("api/v1alpha1")
	if err != nil {
		return nil, err
	}
	dirs, err := productPackages("cmd/manager", "controllers", "internal")
	if err != nil {
		return nil, err
	}
	var all []sentEvent
	for _, dir := range dirs {
		source, err := parseGoPackage(dir)
		if err != nil {
			return nil, err
		}
		sent, err := eventsOf(source, api, computedReasons(api)[dir])
		if err != nil {
			return nil, err
		}
		all = append(all, sent...)
	}
	return all, nil
}

// computedReasons has the values of the reasons that the code puts together, by package and source text.
func computedReasons(api *goPackage) map[string]map[string][]string {
	return map[string]map[string][]string{
		"controllers/hostincident":              {"string(to)": api.constantsOf("IncidentStep", "")},
		"controllers/drill":                     {`"Drill" + string(d.Step)`: api.constantsOf("DrillStep", "Drill")},
		"controllers/guardedstatefulapp/repair": {`"Repair" + string(d.End)`: {"RepairVerified", "RepairWithdrawn"}},
		// These are the reasons of conditions, which the index of names explains.
		"controllers/guardedstatefulapp": {"c.Reason": nil},
		// The queue only sends on what others have given it.
		"internal/manager/eventqueue": {"e.reason": nil},
	}
}

// productPackages returns the directories with Go files below the roots, without the packages that only help tests.
func productPackages(roots ...string) (dirs []string, _ error) {
	for _, root := range roots {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			dir := filepath.Dir(path)
			if filepath.Ext(path) == ".go" && !strings.HasSuffix(dir, "test") && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return dirs, nil
}
