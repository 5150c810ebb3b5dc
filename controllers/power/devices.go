// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package power finds the fence devices of hosts, and keeps the sessions with them and their readings.
package power

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

// Errors that occur when a device is looked up. Each is a reason of the condition FencingReady.
var (
	ErrUnlisted        = errors.New("host is not listed")
	ErrSecretMissing   = fencing.ErrSecretMissing
	ErrSecretMalformed = fencing.ErrSecretMalformed
)

// Devices finds the fence devices of hosts. Only the client Secrets can read credentials; it has an identity of its
// own.
type Devices struct {
	// Secrets reads Secrets in Namespace as the fencer, which is the only identity with that right.
	Secrets   client.Reader
	Namespace string
	Drivers   fencing.Registry
	// Cache reads Nodes, by inventory.IndexNodeMachine, and FencingProfiles from the manager's cache.
	Cache client.Reader
	// Now is the clock. Without it, nothing that depends on Nodes is kept.
	Now func() evidence.Instant

	mu    sync.Mutex
	index *entryIndex
	// answers has the devices' answers to incidents, by fingerprint.
	answers map[string]DeviceAnswer
}

// Device is one way to isolate one host.
type Device struct {
	Method  string
	Level   int32
	Driver  fencing.Driver
	Target  fencing.Target
	Timeout time.Duration
	Settle  time.Duration
	// SystemUUID is compared with the identity that the device reports. It is the Node's, or the pinned one.
	SystemUUID string
	Pinned     bool
	// AddressOnly means that the device need not report the host's identity.
	AddressOnly bool
	// Verified means that a drill has shown that the device belongs to the host.
	Verified bool
	// Secret has the device's credentials, as namespace/name. It is empty if the device needs none.
	Secret string
	// SharedWith is the entry of another host with the same device, or empty.
	SharedWith string
	// BootID is the boot of the host for which the device was looked up.
	BootID string
	// parts are the devices of a method that has several.
	parts []Device
	// others returns the other hosts that have an identity.
	others func(identity string) ([]string, error)
	// Err is why this method cannot be used for this host. If it is set, only Method and Level are reliable.
	Err error
}

// Observe reads the device, within the timeout of its method.
func (d Device) Observe(ctx context.Context) (fencing.Reading, error) {
	call, done := context.WithTimeout(ctx, d.Timeout)
	defer done()
	reading, err := d.Driver.Observe(call, d.Target)
	return reading, d.NameSecrets(err)
}

// NameSecrets adds the Secrets to an error that says that credentials were refused.
func (d Device) NameSecrets(err error) error {
	if !errors.Is(err, fencing.ErrDenied) {
		return err
	}
	if d.Secret != "" {
		return fmt.Errorf("%w (Secret %s)", err, d.Secret)
	}
	for _, p := range d.parts {
		if p.Secret != "" {
			err = fmt.Errorf("%w (%s uses Secret %s)", err, p.Address(), p.Secret)
		}
	}
	return err
}

// Address returns the device's address, port and plug, which identify it. It is empty if the method has none for the
// host.
func (d Device) Address() string {
	return addressOf(d.Target.Address, d.Target.Port, d.Target.Options[fencing.OptionPlug])
}

// ForHost returns the devices of a host in order of level, with credentials. A method that cannot be used is returned
// with its error.
func (d *Devices) ForHost(ctx context.Context, profile *v1alpha1.FencingProfile, node *corev1.Node, systemUUID string) []Device {
	var out []Device
	for level, l := range profile.Spec.Levels {
		for _, m := range l.Methods {
			var parts []Device
			verified := isVerified(profile, node, m, systemUUID)
			for _, with := range DeviceMethods(m) {
				parts = append(parts, d.checkedDevice(ctx, with, node, systemUUID, verified))
			}
			dev := joinDevices(node, systemUUID, parts)
			dev.Method, dev.Level, dev.BootID = m.Name, int32(level+1), node.Status.NodeInfo.BootID //nolint:gosec // at most 8 levels
			dev.Timeout, dev.Settle = seconds(cmp.Or(m.TimeoutSeconds, 5)), seconds(cmp.Or(m.SettleSeconds, 20))
			if dev.Err != nil {
				dev.Err = fmt.Errorf("method %s: %w", m.Name, dev.Err)
			}
			out = append(out, dev)
		}
	}
	return out
}

