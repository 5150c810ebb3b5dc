// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package envtest_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

func TestMain(m *testing.M) { os.Exit(envtest.Main(m, &cluster)) }

// object is one YAML document with changed fields. "spec.mode=Off" sets the field to the YAML value Off, "-spec.mode"
// removes it, and list elements are given by number.
func object(t *testing.T, document string, changes ...string) *unstructured.Unstructured {
	t.Helper()
	obj := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(document), &obj.Object); err != nil {
		t.Fatal(err)
	}
	for _, change := range changes {
		path, value, set := strings.Cut(change, "=")
		var parsed any
		if err := yaml.Unmarshal([]byte(value), &parsed); err != nil {
			t.Fatal(err)
		}
		obj.Object = withChange(t, obj.Object, strings.Split(strings.TrimPrefix(path, "-"), "."), parsed, set).(map[string]any)
	}
	return obj
}

func withChange(t *testing.T, in any, path []string, value any, set bool) any {
	t.Helper()
	switch at := in.(type) {
	case nil:
		return withChange(t, map[string]any{}, path, value, set)
	case map[string]any:
		switch {
		case len(path) > 1:
			at[path[0]] = withChange(t, at[path[0]], path[1:], value, set)
		case set:
			at[path[0]] = value
		default:
			delete(at, path[0])
		}
		return at
	case []any:
		var i int
		if _, err := fmt.Sscan(path[0], &i); err != nil || i >= len(at) || len(path) == 1 {
			t.Fatalf("no element %s in a list of %d", path[0], len(at))
		}
		at[i] = withChange(t, at[i], path[1:], value, set)
		return at
	}
	t.Fatalf("%v is a field of a %T, want a map or a list", path, in)
	return nil
}

const validApp = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: valid, namespace: default}
spec:
  workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}
  health:
    probes:
    - {name: sql, tcpSocket: {port: sql}}
`

const validProfile = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: FencingProfile
metadata: {name: valid}
spec:
  nodeSelector: {matchLabels: {rack: a}}
  levels:
  - methods:
    - name: bmc
      ipmi:
        credentialsSecretRef: {name: bmc}
        hosts:
        - {nodeName: node-1, address: 192.0.2.11}
`

const validIncident = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: HostIncident
metadata: {name: valid}
spec: {nodeName: node-1, nodeUID: uid, bootID: boot-1, systemUUID: uuid, episode: 1}
`

const validAttestation = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: HostAttestation
metadata: {name: valid}
spec: {nodeName: node-1, bootID: boot-1, reason: "both cords pulled, ticket 4711"}
`

