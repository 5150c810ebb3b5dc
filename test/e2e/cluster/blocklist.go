// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// AwaitBannable waits until Holdfast could ban the host. It has to know the host's address, and to have tested the class, which it
// does only while an app is enforced.
func (s *Cluster) AwaitBannable(ctx context.Context, host *lab.Host) error {
	if err := s.AwaitStorageClients(ctx, host); err != nil {
		return err
	}
	return await.Every(ctx, time.Second, "the NetworkFenceClass to pass its test", func() (bool, error) {
		var node corev1.Node
		test := classTest() // the Node's record outlasts the test of an earlier app for a moment
		err := errors.Join(client.IgnoreNotFound(s.Client.Get(ctx, client.ObjectKeyFromObject(test), test)), s.Client.Get(ctx, client.ObjectKey{Name: host.Name()}, &node))
		message, _, _ := unstructured.NestedString(test.Object, "status", "message")
		banned := test.GetAnnotations()[v1alpha1.AnnotationBanTest] == "Works"
		return banned && message == "unfencing operation successful" && slices.ContainsFunc(blocklist.RecordOf(&node).Clients, func(c blocklist.Client) bool { return c.Lift == blocklist.LiftWorks }), err
	})
}

// classTest returns the NetworkFence by which Holdfast tests the lab's NetworkFenceClass.
func classTest() *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "csiaddons.openshift.io/v1alpha1", "kind": "NetworkFence",
		"metadata": map[string]any{"name": blocklist.LiftTestName(lab.CephClass)}}}
}

// SetFenceUser gives the NetworkFenceClass another user of Ceph, and deletes the result of its test, which Holdfast would repeat
// only after ten minutes.
func (s *Cluster) SetFenceUser(ctx context.Context, user lab.CephUser) error {
	return errors.Join(s.Lab.SetFenceUser(ctx, user), client.IgnoreNotFound(s.Client.Delete(ctx, classTest())))
}

// BannedRanges returns the ranges on Ceph's blocklist. Ceph's own entries for single clients are left out, and so is
// the address that the test of the class bans for a moment.
func (s *Cluster) BannedRanges(ctx context.Context) (ranges []string, err error) {
	list, err := s.Lab.Ceph(ctx, "osd", "blocklist", "ls")
	for entry := range strings.FieldsSeq(list) {
		if cidr, found := strings.CutPrefix(entry, "cidr:"); found && !strings.HasPrefix(cidr, "192.0.2.") {
			ranges = append(ranges, strings.Replace(cidr, ":0/", "/", 1))
		}
	}
	return ranges, err
}

// SetBlocklistLevel makes Ceph's blocklist the second level of the FencingProfile, after the BMCs, or takes that level away.
func (s *Cluster) SetBlocklistLevel(ctx context.Context, on bool) error {
	profile := &v1alpha1.FencingProfile{}
	if err := s.Client.Get(ctx, client.ObjectKey{Name: "lab"}, profile); err != nil {
		return err
	}
	before := profile.DeepCopy()
	profile.Spec.MinimumProof, profile.Spec.Levels = "", profile.Spec.Levels[:1]
	if on {
		profile.Spec.MinimumProof = v1alpha1.MinimumProofDetached
		profile.Spec.Levels = append(profile.Spec.Levels, v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{{Name: "blocklist", Blocklist: &v1alpha1.BlocklistMethod{}}}})
	}
	return s.Client.Patch(ctx, profile, client.MergeFrom(before))
}

// PlayMapping writes the record that a witness agent would write if the app's volume on Ceph were an image that the host's kernel has
// mapped. The returned function removes it.
func (a *App) PlayMapping(ctx context.Context, host *lab.Host) (remove func(context.Context) error, err error) {
	pod, err := a.CurrentPod(ctx)
	if err != nil {
		return nil, err
	}
	config := rest.CopyConfig(a.cluster.config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:" + manifest.Namespace + ":" + manifest.Name,
		Extra: map[string][]string{"authentication.kubernetes.io/node-name": {host.Name()}}}
	agent, err := client.New(config, client.Options{Scheme: a.cluster.Client.Scheme()})
	if err != nil {
		return nil, err
	}
	annotate := func(ctx context.Context, value string) error {
		lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: manifest.Namespace, Name: host.Name()}}
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%s}}}`, wire.AnnotationMappings, value)
		return agent.Patch(ctx, lease, client.RawPatch(types.MergePatchType, patch), client.FieldOwner("lab"))
	}
	record := wire.FormatMappings([]wire.Mapping{{Cluster: a.cluster.Lab.CephID(), Address: host.Address(), Mounts: []string{string(pod.UID) + "/" + a.Volume()}}})
	return func(ctx context.Context) error { return annotate(ctx, "null") }, annotate(ctx, fmt.Sprintf("%q", record))
}

// AwaitMovesInTheDark waits until the app's pod would leave the host if that died together with its BMC, and returns the forecast.
func (a *App) AwaitMovesInTheDark(ctx context.Context, host *lab.Host) (*v1alpha1.Forecast, error) {
	g, err := a.AwaitGuard(ctx, "the forecast that "+a.Name+" leaves a dark "+host.Name(), func(g *v1alpha1.GuardedStatefulApp) bool {
		f := g.Status.IfHostGoesDark
		return f != nil && f.Host == host.Name() && f.Outcome == v1alpha1.OutcomeMoves
	})
	if err != nil {
		return nil, err
	}
	return g.Status.IfHostGoesDark, nil
}

// WantProofByBan ends the test unless the host's open incident has Ceph's blocklist as its proof, and Ceph bans this host alone.
func (s *Stage) WantProofByBan(host *lab.Host) {
	s.T.Helper()
	status := s.OpenIncident(host, "a proof", func(i *v1alpha1.HostIncident) bool { return i.Status.Proof != nil }).Status
	proven := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionProofEstablished)
	if status.Proof.Strength != v1alpha1.ProofDetached || proven == nil || proven.Reason != v1alpha1.ReasonBlocklisted {
		s.Must(fmt.Errorf("the proof is %+v with the condition %+v, want Detached and Blocklisted", status.Proof, proven))
	}
	if after := status.AfterProof; after == nil || len(after.Bans) != 1 || after.Bans[0].State != v1alpha1.BanInForce {
		s.Must(fmt.Errorf("the incident has %+v, want one ban in force", after))
	}
	s.WantBanned(host)
}

// WantBanned ends the test unless Ceph bans exactly these hosts.
func (s *Stage) WantBanned(hosts ...*lab.Host) {
	s.T.Helper()
	ranges, err := s.BannedRanges(s.Wait())
	s.Must(err)
	var want []string
	for _, h := range hosts {
		want = append(want, h.Address()+"/32")
	}
	if !slices.Equal(slices.Sorted(slices.Values(ranges)), slices.Sorted(slices.Values(want))) {
		s.Must(fmt.Errorf("Ceph's blocklist has %v, want %v", ranges, want)) //nolint:staticcheck // Ceph is a name
	}
}
