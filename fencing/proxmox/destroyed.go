// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
)

// maxTasks limits the tasks that are read of one VM.
const maxTasks = 500

// succeeded reports whether a task with this status has done its work.
func succeeded(status string) bool { return status == "OK" || strings.HasPrefix(status, "WARNINGS") }

// destroyed reports whether the host of an observation has destroyed that VM since, which Proxmox does only to one that is
// stopped. The caller has found that no VM with that ID and the host's UUID is among the guests. That alone shows nothing:
// a VM runs on when it migrates to another cluster, and when the token loses its privileges. What cannot be read is not shown.
func (s *session) destroyed(ctx context.Context, last hypervisor.Observation, guests []guest) bool {
	if !slices.ContainsFunc(guests, func(g guest) bool { return g.id() == last.ID }) {
		if free, _ := s.isFree(ctx, last.ID); !free {
			return false
		}
	}
	var tasks []struct {
		Type, ID, Status string
		EndTime          int64
	}
	if s.get(ctx, fmt.Sprintf("/nodes/%s/tasks?vmid=%s&limit=%d", url.PathEscape(last.Host), last.ID, maxTasks), &tasks) != nil || len(tasks) >= maxTasks {
		return false
	}
	destroyed := false
	for _, t := range tasks {
		switch {
		case t.ID != last.ID || t.EndTime < last.At.Unix():
		case t.Type == "qmigrate": // what was destroyed may be what the VM has left behind
			return false
		case t.Type == "qmdestroy" && succeeded(t.Status):
			destroyed = true
		}
	}
	return destroyed
}
