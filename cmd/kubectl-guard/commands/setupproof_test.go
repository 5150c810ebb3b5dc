// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
)

const (
	withBlocklist, withWatchdog = " --proof blocklist", " --proof watchdog"
	ownProfile                  = "spec: {nodeSelector: {matchLabels: {kubernetes.io/hostname: node-1}}, levels: [{methods: [{name: blocklist, device: {driver: ec2}}]}]}"
)

var appPatch = regexp.MustCompile(`\$ kubectl -n (\S+) patch gsa (\S+) --type merge -p '(.*)'`)

// followPatches runs the commands for apps of the last output.
func (s *site) followPatches() {
	for _, found := range appPatch.FindAllStringSubmatch(s.out, -1) {
		s.stored["GuardedStatefulApp "+found[1]+"/"+found[2]].Object["spec"] = s.parse(found[3])["spec"]
	}
}

// deployAsRelease marks the objects of the last file as Helm does.
func (s *site) deployAsRelease(name string) {
	for _, key := range s.applied {
		annotations := s.stored[key].GetAnnotations()
		if annotations == nil {
			annotations = map[string]string{}
		}
		annotations["meta.helm.sh/release-name"], annotations["meta.helm.sh/release-namespace"] = name, "default"
		s.stored[key].SetAnnotations(annotations)
	}
}

// saysFirst checks the beginning of what the terminal shows.
func (s *site) saysFirst(words string) {
	s.t.Helper()
	if !strings.HasPrefix(wrapping.ReplaceAllString(s.errOut, " "), "# What prevents a failover\n# - "+words) {
		s.t.Errorf("the terminal does not begin with %q:\n%s", words, s.errOut)
	}
}

func newRookSite(t *testing.T) *site {
	s := newSite(t, "", "")
	s.addCeph("rbd", "cephfs")
	s.addClass("rbd", "rbd", "one", "rook-csi-rbd-provisioner")
	return s
}

func (s *site) addClass(name, kind, cluster, secret string) {
	s.add("StorageClass /"+name, fmt.Sprintf(`provisioner: %s.csi.ceph.com, parameters: {clusterID: %s,
		csi.storage.k8s.io/provisioner-secret-name: '%s', csi.storage.k8s.io/provisioner-secret-namespace: ceph}`, kind, cluster, secret))
}

func TestSetupTakesProofsAsPeopleTypeThem(t *testing.T) {
	s := newRookSite(t)
	for _, typed := range [][]string{{"blocklist,watchdog"}, {"Watchdog", "--proof=BLOCKLIST"}, {" block-list, watchdog, "}, {"blocklist,", "watchdog"}, {"watchdog blocklist watchdog"}} {
		if code := s.run(append([]string{"setup", "--proof"}, typed...)...); code != 0 {
			t.Errorf("%q ends with %d: %s", typed, code, s.errOut)
		}
		s.says("contactSeconds: 90", "blocklist: {}", "minimumProof: Detached", "no: minimumProof: SelfFenced\n")
	}
	for _, flags := range []string{"--proof=", "--proof=,", "--proof Detached", "--proof blocklist,bmc", "--proof blocklist servers.csv"} {
		s.expect(cluster.CodeUsage, "setup "+flags, "there is no --proof", "blocklist, watchdog")
	}
	s.expect(cluster.CodeUsage, "setup blocklist", "--help")
	for _, proof := range []string{withBlocklist, withWatchdog} {
		s.expect(cluster.CodeUsage, "setup --witness-agents=false"+proof, "needs the witness agents")
	}
}

