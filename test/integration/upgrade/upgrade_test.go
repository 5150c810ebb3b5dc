// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package upgrade runs the controller of the GuardConfig, with the manager's rights, on two real API servers that share an etcd.
// One emulates Kubernetes 1.35, and the other 1.36. The manager knows only a load balancer, and an upgrade or a step back changes
// the servers behind it. test/e2e/versions restarts real servers under a running app.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardconfig"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/apiservers"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

const (
	namespace = "shop"
	canary    = "system:serviceaccount:holdfast-system:holdfast-canary"
)

var manager = admission.Identity{}.Username()

func TestMixedVersions(t *testing.T) {
	c := start(t)

	t.Log("The manager is connected to the first upgraded server, and a pod is held.")
	c.balancer.use(c.old, c.new)
	c.startLeader(c.new)
	c.reconcileUntil(v1alpha1.ReasonNotServed)
	c.holdPod()
	c.await(refusesSecondPod, c.old, c.new)
	c.check(admitsOwnPod, c.old, c.new)

	t.Log("The older server has gone.")
	c.balancer.use(c.new)
	c.reconcileUntil(v1alpha1.ReasonAwaitingServers)
	c.check(refusesSecondPod, c.new)
	c.reconcileUntil(v1alpha1.ReasonServedByAll)
	c.check(gatesSecondPod, c.new)
	c.check(admitsOwnPod, c.new)
	c.checkThatLabelIsDemanded(c.new)

	t.Log("It steps back, and no manager has seen that yet.")
	c.check(admitsOwnPod, c.old)
	c.check(refusesSecondPod, c.old)

	t.Log("A new leader sees it through the load balancer.")
	c.balancer.use(c.new, c.new, c.old)
	c.startLeader(c.new)
	c.reconcileUntil(v1alpha1.ReasonNotServed)
	c.check(admitsOwnPod, c.old, c.new)
	c.check(refusesSecondPod, c.old)
	c.check(gatesSecondPod, c.new)

	t.Log("Only the older server is left, with the policy that version 0.4.0 wrote for the newer one.")
	c.storeStrictPolicy()
	c.await(refusesOwnPod, c.old)
	c.balancer.use(c.old)
	c.startLeader(c.old)
	c.reconcileUntil(v1alpha1.ReasonNotServed)
	c.check(admitsOwnPod, c.old)
	c.check(refusesSecondPod, c.old)
}

// cluster has two API servers, by their addresses, and a leader.
type cluster struct {
	*envtest.Cluster
	t        *testing.T
	old, new string
	balancer *balancer
	clock    *clocktesting.FakeClock
	leader   *guardconfig.Reconciler
}

func start(t *testing.T) *cluster {
	t.Helper()
	api, err := envtest.Start(t.Context(), "emulated-version=1.35")
	if err != nil {
		t.Fatal(err)
	}
	// On the leader's clock, the Lease that both servers share is too old to count. The tests of guardconfig cover it.
	c := &cluster{Cluster: api, t: t, clock: clocktesting.NewFakeClock(time.Now().Add(time.Hour))}
	t.Cleanup(func() { c.must(api.Stop()) })
	c.old, c.new, c.balancer = strings.Trim(strings.TrimPrefix(api.Config.Host, "https://"), "/"), api.Join(t, "emulated-version=1.36"), newBalancer(t)
	_, err = api.Apply(t.Context(), "manager", "rbac")
	c.must(err)
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// config is for one server and a user, who is the administrator if the name is empty.
func (c *cluster) config(server, user string, groups ...string) *rest.Config {
	config := rest.CopyConfig(c.Config)
	config.Host, config.Impersonate = "https://"+server, rest.ImpersonationConfig{UserName: user, Groups: groups}
	return config
}

func (c *cluster) client(server, user string, groups ...string) client.Client {
	c.t.Helper()
	api, err := client.New(c.config(server, user, groups...), client.Options{Scheme: envtest.Scheme()})
	c.must(err)
	return api
}

// startLeader replaces the leader by a new process that is connected to that server. It learns of the others by the load balancer.
func (c *cluster) startLeader(server string) {
	c.t.Helper()
	direct := c.client(server, manager)
	survey, err := apiservers.NewSurvey(c.config(c.balancer.Addr().String(), manager), direct, nil)
	c.must(err)
	c.leader = &guardconfig.Reconciler{Client: direct, Direct: direct, Clock: monotonic.NewClock(c.clock), Self: string(uuid.NewUUID()), Survey: survey}
}

// reconcileUntil reconciles every 30 s of the leader's clock, until the condition MutatingPolicies has the reason, and every
// server behind the load balancer has passed the canary's test.
func (c *cluster) reconcileUntil(reason string) {
	c.t.Helper()
	c.leader.Servers = nil
	for _, server := range slices.Compact(c.balancer.servers()) {
		c.leader.Servers = append(c.leader.Servers, admission.Server{Name: server, Probe: c.client(server, canary)})
	}
	c.eventually(func(ctx context.Context) error {
		c.clock.Step(30 * time.Second)
		var config v1alpha1.GuardConfig
		_, err := c.leader.Reconcile(ctx, ctrl.Request{})
		if err := errors.Join(err, c.Client.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config)); err != nil {
			return err
		}
		conditions := config.Status.Conditions
		if got := meta.FindStatusCondition(conditions, v1alpha1.ConditionMutatingPolicies); got == nil || got.Reason != reason ||
			!meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionPoliciesEffective) {
			return fmt.Errorf("conditions %+v, want effective policies and the reason %s", conditions, reason)
		}
		return nil
	})
}

