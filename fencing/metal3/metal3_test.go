// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metal3_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/metal3"
	"github.com/holdfast-dev/holdfast/test/lab/redfish/redfishtest"
)

const (
	machineA  = "00112233-4455-4677-8899-aabbccddeeff"
	machineB  = "6f1f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5"
	waitLimit = 500 * time.Millisecond
)

func permit(string) error { return nil }

func TestConformance(t *testing.T) {
	a, b := redfishtest.New(t, machineA, 4*waitLimit), redfishtest.New(t, machineB, 4*waitLimit)
	o := newOperator(t, map[string]*redfishtest.Machine{"node-1": a, "node-2": b})
	conformance.Run(t, conformance.Rig{Driver: o.driver(), WaitLimit: waitLimit,
		Hosts: []conformance.Host{{Target: o.target("node-1"), Truth: a}, {Target: o.target("node-2"), Truth: b}}})
}

// one returns an operator with one machine, which is on.
func one(t *testing.T) (*operator, *managedHost) {
	o := newOperator(t, map[string]*redfishtest.Machine{"node-1": redfishtest.New(t, machineA, 4*waitLimit)})
	return o, o.hosts["node-1"]
}

// TestHostIsKeptOff: Ironic switches a host on again that others switched off, unless it is told to keep it off.
func TestHostIsKeptOff(t *testing.T) {
	o, h := one(t)
	h.machine.SetOn(t, false)
	if h.sync(t); !h.machine.On(t) {
		t.Fatal("the test's Ironic leaves a host off that nobody told it about")
	}
	if _, err := o.driver().Isolate(t.Context(), o.target("node-1"), permit); err != nil {
		t.Fatal(err)
	}
	if h.sync(t); h.machine.On(t) {
		t.Error("the host was switched off, and Ironic has switched it on again")
	}
	if _, err := o.driver().Release(t.Context(), o.target("node-1")); err != nil {
		t.Fatal(err)
	}
	if h.sync(t); !h.machine.On(t) {
		t.Error("the host was released, and Ironic keeps it off")
	}
}

// TestCleanUp: a BMC took Off without effect, and the host is well again. The operator must not switch it off later.
func TestCleanUp(t *testing.T) {
	o, h := one(t)
	target := o.target("node-1")
	h.annotations["reboot.metal3.io/other"] = ""
	h.machine.SetFault(t, conformance.FaultIgnore)
	if _, err := o.driver().Isolate(t.Context(), target, permit); err != nil || len(h.annotations) != 2 {
		t.Fatalf("annotations %v (%v), want two", h.annotations, err)
	}
	if how := o.driver().Describe().KeepsOff; !strings.Contains(how, "reboot.metal3.io/holdfast") {
		t.Errorf("KeepsOff is %q, and does not name the annotation", how)
	}
	o.forbidden = http.MethodPatch
	if err := o.driver().CleanUp(t.Context(), target); !errors.Is(err, fencing.ErrDenied) || !strings.Contains(err.Error(), "metal3/node-1") {
		t.Errorf("error %v, want %v that names the host", err, fencing.ErrDenied)
	}
	o.forbidden, h.state, h.address = "", "deprovisioning", "" // neither may stand in its way
	commands := h.machine.Commands(t)
	for range 2 {
		if err := o.driver().CleanUp(t.Context(), target); err != nil || len(h.annotations) != 1 || h.annotations["reboot.metal3.io/other"] == nil {
			t.Errorf("annotations %v (%v), want only that of the other", h.annotations, err)
		}
	}
	if now := h.machine.Commands(t); now != commands {
		t.Errorf("the BMC has had the commands %+v, and %+v before the clean-up", now, commands)
	}
	target.Address = "metal3/deleted"
	if err := o.driver().CleanUp(t.Context(), target); err != nil {
		t.Errorf("the BareMetalHost is gone: %v", err)
	}
}

