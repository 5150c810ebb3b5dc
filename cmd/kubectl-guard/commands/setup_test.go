// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

const threeBMCs = "Host,BMC IP,User,Password\nnode-1,192.0.2.1,fencer,s3cret\nnode-2,192.0.2.2,fencer,s3cret\nnode-3,192.0.2.3,fencer,s3cret\n"

func firstHost(profile *object) fields {
	return at(methodsIn(profile)[0], "device", "hosts", 0).(fields)
}

func TestSetupSaysTheGravestFirst(t *testing.T) {
	s := newSite(t, "", "status: {nodeInfo: {kubeletVersion: v1.28.1+k3s1}}")
	s.addNode(1, "node-role.kubernetes.io/control-plane: 'true'", "")
	delete(s.stored, "CSIDriver /csi.example.com")
	s.add("CSIDriver /topolvm.io", "")
	s.setUp(s.file(threeBMCs))
	s.says("What prevents a failover", "node-2, node-3 are older than Kubernetes 1.30", "no CSI driver or volume that a second node can use", "node-1 is the only node of the control plane",
		"What is left to do", "What to expect", "If node-1 is lost, no pod moves", "can run on no other node", "kind: GuardConfig", "no: typically", "no: serves on another node")
	if !strings.HasPrefix(s.errOut, "# What prevents a failover\n") || !strings.Contains(s.out, s.errOut) {
		t.Errorf("the terminal shows:\n%s", s.errOut)
	}
}

func TestSetupGivesATypicalTimeAndTheDarkCase(t *testing.T) {
	s := newSite(t, "", "")
	s.setUp(s.file(threeBMCs))
	s.says("no: What prevents", "after 13s if the node loses power, and after 30s if it hangs", "within 3m29s",
		"together with its BMC", "stays held", "To change that, if the node is a physical machine",
		`node from "Host", address from "BMC IP", username from "User", password from "Password"`, "For 3 BMCs, the driver is redfish, because that is the default")
}

func TestSetupPromisesNothingThatTheManagerHasFoundFalse(t *testing.T) {
	s := newSite(t, "", "")
	s.sync(s.file(threeBMCs))
	s.stored["FencingProfile /bmcs"].Object["status"] = s.parse(`{unready: 1, readiness: [{nodeName: node-1, ready: "True"}, {nodeName: node-3, ready: "True"},
		{nodeName: node-2, method: redfish, ready: "False", reason: DeviceUnreadable}]}`)
	s.setUp("")
	s.says("cannot fence 1 of its nodes", "like node-1 is lost, the pod typically", "like node-2 is lost, the pod stays held", "DeviceUnreadable")
	s.add("FencingProfile /mine", "spec: {nodeSelector: {matchLabels: {kubernetes.io/os: linux}}, levels: [{methods: [{name: a, device: {driver: ec2}}]}]}")
	s.setUp("")
	s.says("Two FencingProfiles select the same node", "no: typically")
}

func TestSetupTellsOfABudgetOfZero(t *testing.T) {
	s := newSite(t, "", "")
	s.add("GuardConfig /cluster", "metadata: {generation: 1, annotations: {"+admission.AnnotationRecreated+": why}}, spec: {fenceBudget: {count: 0}}")
	s.setUp(s.file(threeBMCs))
	// A change of the spec would end the manager's own warning.
	s.says("The fence budget of the GuardConfig is 0", "Set the fence budget", "Apply this file", "if the node hangs, the pod stays held", "enabled: false", "no: typically")
}

func TestSetupAgainKeepsFencing(t *testing.T) {
	s := newSite(t, "", "")
	list := s.file(threeBMCs)
	s.sync("--driver ipmi" + list)
	firstHost(s.stored["FencingProfile /bmcs"])["credentialsSecretRef"] = fields{"name": "its-own"}
	for _, flags := range []string{"", list, s.file("node,bmc\nnode-2,192.0.2.2\n")} {
		s.sync(flags)
		s.says("no: Apply this file", "kind: FencingProfile", "driver: ipmi", "name: its-own", "nodeName: node-3")
	}
	s.addNode(4, "", "")
	s.sync(s.file("node,bmc,user,password\nnode-4,192.0.2.4,fencer,other\n"))
	s.says("no: removes or replaces", "the driver is ipmi, because most stored BMCs have it", "nodeName: node-3", "name: bmc-node-4")
}