const validConfig = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardConfig
metadata: {name: cluster}
`

// refusals are objects that the API server must refuse to create, and a part of the expected message.
var refusals = []struct {
	name    string
	base    string
	changes []string
	says    string
}{
	{
		"a use of the kubelet's readiness that does not exist", validApp, []string{"spec.health.readiness=Sometimes"},
		"spec.health.readiness",
	},
	{
		"an app without workload", validApp, []string{"-spec.workloadRef"},
		"set exactly one of workloadRef and podSelector",
	},
	{
		"an app with two workloads", validApp, []string{"spec.podSelector={matchLabels: {a: b}}"},
		"set exactly one of workloadRef and podSelector",
	},
	{
		"a name that is not a valid label value", validApp, []string{"metadata.name=" + strings.Repeat("x", 64)},
		"metadata.name must not be longer than 63 characters: guarded pods carry it as a label",
	},
	{
		"a probe without handler", validApp, []string{"-spec.health.probes.0.tcpSocket"},
		"a probe has exactly one of tcpSocket, httpGet, grpc, postgresql, mysql, redis, mongodb, kafka and etcd",
	},
	{
		"a probe with two handlers", validApp, []string{"spec.health.probes.0.grpc={port: 1}"},
		"a probe has exactly one of tcpSocket, httpGet, grpc, postgresql, mysql, redis, mongodb, kafka and etcd: remove the others",
	},
	{
		"a probe whose port has more than 32 bits", validApp, []string{"spec.health.probes.0.tcpSocket.port=54325432543"},
		"a port is a number from 1 to 65535 or the name of a container port: correct it",
	},
	{
		"a probe whose timeout is longer than its period", validApp, []string{"spec.health.probes.0.periodSeconds=2", "spec.health.probes.0.timeoutSeconds=3"},
		"timeoutSeconds must not be longer than periodSeconds: lower timeoutSeconds or raise periodSeconds",
	},
	{
		"a probe that sends an invalid escape", validApp, []string{`spec.health.probes.0.tcpSocket.send='PING\q'`},
		`a backslash begins one of \r, \n, \t, \\ and \xFF: correct the escape, or write \\ for a backslash`,
	},
	{
		"a probe that expects half an escape", validApp, []string{`spec.health.probes.0.tcpSocket.expect='\x1'`},
		"spec.health.probes[0].tcpSocket.expect: Invalid value",
	},
	{
		"a host loss confirmed before the second probe", validApp, []string{"spec.health.probes.0.periodSeconds=8"},
		"onHostLoss.confirmAfterSeconds must be at least twice every health.probes[].periodSeconds: raise confirmAfterSeconds or lower periodSeconds",
	},
	{
		"a recovery limit shorter than the confirmation", validApp,
		[]string{"spec.objectives.recoverWithinSeconds=15", "spec.health.startupSeconds=5"},
		"objectives.recoverWithinSeconds must be longer than onHostLoss.confirmAfterSeconds: raise recoverWithinSeconds or lower confirmAfterSeconds",
	},
	{
		"a managed disruption budget for selected pods", validApp,
		[]string{"-spec.workloadRef", "spec.podSelector={matchLabels: {a: b}}", "spec.objectives.disruptionBudget=Managed"},
		"objectives.disruptionBudget Managed needs workloadRef: create a PodDisruptionBudget yourself for pods of podSelector",
	},
	{
		"a recovery limit shorter than the startup time", validApp, []string{"spec.objectives.recoverWithinSeconds=60"},
		"objectives.recoverWithinSeconds must not be shorter than health.startupSeconds: raise recoverWithinSeconds or lower startupSeconds",
	},
	{
		"a restore point of no class", validApp, []string{`spec.onHostLoss.restorePoint={volumeSnapshotClassName: ""}`},
		"volumeSnapshotClassName must be the name of a VolumeSnapshotClass: kubectl get volumesnapshotclasses lists them. Leave it out for the default class",
	},
	{
		"no restore point to keep", validApp, []string{"spec.onHostLoss.restorePoint={keep: 0}"},
		"spec.onHostLoss.restorePoint.keep in body should be greater than or equal to 1",
	},
	{
		"recycling without an event", validApp, []string{"spec.connections.recycle={after: [], ports: [sql]}"},
		"spec.connections.recycle.after: Invalid value",
	},
	{
		"recycling after an unknown event", validApp, []string{"spec.connections.recycle={after: [Rollout], ports: [sql]}"},
		`spec.connections.recycle.after[0]: Unsupported value: "Rollout": supported values: "Failover", "ScaleOut", "HostReturn"`,
	},
	{
		"recycling without a port", validApp, []string{"spec.connections.recycle={after: [ScaleOut]}"},
		"spec.connections.recycle.ports: Required value",
	},
	{
		"recycling of an invalid port number", validApp, []string{"spec.connections.recycle={after: [ScaleOut], ports: [sql, 65536]}"},
		"spec.connections.recycle.ports: Invalid value: a port is a number from 1 to 65535 or the name of a container port: correct it, or take it out",
	},
	{
		"recycling of an empty port name", validApp, []string{`spec.connections.recycle={after: [ScaleOut], ports: [""]}`},
		"a port is a number from 1 to 65535 or the name of a container port: correct it, or take it out",
	},
	{
		"recycling at too high a rate", validApp, []string{"spec.connections.recycle={after: [ScaleOut], ports: [sql], perSecond: 101}"},
		"spec.connections.recycle.perSecond: Invalid value",
	},
	{
		"recycling of more than 100 percent", validApp, []string{"spec.connections.recycle={after: [ScaleOut], ports: [sql], maxPercent: 101}"},
		"spec.connections.recycle.maxPercent: Invalid value",
	},
	{
		"an unknown mode", validApp, []string{`spec.mode="Off"`},
		`spec.mode: Unsupported value: "Off": supported values: "Enforce", "Observe", "Shadow", "Paused"`,
	},
	{
		"a workload of an unsupported kind", validApp, []string{"spec.workloadRef.kind=DaemonSet"},
		"kind must be StatefulSet, Deployment or the kind of an operator's resource: select other pods with podSelector",
	},
	{
		"a StatefulSet of the wrong group", validApp, []string{"spec.workloadRef.apiVersion=v1"},
		"apiVersion must be apps/v1 for a StatefulSet or a Deployment, or else that of the operator's resource: correct it, or leave it out",
	},
	{
		"a managed disruption budget for an operator's pods", validApp,
		[]string{"spec.workloadRef={kind: Cluster, name: db}", "spec.objectives.disruptionBudget=Managed"},
		"objectives.disruptionBudget Managed needs workloadRef: create a PodDisruptionBudget yourself for pods of podSelector or of an operator's resource",
	},
	{
		"a header with a line break", validApp, []string{`spec.health.probes=[{name: a, httpGet: {port: 1, httpHeaders: [{name: Host, value: "a\nb"}]}}]`},
		"spec.health.probes[0].httpGet.httpHeaders[0].value",
	},
	{
		"two probes with the same name", validApp,
		[]string{"spec.health.probes=[{name: a, tcpSocket: {port: 1}}, {name: a, tcpSocket: {port: 2}}]"},
		`spec.health.probes[1]: Duplicate value`,
	},
	{
		"a method without devices", validProfile, []string{"-spec.levels.0.methods.0.ipmi"},
		"a method has one kind of device: set either ipmi or device or devices or detach or blocklist",
	},
	{
		"a method with two kinds of devices", validProfile,
		[]string{"spec.levels.0.methods.0.device={driver: redfish, credentialsSecretRef: {name: a}, hosts: [{nodeName: node-1, address: a}]}"},
		"a method has one kind of device: set either ipmi or device or devices or detach or blocklist",
	},
	{
		"detaching by a driver whose detach cuts nothing", validProfile,
		[]string{"-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.detach={drivers: [ebs.csi.aws.com, Rook-Ceph.rbd.csi.ceph.com]}"},
		"detach.drivers names a driver whose detach does not cut a host off, such as those of Ceph, Longhorn, LINSTOR, democratic-csi or a file share: remove it, and use a fence device for its volumes",
	},
	{
		"devices without a driver", validProfile,
		[]string{"-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.device={credentialsSecretRef: {name: a}, hosts: [{nodeName: node-1, address: a}]}"},
		"device.driver: Required value",
	},
	{
		"a BMC without an address", validProfile, []string{"-spec.levels.0.methods.0.ipmi.hosts.0.address"},
		"a host has no device: set address in every one of hosts",
	},
	{
		"a template without an address", validProfile,
		[]string{"-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.device={driver: redfish, credentialsSecretRef: {name: a}, hostTemplate: {options: {a: b}}}"},
		"a host has no device: set address in every one of hosts, and in hostTemplate",
	},
	{
		"a driver for no host", validProfile,
		[]string{"-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.device={driver: redfish, credentialsSecretRef: {name: a}}"},
		"no host has a device: set hosts or hostTemplate, or address for vsphere and proxmox",
	},
	{
		"one address for all BMCs", validProfile,
		[]string{"-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.device={driver: redfish, address: a, credentialsSecretRef: {name: a}}"},
		"only ec2, proxmox and vsphere have one address for all hosts: set address in hosts or hostTemplate",
	},
	{
		"a fence agent with the timeout of a BMC", validProfile,
		[]string{"-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.device={driver: agent, hostTemplate: {options: {plug: a}}}"},
		"fence agents are slow: set timeoutSeconds to 20 or more, and settleSeconds not lower",
	},
	{
		"an attempt that ends before the device's timeout", validProfile,
		[]string{"spec.levels.0.methods.0.timeoutSeconds=30"},
		"settleSeconds must not be shorter than timeoutSeconds: raise settleSeconds or lower timeoutSeconds",
	},
	{
		"a host without credentials", validProfile, []string{"-spec.levels.0.methods.0.ipmi.credentialsSecretRef"},
		"a host has no credentials: set credentialsSecretRef, or credentialsSecretRef in every one of hosts",
	},
	{
		"two methods with the same name in two levels", validProfile, []string{
			`spec.levels=[{methods: [{name: bmc, ipmi: {credentialsSecretRef: {name: a}, hosts: [{nodeName: node-1, address: a}]}}]},
				{methods: [{name: bmc, ipmi: {credentialsSecretRef: {name: a}, hosts: [{nodeName: node-1, address: b}]}}]}]`,
		},
		"levels[].methods[].name must be unique over all levels: rename one of the methods",
	},
	{
		"two devices for one host in a method", validProfile,
		[]string{"spec.levels.0.methods.0.ipmi.hosts=[{nodeName: node-1, address: a}, {nodeName: node-1, address: b}]"},
		"ipmi.hosts[1]: Duplicate value",
	},
	{
		"a method without hosts", validProfile, []string{"spec.levels.0.methods.0.ipmi.hosts=[]"},
		"ipmi.hosts in body should have at least 1 items",
	},
	{
		"a profile that selects every host", validProfile, []string{"spec.nodeSelector={matchLabels: {}}"},
		"nodeSelector is empty and would choose every host: set matchLabels or matchExpressions",
	},
	{
		"drills on no day", validProfile, []string{"spec.drills={everyDays: 0, fromHour: 1, untilHour: 4}"},
		"spec.drills.everyDays",
	},
	{
		"a drill at 24 o'clock", validProfile, []string{"spec.drills={fromHour: 1, untilHour: 24}"},
		"spec.drills.untilHour",
	},
	{
		"drills without a time", validProfile, []string{"spec.drills={everyDays: 30}"},
		"spec.drills.fromHour",
	},
	{
		"a profile without levels", validProfile, []string{"spec.levels=[]"},
		"spec.levels in body should have at least 1 items",
	},
	{
		"a second GuardConfig", validConfig, []string{"metadata.name=other"},
		"there is one GuardConfig and its name is cluster",
	},
	{
		"a rule that pauses", validConfig, []string{"spec.guard=[{namespaceSelector: {}, template: {mode: Paused}}]"},
		"a rule's mode is Observe or Enforce: set Shadow or Paused in single apps",
	},
	{
		"a budget window of one second", validConfig, []string{"spec.fenceBudget.windowSeconds=1"},
		"spec.fenceBudget.windowSeconds in body should be greater than or equal to 60",
	},
	{
		"the same port for the agents' gossip and API", validConfig, []string{"spec.witness.port=7948"},
		"gossipPort and port are both TCP ports of the host: they must differ",
	},
	{
		"a whole provider ID as a trusted provider", validConfig, []string{"spec.providers.trusted=[\"aws:///eu-west-1a/i-0123\"]"},
		"providers.trusted takes the part of a provider ID before ://, such as aws: see kubectl get nodes -o custom-columns=ID:.spec.providerID",
	},
	{
		"two accounts of providers in one entry", validConfig, []string{"spec.providers.accounts=[\"alice, bob\"]"},
		"providers.accounts takes one user name in each entry, such as system:serviceaccount:karpenter:karpenter",
	},
	{
		"agents on a privileged port", validConfig, []string{"spec.witness.gossipPort=1023"},
		"spec.witness.gossipPort in body should be greater than or equal to 1024",
	},
	{
		"a runtime socket with a path that leaves its directory", validConfig, []string{"spec.witness.runtimeSocket=/run/../etc/shadow"},
		"spec.witness.runtimeSocket in body should match",
	},
	{
		"a runtime socket in the host's root directory", validConfig, []string{"spec.witness.runtimeSocket=/containerd.sock"},
		"spec.witness.runtimeSocket in body should match",
	},
	{
		"a watchdog device without a number", validConfig, []string{"spec.witness.watchdog={device: /dev/watchdog, identities: [iTCO_wdt]}"},
		"watchdog.device must be /dev/watchdogN with its number, as /dev/watchdog0: list those of a host with ls /sys/class/watchdog",
	},
	{
		"two watchdog identities in one string", validConfig, []string{"spec.witness.watchdog={device: /dev/watchdog0, identities: ['iTCO_wdt,softdog']}"},
		"watchdog.identities: one has a comma, or a space at an end: give each as cat /sys/class/watchdog/watchdog0/identity prints it",
	},
	{
		"a software watchdog", validConfig, []string{"spec.witness.watchdog={device: /dev/watchdog0, identities: [iTCO_wdt, Software Watchdog]}"},
		"watchdog.identities names software or a virtual machine's device, which is never armed: give those of hardware that you have seen reset a host",
	},
	{
		"a watchdog without identities", validConfig, []string{"spec.witness.watchdog={device: /dev/watchdog0, identities: []}"},
		"spec.witness.watchdog.identities in body should have at least 1 items",
	},
	{
		"a watchdog contact time below the minimum", validConfig, []string{"spec.witness.watchdog={device: /dev/watchdog0, identities: [iTCO_wdt], contactSeconds: 9}"},
		"spec.witness.watchdog.contactSeconds in body should be greater than or equal to 10",
	},
	{
		"a watchdog timeout above the maximum", validConfig, []string{"spec.witness.watchdog={device: /dev/watchdog0, identities: [iTCO_wdt], timeoutSeconds: 3600}"},
		"spec.witness.watchdog.timeoutSeconds in body should be less than or equal to 600",
	},
	{
		"a kubelet unit that is not a service", validConfig, []string{"spec.witness.kubeletUnit=kubelet.target"},
		"spec.witness.kubeletUnit in body should match",
	},
	{
		"a kubelet unit given as a path", validConfig, []string{"spec.witness.kubeletUnit=../sshd.service"},
		"spec.witness.kubeletUnit in body should match",
	},
	{
		"an incident whose name is not a valid label value", validIncident, []string{"metadata.name=" + strings.Repeat("x", 64)},
		"metadata.name must not be longer than 63 characters: held pods carry it as a label",
	},
	{
		"an incident with episode 0", validIncident, []string{"spec.episode=0"},
		"spec.episode in body should be greater than or equal to 1",
	},
	{
		"a remediation template without what medik8s copies", validTemplate, []string{"spec={}"},
		"spec.template: Required value",
	},
}

const validTemplate = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: HostRemediationTemplate
metadata: {name: valid, namespace: default}
spec: {template: {spec: {}}}
`

