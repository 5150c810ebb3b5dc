// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bmclist

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// The fence drivers for BMCs.
const (
	Redfish = "redfish"
	IPMI    = "ipmi"
)

// Drivers are the fence drivers for BMCs, the default first.
var Drivers = []string{Redfish, IPMI}

const ipmiPort = "623"

var (
	paddedIPv4 = regexp.MustCompile(`^0*(\d+)\.0*(\d+)\.0*(\d+)\.0*(\d+)(/\d+)?$`)
	// A name has a letter in its last label. Spreadsheets turn some IP addresses into numbers.
	endsInNumber = regexp.MustCompile(`(^|\.)\d+$`)
)

// cleanAddress returns an address without the length of its network, which CMDBs add, and without padding zeros.
func cleanAddress(cell string) (address string, valid bool) {
	cell = paddedIPv4.ReplaceAllString(cell, "$1.$2.$3.$4")
	if network, err := netip.ParsePrefix(cell); err == nil {
		return network.Addr().String(), true
	}
	if ip, err := netip.ParseAddr(cell); err == nil {
		return ip.String(), true
	}
	asURL := cell
	if !strings.Contains(cell, "://") {
		cell = strings.ToLower(cell)
		asURL = "https://" + cell
	}
	u, err := url.Parse(asURL)
	if err != nil || u.User != nil {
		return "", false
	}
	host := strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	if _, err := netip.ParseAddr(host); err == nil {
		return cell, true
	}
	return cell, len(validation.IsDNS1123Subdomain(host)) == 0 && !endsInNumber.MatchString(host)
}

// split returns the parts of an address that cleanAddress has accepted.
func split(address string) *url.URL {
	if _, err := netip.ParseAddr(address); err != nil {
		if !strings.Contains(address, "://") {
			address = "//" + address
		}
		if u, err := url.Parse(address); err == nil {
			return u
		}
	}
	return &url.URL{Host: net.JoinHostPort(address, "")}
}

// HostOf returns an address without its scheme, port and path.
func HostOf(address string) string { return strings.ToLower(split(address).Hostname()) }

// setPort puts the port of a cell into the address.
func (b *BMC) setPort(cell string) error {
	u := split(b.Address)
	own, port := strings.TrimLeft(u.Port(), "0"), strings.TrimLeft(cmp.Or(cell, u.Port()), "0")
	if cell == "" && u.Port() == "" {
		return nil
	}
	switch _, err := strconv.ParseUint(port, 10, 16); {
	case err != nil:
		return errors.New("the port is no number from 1 to 65535: correct it, or rename the column if it is not about the BMC")
	case u.Port() == "":
		u.Host = net.JoinHostPort(u.Hostname(), port)
		b.Address = strings.TrimPrefix(u.String(), "//")
	case own != port:
		return fmt.Errorf("the address has the port %s, and the column has %s: remove one of them", own, port)
	}
	return nil
}

// driverNames has what lists call the drivers, without punctuation. It includes the schemes of Metal3 and the interfaces of ipmitool.
var driverNames = map[string]*regexp.Regexp{
	IPMI:    regexp.MustCompile(`^(ipmi(tool|lan|lanplus)?|lanplus|lan)(v?20?)?$`),
	Redfish: regexp.MustCompile(`^((idrac|ilo5)?redfish|(redfish|idrac|ilo5)virtualmedia)(https?)?$`),
}

func driverNamed(name string) string {
	for driver, names := range driverNames {
		if names.MatchString(punctuation.ReplaceAllString(strings.ToLower(name), "")) {
			return driver
		}
	}
	return ""
}

// setDriver takes the driver from a cell or from the address. The URL of a web page names none, because every BMC has one.
func (b *BMC) setDriver(cell string) error {
	u := split(b.Address)
	ofCell, ofScheme := driverNamed(cell), driverNamed(u.Scheme)
	switch {
	case cell != "" && ofCell == "":
		return fmt.Errorf("the driver is neither %s: write one of them, or nothing", strings.Join(Drivers, " nor "))
	case u.Scheme != "" && ofScheme == "" && !b.IsWebPage():
		return fmt.Errorf("no driver speaks %s://: write ipmi://, redfish:// or https://, or only the address", u.Scheme)
	case ofCell != "" && ofScheme != "" && ofCell != ofScheme:
		return fmt.Errorf("the address begins with %s://, and the driver is %s: correct one of them", u.Scheme, ofCell)
	}
	if b.Driver = cmp.Or(ofCell, ofScheme); b.Driver == "" && u.Scheme == "" && u.Port() == ipmiPort {
		b.Driver = IPMI
	}
	return b.CheckDriver(b.Driver)
}

// IsWebPage reports whether the address is a URL as a browser shows it.
func (b BMC) IsWebPage() bool {
	scheme := split(b.Address).Scheme
	return scheme == "http" || scheme == "https"
}

// CheckDriver returns an error if a driver cannot use the address, or would ignore its port.
func (b BMC) CheckDriver(driver string) error {
	u := split(b.Address)
	ofWebPages := u.Port() == "80" || u.Port() == "443" || b.IsWebPage() && u.Port() != ""
	switch {
	case driver == Redfish && strings.HasSuffix(u.Scheme, "http"):
		return fmt.Errorf("the address of %s begins with %s://, but Redfish is only spoken over TLS: write https://", b.Node, u.Scheme)
	case driver == Redfish && u.Port() == ipmiPort:
		return fmt.Errorf("the port %s of %s is that of IPMI: remove it, or use the driver ipmi", ipmiPort, b.Node)
	case driver == IPMI && ofWebPages && u.Port() != ipmiPort:
		return fmt.Errorf("the port %s of %s is that of web pages: remove it, write ipmi://HOST:PORT, or use the driver redfish", u.Port(), b.Node)
	}
	return nil
}
