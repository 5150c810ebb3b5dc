// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// cluster is the API server for the tests of this package.
var cluster *envtest.Cluster

// auditLog is the audit log of the API server.
var auditLog string

const auditPolicy = `{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"],
	"rules": [{"level": "Metadata", "verbs": ["delete"], "resources": [{"resources": ["pods"]}]}, {"level": "None"}]}`

func TestMain(m *testing.M) { os.Exit(runWithAuditLog(m)) }

func runWithAuditLog(m *testing.M) int {
	dir, err := os.MkdirTemp("", "holdfast-admission-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	auditLog = filepath.Join(dir, "audit.log")
	policy := filepath.Join(dir, "policy.json")
	if err := os.WriteFile(policy, []byte(auditPolicy), 0o600); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return envtest.Main(m, &cluster, "audit-log-path="+auditLog, "audit-policy-file="+policy)
}

// identity is a caller.
type identity struct {
	user   string
	groups []string
}

const hostName = "node-1"

var (
	holdfast               = identity{user: admission.Identity{}.Username()}
	alice                  = identity{user: "alice"}
	overrider              = identity{user: "breaker"}           // has the verb override
	maintainer             = identity{user: "maintainer"}        // has the verb maintain
	maintainerOfOne        = identity{user: "maintainer-of-one"} // has the verb maintain for the node "theirs"
	canary                 = identity{user: "system:serviceaccount:holdfast-system:holdfast-canary"}
	ownKubelet             = identity{user: "system:node:" + hostName, groups: []string{"system:nodes"}}
	otherKubelet           = identity{user: "system:node:node-2", groups: []string{"system:nodes"}}
	pretendedKubelet       = identity{user: "system:node:" + hostName}
	taintManager           = controller("node-controller")
	newTaintManager        = controller("taint-eviction-controller")
	deviceTaintManager     = controller("device-taint-eviction-controller")
	podGC                  = controller("pod-garbage-collector")
	statefulSets           = controller("statefulset-controller")
	namespaceController    = controller("namespace-controller")
	attachDetachController = controller("attachdetach-controller")
	scheduler              = identity{user: "system:kube-scheduler"}
	attacher               = identity{user: "system:serviceaccount:kube-system:csi-attacher"}
	otherHoldfastName      = identity{user: "system:serviceaccount:shop:holdfast-manager"}
)

func controller(name string) identity {
	return identity{user: "system:serviceaccount:kube-system:" + name}
}

// config returns a client config that impersonates the identity.
func (id identity) config() *rest.Config { return id.impersonated(cluster.Config) }

// impersonated returns a copy of an administrator's config that impersonates the identity.
func (id identity) impersonated(admin *rest.Config) *rest.Config {
	c := rest.CopyConfig(admin)
	c.QPS, c.Burst = 1000, 1000
	c.Impersonate = rest.ImpersonationConfig{UserName: id.user, Groups: id.groups}
	return c
}

// client returns an uncached client that impersonates the identity.
func (id identity) client(t testing.TB) client.Client {
	t.Helper()
	c, err := client.New(id.config(), client.Options{Scheme: envtest.Scheme(), Mapper: cluster.Client.RESTMapper()})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var allCapabilities = admission.Capabilities{MutatingPolicies: true}

// installPolicies installs the policies as Holdfast and waits until they are in force. It also grants everybody all
// verbs except override, so that only the policies refuse requests.
var installPolicies = sync.OnceValue(func() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := grantAll(ctx, cluster.Client); err != nil {
		return err
	}
	if err := grantOverride(ctx, cluster.Client); err != nil {
		return err
	}
	if err := grant(ctx, cluster.Client, "maintain", rbacv1.PolicyRule{
		APIGroups: []string{"guard.holdfast.dev"}, Resources: []string{"nodes"}, Verbs: []string{"maintain"},
	}, rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: maintainer.user}); err != nil {
		return err
	}
	if err := grant(ctx, cluster.Client, "maintain-one", rbacv1.PolicyRule{
		APIGroups: []string{"guard.holdfast.dev"}, Resources: []string{"nodes"}, Verbs: []string{"maintain"}, ResourceNames: []string{"theirs"},
	}, rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: maintainerOfOne.user}); err != nil {
		return err
	}
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: admission.DefaultNamespace}}
	if err := cluster.Client.Create(ctx, ns); err != nil {
		return err
	}
	manager, err := client.New(holdfast.config(), client.Options{Scheme: envtest.Scheme()})
	if err != nil {
		return err
	}
	return cluster.InstallPolicies(ctx, manager)
})

// withPolicies makes sure that the policies are in force.
func withPolicies(t *testing.T) context.Context {
	t.Helper()
	if err := installPolicies(); err != nil {
		t.Fatal(err)
	}
	return t.Context()
}

// grantAll grants all verbs except override.
func grantAll(ctx context.Context, admin client.Client) error {
	return grant(ctx, admin, "everything-but-override", rbacv1.PolicyRule{
		APIGroups: []string{"*"}, Resources: []string{"*"},
		Verbs: []string{"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"},
	}, rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: rbacv1.GroupKind, Name: "system:authenticated"})
}

// grantOverride grants the verb override to the overrider.
func grantOverride(ctx context.Context, admin client.Client) error {
	return grant(ctx, admin, "override", rbacv1.PolicyRule{
		APIGroups: []string{"guard.holdfast.dev"}, Resources: []string{"guardedstatefulapps"}, Verbs: []string{"override"},
	}, rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: overrider.user})
}

// grant creates a ClusterRole and binds it.
func grant(ctx context.Context, admin client.Client, name string, rule rbacv1.PolicyRule, to rbacv1.Subject) error {
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: name}, Rules: []rbacv1.PolicyRule{rule}}
	if err := admin.Create(ctx, role); err != nil {
		return err
	}
	return admin.Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name},
		Subjects:   []rbacv1.Subject{to},
	})
}
