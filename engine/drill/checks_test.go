// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/holdfast-dev/holdfast/engine/drill"
)

// wordsOf has a part of each check's message, because the status of a drill does not name its checks.
var wordsOf = map[string]string{
	"Withdrawn":    "the request was changed or withdrawn",
	"NodeMissing":  "there is no Node",
	"NotSelected":  "does not select node",
	"OtherBoot":    "has booted since the drill was requested",
	"HostNotReady": "the node is not Ready",
	"Maintenance":  "the node is in maintenance",
	"ModePaused":   "on the node is Paused",
	"ModeShadow":   "on the node is in mode Shadow",
	"OpenIncident": "is open: wait until it is over",
	"BudgetSpent":  "the fence budget is used up",
	"OtherDrill":   "is not over",
	"ErasesVolume": "the shutdown erases",
	"EtcdQuorum":   "would lose its quorum",
	"NoAgent":      "no agent that could shut it down",
	"Undrainable":  "has no controller",
	"DeviceNotOn":  "has to read On before the drill",
}

func TestEveryCheckOfADrillHasAStory(t *testing.T) {
	stories, err := os.ReadFile("../../test/model/scenario/drills.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range drill.Checks() {
		words, known := wordsOf[name]
		if !known || !regexp.MustCompile(`\* drill Refused: .*`+words).Match(stories) {
			t.Errorf("no story in test/model/scenario/drills.txt has a drill that is refused by %s", name)
		}
	}
}
