// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// members is the number of hosts that run the control plane of a compact site.
const members = 3

// The programs of a compact site that elect a leader.
const (
	Etcd              = "etcd"
	ControllerManager = "kube-controller-manager"
	Scheduler         = "kube-scheduler"
)

func (s Site) compact() bool { return s == CompactSite || s == KubeadmSite }

func (l *Lab) compact() bool { return l.Site().compact() }

// Members returns the hosts that run the control plane.
func (l *Lab) Members() []*Host {
	if !l.compact() {
		return nil
	}
	return l.Hosts()[:members]
}

// controlPlaneServices start at every boot of a member. As with kubeadm, each program uses the others of its own host.
func (h *Host) controlPlaneServices() []hostinit.Service {
	l := h.lab
	if l.Site() != CompactSite || h.entry.Number > members {
		return nil
	}
	peers := map[string]string{}
	for _, m := range l.Members() {
		peers[m.Name()] = m.Address()
	}
	local := "--master=https://" + net.JoinHostPort(h.Address(), strconv.Itoa(apiPort))
	return []hostinit.Service{
		{Name: Etcd, Args: etcdArgs(h.Name(), "/var/lib/etcd", peers)},
		{Name: "kube-apiserver", Args: l.apiServerArgs(h.entry.Number, h.Address())},
		{Name: ControllerManager, Args: append(l.controllerManagerArgs(), local, lookUpLater)},
		{Name: Scheduler, Args: append(l.schedulerArgs(), local, lookUpLater)},
	}
}

// lookUpLater lets a program start before its API server does. Only its own port for metrics would need the lookup.
const lookUpLater = "--authentication-skip-lookup=true"

// balancerConfig has HAProxy take a dead server out after two seconds, and end its connections.
const balancerConfig = `global
  maxconn 1000
  nbthread 1
defaults
  mode tcp
  retries 3
  option redispatch 1
  timeout connect 500ms
  timeout check 3s
  timeout client 1h
  timeout server 1h
listen api
  bind %s:%d
  option httpchk GET /livez?exclude=etcd
  default-server check check-ssl verify none inter 1s fastinter 500ms fall 2 rise 1 on-marked-down shutdown-sessions
`

// startBalancer starts HAProxy where the API server of another site is, and waits for the hosts' API servers behind it.
func (l *Lab) startBalancer(ctx context.Context) error {
	config := fmt.Sprintf(balancerConfig, apiAddress(1), apiPort)
	for _, h := range l.Members() {
		config += fmt.Sprintf("  server %s %s:%d\n", h.Name(), h.Address(), apiPort)
	}
	if err := os.WriteFile(l.path("haproxy.cfg"), []byte(config), 0o644); err != nil {
		return err
	}
	id, err := l.Spawn(ctx, Process{Name: "balancer", NetNS: l.NetNS(controlNS), Cgroup: l.cgroupName("control"),
		Args: []string{"/usr/sbin/haproxy", "-db", "-f", l.path("haproxy.cfg")}})
	if err != nil {
		return err
	}
	return l.awaitAPI(ctx, 1, "balancer", id)
}

// finishMembers does what needs their Nodes. Those get the label that a kubelet may not set itself.
func (l *Lab) finishMembers(ctx context.Context) error {
	if l.Site() == KubeadmSite {
		return l.finishKubeadm(ctx)
	}
	client, err := l.Client()
	for _, h := range l.Members() {
		if err == nil {
			_, err = client.CoreV1().Nodes().Patch(ctx, h.Name(), types.MergePatchType,
				[]byte(`{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}}}`), metav1.PatchOptions{})
		}
	}
	return err
}

// LeaseHolder returns the host that holds the Lease of ControllerManager or Scheduler. It is empty if none does.
func (l *Lab) LeaseHolder(ctx context.Context, program string) (string, error) {
	client, err := l.Client()
	if err != nil {
		return "", err
	}
	lease, err := client.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, program, metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && lease.Spec.HolderIdentity == nil {
		return "", nil
	} else if err != nil {
		return "", err
	}
	host, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_")
	return host, nil
}

// Lead makes a member the leader of these programs. All members have to run, and the site has to be CompactSite.
func (h *Host) Lead(ctx context.Context, programs ...string) error {
	for _, program := range programs {
		lead := h.leadByLease
		if program == Etcd {
			lead = h.leadEtcd
		}
		if err := lead(ctx, program); err != nil {
			return fmt.Errorf("make %s lead %s: %w", h.Name(), program, err)
		}
	}
	return nil
}

// leadByLease stops the other replicas while the Lease is free. The former leader is then restarted.
func (h *Host) leadByLease(ctx context.Context, program string) (err error) {
	former, err := h.lab.LeaseHolder(ctx, program)
	if err != nil || former == h.Name() {
		return err
	}
	for _, other := range h.lab.Members() {
		if other.Name() == h.Name() {
			continue
		}
		id, stopErr := other.stopService(ctx, program)
		if stopErr != nil {
			return stopErr
		}
		goOn := map[bool]unix.Signal{false: unix.SIGCONT, true: unix.SIGKILL}[other.Name() == former]
		defer func() { err = errors.Join(err, id.Signal(goOn)) }()
	}
	client, err := h.lab.Client()
	if err != nil {
		return err
	}
	return untilAPI(ctx, h.Name()+" to take the Lease", func() (bool, error) {
		holder, err := h.lab.LeaseHolder(ctx, program)
		if holder != "" && holder != h.Name() {
			err = client.CoordinationV1().Leases(metav1.NamespaceSystem).Delete(ctx, program, metav1.DeleteOptions{})
		}
		return holder == h.Name(), err
	})
}

func (h *Host) stopService(ctx context.Context, service string) (id process.ID, err error) {
	err = untilAPI(ctx, service+" to run on "+h.Name(), func() (bool, error) {
		pid, err := h.ServicePID(ctx, service)
		if err == nil {
			id, err = process.Find(pid)
		}
		return err == nil, nil
	})
	if err != nil {
		return id, err
	}
	return id, id.Stop(ctx)
}

// leadEtcd asks the present leader to hand over.
func (h *Host) leadEtcd(ctx context.Context, _ string) error {
	return untilAPI(ctx, h.Name()+" to lead etcd", func() (bool, error) {
		own, leader := h.etcdMember(ctx)
		if own != 0 && own != leader {
			for _, other := range h.lab.Members() {
				_ = other.etcdctl(ctx, "move-leader", strconv.FormatUint(own, 16)).Run() // only the leader accepts it
			}
		}
		return own != 0 && own == leader, nil
	})
}

// etcdMember returns the IDs of the host's member and of its leader. They are zero if the member does not answer.
func (h *Host) etcdMember(ctx context.Context) (own, leader uint64) {
	var status []struct {
		Status struct {
			Header struct {
				ID uint64 `json:"member_id"`
			}
			Leader uint64
		}
	}
	text, _ := h.etcdctl(ctx, "endpoint", "status", "--write-out=json").Output()
	if json.Unmarshal(text, &status) != nil || len(status) != 1 {
		return 0, 0
	}
	return status[0].Status.Header.ID, status[0].Status.Leader
}

func (h *Host) etcdctl(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + h.NetNS(), h.lab.program("etcdctl"), "--endpoints=" + etcdURL}, args...)...)
}
