// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package setup

import (
	"fmt"
	"strings"
	"testing"
)

const servers = "Host;iDRAC;User;Password\r\nNODE-1;192.0.2.1;fencer;s3cret-1\r\nnode-2;192.0.2.2;fencer;s3cret-2\r\nnode-3;192.0.2.3;fencer;s3cret-3\r\n"

func TestBareMetal(t *testing.T) {
	s := newSite(t, "", "")
	s.want(s.guard("setup"), "1. Install Holdfast", "Nothing can fence node-1, node-2, node-3", "--bmcs FILE", "the pod stays held", "enabled: true")

	s.install()
	setup := []string{"setup", "--bmcs", s.write("servers.csv", servers)}
	s.want(s.guard(setup...), "no Install Holdfast", "no s3cret", "no czNjcmV0", "no   minimumProof", "--secrets | kubectl apply", "pin-certificates bmcs",
		"If a node like node-1 is lost, the pod typically starts on another node", "within 3m29s", "Kubernetes v1.3", "enabled: true")
	s.apply(s.guard(append(setup, "--secrets")...))
	s.want(s.follow(setup...), "no --secrets", "within 3m29s")
	s.want(s.run(`kubectl get guardconfig cluster -o yaml; kubectl -n holdfast-system get secret bmc-node-2 -o go-template='{{.data.password | base64decode}}'`), "count: 7", "s3cret-2")

	fingerprint := strings.Repeat("AB:", 31) + "CD"
	s.run(fmt.Sprintf(`kubectl patch fp bmcs --subresource=status --type=merge -p '{"status":{"observedGeneration":1,"readiness":[{"nodeName":"node-2","method":"redfish",
		"ready":"False","reason":"DeviceUnreadable","device":"192.0.2.2","untrustedCertificate":%q}]}}'`, fingerprint))
	s.want(s.guard("pin-certificates", "bmcs", "--yes"), fingerprint+"  192.0.2.2  node-2")
	s.want(s.follow(setup...), "certificateSHA256: "+fingerprint)
	s.run(`kubectl patch fp bmcs --type=merge -p '{"spec":{"floors":{"confirmAfterSeconds":77}}}'`)
	s.want(s.guard(setup...), "confirmAfterSeconds: 77")
	s.want(s.guard("setup", "--bmcs", s.write("moved.csv", strings.Replace(servers, "192.0.2.2", "192.0.2.9", 1))), "no certificateSHA256")
	s.run(`kubectl patch fp bmcs --type=merge -p '{"spec":{"awaitRebootSeconds":7}}'; kubectl patch guardconfig cluster --type=merge -p '{"spec":{"witness":{"enabled":false}}}'`)
	s.want(s.follow(append(setup, "--driver=ipmi")...), "driver: ipmi", "no driver: redfish", "awaitRebootSeconds: 7", "enabled: false")
}

// Neither of two profiles would fence a node that both select.
func TestProfilesNeverOverlap(t *testing.T) {
	s := newSite(t, "", "")
	s.install()
	s.apply(`{apiVersion: guard.holdfast.dev/v1alpha1, kind: FencingProfile, metadata: {name: mine}, spec: {nodeSelector: {matchLabels: {kubernetes.io/hostname: node-1}},
		levels: [{methods: [{name: own, device: {driver: ec2}}]}]}}`)
	s.want(s.follow("setup", "--driver=ipmi", "--bmcs", s.write("servers.csv", "node,bmc\nnode-1,192.0.2.1\nnode-2,192.0.2.2\n")),
		"values:\n      - node-2\n", "no nodeName: node-1", "Nothing can fence node-3", "create secret generic bmcs", "no pin-certificates")
}

func TestCompactOpenShiftWithMetal3(t *testing.T) {
	s := newSite(t, "node-role.kubernetes.io/master: '', node.openshift.io/os_id: rhcos", "spec: {providerID: 'baremetalhost:///default/NAME/uid'}")
	s.install()
	s.define("metal3.io", "v1alpha1", "BareMetalHost", "baremetalhosts", "Namespaced")
	s.apply(`{apiVersion: metal3.io/v1alpha1, kind: BareMetalHost, metadata: {name: node-1}, spec: {bmc: {address: 192.0.2.1}}, status: {provisioning: {state: provisioned}}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: kube-scheduler, namespace: kube-system}, spec: {leaseDurationSeconds: 15}}`)
	s.want(s.follow("setup"), "runs OpenShift", "scc:privileged", "driver: metal3", "name: holdfast-fencer", "name: holdfast-control-plane-leases",
		"6s for the takeover by a standby of kube-scheduler", "Nothing can fence node-2, node-3,")
}

