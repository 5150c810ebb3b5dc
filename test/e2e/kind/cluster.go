// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	// name is that of the cluster and of its network.
	name         = "holdfast-demo"
	controlPlane = name + "-control-plane"
	// The files of the cluster are in the clone, because Docker Desktop shares the user's home with its containers.
	stateDir        = "out/kind"
	environmentFile = stateDir + "/env"
	profileFile     = stateDir + "/profile.yaml"
	// storage is where every node has the common directory.
	storage      = "/mnt/storage"
	managerImage = "holdfast.invalid/manager:dev"
)

var workers = []string{name + "-worker", name + "-worker2"}

//go:embed machine.conf
var machineConf string

// config has the mounts of each node for its one placeholder. Since Kubernetes 1.35, a kubelet refuses cgroups v1 unless it is told
// otherwise.
const config = `kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
kubeadmConfigPatches:
- |
  kind: KubeletConfiguration
  failCgroupV1: false
nodes:
- {role: control-plane, extraMounts: %[1]s}
- {role: worker, extraMounts: %[1]s}
- {role: worker, extraMounts: %[1]s}
`

// diaryVolume is bound to the diary's claim beforehand. kind would give that claim a volume of one node, which no pod can leave.
const diaryVolume = `apiVersion: v1
kind: PersistentVolume
metadata: {name: diary}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  storageClassName: standard
  claimRef: {namespace: tutorial, name: data-diary-0}
  hostPath: {path: ` + storage + `/diary, type: DirectoryOrCreate}
  nodeAffinity: # all nodes share that directory
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/os, operator: In, values: [linux]}]
`

// checkNameIsFree keeps the demo from removing a cluster that it has not created.
func (c *cluster) checkNameIsFree(ctx context.Context) error {
	nodes, err := c.nodes(ctx)
	if err == nil && len(nodes) > 0 {
		return fmt.Errorf("the cluster %s exists already: remove it with make demo-kind DEMOFLAGS=--down", name)
	}
	return err
}

func (c *cluster) nodes(ctx context.Context) ([]string, error) {
	names, err := c.containers(ctx, "ps", "--all", "--filter", "label=io.x-k8s.kind.cluster="+name, "--format", "{{.Names}}")
	return strings.Fields(names), err
}

// create makes the cluster with its storage and its BMC, and gives its nodes Holdfast's images. It installs nothing.
func (c *cluster) create(ctx context.Context, image string) error {
	heading("Creating a kind cluster whose nodes behave as machines")
	mounts := fmt.Sprintf("[{hostPath: %s, containerPath: %s}, {hostPath: %s, containerPath: /etc/systemd/system/kubelet.service.d/20-machine.conf, readOnly: true}]",
		strconv.Quote(filepath.Join(c.dir, "storage")), storage, strconv.Quote(filepath.Join(c.dir, "machine.conf")))
	environment := fmt.Sprintf("export KUBECONFIG='%s' IMG=%s ENGINE=%s\nunset REGISTRY\n", strings.ReplaceAll(filepath.Join(c.dir, "kubeconfig"), "'", `'\''`), managerImage, c.engine)
	if err := errors.Join(os.MkdirAll(filepath.Join(c.dir, "storage"), 0o755), c.write("machine.conf", machineConf), c.write("kind.yaml", fmt.Sprintf(config, mounts)),
		c.write("volume.yaml", diaryVolume), c.write(filepath.Base(environmentFile), environment)); err != nil {
		return err
	}
	create := []string{"bin/kind", "create", "cluster", "--name", name, "--config", stateDir + "/kind.yaml", "--retain"}
	if image != "" {
		create = append(create, "--image", image)
	}
	for _, args := range [][]string{
		create,
		{"bin/kind", "load", "image-archive", "--name", name, "out/manager.tar"},
		{"bin/kind", "load", "image-archive", "--name", name, "out/witness.tar"},
		{"kubectl", "wait", "nodes", "--all", "--for", "condition=Ready", "--timeout", "5m"},
		{"kubectl", "apply", "-f", stateDir + "/volume.yaml"},
	} {
		if err := c.show(ctx, args...); err != nil {
			return err
		}
	}
	return c.startBMC(ctx)
}

func (c *cluster) write(file, text string) error {
	return os.WriteFile(filepath.Join(c.dir, file), []byte(text), 0o644) //nolint:gosec // the nodes read some, and none has a secret
}

// remove takes away all that create has made, or has begun to make.
func (c *cluster) remove(ctx context.Context) error {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return err
	}
	var problems []error
	if _, err := c.containers(ctx, "container", "inspect", bmcContainer); err == nil {
		_, _ = c.containers(ctx, "kill", bmcContainer) // it may have exited
		_, err = c.containers(ctx, "rm", "--force", "--volumes", bmcContainer)
		problems = append(problems, err)
	}
	if len(nodes) > 0 {
		// The files belong to the nodes' root, and a pod that still runs would write new ones.
		_, _ = c.containers(ctx, append([]string{"kill"}, workers...)...)
		_, _ = c.containers(ctx, "start", controlPlane)
		_, emptied := c.containers(ctx, "exec", controlPlane, "rm", "-rf", storage+"/diary")
		_, _ = c.containers(ctx, "kill", controlPlane)
		_, deleted := c.output(ctx, "bin/kind", "delete", "cluster", "--name", name)
		problems = append(problems, deleted)
		if os.RemoveAll(filepath.Join(c.dir, "storage")) != nil {
			problems = append(problems, emptied)
		}
	}
	if _, err := c.containers(ctx, "network", "inspect", name); err == nil {
		_, err = c.containers(ctx, "network", "rm", name)
		problems = append(problems, err)
	}
	if err := errors.Join(problems...); err != nil {
		return err
	}
	return os.RemoveAll(c.dir)
}
