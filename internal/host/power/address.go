// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// ipmiPort is the default of the field ipmi.port, which the API server fills in.
const ipmiPort = 623

// cleanAddress accepts the address of a device as people paste it: with blanks around it, a scheme, a port or a path.
// port is the method's. The error continues a sentence about the address.
func cleanAddress(driver, address string, port int) (string, int, error) {
	address = strings.TrimSpace(address)
	if _, err := netip.ParseAddr(address); err == nil || address == "" || !slices.Contains([]string{"ipmi", "redfish", "agent"}, driver) && !isPlatform(driver) {
		return address, port, nil // the addresses of other drivers need not be hosts
	}
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Hostname() == "":
		return "", 0, errors.New("is no host name or IP address: write it like bmc.example.com, 192.0.2.11 or [2001:db8::1]:443")
	case u.User != nil:
		return "", 0, errors.New("contains a user name: remove it, and put the credentials into the Secret")
	case u.Scheme == "http" && driver == "redfish":
		return "", 0, errors.New("begins with http://, but Redfish is only spoken over TLS: write https://")
	case u.Scheme == "http" && isPlatform(driver):
		return "", 0, fmt.Errorf("begins with http://, but driver %s only speaks TLS: write https://", driver)
	}
	pasted, _ := strconv.Atoi(u.Port()) // digits, or empty
	switch {
	case pasted == 0, pasted == port:
	case driver == "ipmi" && (strings.HasPrefix(u.Scheme, "http") || pasted == 443 || pasted == 80): // the port of the BMC's web pages
	case port == 0, driver == "ipmi" && port == ipmiPort:
		port = pasted
	default:
		return "", 0, fmt.Errorf("has the port %d, and the method has port %d: remove one of them", pasted, port)
	}
	return u.Hostname(), port, nil
}
