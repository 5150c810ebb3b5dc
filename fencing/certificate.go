// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencing

// UntrustedCertificateError is in the chain of an error if the device's certificate is neither trusted nor pinned. A certificate
// that differs from the pinned one is another error, because that needs a person.
type UntrustedCertificateError struct {
	// SHA256 is the certificate's fingerprint, in the form in which it can be pinned.
	SHA256 string
}

func (*UntrustedCertificateError) Error() string { return "the device's certificate is not trusted" }
