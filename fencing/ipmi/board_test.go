// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ipmi

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

// The account of every simulated BMC.
const (
	simUser     = "fencer"
	simPassword = "opensesame-4711"
)

// board is a BMC in memory whose handshake can deviate from the specification, which that of ipmi_sim cannot. It serves one session at a time, by cipher suite 3.
type board struct {
	// privilege chooses the one that the codes are made with: of Open Session, or of RAKP 1.
	privilege func(opened, asked byte) byte
	// guid is what Get System GUID answers; without one it answers FFh, "unspecified error".
	guid []byte
	busy bool
	// tamper, if set, answers in the board's place. honest lets the board handle the datagram, and returns its answer.
	tamper func(datagram []byte, honest func() []byte) []byte

	controls     int // how many power commands it took
	opened       byte
	session      uint32 // each Open Session replaces it, as in pyghmi
	logins       byte   // how often RAKP 1 was asked: each answer has another random number, as of OpenBMC
	console      []byte
	theirs, ours []byte // random numbers of the driver and of the board
	role         []byte // role, length of the name, name: as codes cover them
	keys         keys
	sequence     uint32
}

// serve answers on a loopback port until the test is over, and returns how the driver reaches the board.
func (b *board) serve(t *testing.T) fencing.Target {
	t.Helper()
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		buffer := make([]byte, 2048)
		for {
			n, from, err := conn.ReadFromUDP(buffer)
			if err != nil {
				return
			}
			if answer := b.answer(buffer[:n]); answer != nil {
				_, _ = conn.WriteToUDP(answer, from) // closed when the test is over
			}
		}
	}()
	t.Cleanup(func() { _ = conn.Close(); <-done })
	return fencing.Target{Node: "node", Address: "127.0.0.1", Port: conn.LocalAddr().(*net.UDPAddr).Port,
		Credentials: fencing.Credentials{Username: simUser, Password: simPassword}}
}

func (b *board) answer(datagram []byte) []byte {
	if b.tamper != nil {
		return b.tamper(datagram, func() []byte { return b.honestAnswer(datagram) })
	}
	return b.honestAnswer(datagram)
}

func (b *board) honestAnswer(datagram []byte) []byte {
	if bytes.Equal(datagram, capabilitiesRequest) {
		return []byte("any answer")
	}
	kind := datagram[5]
	if kind == sealed|payloadMessage {
		return b.command(datagram)
	}
	asked, _, err := payloadOf(datagram, kind, 0)
	if err != nil {
		return nil
	}
	switch kind {
	case payloadOpenRequest:
		return b.open(asked)
	case payloadRAKP1:
		return b.rakp2(asked)
	case payloadRAKP3:
		return b.rakp4(asked)
	}
	return nil
}

func (b *board) suite() suite { return suites[defaultCipherSuite] }

// secret is the password as codes use it.
func (b *board) secret() []byte {
	return append([]byte(simPassword), make([]byte, passwordMax-len(simPassword))...)
}

func number(n uint32) []byte { return binary.LittleEndian.AppendUint32(nil, n) }

func (b *board) open(asked []byte) []byte {
	b.session++
	b.opened, b.console = asked[1], bytes.Clone(asked[4:8])
	head := append([]byte{asked[0], 0, asked[1], 0}, b.console...)
	return setup(payloadOpenResponse, append(append(head, number(b.session)...), asked[8:]...))
}

func (b *board) rakp2(asked []byte) []byte {
	b.logins++
	b.theirs, b.ours = bytes.Clone(asked[8:24]), bytes.Repeat([]byte{b.logins}, 16)
	b.role = append([]byte{asked[24]&byNameOnly | b.privilege(b.opened, asked[24]&0x0F)}, asked[27:]...)
	code := b.suite().mac(b.secret(), b.console, number(b.session), b.theirs, b.ours, make([]byte, 16), b.role)
	body := append(append([]byte{asked[0], 0, 0, 0}, b.console...), b.ours...)
	return setup(payloadRAKP2, append(append(body, make([]byte, 16)...), code...))
}

func (b *board) rakp4(asked []byte) []byte {
	head := append([]byte{asked[0], 0, 0, 0}, b.console...)
	if asked[1] != 0 || !hmac.Equal(asked[8:], b.suite().mac(b.secret(), b.ours, b.console, b.role)) {
		head[1] = 0x0F
		return setup(payloadRAKP4, head)
	}
	session := b.suite().mac(b.secret(), b.theirs, b.ours, b.role)
	b.keys = keys{suite: b.suite(), integrity: b.suite().mac(session, bytes.Repeat([]byte{1}, 20)), encryption: b.suite().mac(session, bytes.Repeat([]byte{2}, 20))[:16]}
	code := b.suite().mac(session, b.theirs, number(b.session), make([]byte, 16))
	return setup(payloadRAKP4, append(head, code[:b.suite().sealCode]...))
}

// command answers what is asked inside the session.
func (b *board) command(datagram []byte) []byte {
	asked, err := b.keys.open(datagram, b.session)
	if err != nil {
		return nil
	}
	answer := []byte{0}
	switch asked[5] {
	case getSystemGUID.num:
		if answer = append(answer, b.guid...); b.guid == nil {
			answer[0] = 0xFF
		}
		if b.busy {
			answer = []byte{0xC0}
		}
	case chassisControl.num:
		b.controls++
	case getChassisStatus.num:
		answer = append(answer, bitPowerOn, 0, 0)
	}
	m := []byte{addressConsole, asked[1] | 1<<2}
	m = append(m, checksum(m), addressBMC, asked[4], asked[5])
	m = append(m, answer...)
	m = append(m, checksum(m[3:]))
	b.sequence++
	packet, err := b.keys.seal(rand.Reader, binary.LittleEndian.Uint32(b.console), b.sequence, m)
	if err != nil {
		return nil
	}
	return packet
}