// TestFailedCommandIsNotCarriedOutLater: the operator would act on an annotation at any later time.
func TestFailedCommandIsNotCarriedOutLater(t *testing.T) {
	o, h := one(t)
	h.machine.Service.ReadOnly = true
	if _, err := o.driver().Isolate(t.Context(), o.target("node-1"), permit); !errors.Is(err, fencing.ErrDenied) {
		t.Errorf("error %v, want %v", err, fencing.ErrDenied)
	}
	if len(h.annotations) != 0 {
		t.Errorf("nothing was commanded, and the BareMetalHost has %v", h.annotations)
	}
}

// TestReadingAfterOffLastsUntilTheReturn: callers take the end of the call for that of the reading.
func TestReadingAfterOffLastsUntilTheReturn(t *testing.T) {
	o, _ := one(t)
	began := time.Now()
	r, err := o.driver().Isolate(t.Context(), o.target("node-1"), permit)
	if err != nil || r.After.Power != fencing.PowerOff {
		t.Fatalf("receipt %+v (%v), want a reading of Off", r, err)
	}
	if read := began.Add(r.Took - r.After.Took); read.After(o.patchedAt) {
		t.Errorf("by the receipt, the reading began %s after the annotation, and it was before", read.Sub(o.patchedAt))
	}
}

func TestCheckRights(t *testing.T) {
	o, h := one(t)
	if err := o.driver().CheckRights(t.Context(), o.target("node-1")); err != nil || len(h.annotations) != 0 || !h.machine.On(t) {
		t.Errorf("error %v, annotations %v: want neither", err, h.annotations)
	}
	o.forbidden = http.MethodPatch
	if err := o.driver().CheckRights(t.Context(), o.target("node-1")); !errors.Is(err, fencing.ErrDenied) || !strings.Contains(err.Error(), "holdfast-metal3") {
		t.Errorf("error %v, want %v with the ClusterRole", err, fencing.ErrDenied)
	}
}

func TestAddresses(t *testing.T) {
	o, _ := one(t)
	for address, want := range map[string]error{
		"metal3/node-1": nil,
		"metal3://metal3/node-1/cluster-a-workers": nil,
		"baremetalhost:///metal3/node-1/9f3c":      nil,
		"node-1":                                   fencing.ErrInvalidTarget,
		"metal3://9f3c":                            fencing.ErrInvalidTarget,
		"metal3/node-2":                            fencing.ErrInvalidTarget,
		"other/node-1":                             fencing.ErrInvalidTarget,
	} {
		target := o.target("node-1")
		target.Address = address
		r, err := o.driver().Observe(t.Context(), target)
		if !errors.Is(err, want) || (want == nil) != (r.Power == fencing.PowerOn) {
			t.Errorf("%s: power %s (%v), want error %v", address, r.Power, err, want)
		}
	}
}

// TestAddressWithoutSchemeIsIPMI, as for the baremetal-operator.
func TestAddressWithoutSchemeIsIPMI(t *testing.T) {
	board, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer board.Close()
	o, h := one(t)
	h.address = board.LocalAddr().String()
	target := o.target("node-1")
	target.Options = map[string]string{"certificateAuthority": "x", "certificateSHA256": "x", "rsaKeyExchange": "true"} // for other hosts
	ctx, hangUp := context.WithCancel(t.Context())
	asked := make(chan []byte, 1)
	go func() {
		first := make([]byte, 64)
		n, _, _ := board.ReadFrom(first)
		asked <- first[:n]
		hangUp()
	}()
	if _, err := o.driver().Observe(ctx, target); !errors.Is(err, fencing.ErrUnreachable) {
		t.Fatalf("error %v, want %v", err, fencing.ErrUnreachable)
	}
	if len(target.Options) != 3 {
		t.Errorf("the caller's options have become %v", target.Options)
	}
	if first := <-asked; !bytes.HasPrefix(first, []byte{6, 0, 0xff, 7}) { // RMCP, class IPMI
		t.Errorf("the BMC was sent % x, want a message of IPMI", first)
	}
}

