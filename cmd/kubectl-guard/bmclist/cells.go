// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bmclist

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// Drivers are the fence drivers for BMCs.
var Drivers = []string{"redfish", "ipmi"}

func (r row) bmcOf(node *corev1.Node, guessedEncoding bool) (BMC, error) {
	if len(r.cells) > r.width && trim(strings.Join(r.cells[r.width:], "")) != "" {
		return BMC{}, errors.New("it has more cells than there are headings: enclose a cell that contains the separator in quotation marks")
	}
	for _, h := range headings {
		if i, has := r.columns[h.column]; has && i < len(r.cells) && len(r.cells[i]) > maxCell {
			return BMC{}, fmt.Errorf("the %s has %d bytes, and the limit is %d: correct the cell", h.column, len(r.cells[i]), maxCell)
		}
	}
	bmc := BMC{Node: node.Name, Username: r.cell(userColumn), Password: r.raw(passwordColumn), Driver: strings.ToLower(r.cell(driverColumn))}
	if r.padded {
		bmc.Password = trim(bmc.Password)
	}
	var valid bool
	switch bmc.Address, valid = cleanAddress(r.cell(addressColumn)); {
	case !valid || len(bmc.Address) > validation.DNS1123SubdomainMaxLength: // not quoted, since the columns may have slipped
		return BMC{}, fmt.Errorf("the BMC of %s has no valid address: write an IP address, a DNS name or a URL without credentials, in a cell that is formatted as text", node.Name)
	case slices.ContainsFunc(node.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == bmc.Address }):
		return BMC{}, fmt.Errorf("%s is the address of the node itself: name the column with the BMCs' addresses \"BMC address\"", bmc.Address)
	case bmc.Driver != "" && !slices.Contains(Drivers, bmc.Driver):
		return BMC{}, fmt.Errorf("the driver is neither %s: write one of them, or nothing", strings.Join(Drivers, " nor "))
	case r.has(passwordColumn):
		return bmc, bmc.checkCredentials(guessedEncoding)
	}
	return bmc, nil
}

// rounded is what a spreadsheet makes of a long number.
var rounded = regexp.MustCompile(`^\d([.,]\d+)?E\+\d+$`)

func (b BMC) checkCredentials(guessedEncoding bool) error {
	switch {
	case b.Password == "":
		return errors.New("the password is missing: give it in every row, or remove the column to use one Secret for all")
	case b.Username == "":
		return errors.New("the user name is missing: give it in a column named username")
	case b.Password != trim(b.Password):
		return errors.New("the password begins or ends with a space: remove it, or create this BMC's Secret yourself if it belongs there")
	case rounded.MatchString(b.Password):
		return errors.New("the spreadsheet has taken the password for a number and rounded it: format the column as text, and enter it again")
	case guessedEncoding && strings.ContainsFunc(b.Username+b.Password, func(r rune) bool { return r > unicode.MaxASCII }):
		return errors.New("the credentials have a character beyond ASCII, and the file does not say how it is encoded: save it as CSV UTF-8")
	}
	return nil
}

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
