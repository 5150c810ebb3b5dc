// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/admission"
)

// TestSetupCanAlwaysBeRunAgain draws a cluster, a list and flags, and applies the output. People and programs then change the
// cluster, and setup runs with fewer flags. The name of a subtest is its seed.
func TestSetupCanAlwaysBeRunAgain(t *testing.T) {
	for seed := range uint64(120) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := drawSite(t, seed)
			first, byHelm := d.drawFlags(), d.stored[helmsObjects[0]] != nil
			d.applySecrets(first)
			d.sync(first.String())
			d.wantSoundProfiles()
			d.wantOthersLeftAlone(byHelm)
			d.wantOnlyAskedProofs(first)
			d.followPatches()
			for range d.IntN(6) {
				d.changeByHand()
			}
			d.changeByItself()

			second, before := d.fewer(first), d.values()
			d.wantTenantsIgnored(second)
			d.sync(second.String())
			d.wantOnlyAskedChanges(before, second)
			d.wantSoundProfiles()
			d.wantOthersLeftAlone(byHelm)

			d.followPatches()
			settled := d.values()
			d.sync("")
			d.says("no: Apply this file", "no: removes or replaces", "no: Wait for the witness agents", "no: Wait until every fence device",
				"no: Let the apps accept", "no: Wait for that test", "no: Replace the witness agents", "no: systemctl")
			if !reflect.DeepEqual(settled, d.values()) {
				t.Errorf("a third run changes the cluster:\n%s", d.out)
			}
		})
	}
}

// drawn is a site with its dice.
type drawn struct {
	*site
	*rand.Rand
	nodes     int
	namespace string
	// againstList has the nodes of whose BMCs somebody has changed what the list says.
	againstList map[any]bool
	// removed is the name of a Node that was deleted, or empty.
	removed string
}

func (d *drawn) maybe() bool { return d.IntN(2) == 0 }

func (d *drawn) oneOf(all ...string) string { return all[d.IntN(len(all))] }

var helmsObjects = []string{"RoleBinding storage/holdfast-csi-leases", "RoleBinding machines/holdfast-metal3", "ClusterRoleBinding /holdfast-blocklist"}

// toolsLabel is one that a tool puts on the objects that it applies.
const toolsLabel = "kustomize.toolkit.fluxcd.io/name"

// wantOthersLeftAlone checks that the last file has no object of Helm, and no label of a tool that Prometheus cannot need.
func (d *drawn) wantOthersLeftAlone(byHelm bool) {
	for _, key := range d.applied {
		o := d.stored[key]
		if byHelm && slices.Contains(helmsObjects, key) || o.GetLabels()[toolsLabel] != "" && !strings.HasPrefix(o.GetAPIVersion(), "monitoring.") {
			d.t.Errorf("the file takes over what others keep of the %s:\n%s", key, d.out)
		}
	}
}

