// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// The accounts of the controllers that own the machines of a cloud site. They are those of real installations.
const (
	CloudControllerUser = "system:serviceaccount:kube-system:node-controller"
	KarpenterUser       = "system:serviceaccount:kube-system:karpenter"
	ClusterAPIUser      = "kubernetes-admin"
)

// owners has those controllers. File is also the name by which lab-cloud knows each.
func owners() []pki.Subject {
	accounts := []string{"system:serviceaccounts", "system:serviceaccounts:kube-system"}
	return []pki.Subject{
		{File: "node-lifecycle", User: CloudControllerUser, Groups: accounts},
		{File: string(Karpenter), User: KarpenterUser, Groups: accounts},
		{File: string(ClusterAPI), User: ClusterAPIUser, Groups: []string{"system:masters"}},
	}
}

var (
	//go:embed manifests/owners.yaml
	ownerObjects string
	//go:embed manifests/pools.yaml
	poolObjects string
	//go:embed manifests/machine.yaml
	machineObjects string
)

// clusterStatus is what the controllers of Cluster API that do not run here would report of the Cluster.
const clusterStatus = `{"status": {"initialization": {"infrastructureProvisioned": true, "controlPlaneInitialized": true},
"conditions": [{"type": "ControlPlaneInitialized", "status": "True", "reason": "Initialized", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z"}]}}`

// startOwners installs the definitions, rights and objects of the controllers, and starts them.
func (l *Lab) startOwners(ctx context.Context) error {
	definitions, err := components.CloudDefinitions(ctx, l.Root())
	if err != nil {
		return err
	}
	rules, err := components.KarpenterRules(ctx, l.Root())
	if err != nil {
		return err
	}
	kubeconfig, err := os.ReadFile(l.path("pki", string(ClusterAPI)+".kubeconfig"))
	if err != nil {
		return err
	}
	for _, step := range []struct {
		input string
		args  []string
	}{
		{fmt.Sprintf(ownerObjects, kubeconfig, rules), []string{"create", "-f", strings.Join(append(definitions, "-"), ",")}},
		{"", []string{"wait", "--for=condition=Established", "crd", "--all"}},
		{poolObjects, []string{"create", "-f", "-"}},
		{"", []string{"patch", "clusters.cluster.x-k8s.io", "lab", "--subresource=status", "--type=merge", "-p", clusterStatus}},
	} {
		if err := l.kubectl(ctx, step.input, step.args...); err != nil {
			return err
		}
	}
	for _, o := range owners() {
		if _, err := l.spawnControl(ctx, o.File, []string{"lab-cloud", o.File, l.Name(), l.path("pki", o.File+".kubeconfig")}); err != nil {
			return err
		}
	}
	return l.awaitOwners(ctx)
}

// awaitOwners waits until Karpenter and Cluster API have written a status, and checks that no controller has ended.
func (l *Lab) awaitOwners(ctx context.Context) error {
	err := errors.Join(
		l.kubectl(ctx, "", "wait", "--timeout=90s", "--for=condition=Ready", "nodepool/lab"),
		l.kubectl(ctx, "", "wait", "--timeout=90s", "--for=condition=Paused", "machine/control-plane"),
	)
	for _, o := range owners() {
		if id, unknown := l.Process(o.File); unknown != nil || !id.Alive() {
			return fmt.Errorf("%s ended:\n%s", o.File, tail(l.logPath(o.File)))
		}
	}
	return err
}

// createMachine hands an instance to Cluster API.
func (l *Lab) createMachine(ctx context.Context, i Instance) error {
	return l.kubectl(ctx, fmt.Sprintf(machineObjects, i.Host, i.ProviderID), "create", "-f", "-")
}
