// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// mountMedia gives the app's pod a share on NFS beside its own volume.
func mountMedia(s *apptest.Cluster, readOnly bool) corev1.Volume {
	many := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	media := corev1.Volume{Name: "media", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "media", ReadOnly: readOnly}}}
	s.Pod.Spec.Volumes = append(s.Pod.Spec.Volumes, media)
	s.Template().Spec.Volumes = append(s.Template().Spec.Volumes, media)
	s.More = append(s.More,
		&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "media"},
			Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "media", AccessModes: many}},
		&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "media"}, Spec: corev1.PersistentVolumeSpec{AccessModes: many,
			PersistentVolumeSource: corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{Server: "nas.example.com", Path: "/media"}}}})
	return media
}

func expectForecast(t *testing.T, s *apptest.Cluster, reason string) v1alpha1.GuardedStatefulAppStatus {
	t.Helper()
	saw := s.Reconcile(t)
	saw.Reconcile()
	apptest.Must(t, saw.Err)
	if f := saw.App.Status.IfHostDies; f.Reason != reason {
		t.Errorf("%s, %s: %s; want the reason %s", f.Outcome, f.Reason, f.Message, reason)
	}
	return saw.App.Status
}

func addWriters(s *apptest.Cluster, media corev1.Volume, nodes ...string) {
	for _, node := range nodes {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "on-" + node, UID: types.UID(node)}}
		p.Spec = corev1.PodSpec{NodeName: node, Volumes: []corev1.Volume{media},
			Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: media.Name}}}}}
		p.Status.Phase = corev1.PodRunning
		s.MorePods = append(s.MorePods, p)
	}
}

func guardMediaByNeighbour(s *apptest.Cluster) {
	other := apptest.NewApp("series", 3, "Deployment")
	other.Finalizers = []string{v1alpha1.FinalizerApp}
	s.Others = append(s.Others, other)
	s.Listed = "series=media"
}

func TestForecastAsksTheGate(t *testing.T) {
	cordoned := corev1.NodeSpec{Unschedulable: true}
	tainted := corev1.NodeSpec{Taints: []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}}
	for name, c := range map[string]struct {
		writers, excluded []string
		second            corev1.NodeSpec
		// apps have to exclude the share before the pod moves.
		apps string
	}{
		"writers on two nodes":          {writers: []string{"node-2", "node-3"}, second: tainted},
		"a writer that it can join":     {writers: []string{"node-2"}},
		"a writer on a cordoned node":   {writers: []string{"node-2"}, second: cordoned, apps: "apps shop/app, shop/series."},
		"a writer on a tainted node":    {writers: []string{"node-2"}, second: tainted, apps: "apps shop/app, shop/series."},
		"only this app has excluded it": {writers: []string{"node-2"}, second: cordoned, excluded: []string{"media"}, apps: "apps shop/series."},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			s.Hosts[1].Spec = c.second
			s.App.Spec.ExcludeClaims = c.excluded
			addWriters(s, mountMedia(s, false), c.writers...)
			guardMediaByNeighbour(s)
			if c.apps == "" {
				expectForecast(t, s, forecast.ReasonFenced)
				return
			}
			status := expectForecast(t, s, forecast.ReasonSuccessorWaits)
			namesApps := func(f v1alpha1.Finding) bool {
				return f.Reason == v1alpha1.ReasonClaimShared && strings.Contains(f.Message, c.apps)
			}
			if !strings.Contains(status.IfHostDies.Message, c.apps) || !slices.ContainsFunc(status.Findings, namesApps) {
				t.Errorf("%q is missing in %q or in %v", c.apps, status.IfHostDies.Message, status.Findings)
			}
		})
	}
}

func TestWhichShareNeedsACut(t *testing.T) {
	for name, c := range map[string]struct{ readOnly, excluded, neighbour, block, moves bool }{
		"it is written":                         {},
		"it is only read":                       {readOnly: true, moves: true},
		"it is excluded":                        {excluded: true, moves: true},
		"it is excluded, and another guards it": {excluded: true, neighbour: true},
		"it is an excluded block device":        {excluded: true, block: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			detachOnly(s)
			mountMedia(s, c.readOnly)
			if c.excluded {
				s.App.Spec.ExcludeClaims = []string{"media"}
			}
			if c.neighbour {
				guardMediaByNeighbour(s)
			}
			if c.block {
				s.More[len(s.More)-2].(*corev1.PersistentVolumeClaim).Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
			}
			expectForecast(t, s, map[bool]string{true: forecast.ReasonDetached, false: forecast.ReasonVolumeNotCovered}[c.moves])
		})
	}
}

func TestMigratedVolumeIsDetachedOnlyUnderItsOwnName(t *testing.T) {
	const driver = "cinder.csi.openstack.org"
	for handle, reason := range map[string]string{"vol-1": forecast.ReasonDetached, "other": forecast.ReasonVolumeNotCovered} {
		s := apptest.NewCluster()
		detachOnly(s)
		s.Volume.Spec.PersistentVolumeSource = corev1.PersistentVolumeSource{Cinder: &corev1.CinderPersistentVolumeSource{VolumeID: "vol-1"}}
		s.Profile.Spec.Levels[0].Methods[0].Detach.Drivers[0] = driver
		attachment := s.More[len(s.More)-1].(*storagev1.VolumeAttachment)
		attachment.Name = fmt.Sprintf("csi-%x", sha256.Sum256([]byte(handle+driver+"node-1")))
		attachment.Spec.Attacher = driver
		expectForecast(t, s, reason)
	}
}

func TestNothingMovesFromTheOnlyServer(t *testing.T) {
	for servers, reason := range map[int]string{1: forecast.ReasonOnlyControlPlane, 3: forecast.ReasonFenced} {
		s := apptest.NewCluster()
		s.AimFor(3600)
		for _, n := range s.Hosts[:servers] {
			n.Labels["node-role.kubernetes.io/control-plane"] = "true"
		}
		expectForecast(t, s, reason)
	}
}

func TestObserveSeesWhoMountsAShareWritable(t *testing.T) {
	for _, initWrites := range []bool{false, true} {
		s := apptest.NewCluster()
		detachOnly(s)
		s.App.Spec.Mode = v1alpha1.ModeObserve
		share := mountMedia(s, false).Name
		s.Pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: share, ReadOnly: true}}
		s.Pod.Spec.InitContainers = []corev1.Container{{Name: "init", VolumeMounts: []corev1.VolumeMount{{Name: share, ReadOnly: !initWrites}}}}
		trim.ForCache(s.Pod)
		if got := s.Reconcile(t).App.Status.IfHostDies; (got.Reason == forecast.ReasonDetached) == initWrites {
			t.Errorf("with an init container that writes (%t), the forecast is %+v", initWrites, got)
		}
	}
}
