// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package paths_test tries every request that could bypass the hold. It asks the API server for all resources and
// verbs, and has a table of their effects on a held pod.
package paths_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

// TestMain starts an API server with all its resources, including those that are off by default.
func TestMain(m *testing.M) { os.Exit(envtest.Main(m, &cluster, "runtime-config=api/all=true")) }

// identity is a user of the API. %s in its fields stands for the scenario's node.
type identity struct {
	name   string // as named in this test
	user   string
	groups []string
}

func controller(name string) identity {
	return identity{name: name, user: "system:serviceaccount:kube-system:" + name}
}

const (
	admin      = "admin"
	ownKubelet = "own kubelet"
	editor     = "editor"
)

// identities have all rights that RBAC can grant, except the verbs that discovery does not list (override, impersonate,
// escalate, bind). The editor has the rights of the ClusterRole edit in the scenario's namespace.
var identities = []identity{
	{name: admin, user: "admin-without-override"},
	controller("node-controller"),
	controller("taint-eviction-controller"),
	controller("device-taint-eviction-controller"),
	controller("pod-garbage-collector"),
	controller("attachdetach-controller"),
	controller("statefulset-controller"),
	controller("replicaset-controller"),
	controller("job-controller"),
	controller("namespace-controller"),
	controller("generic-garbage-collector"),
	controller("persistent-volume-binder"),
	controller("pvc-protection-controller"),
	{name: "scheduler", user: "system:kube-scheduler"},
	{name: "attacher", user: "system:serviceaccount:kube-system:csi-attacher"},
	{name: "another kubelet", user: "system:node:elsewhere", groups: []string{"system:nodes"}},
	{name: ownKubelet, user: "system:node:%s", groups: []string{"system:nodes"}},
	{name: editor, user: "editor"},
}

var holdfast = identity{name: "Holdfast", user: admission.Identity{}.Username()}

// forScenario returns the identity with the scenario's node filled in.
func (id identity) forScenario(s *scenario) identity {
	if strings.Contains(id.user, "%s") {
		id.user = fmt.Sprintf(id.user, s.node)
	}
	return id
}

func (id identity) config() *rest.Config {
	c := rest.CopyConfig(cluster.Config)
	c.QPS, c.Burst = 1000, 1000
	c.Impersonate = rest.ImpersonationConfig{UserName: id.user, Groups: id.groups}
	return c
}

func (id identity) client(t *testing.T) client.Client {
	t.Helper()
	c, err := client.New(id.config(), client.Options{Scheme: envtest.Scheme(), Mapper: cluster.Client.RESTMapper()})
	must(t, err)
	return c
}

func (id identity) dynamic(t *testing.T) dynamic.Interface {
	t.Helper()
	c, err := dynamic.NewForConfig(id.config())
	must(t, err)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// setUp grants the identities' rights, creates the objects that all scenarios share, and installs the policies.
var setUp = sync.OnceValue(func() error {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	us, err := client.New(holdfast.config(), client.Options{Scheme: envtest.Scheme(), Mapper: cluster.Client.RESTMapper()})
	if err != nil {
		return err
	}
	if err := grant(ctx); err != nil {
		return err
	}
	if err := awaitAllowed(ctx, holdfast.user, "", "delete"); err != nil {
		return err
	}
	if err := us.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: admission.DefaultNamespace}}); err != nil {
		return err
	}
	if err := us.Create(ctx, &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName, Labels: lockedLabels}}); err != nil {
		return err
	}
	var kinds apiextensionsv1.CustomResourceDefinitionList
	if err := us.List(ctx, &kinds); err != nil {
		return err
	}
	for i := range kinds.Items {
		lock := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"`+v1alpha1.LabelHold+`":"armed"}}}`))
		if err := us.Patch(ctx, &kinds.Items[i], lock); err != nil {
			return err
		}
	}
	return cluster.InstallPolicies(ctx, us)
})

// awaitAllowed waits until the authorizer allows the user the verb on pods. It takes a moment to learn of new bindings.
func awaitAllowed(ctx context.Context, user, namespace, verb string) error {
	return wait.PollUntilContextTimeout(ctx, 20*time.Millisecond, time.Minute, true, func(ctx context.Context) (bool, error) {
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User: user, ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: namespace, Verb: verb, Resource: "pods"},
		}}
		err := cluster.Client.Create(ctx, review)
		return review.Status.Allowed, err
	})
}

// lockedLabels are the labels that the manager sets on its own objects while a pod is held.
var lockedLabels = map[string]string{v1alpha1.LabelHold: "armed"}

// grant allows every identity everything but override, and the editor what an editor may do.
func grant(ctx context.Context) error {
	role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: "everything-but-override"}, Rules: []rbacv1.PolicyRule{{
		APIGroups: []string{"*"}, Resources: []string{"*"},
		Verbs: []string{"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection"},
	}}}
	if err := cluster.Client.Create(ctx, role); err != nil {
		return err
	}
	subject := func(kind, name string) rbacv1.Subject {
		return rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: kind, Name: name}
	}
	to := []rbacv1.Subject{
		subject(rbacv1.GroupKind, "system:nodes"), subject(rbacv1.UserKind, holdfast.user),
		subject(rbacv1.UserKind, "system:serviceaccount:"+admission.DefaultNamespace+":holdfast-canary"),
	}
	for _, id := range identities {
		if id.name != editor && id.name != ownKubelet {
			to = append(to, subject(rbacv1.UserKind, id.user))
		}
	}
	return cluster.Client.Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: role.Name},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role.Name},
		Subjects:   to,
	})
}
