// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package recording has three failures on a made-up cluster, with Kubernetes alone and with Holdfast. The test in
// test/model/example plays them on the real reconcilers, and writes example.json.
package recording

import (
	_ "embed" // for example.json
	"encoding/json"
	"fmt"
)

//go:embed example.json
var recorded []byte

// Read returns the recording.
func Read() (*Example, error) {
	var e Example
	if err := json.Unmarshal(recorded, &e); err != nil {
		return nil, fmt.Errorf("cannot read the built-in example: %w", err)
	}
	return &e, nil
}

// Example is what three failures do to a made-up cluster, with Kubernetes alone and with Holdfast.
type Example struct {
	// Setting says that this is a recording, and of what.
	Setting  []string     `json:"setting"`
	Failures []Comparison `json:"failures"`
	// Notes say what the times leave out, and how to run the example.
	Notes []string `json:"notes"`
}

// Comparison is one failure, played twice.
type Comparison struct {
	Fault string `json:"fault"`
	Means string `json:"means"`
	Alone Course `json:"kubernetesAlone"`
	With  Course `json:"withHoldfast"`
	// Remarks say what would help, if the pod stays held.
	Remarks []string `json:"remarks,omitempty"`
}

// Event is something that happens, After the failure.
type Event struct {
	After float64 `json:"afterSeconds"`
	What  string  `json:"what"`
}

// Course is what happens after a failure.
type Course struct {
	Events []Event `json:"events"`
	// DownSeconds is how long clients got no answer, and Serves whether they get one in the end.
	DownSeconds float64 `json:"downSeconds"`
	Serves      bool    `json:"serves"`
	Outcome     string  `json:"outcome"`
}
