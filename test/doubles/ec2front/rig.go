// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2front

import (
	"crypto/sha256"
	"encoding/hex"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
)

// Serve serves the front over TLS until the test ends, on loopback if listener is nil. The target that it returns lacks
// only a provider ID.
func (f *Front) Serve(t testing.TB, listener net.Listener) fencing.Target {
	server := httptest.NewUnstartedServer(f)
	if listener != nil {
		_ = server.Listener.Close() // it was never used
		server.Listener = listener
	}
	server.StartTLS()
	t.Cleanup(server.Close)
	at, sum := server.Listener.Addr().(*net.TCPAddr), sha256.Sum256(server.Certificate().Raw)
	return fencing.Target{Node: "host", Address: at.IP.String(), Port: at.Port, Options: map[string]string{ec2.OptionCertificateSHA256: hex.EncodeToString(sum[:])},
		Credentials: fencing.Credentials{Username: AccessKeyID, Password: SecretAccessKey}}
}

// Instance is an instance of the double. It implements conformance.Provider and conformance.SlowStopper.
type Instance struct {
	// Target reaches it through the front.
	Target fencing.Target
	front  *Front
	id     string
}

var instanceID = regexp.MustCompile(`<instanceId>([^<]+)`)

// Launch runs a new instance. through is the result of Serve.
func (f *Front) Launch(t testing.TB, through fencing.Target) Instance {
	t.Helper()
	answer := f.must(t, url.Values{"Action": {"RunInstances"}, "ImageId": {"ami-12345678"}, "MinCount": {"1"}, "MaxCount": {"1"}})
	return f.instance(through, instanceID.FindStringSubmatch(answer)[1])
}

// LaunchAs is Launch for an instance with this ID.
func (f *Front) LaunchAs(t testing.TB, through fencing.Target, id string) Instance {
	t.Helper()
	f.alias(id, f.Launch(t, through).id)
	return f.instance(through, id)
}

func (f *Front) instance(through fencing.Target, id string) Instance {
	through.ProviderID = "aws:///" + Region + "a/" + id
	return Instance{Target: through, front: f, id: id}
}

// Rig returns the driver with two new instances.
func (f *Front) Rig(t testing.TB) conformance.Rig {
	t.Helper()
	through := f.Serve(t, nil)
	a, b := f.Launch(t, through), f.Launch(t, through)
	return conformance.Rig{Driver: ec2.New(), Hosts: []conformance.Host{{Target: a.Target, Truth: a}, {Target: b.Target, Truth: b}}}
}

func (f *Front) must(t testing.TB, form url.Values) string {
	t.Helper()
	answer := f.Ask(form)
	if answer.Code != http.StatusOK {
		t.Fatalf("%v: %d %s", form, answer.Code, answer.Body)
	}
	return answer.Body.String()
}

func (i Instance) do(t testing.TB, action string) string {
	t.Helper()
	return i.front.must(t, url.Values{"Action": {action}, "InstanceId.1": {i.id}})
}

// On implements conformance.Truth.
func (i Instance) On(t testing.TB) bool {
	return stateName.FindStringSubmatch(i.do(t, "DescribeInstances"))[2] == "running"
}

// SetOn implements conformance.Truth. Unlike EC2, the doubles start an instance that was terminated.
func (i Instance) SetOn(t testing.TB, on bool) {
	i.front.change(i.id, func(i *instance) { i.stopping = false })
	i.do(t, map[bool]string{true: "StartInstances", false: "StopInstances"}[on])
}

// Identity implements conformance.Truth.
func (i Instance) Identity(testing.TB) string { return i.id }

// SetFault implements conformance.Truth.
func (i Instance) SetFault(_ testing.TB, f conformance.Fault) {
	i.front.change(i.id, func(i *instance) { i.fault = f })
}

// Commands implements conformance.Truth.
func (i Instance) Commands(testing.TB) conformance.Commands {
	return i.front.change(i.id, func(*instance) {}).commands
}

// Remove implements conformance.Provider.
func (i Instance) Remove(t testing.TB) { i.do(t, "TerminateInstances") }

// UnknownMachine implements conformance.Provider.
func (i Instance) UnknownMachine(testing.TB) fencing.Target {
	i.Target.ProviderID = "aws:///" + Region + "a/i-0123456789abcdef0"
	return i.Target
}

// BeginStop implements conformance.SlowStopper.
func (i Instance) BeginStop(testing.TB) {
	i.front.change(i.id, func(i *instance) { i.stopping = true })
}