func drawSite(t *testing.T, seed uint64) *drawn {
	d := &drawn{site: newSite(t, "", ""), Rand: rand.New(rand.NewPCG(seed, 0))} //nolint:gosec // a seed repeats the case
	d.againstList = map[any]bool{}
	d.nodes, d.namespace = 3+d.IntN(3), d.oneOf(admission.DefaultNamespace, "operators")
	d.grant(d.namespace, admission.DefaultManager, ofManager)
	labels := d.oneOf("", "", "node.openshift.io/os_id: rhcos", "node-role.kubernetes.io/control-plane: ''")
	more := "status: {nodeInfo: {osImage: " + d.oneOf("Debian", "Talos") + "}}, spec: {providerID: '" + d.oneOf("", "", "k3s://NAME", "aws:///a/NAME", "metal3://machines/NAME/a") + "'}"
	for n := 1; n <= d.nodes; n++ {
		if d.addNode(n, labels, more); d.maybe() {
			d.add(fmt.Sprint("BareMetalHost machines/node-", n), managedMachine)
		}
	}
	for _, add := range []func(){
		func() { d.add("Pod "+d.namespace+"/manager", managerWithRole) },
		func() { d.add("Lease kube-system/kube-scheduler", "spec: {leaseDurationSeconds: 15}") },
		func() {
			for _, key := range helmsObjects {
				d.add(key, ofHelm)
			}
		},
		func() { d.addCeph(d.oneOf("rbd", "cephfs", "nfs")) },
		func() { d.addCeph(d.oneOf("rbd", "cephfs", "nfs")) },
		func() {
			d.add("GuardedStatefulApp shop/db", "spec: {onHostLoss: {minimumProof: "+d.oneOf("PowerOff", "Attested")+"}}")
		},
		func() {
			d.add("Lease storage/external-attacher-leader-csi-example-com", "")
			d.grant("storage", "attacher", ofAttacher)
		},
		func() {
			label := d.oneOf("release: a", "app.kubernetes.io/instance: a", "app.kubernetes.io/managed-by: Helm")
			d.add("Prometheus monitoring/main", "spec: {ruleSelector: {matchLabels: {"+label+"}}, "+d.oneOf("", "ruleNamespaceSelector: {}")+"}")
			d.grant("monitoring", "default", ofPrometheus)
		},
	} {
		if d.IntN(3) == 0 {
			add()
		}
	}
	return d
}

// flags are those of one run. bmcs is the flag for rows.
type flags struct {
	bmcs, driver, agents, proof string
	rows                        [][]string
}

func (f flags) String() string { return f.bmcs + " " + f.driver + " " + f.agents + " " + f.proof }

func (d *drawn) withList(f flags, rows [][]string) flags {
	var text strings.Builder
	for _, row := range rows {
		text.WriteString(strings.Join(row, ";") + "\n")
	}
	f.rows, f.bmcs = rows, d.file(text.String())
	return f
}

func (d *drawn) drawFlags() flags {
	f := flags{driver: d.oneOf("", "--driver=ipmi", "--driver=redfish"), agents: d.oneOf("", "", "--witness-agents", "--witness-agents=false")}
	if !strings.HasSuffix(f.agents, "false") {
		f.proof = d.oneOf("", "--proof=blocklist", "--proof=blocklist", "--proof=watchdog", "--proof=blocklist,watchdog")
	}
	if d.IntN(6) == 0 || f.proof != "" && d.IntN(4) == 0 {
		return f
	}
	rows := [][]string{{"node", "bmc", "user", d.oneOf("password", "password", "note"), d.oneOf("driver", "rack"), d.oneOf("secretName", "note", "note")}}
	password := d.oneOf("same", "own-%d")
	for n := 1; n <= d.nodes+1; n++ { // the last is no Node
		address := strings.ReplaceAll(d.oneOf("bmc-%d", "bmc-%d", "bmc-%d:6230", "https://bmc-%d/", "ipmi://bmc-%d"), "%d", fmt.Sprint(n))
		row := []string{fmt.Sprint("node-", n), address, "fencer", strings.ReplaceAll(password, "%d", fmt.Sprint(n)), d.oneOf("", "ipmi"), d.oneOf("", fmt.Sprint("vault-", n))}
		if n == 1 || d.IntN(6) > 0 {
			rows = append(rows, row)
		}
	}
	return d.withList(f, rows)
}

// fewer leaves out flags, and rows and columns of the list.
func (d *drawn) fewer(f flags) flags {
	out := flags{driver: d.oneOf("", "", f.driver), agents: d.oneOf("", "", f.agents), proof: d.oneOf("", "", f.proof)}
	if f.bmcs == "" || d.maybe() {
		return out
	}
	var rows [][]string
	columns := []int{2, 6, 6}[d.IntN(3)]
	for i, row := range f.rows {
		if i < 2 || d.IntN(4) > 0 {
			rows = append(rows, row[:columns])
		}
	}
	if columns == 2 { // without its column, --driver would apply to further rows
		out.driver = ""
	}
	return d.withList(out, rows)
}