func TestSetupFencesRookWithoutBMCs(t *testing.T) {
	s := newRookSite(t)
	s.add("GuardConfig /cluster", "metadata: {generation: 2}, spec: {}")
	s.add("GuardedStatefulApp shop/db", "")
	s.add("GuardedStatefulApp shop/done", "spec: {onHostLoss: {minimumProof: Detached}}")
	s.addNode(4, "node-role.kubernetes.io/control-plane: ''", "spec: {taints: [{key: node-role.kubernetes.io/control-plane, effect: NoSchedule}]}")
	s.setUp("")
	s.says("Nothing can fence", "all on Ceph RBD", "kubectl guard setup --proof blocklist", "no: blocklist: {}", "no: minimumProof: Detached", "no: enabled: true")
	s.sync(withBlocklist)
	s.says("Apply this file", "into each new GuardedStatefulApp", "also accepts the stronger proofs SelfFenced and Attested", "-n shop patch gsa db", "mode Enforce",
		"With onHostLoss.minimumProof Detached", "after Ceph has banned", "cephfs.csi.ceph.com, csi.example.com gets no such proof", "No device can fence node-1, node-2, node-3.",
		"enabled: true", "blocklist: {}", "minimumProof: Detached", "operator: DoesNotExist", "provisioner: rbd", "kind: ClusterRoleBinding",
		"no: Nothing can fence", "no: gsa done", "no: osd blocklist", "no: every fence device", "no: watchdog:")
	s.followPatches()
	s.addNode(5, "", "")
	s.sync("")
	s.says("into each new GuardedStatefulApp", "after Ceph has banned", "blocklist: {}", "no: Apply this file", "no: patch gsa", "no: mode Enforce", "no: Nothing can fence")
	s.setUp("--witness-agents=false")
	s.says("fences no node, because it needs the witness agents", "Nothing can fence", "blocklist: {}", "no: after Ceph has banned")
}

func TestSetupPromisesNoBanThatAProfileRefuses(t *testing.T) {
	s := newRookSite(t)
	s.sync(withBlocklist)
	at(s.stored["FencingProfile /blocklist"].Object, "spec").(fields)["minimumProof"] = "PowerOff"
	s.setUp("")
	s.says("a ban is not accepted as proof", "minimumProof: PowerOff", "no: after Ceph has banned")
}

func TestSetupPutsBMCsBeforeTheBlocklist(t *testing.T) {
	for profile, runs := range map[string][]string{"bmcs": {"LIST", withBlocklist, "LIST"}, "blocklist": {withBlocklist, "LIST"}} {
		s := newRookSite(t)
		for _, flags := range runs {
			s.sync(strings.Replace(flags, "LIST", s.file(threeBMCs), 1))
		}
		s.says("typically", "after Ceph has banned", "no: What prevents", "no: removes or replaces", "no: No device can fence")
		if o := s.stored["FencingProfile /"+profile].Object; at(o, "spec", "levels", 0, "methods", 0, "device") == nil || at(o, "spec", "levels", 1, "methods", 0, "blocklist") == nil {
			t.Errorf("after %q:\n%s", runs, s.out)
		}
	}
}

func TestSetupListsTheProofForOthersProfiles(t *testing.T) {
	s := newRookSite(t)
	s.add("FencingProfile /mine", ownProfile)
	s.setUp(withWatchdog)
	s.says(`patch fencingprofile mine --type json -p '[{"op":"add","path":"/spec/minimumProof","value":"SelfFenced"}]'`, "no: kind: FencingProfile")
	s.sync(withBlocklist + s.file("node,bmc\nnode-2,192.0.2.2\n"))
	s.says("patch fencingprofile mine", `"/spec/levels/-","value":{"methods":[{"name":"blocklist-ceph","blocklist":{}}]}`, `"value":"Detached"`,
		"name: bmcs", "blocklist: {}", "- node-2", "name: blocklist", "- node-3", "no: name: mine", "no: Two FencingProfiles")
	s.add("FencingProfile /mine", "spec: {minimumProof: Detached, nodeSelector: {matchLabels: {kubernetes.io/hostname: node-1}}, levels: [{methods: [{name: a, blocklist: {}}]}]}")
	s.addNode(4, "", "")
	s.setUp("")
	s.says("Nothing can fence node-4")
	s.setUp(withBlocklist)
	s.says("- node-3\n      - node-4\n", "no: patch fencingprofile", "no: Nothing can fence")
}

func TestSetupTakesTheBlocklistForNoDevice(t *testing.T) {
	s := newSite(t, "", "spec: {providerID: 'metal3://machines/NAME/a'}")
	s.addCeph("rbd")
	s.setUp(withBlocklist + s.file(threeBMCs))
	s.says("Metal3 may power node-1, node-2, node-3 on again", "no: typically")
}

