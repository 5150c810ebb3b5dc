// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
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

// startKubeRouter gives kube-router its rights and the Nodes their ranges, without which it does not start. The ranges
// are the lab's usual ones, so that clients outside the hosts have routes to them.
func (l *Lab) startKubeRouter(ctx context.Context) error {
	client, err := l.Client()
	if err != nil {
		return err
	}
	if err := installKubeRouterRights(ctx, client); err != nil {
		return err
	}
	for _, h := range l.Hosts() {
		patch := fmt.Appendf(nil, `{"spec":{"podCIDR":%q}}`, podSubnet(h.entry.Number))
		if _, err := client.CoreV1().Nodes().Patch(ctx, h.Name(), types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	for _, h := range l.Hosts() {
		if err := h.AwaitPodRoutes(ctx); err != nil {
			return err
		}
	}
	return nil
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

// AwaitPodRoutes returns when the host has a route to the pods of every other host. kube-router learns them by BGP,
// some seconds after the Node is Ready.
func (h *Host) AwaitPodRoutes(ctx context.Context) error {
	handle, closeHandle, err := openHandle(h.NetNS())
	if err != nil {
		return err
	}
	defer closeHandle()
	return untilAPI(ctx, h.Name()+" to have routes to all pods; see "+h.lab.logPath(h.Name()+"-kube-router"), func() (bool, error) {
		routes, err := routesToPods(handle)
		return len(routes) == len(h.lab.Hosts())-1, err
	})
}

// routesToPods returns the routes to the pods of other hosts.
func routesToPods(host *netlink.Handle) ([]netlink.Route, error) {
	_, pods, err := net.ParseCIDR(podRange)
	if err != nil {
		return nil, err
	}
	routes, err := host.RouteList(nil, netlink.FAMILY_V4)
	return slices.DeleteFunc(routes, func(r netlink.Route) bool { return r.Gw == nil || r.Dst == nil || !pods.Contains(r.Dst.IP) }), err
}

// cleanKubeRouter removes what kube-router made in the host's last boot: routes, rules and the bridge. Before the first
// boot it removes the lab's own routes to pods, so that only kube-router connects the hosts' pods.
func (l *Lab) cleanKubeRouter(host string, handle *netlink.Handle) error {
	if !l.kubeRouter() {
		return nil
	}
	routes, err := routesToPods(handle)
	if err != nil {
		return err
	}
	for _, route := range routes {
		route.Flags = 0 // the kernel reports that the link is down, and refuses that flag in a request
		if err := handle.RouteDel(&route); err != nil {
			return fmt.Errorf("remove the route to %s: %w", route.Dst, err)
		}
	}
	if bridge, err := handle.LinkByName(kubeRouterBridge); err == nil {
		if err := handle.LinkDel(bridge); err != nil {
			return fmt.Errorf("remove %s: %w", kubeRouterBridge, err)
		}
	}
	// Each table is added first, because deleting a missing table is an error.
	return l.nft(host, "add table ip filter\ndelete table ip filter\nadd table ip nat\ndelete table ip nat\n")
}