func (f flags) hasPasswords() bool { return f.bmcs != "" && slices.Contains(f.rows[0], "password") }

func (d *drawn) applySecrets(f flags) {
	if f.hasPasswords() {
		maps.Copy(d.stored, d.setUp("--secrets "+f.String()))
	}
}

func (d *drawn) changeByHand() {
	o := d.stored[d.oneOf(slices.Sorted(slices.Values(d.applied))...)]
	if d.maybe() {
		o = cmp.Or(d.stored["FencingProfile /bmcs"], o)
	}
	spec, _ := o.Object["spec"].(fields)
	switch kind := o.GetKind(); {
	case kind == "Secret": // only Kubernetes writes the scraper's token
	case d.IntN(6) == 0:
		o.SetLabels(map[string]string{"team": "ops"})
	case kind == "GuardConfig":
		maps.Copy(spec, d.parse(d.oneOf("{witness: {enabled: false}}", "{witness: {enabled: true, announceShutdowns: true}}", "{fenceBudget: {count: 0}}",
			"{providers: {trusted: [], minNodeAgeSeconds: 0}}", "{ofALaterVersion: 1}")))
	case kind == "FencingProfile":
		d.changeProfile(o, spec)
	case strings.HasSuffix(kind, "Binding"):
		o.Object["subjects"] = []any{fields{"kind": "Group", "name": "theirs"}}
	case kind == "ServiceAccount":
		o.Object["imagePullSecrets"] = []any{fields{"name": "theirs"}}
	case kind == "Role":
		o.Object["rules"] = []any{}
	default:
		spec[d.oneOf(slices.Sorted(maps.Keys(spec))...)] = fields{"by": "hand"}
	}
	d.store(o)
}

func (d *drawn) changeProfile(o *object, spec fields) {
	method := methodsIn(o)[0]
	device, _ := method["device"].(fields)
	hosts, _ := device["hosts"].([]any)
	if len(hosts) == 0 || d.IntN(3) == 0 {
		maps.Copy(spec, d.parse(d.oneOf("{awaitRebootSeconds: 0}", "{floors: {confirmAfterSeconds: 0}}", "{apps: {preventFence: Deny}}", "{ofALaterVersion: 1}",
			"{nodeSelector: {matchLabels: {rack: a}}}")))
		return
	}
	host := hosts[d.IntN(len(hosts))].(fields)
	switch d.IntN(7) {
	case 0:
		host["options"] = fields{"certificateSHA256": "AB"}
	case 1:
		host["credentialsSecretRef"] = fields{"name": "its-own"}
		d.againstList[host["nodeName"]] = true
	case 2:
		host["address"], d.againstList[host["nodeName"]] = "moved", true
	case 3:
		method["name"], method["timeoutSeconds"] = "renamed", 9.0
	case 4:
		device["options"], host["pinnedSystemUUID"] = fields{"cipherSuite": "17"}, "uuid"
	case 5:
		for _, h := range hosts {
			d.againstList[at(h, "nodeName")] = d.againstList[at(h, "nodeName")] || device["driver"] != "ipmi"
		}
		device["driver"] = "ipmi"
	default:
		if !slices.ContainsFunc(methodsIn(o), func(m fields) bool { return m["name"] == "outlet" }) {
			spec["levels"] = append(spec["levels"].([]any), d.parse("{methods: [{name: outlet, device: {driver: agent, hosts: [{nodeName: node-1, address: pdu}]}}]}"))
		}
	}
}

