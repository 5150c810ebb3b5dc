// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/lab/guest"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// GuestKey is the key of a label and of a NoSchedule taint on the Nodes of virtual machines. They are too slow for pods
// that do not ask for them.
const GuestKey = "lab.holdfast.dev/guest"

const (
	// guestUpTimeout allows for the installation of Debian.
	guestUpTimeout   = 10 * time.Minute
	guestBootTimeout = 6 * time.Minute
)

// guestPrograms are the components that a guest needs. They have the same paths there as on this machine.
var guestPrograms = []string{"containerd", "containerd-shim-runc-v2", "ctr", "runc", "kubelet", "kube-proxy", "ptp", "loopback", "host-local"}

// loadImages is a program of guests that imports the lab's images that are new or have changed. It leaves
// out those whose pods do not tolerate guests, because an import takes seconds for each megabyte.
const loadImages = "/usr/local/bin/load-images"

const loadImagesScript = `#!/bin/sh -e
` + guest.MountShare + `
mkdir -p /var/lib/lab-imported
for tar in /mnt/*.tar; do
	case $tar in */manager.tar | */ledger.tar) continue ;; esac
	mark=/var/lib/lab-imported/${tar##*/} version=$(stat -c '%s %y' $tar)
	[ "$(cat $mark 2>/dev/null)" = "$version" ] && continue
	ctr -n k8s.io images import --local $tar
	sync
	echo "$version" >$mark
done
sync
`

// IsGuest reports whether the host is a virtual machine. Such a host has power, a BMC and a network like the others, and
// its kubelet can be killed. It hangs only as HangDead. Everything else is done through Guest.
func (h *Host) IsGuest() bool { return h.entry.Guest }

// Guest returns the virtual machine. After a boot that PowerOn did not begin, call PowerOn to bring BootID up to date.
func (h *Host) Guest() guest.Guest { return guest.New(h.path("guest")) }

func guestKubeletSettings() map[string]any {
	return map[string]any{
		"cgroupDriver": "systemd", "cgroupRoot": "", "localStorageCapacityIsolation": false,
		"registerWithTaints":  []corev1.Taint{{Key: GuestKey, Effect: corev1.TaintEffectNoSchedule}},
		"shutdownGracePeriod": "20s",
	}
}

// connectGuest bridges the link of the host's namespace to QEMU's, so that faults of the network apply as to other hosts.
func (l *Lab) connectGuest(host string) error {
	ip := exec.Command("nsenter", "--net="+l.NetNS(host), "ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf(`link add br0 up type bridge
tuntap add mode tap name %[1]s
link set %[1]s up master br0
link set %[2]s up master br0
`, guest.Tap, hostLink))
	if text, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("connect the virtual machine: %w: %s", err, text)
	}
	return nil
}

// installGuest writes the disk of a configured host.
func (h *Host) installGuest(ctx context.Context) error {
	l := h.lab
	setup := guest.Setup{
		Name:    h.Name(),
		Network: []string{fmt.Sprintf("address add %s/%d dev eth0", h.Address(), fabricPrefix), "route add " + serviceRange + " dev eth0"},
		Files: map[string]string{
			loadImages:             loadImagesScript,
			"/etc/machine-id":      h.MachineID() + "\n",
			"/etc/sysctl.d/k.conf": "net.ipv4.ip_forward=1\n",
			// With Debian's 90 s, the containers that outlive the kubelet would delay each shutdown by that time. The slack
			// joins the many short timers of Go's runtime, which are costly under emulation.
			"/etc/systemd/system.conf.d/lab.conf": "[Manager]\nDefaultTimeoutStopSec=10s\nTimerSlackNSec=10ms\n",
		},
		Copies: map[string]string{h.path("etc"): h.path("etc"), l.path("pki"): l.path("pki"), "/usr/local/bin/ctr": l.program("ctr")},
		Units:  map[string]string{},
	}
	for _, other := range l.state.Hosts {
		if other.Name != h.Name() {
			setup.Network = append(setup.Network, "route add "+podSubnet(other.Number)+" via "+hostAddress(other.Number))
		}
	}
	programs := guestPrograms
	if l.has(CephClass) {
		programs = slices.Concat(programs, []string{"lab-csi", "lab-csi-fence", "csi-addons-sidecar"})
	}
	for _, name := range programs {
		setup.Copies[l.program(name)] = l.program(name)
	}
	for _, service := range h.services() {
		setup.Units[service.Name+".service"] = h.guestUnit(service)
	}
	return h.Guest().Install(ctx, setup)
}

// guestUnit returns a unit like those of kubeadm's and containerd's packages.
func (h *Host) guestUnit(s hostinit.Service) string {
	command, after, options := strings.Join(s.Args, " "), "network.target", ""
	switch s.Name {
	case "containerd":
		options = "Type=notify\nDelegate=yes\nKillMode=process\n"
	case "kube-proxy": // it restarts if the Node registers late, and can then leave the map of Services in its old table empty
		options = "ExecStartPre=-/usr/sbin/nft delete table ip kube-proxy\n"
	case hostinit.Kubelet:
		command += " --housekeeping-interval=10m --node-labels=" + GuestKey + "=" // statistics cost a guest much of its time
		after += " containerd.service iscsid.service open-iscsi.service"
		options = "ExecStartPre=" + loadImages + "\nRestartPreventExitStatus=SIGKILL\n"
	}
	return fmt.Sprintf("[Unit]\nAfter=%s\n[Service]\nEnvironment=PATH=%s\nExecStart=%s/%s\nRestart=always\nRestartSec=1\nTimeoutStartSec=infinity\n%s",
		after, h.lab.searchPath(), h.lab.path("bin"), command, options)
}

func (h *Host) startGuest(ctx context.Context) error {
	_, err := h.lab.Spawn(ctx, Process{
		Name: h.Name(), NetNS: h.NetNS(), Cgroup: h.initCgroup(),
		Args: append(h.Guest().Command(h.MachineID()), guest.Share(h.lab.path("images"))...),
	})
	if err != nil {
		return err
	}
	return h.SetLink(true)
}

// awaitGuestBoot waits for systemd, and records the boot ID that the guest's kernel has chosen.
func (h *Host) awaitGuestBoot(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, guestBootTimeout)
	defer cancel()
	if err := h.Guest().AwaitBoot(ctx); err != nil {
		return fmt.Errorf("%s: %w\n%s", h.Name(), err, tail(h.lab.logPath(h.Name())))
	}
	boot, err := h.Guest().Run(ctx, "cat /proc/sys/kernel/random/boot_id")
	if err != nil {
		return err
	}
	return os.WriteFile(h.path("boot-id"), []byte(boot+"\n"), 0o644)
}

func (h *Host) switchGuestKubelet(ctx context.Context, running bool) error {
	script := "systemctl start kubelet"
	if !running {
		script = "! systemctl is-active kubelet || systemctl kill --signal=KILL --kill-whom=main kubelet"
	}
	_, err := h.Guest().Run(ctx, script)
	return err
}
