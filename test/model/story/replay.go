// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package story

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
)

// ReadAll returns the scenarios of a directory by file. There is at least one.
func ReadAll(dir string) (map[string]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no scenarios", dir)
	}
	stories := map[string]string{}
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return nil, err
		}
		stories[f] = string(text)
	}
	return stories, nil
}

// beginning matches the comment before a scenario, and its first line.
var beginning = regexp.MustCompile(`(?m)^(#.*\n)*host \S+ boot \S+$`)

// Split returns the scenarios of a file.
func Split(text string) (scenarios []string) {
	starts := append(beginning.FindAllStringIndex(text, -1), []int{len(text)})
	for i := range starts[1:] {
		scenarios = append(scenarios, text[starts[i][0]:starts[i+1][0]])
	}
	return scenarios
}
