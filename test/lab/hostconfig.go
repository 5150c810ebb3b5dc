// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/agent/unit"
	"github.com/holdfast-dev/holdfast/test/lab/clusterdns"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// PauseImage is on every host. Its program does nothing.
const PauseImage = "holdfast.dev/lab/pause:dev"

const (
	containerdSocket = "/run/containerd/containerd.sock"
	kubeletDir       = "/var/lib/kubelet"
	kubeletPort      = 10250
)

// configure writes all files that the host reads when it boots.
func (h *Host) configure() error {
	for _, dir := range []string{"etc/net.d", "disk/var/lib", "disk/var/log"} {
		if err := os.MkdirAll(h.path(dir), 0o755); err != nil {
			return err
		}
	}
	if err := h.configureKubelet(); err != nil {
		return err
	}
	proxy, err := json.MarshalIndent(h.lab.proxyConfig(h.entry.Name, h.lab.families(hostAddress6(h.entry.Number), h.Address())[0]), "", "  ")
	if err != nil {
		return err
	}
	network, err := json.MarshalIndent(h.networkConfig(), "", "  ")
	if err != nil {
		return err
	}
	boot, err := json.MarshalIndent(h.initConfig(), "", "  ")
	if err != nil {
		return err
	}
	if err := h.writePodAddresses(); err != nil {
		return err
	}
	for file, content := range map[string][]byte{
		"machine-id":                []byte(h.MachineID() + "\n"),
		"etc/kube-proxy.json":       proxy,
		"etc/net.d/10-lab.conflist": network,
		"etc/containerd.toml":       []byte(h.containerdConfig()),
		"init.json":                 boot,
	} {
		if err := os.WriteFile(h.path(file), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// configureKubelet writes the kubelet's configuration.
func (h *Host) configureKubelet() error {
	config := h.kubeletConfig()
	if h.lab.cloud() {
		i, err := h.Instance()
		if err != nil {
			return err
		}
		maps.Copy(config, i.kubeletSettings())
	}
	text, err := json.MarshalIndent(config, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(h.path("etc/kubelet.json"), text, 0o644)
}

func (h *Host) initConfig() hostinit.Config {
	return hostinit.Config{
		Host:          h.entry.Name,
		MachineIDFile: h.path("machine-id"),
		BootIDFile:    h.path("boot-id"),
		Disk:          h.path("disk"),
		Socket:        h.socket(),
		RebootFile:    h.rebootFile(),
		LogPrefix:     h.lab.path("logs", h.entry.Name+"-"),
		Images:        h.lab.path("images"),
		Path:          h.lab.searchPath(),
		Cgroup2:       h.CgroupPaths()[""],
		Services:      h.services(),
	}
}

func (h *Host) services() []hostinit.Service {
	services := []hostinit.Service{
		{Name: hostinit.Runtime, Args: []string{"containerd", "--config", h.path("etc/containerd.toml")}},
		h.proxyService(),
		{
			Name: hostinit.Kubelet, StaysKilled: true, NeedsImages: true,
			Environment: []string{"DBUS_SYSTEM_BUS_ADDRESS=unix:path=" + unit.Socket}, // the host's bus, never the machine's
			Args: []string{
				"kubelet", "--config=" + h.path("etc/kubelet.json"), "--root-dir=" + kubeletDir,
				"--kubeconfig=" + h.kubeconfig(), "--hostname-override=" + h.entry.Name, "--node-ip=" + strings.Join(h.addresses(), ","),
			},
		},
	}
	services = append(h.controlPlaneServices(), services...)
	if h.lab.kubeRouter() {
		services = append(services, h.kubeRouterService())
	}
	if !h.lab.state.Storage {
		return services
	}
	if h.lab.has(CephClass) {
		services = append(services, hostinit.Service{Name: "csi-fence", Args: []string{"lab-csi-fence", "--monitor", cephMonitor, "--fsid", h.lab.CephID(), "--dir", fenceSockets}})
	}
	for _, class := range h.lab.Classes() {
		if h.entry.Guest != (class == RBDClass) {
			continue
		}
		plugin := []string{"lab-csi", "node", "--class", class}
		if class == EBSClass {
			plugin = []string{"lab-csi", "node", "--class", MigratedClass, "--node-id", h.EC2InstanceID()}
		}
		services = append(services, hostinit.Service{Name: "csi-" + class, Args: append(plugin,
			"--array", fmt.Sprintf("%s:%d", arrayAddress, arrayPort),
			"--host", h.entry.Name, "--boot-id-file", h.path("boot-id"), "--kubelet-dir", kubeletDir, "--ceph-conf", h.lab.cephConf(),
		)})
	}
	return services
}

// proxyService returns the program that serves the addresses of Services.
func (h *Host) proxyService() hostinit.Service {
	if h.lab.cilium() {
		return h.ciliumService()
	}
	return hostinit.Service{Name: "kube-proxy", Args: []string{"kube-proxy", "--config=" + h.path("etc/kube-proxy.json")}}
}

func (h *Host) kubeconfig() string {
	if h.hasStaticPods() {
		return h.kubeadmPath("kubelet.conf")
	}
	return h.lab.path("pki", "kubelet-"+h.entry.Name+".kubeconfig")
}

func (h *Host) kubeletConfig() map[string]any {
	config := map[string]any{
		"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
		"address": h.kubeletListens(), "port": kubeletPort,
		"authentication": map[string]any{
			"anonymous": map[string]any{"enabled": false},
			"webhook":   map[string]any{"enabled": true},
			"x509":      map[string]any{"clientCAFile": h.lab.Authority()},
		},
		"authorization":            map[string]any{"mode": "Webhook"},
		"tlsCertFile":              h.lab.path("pki", "kubelet-"+h.entry.Name+".crt"),
		"tlsPrivateKeyFile":        h.lab.path("pki", "kubelet-"+h.entry.Name+".key"),
		"containerRuntimeEndpoint": "unix://" + containerdSocket,
		"cgroupDriver":             "cgroupfs",
		"cgroupRoot":               "/" + h.cgroupName(),
		"failSwapOn":               false,
		"enforceNodeAllocatable":   []string{},
		"makeIPTablesUtilChains":   false,
		"volumePluginDir":          kubeletDir + "/volume-plugins",
		"resolvConf":               "",
		// The disk is the machine's, so its free space does not concern the lab.
		"evictionHard": map[string]string{
			"memory.available": "50Mi", "nodefs.available": "0%", "nodefs.inodesFree": "0%",
			"imagefs.available": "0%", "imagefs.inodesFree": "0%",
		},
		// A garbage-collected image cannot be pulled again.
		"imageGCHighThresholdPercent": 100,
		// In an orderly shutdown, pods get 8 s to end, and critical ones 2 s after that.
		"shutdownGracePeriod":             "10s",
		"shutdownGracePeriodCriticalPods": "2s",
	}
	if h.lab.atLeast("1.31") {
		config["failCgroupV1"] = false
	}
	if h.entry.Guest {
		maps.Copy(config, guestKubeletSettings())
	}
	if h.hasStaticPods() {
		config["staticPodPath"] = h.kubeadmPath("manifests")
	}
	if h.lab.AddOns() {
		config["clusterDNS"], config["clusterDomain"] = []string{clientAddress}, clusterdns.Domain
	}
	if h.lab.state.Timings == FastTimings {
		// The lease is renewed after a quarter of its duration: every 2.5 s.
		config["nodeLeaseDurationSeconds"] = 10
		config["nodeStatusUpdateFrequency"] = "3s"
		config["nodeStatusReportFrequency"] = "1m0s"
	}
	return config
}

// kubeletListens returns the address that the kubelet listens on. It accepts one address, or all.
func (h *Host) kubeletListens() string {
	if h.lab.hostsHaveIPv6() {
		return "::"
	}
	return h.Address()
}

func (l *Lab) proxyConfig(node, address string) map[string]any {
	config := map[string]any{
		"apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
		"mode": "nftables", "hostnameOverride": node, "bindAddress": address,
		"clientConnection":   map[string]any{"kubeconfig": l.path("pki", "kube-proxy.kubeconfig")},
		"clusterCIDR":        strings.Join(l.families(podRange6, podRange), ","),
		"healthzBindAddress": net.JoinHostPort(address, "10256"),
		"metricsBindAddress": "127.0.0.1:10249",
		// Zero keeps the kernel's settings.
		"conntrack": map[string]any{
			"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s",
		},
	}
	if !l.atLeast("1.31") {
		config["featureGates"] = map[string]bool{"NFTablesProxyMode": true}
	}
	return config
}

func (h *Host) networkConfig() map[string]any {
	if h.lab.kubeRouter() {
		return kubeRouterNetwork()
	}
	if h.lab.cilium() {
		return ciliumNetwork()
	}
	return map[string]any{
		"cniVersion": "1.0.0", "name": "lab",
		"plugins": []map[string]any{{"type": "ptp", "ipMasq": false, "ipam": h.podAddresses()}},
	}
}

func (h *Host) containerdConfig() string {
	return fmt.Sprintf(`version = 3
root = "/var/lib/containerd"
state = "/run/containerd"
oom_score = -999

[grpc]
  address = %q

[plugins."io.containerd.internal.v1.opt"]
  path = "/var/lib/containerd/opt"

[plugins."io.containerd.cri.v1.images"]
  snapshotter = %q
  [plugins."io.containerd.cri.v1.images".pinned_images]
    sandbox = %q
  [plugins."io.containerd.cri.v1.images".registry]
    config_path = %q

[plugins."io.containerd.cri.v1.runtime"]
  restrict_oom_score_adj = true
  disable_hugetlb_controller = true
  tolerate_missing_hugetlb_controller = true
  disable_apparmor = true
  [plugins."io.containerd.cri.v1.runtime".cni]
    bin_dirs = [%q]
    conf_dir = %q
  [plugins."io.containerd.cri.v1.runtime".containerd]
    default_runtime_name = "runc"
    [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
      [plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc.options]
        BinaryName = %q
        SystemdCgroup = %t
`, containerdSocket, snapshotter(h.lab.dir), PauseImage, h.lab.path(registriesDir), h.lab.path("bin"), h.path("etc/net.d"), h.lab.program("runc"), h.entry.Guest)
}

// snapshotter returns the snapshotter with plain copies where overlays cannot be stacked, as inside a container.
func snapshotter(dir string) string {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err == nil && stat.Type == unix.OVERLAYFS_SUPER_MAGIC {
		return "native"
	}
	return "overlayfs"
}

// makePauseImage writes the image of the pods' sandboxes to the directory from which hosts load images at boot.
func (l *Lab) makePauseImage() error {
	return mkimage.Image{
		Reference:  PauseImage,
		Entrypoint: []string{"/pause"},
		User:       "65535:65535",
		Files:      []mkimage.File{{Source: l.program("pause"), Target: "/pause", Mode: 0o755}},
	}.WriteFile(l.path("images", "pause.tar"))
}
