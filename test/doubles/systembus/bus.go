// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package systembus is a D-Bus system bus with a systemd and a logind, as far as agents and kubelets use them. It is for
// tests, and for hosts of the lab, which have no systemd.
package systembus

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"

	"github.com/godbus/dbus/v5"
)

// Serve answers on the listener until it is closed, and returns the error of Accept. It then ends all connections, as
// a bus that stops does.
func Serve(l net.Listener, units Units) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
			_ = (&busClient{conn: conn, in: bufio.NewReader(conn), units: units}).serve() // the client left
		}()
	}
}

// busClient is one connection.
type busClient struct {
	conn  net.Conn
	in    *bufio.Reader
	units Units
	// takesFiles says whether the client accepts file descriptors.
	takesFiles bool

	mu     sync.Mutex // guards writes
	serial uint32
	jobs   uint32
}

func (c *busClient) serve() error {
	if err := c.authenticate(); err != nil {
		return err
	}
	if l := c.logind(); l != nil {
		defer l.forget(c)
	}
	for {
		m, err := dbus.DecodeMessage(c.in)
		if err != nil {
			return err
		}
		if m.Type != dbus.TypeMethodCall {
			continue
		}
		if err := c.answer(m); err != nil {
			return err
		}
	}
}

// authenticate accepts every client that can open the socket: "Authentication Protocol" in the D-Bus specification.
func (c *busClient) authenticate() error {
	if b, err := c.in.ReadByte(); err != nil || b != 0 {
		return errors.Join(errors.New("the first byte is not zero"), err)
	}
	for {
		line, err := c.in.ReadString('\n')
		if err != nil {
			return err
		}
		say := "ERROR"
		switch word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); {
		case word == "BEGIN":
			return nil
		case word == "AUTH" && strings.HasPrefix(rest, "EXTERNAL"):
			say = "OK 0123456789abcdef0123456789abcdef"
		case word == "AUTH":
			say = "REJECTED EXTERNAL"
		case word == "NEGOTIATE_UNIX_FD":
			if _, c.takesFiles = c.conn.(*net.UnixConn); c.takesFiles {
				say = "AGREE_UNIX_FD"
			}
		}
		if _, err := io.WriteString(c.conn, say+"\r\n"); err != nil {
			return err
		}
	}
}

// logind returns nil if the host has none.
func (c *busClient) logind() *Logind {
	if host, ok := c.units.(LogindHost); ok {
		return host.Logind()
	}
	return nil
}

func (c *busClient) answer(m *dbus.Message) error {
	logind := c.logind()
	method := header(m, dbus.FieldInterface) + "." + header(m, dbus.FieldMember)
	if header(m, dbus.FieldDestination) == login {
		if logind == nil {
			return c.refuse(m, "org.freedesktop.DBus.Error.ServiceUnknown", "this host has no logind")
		}
		return logind.answer(c, m, method)
	}
	switch method {
	case "org.freedesktop.DBus.Hello":
		return c.reply(m, ":1.1")
	case "org.freedesktop.DBus.AddMatch":
		if logind != nil {
			logind.match(c, text(m, 0))
		}
		return c.reply(m)
	default:
		return c.answerAsSystemd(m, method)
	}
}

// text returns an argument of a call, or an empty string if it is not a string.
func text(m *dbus.Message, n int) string {
	if n >= len(m.Body) {
		return ""
	}
	word, _ := m.Body[n].(string)
	return word
}

func signalOf(sender string, path dbus.ObjectPath, of, member string, body ...any) *dbus.Message {
	return &dbus.Message{Type: dbus.TypeSignal, Body: body, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath: dbus.MakeVariant(path), dbus.FieldInterface: dbus.MakeVariant(of), dbus.FieldMember: dbus.MakeVariant(member), dbus.FieldSender: dbus.MakeVariant(sender)}}
}

// header returns a header field as a string, or an empty string.
func header(m *dbus.Message, field dbus.HeaderField) string {
	switch value := m.Headers[field].Value().(type) {
	case string:
		return value
	case dbus.ObjectPath:
		return string(value)
	default:
		return ""
	}
}

func (c *busClient) reply(to *dbus.Message, body ...any) error {
	return c.send(&dbus.Message{Type: dbus.TypeMethodReply, Body: body, Headers: map[dbus.HeaderField]dbus.Variant{dbus.FieldReplySerial: dbus.MakeVariant(to.Serial())}})
}

func (c *busClient) refuse(to *dbus.Message, name, why string) error {
	return c.send(&dbus.Message{Type: dbus.TypeError, Body: []any{why}, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldErrorName: dbus.MakeVariant(name), dbus.FieldReplySerial: dbus.MakeVariant(to.Serial())}})
}

// send sends a message with its own serial number, in bytes 8 to 11. The library sets serial numbers only for its own
// connections.
func (c *busClient) send(m *dbus.Message) error {
	if len(m.Body) > 0 {
		m.Headers[dbus.FieldSignature] = dbus.MakeVariant(dbus.SignatureOf(m.Body...))
	}
	files, err := m.CountFds()
	if err != nil {
		return err
	}
	if files > 0 {
		m.Headers[dbus.FieldUnixFDs] = dbus.MakeVariant(uint32(files)) //nolint:gosec // one at most
	}
	out := &bytes.Buffer{}
	sent, err := m.EncodeToWithFDs(out, binary.LittleEndian)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.serial++
	binary.LittleEndian.PutUint32(out.Bytes()[8:], c.serial)
	if socket, ok := c.conn.(*net.UnixConn); ok && files > 0 {
		_, _, err = socket.WriteMsgUnix(out.Bytes(), syscall.UnixRights(sent...), nil)
		return err
	}
	_, err = c.conn.Write(out.Bytes())
	return err
}