func TestSetupNamesWhatAFlagRemoves(t *testing.T) {
	s := newSite(t, "", "")
	s.sync(s.file(threeBMCs))
	host := firstHost(s.stored["FencingProfile /bmcs"])
	host["options"], host["identityCheck"] = fields{"certificateSHA256": "AB"}, "AddressOnly"
	delete(s.stored, "Node /node-3")
	s.setUp(s.file(threeBMCs))
	s.says("no: removes or replaces")
	s.setUp(s.file("node,bmc\nnode-1,192.0.2.9\n"))
	s.says("First read below", `hosts[node-1].address from "192.0.2.1" to "192.0.2.9"`, "hosts[node-1].identityCheck", "hosts[node-1].options", "removes spec.levels[#1].methods[redfish].device.hosts[node-3]")
	s.sync("--driver ipmi" + s.file(threeBMCs))
	s.says("hosts[node-1]", "driver: ipmi", "no: certificateSHA256")
}

func TestSetupOverwritesNoSecretOfOtherBMCs(t *testing.T) {
	s := newSite(t, "", "")
	s.sync(s.file(threeBMCs))
	s.add("Secret holdfast-system/bmcs", "")
	if printed := s.setUp("--secrets" + s.file("node,bmc,user,password\nnode-1,192.0.2.1,fencer,new\n")); len(printed) > 0 || !strings.Contains(s.errOut, "left out") {
		t.Errorf("one row replaces the password of all:\n%s%s", s.out, s.errOut)
	}
	s.setUp(s.file(strings.Replace(threeBMCs, "s3cret", "new", 1)))
	s.says("--secrets | kubectl apply", "name: bmc-node-1", "name: bmc-node-3")
}

func TestSetupNamesASecretForEachBMCWithoutPasswords(t *testing.T) {
	s := newSite(t, "", "")
	s.add("Secret holdfast-system/first", "")
	s.setUp(s.file("node,bmc,secretName\nnode-1,192.0.2.1,first\nnode-2,192.0.2.2,second\n"))
	s.says("in these Secrets: second.", "name: first", "name: second", "no: --secrets")
}

func TestSetupDividesALongList(t *testing.T) {
	s := newSite(t, "", "")
	rows := "node,bmc\n"
	for n := 1; n <= 1002; n++ {
		s.addNode(n, "", "")
		if rows += fmt.Sprintf("node-%d,bmc-%[1]d\n", n); n == 999 {
			s.sync(s.file(rows))
			at(s.stored["FencingProfile /bmcs"].Object, "spec").(fields)["apps"] = fields{"preventFence": "Deny"}
		}
	}
	s.sync(s.file(rows))
	s.says("no: What prevents", "name: bmcs-part-2", "preventFence: Deny", "nodeName: node-1002")
	if hosts := at(methodsIn(s.stored["FencingProfile /bmcs"])[0], "device", "hosts").([]any); len(hosts) != 1000 {
		t.Errorf("the first profile has %d BMCs", len(hosts))
	}
}

func TestSetupLeavesTheChoiceOfAgents(t *testing.T) {
	const byFile = "metadata: {managedFields: [{manager: kubectl, operation: Apply, fieldsV1: {'f:spec': {'f:witness': {'f:enabled': {}}}}}]}, "
	byManager := strings.Replace(byFile, "kubectl, operation: Apply", "manager, operation: Update", 1)
	for _, c := range []struct {
		metadata, flags string
		want            bool
	}{{byManager, "", true}, {byManager, "--witness-agents=false", false}, {byFile, "", false}, {byFile, "--witness-agents", true}, {"metadata: {generation: 2}, ", "", false}} {
		s := newSite(t, "", "")
		s.add("GuardConfig /cluster", c.metadata+"spec: {}")
		s.sync(c.flags)
		if s.sync(""); at(s.stored["GuardConfig /cluster"].Object, "spec", "witness", "enabled") != c.want {
			t.Errorf("%+v:\n%s", c, s.out)
		}
	}
}

