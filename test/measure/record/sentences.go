// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

type action func(*run, context.Context) error

const (
	foreignTaint = "example.org/retired:NoExecute"
	outOfService = corev1.TaintNodeOutOfService + "=nodeshutdown:NoExecute"
)

// sentences has what the lab does for each sentence of the recording.
var sentences = map[string]action{
	"host loses power":            onHost((*lab.Host).PowerOff),
	"host is switched on by hand": onHost((*lab.Host).PowerOn),
	"host reboots":                (*run).reboot,
	"host shuts down in order":    onHost((*lab.Host).ShutDown),
	"host shuts down in order, and its kubelet does not say so": onHost((*lab.Host).ShutDownUntold),

	"host hangs":        hang(lab.HangDead),
	"userspace freezes": hang(lab.HangUserspace),
	"host thaws":        onHost((*lab.Host).EndHang),

	"kubelet dies":    onHost((*lab.Host).KillKubelet),
	"kubelet returns": onHost((*lab.Host).StartKubelet),
	"runtime dies":    onHost((*lab.Host).KillRuntime),
	"runtime returns": onHost((*lab.Host).StartRuntime),
	"runtime hangs":   onHost((*lab.Host).HangRuntime),
	"runtime thaws":   onHost((*lab.Host).ThawRuntime),
	"containers die":  onHost((*lab.Host).KillContainers),

	"host loses the API":       onPath((*lab.Host).Cut, fault.API),
	"host reaches the API":     onPath((*lab.Host).Heal, fault.API),
	"host cannot be reached":   onPath((*lab.Host).Cut, fault.Peers),
	"host can be reached":      onPath((*lab.Host).Heal, fault.Peers),
	"host loses its storage":   onPath((*lab.Host).Cut, fault.Storage),
	"host reaches its storage": onPath((*lab.Host).Heal, fault.Storage),

	"app <pod> stops serving":       onProcesses(process.ID.Stop),
	"app <pod> serves":              onProcesses(process.ID.Continue),
	"app <pod> dies":                onProcesses(process.ID.Kill),
	"app <pod> is deleted":          deletePods(),
	"app <pod> is deleted by force": deletePods(client.GracePeriodSeconds(0)),

	"Node gets a NoExecute taint":          onNode("taint", foreignTaint),
	"Node loses that taint":                onNode("taint", foreignTaint+"-"),
	"human taints the Node out of service": onNode("taint", outOfService),
	"Node is deleted":                      onNode("delete"),
	"Node is cordoned":                     onNode("patch", `--patch={"spec":{"unschedulable":true}}`),
	"Node is uncordoned":                   onNode("patch", `--patch={"spec":{"unschedulable":false}}`),

	"successors do not start":       func(r *run, ctx context.Context) error { return r.labelSpares(ctx, "-") },
	"API refuses to delete any Pod": (*run).refuseDeletions,
}

func onHost(do func(*lab.Host, context.Context) error) action {
	return func(r *run, ctx context.Context) error { return do(r.host, ctx) }
}

func hang(kind lab.HangKind) action {
	return func(r *run, ctx context.Context) error { return r.host.Hang(ctx, kind) }
}

func onPath(do func(*lab.Host, context.Context, fault.NetworkPath, fault.Direction) error, path fault.NetworkPath) action {
	return func(r *run, ctx context.Context) error { return do(r.host, ctx, path, fault.Both) }
}

// onNode runs kubectl with a verb on the host's Node.
func onNode(verb string, args ...string) action {
	return func(r *run, ctx context.Context) error {
		return r.kubectl(ctx, append([]string{verb, "node", r.host.Name()}, args...)...)
	}
}

// onProcesses signals the application in each first pod.
func onProcesses(do func(process.ID, context.Context) error) action {
	return func(r *run, ctx context.Context) error {
		for _, pod := range r.first {
			id, err := r.cluster.ProcessOf(pod, "ledger")
			if err != nil {
				return err
			}
			if err := do(id, ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

func deletePods(options ...client.DeleteOption) action {
	return func(r *run, ctx context.Context) error {
		for _, pod := range r.first {
			if err := r.cluster.Client.Delete(ctx, pod, options...); err != nil {
				return err
			}
		}
		return nil
	}
}

// reboot resets a host that runs, and boots one that has shut down.
func (r *run) reboot(ctx context.Context) error {
	if r.host.Powered() {
		return r.host.Reset(ctx)
	}
	return r.host.PowerOn(ctx)
}

const deletionPolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}]
  validations: [{expression: "false", reason: Forbidden}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s, validationActions: [Deny]}
`

// refuseDeletions returns when a policy refuses everybody the deletion of the fault's pods.
func (r *run) refuseDeletions(ctx context.Context) error {
	if err := r.cluster.Apply(ctx, fmt.Appendf(nil, deletionPolicy, r.fault.Name)); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, steadyFor)
	defer cancel()
	return await.Every(ctx, time.Second, "the policy to take effect", func() (bool, error) {
		err := r.cluster.Client.Delete(ctx, r.first[0], client.DryRunAll)
		if apierrors.IsForbidden(err) {
			return true, nil
		}
		return false, err
	})
}
