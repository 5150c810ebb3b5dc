// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"strings"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func withInstanceStore(s *apptest.Cluster) {
	for i := range s.Profile.Status.Readiness {
		s.Profile.Status.Readiness[i].Method = s.Profile.Spec.Levels[0].Methods[0].Name
		s.Profile.Status.Readiness[i].Erases, s.Profile.Status.Readiness[i].Reboots = "the instance store", true
	}
}

func withLocalVolume(s *apptest.Cluster) {
	here := corev1.NodeSelectorRequirement{Key: "topology.topolvm.io/node", Operator: corev1.NodeSelectorOpIn, Values: []string{"node-1"}}
	s.More = append(s.More, &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "nvme-1"}, Spec: corev1.PersistentVolumeSpec{
		ClaimRef: &corev1.ObjectReference{Namespace: "other", Name: "data"},
		NodeAffinity: &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{here}}}}}}})
}

func onOpenShiftsVSphere(s *apptest.Cluster) {
	s.Hosts[0].Annotations, s.Hosts[0].Spec.ProviderID = map[string]string{"machine.openshift.io/machine": "a/b"}, "vsphere://4200"
}

// onRook adds a pod of the storage on the app's host.
func onRook(label, value string, change func(*corev1.PodSpec)) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		s.UseDriver("rook-ceph.rbd.csi.ceph.com")
		addStoragePod(s, "node-1", label, value)
		change(&s.MorePods[len(s.MorePods)-1].Spec)
	}
}

