// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hypervisor

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
)

// Client returns a client for the target's platform, and its address with the port.
func Client(t fencing.Target, driver string, defaultPort int) (*http.Client, string, error) {
	host, port, err := t.Endpoint(defaultPort)
	if err != nil {
		return nil, "", err
	}
	for _, option := range slices.Sorted(maps.Keys(t.Options)) {
		if option != https.OptionCertificateAuthority && option != https.OptionCertificateSHA256 {
			return nil, "", fmt.Errorf("%w: option %q is not known: driver %s has %s and %s",
				fencing.ErrInvalidTarget, option, driver, https.OptionCertificateAuthority, https.OptionCertificateSHA256)
		}
	}
	verify, err := https.Config(t.Options)
	if err != nil {
		return nil, "", err
	}
	return https.Client(verify), net.JoinHostPort(host, port), nil
}

// UUID returns a UUID in lower case with dashes. It is empty if the text is none, or one that many machines have.
func UUID(text string) string {
	digits := fencing.Normalise(text)
	if len(digits) != 32 || strings.Trim(digits, "0123456789abcdef") != "" || fencing.MachineKey(digits) == "" {
		return ""
	}
	return strings.Join([]string{digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]}, "-")
}

// Machine returns the UUID of the target's VM: the host's own, or else the one in a provider ID of the form scheme://UUID.
func Machine(t fencing.Target, scheme string) (string, error) {
	inProviderID := ""
	if rest, ours := strings.CutPrefix(t.ProviderID, scheme+"://"); ours {
		inProviderID = UUID(rest)
	}
	if uuid := cmp.Or(UUID(t.Identity), inProviderID); uuid != "" {
		return uuid, nil
	}
	return "", fmt.Errorf("%w: neither status.nodeInfo.systemUUID (%q) nor spec.providerID (%q) of Node %s has the UUID of a VM: drain the node, give the VM a UUID and restart it, or leave the Node out of nodeSelector",
		fencing.ErrInvalidTarget, t.Identity, t.ProviderID, t.Node)
}

// ForeignAdvice continues a message about a VM that was not found, if the target's provider ID is not of that scheme.
func ForeignAdvice(t fencing.Target, scheme string) string {
	if t.ProviderID == "" || strings.HasPrefix(t.ProviderID, scheme+"://") {
		return ""
	}
	return fmt.Sprintf(". spec.providerID of Node %s is %q: if it runs on another platform, leave it out of nodeSelector", t.Node, t.ProviderID)
}