// isVerified reports whether a drill has shown that the method's present devices belong to the machine.
func isVerified(profile *v1alpha1.FencingProfile, node *corev1.Node, m v1alpha1.FencingMethod, systemUUID string) bool {
	if len(profile.Status.Verified) == 0 {
		return false
	}
	now := methodAddress(m, node)
	return slices.ContainsFunc(profile.Status.Verified, func(v v1alpha1.VerifiedDevice) bool {
		return v.NodeName == node.Name && v.Method == m.Name && v.Device == now && v.SystemUUID == systemUUID
	})
}

// joinDevices returns one device for all of a method's. Each of them checks its own identity.
func joinDevices(node *corev1.Node, systemUUID string, parts []Device) Device {
	if len(parts) == 1 {
		return parts[0]
	}
	all := Device{SystemUUID: systemUUID, AddressOnly: true, parts: parts, Target: fencing.Target{Node: node.Name}}
	if len(parts) == 0 {
		all.Err = fmt.Errorf("%w: it has no devices", fencing.ErrInvalidTarget)
	}
	var drivers []fencing.Part
	var addresses []string
	for _, p := range parts {
		all.Err = cmp.Or(all.Err, p.Err)
		drivers, addresses = append(drivers, fencing.Part{Driver: p.Driver, Target: p.Target, Check: p.CheckIdentity}), append(addresses, p.Address())
	}
	all.Driver, all.Target.Address = fencing.Group(drivers), joinAddresses(addresses)
	return all
}

// checkedDevice returns one device of a host. Its error says why it cannot be used.
func (d *Devices) checkedDevice(ctx context.Context, with v1alpha1.DeviceMethod, node *corev1.Node, systemUUID string, verified bool) Device {
	dev, err := d.device(ctx, with, node)
	dev.Verified = verified
	if !dev.Pinned {
		dev.SystemUUID = systemUUID
	}
	if !dev.AddressOnly {
		dev.Target.Identity = dev.SystemUUID
	}
	if err == nil {
		err = dev.checkAmbiguous()
	}
	dev.Err = err
	return dev
}

func (d *Devices) device(ctx context.Context, with v1alpha1.DeviceMethod, node *corev1.Node) (Device, error) {
	var dev Device
	if with.Driver == "" {
		return dev, fmt.Errorf("%w: it names no driver", fencing.ErrInvalidTarget)
	}
	var err error
	if dev.Driver, err = d.Drivers.Get(with.Driver); err != nil {
		return dev, err
	}
	h, err := hostEntry(with, node)
	if err != nil {
		return dev, err
	}
	dev.SystemUUID, dev.Pinned, dev.AddressOnly = h.PinnedSystemUUID, h.PinnedSystemUUID != "", h.IdentityCheck == v1alpha1.IdentityCheckAddressOnly
	dev.others = func(identity string) ([]string, error) { return d.otherHostsWith(ctx, node.Name, identity) }
	entries, err := d.entries(ctx)
	if err != nil {
		return dev, err
	}
	dev.Target = fencing.Target{Node: node.Name, Address: h.Address, Port: int(with.Port), Options: h.Options}
	dev.SharedWith = entries.otherHostAt(with, h, node.Name)
	secret := cmp.Or(h.CredentialsSecretRef, with.CredentialsSecretRef)
	if secret != nil {
		dev.Secret = d.Namespace + "/" + secret.Name
	}
	if dev.Driver.Describe().ReadsSecrets {
		if secret != nil {
			dev.Target.Secret = secret.Name
		}
		return dev, nil
	}
	dev.Target.Credentials, err = d.credentials(ctx, secret)
	return dev, err
}

func (d *Devices) credentials(ctx context.Context, ref *v1alpha1.SecretReference) (fencing.Credentials, error) {
	if ref == nil {
		return fencing.Credentials{}, fmt.Errorf("%w: neither the host nor the method has a credentialsSecretRef", ErrSecretMissing)
	}
	var s corev1.Secret
	err := d.Secrets.Get(ctx, types.NamespacedName{Namespace: d.Namespace, Name: ref.Name}, &s)
	switch {
	case apierrors.IsNotFound(err):
		return fencing.Credentials{}, fmt.Errorf("%w: create Secret %s/%s with the keys username and password", ErrSecretMissing, d.Namespace, ref.Name)
	case err != nil:
		return fencing.Credentials{}, fmt.Errorf("read Secret %s/%s: %w", d.Namespace, ref.Name, err)
	}
	return fencing.ParseCredentials(d.Namespace+"/"+ref.Name, s.Data)
}