func ofRAKP1(_, asked byte) byte        { return asked }
func ofOpenSession(opened, _ byte) byte { return opened }

// TestSessionWithBoardsThatUseThePrivilegeOfOpenSession: the specification wants that of RAKP 1 in the codes, and both kinds of boards are in use.
func TestSessionWithBoardsThatUseThePrivilegeOfOpenSession(t *testing.T) {
	guid := bytes.Repeat([]byte{0x42}, 16)
	for says, choose := range map[string]func(opened, asked byte) byte{"privilege of RAKP 1": ofRAKP1, "privilege of Open Session": ofOpenSession} {
		t.Run(says, func(t *testing.T) {
			b := &board{privilege: choose, guid: guid}
			r, err := New().Observe(within(t), b.serve(t))
			if err != nil || r.Power != fencing.PowerOn || r.Identity != uuid(guid) {
				t.Errorf("got %+v, %v; want On of %s", r, err, uuid(guid))
			}
		})
	}
}

func TestBoardWithoutSystemGUIDIsReadWithoutIdentity(t *testing.T) {
	r, err := New().Observe(within(t), (&board{privilege: ofRAKP1}).serve(t))
	if err != nil || r.Power != fencing.PowerOn || r.Identity != "" {
		t.Errorf("got %+v, %v; want On without identity", r, err)
	}
}

func TestBusyBoardIsNotTakenForOneWithoutIdentity(t *testing.T) {
	if r, err := New().Observe(within(t), (&board{privilege: ofRAKP1, busy: true}).serve(t)); err == nil {
		t.Errorf("got %+v, want an error", r)
	}
}

func TestInvalidRoleBeforeTheUserIsNamedBlamesTheCipherSuite(t *testing.T) {
	refuses := func(_ []byte, honest func() []byte) []byte {
		answer := honest()
		if len(answer) > 17 && answer[5] == payloadOpenResponse {
			answer[17] = 0x09
		}
		return answer
	}
	_, err := New().Observe(within(t), (&board{privilege: ofRAKP1, tamper: refuses}).serve(t))
	if errors.Is(err, fencing.ErrDenied) || !strings.Contains(fmt.Sprint(err), OptionCipherSuite) {
		t.Errorf("the error is %v, want one about option %s", err, OptionCipherSuite)
	}
}

// slow is a line to a board that takes so long for each kind of question, one after the other. Time is that of a synctest bubble.
func (b *board) slow(ctx context.Context, t *testing.T, takes func(kind byte) time.Duration) *line {
	here, there := net.Pipe()
	asked, answers, over := make(chan []byte, 100), make(chan []byte, 100), make(chan struct{})
	go func() {
		defer close(asked)
		for {
			datagram := make([]byte, datagramMax)
			n, err := there.Read(datagram)
			if err != nil {
				return
			}
			asked <- datagram[:n]
		}
	}()
	go func() {
		defer close(answers)
		for datagram := range asked {
			time.Sleep(takes(datagram[5]))
			if answer := b.answer(datagram); answer != nil {
				answers <- answer
			}
		}
	}()
	go func() {
		defer close(over)
		for answer := range answers {
			_, _ = there.Write(answer) // closed when the test is over
		}
	}()
	l, hangUp := newLine(ctx, here)
	t.Cleanup(func() { hangUp(); <-over })
	return l
}

// TestLoginAtASlowBoard works within the time that it is given. Where that is too short, nobody is sent to look for a fault in the password.
func TestLoginAtASlowBoard(t *testing.T) {
	each := func(d time.Duration) func(byte) time.Duration { return func(byte) time.Duration { return d } }
	a, err := accessOf(fencing.Target{Address: "bmc", Credentials: fencing.Credentials{Username: simUser, Password: simPassword}})
	if err != nil {
		t.Fatal(err)
	}
	for says, c := range map[string]struct {
		takes func(kind byte) time.Duration
		limit time.Duration
		want  error
	}{
		"0.9 s for each answer, within 2.5 s":     {each(900 * time.Millisecond), 2500 * time.Millisecond, fencing.ErrUnreachable},
		"0.9 s for each answer, within a minute":  {each(900 * time.Millisecond), time.Minute, nil},
		"1.1 s for each answer, within a minute":  {each(1100 * time.Millisecond), time.Minute, nil},
		"5 s for each answer, within two minutes": {each(5 * time.Second), 2 * time.Minute, nil},
		"1.2 s to open a session, and nothing for the rest": {func(kind byte) time.Duration {
			return map[byte]time.Duration{payloadOpenRequest: 1200 * time.Millisecond}[kind]
		}, time.Minute, nil},
		"1.2 s to look up the account, and nothing for the rest": {func(kind byte) time.Duration {
			return map[byte]time.Duration{payloadRAKP1: 1200 * time.Millisecond}[kind]
		}, time.Minute, nil},
	} {
		t.Run(says, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, done := context.WithTimeout(t.Context(), c.limit)
				defer done()
				_, err := openSession(ctx, (&board{privilege: ofRAKP1}).slow(ctx, t, c.takes), a, rand.Reader)
				wantKind(t, says, err, c.want)
				if err != nil && (!strings.Contains(err.Error(), "raise timeoutSeconds") || strings.Contains(err.Error(), "password")) {
					t.Errorf("error %q, want it to speak of time alone", err)
				}
			})
		})
	}
}

// within is a context for an honest BMC on a busy machine.
func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}
