// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drivers

import (
	"crypto/x509"
	"os"
	"testing"
)

// The manager's image has nothing but the manager.
func TestPublicAuthoritiesNeedNoFiles(t *testing.T) {
	t.Setenv("SSL_CERT_FILE", os.DevNull)
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	if known, err := x509.SystemCertPool(); err != nil || known.Equal(x509.NewCertPool()) {
		t.Errorf("no certificate authority is known (%v), so no cloud can be called", err)
	}
}
