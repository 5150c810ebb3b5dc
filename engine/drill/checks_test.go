// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill_test

import (
	"os"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/drill"
)

func TestEveryCheckOfADrillHasAStory(t *testing.T) {
	stories, err := os.ReadFile("../../test/model/scenario/drills.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range drill.Checks() {
		if !strings.Contains(string(stories), "refused by "+name+":") {
			t.Errorf("no story in test/model/scenario/drills.txt has a drill that is refused by %s", name)
		}
	}
}
