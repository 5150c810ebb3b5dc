// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

const (
	kubeRouterUser   = "lab:kube-router"
	kubeRouterBridge = "kube-bridge"
)

func (l *Lab) kubeRouter() bool { return l.Site() == KubeRouterSite }

// kubeRouterService runs beside kube-proxy, which still serves the Services.
func (h *Host) kubeRouterService() hostinit.Service {
	return hostinit.Service{
		Name:        "kube-router",
		Environment: []string{"KUBE_ROUTER_CNI_CONF_FILE=" + h.path("etc/net.d/10-lab.conflist")},
		Args: []string{
			"kube-router", "--kubeconfig=" + h.lab.path("pki", "kube-router.kubeconfig"), "--hostname-override=" + h.Name(),
			"--run-service-proxy=false", "--service-cluster-ip-range=" + serviceRange,
			"--enable-overlay=false",            // all hosts are in one subnet
			"--disable-source-dest-check=false", // otherwise it would call EC2 for a Node that looks like an instance
		},
	}
}

// kubeRouterNetwork returns the configuration of the network plugins, to which kube-router adds the Node's range.
func kubeRouterNetwork() map[string]any {
	return map[string]any{
		"cniVersion": "1.0.0", "name": "lab",
		"plugins": []map[string]any{{
			"type": "bridge", "bridge": kubeRouterBridge, "isDefaultGateway": true,
			"ipam": map[string]any{"type": "host-local", "dataDir": "/run/cni-addresses"},
		}},
	}
}

func installKubeRouterRights(ctx context.Context, client kubernetes.Interface) error {
	read, name := []string{"get", "list", "watch"}, metav1.ObjectMeta{Name: kubeRouterUser}
	_, err := client.RbacV1().ClusterRoles().Create(ctx, &rbacv1.ClusterRole{ObjectMeta: name, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"endpoints", "namespaces", "nodes", "pods", "services"}, Verbs: read},
		{APIGroups: []string{"discovery.k8s.io"}, Resources: []string{"endpointslices"}, Verbs: read},
		{APIGroups: []string{"networking.k8s.io"}, Resources: []string{"networkpolicies"}, Verbs: read},
	}}, metav1.CreateOptions{})
	if err != nil {
		return err
	}
	_, err = client.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		ObjectMeta: name,
		Subjects:   []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: kubeRouterUser}},
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: kubeRouterUser},
	}, metav1.CreateOptions{})
	return err
}
