// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package lab runs a real Kubernetes cluster of several hosts on one Linux machine, and applies faults to it.
// docs/contributing/lab.md is its contract.
package lab

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/components"
)

// Timings determine how soon Kubernetes notices a lost host.
type Timings string

const (
	// DefaultTimings are the defaults of Kubernetes.
	DefaultTimings Timings = "default"
	// FastTimings notice a lost host after 12 s instead of 50 s, and evict after 20 s instead of 300 s.
	FastTimings Timings = "fast"
)

// Site is the setup of the lab's cluster. docs/contributing/lab.md lists the differences.
type Site string

const (
	// PlainSite has no firewalls.
	PlainSite Site = "plain"
	// HardenedSite has firewalls on its hosts, a default-deny policy for pods, two addresses per host, and slow BMCs.
	HardenedSite Site = "hardened"
	// CloudSite has instances with provider IDs and without BMCs, and the controllers that own such machines.
	CloudSite Site = "cloud"
	// CompactSite has three hosts that also run the control plane, behind a balancer.
	CompactSite Site = "compact"
	// KubeadmSite is a compact site whose control plane is the static pods that kubeadm writes.
	KubeadmSite Site = "kubeadm"
	// KubeRouterSite has the pod network of kube-router, which enforces NetworkPolicies.
	KubeRouterSite Site = "kube-router"
	// CiliumSite has the pod network of Cilium, which enforces NetworkPolicies and replaces kube-proxy.
	CiliumSite Site = "cilium"
)

// DefaultName is the name of the lab if none is given.
const DefaultName = "lab"

// Limits of the address plan: host n is 10.90.0.(100+n), its BMC 10.90.0.(200+n).
const (
	maxHosts      = 50
	maxAPIServers = 2
)

// Options for Up. The zero value of a field stands for its default.
type Options struct {
	// Name identifies a lab on its machine. It has at most 24 lower-case letters, digits and dashes. Default "lab".
	Name string
	// Hosts is the number of hosts with a kubelet, 1 to 50. Default 3.
	Hosts int
	// Guests is how many of the last hosts are virtual machines under QEMU. The first time, Debian is installed for them.
	Guests int
	// APIServers is the number of API servers, which share one etcd, 1 or 2. Default 1.
	APIServers int
	// Kubernetes is a version that components.Releases has, such as "1.35", or the path of a directory with its programs.
	// Default: the newest.
	Kubernetes string
	// EmulatedVersion is an older version, such as "1.35", that API servers, controller manager and scheduler emulate.
	EmulatedVersion string
	Timings         Timings
	// Site is plain, hardened, cloud, compact, kubeadm, kube-router or cilium. Default plain.
	Site Site
	// DualStack gives the hosts, pods and Services of a plain site an IPv6 address first, and an IPv4 address second.
	DualStack bool
	// Snapshots adds VolumeSnapshots, with their real controllers. The first time, these are built.
	Snapshots bool
	// AddOns adds what charts and operators expect of a cluster: DNS, and a volume for each claim of the array's classes.
	// The client's namespace then reaches Services. The first time, the provisioner is built.
	AddOns bool
	// Storage names further classes of volumes: CephClass, RBDClass, HostedClass, LonghornClass, MigratedClass and EBSClass.
	// The first time, Ceph is installed and csi-addons is built.
	Storage []string
	// Progress gets a line for each step. Default: no output.
	Progress io.Writer
	// Root is the checkout. Default: the one that contains the working directory or the executable.
	Root string
	// Binary is the path of the lab command. Default: it is built from the checkout.
	Binary string

	// release is that of Kubernetes.
	release components.Release
}

var labName = regexp.MustCompile(`^[a-z]([a-z0-9-]{0,22}[a-z0-9])?$`)

