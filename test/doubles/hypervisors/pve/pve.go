// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package pve plays a cluster of Proxmox VE. Its paths, privileges, status codes and messages follow the sources of
// pve-manager, pve-cluster, pve-access-control, pve-http-server and qemu-server as of August 2026.
package pve

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
)

// Token is the only API token.
var Token = fencing.Credentials{Username: "holdfast@pve!fence", Password: "5d1f0c7e-93ab-4f60-b2d8-7c41e6a90f13"}

// Cluster is a cluster with any number of hosts. Change its fields, and those of its VMs, in Change.
type Cluster struct {
	*hypervisors.Server
	// Dead are the hosts that do not answer, and Hung those whose requests never end.
	Dead, Hung map[string]bool
	// ReadOnly takes VM.PowerMgmt from the token, and NoSysAudit the right to see the tasks of others.
	ReadOnly, NoSysAudit bool
	// NoRootAudit leaves the token Sys.Audit on /nodes, and takes that on /.
	NoRootAudit bool
	// Membership is that of pve1, which gets all requests. Outside are the hosts that answer, but that its corosync has lost.
	Membership Membership
	Outside    map[string]bool
	// Old is a qemu-server before 8.1.2.
	Old bool
	// ConfigReads counts the requests for a VM's configuration.
	ConfigReads int

	mu     sync.Mutex
	routes *http.ServeMux
	vms    map[string]*VM
	tasks  []task
}

type task struct {
	UPID    string `json:"upid"`
	Node    string `json:"node"`
	Type    string `json:"type"`
	ID      string `json:"id"`
	Status  string `json:"status"`
	EndTime int64  `json:"endtime"`
	own     bool
}

// New starts a cluster without VMs. A nil listener stands for one on loopback.
func New(t testing.TB, listener net.Listener) *Cluster {
	c := &Cluster{Dead: map[string]bool{}, Hung: map[string]bool{}, Outside: map[string]bool{}, routes: http.NewServeMux(), vms: map[string]*VM{}}
	for pattern, handle := range map[string]func(*http.Request) answer{
		"GET /cluster/resources":                       c.resources,
		"GET /cluster/status":                          c.ofRoot(c.status),
		"GET /cluster/config/nodes":                    c.ofRoot(c.configuredNodes),
		"GET /cluster/nextid":                          c.nextID,
		"GET /access/permissions":                      c.permissions,
		"GET /nodes/{node}/tasks":                      c.listTasks,
		"GET /nodes/{node}/tasks/{upid}/status":        c.taskStatus,
		"GET /nodes/{node}/qemu/{vmid}/config":         c.ofVM("VM.Audit", (*VM).config),
		"GET /nodes/{node}/qemu/{vmid}/status/current": c.ofVM("VM.Audit", (*VM).status),
		"POST /nodes/{node}/qemu/{vmid}/status/stop":   c.ofVM("VM.PowerMgmt", (*VM).stop),
		"POST /nodes/{node}/qemu/{vmid}/status/start":  c.ofVM("VM.PowerMgmt", (*VM).start),
	} {
		c.routes.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			if a := c.answer(r, handle); a.status == 0 {
				<-r.Context().Done()
				panic(http.ErrAbortHandler) // a return would send an empty 200, which the leaving client may still read
			} else {
				a.write(w)
			}
		})
	}
	c.Server = hypervisors.Serve(t, listener, http.StripPrefix("/api2/json", c.routes).ServeHTTP, func(r *http.Request) bool { return r.Method == http.MethodPost })
	return c
}

// Change calls do while no request is served.
func (c *Cluster) Change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// answer is that to a request. The zero value is none.
type answer struct {
	status  int
	message string
	data    any
	errors  map[string]string
}

func ok(data any) answer { return answer{status: http.StatusOK, data: data} }

func badParameter(name, why string) answer {
	return answer{status: http.StatusBadRequest, message: "Parameter verification failed.", errors: map[string]string{name: why}}
}

// write sends the answer. Proxmox has its message in the status line, which net/http does not let a handler set.
func (a answer) write(w http.ResponseWriter) {
	body := map[string]any{"data": a.data}
	if a.errors != nil {
		body["errors"] = a.errors
	}
	var text bytes.Buffer
	_ = json.NewEncoder(&text).Encode(body) // it has only maps, strings and numbers
	if _, recorded := w.(*httptest.ResponseRecorder); recorded || a.status == http.StatusOK {
		_, _ = text.WriteTo(w)
		return
	}
	if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		defer conn.Close()
		fmt.Fprintf(conn, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", a.status, a.message, text.Len(), &text)
	}
}