func TestSetupFindsTheNamespaceByTheManagersRights(t *testing.T) {
	s := newSite(t, "", "")
	secrets := "--secrets" + s.file(threeBMCs)
	s.add("Lease shop/"+admission.ManagersLease, "")
	s.grant("shop", admission.DefaultManager, ofPrometheus)
	s.setUp(secrets)
	s.says("namespace: holdfast-system")
	s.grant("operators", admission.DefaultManager, ofManager)
	s.setUp(secrets)
	s.says("namespace: operators")
	s.setUp("-n shop")
	s.says("has its rights in the namespace operators, but -n names shop")
	s.grant("old", admission.DefaultManager, ofManager)
	s.expect(cluster.CodeUsage, "setup "+secrets, "old, operators", "-n")
	s.forbidden = "ClusterRoleBinding"
	s.expect(cluster.CodeForbidden, "setup "+secrets, "-n")
}

func TestSetupPrintsNoFileThatMayLackStoredObjects(t *testing.T) {
	s := newSite(t, "", "")
	for _, s.forbidden = range []string{"FencingProfile", "GuardConfig", "RoleBinding"} {
		if s.expect(cluster.CodeForbidden, "setup", "may not read the kinds "+s.forbidden); s.out != "" {
			t.Errorf("without the kind %s, it prints:\n%s", s.forbidden, s.out)
		}
	}
	s.forbidden = "Lease"
	s.setUp("")
	s.says("You may not read the kinds Lease", "no: Apply this file")
}

func (s *site) webhooks(key, metadata string, namesAndConditions ...string) {
	var all []string
	for i := 0; i < len(namesAndConditions); i += 2 {
		all = append(all, fmt.Sprintf(`{name: %s, matchConditions: [{name: theirs, expression: '%s'}], clientConfig: {service: {namespace: policy}},
			rules: [{apiGroups: [""], resources: [pods], operations: [UPDATE]}]}`, namesAndConditions[i], namesAndConditions[i+1]))
	}
	s.add(key, "metadata: {"+metadata+"}, webhooks: ["+strings.Join(all, ",")+"]")
}

func TestSetupKeepsPoliciesInForce(t *testing.T) {
	const kyverno, ofOne = "ValidatingWebhookConfiguration /kyverno-resource-validating-webhook-cfg", "validate.kyverno.svc-fail-finegrained-payments"
	s := newSite(t, "", "")
	s.webhooks(kyverno, "", ofOne, "onlyPayments", "validate.kyverno.svc-fail", "global")
	s.setUp("")
	s.says(`config.matchConditions=[{"name":"theirs","expression":"global"},{"name":"exempt-holdfast"`, "behind these webhooks: "+ofOne, "no: onlyPayments")
	s.add("ConfigMap policy/kyverno", `data: {matchConditions: '[{"name":"a","expression":"configured"}]'}`)
	s.setUp("")
	s.says(`config.matchConditions=[{"name":"a","expression":"configured"},`)
	s.webhooks(kyverno, "", "validate.kyverno.svc-fail", `request.userInfo.username != "`+admission.Identity{}.Username()+`"`, ofOne, "onlyPayments")
	s.setUp("")
	s.says("no: helm upgrade", "behind these webhooks: "+ofOne)

	for operation, says := range map[string]string{"UPDATE": "no: Kyverno", "DELETE": "give it a second rule"} {
		s.add(kyverno, fmt.Sprintf(`webhooks: [{name: vpol.validate.kyverno.svc-fail-finegrained-a, rules: [{apiGroups: [""], resources: [pods], operations: [%s]}],
			matchConditions: [{name: autogen-a, expression: "!((object.apiVersion == 'v1' && object.kind =='Pod')) || (request.userInfo.username != '%s')"}]}]`,
			operation, admission.Identity{}.Username()))
		s.setUp("")
		s.says(says)
	}

	s.webhooks("ValidatingWebhookConfiguration /gatekeeper-validating-webhook-configuration", "", "validation.gatekeeper.sh", "validating")
	s.webhooks("MutatingWebhookConfiguration /gatekeeper-mutating-webhook-configuration", "", "mutation.gatekeeper.sh", "mutating")
	s.setUp("")
	s.says(`validatingWebhookMatchConditions=[{"name":"theirs","expression":"validating"}`, `mutatingWebhookMatchConditions=[{"name":"theirs","expression":"mutating"}`)
}