func (c *cluster) eventually(check func(context.Context) error) {
	c.t.Helper()
	var last error
	if wait.PollUntilContextTimeout(c.t.Context(), 200*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) {
		last = check(c.t.Context())
		return last == nil, nil
	}) != nil {
		c.t.Fatal(last)
	}
}

// behaviour returns an error unless an API server behaves in a certain way towards the administrator.
type behaviour func(context.Context, client.Client) error

func (c *cluster) check(want behaviour, servers ...string) {
	c.t.Helper()
	for _, server := range servers {
		if err := want(c.t.Context(), c.client(server, "")); err != nil {
			c.t.Errorf("the %s server: %v", map[string]string{c.old: "older", c.new: "newer"}[server], err)
		}
	}
}

func (c *cluster) await(want behaviour, servers ...string) {
	c.t.Helper()
	for _, server := range servers {
		api := c.client(server, "")
		c.eventually(func(ctx context.Context) error { return want(ctx, api) })
	}
}

func podOn(name, claim string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "db", Image: "db"}},
		Volumes:    []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}}}
}

// holdPod guards a StatefulSet db, and holds its pod db-0.
func (c *cluster) holdPod() {
	c.t.Helper()
	holdfast, pod := c.client(c.new, manager, "system:masters"), podOn("db-0", "data-db-0")
	c.must(holdfast.Create(c.t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace,
		Annotations: map[string]string{v1alpha1.AnnotationClaims: "db=data-db-*@db-*", v1alpha1.AnnotationHeld: "db-0=node-1-boot"}}}))
	pod.Spec.NodeName, pod.Labels = "node-1", map[string]string{v1alpha1.LabelApp: "db", v1alpha1.LabelHold: "node-1-boot"}
	c.must(holdfast.Create(c.t.Context(), pod))
}

// storeStrictPolicy stores the policy for new pods in the form that no older server can obey.
func (c *cluster) storeStrictPolicy() {
	c.t.Helper()
	for _, o := range admission.Objects(admission.Identity{}, admission.Capabilities{MutatingPolicies: true}) {
		if strict, ok := o.(*admissionv1.ValidatingAdmissionPolicy); ok && o.GetName() == "holdfast-gated-newcomers" {
			var stored admissionv1.ValidatingAdmissionPolicy
			c.must(c.Client.Get(c.t.Context(), client.ObjectKeyFromObject(o), &stored))
			stored.Spec, stored.Annotations[admission.AnnotationVersion] = strict.Spec, "15-000000000000"
			c.must(c.Client.Update(c.t.Context(), &stored))
		}
	}
}

// admitsOwnPod creates a pod as the StatefulSet does after a drain.
func admitsOwnPod(ctx context.Context, api client.Client) error {
	return api.Create(ctx, podOn("db-1", "data-db-1"), client.DryRunAll)
}

func refusesOwnPod(ctx context.Context, api client.Client) error {
	return refusedBy("BornUnguarded", admitsOwnPod(ctx, api))
}

func refusesSecondPod(ctx context.Context, api client.Client) error {
	return refusedBy("ClaimStillUsed", api.Create(ctx, podOn("backup", "data-db-0"), client.DryRunAll))
}

func gatesSecondPod(ctx context.Context, api client.Client) error {
	pod := podOn("backup", "data-db-0")
	if err := api.Create(ctx, pod, client.DryRunAll); err != nil || placement.Gated(pod) {
		return err
	}
	return errors.New("a second pod on the claim of a held pod has no gate")
}

// checkThatLabelIsDemanded checks that the rule BornUnguarded is in force, by taking a mutating policy's binding away for a moment.
func (c *cluster) checkThatLabelIsDemanded(server string) {
	c.t.Helper()
	api, binding := c.client(server, ""), &admissionv1.MutatingAdmissionPolicyBinding{}
	c.must(api.Get(c.t.Context(), client.ObjectKey{Name: "holdfast-label-pods"}, binding))
	c.must(api.Delete(c.t.Context(), binding))
	c.await(refusesOwnPod, server)
	binding.ResourceVersion = ""
	c.must(api.Create(c.t.Context(), binding))
	c.await(admitsOwnPod, server)
}

func refusedBy(rule string, answer error) error {
	if answer == nil || !strings.Contains(answer.Error(), "["+rule+"] ") {
		return errors.Join(errors.New("the rule "+rule+" has not refused the pod"), answer)
	}
	return nil
}

// balancer gives each connection to the next of its servers.
type balancer struct {
	net.Listener
	mu     sync.Mutex
	behind []string
}

func newBalancer(t *testing.T) *balancer {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	b := &balancer{Listener: listener}
	go func() {
		for turn := 0; ; turn++ {
			conn, err := b.Accept()
			if err != nil {
				return
			}
			servers := b.servers()
			go forward(conn, servers[turn%len(servers)])
		}
	}()
	return b
}

func (b *balancer) use(servers ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.behind = servers
}

func (b *balancer) servers() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.behind)
}

func forward(from net.Conn, address string) {
	defer from.Close()
	to, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer to.Close()
	go func() { _, _ = io.Copy(to, from) }()
	_, _ = io.Copy(from, to)
}
