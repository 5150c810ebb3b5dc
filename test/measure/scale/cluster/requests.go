// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/admission"
)

// Requests counts the requests of Holdfast's identities by verb and resource, such as "patch nodes". "list all pods" is
// a list without a selector, so its answer grows with the cluster.
type Requests map[string]int

// LeaderLease is the key of the requests with which the leader renews its lease.
const LeaderLease = "update leases (the leader's)"

// auditEvent has the needed fields of an entry in the audit log.
type auditEvent struct {
	Verb, RequestURI, UserAgent string
	ObjectRef                   struct{ Resource, Subresource, Namespace, Name string }
	ResponseStatus              struct{ Code int }
}

// NewRequests returns the requests that were answered since its last call. A watch counts when it ends.
func (c *Cluster) NewRequests() (Requests, error) {
	text, err := io.ReadAll(c.audit)
	if err != nil {
		return nil, err
	}
	whole := bytes.LastIndexByte(text, '\n') + 1
	if _, err := c.audit.Seek(int64(whole-len(text)), io.SeekCurrent); err != nil { // the last line is still incomplete
		return nil, err
	}
	asked := Requests{}
	for line := range bytes.Lines(text[:whole]) {
		var e auditEvent
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("audit log: %w", err)
		}
		asked[e.kind()]++
	}
	return asked, nil
}

func (e auditEvent) kind() string {
	kind := e.Verb + " " + e.ObjectRef.Resource
	switch {
	case e.Verb == "list" && !strings.Contains(e.RequestURI, "Selector="):
		kind = "list all " + e.ObjectRef.Resource
	case e.ObjectRef.Resource == "":
		path, _, _ := strings.Cut(e.RequestURI, "?")
		kind += path
	case e.ObjectRef.Subresource != "":
		kind += "/" + e.ObjectRef.Subresource
	case e.ObjectRef.Resource == "leases" && e.ObjectRef.Name == admission.ManagersLease:
		kind += " (the leader's)"
	}
	if strings.Contains(e.RequestURI, "dryRun=") || e.Verb == "delete" && e.UserAgent == admission.DryRunUserAgent {
		kind += " (dry run)"
	}
	if e.ResponseStatus.Code >= 400 {
		kind += fmt.Sprintf(" (refused, %d)", e.ResponseStatus.Code)
	}
	return kind
}

// Writes counts the requests that changed something, except those for the leader's lease and for tokens.
func (r Requests) Writes() (n int) {
	for kind, count := range r {
		verb, what, _ := strings.Cut(kind, " ")
		if slices.Contains([]string{"create", "update", "patch", "delete"}, verb) && !strings.HasSuffix(kind, ")") && what != "serviceaccounts/token" {
			n += count
		}
	}
	return n
}

// DryRuns counts the dry runs.
func (r Requests) DryRuns() (n int) {
	for kind, count := range r {
		if strings.Contains(kind, "(dry run)") {
			n += count
		}
	}
	return n
}

// Sum counts all requests except those for the leader's lease.
func (r Requests) Sum() (n int) {
	for kind, count := range r {
		if !strings.HasSuffix(kind, "(the leader's)") {
			n += count
		}
	}
	return n
}

// String lists the requests, the most frequent first.
func (r Requests) String() string {
	kinds := slices.SortedFunc(maps.Keys(r), func(a, b string) int { return cmp.Or(r[b]-r[a], cmp.Compare(a, b)) })
	var words []string
	for _, kind := range kinds {
		words = append(words, fmt.Sprintf("%d %s", r[kind], kind))
	}
	return strings.Join(words, ", ")
}
