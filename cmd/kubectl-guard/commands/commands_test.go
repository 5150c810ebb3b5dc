// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

// bench is a cluster with recorded objects, and what a command wrote.
type bench struct {
	t       *testing.T
	objects recorded.Objects
	client  client.WithWatch
	types   meta.RESTMapper
	now     time.Time
	out     string
	errOut  string
	// typed is what a person types on a terminal. Without it there is no terminal.
	typed string
}

func newBench(t *testing.T, sentences ...string) *bench {
	t.Helper()
	objects, err := recorded.Play(t, 5*time.Minute, sentences...)
	if err != nil {
		t.Fatal(err)
	}
	scheme, err := cluster.Scheme()
	if err != nil {
		t.Fatal(err)
	}
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: recorded.Host}}
	c := fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects.App, objects.Incident, objects.Profile, objects.Config, node).
		WithIndex(&coordinationv1.Lease{}, "metadata.name", func(o client.Object) []string { return []string{o.GetName()} }).Build()
	return &bench{t: t, objects: objects, client: c, now: objects.Now}
}

// run carries out a command and returns its exit code.
func (b *bench) run(args ...string) int {
	b.t.Helper()
	out, errOut := &bytes.Buffer{}, &bytes.Buffer{}
	sh := &shell{IOStreams: genericiooptions.IOStreams{In: strings.NewReader(b.typed), Out: out, ErrOut: errOut}, terminal: b.typed != "", connect: b.connect}
	code := sh.run(append([]string{"kubectl-guard"}, args...))
	b.out, b.errOut = out.String(), errOut.String()
	return code
}

func (b *bench) connect(flags *genericclioptions.ConfigFlags) (*cluster.Cluster, error) {
	c := &cluster.Cluster{Client: b.client, Namespace: "default", Types: b.types, Now: func() time.Time { return b.now }}
	if *flags.Namespace != "" {
		c.Namespace, c.Chosen = *flags.Namespace, true
	}
	return c, nil
}

// expect runs a command and checks its exit code, and that it writes all words, in this order.
func (b *bench) expect(code int, command string, words ...string) {
	b.t.Helper()
	got := b.run(strings.Fields(command)...)
	all := b.out + b.errOut
	if got != code {
		b.t.Errorf("kubectl guard %s: exit code %d, want %d:\n%s", command, got, code, all)
	}
	rest := all
	for _, word := range words {
		_, after, found := strings.Cut(rest, word)
		if !found {
			b.t.Errorf("kubectl guard %s does not say %q where it should:\n%s", command, word, all)
			return
		}
		rest = after
	}
}

// forbid refuses requests for some resources.
func (b *bench) forbid(resources ...string) {
	refuse := func(o any) error {
		for _, r := range resources {
			if strings.Contains(strings.ToLower(typeName(o)), r) {
				return apierrors.NewForbidden(schema.GroupResource{Resource: r}, "", nil)
			}
		}
		return nil
	}
	b.client = interceptor.NewClient(b.client, refusing(refuse))
}

func TestStatus(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.expect(0, "status -o wide", "1 stateful workload: 1 guarded", "Held: 1 pod", "node-3 is KubeletDown, for 5m", "held  shop/orders-db-0", "why   the kubelet does not report", "next  shop/orders-db-0 serves, but node-3", "explain node-3-2f0b7f6e-1",
		"shop/orders-db", "1/1", "Moves", "shop/orders-db-0: the pod serves on another node within 2m49s")
	b.expect(0, "status -n other", "0 stateful workloads in other", "kubectl guard scan")
}

func TestStatusCheck(t *testing.T) {
	b := newBench(t)
	b.expect(0, "status --check", "1 would fail over. 0 down.")
	b.now = b.now.Add(12 * time.Minute)
	b.expect(0, "status", "no manager has reported")
	b.expect(cluster.CodeCheckFailed, "status --check", "the check has failed: no manager has reported for 12m")
}

func TestStatusIsOldWithoutManager(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.now = b.now.Add(12 * time.Minute)
	b.expect(0, "status -o wide", "no manager has reported for 12m", "node-3 is KubeletDown, for 17m (not updated for 12m)", "OLD", "12m", "nothing moves until a manager runs")
}

func TestStatusKnowsFromLeaseThatNobodyLeads(t *testing.T) {
	for name, c := range map[string]struct {
		holder string
		age    time.Duration
		want   []string
	}{
		"renewed":  {"manager-1", time.Second, []string{"serves on another node"}},
		"given up": {"", time.Second, []string{"no manager leads", "OLD", "nothing moves until a manager runs"}},
		"expired":  {"manager-1", 25 * time.Second, []string{"no manager leads", "OLD", "nothing moves until a manager runs"}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "operators", Name: admission.ManagersLease},
				Spec: coordinationv1.LeaseSpec{HolderIdentity: &c.holder, LeaseDurationSeconds: ptr.To[int32](15), RenewTime: &metav1.MicroTime{Time: b.now.Add(-c.age)}}}
			if err := b.client.Create(t.Context(), lease); err != nil {
				t.Fatal(err)
			}
			b.expect(0, "status -o wide", c.want...)
		})
	}
}

func TestStatusAsJSON(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.expect(0, "status -o json")
	var got struct {
		Troubles []struct {
			Verdict string
			Held    []string
		}
	}
	if err := json.Unmarshal([]byte(b.out), &got); err != nil {
		t.Fatal(err)
	}
	if len(got.Troubles) != 1 || got.Troubles[0].Verdict != "KubeletDown" || len(got.Troubles[0].Held) != 1 {
		t.Errorf("status -o json has %+v", got)
	}
	b.expect(0, "status -o yaml", "troubles:\n- ", "verdict: KubeletDown")
}

func TestMissingRights(t *testing.T) {
	b := newBench(t, "kubelet dies")
	b.forbid("hostincident", "guardconfig", "fencingprofile", "partialobject")
	b.expect(0, "status", "you may not list HostIncidents", "Held: 1 pod", "node-3 is KubeletDown", "why   orders-db-0 held on node-3")
	b.forbid("guardedstatefulapp")
	b.expect(cluster.CodeForbidden, "status", "you may not list GuardedStatefulApps: ask an administrator for the ClusterRole holdfast-view")
}

func TestWrongUsage(t *testing.T) {
	b := newBench(t)
	for _, command := range []string{"stats", "status shop", "status -o xml", "status --all"} {
		b.expect(cluster.CodeUsage, command, "error: ")
	}
}

func TestHelpNamesCommands(t *testing.T) {
	b := newBench(t)
	b.expect(0, "", "begin with: kubectl guard status", "Look:", "explain", "status", "timeline", "Act, after", "approve", "attest", "drill", "maintenance")
}
