// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish_test

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	lab "github.com/holdfast-dev/holdfast/test/lab/redfish"
	"github.com/holdfast-dev/holdfast/test/lab/redfish/redfishtest"
)

const (
	machineA  = "00112233-4455-4677-8899-aabbccddeeff"
	machineB  = "6f1f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5"
	waitLimit = 500 * time.Millisecond
)

func TestConformance(t *testing.T) {
	a, b := redfishtest.New(t, machineA, 4*waitLimit), redfishtest.New(t, machineB, 4*waitLimit)
	conformance.Run(t, conformance.Rig{TellsRejection: true, Driver: redfish.New(), WaitLimit: waitLimit, Protocol: conformance.HTTPS,
		Hosts: []conformance.Host{{Target: a.Target(), Truth: a}, {Target: b.Target(), Truth: b}}})
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func permit(string) error { return nil }

func TestPeculiaritiesOfVendors(t *testing.T) {
	for name, c := range map[string]struct {
		set  func(*lab.Service)
		on   bool
		want error
	}{
		"an iDRAC refuses Off with 409 when the host is off": {func(s *lab.Service) { s.RefusesRepeated = http.StatusConflict }, false, nil},
		"an iLO refuses Off with 400 when the host is off":   {func(s *lab.Service) { s.RefusesRepeated = http.StatusBadRequest }, false, nil},
		"only sessions are allowed":                          {func(s *lab.Service) { s.SessionsOnly = true }, true, nil},
		"a GPU board is the first system":                    {func(s *lab.Service) { s.HasGPUBoard = true }, true, nil},
		"the account may only read":                          {func(s *lab.Service) { s.ReadOnly = true }, true, fencing.ErrDenied},
	} {
		t.Run(name, func(t *testing.T) {
			b := redfishtest.New(t, machineA, 4*waitLimit)
			c.set(b.Service)
			b.SetOn(t, c.on)
			r, err := redfish.New().Isolate(within(t), b.Target(), permit)
			if !errors.Is(err, c.want) {
				t.Fatalf("error %v, want %v", err, c.want)
			}
			if off := !b.On(t); off != (c.want == nil) {
				t.Errorf("the host is off: %v", off)
			}
			if c.want == nil && (r.After.Power != fencing.PowerOff || fencing.SameMachine(r.Identity, machineA) != nil) {
				t.Errorf("receipt %+v, want the machine %s, which reads Off", r, machineA)
			}
			if n := b.Service.OpenSessions(); n != 0 {
				t.Errorf("%d sessions are still open", n)
			}
		})
	}
}

func TestRightsOfTheAccount(t *testing.T) {
	b := redfishtest.New(t, machineA, 4*waitLimit)
	if err := redfish.New().CheckRights(within(t), b.Target()); err != nil {
		t.Errorf("an operator: %v", err)
	}
	b.Service.ReadOnly = true
	if err := redfish.New().CheckRights(within(t), b.Target()); !errors.Is(err, fencing.ErrDenied) || !strings.Contains(err.Error(), "ReadOnly") {
		t.Errorf("an account that may only read: error %v, want %v", err, fencing.ErrDenied)
	}
	if got := b.Commands(t); got != (conformance.Commands{}) {
		t.Errorf("the device took %+v", got)
	}
}

func TestCertificates(t *testing.T) {
	b := redfishtest.New(t, machineA, 4*waitLimit)
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: b.Server.Certificate().Raw}))
	pairs := strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(b.Server.Certificate().Raw)), " ", ":")
	for name, c := range map[string]struct {
		options map[string]string
		want    error
		says    string
	}{
		"an authority that signed it":        {map[string]string{redfish.OptionCertificateAuthority: authority}, nil, ""},
		"its fingerprint with colons":        {map[string]string{redfish.OptionCertificateSHA256: strings.ToUpper(b.Fingerprint()[:2] + ":" + b.Fingerprint()[2:])}, nil, ""},
		"nothing is said about it":           {nil, fencing.ErrUnreachable, b.Fingerprint()},
		"the fingerprint of another one":     {map[string]string{redfish.OptionCertificateSHA256: strings.Repeat("ab", 32)}, fencing.ErrUnreachable, b.Fingerprint()},
		"a fingerprint that is too short":    {map[string]string{redfish.OptionCertificateSHA256: "ab"}, fencing.ErrInvalidTarget, redfish.OptionCertificateSHA256},
		"an authority that is no PEM":        {map[string]string{redfish.OptionCertificateAuthority: "x"}, fencing.ErrInvalidTarget, redfish.OptionCertificateAuthority},
		"an authority with blanks around it": {map[string]string{redfish.OptionCertificateAuthority: "  " + authority + " "}, nil, ""},
		"a fingerprint with blanks":          {map[string]string{redfish.OptionCertificateSHA256: " " + strings.ReplaceAll(pairs, ":", " ") + "\r\n"}, nil, ""},
		"the output of OpenSSL 1":            {map[string]string{redfish.OptionCertificateSHA256: "SHA256 Fingerprint=" + pairs + "\n"}, nil, ""},
		"the output of OpenSSL 3":            {map[string]string{redfish.OptionCertificateSHA256: "sha256 Fingerprint=" + pairs + "\n"}, nil, ""},
		"the output without -noout":          {map[string]string{redfish.OptionCertificateSHA256: "sha256 Fingerprint=" + pairs + "\n" + authority}, nil, ""},
		"the output without -sha256": {map[string]string{redfish.OptionCertificateSHA256: "SHA1 Fingerprint=" + pairs[:59] + "\n"}, fencing.ErrInvalidTarget,
			"certificateSHA256 is a SHA-1 fingerprint: set what `openssl x509 -in CERTIFICATE -noout -fingerprint -sha256` prints"},
		"an empty fingerprint":          {map[string]string{redfish.OptionCertificateSHA256: " "}, fencing.ErrInvalidTarget, "64 hexadecimal digits"},
		"an option that does not exist": {map[string]string{"cipherSuite": "3"}, fencing.ErrInvalidTarget, "cipherSuite"},
	} {
		target := b.Target()
		target.Options = c.options
		_, err := redfish.New().Observe(within(t), target)
		if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: error %v, want %v with %q", name, err, c.want, c.says)
		}
		untrusted, offered := errors.AsType[*fencing.UntrustedCertificateError](err)
		if offered != (c.options == nil) || offered && untrusted.SHA256 != b.Fingerprint() {
			t.Errorf("%s: the certificate to pin is %+v", name, untrusted)
		}
	}
}

func TestRSAKeyExchange(t *testing.T) {
	modern, old := redfishtest.New(t, machineA, 0), redfishtest.New(t, machineA, 0)
	old.Server.TLS.MaxVersion, old.Server.TLS.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_RSA_WITH_AES_256_GCM_SHA384}
	modern.Server.TLS.MaxVersion, modern.Server.TLS.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256}
	for name, c := range map[string]struct {
		device *redfishtest.Machine
		option string
		want   error
	}{
		"it is off by default":        {old, "", fencing.ErrUnreachable},
		"it is switched off":          {old, "false", fencing.ErrUnreachable},
		"it is permitted":             {old, " true\n", nil},
		"other devices go on working": {modern, "true", nil},
		"the value is unknown":        {old, "yes", fencing.ErrInvalidTarget},
	} {
		target := c.device.Target()
		if c.option != "" {
			target.Options[redfish.OptionRSAKeyExchange] = c.option
		}
		_, err := redfish.New().Observe(within(t), target)
		if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), "option rsaKeyExchange") {
			t.Errorf("%s: error %v, want %v that names the option", name, err, c.want)
		}
	}
}
