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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// hasNetworkPlugin reports whether a daemon connects the pods of the hosts. Its service is named as the site.
func (l *Lab) hasNetworkPlugin() bool { return l.kubeRouter() || l.cilium() }

// startNetworkPlugin provides what the plugin's daemons wait for, such as the ranges of the Nodes. The ranges are the
// lab's usual ones, so that clients outside the hosts have routes to them.
func (l *Lab) startNetworkPlugin(ctx context.Context) error {
	client, err := l.Client()
	if err != nil {
		return err
	}
	if l.cilium() {
		err = l.startCiliumOperator(ctx)
	} else {
		err = installKubeRouterRights(ctx, client)
	}
	if err != nil {
		return err
	}
	for _, h := range l.Hosts() {
		patch := fmt.Appendf(nil, `{"spec":{"podCIDR":%q}}`, podSubnet(h.entry.Number))
		if _, err := client.CoreV1().Nodes().Patch(ctx, h.Name(), types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	for _, h := range l.Hosts() {
		if err := h.awaitPodRoutes(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitPodRoutes returns when the host has a route to the pods of every other host. The plugin adds them
// some seconds after the Node is Ready.
func (h *Host) awaitPodRoutes(ctx context.Context) error {
	handle, closeHandle, err := openHandle(h.NetNS())
	if err != nil {
		return err
	}
	defer closeHandle()
	return untilAPI(ctx, h.Name()+" to have routes to all pods; see "+h.lab.logPath(h.Name()+"-"+string(h.lab.Site())), func() (bool, error) {
		routes, err := routesToPods(handle)
		routes = slices.DeleteFunc(routes, func(r netlink.Route) bool { return r.Dst.String() == podSubnet(h.entry.Number) })
		return len(routes) == len(h.lab.Hosts())-1, err
	})
}

// routesToPods returns the routes to pods that have a gateway.
func routesToPods(host *netlink.Handle) ([]netlink.Route, error) {
	_, pods, err := net.ParseCIDR(podRange)
	if err != nil {
		return nil, err
	}
	routes, err := host.RouteList(nil, netlink.FAMILY_V4)
	return slices.DeleteFunc(routes, func(r netlink.Route) bool { return r.Gw == nil || r.Dst == nil || !pods.Contains(r.Dst.IP) }), err
}

// cleanNetworkPlugin removes what the plugin made in the host's last boot: routes, rules and links. Before the first
// boot it removes the lab's own routes to pods, so that only the plugin connects the hosts' pods.
func (l *Lab) cleanNetworkPlugin(host string, handle *netlink.Handle) error {
	if !l.hasNetworkPlugin() {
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
	for _, name := range []string{kubeRouterBridge, ciliumTunnel} {
		if link, err := handle.LinkByName(name); err == nil {
			if err := handle.LinkDel(link); err != nil {
				return fmt.Errorf("remove %s: %w", name, err)
			}
		}
	}
	return l.dropTables(host, "ip filter", "ip nat", "ip mangle", "ip raw")
}