func TestSetupAdvisesNothingThatOpenShiftUndoes(t *testing.T) {
	s := newSite(t, "node.openshift.io/os_id: rhcos", "spec: {providerID: 'aws:///lab-1a/i-NAME'}")
	s.add("Prometheus openshift-monitoring/k8s", "")
	s.grant("openshift-monitoring", "default", ofPrometheus)
	s.webhooks("ValidatingWebhookConfiguration /network-node-identity.openshift.io", "", "node.example.com", "true")
	s.webhooks("ValidatingWebhookConfiguration /owned", "ownerReferences: [{kind: Operator}]", "node.example.com", "true")
	s.add("CSIDriver /openshift-storage.rbd.csi.ceph.com", "")
	s.add("CephCluster openshift-storage/ceph", "metadata: {ownerReferences: [{kind: StorageCluster, name: odf}]}")
	s.add("Pod openshift-storage/mon-a", "metadata: {labels: {app: rook-ceph-mon}}, spec: {nodeSelector: {kubernetes.io/hostname: node-1}}")
	s.setUp("")
	s.says("access key", "of the StorageCluster", "openshift.md#monitoring", "their operator would undo", "no: kubectl patch", "no: patch cephcluster", "no: aws eks", "no: kind: ServiceMonitor")
}

const managedMachine = "spec: {bmc: {address: 'ipmi://192.0.2.1'}}, status: {provisioning: {state: provisioned}}"

// TestSetupWritesBothTimesOfEachMethod: Argo CD reports a profile as OutOfSync if the API server adds a default to its levels.
func TestSetupWritesBothTimesOfEachMethod(t *testing.T) {
	s := newRookSite(t)
	s.addNode(1, "", "spec: {providerID: 'baremetalhost:///machines/NAME/uid'}")
	s.add("BareMetalHost machines/node-1", managedMachine)
	got := map[any]string{}
	for _, o := range s.setUp(s.file(threeBMCs) + withBlocklist) {
		if o.GetKind() != "FencingProfile" {
			continue
		}
		for _, m := range methodsIn(o) {
			got[m["name"]] = fmt.Sprint(m["timeoutSeconds"], " ", m["settleSeconds"])
		}
	}
	if want := (map[any]string{"redfish": "15 20", "bmc": "5 20", "blocklist": "5 20"}); !maps.Equal(got, want) {
		t.Errorf("the methods have the times %v, want %v", got, want)
	}
}

func TestSetupUsesMetal3OnlyWhereItHasABMC(t *testing.T) {
	s := newSite(t, "", "spec: {providerID: 'baremetalhost:///machines/NAME/uid'}")
	for _, name := range []string{"node-1", "node-2", "node-3"} {
		s.add("BareMetalHost machines/"+name, "status: {provisioning: {state: unmanaged}}")
	}
	s.setUp("")
	s.says("Nothing can fence node-1, node-2, node-3", "--bmcs FILE", "have no BMC", "no: kind: FencingProfile", "no: typically")
	s.add("BareMetalHost machines/node-1", managedMachine)
	s.setUp(s.file(threeBMCs))
	s.says("no: What prevents", "leaves out the list's 1 row for node-1, because Metal3 manages the power", "driver: metal3", "- node-1", "nodeName: node-2", "no: nodeName: node-1")
}

