// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package https

import (
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// The options that say how a certificate is verified.
const (
	OptionCertificateAuthority = "certificateAuthority"
	OptionCertificateSHA256    = "certificateSHA256"
)

// Config returns how the device's certificate is verified: by its fingerprint, by the given authorities, or else by
// those of the system. Other options are the caller's to check.
func Config(options map[string]string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if value, set := options[OptionCertificateAuthority]; set {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(strings.TrimSpace(value))) {
			return nil, fmt.Errorf("%w: option %s has no certificate in PEM format", fencing.ErrInvalidTarget, OptionCertificateAuthority)
		}
	}
	if value, set := options[OptionCertificateSHA256]; set {
		want, err := parseFingerprint(value)
		if err != nil {
			return nil, err
		}
		config.InsecureSkipVerify = true //nolint:gosec // VerifyConnection compares the whole certificate
		config.VerifyConnection = func(with tls.ConnectionState) error {
			if got := fingerprint(with.PeerCertificates[0]); got != want {
				return fmt.Errorf("%w: its fingerprint is %s, and not that of option %s", errCertificate, got, OptionCertificateSHA256)
			}
			return nil
		}
	}
	return config, nil
}

// parseFingerprint returns the lower-case digits of a SHA-256 fingerprint. It takes the whole output of openssl, which
// has a label before the digits, and without -noout the certificate after them.
func parseFingerprint(text string) (string, error) {
	text, _, _ = strings.Cut(text, "-----BEGIN")
	text = strings.ToLower(strings.Join(strings.Fields(strings.ReplaceAll(text, ":", "")), ""))
	if _, digits, labelled := strings.Cut(text, "fingerprint="); labelled {
		text = digits
	}
	fault := "does not have the 64 hexadecimal digits of a SHA-256 fingerprint"
	switch sum, err := hex.DecodeString(text); {
	case err == nil && len(sum) == sha256.Size:
		return text, nil
	case err == nil && len(sum) == crypto.SHA1.Size():
		fault = "is a SHA-1 fingerprint"
	}
	return "", fmt.Errorf("%w: option %s %s: set what `openssl x509 -in CERTIFICATE -noout -fingerprint -sha256` prints", fencing.ErrInvalidTarget, OptionCertificateSHA256, fault)
}

// fingerprint returns the SHA-256 fingerprint of a certificate, in lower-case digits.
func fingerprint(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:])
}

var errCertificate = errors.New("the device has another certificate")

// Explain shortens an error of net/http, and says what to do about a certificate that is not trusted. Such an error
// may quote what the device has sent.
func Explain(err error, secrets ...string) error {
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err // the URL has the address, which the caller adds
	}
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(refused.UnverifiedCertificates) > 0 {
		untrusted := &fencing.UntrustedCertificateError{SHA256: fingerprint(refused.UnverifiedCertificates[0])}
		return fmt.Errorf("%w: set %s for its authority, or %s to %s if that is the device's: %w",
			untrusted, OptionCertificateAuthority, OptionCertificateSHA256, untrusted.SHA256, foreign.Error(refused.Err))
	}
	return foreign.Error(err, secrets...)
}
