// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"net"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/proxmox"
	"github.com/holdfast-dev/holdfast/fencing/vsphere"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors/pve"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors/vcenter"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// TestHypervisors: the ledger's host hangs, and is switched off through the double of a hypervisor that has the lab's hosts
// as its VMs. The profile lists no host, and has the address as a browser shows it.
func TestHypervisors(t *testing.T) {
	t.Run(vsphere.Name, func(t *testing.T) {
		hungFenced(t, lab.HangDead, func(s *scenario) {
			center := vcenter.New(t, s.listenBesideBMCs())
			s.eachVM(func(_ int, uuid string, power hypervisors.Power) { center.AddVM(t, uuid, power) })
			s.useHypervisor(vsphere.Name, center.URL+"/ui/app/vm;nav=h/urn:vmomi:VirtualMachine:vm-42/summary", center.Target("", vcenter.Account))
		})
	})
	t.Run(proxmox.Name, func(t *testing.T) {
		hungFenced(t, lab.HangDead, func(s *scenario) {
			hosts := pve.New(t, s.listenBesideBMCs())
			s.eachVM(func(i int, uuid string, power hypervisors.Power) { hosts.AddVM(100+i, uuid, power) })
			s.useHypervisor(proxmox.Name, hosts.URL+"/#v1:0:=qemu%2F100:4:::::::", hosts.Target("", pve.Token))
		})
	})
}

// listenBesideBMCs returns a listener in the lab that the manager reaches and that no fault of a host touches.
func (s *scenario) listenBesideBMCs() net.Listener {
	s.Helper()
	listener, err := netns.Listen(s.host.BMC().NetNS, "tcp", net.JoinHostPort(s.host.BMCAddress(), "0"))
	s.Must(err)
	return listener
}

// eachVM calls add for each host. Its power is that of its BMC, so that the BMC's journal has the readings and commands.
func (s *scenario) eachVM(add func(i int, uuid string, power hypervisors.Power)) {
	for i, h := range s.Lab.Hosts() {
		bmc := h.BMCControl().Redfish(h.MachineID())
		add(i, bmc.UUID, bmc.Machine)
	}
}

// useHypervisor has the hosts fenced by that driver alone until the end of the scenario.
func (s *scenario) useHypervisor(driver, address string, double fencing.Target) {
	s.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: driver, Namespace: cluster.HoldfastNamespace},
		StringData: map[string]string{"username": double.Credentials.Username, "password": double.Credentials.Password}}
	s.Must(client.IgnoreAlreadyExists(s.Client.Create(s.ctx, secret)))
	s.useLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		m.Name, m.IPMI = driver, nil
		m.Device = &v1alpha1.DeviceMethod{Driver: driver, Address: address, Options: double.Options, CredentialsSecretRef: &v1alpha1.SecretReference{Name: secret.Name}}
		return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{m}}}
	})
}
