// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/template"

	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

//go:embed manifests/kubeadm.yaml
var kubeadmConfig string

const kubeadmImages = "holdfast.dev/lab"

// StaticPods are the programs that each member of a KubeadmSite runs as static pods.
var StaticPods = []string{Etcd, "kube-apiserver", ControllerManager, Scheduler}

// commonKeys are the files that all members have in common, apart from the cluster's authority.
var commonKeys = []string{"sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key"}

func (h *Host) hasStaticPods() bool { return h.lab.Site() == KubeadmSite && h.entry.Number <= members }

// kubeadmPath returns a path below what kubeadm takes for the host's /etc/kubernetes.
func (h *Host) kubeadmPath(name string) string { return h.path("disk/etc/kubernetes/" + name) }

// writeStaticPods makes the images of the control plane, and runs the phases of kubeadm init that need no cluster.
func (l *Lab) writeStaticPods(ctx context.Context) error {
	text, err := exec.CommandContext(ctx, l.program("kubeadm"), "version", "--output=short").Output()
	if err != nil {
		return fmt.Errorf("kubeadm version: %w", err)
	}
	version := strings.TrimSpace(string(text))
	for _, name := range StaticPods {
		program, err := filepath.EvalSymlinks(l.program(name))
		if err != nil {
			return err
		}
		image := mkimage.Image{Reference: kubeadmImages + "/" + name + ":" + version, Entrypoint: []string{"/bin/" + name}, Env: []string{"PATH=/bin"},
			Files: []mkimage.File{{Source: program, Target: "/bin/" + name, Mode: 0o755}}}
		if err := image.WriteFile(l.path("images", name+".tar")); err != nil {
			return err
		}
	}
	for _, h := range l.Members() {
		if err := errors.Join(h.copyCommonKeys(), h.writeKubeadmConfig(version)); err != nil {
			return err
		}
		if err := h.runKubeadm(ctx, "certs all", "kubeconfig all", "etcd local", "control-plane all"); err != nil {
			return err
		}
		if err := h.moveHostPaths(); err != nil {
			return err
		}
	}
	return nil
}

// finishKubeadm runs the phases that create kubeadm's roles and settings in the cluster, and that label its members.
func (l *Lab) finishKubeadm(ctx context.Context) error {
	err := l.Members()[0].runKubeadm(ctx, "upload-config all", "bootstrap-token")
	for _, h := range l.Members() {
		err = errors.Join(err, h.runKubeadm(ctx, "mark-control-plane"))
	}
	return err
}

// copyCommonKeys gives a member the lab's authority, and the keys that kubeadm has made for the first member.
func (h *Host) copyCommonKeys() error {
	authority := h.lab.state.Certificates.CA
	err := errors.Join(os.MkdirAll(h.kubeadmPath("pki/etcd"), 0o700),
		copyFile(authority.Cert, h.kubeadmPath("pki/ca.crt")), copyFile(authority.Key, h.kubeadmPath("pki/ca.key")))
	if first := h.lab.Members()[0]; h.Name() != first.Name() {
		for _, name := range commonKeys {
			err = errors.Join(err, copyFile(first.kubeadmPath("pki/"+name), h.kubeadmPath("pki/"+name)))
		}
	}
	return err
}

func (h *Host) writeKubeadmConfig(version string) error {
	var config bytes.Buffer
	err := template.Must(template.New("kubeadm").Parse(kubeadmConfig)).Execute(&config, map[string]any{
		"Host": h, "Members": h.lab.Members(), "Version": version, "Repository": kubeadmImages,
		"Socket": containerdSocket, "Balancer": apiAddress(1), "Services": serviceRange,
	})
	return errors.Join(err, os.WriteFile(h.kubeadmPath("kubeadm.yaml"), config.Bytes(), 0o644))
}

// runKubeadm runs phases of kubeadm init in the lab's network, with the host's disk as the root directory.
func (h *Host) runKubeadm(ctx context.Context, phases ...string) error {
	for _, phase := range phases {
		args := slices.Concat([]string{"--net=" + h.lab.NetNS(controlNS), h.lab.program("kubeadm"), "init", "phase"}, strings.Fields(phase),
			[]string{"--rootfs=" + h.path("disk"), "--config=/etc/kubernetes/kubeadm.yaml"})
		cmd := exec.CommandContext(ctx, "nsenter", args...)
		cmd.Env = []string{} // kubeadm would copy the machine's proxy settings into the pods
		if text, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("kubeadm init phase %s for %s: %w\n%s", phase, h.Name(), err, text)
		}
	}
	return nil
}

var hostPath = regexp.MustCompile(`hostPath:\s+path: `)

// moveHostPaths points the static pods' volumes to the host's disk, because all hosts share the machine's /etc.
func (h *Host) moveHostPaths() error {
	for _, name := range StaticPods {
		file := h.kubeadmPath("manifests/" + name + ".yaml")
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if err := os.WriteFile(file, hostPath.ReplaceAll(text, []byte("${0}"+h.path("disk"))), 0o600); err != nil {
			return err
		}
	}
	return nil
}