func TestSetupAsksOnlyForWhatThePlatformHas(t *testing.T) {
	for id, want := range map[string]string{"hcloud://1": "no fence driver for Hetzner", "kind://docker/a/NAME": "containers", "openstack:///NAME": "fence agents"} {
		s := newSite(t, "", "spec: {providerID: '"+id+"'}")
		s.setUp("")
		s.says(want, "no: --bmcs FILE")
	}
}

func TestSetupForgetsFinishedSteps(t *testing.T) {
	const onEKS = "spec: {providerID: 'aws:///lab-1a/i-NAME'}, status: {nodeInfo: {kubeletVersion: v1.36.1-eks-1}}"
	const instanceManager = "metadata: {labels: {longhorn.io/component: instance-manager}}, "
	s := newSite(t, "", onEKS)
	s.addNode(4, "karpenter.sh/capacity-type: spot", onEKS)
	s.add("CSIDriver /driver.longhorn.io", "")
	s.add("Pod longhorn-system/a", instanceManager)
	s.add("Prometheus monitoring/main", "spec: {ruleSelector: {matchExpressions: [{key: team, operator: In, values: [ops]}]}, ruleNamespaceSelector: {matchLabels: {watched: 'yes'}}, serviceMonitorSelector: {}}")
	s.grant("monitoring", "default", ofPrometheus)
	s.sync("")
	s.says("create-pod-identity-association", "every Longhorn volume stalls for 30s in place of 8s", "patch settings.longhorn.io engine-replica-timeout",
		"select the PrometheusRule", "holdfast-on-call", "set the mode of the rule")

	s.add("Pod holdfast-system/manager", managerWithRole)
	s.add("Setting longhorn-system/engine-replica-timeout",
		`metadata: {managedFields: [{time: "2020-01-01T00:00:00Z", fieldsV1: {"f:value": {}}}]}, value: '{"v1":"30","v2":"30"}'`)
	s.add("Namespace /holdfast-system", "metadata: {labels: {watched: 'yes'}}")
	s.add("ClusterRoleBinding /ours", "roleRef: {name: holdfast-on-call}")
	s.add("GuardedStatefulApp shop/db", "")
	s.sync("")
	s.sync("")
	s.says("Nothing can fence node-4", "spot", "no: What is left to do")
}

func TestSetupNamesASlowAttacher(t *testing.T) {
	s := newSite(t, "", "")
	s.add("CSIDriver /disks.example.org", "")
	attach := func(first, last int) {
		for i := first; i < last; i++ {
			s.add(fmt.Sprint("VolumeAttachment /csi-", i), "spec: {attacher: disks.example.org, nodeName: node-2}")
		}
		s.setUp("")
	}
	attach(0, 20)
	s.says("no: --kube-api-qps")
	attach(20, 60)
	s.says("Node node-2 has 60 volumes of driver disks.example.org", "up to 46s", "--kube-api-qps=100")

	s.add("Lease storage/external-attacher-leader-disks-example-org", "spec: {holderIdentity: controller}")
	s.add("Pod storage/controller", "spec: {containers: [{name: csi-provisioner, args: [--kube-api-qps=100]}, {name: csi-attacher}]}")
	s.setUp("")
	s.says("up to 46s")
	s.add("Pod storage/controller", "spec: {containers: [{name: csi-attacher, args: [--kube-api-qps, '50']}]}")
	s.setUp("")
	s.says("no: --kube-api-qps")
}

func TestSetupWarnsOfStorageThatAFenceHarms(t *testing.T) {
	s := newSite(t, "", "")
	s.add("LinstorSatelliteConfiguration /default", "spec: {}")
	s.add("LinstorSatelliteConfiguration /kept", "spec: {deletionPolicy: Retain}")
	s.setUp("")
	s.says("no: deletionPolicy", "no: detach.drivers")

	s.add("LinstorSatelliteConfiguration /spot", "spec: {deletionPolicy: Delete}")
	s.setUp("")
	s.says("spot has the deletionPolicy Delete")
}

