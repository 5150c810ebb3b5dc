// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// tlsConfig returns the settings for TLS on the connection of a probe. Like the kubelet's probes it sends no secrets, and
// accepts every certificate. It only notes which one it is, and whether it has expired.
func tlsConfig(conn net.Conn) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error { //nolint:gosec // see above
		if r, ok := conn.(*recorder); ok {
			r.expired.Store(time.Now().After(s.PeerCertificates[0].NotAfter))
			r.certificate.Store(digest(s.PeerCertificates[0].Raw))
		}
		return nil
	}}
}

// digest tells the certificates of a cluster's kubelets apart. It authenticates nobody, and so can be short enough to store.
func digest(certificate []byte) string {
	sum := sha256.Sum256(certificate)
	return base64.RawURLEncoding.EncodeToString(sum[:6])
}

// checkTLS checks that a process speaks TLS. Any TLS answer counts, even a refusal of the client's certificate.
func checkTLS(ctx context.Context, conn net.Conn) (wire.ServerAnswer, error) {
	return overTLS(func(context.Context, net.Conn) (wire.ServerAnswer, error) {
		return answered(wire.ServerAnswers, wire.CodeTLS), nil
	})(ctx, conn)
}

// overTLS is a check on a connection that speaks TLS from its beginning. protocols are offered by ALPN.
func overTLS(ask check, protocols ...string) check {
	return func(ctx context.Context, conn net.Conn) (wire.ServerAnswer, error) {
		secure := newSecureConn(conn, protocols...)
		defer secure.Close() // PostgreSQL logs clients that do not end TLS
		var said wire.ServerAnswer
		err := secure.note(secure.HandshakeContext(ctx))
		if err == nil {
			said, err = ask(ctx, secure)
		} else if isClosed(err) {
			err = fmt.Errorf("%w: %w", errHungUp, err)
		}
		if err != nil && secure.refused.Load() {
			return answered(wire.ServerRefusesOnlyUs, wire.CodeTLS), nil
		}
		return said, err
	}
}

// afterTLS changes to TLS in the middle of a conversation, and goes on with this one. The connection has the deadline.
func (talk conversation) afterTLS(conn net.Conn) (wire.ServerAnswer, error) {
	return overTLS(func(_ context.Context, secure net.Conn) (wire.ServerAnswer, error) { return talk(secure) })(context.Background(), conn)
}

// secureConn notes whether the server has refused the client, which shows that it lives. Most servers send an alert, since
// TLS 1.3 also after the handshake. MongoDB asks for a certificate, and hangs up without a word if it gets none.
type secureConn struct {
	*tls.Conn
	// owesCertificate is set from the server's request for one until it says something nevertheless.
	owesCertificate atomic.Bool
	refused         atomic.Bool
}

func newSecureConn(conn net.Conn, protocols ...string) *secureConn {
	c := &secureConn{}
	config := tlsConfig(conn)
	config.NextProtos = protocols
	// No secret is sent, so a cheap key exchange is enough. In a large cluster a hundred hosts are probed per second.
	// PostgreSQL before 18 accepts a single curve, by default P-256.
	config.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256, tls.CurveP384, tls.CurveP521}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		c.owesCertificate.Store(true)
		return &tls.Certificate{}, nil
	}
	c.Conn = tls.Client(conn, config)
	return c
}

func (c *secureConn) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	if n > 0 {
		c.owesCertificate.Store(false)
	}
	return n, c.note(err)
}

func (c *secureConn) Write(from []byte) (int, error) {
	n, err := c.Conn.Write(from)
	if err != nil {
		_, _ = c.Read(make([]byte, 1)) // the server closed the connection, and may have said why
	}
	return n, err
}

func (c *secureConn) note(err error) error {
	var op *net.OpError
	isAlert := errors.As(err, &op) && op.Op == "remote error" // crypto/tls exports the type of alerts only for QUIC
	if isAlert || isClosed(err) && c.owesCertificate.Load() {
		c.refused.Store(true)
	}
	return err
}
