// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
)

// Exit codes of the plugin; docs/reference/plugin.md lists them.
const (
	CodeOther = iota + 1
	CodeUsage
	CodeNotFound
	CodeNoHoldfast
	CodeOldManager // stays reserved
	CodeForbidden
	CodeNotConfirmed
	CodeUnreachable
	CodeNotNeeded
	CodeCheckFailed
)

// Problem is an error that says in one sentence what to do, with the exit code for it.
type Problem struct {
	Code    int
	Message string
}

func (p *Problem) Error() string { return p.Message }

// Problemf returns a Problem.
func Problemf(code int, format string, args ...any) error {
	return &Problem{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Explain turns an error of the API server or of its client into a Problem. action is what was tried, such as "list HostIncidents".
func Explain(action string, err error) error {
	var problem *Problem
	var unreachable *url.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &problem):
		return err
	case meta.IsNoMatchError(err):
		return Problemf(CodeNoHoldfast, "this cluster has no Holdfast: install it, or choose another cluster with --context")
	case apierrors.IsForbidden(err):
		return Problemf(CodeForbidden, "you may not %s: ask an administrator for the ClusterRole %s (%v)", action, roleFor(action), err)
	case apierrors.IsUnauthorized(err):
		return Problemf(CodeForbidden, "the cluster does not accept your credentials: log in again, or choose another user with --user")
	case apierrors.IsNotFound(err):
		return Problemf(CodeNotFound, "cannot %s: %v; kubectl guard status lists what there is", action, err)
	case errors.As(err, &unreachable):
		return Problemf(CodeUnreachable, "the API server does not answer: check --context and your network (%v)", err)
	default:
		return fmt.Errorf("cannot %s: %w", action, err)
	}
}

// roles has the ClusterRole that allows an action, for actions that holdfast-view does not allow.
var roles = map[string]string{
	ActionAdd:      "holdfast-app-admin",
	ActionAttest:   "holdfast-on-call or holdfast-attester",
	ActionMaintain: "holdfast-maintainer, and one that may patch Nodes",
	ActionApprove:  "holdfast-on-call, or one that may patch HostIncidents",
	ActionDrill:    "cluster-admin, or one that may patch FencingProfiles",
	ActionPin:      "cluster-admin, or one that may update FencingProfiles",
	ActionSetUp:    "cluster-admin",
	ActionOverride: "holdfast-break-glass, and one that may patch and delete pods",
	ActionImport:   "cluster-admin, or one that may get FenceAgentsRemediationTemplates",
	ActionCopy:     "cluster-admin, or one that may get and create Secrets",
}

// Actions that need other rights than reading.
const (
	ActionAdd      = "create GuardedStatefulApps"
	ActionAttest   = "create HostAttestations"
	ActionMaintain = "announce maintenance"
	ActionApprove  = "approve an incident"
	ActionDrill    = "request a drill"
	ActionPin      = "pin certificates"
	ActionSetUp    = "look at the cluster"
	ActionOverride = "override the protection of pods"
	ActionImport   = "read a template of medik8s"
	ActionCopy     = "copy Secrets"
)

func roleFor(action string) string {
	if role := roles[action]; role != "" {
		return role
	}
	return "holdfast-view"
}
