// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

const cephWaits = "+ the timeout of the old client in driver cephfs.csi.ceph.com 70 +"

// onCephFS gives the first host, in its boot 2, a record of its storage clients.
func onCephFS(record string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.AimFor(119)
		s.UseDriver("cephfs.csi.ceph.com")
		s.Hosts[0].Status.NodeInfo.BootID, s.Hosts[0].Annotations = "2", map[string]string{v1alpha1.AnnotationStorageClients: record}
		s.Hosts[1].Status.Addresses = []corev1.NodeAddress{{Address: "192.0.2.2"}}
	}
}

// recoveryCases have a part of the finding's message, or none.
var recoveryCases = map[string]struct {
	change func(*apptest.Cluster)
	words  string
}{
	"settings that meet the objective": {func(s *apptest.Cluster) { s.AimFor(119) }, ""},
	"a second too slow": {func(s *apptest.Cluster) { s.AimFor(118) },
		"119 s (the wait for the nodes' leases 24 + the calls to method bmc and its settleSeconds 35 + health.startupSeconds 60)"},
	"no objective": {func(s *apptest.Cluster) {
		s.AimFor(99)
		s.App.Spec.Objectives.RecoverWithinSeconds = nil
	}, ""},
	"a second method":           {func(s *apptest.Cluster) { s.AimFor(119, apptest.IPMI("pdu", "node-1", 60, 60)) }, "359 s ("},
	"a method for another host": {func(s *apptest.Cluster) { s.AimFor(119, apptest.IPMI("other", "node-2", 60, 60)) }, ""},
	"a profile that waits longer": {func(s *apptest.Cluster) {
		s.AimFor(119)
		s.Profile.Spec.Floors.ConfirmAfterSeconds = 25
	}, "120 s (the node's confirmAfterSeconds 25 +"},
	"a profile for other hosts": {func(s *apptest.Cluster) { s.AimFor(99); s.Profile.Spec.NodeSelector.MatchLabels["rack"] = "b" }, ""},
	"storage that waits": {func(s *apptest.Cluster) {
		s.AimFor(119)
		s.UseDriver("ebs.csi.aws.com")
	}, "+ the detach in driver ebs.csi.aws.com 60 +"},
	"Ceph": {onCephFS(""), cephWaits},
	"Ceph with a blocklist": {onCephFS(`{"bootID":"2","clients":[{"class":"c","lift":"Works","address":"192.0.2.1"}]}`),
		"+ the blocklist in driver cephfs.csi.ceph.com 5 +"},
	"a class whose bans cannot be lifted": {onCephFS(`{"bootID":"2","clients":[{"class":"c","lift":"Fails","address":"192.0.2.1"}]}`), cephWaits},
	"a controller of the driver on the host": {onCephFS(`{"bootID":"2","controllers":["d"],"clients":[{"class":"c","lift":"Works","address":"192.0.2.1"}]}`),
		cephWaits},
	"an address of another boot": {onCephFS(`{"bootID":"1","clients":[{"class":"c","lift":"Works","address":"192.0.2.1"}]}`), cephWaits},
	"an inherited address":       {onCephFS(`{"bootID":"2","clients":[{"class":"c","lift":"Works","address":"192.0.2.1","inherited":true}]}`), cephWaits},
	"an address of another host": {onCephFS(`{"bootID":"2","clients":[{"class":"c","lift":"Works","address":"192.0.2.2"}]}`), cephWaits},
	"a lease that is late too late": {func(s *apptest.Cluster) {
		s.AimFor(119)
		s.LeaseStaleSeconds = 160
	}, "157 s (the wait for the nodes' leases 62 +"},
}

func TestRecoveryTime(t *testing.T) {
	for name, test := range recoveryCases {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			saw := s.Reconcile(t)
			at := slices.Index(apptest.Reasons(saw.App), v1alpha1.ReasonRecoveryTooSlow)
			if at < 0 != (test.words == "") || saw.Err != nil {
				t.Fatalf("findings %+v, want %q (%v)", saw.App.Status.Findings, test.words, saw.Err)
			}
			if at >= 0 && !strings.Contains(saw.App.Status.Findings[at].Message, test.words) {
				t.Errorf("message %s\nlacks %s", saw.App.Status.Findings[at].Message, test.words)
			}
		})
	}
}

func TestNoFixBeyondTheLongestObjective(t *testing.T) {
	s := apptest.NewCluster()
	s.AimFor(86400)
	s.App.Spec.Health.StartupSeconds = 86400
	if found := s.Reconcile(t).App.Status.Findings; len(found) != 1 || found[0].Fix != "" {
		t.Errorf("findings %+v, want one without fix", found)
	}
}
