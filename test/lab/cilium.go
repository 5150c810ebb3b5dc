// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"os"

	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

const (
	// CiliumMetrics is the address of the metrics of Cilium's agent, on each host.
	CiliumMetrics = "127.0.0.1:9962"
	ciliumTunnel  = "cilium_vxlan"
	// ciliumCompiler is a Debian package and its program. Cilium needs version 18 or later, and calls it as clang.
	ciliumCompiler = "clang-19"
)

func (l *Lab) cilium() bool { return l.Site() == CiliumSite }

// ciliumArgs returns a command with the flags that Cilium's agent and operator have in common.
func (l *Lab) ciliumArgs(command ...string) []string {
	return append(command,
		"--k8s-kubeconfig-path="+l.path("pki", "cilium.kubeconfig"), "--k8s-namespace=kube-system", "--ipam=kubernetes", "--enable-ipv6=false",
		"--enable-gops=false", // it would write to the machine's home directory
	)
}

// startCiliumOperator starts it beside the control plane. It writes to fixed paths in /run, and gets one of its own.
func (l *Lab) startCiliumOperator(ctx context.Context) error {
	_, err := l.Spawn(ctx, Process{Name: "cilium-operator", NetNS: l.NetNS(controlNS), Cgroup: l.cgroupName("control"),
		Args: l.ciliumArgs("unshare", "--mount", "sh", "-c", `mount -t tmpfs tmpfs /run && exec "$0" "$@"`, "cilium-operator")})
	return err
}

func (h *Host) ciliumService() hostinit.Service {
	return hostinit.Service{
		Name: string(CiliumSite), LoadsBPF: true,
		Environment: []string{"K8S_NODE_NAME=" + h.Name()},
		Args: h.lab.ciliumArgs("cilium-agent",
			"--cgroup-root="+hostinit.CgroupRoot, "--bpf-root="+hostinit.BPFRoot,
			"--kube-proxy-replacement=true", "--devices="+hostLink, "--prometheus-serve-addr="+CiliumMetrics,
			// These need further programs.
			"--enable-l7-proxy=false", "--enable-health-checking=false", "--enable-endpoint-health-checking=false",
		),
	}
}

func ciliumNetwork() map[string]any {
	return map[string]any{"cniVersion": "1.0.0", "name": "lab", "plugins": []map[string]any{{"type": "cilium-cni"}}}
}

// installCilium copies the sources of Cilium's BPF programs to the host's disk, where its agent adds headers to them.
func (h *Host) installCilium(ctx context.Context) error {
	sources, err := components.CiliumBPF(ctx, h.lab.Root())
	if err != nil {
		return err
	}
	return os.CopyFS(h.path("disk/var/lib/cilium/bpf"), os.DirFS(sources))
}
