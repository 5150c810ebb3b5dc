// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package authority is the certificate authority of the agents. It creates its own certificate, checks requests of
// agents, and issues certificates. It does not use Kubernetes; the caller finds out which Node a request came from.
package authority

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

const (
	// caLifetime is the lifetime of the authority. It is that of Kubernetes' own authorities, which are also replaced
	// by hand.
	caLifetime = 10 * 365 * 24 * time.Hour
	// CertificateLifetime is the lifetime of an issued certificate. It outlasts an API outage of days, since agents
	// renew it after two thirds.
	CertificateLifetime = 7 * 24 * time.Hour
	// skew is how far a host's clock may be behind that of the manager. It covers a manager whose node has booted with local time
	// for UTC. It must stay well below the lifetime, because agents renew after two thirds of a certificate's validity.
	skew = 24 * time.Hour
)

// Types of PEM blocks.
const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
	blockRequest     = "CERTIFICATE REQUEST"
)

// Authority issues certificates.
type Authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
}

// New creates an authority with a new key.
func New(now time.Time) (*Authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	number, err := serial()
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		SerialNumber: number, Subject: pkix.Name{CommonName: "holdfast witnesses"}, NotBefore: now.Add(-skew), NotAfter: now.Add(caLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Authority{certificate: certificate, key: key}, nil
}

// Parse reads an authority from the output of PEM.
func Parse(certificate, key []byte) (*Authority, error) {
	der, err := block(certificate, blockCertificate)
	if err != nil {
		return nil, err
	}
	a := &Authority{}
	if a.certificate, err = x509.ParseCertificate(der); err != nil {
		return nil, fmt.Errorf("the authority's certificate: %w", err)
	}
	if der, err = block(key, blockKey); err != nil {
		return nil, err
	}
	private, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("the authority's key: %w", err)
	}
	ec, ok := private.(*ecdsa.PrivateKey)
	if !ok || !ec.PublicKey.Equal(a.certificate.PublicKey) {
		return nil, errors.New("the authority's key does not fit its certificate")
	}
	a.key = ec
	if !a.certificate.IsCA {
		return nil, errors.New("the authority's certificate is not a CA certificate")
	}
	return a, nil
}

// PEM returns the authority's certificate and key, for [Parse].
func (a *Authority) PEM() (certificate, key []byte, err error) {
	if key, err = encode(a.key); err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: a.certificate.Raw}), key, nil
}

// Expires returns when the authority's certificate expires. Issued certificates expire no later.
func (a *Authority) Expires() time.Time { return a.certificate.NotAfter }

// Check reads a PEM request and returns its public key. The request must be one that the agent on the Node may make: it
// names only that agent, and it is signed by its key. The error explains a denied request to its reader.
func Check(request []byte, node string) (crypto.PublicKey, error) {
	der, err := block(request, blockRequest)
	if err != nil {
		return nil, err
	}
	r, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("the request is invalid: %w", err)
	}
	if err := r.CheckSignature(); err != nil {
		return nil, fmt.Errorf("the request is not signed with its own key: %w", err)
	}
	if len(r.DNSNames)+len(r.IPAddresses)+len(r.EmailAddresses) > 0 {
		return nil, errors.New("the request names DNS names, IP addresses or mail addresses; an agent has its URI only")
	}
	if len(r.URIs) != 1 || r.URIs[0].String() != wire.AgentName(node) {
		return nil, fmt.Errorf("the request names %v, and the agent on %s is %s", r.URIs, node, wire.AgentName(node))
	}
	key, ok := r.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P256() {
		return nil, errors.New("the request has no ECDSA key on P-256")
	}
	return key, nil
}

// Issue returns a PEM certificate for a key and a name, for TLS servers and clients. The caller must have verified the
// name.
func (a *Authority) Issue(key crypto.PublicKey, name string, now time.Time) ([]byte, error) {
	uri, err := url.Parse(name)
	if err != nil {
		return nil, fmt.Errorf("the name %q is not a URI: %w", name, err)
	}
	number, err := serial()
	if err != nil {
		return nil, err
	}
	until := now.Add(CertificateLifetime)
	if until.After(a.certificate.NotAfter) {
		until = a.certificate.NotAfter
	}
	if !until.After(now) {
		return nil, fmt.Errorf("the authority expired at %s", a.certificate.NotAfter.Format(time.RFC3339))
	}
	template := &x509.Certificate{
		SerialNumber: number, URIs: []*url.URL{uri}, NotBefore: now.Add(-skew), NotAfter: until, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, key, a.key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: blockCertificate, Bytes: der}), nil
}

// IssueKeyPair creates a key and a certificate for it, both as PEM.
func (a *Authority) IssueKeyPair(name string, now time.Time) (certificate, key []byte, err error) {
	private, key, err := NewKey()
	if err != nil {
		return nil, nil, err
	}
	if certificate, err = a.Issue(private.Public(), name, now); err != nil {
		return nil, nil, err
	}
	return certificate, key, nil
}

// NewKey creates a key that [Check] accepts, and returns it also as PEM.
func NewKey() (key crypto.Signer, text []byte, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, err
	}
	text, err = encode(key)
	return key, text, err
}

// encode returns a key as PEM.
func encode(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: blockKey, Bytes: der}), nil
}

func block(text []byte, kind string) ([]byte, error) {
	b, rest := pem.Decode(text)
	if b == nil || b.Type != kind {
		return nil, fmt.Errorf("there is no PEM block of type %s", kind)
	}
	if more, _ := pem.Decode(rest); more != nil {
		return nil, fmt.Errorf("there is more than one PEM block where one %s should be", kind)
	}
	return b.Bytes, nil
}

// serial returns a random serial number of 128 bits.
func serial() (*big.Int, error) { return rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 128)) }
