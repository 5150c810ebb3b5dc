// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sizes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/setup"
	"github.com/holdfast-dev/holdfast/controllers/fencingprofile"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

func bmcAddress(n int) string { return fmt.Sprintf("bmc-%04d.dc1.example.com", n) }

// bmcProfile lists the BMCs of all nodes, with one account.
func bmcProfile(nodes int) *v1alpha1.FencingProfile {
	d := &v1alpha1.DeviceMethod{Driver: "redfish", CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmcs"}}
	for n := range nodes {
		d.Hosts = append(d.Hosts, v1alpha1.HostDevice{NodeName: nodeName(n), Address: bmcAddress(n)})
	}
	return &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "bmcs"}, Spec: v1alpha1.FencingProfileSpec{CheckEverySeconds: 60,
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelOSStable: "linux"}},
		Levels:       []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "redfish", TimeoutSeconds: 15, Device: d}}}}}}
}

var fingerprint = strings.Repeat("AB:", 32)[:95]

// bmcs read On once their certificates are pinned.
type bmcs struct{ fencing.Driver }

func (bmcs) Observe(_ context.Context, t fencing.Target) (fencing.Reading, error) {
	if t.Options[redfish.OptionCertificateSHA256] == "" {
		return fencing.Reading{}, fmt.Errorf("GET /redfish/v1/Systems at %s: %w: set certificateAuthority for its authority, "+
			"or %s to %s if that is the device's: x509: certificate signed by unknown authority",
			t.Address, &fencing.UntrustedCertificateError{SHA256: fingerprint}, redfish.OptionCertificateSHA256, fingerprint)
	}
	return fencing.Reading{Power: fencing.PowerOn, Identity: t.Identity}, nil
}

// pin reconciles a profile and pins the certificates that its status shows, in each round. It returns their number.
func pin(t *testing.T, p *v1alpha1.FencingProfile, nodes, rounds int) (pinned int) {
	objects := []client.Object{p, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "holdfast-system", Name: "bmcs"},
		Data: map[string][]byte{"username": []byte("u"), "password": []byte("p")}}}
	for n := range nodes {
		objects = append(objects, newNode(n))
	}
	c, wall := newCluster(t, objects...), clocktesting.NewFakeClock(time.Unix(1e9, 0))
	clock := monotonic.NewClock(wall)
	r := &fencingprofile.Reconciler{Client: c, Live: c.api, Clock: clock, Leases: observation.NewLeases(clock), CallDeadline: time.Hour,
		Devices: &power.Devices{Clock: clock, Secrets: c, Cache: c, Namespace: "holdfast-system", Drivers: power.DriversOf(fencing.Registry{"redfish": bmcs{redfish.New()}})}}
	for round := range rounds {
		_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(p)})
		must(t, err)
		must(t, c.api.Get(t.Context(), client.ObjectKeyFromObject(p), p))
		untrusted := setup.Untrusted(p)
		for _, certificate := range untrusted {
			certificate.Pin()
		}
		if size := admission.JSONSize(p); size > etcdLimit-64*kib || len(p.Status.Readiness) != int(p.Status.Hosts) || len(admission.Excesses(p)) > 0 {
			t.Fatalf("round %d: the profile has %d bytes and %d entries: %v", round, size, len(p.Status.Readiness), admission.Excesses(p))
		}
		pinned += len(untrusted)
		p.Generation++
		must(t, c.put(p))
		wall.Step(time.Minute)
	}
	return pinned
}

func isShortened(p *v1alpha1.FencingProfile) bool {
	return strings.Contains(meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady).Message, "shortened")
}

// TestProfileHoldsTheLargestCluster has the first and the last rounds of pinning, between which the spec only grows.
func TestProfileHoldsTheLargestCluster(t *testing.T) {
	p := bmcProfile(5000)
	if pinned := pin(t, p, 5000, 1); pinned < 500 || !isShortened(p) {
		t.Errorf("%d certificates were shown at first: %+v", pinned, p.Status.Conditions)
	}
	for i := range hostsOf(p)[:4980] {
		hostsOf(p)[i].Options = map[string]string{redfish.OptionCertificateSHA256: fingerprint}
	}
	if pinned := pin(t, p, 5000, 2); pinned != 20 || p.Status.Ready != 5000 {
		t.Errorf("%d certificates were shown at last, and %d nodes are ready", pinned, p.Status.Ready)
	}
}

