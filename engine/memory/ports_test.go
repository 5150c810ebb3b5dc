// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

func TestFormerPortOfKubeletShowsNoLife(t *testing.T) {
	var ports Ports
	ports.Observe(Round{Asked: 1, Replies: []Reply{{Port: 10250, Answer: evidence.AnswerSpoke}}})
	ports.Observe(Round{Asked: 2, Replies: []Reply{{Port: 10260, Answer: evidence.AnswerSpoke}}})
	ports.Observe(Round{Asked: 3, Replies: []Reply{{Port: 10260, Answer: evidence.AnswerNone}}})
	if !ports.Seen.Silent() || ports.Seen.LastAnswer != 2 {
		t.Errorf("the host has died after the second round, and its port is %+v", ports.Seen)
	}
}
