// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
)

// This file plays what Holdfast sees of Longhorn. Its manager acts only when a test says so, and the data is on the array.

// LonghornNamespace has Longhorn's objects.
const LonghornNamespace = "longhorn-system"

//go:embed manifests/longhorn.yaml
var longhornKinds string

const longhornSettings = `
apiVersion: longhorn.io/v1beta2
kind: Setting
metadata: {name: engine-replica-timeout}
value: '{"v1":"8","v2":"8"}'
---
apiVersion: longhorn.io/v1beta2
kind: Setting
metadata: {name: auto-salvage}
value: "true"
`

const instanceManager = `
apiVersion: v1
kind: Pod
metadata: {name: instance-manager-%[1]s, labels: {longhorn.io/component: instance-manager, longhorn.io/node: %[1]s}}
spec:
  nodeName: %[1]s
  terminationGracePeriodSeconds: 1
  containers: [{name: instance-manager, image: %[2]s, imagePullPolicy: Never}]
`

const replica = `
---
apiVersion: longhorn.io/v1beta2
kind: Replica
metadata: {name: %[1]s-%[2]s, labels: {longhornvolume: %[1]s, longhornnode: %[2]s}}
spec: {volumeName: %[1]s, nodeID: %[2]s, dataEngine: v1, desireState: running, active: true, healthyAt: "2020-01-01T00:00:00Z", failedAt: %[3]q, lastFailedAt: %[4]q}
`

func (l *Lab) startLonghorn(ctx context.Context) error {
	if err := l.kubectl(ctx, longhornKinds, "apply", "-f", "-"); err != nil {
		return err
	}
	if err := l.kubectl(ctx, "", "wait", "--for=condition=Established", "crd/replicas.longhorn.io", "crd/settings.longhorn.io"); err != nil {
		return err
	}
	return l.applyInLonghorn(ctx, longhornSettings)
}

func (l *Lab) applyInLonghorn(ctx context.Context, objects string) error {
	return l.kubectl(ctx, objects, "apply", "-n", LonghornNamespace, "-f", "-")
}

// StartInstanceManager gives the host a new instance manager, which like Longhorn's has only Kubernetes' default tolerations.
func (l *Lab) StartInstanceManager(ctx context.Context, host *Host) error {
	if err := l.kubectl(ctx, fmt.Sprintf(instanceManager, host.Name(), PauseImage), "replace", "--force", "-n", LonghornNamespace, "-f", "-"); err != nil {
		return err
	}
	return l.kubectl(ctx, "", "wait", "--for=condition=Ready", "-n", LonghornNamespace, "pod/instance-manager-"+host.Name())
}

// LonghornVolume plays the engine of a volume, and what Longhorn's manager records of it.
type LonghornVolume struct {
	name string
	// host runs the engine, and boot is its boot at the last round of the manager.
	host     *Host
	boot     string
	replicas []*playedReplica
}

type playedReplica struct {
	host string
	// dropped is true while only the engine knows of its failure.
	dropped bool
	// The times are in RFC 3339 and UTC, so they sort as text. lastFailedAt outlasts a salvage.
	failedAt, lastFailedAt string
}

// NewLonghornVolume gives a volume that is attached to the host a good replica on each of some hosts.
func (h *Host) NewLonghornVolume(ctx context.Context, name string, replicasOn ...*Host) (*LonghornVolume, error) {
	boot, err := h.BootID()
	if err != nil {
		return nil, err
	}
	v := &LonghornVolume{name: name, host: h, boot: boot}
	for _, on := range replicasOn {
		v.replicas = append(v.replicas, &playedReplica{host: on.Name()})
	}
	return v, v.store(ctx)
}

// Drop lets the engine go on without the replicas on these hosts. Only Reconcile records that.
func (v *LonghornVolume) Drop(hosts ...*Host) {
	for _, r := range v.replicas {
		if slices.ContainsFunc(hosts, func(h *Host) bool { return h.Name() == r.host }) {
			r.dropped = true
		}
	}
}

// GoodOn returns the hosts whose replicas are recorded as good.
func (v *LonghornVolume) GoodOn() (hosts []string) {
	for _, r := range v.replicas {
		if r.failedAt == "" {
			hosts = append(hosts, r.host)
		}
	}
	return hosts
}

// Reconcile is one round of Longhorn's manager. The records stay frozen while the engine's Node is not Ready. The first round after
// a boot fails the host's own replica, and the host's disk is schedulable only from the next round on.
func (v *LonghornVolume) Reconcile(ctx context.Context) error {
	client, err := v.host.lab.Client()
	if err != nil {
		return err
	}
	node, err := client.CoreV1().Nodes().Get(ctx, v.host.Name(), metav1.GetOptions{})
	if err != nil || nodeReady(node) != corev1.ConditionTrue {
		return err
	}
	salvages, err := v.host.lab.autoSalvage(ctx)
	if err != nil {
		return err
	}
	booted := node.Status.NodeInfo.BootID != v.boot
	v.boot = node.Status.NodeInfo.BootID
	v.recordFailures(booted)
	if salvages && len(v.GoodOn()) == 0 {
		v.salvage(booted)
	}
	return v.store(ctx)
}

// recordFailures fails the dropped replicas. After a boot, the engine that knew them is gone.
func (v *LonghornVolume) recordFailures(booted bool) {
	now := time.Now().UTC().Format(time.RFC3339)
	for _, r := range v.replicas {
		fails := r.dropped
		if booted {
			fails = r.host == v.host.Name()
		}
		if fails && r.failedAt == "" {
			r.failedAt = now
			r.lastFailedAt = now
		}
		r.dropped = false
	}
}

// salvage revives the replicas that have failed last, of those on a schedulable disk.
func (v *LonghornVolume) salvage(booted bool) {
	usable := slices.DeleteFunc(slices.Clone(v.replicas), func(r *playedReplica) bool { return booted && r.host == v.host.Name() })
	last := ""
	for _, r := range usable {
		last = max(last, r.failedAt)
	}
	for _, r := range usable {
		if r.failedAt == last {
			r.failedAt = ""
		}
	}
}

func (v *LonghornVolume) store(ctx context.Context) error {
	var objects strings.Builder
	for _, r := range v.replicas {
		fmt.Fprintf(&objects, replica, v.name, r.host, r.failedAt, r.lastFailedAt)
	}
	return v.host.lab.applyInLonghorn(ctx, objects.String())
}

func (l *Lab) autoSalvage(ctx context.Context) (bool, error) {
	config, err := l.RESTConfig()
	if err != nil {
		return false, err
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return false, err
	}
	settings := client.Resource(schema.GroupVersionResource{Group: "longhorn.io", Version: "v1beta2", Resource: "settings"})
	setting, err := settings.Namespace(LonghornNamespace).Get(ctx, "auto-salvage", metav1.GetOptions{})
	if err != nil {
		return false, err
	}
	return setting.Object["value"] == "true", nil
}