// immutables are updates that must be refused.
var immutables = []struct {
	name    string
	base    string
	changes []string
	says    string
}{
	{
		"another workload", validApp, []string{"spec.workloadRef.name=other"},
		"workloadRef is immutable: delete this GuardedStatefulApp and create another",
	},
	{
		"a selector instead of the workload", validApp, []string{"-spec.workloadRef", "spec.podSelector={matchLabels: {a: b}}"},
		"podSelector is immutable: delete this GuardedStatefulApp and create another",
	},
	{
		"another host", validIncident, []string{"spec.nodeName=node-2"},
		"spec of a HostIncident is immutable: it names one host in one boot",
	},
	{
		"an attestation changed to another boot", validAttestation, []string{"spec.bootID=boot-2"},
		"spec of a HostAttestation is immutable: create another one",
	},
	{
		"an attestation with a later expiry", validAttestation, []string{"spec.expiresInSeconds=7200"},
		"spec of a HostAttestation is immutable: create another one",
	},
	{
		"another boot", validIncident, []string{"spec.bootID=boot-2"},
		"spec of a HostIncident is immutable: it names one host in one boot",
	},
}

func TestInvalidObjectsAreRefused(t *testing.T) {
	for _, test := range refusals {
		t.Run(test.name, func(t *testing.T) {
			err := cluster.Client.Create(t.Context(), object(t, test.base, test.changes...), client.DryRunAll)
			if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), test.says) {
				t.Errorf("create returns %v\nwant a refusal with %q", err, test.says)
			}
		})
	}
}

