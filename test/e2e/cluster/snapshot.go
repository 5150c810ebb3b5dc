// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// CheckSnapshot runs ledger-check on the ledger in a VolumeSnapshot, with the acknowledgements that the app's client got
// before a moment.
func (a *App) CheckSnapshot(ctx context.Context, name string, before int64) (LedgerReport, error) {
	s := a.cluster
	content, err := s.Kubectl(ctx, "get", "volumesnapshot", name, "-n", Namespace, "-o", "jsonpath={.status.boundVolumeSnapshotContentName}")
	if err != nil {
		return LedgerReport{}, err
	}
	handle, err := s.Kubectl(ctx, "get", "volumesnapshotcontent", strings.TrimSpace(content), "-o", "jsonpath={.status.snapshotHandle}")
	if err != nil {
		return LedgerReport{}, err
	}
	var acks bytes.Buffer
	if err := jsonl.Scan(a.acks, func(line []byte) error {
		at, err := decode[mono.Stamp](line)
		if at.Mono < before {
			acks.Write(append(bytes.TrimSpace(line), '\n'))
		}
		return err
	}); err != nil {
		return LedgerReport{}, err
	}
	dir := filepath.Join(s.Lab.StateDir(), "array", "snapshots", strings.TrimSpace(handle))
	earlier := filepath.Join(s.Lab.StateDir(), "acks-before-"+name)
	if err := os.WriteFile(earlier, acks.Bytes(), 0o600); err != nil {
		return LedgerReport{}, fmt.Errorf("keep the earlier acknowledgements: %w", err)
	}
	return s.runLedgerCheck(ctx, "--ledger", filepath.Join(dir, "data", "ledger"), "--acks", earlier)
}
