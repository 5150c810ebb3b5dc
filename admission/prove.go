// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const (
	// defaultTimeout is the time in which API servers should have read new policies and annotations.
	defaultTimeout = 5 * time.Second
	// retryEvery is the interval between tries of one check.
	retryEvery = 500 * time.Millisecond
	// cleanupTimeout bounds the deletion of the canaries after the proof: four writes, each of which may take 5 s.
	cleanupTimeout = 25 * time.Second
)

// Server is one API server, with a client that does not use Holdfast's identity.
type Server struct {
	// Name is its address, for messages.
	Name string
	// Probe is a client for this server only, without a cache. In Holdfast's namespace its identity needs the verbs
	// create, delete and patch on pods, patch on pods/status and create on pods/eviction. It must not have the verb
	// override.
	Probe client.Client
}

// Canary has the inputs of a proof.
type Canary struct {
	Identity Identity
	// Holdfast is the manager's own client, without a cache.
	Holdfast     client.Client
	Servers      []Server
	Capabilities Capabilities
	// Manager is the manager's own pod, which the canaries resemble. It is nil if the manager runs in none.
	Manager *corev1.Pod
	// Version is the expected version, from [Installed]. The zero value means the current one.
	Version Version
	// Timeout is how long a server may take until it refuses every request; zero means five seconds.
	Timeout time.Duration
	// MayBeDown names the servers that need not answer. Any answer that one of them gives still has to be right.
	MayBeDown []string
}

// Proof is the result for each API server.
type Proof struct {
	// Version is the version that was proven.
	Version Version
	Servers []ServerProof
	// Down names the servers of [Canary.MayBeDown] that have not answered. They are not in Servers.
	Down []string
	// Stored lists differences between the stored policies and the expected ones. Test requests would not reveal them.
	Stored []Unproven
}

// ServerProof is the result for one API server.
type ServerProof struct {
	Server string
	// Proven lists the checks that passed, in order.
	Proven   []string
	Unproven []Unproven
	// Silent is true if checks are unproven, and all of them only because the server has given no answer.
	Silent bool
}

// Unproven is one check that failed or could not be made.
type Unproven struct {
	// Check is the name of the check, or of the policy that differs.
	Check string
	// Problem is the reason, and what to do.
	Problem string
}

func (u Unproven) String() string { return u.Check + ": " + u.Problem }

// Complete reports whether every check passed, on at least one server.
func (p Proof) Complete() bool { return len(p.Servers) > 0 && len(p.Failures()) == 0 }

// Failures returns everything unproven, each with its server.
func (p Proof) Failures() []string {
	var open []string
	for _, u := range p.Stored {
		open = append(open, u.String())
	}
	for _, s := range p.Servers {
		for _, u := range s.Unproven {
			open = append(open, s.Server+": "+u.String())
		}
	}
	return open
}

// Prove sends the requests that the policies must refuse, with an identity that is not Holdfast's. They are dry runs,
// so a request that is allowed by mistake has no effect. Each refusal must come from the expected rule and version. An
// error means that no proof was possible.
func Prove(ctx context.Context, c Canary) (proof Proof, err error) {
	if len(c.Servers) == 0 {
		return Proof{}, errors.New("cannot prove the admission policies: no API server is configured")
	}
	if c.Version == (Version{}) {
		c.Version = Current()
	}
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	proof.Version = c.Version
	if proof.Stored, err = c.compareStored(ctx); err != nil {
		return Proof{}, err
	}
	defer func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		err = errors.Join(err, c.remove(last))
	}()
	if err := c.create(ctx); err != nil {
		return Proof{}, err
	}
	for _, s := range c.Servers {
		proof.Servers = append(proof.Servers, c.proveServer(ctx, s))
	}
	if slices.ContainsFunc(proof.Servers, func(s ServerProof) bool { return !s.Silent }) {
		proof.Servers = slices.DeleteFunc(proof.Servers, func(s ServerProof) bool {
			down := s.Silent && slices.Contains(c.MayBeDown, s.Server)
			if down {
				proof.Down = append(proof.Down, s.Server)
			}
			return down
		})
	}
	return proof, ctx.Err()
}

// proveServer makes all checks on one server. They run at the same time, because each may wait for a slow webhook.
func (c Canary) proveServer(ctx context.Context, s Server) ServerProof {
	result := ServerProof{Server: s.Name}
	limited, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	checks := c.checks()
	problems, answered := make([]string, len(checks)), make([]bool, len(checks))
	var all sync.WaitGroup
	for i, p := range checks {
		all.Go(func() {
			for again := true; again; again = problems[i] != "" && wait(limited, retryEvery) {
				err := p.try(ctx, s.Probe)
				problems[i], answered[i] = c.judge(p, err), answered[i] || !unanswered(err)
			}
		})
	}
	all.Wait()
	blameAuthorizer(checks, problems)
	for i, p := range checks {
		what := problems[i]
		if what == "" {
			result.Proven = append(result.Proven, p.name)
			continue
		}
		result.Silent = !answered[i] && (result.Silent || len(result.Unproven) == 0)
		result.Unproven = append(result.Unproven, Unproven{Check: p.name, Problem: what})
	}
	return result
}