func TestAnAppNeedsOnlyItsWorkload(t *testing.T) {
	for _, ref := range []string{"{kind: StatefulSet, name: db}", "{apiVersion: postgresql.cnpg.io/v1, kind: Cluster, name: db}", "{kind: Cluster, name: db}"} {
		app := object(t, validApp, "-spec.health", "spec.workloadRef="+ref)
		if err := cluster.Client.Create(t.Context(), app, client.DryRunAll); err != nil {
			t.Errorf("%s: %v", ref, err)
		}
		if n, _, _ := unstructured.NestedInt64(app.Object, "spec", "health", "startupSeconds"); n != 120 {
			t.Errorf("%s: health.startupSeconds is %d, want its default", ref, n)
		}
	}
}

const excludedInIncident = "spec.excludeClaims cannot grow during an incident, because a held pod may still write to the claim: wait until the incident is over"

func TestNoClaimIsExcludedDuringAnIncident(t *testing.T) {
	app := object(t, validApp, "metadata.name=excluding", "spec.excludeClaims=[share, cache]")
	patch := func(text string) client.Patch { return client.RawPatch(types.MergePatchType, []byte(text)) }
	err := errors.Join(cluster.Client.Create(t.Context(), app), cluster.Client.Status().Patch(t.Context(), app, patch(`{"status":{"incident":"host-1"}}`)),
		cluster.Client.Patch(t.Context(), app, patch(`{"spec":{"excludeClaims":["share"]}}`)))
	if err != nil {
		t.Fatal(err)
	}
	more := patch(`{"spec":{"excludeClaims":["share","data"]}}`)
	if err := cluster.Client.Patch(t.Context(), app, more); !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), excludedInIncident) {
		t.Errorf("excluding another claim returns %v", err)
	}
	if err := errors.Join(cluster.Client.Status().Patch(t.Context(), app, patch(`{"status":{"incident":null}}`)), cluster.Client.Patch(t.Context(), app, more), cluster.Client.Delete(t.Context(), app)); err != nil {
		t.Errorf("after the incident: %v", err)
	}
}

