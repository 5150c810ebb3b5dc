// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metal3_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/metal3"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/test/lab/redfish/redfishtest"
)

// operator is a Kubernetes API with BareMetalHosts, and does with their machines what the baremetal-operator and Ironic
// do (baremetalhost_controller.go, manageHostPower; Ironic's do_sync_power_state). Its status is never right about the
// power: the real one is late.
type operator struct {
	*httptest.Server
	t *testing.T

	mu        sync.Mutex
	hosts     map[string]*managedHost
	forbidden string // the method that the API server refuses
	patchedAt time.Time
}

// managedHost is a BareMetalHost with its machine.
type managedHost struct {
	machine     *redfishtest.Machine
	address     string
	state       string
	alwaysOn    bool // spec.disablePowerOff
	unverified  bool // spec.bmc.disableCertificateVerification
	annotations map[string]any
	// recordedOn is what Ironic last made of the power. It forces the machine to that.
	recordedOn bool
}

func newOperator(t *testing.T, machines map[string]*redfishtest.Machine) *operator {
	o := &operator{t: t, hosts: map[string]*managedHost{}}
	for name, m := range machines {
		o.hosts[name] = &managedHost{machine: m, address: "redfish-virtualmedia://" + m.Server.Listener.Addr().String() + "/redfish/v1/Systems/1",
			state: "provisioned", annotations: map[string]any{}, recordedOn: true}
	}
	o.Server = httptest.NewServer(o)
	t.Cleanup(o.Close)
	return o
}

func (o *operator) driver() metal3.Driver {
	return metal3.New(metal3.API{URL: o.URL, Client: o.Client()})
}

// target is a host as a FencingProfile names it. The driver ignores its credentials: the suite looks for them in messages.
func (o *operator) target(name string) fencing.Target {
	t := o.hosts[name].machine.Target()
	t.Address, t.Port = "metal3/"+name, 0
	return t
}

func (o *operator) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	o.mu.Lock()
	defer o.mu.Unlock()
	path := strings.Split(strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/apis/metal3.io/v1alpha1"), "/api/v1"), "/")
	h, known := o.hosts[path[len(path)-1]]
	switch {
	case r.Method == o.forbidden:
		answer(w, http.StatusForbidden, map[string]any{"message": "forbidden"})
	case !known || path[2] != "metal3":
		answer(w, http.StatusNotFound, map[string]any{"message": fmt.Sprintf("%s %q not found", path[3], path[4])})
	case path[3] == "secrets": // the operator trims blanks
		answer(w, http.StatusOK, map[string]any{"data": map[string]any{"username": []byte(" " + redfishtest.User), "password": []byte(redfishtest.Password + " \n")}})
	default:
		if r.Method == http.MethodPatch && r.URL.Query().Get("dryRun") == "" {
			o.patchedAt = time.Now()
			h.patch(o.t, r)
			h.reconcile(o.t)
		}
		answer(w, http.StatusOK, map[string]any{
			"metadata": map[string]any{"annotations": h.annotations},
			"spec":     map[string]any{"online": true, "disablePowerOff": h.alwaysOn, "bmc": map[string]any{"address": h.address, "credentialsName": path[4], "disableCertificateVerification": h.unverified}},
			"status":   map[string]any{"poweredOn": !h.machine.On(o.t), "provisioning": map[string]any{"state": h.state}},
		})
	}
}

func answer(w http.ResponseWriter, status int, body any) {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client sees what is missing
}

// patch merges the annotations of a merge patch.
func (h *managedHost) patch(t *testing.T, r *http.Request) {
	var patch struct {
		Metadata struct{ Annotations map[string]any }
	}
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil || r.Header.Get("Content-Type") != "application/merge-patch+json" {
		t.Errorf("the patch is a %s, and %v", r.Header.Get("Content-Type"), err)
	}
	for key, value := range patch.Metadata.Annotations {
		h.annotations[key] = value
		if value == nil {
			delete(h.annotations, key)
		}
	}
}

// reconcile is what the baremetal-operator does when an annotation changes: Ironic is told to bring the power there.
func (h *managedHost) reconcile(t *testing.T) {
	h.recordedOn = true
	for key, value := range h.annotations {
		if strings.HasPrefix(key, "reboot.metal3.io/") && value == `{"mode":"hard"}` {
			h.recordedOn = false
		}
	}
	h.sync(t)
}

// sync is what Ironic does every minute: a machine whose power is not as recorded is switched.
func (h *managedHost) sync(t *testing.T) {
	var err error
	switch target, on := h.machine.Target(), h.machine.On(t); {
	case h.recordedOn && !on:
		_, err = redfish.New().Release(t.Context(), target)
	case on && !h.recordedOn:
		_, err = redfish.New().Isolate(t.Context(), target, permit)
	}
	if err != nil {
		t.Logf("Ironic: %v", err)
	}
}
