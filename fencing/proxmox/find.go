// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/internal/hypervisor"
)

// guest is an entry of the cluster's list of VMs and containers. Its status is some seconds old, and never a reading.
type guest struct {
	VMID               int
	Node, Type, Status string
}

func (g guest) id() string { return strconv.Itoa(g.VMID) }

// providerIDPattern matches proxmox://REGION/VMID. The region is a name that only the cloud controller knows.
var providerIDPattern = regexp.MustCompile(`^` + Name + `://[^/]*/([1-9][0-9]*)$`)

// Find implements hypervisor.Session. It asks for quorum first: a host may regain it just after it has listed a VM that
// is no longer its own, whereas the HA manager takes no VM from a host within a minute of the loss.
func (s *session) Find(ctx context.Context) (vm hypervisor.VM, err error) {
	if s.quorum, err = s.readQuorum(ctx); err != nil {
		return vm, err
	}
	if vm, err = s.find(ctx); err != nil {
		return vm, err
	}
	return s.quorum.judge(vm), nil
}

func (s *session) find(ctx context.Context) (hypervisor.VM, error) {
	began := time.Now()
	var guests []guest
	if err := s.get(ctx, pathGuests, &guests); err != nil {
		return hypervisor.VM{}, err
	}
	if slices.ContainsFunc(guests, func(g guest) bool { return len(g.Node) > hypervisor.MaxName }) {
		return hypervisor.VM{}, failure(errNotProxmox)
	}
	if parts := providerIDPattern.FindStringSubmatch(s.target.ProviderID); parts != nil {
		return s.findByID(ctx, guests, parts[1], began)
	}
	return s.findByUUID(ctx, guests, began)
}

// findByID returns the VM with that ID. If it has another UUID, the caller's comparison refuses it.
func (s *session) findByID(ctx context.Context, guests []guest, id string, began time.Time) (hypervisor.VM, error) {
	i := slices.IndexFunc(guests, func(g guest) bool { return g.id() == id })
	var vm hypervisor.VM
	if i >= 0 && guests[i].Type == "qemu" {
		var err error
		if vm, err = s.read(ctx, guests[i]); err != nil {
			return hypervisor.VM{}, err
		}
		if vm = s.memory.Note(s.key, hypervisor.Observation{VM: vm, At: began}, true); !vm.Foreign {
			return vm, nil
		}
	}
	if last, seen := s.memory.Last(s.key); seen && s.destroyed(ctx, last, guests) {
		return last.Destroyed(), nil
	}
	if vm.Foreign {
		return vm, nil
	}
	if i < 0 {
		switch free, err := s.isFree(ctx, id); {
		case err != nil:
			return vm, err
		case !free:
			return vm, fmt.Errorf("%w: VM %s exists, but the token may not read it: %s", fencing.ErrDenied, id, grantAdvice("VM.Audit"))
		}
	}
	return vm, fmt.Errorf("%w: this cluster has no VM %s, which spec.providerID (%q) names: set address to a host of the cluster that has the VM", fencing.ErrNotFound, id, s.target.ProviderID)
}

func (s *session) findByUUID(ctx context.Context, guests []guest, began time.Time) (hypervisor.VM, error) {
	candidates, unread := s.search(ctx, guests)
	var found []hypervisor.VM
	var ids []string
	for _, g := range candidates {
		vm, err := s.read(ctx, g)
		if err != nil {
			return hypervisor.VM{}, err
		}
		if fencing.SameMachine(vm.UUID, s.key.UUID) == nil {
			found, ids = append(found, vm), append(ids, vm.ID)
		}
	}
	switch {
	case len(found) > 1:
		return hypervisor.VM{}, s.memory.Several(s.key, ids)
	case len(found) == 1:
		return s.memory.Note(s.key, hypervisor.Observation{VM: found[0], At: began}, unread == 0), nil
	case len(candidates) > 0: // the directory was out of date, and read has corrected it
		return s.findByUUID(ctx, guests, began)
	}
	if last, seen := s.memory.Last(s.key); seen && s.destroyed(ctx, last, guests) {
		return last.Destroyed(), nil
	}
	if unread > 0 {
		return hypervisor.VM{}, fmt.Errorf("%w: none of the VMs that were read has the UUID %s, and %d could not be read yet: if that lasts, repair their Proxmox hosts", fencing.ErrUnreachable, s.key.UUID, unread)
	}
	return hypervisor.VM{}, fmt.Errorf("%w: none of the %d guests that the token may read has the UUID %s in smbios1: %s, or set address to a host of the cluster that has the VM%s",
		fencing.ErrNotFound, len(guests), s.key.UUID, grantAdvice("VM.Audit"), hypervisor.ForeignAdvice(s.target, Name))
}

// isFree reports whether no guest has the ID. Proxmox tells that to every token, whatever it may read.
func (s *session) isFree(ctx context.Context, id string) (bool, error) {
	err := s.request(ctx, "/cluster/nextid?vmid="+id, nil, new(any))
	if refusesParameter(err, "vmid") {
		return false, nil
	}
	return err == nil, failure(err)
}
