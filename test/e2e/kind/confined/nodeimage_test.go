// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package confined

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/debianroot"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// This file makes an image for kind's nodes from Debian, the files in kind's module, and the lab's Kubernetes.

const nodeImage = "localhost/holdfast/kind-node:lab"

// debianSetup leaves a systemd that starts nothing by itself, and sets no sysctl of the machine.
var debianSetup = []string{
	"apt-get update && apt-get install --yes --no-install-recommends systemd systemd-sysv conntrack iptables nftables iproute2 ethtool kmod procps jq && apt-get clean",
	"rm -f /lib/systemd/system/multi-user.target.wants/* /lib/systemd/system/local-fs.target.wants/* /etc/systemd/system/*.wants/* /usr/lib/sysctl.d/* /etc/sysctl.d/*",
	"systemctl mask systemd-binfmt.service systemd-modules-load.service systemd-pstore.service systemd-tmpfiles-setup.service && echo ReadKMsg=no >>/etc/systemd/journald.conf",
}

// assemble copies the rest of the node into $STAGE. containerd may not lower a process's OOM score here, and systemd may not raise a
// limit.
const assemble = `
cp -r --no-preserve=mode "$KIND/images/base/files/." "$TESTDATA/node/." "$STAGE"
cd "$STAGE"
chmod +x usr/local/bin/* kind/bin/*
mkdir -p etc/kubernetes/manifests etc/systemd/system/multi-user.target.wants
for unit in kubelet containerd undo-mount-hacks; do ln -s ../$unit.service etc/systemd/system/multi-user.target.wants/; done
sed -i '/base_runtime_spec/d; s/restrict_oom_score_adj = false/restrict_oom_score_adj = true/; s#sandbox_image = .*#sandbox_image = "'"$PAUSE"'"#' etc/containerd/config.toml
sed -i '/^Limit\|^OOMScoreAdjust/d' etc/systemd/system/containerd.service
usr/bin/kubeadm version -o short >kind/version
`

// importNodeImage gives the engine that image.
func (m *machine) importNodeImage(t *testing.T) {
	t.Helper()
	debian, err := debianroot.Ensure(t.Context(), "debian/kind", "bookworm", debianSetup)
	must(t, err)
	programs, err := pinned.Ensure(t.Context(), m.root, append(components.Specs(), components.KubeadmSpec()), os.Stderr)
	must(t, err)
	stage := t.TempDir()
	m.run(t, `cp -a "$1/." "$2"`, debian, stage)
	for dir, names := range map[string][]string{
		"usr/bin":       {"kubeadm", "kubelet", "kubectl"},
		"usr/local/bin": {"containerd", "containerd-shim-runc-v2", "ctr", "runc"},
		"opt/cni/bin":   {"ptp", "loopback", "host-local"},
	} {
		for _, name := range names {
			m.run(t, `install -D "$1" "$2"`, programs[name], filepath.Join(stage, dir, name))
		}
	}
	pause := m.writeImages(t, filepath.Join(stage, "kind/images"), programs)
	kind := m.run(t, "go list -C hack/tools/kind -m -f {{.Dir}} sigs.k8s.io/kind")
	m.run(t, "KIND=$1 TESTDATA=$2 STAGE=$3 PAUSE=$4"+assemble, kind, filepath.Join(m.root, "test/e2e/kind/confined/testdata"), stage, pause)
	m.confined(t, `tar -c -C "$1" . | podman import --change STOPSIGNAL=SIGRTMIN+3 `+
		`--change ENV=PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin --change 'ENTRYPOINT=["/usr/local/bin/confine","/usr/local/bin/entrypoint","/sbin/init"]' - `+nodeImage, stage)
}

// writeImages writes the images that kubeadm and the diary would pull, but for CoreDNS. It returns the name of the sandbox's image.
func (m *machine) writeImages(t *testing.T, dir string, programs map[string]string) (pause string) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o755))
	debian, err := debianroot.With(t.Context(), "busybox-static", "iptables", "conntrack")
	must(t, err)
	programs["pause"] = filepath.Join(t.TempDir(), "pause")
	must(t, gobuild.Program(t.Context(), m.root, "./test/lab/cmd/pause", programs["pause"]))
	busybox := debian.Path("/bin/busybox")
	must(t, mkimage.Image{Reference: "docker.io/library/busybox:stable", Env: []string{"PATH=/bin"},
		Files: []mkimage.File{{Source: busybox, Target: "/bin/busybox"}, {Source: busybox, Target: "/bin/sh"}}}.WriteFile(filepath.Join(dir, "busybox.tar")))

	for reference := range strings.FieldsSeq(m.run(t, `"$1" config images list --kubernetes-version "$("$1" version -o short)"`, programs["kubeadm"])) {
		name, _, _ := strings.Cut(path.Base(reference), ":")
		if programs[name] == "" {
			continue
		}
		program := "/usr/local/bin/" + name
		image := mkimage.Image{Reference: reference, Entrypoint: []string{program}, Env: []string{"PATH=/usr/local/bin:/usr/sbin:/sbin"},
			Files: []mkimage.File{{Source: programs[name], Target: program, Mode: 0o755}}}
		switch name {
		case "pause":
			pause = reference
		case "kube-proxy":
			packages, err := debian.PackageFiles(t.Context(), []string{"iptables", "conntrack"})
			must(t, err)
			alternatives, err := debian.Files(t.Context(), "/usr/sbin/iptables", "/usr/sbin/iptables-save", "/usr/sbin/iptables-restore")
			must(t, err)
			image.Files = slices.Concat(image.Files, packages, alternatives)
		}
		must(t, image.WriteFile(filepath.Join(dir, name+".tar")))
	}
	return pause
}