func TestOptionsOfRedfishHost(t *testing.T) {
	o, h := one(t)
	own := h.machine.Fingerprint()
	for name, c := range map[string]struct {
		unverified bool
		options    map[string]string
		want       error
	}{
		"an option of ipmi is ignored":          {false, map[string]string{"certificateSHA256": own, "cipherSuite": "17"}, nil},
		"an option of neither is refused":       {false, map[string]string{"certificateSHA256": own, "cipher": "17"}, fencing.ErrInvalidTarget},
		"the BareMetalHost turns the check off": {true, nil, nil},
		"other hosts are still checked":         {false, nil, fencing.ErrUnreachable},
		"a fingerprint counts all the same":     {true, map[string]string{"certificateSHA256": strings.Repeat("ab", 32)}, fencing.ErrUnreachable},
		"an authority counts all the same":      {true, map[string]string{"certificateAuthority": otherAuthority(t)}, fencing.ErrUnreachable},
	} {
		target := o.target("node-1")
		h.unverified, target.Options = c.unverified, c.options
		if _, err := o.driver().Observe(t.Context(), target); !errors.Is(err, c.want) {
			t.Errorf("%s: error %v, want %v", name, err, c.want)
		}
	}
}

// otherAuthority returns a certificate that has signed nothing.
func otherAuthority(t *testing.T) string {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestHostInAnotherCluster(t *testing.T) {
	o, _ := one(t)
	for _, forbidden := range []string{"", http.MethodGet} {
		target := o.target("node-1")
		o.forbidden, target.Address = forbidden, "metal3://workload/node-1/machine"
		if _, err := o.driver().Observe(t.Context(), target); err == nil || !strings.Contains(err.Error(), "management cluster") {
			t.Errorf("error %v, want one that names the management cluster", err)
		}
	}
}

func TestHostsThatCannotBeKeptOff(t *testing.T) {
	for name, c := range map[string]struct {
		set   func(*managedHost)
		want  error
		words string
	}{
		"restarted instead of off": {func(h *managedHost) { h.alwaysOn = true }, fencing.ErrUnsupported, "spec.disablePowerOff"},
		"being wiped":              {func(h *managedHost) { h.state = "deprovisioning" }, fencing.ErrUnsupported, "deprovisioning"},
		"without TLS":              {func(h *managedHost) { h.address = "redfish+http://192.0.2.1" }, fencing.ErrUnsupported, "HTTPS"},
		"a virtual machine":        {func(h *managedHost) { h.address = "libvirt://192.0.2.1" }, fencing.ErrUnsupported, "IPMI or Redfish"},
		"without a BMC":            {func(h *managedHost) { h.address = "" }, fencing.ErrUnsupported, "no BMC"},
	} {
		t.Run(name, func(t *testing.T) {
			o, h := one(t)
			c.set(h)
			_, err := o.driver().Isolate(t.Context(), o.target("node-1"), permit)
			if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.words) || !strings.Contains(err.Error(), "metal3/node-1") {
				t.Errorf("error %v, want %v that names %s", err, c.want, c.words)
			}
			if len(h.annotations) != 0 || !h.machine.On(t) {
				t.Errorf("the host is on: %t, with the annotations %v; want nothing changed", h.machine.On(t), h.annotations)
			}
		})
	}
}

func TestLongAnswersOfTheAPI(t *testing.T) {
	for status, size := range map[int]int{http.StatusForbidden: 900_000, http.StatusOK: 5 << 20} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprintf(w, `{"message":%q}`, strings.Repeat("x", size))
		}))
		r, err := metal3.New(metal3.API{URL: server.URL, Client: server.Client()}).Observe(t.Context(), fencing.Target{Address: "machines/node-1"})
		if r.Power != fencing.PowerUnreadable || err == nil || len(err.Error()) > 1000 {
			t.Errorf("status %d: the reading is %v (%.1200v)", status, r.Power, err)
		}
		server.Close()
	}
}
