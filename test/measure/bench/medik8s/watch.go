// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package medik8s

import (
	"context"
	"fmt"
	"path/filepath"
)

// Settings are what the comparison varies.
type Settings struct {
	// Action is that of the fence agent.
	Action string
	// Duration is how long a Node is Unknown before NHC has it remediated.
	Duration string
}

var (
	// Documented has NHC's defaults and the action of FAR's sample.
	Documented = Settings{Action: "reboot", Duration: "300s"}
	// Fastest waits for nothing but Kubernetes. FAR need not wait for the power to be on again either.
	Fastest = Settings{Action: "off", Duration: "0s"}
)

// nodeHealthCheck names FAR as the only remediator.
const nodeHealthCheck = `apiVersion: remediation.medik8s.io/v1alpha1
kind: NodeHealthCheck
metadata: {name: hosts}
spec:
  selector:
    matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}]
  minHealthy: 51%%
  remediationTemplate:
    apiVersion: fence-agents-remediation.medik8s.io/v1alpha1
    kind: FenceAgentsRemediationTemplate
    namespace: medik8s
    name: "%s"
  unhealthyConditions:
  - {type: Ready, status: "False", duration: 300s}
  - {type: Ready, status: Unknown, duration: %s}
`

// Watch has the operators look after all hosts, and returns once every host counts as healthy.
func (o *Operators) Watch(ctx context.Context, s Settings) error {
	path := filepath.Join(o.cluster.Lab.StateDir(), "medik8s", "nodehealthcheck.yaml")
	if err := apply(ctx, o.cluster, path, fmt.Sprintf(nodeHealthCheck, s.Action, s.Duration)); err != nil {
		return err
	}
	for _, state := range []string{"phase}=Enabled", fmt.Sprintf("healthyNodes}=%d", len(o.cluster.Lab.Hosts()))} {
		if _, err := o.cluster.Kubectl(ctx, "wait", "nodehealthcheck/hosts", "--for=jsonpath={.status."+state, "--timeout=60s"); err != nil {
			return err
		}
	}
	return nil
}

// Unwatch waits until the operators have finished with hosts that are healthy again, and then stops their work.
func (o *Operators) Unwatch(ctx context.Context) error {
	if _, err := o.cluster.Kubectl(ctx, "wait", "fenceagentsremediation", "-n", "medik8s", "--all", "--for=delete", "--timeout=120s"); err != nil {
		return err
	}
	_, err := o.cluster.Kubectl(ctx, "delete", "nodehealthcheck", "hosts", "--ignore-not-found")
	return err
}
