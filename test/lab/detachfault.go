// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"net/http"
	"net/url"

	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// DetachFault is how the detaching of a volume of the array misbehaves.
type DetachFault string

const (
	// DetachClear is no fault, and undoes the others.
	DetachClear DetachFault = "clear"
	// DetachSlow takes 20 s.
	DetachSlow DetachFault = "slow"
	// DetachFails returns an error, and the host stays attached.
	DetachFails DetachFault = "fail"
	// DetachLies reports success, and the host can still write.
	DetachLies DetachFault = "lie"
)

// SetDetachFault replaces the fault of a volume of the class enforcing or hosted.
func (l *Lab) SetDetachFault(ctx context.Context, volume string, mode DetachFault) error {
	args := map[string]string{"mode": string(mode)}
	record := fault.Record{Fault: faultDetach, Target: volume, Args: args}
	change := func() error {
		return l.arrayRequest(ctx, http.MethodPut, "/volumes/"+url.PathEscape(volume)+"/fault", args)
	}
	if mode == DetachClear {
		return l.faults().Undo(record, change)
	}
	return l.faults().Apply(record, change)
}