func TestSetupSaysFirstWhyAProofIsImpossible(t *testing.T) {
	for why, change := range map[string]func(*site){
		"the cluster has no StorageClass of Ceph RBD": func(s *site) { delete(s.stored, "StorageClass /rbd") },
		"every StorageClass of Ceph RBD has mounter":  func(s *site) { at(s.stored["StorageClass /rbd"].Object, "parameters").(fields)["mounter"] = "rbd-nbd" },
		"it needs witness agents":                     func(s *site) { delete(s.stored, "ServiceAccount holdfast-witness/holdfast-witness") },
	} {
		s := newRookSite(t)
		delete(s.stored, "Node /node-3")
		change(s)
		s.setUp(withBlocklist)
		s.saysFirst("--proof blocklist changes nothing, because " + why)
		s.says("no: kind: FencingProfile")
	}
	for _, c := range []struct{ labels, provider, why string }{
		{"kubernetes.io/arch: arm64", "", "has the architecture arm64"}, {"", "aws:///a/NAME", "is virtual"}, {"", "openstack:///NAME", "is virtual"},
		{"feature.node.kubernetes.io/cpu-cpuid.HYPERVISOR: 'true'", "", "is virtual"},
	} {
		s := newSite(t, c.labels, "spec: {providerID: '"+c.provider+"'}")
		s.setUp(withWatchdog)
		s.saysFirst("--proof watchdog changes nothing, because a watchdog is a proof only on a physical x86 machine: node-1 " + c.why)
		s.says("no: watchdog:")
		s.addNode(1, "", "")
		s.setUp(withWatchdog)
		s.saysFirst("Some nodes get no proof from a watchdog, which needs a physical x86 machine: node-2 " + c.why)
		s.says("Nothing can fence node-2, node-3", "watchdog:")
	}
}

func TestSetupAsksForCSIAddonsBeforeTheFile(t *testing.T) {
	s := newSite(t, "", "")
	s.addCeph()
	s.client = interceptor.NewClient(nil, interceptor.Funcs{Get: s.get, List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
		if into.GetObjectKind().GroupVersionKind().Group == "csiaddons.openshift.io" {
			return &meta.NoKindMatchError{}
		}
		return s.list(ctx, c, into, options...)
	}})
	s.sync(withBlocklist)
	s.says("1. Install csi-addons", "Apply this file", "Run the sidecar", "kind: NetworkFenceClass", "name: holdfast-blocklist")
	s.setUp("")
	s.says("Install csi-addons", "Then run this command again", "blocklist: {}", "no: after Ceph has banned")
}

func TestSetupChoosesAClassByItsDriver(t *testing.T) {
	s := newRookSite(t)
	s.addClass("a-files", "cephfs", "two", "admin")
	s.addClass("b-of-tenants", "rbd", "two", "${pvc.name}")
	s.addClass("c-blocks", "rbd", "two", "admin")
	s.setUp("")
	s.says("name: holdfast-rbd", "name: holdfast-c-blocks", "no: provisioner: cephfs")

	s = newSite(t, "", "")
	s.addCeph("cephfs")
	s.sync("")
	s.says("provisioner: cephfs", "no: provisioner: rbd")
	for _, flags := range []string{withBlocklist, ""} {
		s.sync(flags)
		s.says("sidecar of csi-addons with the CSI driver rbd.csi.ceph.com", "provisioner: rbd")
		s.says("provisioner: cephfs")
	}
}

func TestSetupNamesTheRightsOfTheCephUser(t *testing.T) {
	const right = `mon 'allow command "osd blocklist"'`
	s := newSite(t, "", "")
	s.addCeph("cephfs")
	s.setUp("")
	s.says(right + " and mds 'allow *'")
	s.addCeph("rbd")
	s.addClass("rbd", "rbd", "one", "csi-rbd-secret")
	s.sync(s.file(threeBMCs))
	s.says(right, "the Secret ceph/csi-rbd-secret", "the-rights-of-the-ceph-user", "no: mds")
	for lift, want := range map[blocklist.Lift][]string{
		"":                       {right, "5s for the blocklist"},
		blocklist.LiftFails:      {right, "Its last test has failed", "no: 5s for the blocklist"},
		blocklist.LiftUnanswered: {"Repair csi-addons", "no: " + right, "no: 5s for the blocklist"},
		blocklist.LiftWorks:      {"5s for the blocklist", "no: " + right},
	} {
		record, err := json.Marshal(blocklist.Record{Clients: []blocklist.Client{{Class: "holdfast-rbd", Lift: lift}}})
		if err != nil {
			t.Fatal(err)
		}
		s.stored["Node /node-2"].SetAnnotations(map[string]string{v1alpha1.AnnotationStorageClients: string(record)})
		s.setUp("")
		s.says(want...)
	}
}

