// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	driver "github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/test/lab/redfish"
)

// power is the power of a host, as its BMC sees it.
type power struct{ off, wasOff atomic.Bool }

func (p *power) On(context.Context) (bool, error) { return !p.off.Load(), nil }

func (p *power) Set(_ context.Context, on bool) error {
	p.off.Store(!on)
	p.wasOff.CompareAndSwap(false, !on)
	return nil
}

// PowerIsBack reports whether the host was switched off, and on again.
func (h *Host) PowerIsBack() bool { return h.power.wasOff.Load() && !h.power.off.Load() }

// AddBMC gives a host a BMC and a FencingProfile of its own.
func (h *Host) AddBMC(ctx context.Context) error { return h.cluster.AddBMCs(ctx, h) }

// AddBMCs gives hosts BMCs that speak Redfish, with one FencingProfile and one Secret. Switching a host on does not boot it.
func (c *Cluster) AddBMCs(ctx context.Context, hosts ...*Host) error {
	const user, password = "holdfast", "scale"
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: admission.DefaultNamespace, Name: hosts[0].Name},
		StringData: map[string]string{"username": user, "password": password}}
	device := &v1alpha1.DeviceMethod{Driver: "redfish", CredentialsSecretRef: &v1alpha1.SecretReference{Name: secret.Name}}
	selected := metav1.LabelSelectorRequirement{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpIn}
	for _, h := range hosts {
		server := httptest.NewTLSServer(&redfish.Service{UUID: uuid(3, h.number), User: user, Password: password, Machine: &h.power})
		context.AfterFunc(c.ctx, server.Close)
		h.bmc = server
		authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}) // the same for all
		device.Options = map[string]string{driver.OptionCertificateAuthority: string(authority)}
		device.Hosts = append(device.Hosts, v1alpha1.HostDevice{NodeName: h.Name, Address: server.URL})
		selected.Values = append(selected.Values, h.Name)
	}
	profile := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: secret.Name}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{selected}},
		Levels:       []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "bmc", Device: device}}}},
	}}
	return c.create(ctx, "kubectl", secret, profile)
}

// Boot brings a lost host back with another boot ID. Its pods go first, as under the out-of-service taint.
func (h *Host) Boot(ctx context.Context) error {
	for i := range h.cluster.teams() {
		onHost := client.MatchingFields{"spec.nodeName": h.Name}
		if err := h.cluster.Admin.DeleteAllOf(ctx, &corev1.Pod{}, client.InNamespace(team(i)), onHost, client.GracePeriodSeconds(0)); err != nil {
			return err
		}
	}
	h.cluster.network.unblock(address(hosts, h.number))
	booted := fmt.Sprintf(`{"status":{"nodeInfo":{"bootID":%q},"conditions":[{"type":"Ready","status":"True","reason":"KubeletReady"}]}}`, uuid(5, h.number))
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: h.Name}}
	kubelet, err := h.cluster.kubeletOf(h.Name)
	if err != nil {
		return err
	}
	if err := kubelet.Status().Patch(ctx, node, client.RawPatch(types.StrategicMergePatchType, []byte(booted)), client.FieldOwner("kubelet")); err != nil {
		return err
	}
	h.mu.Lock()
	h.lost = false
	h.boots++
	h.podAddresses = nil
	h.mu.Unlock()
	return h.renewLease(ctx, true)
}

// LoseBMC makes the host's BMC refuse every connection.
func (h *Host) LoseBMC() { h.bmc.Close() }

// CutPower makes the host's BMC read Off.
func (h *Host) CutPower() { h.power.off.Store(true) }
