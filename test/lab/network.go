// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
	utilnet "k8s.io/utils/net"

	"github.com/holdfast-dev/holdfast/test/lab/journal"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// hostLink is the name of the only link in every namespace. On the fabric's side the link has the namespace's name.
const hostLink = "eth0"

// endpoint is one namespace on the fabric.
type endpoint struct {
	name      string
	addresses []string
	settings  map[string]string // below /proc/sys/net
	// services reports whether kube-proxy runs here. The kernel routes a packet before kube-proxy's rules send it to a
	// pod, so it needs some route to the addresses of Services.
	services bool
	// guest reports whether a virtual machine has the addresses and routes, instead of the namespace.
	guest bool
}

// endpoints returns all namespaces except the fabric's.
func (l *Lab) endpoints() []endpoint {
	control := endpoint{name: controlNS}
	for n, server := range l.state.APIServers {
		control.addresses = append(control.addresses, server.Address)
		if l.hostsHaveIPv6() {
			control.addresses = append(control.addresses, apiAddress6(n+1))
		}
	}
	bmcs := endpoint{name: bmcNS}
	hosts := make([]endpoint, 0, len(l.state.Hosts))
	for _, h := range l.slots() {
		bmcs.addresses = append(bmcs.addresses, h.BMCAddress())
		hosts = append(hosts, endpoint{name: h.Name(), services: true, guest: h.entry.Guest, addresses: h.addresses(), settings: map[string]string{
			"ipv4/ip_forward": "1",
			// Replies to a pod may leave through another link than its packets arrived on.
			"ipv4/conf/all/rp_filter":     "0",
			"ipv4/conf/default/rp_filter": "0",
		}})
	}
	return append([]endpoint{
		control, bmcs,
		{name: arrayNS, addresses: []string{arrayAddress}},
		{name: clientNS, addresses: l.families(clientAddress6, clientAddress), services: l.AddOns()},
	}, hosts...)
}

// makeNetwork creates the namespaces, the fabric's bridge, a link from each namespace to it, and the routes to the
// pods.
func (l *Lab) makeNetwork() error {
	if err := l.makeNamespace(fabricNS); err != nil {
		return err
	}
	if l.has(EBSClass) {
		if err := l.makeEBSNetwork(); err != nil {
			return err
		}
	}
	if err := setNetwork(l.NetNS(fabricNS), map[string]string{"bridge/bridge-nf-call-iptables": "0"}); err != nil {
		return err
	}
	return l.inFabric(func(fabric *netlink.Handle) error {
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "fab0"}}
		if err := fabric.LinkAdd(bridge); err != nil {
			return fmt.Errorf("make bridge fab0: %w", err)
		}
		if err := fabric.LinkSetUp(bridge); err != nil {
			return fmt.Errorf("bridge fab0: %w", err)
		}
		for _, p := range l.endpoints() {
			if err := l.connectEndpoint(fabric, bridge, p); err != nil {
				return fmt.Errorf("network of %s: %w", p.name, err)
			}
		}
		return nil
	})
}

func (l *Lab) makeNamespace(name string) error {
	path := l.NetNS(name)
	if _, err := os.Stat(path); err == nil {
		return fmt.Errorf("network namespace %s exists and is not from this lab; choose another --lab, or remove it with `ip netns delete %s`", path, filepath.Base(path))
	}
	if err := journal.Append(l.journalPath(), journal.Record{Kind: journal.NetNS, Name: name, Path: path}); err != nil {
		return err
	}
	return netns.Make(path)
}

func (l *Lab) connectEndpoint(fabric *netlink.Handle, bridge netlink.Link, p endpoint) error {
	if err := l.makeNamespace(p.name); err != nil {
		return err
	}
	handle, closeHandle, err := openHandle(l.NetNS(p.name))
	if err != nil {
		return err
	}
	defer closeHandle()
	inside, err := vnetns.GetFromPath(l.NetNS(p.name))
	if err != nil {
		return err
	}
	defer inside.Close()
	veth := &netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: p.name}, PeerName: hostLink, PeerNamespace: netlink.NsFd(int(inside)),
	}
	if err := fabric.LinkAdd(veth); err != nil {
		return fmt.Errorf("make link: %w", err)
	}
	if err := fabric.LinkSetMaster(veth, bridge); err != nil {
		return fmt.Errorf("plug into fab0: %w", err)
	}
	if err := fabric.LinkSetUp(veth); err != nil {
		return err
	}
	if p.guest {
		return l.connectGuest(p.name)
	}
	if err := l.configureAddresses(handle, p); err != nil {
		return err
	}
	return setNetwork(l.NetNS(p.name), p.settings)
}

