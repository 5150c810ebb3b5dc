// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"fmt"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-dev/holdfast/test/lab/csiaddons"
)

//go:embed manifests/csi-addons.yaml
var addonsDefinitions string

// fenceClass is the NetworkFenceClass of the class ceph, and has its name. As with Rook, the namespace of the CSIAddonsNodes has an
// account with an attacher's rights, without which kubectl guard setup would take them for a tenant's.
const fenceClass = `
apiVersion: csiaddons.openshift.io/v1alpha1
kind: NetworkFenceClass
metadata: {name: %s}
spec: {provisioner: %s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "lab:ceph-attacher"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "lab:csi-attacher"}
subjects: [{kind: ServiceAccount, name: ceph-attacher, namespace: ` + StorageNamespace + `}]
`

// blocklistSeconds is how long ceph-csi bans an address: five years.
const blocklistSeconds = "157784760"

// startCSIAddons installs the kinds of csi-addons, and starts the process that plays its controller.
func (l *Lab) startCSIAddons(ctx context.Context) error {
	if err := l.kubectl(ctx, addonsDefinitions, "create", "-f", "-"); err != nil {
		return err
	}
	if err := l.kubectl(ctx, addonsDefinitions, "wait", "--for=condition=Established", "-f", "-"); err != nil {
		return err
	}
	if err := l.kubectl(ctx, fmt.Sprintf(fenceClass, CephClass, Driver(CephClass)), "create", "-f", "-"); err != nil {
		return err
	}
	_, err := l.spawnControl(ctx, "csi-addons", []string{"lab", "csi-addons", "--lab", l.Name()})
	return err
}

// PlayCSIAddons plays csi-addons for the class ceph until ctx ends. The process has to reach the control plane's address.
func (l *Lab) PlayCSIAddons(ctx context.Context) error {
	config, err := clientcmd.BuildConfigFromFlags("", l.path("pki", "csi-addons.kubeconfig"))
	if err != nil {
		return err
	}
	config.QPS = -1
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return err
	}
	addresses := map[string]string{}
	for _, h := range l.slots() {
		addresses[h.Name()] = h.Address()
	}
	return csiaddons.Controller{
		Client: client, Namespace: StorageNamespace, Driver: Driver(CephClass), Class: CephClass, Addresses: addresses, Block: l.blocklist,
	}.Run(ctx)
}

// blocklist adds a range of addresses to Ceph's blocklist, or removes it.
func (l *Lab) blocklist(ctx context.Context, cidr string, blocked bool) error {
	args := []string{"osd", "blocklist", "range", "rm", cidr}
	if blocked {
		args = []string{"osd", "blocklist", "range", "add", cidr, blocklistSeconds}
	}
	_, err := l.Ceph(ctx, args...)
	return err
}