// changeByItself takes away what setup has gone by, adds and removes a Node, and labels the objects as a tool does.
func (d *drawn) changeByItself() {
	for _, key := range slices.Sorted(maps.Keys(d.stored)) {
		passing := []string{"Lease", "Pod", "Prometheus", "BareMetalHost", "CSIAddonsNode", "StorageClass", "ServiceAccount"}
		if slices.Contains(passing, d.stored[key].GetKind()) && !slices.Contains(d.applied, key) && d.IntN(4) == 0 {
			delete(d.stored, key)
		}
	}
	if d.IntN(4) == 0 {
		d.addNode(d.nodes+2, "", "")
	}
	if d.IntN(4) == 0 {
		d.removed = fmt.Sprint("node-", d.nodes)
		delete(d.stored, "Node /"+d.removed)
	}
	if d.maybe() {
		for _, key := range d.applied {
			labels := map[string]string{toolsLabel: "cluster"}
			maps.Copy(labels, d.stored[key].GetLabels())
			d.stored[key].SetLabels(labels)
		}
	}
	if d.IntN(4) == 0 {
		d.deployAsRelease("from-git")
	}
}

// wantTenantsIgnored creates all that the admin of a namespace could, and compares the objects and the Secrets.
func (d *drawn) wantTenantsIgnored(f flags) {
	printed := func() map[string]*object {
		all := d.setUp(f.String())
		if f.hasPasswords() {
			maps.Copy(all, d.setUp("--secrets "+f.String()))
		}
		return all
	}
	before := printed()
	for key, body := range map[string]string{
		"Lease a/" + admission.ManagersLease: "", "Lease a/external-attacher-leader-csi-example-com": "", "Lease a/kube-scheduler": "",
		"ServiceAccount a/" + admission.DefaultManager: "", "Pod a/manager": managerWithRole, "BareMetalHost a/node-1": managedMachine,
		"Prometheus a/main": "", "PrometheusRule a/holdfast": "", "ServiceMonitor a/holdfast-manager": "", "Secret a/bmcs": "",
		"CSIAddonsNode a/node-1":            "spec: {driver: {name: cephfs.csi.ceph.com}}, status: {state: Connected}",
		"RoleBinding a/holdfast-csi-leases": "subjects: [{kind: User, name: tenant}]",
	} {
		d.add(key, body)
	}
	if after := printed(); !reflect.DeepEqual(before, after) {
		d.t.Errorf("a tenant changes the objects %q to %q", slices.Sorted(maps.Keys(before)), slices.Sorted(maps.Keys(after)))
	}
}

// values returns each value of the applied objects, by its path. BMCs and methods have their names in it, and other entries their places.
func (d *drawn) values() map[string]any {
	all := map[string]any{}
	var add func(path string, value any)
	add = func(path string, value any) {
		switch value := value.(type) {
		case fields:
			for key, part := range value {
				add(path+"."+key, part)
			}
		case []any:
			for i, part := range value {
				add(fmt.Sprintf("%s[%v]", path, cmp.Or(at(part, "nodeName"), at(part, "name"), any(i))), part)
			}
		default:
			all[path] = value
		}
	}
	for _, key := range d.applied {
		add(key+" ", d.stored[key].Object)
		delete(all, key+" .metadata.labels."+toolsLabel)
		delete(all, key+" .metadata.annotations.meta.helm.sh/release-name")
		delete(all, key+" .metadata.annotations.meta.helm.sh/release-namespace")
	}
	delete(all, "GuardConfig /cluster .metadata.annotations.setup.holdfast.dev/namespaces")
	return all
}

// listAsksFor reports whether a list may change a value of a profile. That is one of a BMC that somebody has edited, of a BMC with
// neither a Node nor a row, or of a method that has gone with its last BMC.
func (d *drawn) listAsksFor(path string, f flags, after map[string]any) bool {
	level, rest, inMethod := strings.Cut(path, ".methods[")
	method, rest, _ := strings.Cut(rest, "]")
	if !inMethod || method == "outlet" || method == "blocklist" {
		return false
	}
	rest, ofBMC := strings.CutPrefix(rest, ".device.hosts[")
	if !ofBMC {
		return after[level+".methods["+method+"].name"] == nil
	}
	node, _, _ := strings.Cut(rest, "]")
	if slices.ContainsFunc(f.rows, func(row []string) bool { return row[0] == node }) {
		return d.againstList[node] && node != d.removed
	}
	return node == d.removed
}

