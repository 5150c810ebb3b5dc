// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package setup looks at a cluster, and says what Holdfast needs there. It only reads.
package setup

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

// Options is what the cluster cannot tell.
type Options struct {
	// Namespace is Holdfast's.
	Namespace string
	// BMCs may be empty. Driver is for those that name none.
	BMCs   bmclist.List
	Driver string
	// Command is this command with its flags, for the steps that repeat it.
	Command string
}

// Plan is what a cluster needs.
type Plan struct {
	// Found says what was recognised, a sentence each.
	Found   []string
	Objects []Object
	// Before are the steps before the objects can be applied, and After the others.
	Before, After []Step
	// Expect says how long a failover takes, and Shorten what would make it faster.
	Expect, Shorten []string
}

// Object is an object to apply.
type Object struct {
	*unstructured.Unstructured
	Why string
	// InPlace is true if the cluster has it, with these values.
	InPlace bool
}

// Step is something that a person has to do.
type Step struct {
	Text     string
	Commands []string
}

// planner makes a Plan. What it cannot read, it takes as missing, and says so.
type planner struct {
	Plan
	Options
	ctx   context.Context //nolint:containedctx // a planner lasts for one call
	from  client.Reader
	nodes []corev1.Node
	// drivers are the names of the CSI drivers.
	drivers []string
	// leases are those of leader elections.
	leases []unstructured.Unstructured
	// profiles are those of the cluster, as they will be once the plan is applied.
	profiles []knownProfile
	config   v1alpha1.GuardConfig
	// installed is true if Holdfast's manager has run, and blocklists if it will be able to ban a node's storage clients.
	installed, blocklists bool
	// failure is the first read that has failed for another reason than a missing kind or right.
	failure error
}

// Make returns the plan for a cluster with these Nodes.
func Make(ctx context.Context, from client.Reader, nodes []corev1.Node, o Options) (Plan, error) {
	p := &planner{Options: o, ctx: ctx, from: from, nodes: nodes}
	p.survey()
	p.planAgents()
	p.planFencing()
	p.planControlPlane()
	p.planStorage()
	p.planWebhooks()
	p.planAlerts()
	p.planPeople()
	p.forecast()
	return p.Plan, p.failure
}

func (p *planner) found(format string, args ...any) {
	p.Found = append(p.Found, fmt.Sprintf(format, args...))
}

func (p *planner) step(text string, commands ...string) {
	p.After = append(p.After, Step{text, commands})
}

// manual returns the address of a page of the manual.
func manual(page string) string {
	return "https://github.com/holdfast-dev/holdfast/blob/main/docs/" + page
}

var plainWord = regexp.MustCompile(`^[A-Za-z0-9_./:=@,-]+$`)

// Quote returns text as one word of a shell.
func Quote(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
