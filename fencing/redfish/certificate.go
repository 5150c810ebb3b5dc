// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"crypto/tls"
	"fmt"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/https"
)

// tlsConfig returns how the device's certificate is verified, and which cipher suites are offered.
func tlsConfig(options map[string]string) (*tls.Config, error) {
	config, err := https.Config(options)
	if err != nil {
		return nil, err
	}
	for option, value := range options {
		value = strings.TrimSpace(value)
		switch option {
		case OptionCertificateAuthority, OptionCertificateSHA256:
		case OptionRSAKeyExchange:
			if value != "true" && value != "false" {
				return nil, fmt.Errorf(`%w: option %s is %q: set "true" or "false"`, fencing.ErrInvalidTarget, option, value)
			}
			if value == "true" {
				config.CipherSuites = []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384}
				for _, suite := range tls.CipherSuites() { // crypto/tls prefers these, whatever the order
					config.CipherSuites = append(config.CipherSuites, suite.ID)
				}
			}
		default:
			return nil, fmt.Errorf("%w: option %q is not known: driver %s has %s, %s and %s",
				fencing.ErrInvalidTarget, option, Name, OptionCertificateAuthority, OptionCertificateSHA256, OptionRSAKeyExchange)
		}
	}
	return config, nil
}

// explain shortens an error of net/http, and says what to do about a handshake that has failed.
func (c *connection) explain(err error) error {
	err = https.Explain(err, c.secrets()...)
	if strings.HasSuffix(err.Error(), "tls: handshake failure") { // the type of a peer's alert is not exported
		return fmt.Errorf(`%w: the device shares no cipher suite with Holdfast: enable ECDHE on it, or set option %s to "true"`, err, OptionRSAKeyExchange)
	}
	return err
}
