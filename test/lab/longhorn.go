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
)

// This file plays what Holdfast sees of Longhorn. No controller acts on these objects, and the data is on the array.

// LonghornNamespace has Longhorn's objects.
const LonghornNamespace = "longhorn-system"

//go:embed manifests/longhorn.yaml
var longhornKinds string

const replicaTimeout = `
apiVersion: longhorn.io/v1beta2
kind: Setting
metadata: {name: engine-replica-timeout}
value: '{"v1":"8","v2":"8"}'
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
spec: {volumeName: %[1]s, nodeID: %[2]s, dataEngine: v1, desireState: running, active: true, healthyAt: "2020-01-01T00:00:00Z", failedAt: %[3]q}
`

func (l *Lab) startLonghorn(ctx context.Context) error {
	if err := l.kubectl(ctx, longhornKinds, "apply", "-f", "-"); err != nil {
		return err
	}
	if err := l.kubectl(ctx, "", "wait", "--for=condition=Established", "crd/replicas.longhorn.io", "crd/settings.longhorn.io"); err != nil {
		return err
	}
	return l.applyInLonghorn(ctx, replicaTimeout)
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

// SetReplicas gives a volume a replica on every host. Those on some hosts have just failed, and the others are good.
func (l *Lab) SetReplicas(ctx context.Context, volume string, failed ...*Host) error {
	var objects strings.Builder
	for _, host := range l.Hosts() {
		failedAt := ""
		if slices.ContainsFunc(failed, func(h *Host) bool { return h.Name() == host.Name() }) {
			failedAt = time.Now().UTC().Format(time.RFC3339)
		}
		fmt.Fprintf(&objects, replica, volume, host.Name(), failedAt)
	}
	return l.applyInLonghorn(ctx, objects.String())
}