func TestEscapesOfAProbeAreAccepted(t *testing.T) {
	app := object(t, validApp, `spec.health.probes.0.tcpSocket.send='é "\\ \r\n\t\x0a\xFF'`, `spec.health.probes.0.tcpSocket.expect="+PONG\r\n"`)
	if err := cluster.Client.Create(t.Context(), app, client.DryRunAll); err != nil {
		t.Error(err)
	}
}

func TestAPlatformNeedsNoHosts(t *testing.T) {
	for _, device := range []string{
		"{driver: ec2}",
		"{driver: ec2, hosts: [{nodeName: node-1, options: {action: terminate}}]}",
		"{driver: vsphere, address: a, credentialsSecretRef: {name: a}}",
		"{driver: proxmox, address: a, credentialsSecretRef: {name: a}, hosts: [{nodeName: node-1, pinnedSystemUUID: b}]}",
	} {
		profile := object(t, validProfile, "-spec.levels.0.methods.0.ipmi", "spec.levels.0.methods.0.device="+device)
		if err := cluster.Client.Create(t.Context(), profile, client.DryRunAll); err != nil {
			t.Errorf("%s: %v", device, err)
		}
	}
}

// TestImportedProfilesAreValid creates the profiles that kubectl guard import-template makes.
func TestImportedProfilesAreValid(t *testing.T) {
	files, err := filepath.Glob("../../../cmd/kubectl-guard/medik8s/testdata/profiles/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d profiles (%v)", len(files), err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := cluster.Client.Create(t.Context(), object(t, string(text)), client.DryRunAll); err != nil {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestImmutableFields(t *testing.T) {
	for _, test := range immutables {
		t.Run(test.name, func(t *testing.T) {
			create(t, object(t, test.base))
			update := object(t, test.base, test.changes...)
			current := object(t, test.base)
			if err := cluster.Client.Get(t.Context(), client.ObjectKeyFromObject(current), current); err != nil {
				t.Fatal(err)
			}
			update.SetResourceVersion(current.GetResourceVersion())
			err := cluster.Client.Update(t.Context(), update)
			if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), test.says) {
				t.Errorf("update returns %v\nwant a refusal with %q", err, test.says)
			}
		})
	}
}

func TestEveryCRDRuleIsTested(t *testing.T) {
	tested := map[string]bool{excludedInIncident: true}
	for _, test := range refusals {
		tested[test.says] = true
	}
	for _, test := range immutables {
		tested[test.says] = true
	}
	rules := 0
	for _, crd := range crds(t) {
		for _, rule := range rulesOf(*crd.Spec.Versions[0].Schema.OpenAPIV3Schema) {
			rules++
			if !tested[rule.Message] {
				t.Errorf("%s: no test expects the message %q of the rule %s", crd.Name, rule.Message, rule.Rule)
			}
		}
	}
	if rules < 10 {
		t.Errorf("found only %d rules in the CRDs: does this test still read the right files?", rules)
	}
}

func rulesOf(schema apiextensionsv1.JSONSchemaProps) []apiextensionsv1.ValidationRule {
	rules := schema.XValidations
	for _, property := range schema.Properties {
		rules = append(rules, rulesOf(property)...)
	}
	if schema.Items != nil {
		rules = append(rules, rulesOf(*schema.Items.Schema)...)
	}
	return rules
}

func crds(t *testing.T) []*apiextensionsv1.CustomResourceDefinition {
	t.Helper()
	var list []*apiextensionsv1.CustomResourceDefinition
	for _, file := range files(t, "config/crd/bases") {
		crd := &apiextensionsv1.CustomResourceDefinition{}
		if err := yaml.UnmarshalStrict(read(t, file), crd); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		list = append(list, crd)
	}
	if len(list) != 7 {
		t.Fatalf("%d CRDs in config/crd/bases, want 7", len(list))
	}
	return list
}

func TestSamplesAreAccepted(t *testing.T) {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}
	if err := cluster.Client.Create(t.Context(), namespace); client.IgnoreAlreadyExists(err) != nil {
		t.Fatal(err)
	}
	kinds := map[string]bool{}
	for _, file := range files(t, "config/samples") {
		if filepath.Base(file) == "kustomization.yaml" {
			continue
		}
		sample := object(t, string(read(t, file)))
		kinds[sample.GetKind()] = true
		// Strict validation makes an unknown field an error, instead of dropping it.
		strict := client.WithFieldValidation(cluster.Client, metav1.FieldValidationStrict)
		if err := strict.Create(t.Context(), sample, client.DryRunAll); err != nil {
			t.Errorf("%s: %v", filepath.Base(file), err)
		}
	}
	for _, kind := range []string{"GuardedStatefulApp", "FencingProfile", "HostIncident", "HostAttestation", "GuardConfig", "HostRemediation", "HostRemediationTemplate"} {
		if !kinds[kind] {
			t.Errorf("config/samples has no %s", kind)
		}
	}
}

// create creates the object and deletes it, finalizers or not, at the end of the test.
func create(t *testing.T, obj client.Object) {
	t.Helper()
	if err := cluster.Client.Create(t.Context(), obj); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		patch := client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`))
		if err := cluster.Client.Patch(ctx, obj, patch); client.IgnoreNotFound(err) != nil {
			t.Errorf("removing the finalizers of %s: %v", obj.GetName(), err)
		}
		if err := cluster.Client.Delete(ctx, obj); client.IgnoreNotFound(err) != nil {
			t.Errorf("deleting %s: %v", obj.GetName(), err)
		}
	})
}

func files(t *testing.T, dir string) []string {
	t.Helper()
	root, err := envtest.Root()
	if err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(root, dir, "*.yaml"))
	if err != nil || len(names) == 0 {
		t.Fatalf("no YAML in %s (%v)", dir, err)
	}
	return names
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return content
}
