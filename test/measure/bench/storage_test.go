// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/bench/figures"
)

func TestEveryCellOfStorageGetsACaseBeforeAnyGetsItsSecond(t *testing.T) {
	row := func(kind figures.Kind, storage figures.Storage) figures.StorageRow {
		return figures.StorageRow{Storage: storage, Row: figures.Row{Case: figures.Case{Kind: kind, Number: 1}}}
	}
	holdfast, baselines := storageOptions{n: 2, human: 2, censor: time.Minute}.missing([]figures.StorageRow{
		row(figures.WithAgents, figures.Detach), row(figures.ManualTaint, figures.CephFS),
	})
	got := ""
	for _, c := range append(holdfast, baselines...) {
		got += fmt.Sprintf("%s/%d%v ", c.Kind, c.Number, c.storages)
	}
	const want = "P1w/1[cephfs] P1w/1[attacher] P1w/2[cephfs] P1w/2[detach] P1w/2[attacher] B2/1[attacher] B0/1[detach] B2/2[cephfs attacher] "
	if got != want {
		t.Errorf("the missing cases are\n%s, want\n%s", got, want)
	}
}