// complete sets the defaults and rejects invalid options.
func (o Options) complete() (Options, error) {
	if o.Name == "" {
		o.Name = DefaultName
	}
	if o.Hosts == 0 {
		o.Hosts = 3
	}
	if o.APIServers == 0 {
		o.APIServers = 1
	}
	if o.Timings == "" {
		o.Timings = DefaultTimings
	}
	if o.Site == "" {
		o.Site = PlainSite
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	switch {
	case !labName.MatchString(o.Name):
		return o, fmt.Errorf("lab name %q: use at most 24 lower-case letters, digits and dashes, a letter first", o.Name)
	case o.Hosts < 1 || o.Hosts > maxHosts:
		return o, fmt.Errorf("hosts %d: use 1 to %d", o.Hosts, maxHosts)
	case o.APIServers < 1 || o.APIServers > maxAPIServers:
		return o, fmt.Errorf("apiservers %d: use 1 or 2", o.APIServers)
	case o.Timings != DefaultTimings && o.Timings != FastTimings:
		return o, fmt.Errorf("timings %q: use default or fast", o.Timings)
	case !slices.Contains([]Site{PlainSite, HardenedSite, CloudSite, CompactSite, KubeadmSite, KubeRouterSite, CiliumSite}, o.Site):
		return o, fmt.Errorf("site %q: use plain, hardened, cloud, compact, kubeadm, kube-router or cilium", o.Site)
	case o.DualStack && (o.Site != PlainSite || o.Guests > 0 || o.AddOns):
		return o, errors.New("dual-stack: use the site plain, without guests and add-ons")
	case o.Guests < 0 || o.Guests > o.Hosts || o.Guests > 0 && o.Site != PlainSite:
		return o, fmt.Errorf("guests %d: use 0 to %d, and the site plain", o.Guests, o.Hosts)
	case o.Site == KubeadmSite && (o.Timings != DefaultTimings || o.Kubernetes != ""):
		return o, errors.New("site kubeadm has the newest Kubernetes with its defaults: leave out timings and kubernetes")
	case o.Site.compact() && o.EmulatedVersion != "":
		return o, fmt.Errorf("site %s emulates no other version: leave out emulated-version", o.Site)
	case o.Site.compact() && (o.Hosts < members || o.APIServers != 1):
		return o, fmt.Errorf("site %s has its API servers on the first %d hosts: use at least as many hosts, and leave out apiservers", o.Site, members)
	}
	err := checkEmulatedVersion(o.EmulatedVersion)
	if err != nil {
		return o, err
	}
	if o.release, err = components.FindRelease(o.Kubernetes); err != nil {
		return o, err
	}
	o.Kubernetes = o.release.Version
	if o.Storage, err = completeStorage(o.Storage, o.Guests); err != nil {
		return o, err
	}
	if o.Root == "" {
		root, err := findRoot()
		if err != nil {
			return o, err
		}
		o.Root = root
	}
	return o, nil
}

const modulePath = "github.com/holdfast-dev/holdfast"

// findRoot finds the checkout with the pinned modules of the components.
func findRoot() (string, error) {
	var starts []string
	if dir, err := os.Getwd(); err == nil {
		starts = append(starts, dir)
	}
	if executable, err := os.Executable(); err == nil {
		starts = append(starts, filepath.Dir(executable))
	}
	for _, start := range starts {
		for dir := start; ; dir = filepath.Dir(dir) {
			text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
			if err == nil && strings.HasPrefix(string(text), "module "+modulePath+"\n") {
				return dir, nil
			}
			if dir == filepath.Dir(dir) {
				break
			}
		}
	}
	return "", errors.New("no checkout of holdfast around the working directory; run the lab from inside one")
}

// Home returns the parent directory of all labs: $HOLDFAST_LAB_HOME or /var/tmp/holdfast-lab.
func Home() string {
	if home := os.Getenv("HOLDFAST_LAB_HOME"); home != "" {
		return filepath.Clean(home)
	}
	return "/var/tmp/holdfast-lab"
}