// planned returns the profiles that setup writes for a list of these nodes, by name.
func planned(t *testing.T, listed []int, stored ...client.Object) map[string]*v1alpha1.FencingProfile {
	var nodes []corev1.Node
	var rows strings.Builder
	rows.WriteString("node,bmc\n")
	for _, n := range listed {
		fmt.Fprintf(&rows, "%s,%s\n", nodeName(n), bmcAddress(n))
		nodes = append(nodes, *newNode(n))
	}
	list, err := bmclist.Read(strings.NewReader(rows.String()), nodes)
	must(t, err)
	// setup reads objects without their types, which the store cannot serve. The fake client knows no selectors for fields.
	withoutSelector := func(ctx context.Context, c client.WithWatch, list client.ObjectList, _ ...client.ListOption) error {
		return c.List(ctx, list)
	}
	api := fake.NewClientBuilder().WithScheme(newCluster(t).scheme).WithObjects(stored...).WithInterceptorFuncs(interceptor.Funcs{List: withoutSelector}).Build()
	plan, err := setup.Make(t.Context(), api, nodes, setup.Options{BMCs: list, Driver: "redfish"})
	must(t, err)
	profiles := map[string]*v1alpha1.FencingProfile{}
	for _, o := range plan.Objects {
		if p := (&v1alpha1.FencingProfile{}); o.GetKind() == "FencingProfile" {
			must(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, p))
			profiles[p.Name] = p
		}
	}
	for i := range nodes {
		n, selecting := &nodes[i], 0
		for _, p := range profiles {
			if fenceprofile.Selects(p, n) {
				if selecting++; !slices.ContainsFunc(hostsOf(p), func(h v1alpha1.HostDevice) bool { return h.NodeName == n.Name }) {
					t.Fatalf("profile %s selects %s, and does not list it", p.Name, n.Name)
				}
			}
		}
		if selecting != 1 {
			t.Fatalf("%d profiles select %s", selecting, n.Name)
		}
	}
	return profiles
}

func hostsOf(p *v1alpha1.FencingProfile) []v1alpha1.HostDevice {
	return p.Spec.Levels[0].Methods[0].Device.Hosts
}

func span(from, to int) (all []int) {
	for n := from; n < to; n++ {
		all = append(all, n)
	}
	return all
}

func TestSetupDividesALongList(t *testing.T) {
	profiles := planned(t, span(0, 5000))
	p := profiles["bmcs"]
	if len(profiles) != 5 || len(hostsOf(p)) != 1000 {
		t.Fatalf("%d profiles, and the first has %d nodes", len(profiles), len(hostsOf(p)))
	}
	for n, h := range hostsOf(p) {
		p.Status.Verified = append(p.Status.Verified, v1alpha1.VerifiedDevice{NodeName: h.NodeName, Method: "redfish", Device: h.Address, SystemUUID: uuid(n),
			At: metav1.Unix(1e9, 0), OffMilliseconds: 1000})
	}
	if pinned := pin(t, p, 1000, 2); pinned != 1000 || p.Status.Ready != 1000 || isShortened(p) {
		t.Errorf("%d nodes are pinned, and %d ready: %+v", pinned, p.Status.Ready, p.Status.Conditions)
	}
}

func TestSetupMovesNoNodeToAnotherProfile(t *testing.T) {
	first := bmcProfile(1500) // of an earlier version
	first.Spec.Apps.PreventFence = v1alpha1.RightDeny
	hostsOf(first)[1499].Options = map[string]string{redfish.OptionCertificateSHA256: "pinned"}
	profiles := planned(t, span(0, 1502), first)
	second := profiles["bmcs-part-2"]
	if kept := hostsOf(profiles["bmcs"]); len(kept) != 1500 || len(kept[1499].Options) != 1 || len(hostsOf(second)) != 2 || second.Spec.Apps != first.Spec.Apps {
		t.Fatalf("the first profile has %d nodes, and the second is %+v", len(kept), second.Spec)
	}
	profiles = planned(t, span(1000, 1503), profiles["bmcs"], second)
	if a, b := len(hostsOf(profiles["bmcs"])), len(hostsOf(profiles["bmcs-part-2"])); a != 501 || b != 2 {
		t.Errorf("the profiles have %d and %d nodes", a, b)
	}
}

func TestLookUpAmongLongSelectors(t *testing.T) {
	p := bmcProfile(5000)
	p.Spec.NodeSelector = metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
		{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpIn, Values: numbered(5000, "worker-%04d.dc1.example.com")}}}
	c, node := newCluster(t, p), newNode(4999)
	if bytes := allocated(func() {
		_, err := fenceprofile.Of(t.Context(), c, node)
		must(t, err)
	}); bytes > 64*kib {
		t.Errorf("one look-up allocates %d KiB", bytes/kib)
	}
}
