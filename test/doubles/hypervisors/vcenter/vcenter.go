// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package vcenter runs vcsim, govmomi's simulator of vCenter, in the test's process. It adds what vcsim lacks: machines
// that stop with their VMs, privileges, and ESXi hosts that are not connected.
package vcenter

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/vmware/govmomi/property"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
)

// Account is the only one that may log in.
var Account = fencing.Credentials{Username: "fencer@vsphere.local", Password: "open<sesame>&4711"}

// Center is a vCenter with one ESXi host.
type Center struct {
	*hypervisors.Server
	// ReadOnly takes the privileges to switch VMs from the account, and Blind those to read them.
	ReadOnly, Blind atomic.Bool

	model *simulator.Model
	// admin is a client inside the process.
	admin *vim25.Client
	// vms has each *VM by its reference.
	vms  sync.Map
	made atomic.Int32
}

// New starts a vCenter without VMs. A nil listener stands for one on loopback.
func New(t testing.TB, listener net.Listener) *Center {
	t.Helper()
	c := &Center{model: simulator.VPX()}
	c.model.Cluster, c.model.Machine = 0, 0
	t.Cleanup(c.model.Remove)
	must(t, c.model.Create())
	service := c.model.Service
	service.Listen = &url.URL{User: url.UserPassword(Account.Username, Account.Password)}
	service.RegisterSDK(c.model.Map())
	var err error
	c.admin, err = vim25.NewClient(context.Background(), service)
	must(t, err)
	c.Server = hypervisors.Serve(t, listener, service.ServeSDK, func(r *http.Request) bool {
		body, _ := io.ReadAll(r.Body) // vcsim refuses a part of a request
		r.Body = io.NopCloser(bytes.NewReader(body))
		return bytes.Contains(body, []byte("VM_Task"))
	})
	c.model.Map().Handler = c.intercept
	return c
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Sessions returns the number of sessions that are open.
func (c *Center) Sessions(t testing.TB) int {
	var m mo.SessionManager
	must(t, property.DefaultCollector(c.admin).RetrieveOne(context.Background(), *c.admin.ServiceContent.SessionManager, []string{"sessionList"}, &m))
	return len(m.SessionList)
}

// intercept comes before every method. It returns an object that answers in place of vcsim's, or a fault.
func (c *Center) intercept(ctx *simulator.Context, m *simulator.Method) (mo.Reference, types.BaseMethodFault) {
	if _, login := m.Body.(*types.Login); login && c.Fault() == conformance.FaultWrongPassword {
		return nil, &types.InvalidLogin{}
	}
	if ctx.Session == nil || ctx.Session.UserName != Account.Username {
		return nil, nil
	}
	switch request := m.Body.(type) {
	case *types.HasPrivilegeOnEntities:
		if c.ReadOnly.Load() {
			m.This.Value += "-read-only" // vcsim prefers an object that it has to the one that is returned
			return &noPrivileges{m.This}, nil
		}
	case *types.FindAllByUuid:
		for _, vm := range c.vms.Range {
			vm.(*VM).resetUUID(ctx)
		}
	case *types.CreateCollectorForTasks:
		if c.Fault() == conformance.FaultUnreadable {
			return nil, &types.SystemError{}
		}
	case *types.RetrievePropertiesEx:
		if vm, is := c.vms.Load(request.SpecSet[0].ObjectSet[0].Obj); is {
			return nil, vm.(*VM).refresh(ctx)
		}
	case *types.PowerOffVM_Task, *types.PowerOnVM_Task:
		if vm, is := c.vms.Load(m.This); is {
			return nil, vm.(*VM).command(ctx, m.Name == "PowerOnVM_Task")
		}
	}
	return nil, nil
}

type noPrivileges struct{ types.ManagedObjectReference }

func (*noPrivileges) HasPrivilegeOnEntities(request *types.HasPrivilegeOnEntities) soap.HasFault {
	return &methods.HasPrivilegeOnEntitiesBody{Res: &types.HasPrivilegeOnEntitiesResponse{Returnval: []types.EntityPrivilege{
		{Entity: request.Entity[0], PrivAvailability: []types.PrivilegeAvailability{{PrivId: request.PrivId[0]}}},
	}}}
}
