// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"

	"github.com/holdfast-dev/holdfast/fencing/internal/https"
)

func (r *relay) serveHTTPS(b *bench, device string) {
	r.noises, r.lost = r.httpNoises(), noise{name: "nothing", http: raw(func(io.Writer) {})}
	toDevice := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableCompression: true} //nolint:gosec // the rig's own device
	var busy sync.WaitGroup
	r.settle = busy.Wait
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		busy.Add(1)
		defer busy.Done()
		passed := request.Clone(request.Context()) // with its header Host, which may be signed
		passed.RequestURI, passed.URL.Scheme, passed.URL.Host = "", "https", device
		honest, err := toDevice.RoundTrip(passed)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		defer honest.Body.Close()
		body, _ := io.ReadAll(honest.Body) // the driver notices a part
		maps.Copy(w.Header(), honest.Header)
		w.Header().Del("Content-Length")
		if with, _ := r.next(string(body)); with.http != nil {
			with.http(w, honest.StatusCode, string(body))
		} else {
			answer(w, honest.StatusCode, string(body))
		}
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	b.Cleanup(func() { server.CloseClientConnections(); server.Close(); toDevice.CloseIdleConnections() })

	sum, options := sha256.Sum256(server.Certificate().Raw), map[string]string{}
	maps.Copy(options, b.host.Target.Options)
	options[https.OptionCertificateSHA256] = hex.EncodeToString(sum[:])
	b.host.Target.Options, b.host.Target.Port = options, server.Listener.Addr().(*net.TCPAddr).Port
}

func (r *relay) httpNoises() []noise {
	goesOn := func(status func(honest int) int) func(http.ResponseWriter, int, string) {
		return func(w http.ResponseWriter, honest int, body string) {
			answer(w, status(honest), body)
			r.flood(w, " ")
		}
	}
	say := func(text string) func(http.ResponseWriter, int, string) {
		return raw(func(w io.Writer) { _, _ = io.WriteString(w, text) })
	}
	return []noise{
		{name: "the honest answer with endless blanks", http: goesOn(func(honest int) int { return honest })},
		{name: "an endless refusal", http: goesOn(func(int) int { return http.StatusForbidden })},
		{name: "an endless header", http: raw(func(w io.Writer) { _, _ = io.WriteString(w, "HTTP/1.1 200 OK\r\nServer: "); r.flood(w, "a") })},
		{name: "zeros in place of HTTP", http: say(strings.Repeat("\x00", 60<<10) + "\n")},
		{name: "junk in place of HTTP", http: say(r.junk + "\n")},
		{name: "junk as the status", http: say("HTTP/1.1 500 " + r.junk + "\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")},
		{name: "junk as a trailer", http: say("HTTP/1.1 500 No\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n" + r.junk[:len(r.junk)/3] + "\r\n\r\n")},
		{name: "junk as the body", http: func(w http.ResponseWriter, _ int, _ string) { answer(w, http.StatusOK, "\xff"+r.junk) }},
	}
}

func answer(w http.ResponseWriter, status int, body string) {
	w.WriteHeader(status)
	_, _ = io.WriteString(w, body) // the driver may have left
}

// raw returns an answer that is written to the connection itself, which is then closed.
func raw(write func(io.Writer)) func(http.ResponseWriter, int, string) {
	return func(w http.ResponseWriter, _ int, _ string) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			write(conn)
		}
	}
}

// flood repeats a text until the driver leaves.
func (r *relay) flood(w io.Writer, text string) {
	piece := []byte(strings.Repeat(text, 64<<10))
	for range endless / len(piece) {
		if _, err := w.Write(piece); err != nil {
			return
		}
	}
	r.exhausted.Store(true)
}

// field matches a string of JSON that is no key, or the text of an XML element.
var field = regexp.MustCompile(`"((?:[^"\\]|\\.)*)"\s*[,\]}]|>([^<\s][^<]*)</`)

// fieldsOf returns where each text in an answer begins and ends.
func fieldsOf(body string) (all [][2]int) {
	for _, at := range field.FindAllStringSubmatchIndex(body, -1) {
		all = append(all, [2]int{max(at[2], at[4]), max(at[3], at[5])})
	}
	return all
}

// swollen returns a noise that adds junk to one text of an answer, which stays well-formed.
func swollen(n int, junk string) noise {
	return noise{name: fmt.Sprint("junk in text ", n), once: true, http: func(w http.ResponseWriter, status int, body string) {
		if all := fieldsOf(body); n < len(all) {
			body = body[:all[n][1]] + junk + body[all[n][1]:]
		}
		answer(w, status, body)
	}}
}