func TestFindingsOfMachinesAndTheirReturn(t *testing.T) {
	type changes = []func(*apptest.Cluster)
	allow := func(s *apptest.Cluster) { s.Profile.Spec.EraseLocalVolumes = v1alpha1.ErasureAllow }
	monitor := onRook("app", "rook-ceph-mon", func(p *corev1.PodSpec) { p.NodeSelector = map[string]string{corev1.LabelHostname: "node-1"} })
	plugin := onRook("app", "plugin", func(p *corev1.PodSpec) {
		p.Containers = []corev1.Container{{Args: []string{"--nodeserver=true", "--enable-fencing=true"}}}
	})
	recorded := func(s *apptest.Cluster) {
		s.Hosts[0].Annotations = map[string]string{v1alpha1.AnnotationStorageClients: `{"clients":[{"class":"c","address":"192.0.2.1"}]}`}
	}
	cannotLift := func(s *apptest.Cluster) {
		s.Hosts[0].Annotations = map[string]string{v1alpha1.AnnotationStorageClients: `{"clients":[{"class":"c","lift":"Fails","address":"192.0.2.1"}]}`}
	}
	cannotBan := func(s *apptest.Cluster) {
		s.Hosts[0].Annotations = map[string]string{v1alpha1.AnnotationStorageClients: `{"clients":[{"class":"c","lift":"CannotBan","address":"192.0.2.1"}]}`}
	}
	fenceOfAnother := func(s *apptest.Cluster) {
		ban := v1alpha1.Ban{Addresses: []string{"192.0.2.1"}, State: v1alpha1.BanInForce, AsFence: &v1alpha1.BanAsFence{}}
		s.More = append(s.More, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "deleted-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "deleted"},
			Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved, AfterProof: &v1alpha1.AfterProof{Bans: []v1alpha1.Ban{ban}}}})
	}
	attacher := func(s *apptest.Cluster) {
		s.More = append(s.More, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "storage", Name: "external-attacher-leader-csi-example-com"},
			Spec: coordinationv1.LeaseSpec{LeaseDurationSeconds: new(int32(137))}})
	}
	for name, test := range map[string]struct {
		changes changes
		// Without words, the finding must be absent.
		reason, words, forecast string
	}{
		"a fence may erase a local volume": {changes{withInstanceStore, withLocalVolume, allow}, v1alpha1.ReasonFenceErasesVolumes, "the instance store, which may hold its local PersistentVolumes (1, such as nvme-1)", "Fenced"},
		"the profile does not allow that":  {changes{withInstanceStore, withLocalVolume}, v1alpha1.ReasonFenceErasesVolumes, "", "FenceWouldErase"},
		"no local volume":                  {changes{withInstanceStore}, v1alpha1.ReasonFenceErasesVolumes, "", "Fenced"},
		"a device that erases nothing":     {changes{withLocalVolume, allow}, v1alpha1.ReasonFenceErasesVolumes, "", "Fenced"},
		"OpenShift on vSphere":             {changes{onOpenShiftsVSphere}, v1alpha1.ReasonOwnerWaitsForRelease, "", "Fenced"},
		"and no profile":                   {changes{onOpenShiftsVSphere, func(s *apptest.Cluster) { s.Profile = nil }}, v1alpha1.ReasonOwnerWaitsForRelease, "driver vsphere", "NoFencingMethod"},
		"a monitor without tolerations":    {changes{monitor}, v1alpha1.ReasonStorageDaemonsKeptAway, "pod storage/rook-ceph-monnode-1 from a fenced node", "Fenced"},
		"ceph-csi bans by itself":          {changes{plugin}, v1alpha1.ReasonDriverBanStays, "NetworkFenceClass", "Fenced"},
		"and Holdfast can lift that":       {changes{plugin, recorded}, v1alpha1.ReasonDriverBanStays, "", "Fenced"},
		"Ceph without a blocklist":         {changes{monitor}, v1alpha1.ReasonRightNotBound, "40s for the timeout of the old client in driver rook-ceph.rbd.csi.ceph.com, which Holdfast could end with the ClusterRole holdfast-blocklist", "Fenced"},
		"a ban that cannot be lifted":      {changes{plugin, cannotLift}, v1alpha1.ReasonBanCannotBeLifted, `mon 'allow command "osd blocklist"'`, "Fenced"},
		"a ban that cannot be set":         {changes{plugin, cannotBan}, v1alpha1.ReasonBanCannotBeSet, "ceph-csi 3.16.0", "Fenced"},
		"and an app on other storage":      {changes{cannotLift}, v1alpha1.ReasonBanCannotBeLifted, "", "Fenced"},
		"the address of a fenced host":     {changes{recorded, fenceOfAnother}, v1alpha1.ReasonAddressBanned, "192.0.2.1 is on the blocklist as the fence of node deleted", "Fenced"},
		"and a host without it":            {changes{fenceOfAnother}, v1alpha1.ReasonAddressBanned, "", "Fenced"},
		"an attacher's Lease":              {changes{attacher}, v1alpha1.ReasonRightNotBound, "2m17s for the Lease of the attacher of driver csi.example.com, which Holdfast could end with the ClusterRole holdfast-csi-leases", "Fenced"},
		"and the right to end it":          {changes{attacher, func(s *apptest.Cluster) { s.MayEndLeases = true }}, v1alpha1.ReasonRightNotBound, "", "Fenced"},
		"storage that does not wait":       {nil, v1alpha1.ReasonRightNotBound, "", "Fenced"},
		"the only Prometheus":              {changes{func(s *apptest.Cluster) { s.Pod.Labels["app.kubernetes.io/name"] = "prometheus" }}, v1alpha1.ReasonAlertsOnOnePod, "two replicas", "Fenced"},
		"another app with one pod":         {nil, v1alpha1.ReasonAlertsOnOnePod, "", "Fenced"},
		"an old Rook": {changes{onRook("app", "rook-ceph-operator", func(p *corev1.PodSpec) {
			p.Containers = []corev1.Container{{Image: "rook/ceph:v1.15.2"}}
		})}, v1alpha1.ReasonStorageTooOld, "Rook 1.15.2", "Fenced"},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			for _, change := range test.changes {
				change(s)
			}
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			status := saw.App.Status
			found := slices.ContainsFunc(status.Findings, func(f v1alpha1.Finding) bool {
				return f.Reason == test.reason && strings.Contains(f.Message, test.words)
			})
			if found != (test.words != "") || status.IfHostDies.Reason != test.forecast {
				t.Errorf("the findings are %+v, and the forecast is %+v", status.Findings, status.IfHostDies)
			}
		})
	}
}
