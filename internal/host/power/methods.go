// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

// deviceMethods returns the devices of a method, which must all be off. The field ipmi is the older way to name those of
// the driver ipmi.
func deviceMethods(m v1alpha1.FencingMethod) []v1alpha1.DeviceMethod {
	switch {
	case m.Device != nil:
		return []v1alpha1.DeviceMethod{*m.Device}
	case m.IPMI != nil:
		return []v1alpha1.DeviceMethod{{Driver: "ipmi", Port: m.IPMI.Port, CredentialsSecretRef: m.IPMI.CredentialsSecretRef, Hosts: m.IPMI.Hosts,
			Options: map[string]string{"cipherSuite": strconv.Itoa(int(cmp.Or(m.IPMI.CipherSuite, 3)))}}}
	default:
		return m.Devices
	}
}

// Addresses returns, by method, the addresses of the devices that the profile now has for the host. Without a
// profile or Node it is empty.
func Addresses(profile *v1alpha1.FencingProfile, node *corev1.Node) map[string]string {
	out := map[string]string{}
	if profile == nil || node == nil {
		return out
	}
	for _, l := range profile.Spec.Levels {
		for _, m := range l.Methods {
			if address := methodAddress(m, node); address != "" {
				out[m.Name] = address
			}
		}
	}
	return out
}

// methodAddress returns the address of the method's devices for the host, or an empty string if one is missing.
func methodAddress(m v1alpha1.FencingMethod, node *corev1.Node) string {
	var all []string
	for _, d := range deviceMethods(m) {
		h, err := hostEntry(d, node)
		if err != nil {
			return ""
		}
		all = append(all, addressOf(h.Address, h.port, h.plug()))
	}
	return joinAddresses(all)
}

// joinAddresses returns the address of several devices that are used together.
func joinAddresses(all []string) string { return strings.Join(all, " and ") }

// addressOf returns the address with its port and plug. Port 0 is the usual one of the driver's protocol, and left out.
func addressOf(address string, port int, plug string) string {
	if address != "" && port != 0 {
		address = net.JoinHostPort(address, strconv.Itoa(port))
	}
	if address != "" && plug != "" {
		return address + "/" + plug
	}
	return address + plug
}

// entry is a host's device with all its options, a clean address and its port.
type entry struct {
	v1alpha1.HostDevice
	port int
	// machine is set if the device is a platform.
	machine string
}

// plug returns what tells the host from the others at the device's address, or an empty string.
func (e entry) plug() string { return cmp.Or(e.Options[fencing.OptionPlug], e.machine) }

// hostEntry returns the host's device. The template of the method is for hosts that are not listed. A platform needs
// neither.
func hostEntry(m v1alpha1.DeviceMethod, node *corev1.Node) (entry, error) {
	h := v1alpha1.HostDevice{NodeName: node.Name}
	i := slices.IndexFunc(m.Hosts, func(h v1alpha1.HostDevice) bool { return h.NodeName == node.Name })
	switch {
	case i >= 0:
		h = m.Hosts[i]
	case m.HostTemplate == nil && isPlatform(m.Driver):
	case m.HostTemplate == nil:
		return entry{}, fmt.Errorf("%w: add %s to its hosts", ErrUnlisted, node.Name)
	default:
		h.IdentityCheck, h.Options = m.HostTemplate.IdentityCheck, map[string]string{}
		var err error
		if h.Address, err = expand("address", m.HostTemplate.Address, node); err != nil {
			return entry{}, err
		}
		for name, value := range m.HostTemplate.Options {
			if h.Options[name], err = expand("options."+name, value, node); err != nil {
				return entry{}, err
			}
		}
	}
	out, err := completeEntry(m, h)
	if isPlatform(m.Driver) {
		out.machine = machineName(node)
	}
	return out, err
}

func completeEntry(m v1alpha1.DeviceMethod, h v1alpha1.HostDevice) (entry, error) {
	options := maps.Clone(m.Options)
	if options == nil {
		options = map[string]string{}
	}
	maps.Copy(options, h.Options)
	h.Options = options
	address, port, err := cleanAddress(m.Driver, cmp.Or(h.Address, m.Address), int(m.Port))
	if err != nil {
		err = fmt.Errorf("%w: the address of node %s %w", fencing.ErrInvalidTarget, h.NodeName, err)
	}
	h.Address = address
	return entry{HostDevice: h, port: port}, err
}

// maxNodeField limits what a Node adds to the address of its device. The journal has that address with each command.
const maxNodeField = 1024

// expand replaces the fields of the Node in a value of a template.
func expand(field, value string, node *corev1.Node) (string, error) {
	inAddress := field == "address" || field == "options."+fencing.OptionPlug // another option may be a certificate
	var missing, long string
	out := os.Expand(value, func(path string) string {
		found := nodeField(path, node)
		if found == "" {
			missing = path
		}
		if inAddress && len(found) > maxNodeField {
			long = path
		}
		return found
	})
	if missing != "" {
		return "", fmt.Errorf("%w: hostTemplate.%s needs ${%s}, which Node %s does not have: correct it, or add the Node to hosts", fencing.ErrInvalidTarget, field, missing, node.Name)
	}
	if long != "" {
		return "", fmt.Errorf("%w: hostTemplate.%s needs ${%s}, which has more than %d bytes on Node %s: correct it, or add the Node to hosts", fencing.ErrInvalidTarget, field, long, maxNodeField, node.Name)
	}
	return out, nil
}

// nodeField returns the value of a field of the Node, or an empty string.
func nodeField(path string, node *corev1.Node) string {
	switch path {
	case "metadata.name":
		return node.Name
	case "spec.providerID":
		return node.Spec.ProviderID
	case "spec.providerID.last":
		return node.Spec.ProviderID[strings.LastIndex(node.Spec.ProviderID, "/")+1:]
	}
	of, key, ok := strings.Cut(strings.TrimSuffix(path, "']"), "['")
	switch {
	case !ok:
	case of == "metadata.labels":
		return node.Labels[key]
	case of == "metadata.annotations":
		return node.Annotations[key]
	case of == "status.addresses":
		for _, a := range node.Status.Addresses {
			if string(a.Type) == key {
				return a.Address
			}
		}
	}
	return ""
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