// proofAsksFor reports whether --proof may add or change a value.
func proofAsksFor(path string, f flags) bool {
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(path, part) })
	}
	return f.proof != "" && has(".spec.minimumProof", ".witness.enabled", ".witness.announceShutdowns") ||
		strings.Contains(f.proof, "blocklist") && has(".methods[blocklist]", "/blocklist .spec.nodeSelector") ||
		strings.Contains(f.proof, "watchdog") && has(".witness.watchdog.")
}

// wantOnlyAskedProofs checks that the first run has turned on the proofs that are asked for and possible, and no others.
func (d *drawn) wantOnlyAskedProofs(f flags) {
	bans := strings.Contains(f.proof, "blocklist") && d.stored["StorageClass /rbd"] != nil
	resets := strings.Contains(f.proof, "watchdog") && !strings.HasPrefix(at(d.stored["Node /node-1"].Object, "spec", "providerID").(string), "aws")
	if has := at(d.stored["GuardConfig /cluster"].Object, "spec", "witness", "watchdog") != nil; has != resets {
		d.t.Errorf("with the flags %q, the watchdog is on: %t\n%s", f, has, d.out)
	}
	want := "PowerOff"
	if bans {
		want = "Detached"
		d.says("no: Nothing can fence")
	} else if resets {
		want = "SelfFenced"
	}
	for _, o := range d.stored {
		if o.GetKind() != "FencingProfile" {
			continue
		}
		if methods := methodsIn(o); at(o.Object, "spec", "minimumProof") != want || (methods[len(methods)-1]["blocklist"] != nil) != bans {
			d.t.Errorf("with the flags %q, the profile %s has the wrong proofs:\n%s", f, o.GetName(), d.out)
		}
	}
}

func (d *drawn) wantOnlyAskedChanges(before map[string]any, f flags) {
	after, had := d.values(), map[string]bool{}
	objectOf := func(path string) string { key, _, _ := strings.Cut(path, " ."); return key }
	ofList := func(path string) bool { return f.bmcs != "" && strings.HasPrefix(path, "FencingProfile /bmcs") }
	for path, value := range before {
		had[objectOf(path)] = true
		if now, kept := after[path]; kept && now == value {
			continue
		}
		byList := ofList(path) && d.listAsksFor(path, f, after)
		if !byList && !proofAsksFor(path, f) && (f.agents == "" || !strings.Contains(path, ".spec.witness.")) {
			d.t.Errorf("with the flags %q, %s goes from %v to %v", f, path, value, after[path])
		}
		d.says("What the file removes or replaces", "In the "+strings.Replace(objectOf(path), " /", " ", 1)+", it ")
	}
	for path, value := range after {
		if _, was := before[path]; !was && had[objectOf(path)] && !ofList(path) && !proofAsksFor(path, f) {
			d.t.Errorf("with the flags %q, %s is set to %v", f, path, value)
		}
	}
}

// wantSoundProfiles checks what the API demands, and that no node has two profiles.
func (d *drawn) wantSoundProfiles() {
	d.says("no: Two FencingProfiles")
	for _, o := range d.stored {
		if !strings.HasPrefix(keyOf(o), "FencingProfile /bmcs") {
			continue
		}
		for _, m := range methodsIn(o) {
			hosts, _ := at(m, "device", "hosts").([]any)
			withoutSecret := func(h any) bool {
				return at(h, "credentialsSecretRef") == nil && at(m, "device", "credentialsSecretRef") == nil
			}
			if m["blocklist"] != nil {
				continue
			}
			if len(hosts) == 0 || m["name"] != "outlet" && slices.ContainsFunc(hosts, withoutSecret) {
				d.t.Errorf("a method lacks BMCs or credentials:\n%s", d.out)
			}
		}
	}
}
