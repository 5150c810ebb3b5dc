// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metal3

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/ipmi"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// bareMetalHost is the part of a BareMetalHost that fencing needs.
type bareMetalHost struct {
	Spec struct {
		BMC struct {
			Address, CredentialsName       string
			DisableCertificateVerification bool
		}
		DisablePowerOff bool
	}
	Status struct{ Provisioning struct{ State string } }
}

// bmc is the management controller of a host.
type bmc struct {
	host   objectKey
	driver fencing.Driver
	target fencing.Target
}

// hostOf returns the BareMetalHost that the target's address names, as NAMESPACE/NAME or as the provider ID of its Node:
// metal3://NAMESPACE/NAME/MACHINE, or on OpenShift baremetalhost:///NAMESPACE/NAME/UID.
func hostOf(t fencing.Target) (objectKey, error) {
	_, path, isProviderID := strings.Cut(t.Address, "://")
	if !isProviderID {
		path = t.Address
	}
	parts := strings.Split(strings.TrimPrefix(path, "/"), "/")
	if len(parts) < 2 || parts[0] == "" || parts[1] == "" {
		return objectKey{}, fmt.Errorf("%w: address %q names no BareMetalHost: write NAMESPACE/NAME", fencing.ErrInvalidTarget, t.Address)
	}
	if t.Port != 0 {
		return objectKey{}, fmt.Errorf("%w: port: remove it, the BareMetalHost has that of its BMC", fencing.ErrInvalidTarget)
	}
	return objectKey{namespace: parts[0], name: parts[1]}, nil
}

// findBMC returns the BMC of the host, if the operator would keep the host off.
func (d Driver) findBMC(ctx context.Context, t fencing.Target) (bmc, error) {
	key, err := hostOf(t)
	if err != nil {
		return bmc{}, err
	}
	h, err := d.api.host(ctx, key)
	if err != nil {
		return bmc{}, err
	}
	if err := h.checkStaysOff(); err != nil {
		return bmc{}, err
	}
	found := bmc{host: key, target: fencing.Target{Node: t.Node, Identity: t.Identity, Options: maps.Clone(t.Options)}}
	d.redfish.TrustsAnyCertificate = h.Spec.BMC.DisableCertificateVerification
	if found.driver, err = found.setAddress(h.Spec.BMC.Address, d.redfish); err != nil {
		return bmc{}, fmt.Errorf("%w: spec.bmc.address %q: %w", fencing.ErrUnsupported, foreign.Text(h.Spec.BMC.Address), foreign.Error(err))
	}
	found.target.Credentials, err = d.api.credentials(ctx, objectKey{namespace: key.namespace, name: h.Spec.BMC.CredentialsName})
	return found, err
}

// checkStaysOff returns an error if the operator does not heed the annotation.
func (h bareMetalHost) checkStaysOff() error {
	switch state := h.Status.Provisioning.State; {
	case h.Spec.DisablePowerOff:
		return fmt.Errorf("%w: spec.disablePowerOff is set, so the baremetal-operator restarts the node instead of keeping it off: remove it", fencing.ErrUnsupported)
	case state != "provisioned" && state != "externally provisioned":
		return fmt.Errorf("%w: it is %q, and only provisioned hosts are kept off", fencing.ErrUnsupported, foreign.Text(state))
	}
	return nil
}

// setAddress sets the target's address and port from the URL of a BMC, and returns the driver for its scheme. Without a
// scheme it is IPMI, as for the operator. The path is not used: the driver finds the system by its UUID. It drops
// the options of the other driver, because one method may have hosts of both kinds.
func (b *bmc) setAddress(address string, byRedfish redfish.Driver) (fencing.Driver, error) {
	if !strings.Contains(address, "://") {
		address = "ipmi://" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	b.target.Address = u.Hostname()
	if port := u.Port(); port != "" {
		if b.target.Port, err = strconv.Atoi(port); err != nil {
			return nil, err
		}
	}
	kind, transport, _ := strings.Cut(u.Scheme, "+")
	switch {
	case b.target.Address == "":
		return nil, errors.New("it names no BMC")
	case transport == "http":
		return nil, errors.New("a BMC is only asked over HTTPS")
	case kind == "ipmi":
		delete(b.target.Options, redfish.OptionCertificateAuthority)
		delete(b.target.Options, redfish.OptionCertificateSHA256)
		delete(b.target.Options, redfish.OptionRSAKeyExchange)
		return ipmi.New(), nil
	case strings.Contains(kind, "redfish") || strings.HasSuffix(kind, "-virtualmedia"):
		delete(b.target.Options, ipmi.OptionCipherSuite)
		return byRedfish, nil
	}
	return nil, errors.New("only BMCs with IPMI or Redfish are supported")
}
