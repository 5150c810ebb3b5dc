// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"errors"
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

// overTLS is a check on a connection that speaks TLS from its beginning. A server that refuses the client, such as for
// want of a certificate, lives. protocols are offered by ALPN.
func overTLS(ask check, protocols ...string) check {
	return func(ctx context.Context, conn net.Conn) (wire.ServerAnswer, error) {
		// No secret is sent, so the cheapest key exchange is enough. In a large cluster a hundred hosts are probed per second.
		config := tlsConfig(conn)
		config.CurvePreferences, config.NextProtos = []tls.CurveID{tls.X25519}, protocols
		secure := &alertRecorder{Conn: tls.Client(conn, config)}
		defer secure.Close()
		var said wire.ServerAnswer
		err := secure.note(secure.Conn.(*tls.Conn).HandshakeContext(ctx))
		if err == nil {
			said, err = ask(ctx, secure)
		}
		if err != nil && secure.refused.Load() {
			return answered(wire.ServerRefusesOnlyUs, wire.CodeTLS), nil
		}
		return said, err
	}
}

// alertRecorder notes whether the server sent a TLS alert. Since TLS 1.3 one about the client's certificate comes after
// the handshake.
type alertRecorder struct {
	net.Conn
	refused atomic.Bool
}

func (r *alertRecorder) Read(into []byte) (int, error) {
	n, err := r.Conn.Read(into)
	return n, r.note(err)
}

func (r *alertRecorder) Write(from []byte) (int, error) {
	n, err := r.Conn.Write(from)
	if err != nil {
		_, _ = r.Read(make([]byte, 1)) // the server closed the connection, and may have said why
	}
	return n, err
}

func (r *alertRecorder) note(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "remote error" { // a TLS alert; crypto/tls exports its type only for QUIC
		r.refused.Store(true)
	}
	return err
}