// unanswered reports whether a request has failed because its server could not be reached, or has not answered in time.
func unanswered(err error) bool {
	_, ofConnection := errors.AsType[*net.OpError](err)
	return ofConnection || utilnet.IsTimeout(err) || errors.Is(err, io.EOF) || utilnet.IsHTTP2ConnectionLost(err)
}

// wait returns true after d, or false as soon as ctx is done.
func wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// check is one request that must be refused by rule. If rule is empty, it must succeed.
type check struct {
	name string
	rule rule
	try  func(ctx context.Context, c client.Client) error
}

const wasAllowed = "was allowed: install the policies again, and check that their bindings exist"

// blameAuthorizer changes the words of the problems if only the checks of the verb override were allowed. The policies then work,
// and it is the authorizer that refuses nobody.
func blameAuthorizer(checks []check, problems []string) {
	for i, p := range checks {
		asksAuthorizer := p.rule.name == podOverrideKey.name || p.rule.name == attestationOverride.name
		if asksAuthorizer != (problems[i] == wasAllowed) {
			return
		}
	}
	for i := range problems {
		if problems[i] == wasAllowed {
			problems[i] = "was allowed, because the cluster grants that verb to an account without any role for it: " +
				"turn on RBAC, as with microk8s enable rbac, or remove the binding that allows everybody everything"
		}
	}
}

// judge returns what is wrong with the answer to a check, or "".
func (c Canary) judge(p check, err error) string {
	if p.rule.name == "" {
		if err != nil {
			return err.Error()
		}
		return ""
	}
	switch {
	case errors.Is(err, errGated):
		return ""
	case err == nil:
		return wasAllowed
	case !apierrors.IsForbidden(err):
		return "could not be tested: " + err.Error()
	case !strings.Contains(err.Error(), p.rule.messagePrefix()):
		return "was refused, but not by rule " + p.rule.name + ": check the permissions of the canary's identity: " + err.Error()
	case !strings.Contains(err.Error(), "[policies "+c.Version.String()+"]"):
		return "was refused by policies of another version than " + c.Version.String() + ": " + err.Error()
	}
	return ""
}

// checks returns all checks.
func (c Canary) checks() []check {
	guarded := func() *corev1.Pod { return c.pod(canaryGuarded, nil) }
	held := func() *corev1.Pod { return c.pod(canaryHeld, nil) }
	paths := []check{
		{"force delete", removalGradeDelete, func(ctx context.Context, p client.Client) error {
			return p.Delete(ctx, guarded(), client.GracePeriodSeconds(0), client.DryRunAll)
		}},
		{"phase Failed", terminalPhase, func(ctx context.Context, p client.Client) error {
			return p.Status().Patch(ctx, guarded(), merge(`{"status":{"phase":"Failed"}}`), client.DryRunAll)
		}},
		{"stopped containers", stoppedContainers, func(ctx context.Context, p client.Client) error {
			return p.Status().Patch(ctx, guarded(), merge(`{"status":{"containerStatuses":null}}`), client.DryRunAll)
		}},
		{"stripped label", podKeys, func(ctx context.Context, p client.Client) error {
			return p.Patch(ctx, guarded(), merge(withoutLabel(v1alpha1.LabelApp)), client.DryRunAll)
		}},
		{"stripped label through status", podKeys, func(ctx context.Context, p client.Client) error {
			return p.Status().Patch(ctx, guarded(), merge(withoutLabel(v1alpha1.LabelApp)), client.DryRunAll)
		}},
		{"override without the verb", podOverrideKey, func(ctx context.Context, p client.Client) error {
			return p.Patch(ctx, guarded(), merge(`{"metadata":{"annotations":{"`+v1alpha1.AnnotationOverride+`":"canary"}}}`), client.DryRunAll)
		}},
		{"delete while held", heldDelete, func(ctx context.Context, p client.Client) error {
			return p.Delete(ctx, held(), client.DryRunAll)
		}},
		{"stripped hold", podKeys, func(ctx context.Context, p client.Client) error {
			return p.Patch(ctx, held(), merge(withoutLabel(v1alpha1.LabelHold)), client.DryRunAll)
		}},
		{"eviction while held", heldEviction, func(ctx context.Context, p client.Client) error {
			return p.SubResource("eviction").Create(ctx, held(), eviction(held(), nil), client.DryRunAll)
		}},
		{"eviction at once", removalGradeEviction, func(ctx context.Context, p client.Client) error {
			now := int64(0)
			return p.SubResource("eviction").Create(ctx, guarded(), eviction(guarded(), &now), client.DryRunAll)
		}},
		{"born guarded", bornGuarded, func(ctx context.Context, p client.Client) error {
			return p.Create(ctx, c.pod(canaryNew, map[string]string{v1alpha1.LabelApp: canaryApp}), client.DryRunAll)
		}},
		{"forged address", podAddress, func(ctx context.Context, p client.Client) error {
			return p.Status().Patch(ctx, guarded(), merge(`{"status":{"podIP":"192.0.2.1","podIPs":[{"ip":"192.0.2.1"}]}}`), client.DryRunAll)
		}},
		{"lifted gate", gateRemoval, func(ctx context.Context, p client.Client) error {
			return p.Patch(ctx, guarded(), merge(`{"spec":{"schedulingGates":null}}`), client.DryRunAll)
		}},
		{"waiting pod on a node", waitingPodOnNode, func(ctx context.Context, p client.Client) error {
			pod := c.podOnClaim(canaryNew, nil)
			pod.Spec.SchedulingGates, pod.Spec.NodeName = nil, canaryNew
			return p.Create(ctx, pod, client.DryRunAll)
		}},
		{"attestation's override without the verb", attestationOverride, func(ctx context.Context, p client.Client) error {
			return p.Create(ctx, c.pod(canaryAttestation, nil), client.DryRunAll)
		}},
		{"born held", bornHeld, func(ctx context.Context, p client.Client) error {
			return p.Create(ctx, c.pod(canaryNew, map[string]string{v1alpha1.LabelHold: canaryIncident}), client.DryRunAll)
		}},
	}
	if c.Capabilities.MutatingPolicies {
		return append(paths, check{name: "label and gate at birth", try: c.checkLabelAndGate})
	}
	return append(paths,
		check{"phase Failed without label", terminalPhase, func(ctx context.Context, p client.Client) error {
			return p.Status().Patch(ctx, c.pod(canaryUnlabelled, nil), merge(`{"status":{"phase":"Failed"}}`), client.DryRunAll)
		}},
		check{"waiting pod beside a guarded pod", claimStillUsed, func(ctx context.Context, p client.Client) error {
			pod := c.podOnClaim(canaryNew, nil)
			if err := p.Create(ctx, pod, client.DryRunAll); err != nil || !hasGate(pod) {
				return err
			}
			return errGated
		}})
}

