// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package wire

// ServerState is the state of a server according to its answer, in the same words for every protocol.
type ServerState string

// Values of ServerState, the best first. Before a login no server proves that it accepts writes.
const (
	ServerAnswers ServerState = "Answers"
	// ServerRefusesOnlyUs: it refuses the probe, and may serve others.
	ServerRefusesOnlyUs ServerState = "RefusesOnlyUs"
	// ServerFull: all its connections are in use, or its space.
	ServerFull ServerState = "Full"
	// ServerRecovering: it starts, replays its log, loads its data or waits for its primary.
	ServerRecovering ServerState = "Recovering"
	ServerStopping   ServerState = "Stopping"
	// ServerClosed: the port is closed, or the connection was closed without an answer.
	ServerClosed ServerState = "Closed"
	// ServerSilent: no answer came in time, whether or not the connection was accepted.
	ServerSilent ServerState = "Silent"
)

// Codes for answers in which the server has none of its own.
const (
	// CodeTCP: the connection was accepted, and nothing was asked. A kernel does that for a hung process too.
	CodeTCP = "TCP"
	// CodeLoginDelayed: MySQL lets the probe's login wait, and keeps its connection open. That too is all a kernel's work.
	CodeLoginDelayed = "LoginDelayed"
	// CodeTLS: the server has completed or refused a TLS handshake, and nothing more was heard.
	CodeTLS = "TLS"
	// CodeProxy: the proxy of a service mesh can give this answer without the application. Only a manager says so.
	CodeProxy = "Proxy"
	// CodeUnexpected: the answer is not one that the probe knows.
	CodeUnexpected = "Unexpected"
	// CodeCertificateExpired: the server answers, and its TLS certificate has expired. The probe passes all the same.
	CodeCertificateExpired = "CertificateExpired"
	// CodeNoConnection: the connection was not accepted.
	CodeNoConnection = "NoConnection"
)

// ServerAnswer is the state of a server with its own code for that, such as 57P03 or LOADING.
type ServerAnswer struct {
	State ServerState `json:"state,omitempty"`
	Code  string      `json:"code,omitempty"`
}

// OnlyConnected reports whether the answer shows no more than an open connection.
func (a ServerAnswer) OnlyConnected() bool { return a.Code == CodeTCP || a.Code == CodeLoginDelayed }

// Summary returns state and code, such as "Recovering 57P03".
func (a ServerAnswer) Summary() string {
	if a.Code == "" {
		return string(a.State)
	}
	return string(a.State) + " " + a.Code
}