const managerWithRole = "spec: {serviceAccountName: holdfast-manager, containers: [{env: [{name: AWS_ROLE_ARN}]}]}"

func (s *site) addCeph(withSidecar ...string) {
	s.grant("rook", "attacher", ofAttacher)
	for _, kind := range []string{"cephfs", "rbd"} {
		s.add("CSIDriver /"+kind+".csi.ceph.com", "")
		s.add("StorageClass /"+kind, "provisioner: "+kind+".csi.ceph.com, parameters: {clusterID: one}")
	}
	for _, kind := range withSidecar {
		s.add("CSIAddonsNode rook/"+kind, "spec: {driver: {name: "+kind+".csi.ceph.com}}, status: {state: Connected}")
	}
}

func TestSetupBansThroughADriverWithASidecar(t *testing.T) {
	for _, kind := range []string{"cephfs", "rbd"} {
		s := newSite(t, "", "")
		s.addCeph(kind)
		s.setUp(s.file(threeBMCs))
		s.says("5s for the blocklist", "provisioner: "+kind, "no: Run the sidecar")
	}
	s := newSite(t, "", "")
	s.addCeph("nfs")
	s.sync(s.file(threeBMCs))
	s.says("sidecar of csi-addons with the CSI driver rbd.csi.ceph.com", "provisioner: rbd", "no: for the blocklist in")
	s.addCeph("cephfs")
	s.sync("")
	s.says("5s for the blocklist", "provisioner: cephfs", "provisioner: rbd")
}

func TestSetupReplacesAlertsOnlyWhenAsked(t *testing.T) {
	s := newSite(t, "", "")
	s.add("Prometheus monitoring/main", "spec: {ruleNamespaceSelector: {}}")
	s.grant("monitoring", "default", ofPrometheus)
	s.add("PrometheusRule holdfast-system/holdfast", "spec: {groups: [{name: mine}]}")
	s.setUp("")
	s.says("--reset-alerts replaces", "name: mine", "no: alert: HoldfastPodHeld")
	s.setUp("--reset-alerts")
	s.says("removes spec.groups[mine]", "alert: HoldfastPodHeld")
}

func TestSetupNamesABindingThatItLeavesOut(t *testing.T) {
	s := newSite(t, "", "")
	s.add("RoleBinding shop/holdfast-csi-leases", "")
	s.setUp("")
	s.says("leaves out RoleBinding shop/holdfast-csi-leases", "no: namespace: shop")
}

func TestSetupKeepsTheLabelsThatPrometheusSelects(t *testing.T) {
	for _, label := range []string{"app.kubernetes.io/instance: stack", "app.kubernetes.io/managed-by: Helm"} {
		s := newSite(t, "", "")
		s.add("Prometheus monitoring/main", "spec: {ruleSelector: {matchLabels: {"+label+"}}, serviceMonitorSelector: {matchLabels: {"+label+"}}}")
		s.grant("monitoring", "default", ofPrometheus)
		for i, flags := range []string{"", "", "--reset-alerts", ""} {
			if i == 3 {
				delete(s.stored, "Prometheus monitoring/main")
			}
			s.sync(flags)
			s.says("kind: ServiceMonitor", label, "kind: PrometheusRule", label)
		}
	}
}

func TestSetupGivesTheMonitorATokenAndNeverPrintsIt(t *testing.T) {
	s := newSite(t, "", "")
	s.add("Prometheus monitoring/main", "spec: {ruleSelector: {}, serviceMonitorSelector: {}}")
	s.grant("monitoring", "default", ofPrometheus)
	s.sync("")
	for _, key := range []string{"ServiceMonitor monitoring/holdfast-manager", "ServiceAccount monitoring/holdfast-scraper", "Secret monitoring/holdfast-scraper"} {
		if s.stored[key] == nil {
			t.Fatalf("the file lacks the %s:\n%s", key, s.out)
		}
	}
	s.stored["Secret monitoring/holdfast-scraper"].Object["data"] = fields{"token": "c3dvcmRmaXNo"}
	delete(s.stored, "Prometheus monitoring/main")
	s.sync("")
	s.says("kubernetes.io/service-account-token", "no: c3dvcmRmaXNo", "no: Apply this file")
}

