// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"

	"github.com/holdfast-dev/holdfast/test/lab/clusterdns"
)

// AddOns reports whether the lab has the add-ons of [Options].
func (l *Lab) AddOns() bool { return l.state.AddOns }

func (l *Lab) startAddOns(ctx context.Context) error {
	for _, start := range []func(context.Context) error{l.startDNS, l.startProvisioners, l.startClientProxy} {
		if err := start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startDNS starts the name server outside of the hosts and the control plane, so that their faults do not stop it.
func (l *Lab) startDNS(ctx context.Context) error {
	_, err := l.Spawn(ctx, Process{Name: "dns", NetNS: l.NetNS(clientNS), Cgroup: l.cgroupName("control"),
		Args: []string{l.program("lab"), "dns", "--lab", l.Name()}})
	return err
}

// ServeDNS answers for the names of the cluster's Services until ctx ends. The process has to be in the client's
// network namespace.
func (l *Lab) ServeDNS(ctx context.Context) error {
	client, err := clientFrom(l.path("pki", "kube-proxy.kubeconfig")) // it reads the same objects
	if err != nil {
		return err
	}
	records, err := clusterdns.Watch(ctx, client)
	if err != nil {
		return err
	}
	socket, err := net.ListenPacket("udp4", clientAddress+":53")
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	return records.Serve(socket)
}

// startProvisioners starts the real csi-provisioner for each class of the array.
func (l *Lab) startProvisioners(ctx context.Context) error {
	for _, class := range arrayClasses {
		_, err := l.spawnControl(ctx, "csi-provisioner-"+class, []string{
			"csi-provisioner", "--csi-address=unix://" + l.path("array", class+".sock"),
			"--kubeconfig=" + l.path("pki", "provisioner.kubeconfig"),
			"--default-fstype=ext4", // the kubelet applies a pod's fsGroup only to a volume that names a type
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// startClientProxy gives the client's namespace a kube-proxy of its own, so that it reaches Services whichever host
// fails. kube-proxy does not start without a Node, so it reads that of the first host.
func (l *Lab) startClientProxy(ctx context.Context) error {
	text, err := json.MarshalIndent(l.proxyConfig(hostName(1), clientAddress), "", "  ")
	if err != nil {
		return err
	}
	config := l.path("client-kube-proxy.json")
	if err := os.WriteFile(config, text, 0o644); err != nil {
		return err
	}
	const name = "client-kube-proxy"
	id, err := l.Spawn(ctx, Process{Name: name, NetNS: l.NetNS(clientNS), Cgroup: l.cgroupName("control"),
		Args: []string{l.program("kube-proxy"), "--config=" + config}})
	if err != nil {
		return err
	}
	return untilAPI(ctx, "the client to reach a Service", func() (bool, error) {
		if !id.Alive() {
			return false, fmt.Errorf("%s ended:\n%s", name, tail(l.logPath(name)))
		}
		ctx, cancel := context.WithTimeout(ctx, apiInterval)
		defer cancel()
		conn, err := l.Dialer(clientNS)(ctx, "tcp", kubernetesIP+":443")
		if err != nil {
			return false, nil //nolint:nilerr // the proxy has no rules yet
		}
		return true, conn.Close()
	})
}