func TestClouds(t *testing.T) {
	s := newSite(t, "", "spec: {providerID: 'gce://project/zone/NAME'}")
	s.install()
	s.want(s.follow("setup"), "weaker proof", "no kind: FencingProfile", "If it is terminated")

	s = newSite(t, "", "spec: {providerID: 'aws:///lab-1a/i-NAME'}, status: {nodeInfo: {kubeletVersion: v1.36.1-eks-1}}")
	s.install()
	s.want(s.follow("setup"), "create-pod-identity-association", "no kind: FencingProfile", "within 3m0s")
	s.apply(`{apiVersion: v1, kind: Pod, metadata: {name: manager, namespace: holdfast-system}, spec: {serviceAccountName: holdfast-manager,
		securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}},
		containers: [{name: manager, image: any, env: [{name: AWS_ROLE_ARN, value: any}], securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]}}`)
	s.want(s.follow("setup"), "driver: ec2", "eraseLocalVolumes: Deny", "no create-pod-identity-association")
}

func TestRook(t *testing.T) {
	s := newSite(t, "", "")
	s.install()
	s.define("ceph.rook.io", "v1", "CephCluster", "cephclusters", "Namespaced")
	s.apply(`{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: rook.rbd.csi.ceph.com}}
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: block}, provisioner: rook.rbd.csi.ceph.com,
 parameters: {clusterID: rook, csi.storage.k8s.io/provisioner-secret-name: admin, csi.storage.k8s.io/provisioner-secret-namespace: default}}
---
{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: external-attacher-leader-rook-rbd-csi-ceph-com}}
---
{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: rook}, spec: {placement: {mon: {tolerations: [{key: mine}]}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: mon-a, labels: {app: rook-ceph-mon}}, spec: {nodeSelector: {kubernetes.io/hostname: node-1}, containers: [{name: mon, image: any}]}}`)
	setup := []string{"setup", "--bmcs", s.write("servers.csv", servers)}
	s.want(s.guard(setup...), "no name: holdfast-csi-leases")
	s.grant("attacher", "patch", "volumeattachments")
	s.want(s.guard(setup...), "With csi-addons", "40s for the timeout of the old client", "name: holdfast-csi-leases", "no holdfast-blocklist")

	s.define("csiaddons.openshift.io", "v1alpha1", "NetworkFenceClass", "networkfenceclasses", "Cluster")
	s.define("csiaddons.openshift.io", "v1alpha1", "CSIAddonsNode", "csiaddonsnodes", "Namespaced")
	s.apply("{apiVersion: csiaddons.openshift.io/v1alpha1, kind: CSIAddonsNode, metadata: {name: node-1}, spec: {driver: {name: rook.rbd.csi.ceph.com}}, status: {state: Connected}}")
	s.want(s.follow(setup...), "networkfence-secret-name: admin", "name: holdfast-blocklist", "5s for the blocklist")
	s.want(s.run("kubectl get cephcluster rook -o yaml"), "key: mine", "key: guard.holdfast.dev/fenced")

	s.apply(`{apiVersion: guard.holdfast.dev/v1alpha1, kind: FencingProfile, metadata: {name: mine}, spec: {nodeSelector: {matchLabels: {kubernetes.io/hostname: node-1}},
		levels: [{methods: [{name: own, device: {driver: ec2}}]}]}}`)
	s.run("kubectl delete fencingprofile bmcs")
	s.want(s.follow("setup", "--proof", "blocklist,watchdog", "--bmcs", s.write("one.csv", "node,bmc\nnode-2,192.0.2.2\n")),
		"after Ceph has banned", "contactSeconds: 90", "no patch fencingprofile", "no Nothing can fence")
	s.want(s.run("kubectl get fencingprofiles -o jsonpath='{.items[*].spec.minimumProof} {.items[*].spec.levels[-1:].methods[0].name}'"),
		"Detached Detached Detached blocklist blocklist blocklist")
}

func TestWebhooksAndPrometheus(t *testing.T) {
	s := newSite(t, "", "")
	s.install()
	for kind, plural := range map[string]string{"Prometheus": "prometheuses", "PrometheusRule": "prometheusrules", "ServiceMonitor": "servicemonitors"} {
		s.define("monitoring.coreos.com", "v1", kind, plural, "Namespaced")
	}
	s.apply(`{apiVersion: monitoring.coreos.com/v1, kind: Prometheus, metadata: {name: main},
		spec: {serviceAccountName: scraper, ruleSelector: {matchLabels: {release: stack}}, ruleNamespaceSelector: {}}}`)
	s.grant("scraper", "list", "pods")
	// The selector keeps the API server from calling these webhooks.
	for _, name := range []string{"kyverno-resource-validating-webhook-cfg", "own"} {
		s.apply(`{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: ` + name + `}, webhooks: [{name: validate.kyverno.svc-fail,
			sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {namespace: policy, name: any}}, objectSelector: {matchLabels: {never: set}},
			matchConditions: [{name: theirs, expression: "true"}], rules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}]}]}`)
	}
	defer s.run("kubectl delete validatingwebhookconfigurations --all")
	s.want(s.guard("setup"), "from the webhooks of own")
	s.want(s.follow("setup"), "no from the webhooks of own", `kyverno/kyverno --version VERSION -n policy --reuse-values --set-json 'config.matchConditions=[{"name":"theirs"`,
		"alert: HoldfastPodHeld", "release: stack", "name: scraper")
	s.want(s.run("kubectl get prometheusrule holdfast -n holdfast-system; kubectl get servicemonitor holdfast-manager -n default -o yaml"), "- holdfast-system")
}