func TestSetupTakesOnlyChangedBMCsToAnswer(t *testing.T) {
	s := newSite(t, "", "")
	s.sync(s.file(threeBMCs))
	s.stored["FencingProfile /bmcs"].Object["status"] = s.parse(`{unready: 1, readiness: [{nodeName: node-1, ready: "True"}, {nodeName: node-3, ready: "True"},
		{nodeName: node-2, method: redfish, ready: "False", reason: DeviceUnreadable}]}`)
	s.setUp(s.file("node,bmc\nnode-1,192.0.2.9\n"))
	s.says("cannot fence 1 of its nodes", "like node-1 is lost, the pod typically", "like node-2 is lost, the pod stays held")
	s.setUp(s.file("node,bmc\nnode-2,192.0.2.9\n"))
	s.says("typically", "no: cannot fence", "no: DeviceUnreadable")
}

func TestSetupNamesWhatKeepsMetal3FromFencing(t *testing.T) {
	for cause, machine := range map[string]string{
		"does not show their BareMetalHosts": "",
		"have spec.disablePowerOff":          strings.Replace(managedMachine, "spec: {", "spec: {disablePowerOff: true, ", 1),
		"are not provisioned":                strings.Replace(managedMachine, "provisioned", "available", 1),
	} {
		s := newSite(t, "", "spec: {providerID: 'metal3://machines/NAME/a'}")
		for n := 1; n <= 3 && machine != ""; n++ {
			s.add(fmt.Sprint("BareMetalHost machines/node-", n), machine)
		}
		s.setUp("")
		s.says("Nothing can fence node-1, node-2, node-3", cause, "What to expect", "no: --bmcs", "no: typically")
		s.setUp(s.file(threeBMCs))
		s.says("Metal3 may power node-1, node-2, node-3 on again", cause, "may stay held", "nodeName: node-1", "no: typically")
	}
}

func TestSetupCountsOnlyNodesThatTakeThePod(t *testing.T) {
	for why, node := range map[string]string{
		"has the taint infra": "spec: {taints: [{key: infra, effect: NoSchedule}]}",
		"is cordoned":         "spec: {unschedulable: true}",
		"is not Ready":        "status: {conditions: [{type: Ready, status: Unknown}]}",
	} {
		s := newSite(t, "", node)
		s.addNode(1, "", "")
		s.setUp(s.file(threeBMCs))
		s.says("No pod has another node to move to", "node-2 "+why, "no: typically")
		s.setUp("")
		s.says("Nothing can fence node-1, node-2, node-3")
	}
}

func TestSetupCountsNoWatchdogWithoutAgents(t *testing.T) {
	s := newSite(t, "", "")
	s.add("GuardConfig /cluster", "spec: {witness: {enabled: true, watchdog: {}}}")
	s.setUp("")
	s.says("Their watchdogs", "no: Nothing can fence")
	s.setUp("--witness-agents=false")
	s.says("Nothing can fence", "no: Their watchdogs")
	delete(s.stored, "ServiceAccount holdfast-witness/holdfast-witness")
	s.setUp("")
	s.says("Nothing can fence", "no: Their watchdogs")
}

func TestSetupPrintsSecretsWithAnyDriver(t *testing.T) {
	s := newSite(t, "", "")
	list := s.file(strings.ReplaceAll(threeBMCs, ",192", ",http://192"))
	s.setUp("--driver ipmi" + list)
	s.says("--driver ipmi --secrets | kubectl apply")
	for _, driver := range []string{"", " --driver ipmi"} {
		s.setUp("--secrets" + driver + list)
		s.says("kind: Secret", "name: bmcs")
	}
}

const ofHelm = "metadata: {labels: {app.kubernetes.io/managed-by: Helm}}"