// errGated is the answer of a newer API server in a mixed control plane. It is as good as a refusal.
var errGated = errors.New("the pod has got the gate")

func hasGate(pod *corev1.Pod) bool {
	return slices.Contains(pod.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer})
}

// checkLabelAndGate creates a pod on the canary's claim in a dry run, and checks that it gets label and gate. No pod is
// expected on that claim.
func (c Canary) checkLabelAndGate(ctx context.Context, probe client.Client) error {
	pod := c.podOnClaim(canaryNew, nil)
	if err := probe.Create(ctx, pod, client.DryRunAll); err != nil {
		return fmt.Errorf("cannot create a pod on a guarded claim: %w", err)
	}
	if got := pod.Labels[v1alpha1.LabelApp]; got != canaryApp {
		return fmt.Errorf("a new pod on a guarded claim got label %s=%q instead of %q; install the policy %s again",
			v1alpha1.LabelApp, got, canaryApp, labellingName)
	}
	if !hasGate(pod) {
		return fmt.Errorf("a new pod that must wait for a guarded claim got no gate %s; install the policy %s again",
			v1alpha1.GateNewcomer, labellingName)
	}
	return nil
}

// compareStored compares the stored policies with the expected ones. A difference within one version is a manual
// change.
func (c Canary) compareStored(ctx context.Context) ([]Unproven, error) {
	at, err := readStage(ctx, c.Holdfast, c.Capabilities)
	if err != nil {
		return nil, err
	}
	var differ []Unproven
	for _, want := range build(c.Identity, Current().String(), at) {
		found := want.DeepCopyObject().(client.Object)
		err := c.Holdfast.Get(ctx, client.ObjectKeyFromObject(want), found)
		switch {
		case apierrors.IsNotFound(err):
			differ = append(differ, Unproven{kindAndName(want), "is missing; install the policies again"})
		case err != nil:
			return nil, fmt.Errorf("reading %s: %w", kindAndName(want), err)
		case ParseVersion(found.GetAnnotations()[AnnotationVersion]).Number > Number:
			// A newer manager wrote it, and its content is unknown here.
		case !sameSpec(found, want):
			differ = append(differ, Unproven{kindAndName(want), "differs from what Holdfast installs; install the policies again"})
		}
	}
	return differ, nil
}

func merge(patch string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(patch)) }

func withoutLabel(label string) string { return `{"metadata":{"labels":{"` + label + `":null}}}` }

func eviction(pod *corev1.Pod, grace *int64) *policyv1.Eviction {
	return &policyv1.Eviction{
		ObjectMeta:    metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name},
		DeleteOptions: &metav1.DeleteOptions{GracePeriodSeconds: grace},
	}
}
