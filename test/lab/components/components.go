// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package components lists the programs of the lab's cluster: etcd, Kubernetes, the container runtime, the network
// plugins and the CSI attacher. Each group is pinned in its own module below this directory, because their requirements
// conflict.
package components

import (
	"slices"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

const containerdVersion = "v2.4.2"

// Specs returns the components with the default release of Kubernetes.
func Specs() []pinned.Spec { return DefaultRelease().Specs() }

// Specs returns the components that are built. kube-apiserver and etcd come first: the rest of the module shares most of their code.
// etcd and kubectl are those of the default release.
func (r Release) Specs() []pinned.Spec {
	if r.directory != "" {
		return slices.DeleteFunc(Specs(), func(s pinned.Spec) bool { return slices.Contains(servers, s.Name) })
	}
	return []pinned.Spec{
		r.command("kube-apiserver"),
		{Name: "etcd", Dir: DefaultRelease().dir(), Package: "go.etcd.io/etcd/server/v3"},
		r.command("kube-controller-manager"),
		r.command("kube-scheduler"),
		DefaultRelease().command("kubectl"),
		r.command("kubelet"),
		r.command("kube-proxy"),
		containerd("containerd"),
		containerd("containerd-shim-runc-v2"),
		containerd("ctr"),
		{
			Name:    "runc",
			Dir:     "test/lab/components/runc",
			Package: "github.com/opencontainers/runc",
			// containerd needs a seccomp profile, and libseccomp is a C library.
			Tags: []string{"seccomp", "urfave_cli_no_docs", "netgo", "osusergo"},
			CGO:  true,
			// Guests run it too, and their C library may be older than this machine's.
			LDFlags: []string{"-linkmode=external", "-extldflags=-static"},
		},
		plugin("ptp", "main"),
		plugin("loopback", "main"),
		plugin("host-local", "ipam"),
		{
			Name:    "csi-attacher",
			Dir:     "test/lab/components/csi-attacher",
			Package: "github.com/kubernetes-csi/external-attacher/v4/cmd/csi-attacher",
			LDFlags: []string{"-X main.version=v4.13.0"},
		},
	}
}

// EtcdctlSpec returns etcd's client. It is not among [Specs], because few labs need it.
func EtcdctlSpec() pinned.Spec {
	return pinned.Spec{Name: "etcdctl", Dir: DefaultRelease().dir(), Package: "go.etcd.io/etcd/etcdctl/v3"}
}

// KubeadmSpec returns kubeadm, which only one site needs.
func KubeadmSpec() pinned.Spec { return DefaultRelease().command("kubeadm") }

func containerd(name string) pinned.Spec {
	const module = "github.com/containerd/containerd/v2"
	return pinned.Spec{
		Name:    name,
		Dir:     "test/lab/components/containerd",
		Package: module + "/cmd/" + name,
		// The lab has no devices for these snapshotters.
		Tags:    []string{"no_btrfs", "no_devmapper", "no_zfs", "urfave_cli_no_docs"},
		LDFlags: []string{"-X " + module + "/version.Version=" + containerdVersion},
	}
}

func plugin(name, kind string) pinned.Spec {
	const module = "github.com/containernetworking/plugins"
	return pinned.Spec{
		Name:    name,
		Dir:     "test/lab/components/cni",
		Package: module + "/plugins/" + kind + "/" + name,
		LDFlags: []string{"-X " + module + "/pkg/utils/buildversion.BuildVersion=v1.9.0"},
	}
}