func TestSetupLeavesOutTheObjectsOfOthers(t *testing.T) {
	for _, metadata := range []string{ofHelm, "metadata: {ownerReferences: [{kind: Operator}]}"} {
		s := newSite(t, "", "")
		s.add("Lease storage/external-attacher-leader-csi-example-com", "")
		s.grant("storage", "attacher", ofAttacher)
		s.add("RoleBinding storage/holdfast-csi-leases", metadata)
		s.setUp("")
		s.says("storage/holdfast-csi-leases belongs to a Helm release or an operator", "no: kind: RoleBinding")
	}
}

func TestSetupCountsOnlyConnectedSidecars(t *testing.T) {
	s := newSite(t, "", "")
	s.addCeph()
	s.add("CSIAddonsNode rook/node-1", "spec: {driver: {name: rbd.csi.ceph.com}}, status: {state: Failed}")
	s.add("Driver rook/rbd.csi.ceph.com", "")
	s.setUp(s.file(threeBMCs))
	s.says("Run the sidecar", "patch drivers", "not connected to the CSIAddonsNodes node-1", "no: for the blocklist in")
	s.add("Driver rook/rbd.csi.ceph.com", ofHelm)
	s.setUp(s.file(threeBMCs))
	s.says("Turn it on in the chart", "no: patch drivers")
}

func TestSetupBelievesNoTenantsSidecar(t *testing.T) {
	s := newSite(t, "", "")
	s.addCeph()
	s.add("CSIAddonsNode shop/node-1", "spec: {driver: {name: cephfs.csi.ceph.com}}, status: {state: Connected}")
	s.add("Driver shop/rbd.csi.ceph.com", "")
	s.setUp(s.file(threeBMCs))
	s.says("Run the sidecar", "CSIAddonsNodes are ignored in shop", "provisioner: rbd", "no: provisioner: cephfs", "no: kubectl -n shop")
}

func TestSetupNamesThePortsThatItLeavesAside(t *testing.T) {
	s := newSite(t, "", "")
	s.setUp(s.file("node,bmc,Port,Power Port,Support\nnode-1,192.0.2.1,12,3,gold\n"))
	s.says(`column "Port" is not read`, `column "Power Port" is not read`, "address: 192.0.2.1\n", "no: Support")
}

func TestSetupWritesARuleOnlyForANewInstallation(t *testing.T) {
	for _, c := range []struct{ key, body, says string }{
		{"GuardConfig /cluster", "spec: {witness: {awaitKubeletLease: false}}", "guard: - namespaceSelector: {} template: mode: Observe"},
		{"GuardConfig /cluster", "spec: {guard: [{namespaceSelector: {}, template: {mode: Enforce}}]}", "mode: Enforce"},
		{"GuardConfig /cluster", "metadata: {generation: 2}, spec: {}", "no: namespaceSelector"},
		{"GuardedStatefulApp shop/db", "spec: {}", "no: namespaceSelector"},
	} {
		s := newSite(t, "", "")
		s.addNode(1, "", "")
		s.add(c.key, c.body)
		s.setUp("")
		s.out = strings.Join(strings.Fields(s.out), " ")
		s.says(c.says, "no: awaitKubeletLease")
	}
}

func TestSetupShortensOnlyTheHistoryOfANewLargeCluster(t *testing.T) {
	for _, c := range []struct {
		nodes           int
		key, body, says string
	}{
		{50, "GuardConfig /cluster", "spec: {}", "no: lowers incidentRetention"},
		{100, "GuardConfig /cluster", "spec: {}", "perNode: 5"},
		{501, "GuardConfig /cluster", "spec: {}", "maxAgeSeconds: 86400"},
		{100, "GuardConfig /cluster", "spec: {incidentRetention: {perNode: 20}}", "perNode: 20"},
		{100, "HostIncident /past", "", "no: lowers incidentRetention"},
	} {
		s := newSite(t, "", "")
		for n := range c.nodes {
			s.addNode(n+1, "", "")
		}
		s.add(c.key, c.body)
		s.setUp("")
		s.says(c.says)
		s.forbidden = "HostIncident"
		s.setUp("")
		s.says("no: lowers incidentRetention")
	}
}