func TestSetupLeadsThroughTheWatchdog(t *testing.T) {
	s := newSite(t, "", "")
	s.add("GuardedStatefulApp shop/db", "")
	s.add("GuardedStatefulApp shop/done", "spec: {onHostLoss: {minimumProof: Attested}}")
	s.setUp(withWatchdog)
	s.says("Wait for the witness agents", "Their watchdogs", "no: Replace the witness agents", "no: kind: FencingProfile", "no: Nothing can fence")
	s.sync(s.file(threeBMCs))
	s.sync(withWatchdog)
	// The guide has 297 s and 198 s until the proof, to which the forecast adds a second.
	s.says("watchdog0/identity", "RebootWatchdogSec=0", "Apply this file", "Replace the witness agents", "WitnessesReady", "patch gsa db", "SelfFenced", "typically",
		"4m58s for the reset by the watchdog", `changes spec.minimumProof from "PowerOff" to "SelfFenced"`, "contactSeconds: 90", "- IDENTITY", "timeoutSeconds: 30", "no: gsa done")
	s.followPatches()
	s.sync("")
	s.says("No watchdog is armed", "watchdog0/identity", "no: patch gsa", "no: Apply this file")

	watchdog := at(s.stored["GuardConfig /cluster"].Object, "spec", "witness", "watchdog").(fields)
	watchdog["identities"] = []any{"SP5100 TCO timer"}
	for status, want := range map[string]string{
		"reason: RollingOut, message: an agent that holds a watchdog": "Replace the witness agents",
		"reason: WatchdogsUnarmed, message: why":                      "Mend what the condition",
		"reason: WitnessesReady, message: 3 agents are ready":         "no: WitnessesReady",
	} {
		s.stored["GuardConfig /cluster"].Object["status"] = s.parse("{conditions: [{type: WitnessesReady, " + status + "}]}")
		s.setUp("")
		s.says(want, "3m19s for the reset by the watchdog", "no: watchdog0/identity")
	}
	watchdog["contactSeconds"] = 20.0
	at(s.stored["FencingProfile /bmcs"].Object, "spec").(fields)["minimumProof"] = "Detached"
	s.setUp(withWatchdog)
	s.says("keeps its times", "contactSeconds: 20", "minimumProof: Detached", "no: Apply this file")
}

func TestSetupLimitsTheCommandsForApps(t *testing.T) {
	s := newRookSite(t)
	for i := range 53 {
		s.add(fmt.Sprint("GuardedStatefulApp shop/db-", i), "")
	}
	s.sync(withBlocklist)
	s.says("again for 3 more apps")
	s.followPatches()
	if s.setUp(""); len(appPatch.FindAllString(s.out, -1)) != 3 {
		t.Errorf("the second run lacks the other three apps:\n%s", s.out)
	}
}

func TestSetupKeepsItsOwnHelmRelease(t *testing.T) {
	for _, withConfig := range []bool{true, false} {
		s := newRookSite(t)
		s.add("Lease rook/external-attacher-leader-rbd-csi-ceph-com", "")
		s.add("Lease storage/external-attacher-leader-csi-example-com", "")
		s.grant("storage", "attacher", ofAttacher)
		s.add("RoleBinding storage/holdfast-csi-leases", "metadata: {annotations: {meta.helm.sh/release-name: holdfast, meta.helm.sh/release-namespace: holdfast-system}}")
		s.sync(withBlocklist)
		before := len(s.applied)
		if s.deployAsRelease("holdfast"); !withConfig {
			s.stored["GuardConfig /cluster"].SetAnnotations(map[string]string{"setup.holdfast.dev/namespaces": "holdfast-system,rook"})
		}
		s.stored["ClusterRoleBinding /holdfast-blocklist"].SetLabels(map[string]string{"app.kubernetes.io/managed-by": "Helm", "fleet.cattle.io/managed-by-kind": "gitrepo"})
		delete(s.stored, "Lease rook/external-attacher-leader-rbd-csi-ceph-com")
		if s.sync(""); len(s.applied) != before {
			t.Errorf("%d of %d objects are left:\n%s", len(s.applied), before, s.out)
		}
		s.says("storage/holdfast-csi-leases belongs to a Helm release", "no: Apply this file", "no: helm.sh", "no: managed-by")
	}
}
