// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package install

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

var etcdutl = pinned.Spec{Name: "etcdutl", Dir: "test/e2e/install/etcdutl", Package: "go.etcd.io/etcd/etcdutl/v3"}

// controlPlane has the lab's names of its processes, in the order in which they start.
var controlPlane = []string{"etcd", "kube-apiserver-1", "kube-controller-manager", "kube-scheduler"}

// TestRestoreOfEtcd follows the page on restores, with a snapshot from before a failover.
func TestRestoreOfEtcd(t *testing.T) {
	s := newSite(t, etcdutl, components.EtcdctlSpec())
	s.manual("README.md", "make deploy")
	s.guardLedger()
	before, err := s.CurrentPod(s.Wait())
	s.Must(err)
	s.shell("nsenter --net=" + s.Lab.NetNS("control") + " etcdctl snapshot save SNAPSHOT")
	host, err := s.Lab.Host(before.Spec.NodeName)
	s.Must(err)
	s.checkFailover(host)
	after, err := s.CurrentPod(s.Wait())
	s.Must(err)

	commands := s.stopControlPlane()
	for _, host := range s.Lab.Hosts() {
		s.Must(host.Reset(s.Wait()))
	}
	s.manual("docs/runbooks/restore.md", "etcdutl")
	s.shell(fmt.Sprintf("rm -r %s/etcd && mv DIR %[1]s/etcd", s.Lab.StateDir()))
	for _, name := range controlPlane {
		s.spawn(name, "control", commands[name]...)
		if name == "kube-apiserver-1" {
			s.eventually("kubectl get --raw /readyz")
		}
	}

	s.eventually("kubectl get events -n shop --field-selector reason=FailedMount,involvedObject.uid=" + string(before.UID) + " -o name | grep .")
	s.shell(fmt.Sprintf(`curl -fsS --unix-socket %s http://array/volumes/%s/detach -d '{"host": %q}'`, s.Lab.ArrayControl(), s.App.Volume(), after.Spec.NodeName))
	s.shell(`kubectl scale -n shop statefulset/ledger --replicas 0
kubectl wait --for delete volumeattachment --all --timeout 3m
kubectl scale -n shop statefulset/ledger --replicas 1`)
	s.Must(s.AwaitReady(s.Wait()))
	s.checkLedger()
}

// stopControlPlane kills its processes, and returns the command of each.
func (s *site) stopControlPlane() map[string][]string {
	commands := map[string][]string{}
	for _, name := range slices.Backward(controlPlane) {
		id, err := s.Lab.Process(name)
		s.Must(err)
		line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", id.PID))
		s.Must(err)
		commands[name] = strings.Split(strings.TrimSuffix(string(line), "\x00"), "\x00")
		s.Must(id.Kill(s.Wait()))
	}
	return commands
}