func (c *Cluster) answer(r *http.Request, handle func(*http.Request) answer) answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch node := r.PathValue("node"); {
	case len(r.TransferEncoding) > 0:
		return answer{status: http.StatusNotImplemented, message: "chunked transfer encoding not supported"}
	case r.Header.Get("Authorization") != "PVEAPIToken="+Token.Username+"="+Token.Password, c.Fault() == conformance.FaultWrongPassword:
		return answer{status: http.StatusUnauthorized, message: "Authentication failed!"}
	case r.ParseForm() != nil:
		return answer{status: http.StatusBadRequest, message: "bad request"}
	case c.Hung[node]:
		return answer{}
	case c.Dead[node]:
		return answer{status: 595, message: "No route to host"}
	}
	return handle(r)
}

func (c *Cluster) resources(r *http.Request) answer {
	list := []any{}
	for _, vm := range c.vms {
		if vm.Hidden {
			continue
		}
		entry := map[string]any{"id": fmt.Sprint(vm.Type, "/", vm.ID), "vmid": vm.ID, "node": vm.Node, "type": vm.Type, "status": "stopped"} // pvestatd is late
		if c.Dead[vm.Node] {
			entry["status"] = "unknown"
		}
		list = append(list, entry)
	}
	if r.Form.Get("type") != "vm" {
		list = append(list, map[string]any{"id": "node/pve1", "node": "pve1", "type": "node"})
	}
	return ok(list)
}

func (c *Cluster) nextID(r *http.Request) answer {
	id := r.Form.Get("vmid")
	if c.vms[id] != nil {
		return badParameter("vmid", "VM "+id+" already exists")
	}
	return ok(id)
}

func (c *Cluster) permissions(r *http.Request) answer {
	privileges := map[string]int{"VM.Audit": 0} // the number says whether it propagates
	if !c.ReadOnly {
		privileges["VM.PowerMgmt"] = 0
	}
	return ok(map[string]any{r.Form.Get("path"): privileges})
}

// ofVM checks the privilege, and that the host of the request has the VM.
func (c *Cluster) ofVM(privilege string, handle func(*VM, *http.Request) answer) func(*http.Request) answer {
	return func(r *http.Request) answer {
		id, node := r.PathValue("vmid"), r.PathValue("node")
		switch vm := c.vms[id]; {
		case vm != nil && vm.Hidden, privilege == "VM.PowerMgmt" && c.ReadOnly:
			return answer{status: http.StatusForbidden, message: fmt.Sprintf("Permission check failed (/vms/%s, %s)", id, privilege)}
		case vm == nil || vm.Node != node || vm.Type != "qemu":
			return answer{status: http.StatusInternalServerError, message: fmt.Sprintf("Configuration file 'nodes/%s/qemu-server/%s.conf' does not exist", node, id)}
		default:
			return handle(vm, r)
		}
	}
}

// addTask records a task that has ended, and returns its ID.
func (c *Cluster) addTask(vm *VM, kind, status string, own bool) string {
	user := "root@pam"
	if own {
		user = Token.Username
	}
	now := time.Now().Unix()
	t := task{Node: vm.Node, Type: kind, ID: fmt.Sprint(vm.ID), Status: status, EndTime: now, own: own,
		UPID: fmt.Sprintf("UPID:%s:%08X:00000001:%08X:%s:%d:%s:", vm.Node, len(c.tasks), now, kind, vm.ID, user)}
	c.tasks = append(c.tasks, t)
	return t.UPID
}

// AgeTasks lets all tasks have ended earlier.
func (c *Cluster) AgeTasks(by time.Duration) {
	c.Change(func() {
		for i := range c.tasks {
			c.tasks[i].EndTime -= int64(by.Seconds())
		}
	})
}

func (c *Cluster) listTasks(r *http.Request) answer {
	if c.Fault() == conformance.FaultUnreadable {
		return answer{status: http.StatusInternalServerError, message: "got timeout"}
	}
	list := []task{}
	if c.Fault() == conformance.FaultWrongIdentity { // another machine has another past
		return ok(list)
	}
	for _, t := range c.tasks {
		if t.Node == r.PathValue("node") && t.ID == r.Form.Get("vmid") && (t.own || !c.NoSysAudit) {
			list = append([]task{t}, list...)
		}
	}
	return ok(list)
}

func (c *Cluster) taskStatus(r *http.Request) answer {
	for _, t := range c.tasks {
		if t.UPID == r.PathValue("upid") {
			return ok(map[string]any{"status": "stopped", "exitstatus": t.Status})
		}
	}
	return badParameter("upid", "no such task")
}
