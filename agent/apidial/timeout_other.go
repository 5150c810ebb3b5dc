// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package apidial

import (
	"syscall"
	"time"
)

// limitUnacknowledged does nothing where only developers run the manager.
func limitUnacknowledged(syscall.Conn, time.Duration) error { return nil }
