// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package setup looks at a cluster, and says what Holdfast needs there. It only reads.
//
// Its output may be applied with pruning, again and again. So an object that the cluster has is written as the cluster has it,
// and only an option changes it. Objects that the admin of one namespace can create never decide where a password or a right goes.
package setup

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

// Options is what the cluster cannot tell. The zero value changes nothing that the cluster has.
type Options struct {
	// Namespace is Holdfast's. It is looked up if it is empty.
	Namespace string
	// BMCs is what BMCFile says. Driver is for its rows that name none.
	BMCFile string
	BMCs    bmclist.List
	Driver  string
	// OnlySecrets is true if the caller takes only the Secrets, which are the same with any driver.
	OnlySecrets bool
	// WitnessAgents turns them on or off.
	WitnessAgents *bool
	// Proofs are turned on, with the witness agents that they need.
	Proofs []Proof
	// ResetAlerts replaces the stored alerts by those of this version.
	ResetAlerts bool
	// ServerVersion is that of the API server, or empty.
	ServerVersion string
}

// Plan is what a cluster needs.
type Plan struct {
	// Obstacles say what prevents a failover, and Found what was recognised.
	Obstacles, Found []string
	Objects          []Object
	// Before are the steps before the objects can be applied, and After the others.
	Before, After []Step
	// Expect says how long a failover takes, and Shorten what would make it faster.
	Expect, Shorten []string
	// Unread are the kinds that the caller may not read. The objects may then lack what the cluster has.
	Unread []string
	// Secrets is no part of the file.
	Secrets Secrets
}

// Object is an object to apply.
type Object struct {
	*unstructured.Unstructured
	Why string
	// InPlace is true if the cluster has it, with these values.
	InPlace bool
	// Changes name the stored values that applying it removes or replaces.
	Changes []string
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
	// linuxNodes has those of them that Holdfast can guard, by name.
	linuxNodes map[string]*corev1.Node
	grants     grants
	// drivers are the names of the CSI drivers whose volumes can move. sharedStorage is true if any volume can.
	drivers       []string
	sharedStorage bool
	// replicaTimeout is that of Longhorn, for the volumes that are attached from now on.
	replicaTimeout time.Duration
	// classes are the StorageClasses.
	classes []unstructured.Unstructured
	// leases are those of leader elections.
	leases []unstructured.Unstructured
	// profiles and config are those of the cluster, as they will be once the plan is applied.
	profiles []*profile
	config   v1alpha1.GuardConfig
	// storedConfig is nil until Holdfast's manager has run.
	storedConfig *unstructured.Unstructured
	// byMetal3 has the nodes whose power Metal3 manages, and unmanaged those whose BareMetalHost the driver metal3 cannot use.
	byMetal3  map[string]bool
	unmanaged map[string]platform
	// agents is true if the witness agents will run, and lacksAgentsRights if Holdfast was installed so that they cannot.
	agents, lacksAgentsRights bool
	// noWatchdog says why a node cannot have a watchdog, by its name.
	noWatchdog map[string]string
	// selectors has those of the chosen Prometheus, by the kind that they select.
	selectors map[string]*metav1.LabelSelector
	// blocklists is true if Holdfast will be able to ban a node's storage clients.
	blocklists bool
	// failure is the first read that has failed for another reason than a missing kind or right, or a wrong option.
	failure error
}

// Make returns the plan for a cluster with these Nodes.
func Make(ctx context.Context, from client.Reader, nodes []corev1.Node, o Options) (Plan, error) {
	p := &planner{Options: o, ctx: ctx, from: from, nodes: nodes, selectors: map[string]*metav1.LabelSelector{}}
	p.survey()
	p.checkProofs()
	p.planBudget()
	p.planAgents()
	p.planFencing()
	p.planControlPlane()
	p.planStorage()
	p.planWebhooks()
	p.planAlerts()
	p.planPeople()
	p.planRule()
	p.planApps()
	p.awaitBlocklist()
	p.keepEarlierObjects()
	p.planScraper()
	p.writeConfig()
	p.forecast()
	return p.Plan, p.failure
}

func (p *planner) obstacle(format string, args ...any) {
	p.Obstacles = append(p.Obstacles, fmt.Sprintf(format, args...))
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

// some names the first few of a list.
func some(names []string) string {
	const named = 3
	if len(names) > named {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:named], ", "), len(names)-named)
	}
	return strings.Join(names, ", ")
}