// configureAddresses sets the namespace's addresses and its routes to pods and Services.
func (l *Lab) configureAddresses(handle *netlink.Handle, p endpoint) error {
	for _, name := range []string{"lo", hostLink} {
		link, err := handle.LinkByName(name)
		if err != nil {
			return err
		}
		if err := handle.LinkSetUp(link); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	link, err := handle.LinkByName(hostLink)
	if err != nil {
		return err
	}
	for _, text := range p.addresses {
		if err := handle.AddrAdd(link, onFabric(text)); err != nil {
			return fmt.Errorf("address %s: %w", text, err)
		}
	}
	routes := map[string]netlink.Route{}
	for _, h := range l.state.Hosts {
		if h.Name == p.name {
			continue
		}
		routes[podSubnet(h.Number)] = netlink.Route{Gw: net.ParseIP(hostAddress(h.Number))}
		if l.DualStack() && slices.ContainsFunc(p.addresses, utilnet.IsIPv6String) {
			routes[podSubnet6(h.Number)] = netlink.Route{Gw: net.ParseIP(hostAddress6(h.Number))}
		}
	}
	if p.services {
		for _, services := range l.families(serviceRange6, serviceRange) {
			routes[services] = netlink.Route{LinkIndex: link.Attrs().Index, Scope: netlink.SCOPE_LINK}
		}
	}
	for text, route := range routes {
		if _, route.Dst, err = net.ParseCIDR(text); err != nil {
			return err
		}
		if err := handle.RouteAdd(&route); err != nil {
			return fmt.Errorf("route to %s: %w", text, err)
		}
	}
	return nil
}

// onFabric returns an address with the fabric's prefix.
func onFabric(text string) *netlink.Addr {
	ip := net.ParseIP(text)
	if ip.To4() != nil {
		return &netlink.Addr{IPNet: &net.IPNet{IP: ip, Mask: net.CIDRMask(fabricPrefix, 32)}}
	}
	// Usable at once, without duplicate address detection, because addresses are unique.
	return &netlink.Addr{IPNet: &net.IPNet{IP: ip, Mask: net.CIDRMask(fabricPrefix6, 128)}, Flags: unix.IFA_F_NODAD}
}

func openHandle(path string) (*netlink.Handle, func(), error) {
	ns, err := vnetns.GetFromPath(path)
	if err != nil {
		return nil, nil, fmt.Errorf("network namespace %s: %w", path, err)
	}
	handle, err := netlink.NewHandleAt(ns)
	ns.Close() //nolint:errcheck // opened for reading only
	if err != nil {
		return nil, nil, fmt.Errorf("network namespace %s: %w", path, err)
	}
	return handle, handle.Close, nil
}

func (l *Lab) inFabric(f func(*netlink.Handle) error) error {
	handle, closeHandle, err := openHandle(l.NetNS(fabricNS))
	if err != nil {
		return err
	}
	defer closeHandle()
	return f(handle)
}

// setNetwork writes settings below /proc/sys/net. It skips those that this kernel does not have.
func setNetwork(path string, settings map[string]string) error {
	return netns.Do(path, func() error {
		for name, value := range settings {
			err := os.WriteFile(filepath.Join("/proc/sys/net", name), []byte(value), 0)
			if err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
		return nil
	})
}

// setLink sets the host's link up or down on the fabric's side. The host keeps its routes and addresses, as with a
// pulled cable.
func (l *Lab) setLink(host string, up bool) error {
	return netns.Do(l.NetNS(fabricNS), func() error { // netlink works without /proc, which on a booting host is still the machine's
		fabric, err := netlink.NewHandle(unix.NETLINK_ROUTE)
		if err != nil {
			return err
		}
		defer fabric.Close()
		link, err := fabric.LinkByName(host)
		if err != nil {
			return fmt.Errorf("link of %s: %w", host, err)
		}
		if up {
			return fabric.LinkSetUp(link)
		}
		return fabric.LinkSetDown(link)
	})
}

// cleanNetwork removes the remains of a boot from the host's network namespace, which outlives it: the links of pods,
// tracked connections, and kube-proxy's tables. Tables of faults stay, because a power cycle does not repair a network.
func (l *Lab) cleanNetwork(host string) error {
	handle, closeHandle, err := openHandle(l.NetNS(host))
	if err != nil {
		return err
	}
	defer closeHandle()
	links, err := handle.LinkList()
	if err != nil {
		return err
	}
	for _, link := range links {
		if name := link.Attrs().Name; link.Type() == "veth" && name != hostLink {
			if err := handle.LinkDel(link); err != nil && !errors.Is(err, syscall.ENODEV) {
				return fmt.Errorf("remove link %s: %w", name, err)
			}
		}
	}
	if err := handle.ConntrackTableFlush(netlink.ConntrackTable); err != nil {
		return fmt.Errorf("remove tracked connections: %w", err)
	}
	return errors.Join(l.dropProxyTables(host), l.cleanNetworkPlugin(host, handle))
}
