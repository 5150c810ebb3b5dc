// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// addCopies adds apps like the recorded one, each in a namespace of its own.
func (b *bench) addCopies(n int, change func(int, *v1alpha1.GuardedStatefulAppStatus)) {
	b.t.Helper()
	for i := range n {
		app := b.objects.App.DeepCopy()
		app.Namespace, app.ResourceVersion = fmt.Sprint("team-", i), ""
		change(i, &app.Status)
		if err := b.client.Create(b.t.Context(), app); err != nil {
			b.t.Fatal(err)
		}
	}
}

func TestViewsOfManyAppsFitOnAScreen(t *testing.T) {
	b := newBench(t, "kubelet dies")
	const fix = "kubectl patch deployment wiki -n blog --type merge -p " + `'{"spec": {"strategy": {"type": "Recreate", "rollingUpdate": null}}}'`
	b.addCopies(60, func(i int, st *v1alpha1.GuardedStatefulAppStatus) {
		st.Findings = []v1alpha1.Finding{{Reason: "SomeAdvice", Message: fmt.Sprint("for app ", i)},
			{Reason: v1alpha1.ReasonRolloutWaits, Message: strings.Repeat("its rollout waits ", 20), Fix: fix, BlocksPods: true}}
		st.Members[0].IfHostDies.Message += fmt.Sprint(", by app ", i)
		if i%2 == 0 {
			st.Incident, st.Host = b.objects.Incident.Name, "node-3"
			st.DownSince = new(metav1.NewMicroTime(b.now.Add(-time.Duration(i) * time.Minute)))
		}
	})
	for command, words := range map[string][]string{
		"status": {"61 stateful workloads: 61 guarded", "30 down.\n\nDown\n  With node-3: team-58/orders-db (58m)", "and 27 more", "Held: 61 pods",
			"RolloutWaits: ", "and 57 more", " " + fix + "\n", "SomeAdvice: "},
		"explain node-3":               {"Restart the node's kubelet", "61 pods, such as"},
		"maintenance node-3 --dry-run": {"OpenIncident: node-3", "Held: ", "and 58 more"},
	} {
		b.run(strings.Fields(command)...)
		lines := strings.Split(b.out, "\n")
		isTooLong := func(line string) bool { return len(line) > 160 }
		isMissing := func(part string) bool { return !strings.Contains(b.out, part) }
		if len(lines) > 40 || slices.ContainsFunc(lines, isTooLong) || slices.ContainsFunc(words, isMissing) {
			t.Errorf("kubectl guard %s should fit on a screen, and say %q:\n%s", command, words, b.out)
		}
	}
	b.expect(0, "status -o wide", "team-0/orders-db", "team-59/orders-db", "IF IT DIED")
}

func TestMaintenanceSaysWhatStandsAgainstIt(t *testing.T) {
	b := newBench(t)
	b.expect(0, "maintenance node-3 --dry-run", "Nothing stands against taking node-3 down")
	b.addCopies(1, func(_ int, st *v1alpha1.GuardedStatefulAppStatus) {
		st.Members[0].IfHostDies.LacksRoom = true
		st.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonEvictionForbidden, Message: "a budget refuses"}}
	})
	b.expect(cluster.CodeCheckFailed, "maintenance node-3 --dry-run --yes --for 1h", "NoRoom: team-0/orders-db-0", "EvictionForbidden: ", "a budget refuses")
	b.expect(cluster.CodeNotNeeded, "maintenance node-3 --end --yes", "is not in maintenance")
	b.expect(cluster.CodeCheckFailed, "maintenance node-3 --dry-run -n shop", "NotKnown")
	b.expect(cluster.CodeUsage, "maintenance node-3 --dry-run --end", "say either")
	b.expect(0, "maintenance node-3 --for 1h --yes", "NoRoom: ", "announced")
}

func TestTimelineSince(t *testing.T) {
	b := newBench(t, "kubelet dies")
	h := b.objects.Incident
	change := func(do func()) {
		do()
		if err := b.client.Update(t.Context(), h); err != nil {
			t.Fatal(err)
		}
	}
	change(func() {
		h.CreationTimestamp, h.Status.Cause = metav1.NewTime(b.now.Add(-5*time.Minute)), v1alpha1.CauseKubeletDown
		h.Status.Outages = []v1alpha1.Outage{{App: "shop/orders-db", State: v1alpha1.OutageServing}, {App: "blog/wiki", State: v1alpha1.OutageServing}}
	})
	b.run("timeline", "--since", "1m", "-n", "blog")
	if strings.Contains(b.out, "shop") || !strings.Contains(b.out, "blog/wiki") {
		t.Errorf("for one namespace, the timeline says: %s", b.out)
	}
	b.expect(0, "timeline --since 1m", "2026-12-24 03:00:00 UTC, node-3-2f0b7f6e-1: The kubelet of node-3 has been down for", "shop/orders-db")
	b.expect(0, "timeline --since 1m -n team-0", "No incident")
	b.expect(0, "timeline --since 1m -o json", `"incidents": [`, `"cause": "KubeletDown"`)
	for _, wrong := range []string{"--since 7d", "--since 0", "--since 1h node-3", "--since 1h -o html", ""} {
		b.expect(cluster.CodeUsage, "timeline "+wrong, "see kubectl guard timeline --help")
	}
	change(func() {
		h.Status.Step, h.Status.NextReportAt = v1alpha1.StepClosed, new(metav1.NewTime(h.CreationTimestamp.Add(75*time.Second)))
	})
	b.now = b.now.Add(13 * time.Hour)
	b.expect(0, "timeline --since 12h", "No incident")
	b.expect(0, "timeline --since 14h", "The kubelet of node-3 was down for 75 s")
}
