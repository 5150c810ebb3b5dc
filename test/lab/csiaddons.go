// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/template"

	"github.com/holdfast-dev/holdfast/test/lab/components"
)

//go:embed manifests/csi-addons-nodes.yaml
var addonsOnNodes string

//go:embed manifests/csi-addons-controller.yaml
var addonsController string

//go:embed manifests/csi-addons-sidecars.yaml
var addonsSidecars string

const (
	// addonsNamespace is the one for which csi-addons' manifests give its controller rights.
	addonsNamespace = "csi-addons-system"
	// fenceSockets is the directory of each host in which lab-csi-fence listens.
	fenceSockets = kubeletDir + "/plugins/ceph-fence"
)

// AddonsLease is the Lease in StorageNamespace by which the sidecars of the driver's controller pods elect their leader.
const AddonsLease = "ceph-lab-holdfast-dev-csi-addons"

// fenceClass takes the name, the driver, the Secret and its namespace.
const fenceClass = `
apiVersion: csiaddons.openshift.io/v1alpha1
kind: NetworkFenceClass
metadata: {name: %s}
spec:
  provisioner: %s
  parameters:
    clusterID: lab
    csiaddons.openshift.io/networkfence-secret-name: %s
    csiaddons.openshift.io/networkfence-secret-namespace: %s
`

// AddonsHosts says where the pods of csi-addons run that not every host has. None can be a guest.
type AddonsHosts struct {
	// Controller has the controller of csi-addons. If that host is lost, Kubernetes starts it on Standby.
	Controller *Host
	// Leader and Standby have the driver's two controller pods. With the same host twice there is only one.
	Leader, Standby *Host
}

// startCSIAddons installs csi-addons from the manifests of its module, with the NetworkFenceClass ceph.
func (l *Lab) startCSIAddons(ctx context.Context) error {
	hosts := slices.DeleteFunc(l.Hosts(), (*Host).IsGuest)
	if len(hosts) == 0 {
		return errors.New("its controller needs a host that is no guest: use more hosts")
	}
	definitions, rights, err := components.CSIAddonsManifests(ctx, l.Root())
	if err != nil {
		return err
	}
	for _, args := range [][]string{
		{"create", "namespace", addonsNamespace}, {"create", "-f", definitions, "-f", rights}, {"wait", "--for=condition=Established", "-f", definitions},
	} {
		if err := l.kubectl(ctx, "", args...); err != nil {
			return err
		}
	}
	at := AddonsHosts{Controller: hosts[0], Leader: hosts[0], Standby: hosts[min(1, len(hosts)-1)]}
	if err := errors.Join(l.createCephSecrets(ctx), l.SetFenceUser(ctx, RookUser), l.applyAddons(ctx, addonsOnNodes, at)); err != nil {
		return err
	}
	return l.PlaceAddons(ctx, at)
}

// SetFenceUser creates the NetworkFenceClass ceph anew, with the Secret of that user. A class cannot be changed.
func (l *Lab) SetFenceUser(ctx context.Context, user CephUser) error {
	return l.kubectl(ctx, fmt.Sprintf(fenceClass, CephClass, Driver(CephClass), user, StorageNamespace), "replace", "--force", "-f", "-")
}

// PlaceAddons starts the controller of csi-addons and the driver's controller pods anew, and returns once a ban can be set. The
// hosts of the present pods have to work.
func (l *Lab) PlaceAddons(ctx context.Context, at AddonsHosts) error {
	if err := l.checkClass(CephClass); err != nil {
		return err
	}
	controller := elected{lab: l, namespace: addonsNamespace, name: "csi-addons-controller-manager", lease: "e8cd140a.openshift.io"}
	if err := l.applyAddons(ctx, addonsController, at); err != nil {
		return err
	}
	if err := controller.restart(ctx, at.Controller, at.Controller); err != nil {
		return err
	}
	sidecars := elected{lab: l, namespace: StorageNamespace, name: "ceph-controller", lease: AddonsLease}
	if err := l.applyAddons(ctx, addonsSidecars, at); err != nil {
		return err
	}
	// A sidecar waits for minutes if the CSIAddonsNode of its predecessor is still being deleted.
	if err := l.awaitControllerSidecars(ctx, 0); err != nil {
		return err
	}
	if err := sidecars.restart(ctx, at.Leader, at.Standby); err != nil {
		return err
	}
	return l.awaitControllerSidecars(ctx, len(slices.Compact([]string{at.Leader.Name(), at.Standby.Name()})))
}

// applyAddons fills in a manifest, and applies it.
func (l *Lab) applyAddons(ctx context.Context, manifest string, at AddonsHosts) error {
	var objects strings.Builder
	err := template.Must(template.New("csi-addons").Parse(manifest)).Execute(&objects, struct {
		AddonsHosts
		Namespace, Image, Programs, Sockets, GuestKey string
	}{at, StorageNamespace, PauseImage, l.path("bin"), fenceSockets, GuestKey})
	if err != nil {
		return err
	}
	return l.kubectl(ctx, objects.String(), "apply", "--server-side", "--force-conflicts", "-f", "-")
}

// awaitControllerSidecars waits until that many controller pods of the driver have a CSIAddonsNode, and csi-addons is connected to all.
func (l *Lab) awaitControllerSidecars(ctx context.Context, want int) error {
	client, err := l.Client()
	if err != nil {
		return err
	}
	return untilAPI(ctx, fmt.Sprint("csi-addons to know ", want, " controller pods"), func() (bool, error) {
		text, err := client.Discovery().RESTClient().Get().AbsPath("/apis/csiaddons.openshift.io/v1alpha1/csiaddonsnodes").DoRaw(ctx)
		if err != nil {
			return false, err
		}
		var list struct {
			Items []struct {
				Metadata struct{ Name string }
				Status   struct{ State string }
			}
		}
		err = json.Unmarshal(text, &list)
		known, connected := 0, 0
		for _, n := range list.Items {
			if strings.HasSuffix(n.Metadata.Name, "-ceph-controller") {
				known++
				if n.Status.State == "Connected" {
					connected++
				}
			}
		}
		return known == want && connected == want, err
	})
}
