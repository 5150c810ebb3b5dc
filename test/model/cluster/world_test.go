// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

const (
	namespace     = "shop"
	storageDriver = "disks"
	container     = "app"
	// managerNode runs the manager, and never fails.
	managerNode = "n1"
)

// world is a cluster with machines, and with Holdfast's default settings.
type world struct {
	*Cluster
	machines     []*machine
	readingTakes time.Duration
	// written is set by each write that Kubernetes may have to act on.
	written atomic.Bool
	// unreachable has the nodes that Kubernetes has given that taint.
	unreachable map[string]bool
	laws

	// mu guards the machines and the fields below. Nobody calls the API server while holding it.
	mu sync.Mutex
	// machineAt has the machine of each address that a node or a pod has had.
	machineAt map[string]*machine
	// ailments are by the name of a pod.
	ailments map[string]ailment
	// changedAt is when a machine last changed.
	changedAt  time.Time
	violations []string
}

// newWorld returns a cluster with two guarded workloads that have no pods yet, and without a manager.
func newWorld(t *testing.T, s sequence, random *rand.Rand) *world {
	w := newEmptyWorld(t, s, random)
	w.addStatefulSet("db", s.members)
	w.guard("StatefulSet", "db", v1alpha1.ModeEnforce)
	w.addDeployment("web")
	w.guard("Deployment", "web", v1alpha1.ModeEnforce)
	return w
}

// newEmptyWorld returns one without workloads.
func newEmptyWorld(t *testing.T, s sequence, random *rand.Rand) *world {
	w := &world{Cluster: New(t, random), readingTakes: s.readingTakes, unreachable: map[string]bool{}, machineAt: map[string]*machine{},
		ailments: map[string]ailment{}, laws: newLaws()}
	w.API.OnWrite = w.seeWrite
	devices := fake.NewWorld()
	devices.Tap(w.obey)
	w.Hardware = &Hardware{Dial: w.dial, Drivers: fencing.Registry{fake.Name: driver{devices.Driver(), w}}, ManagerNode: managerNode}
	for _, room := range s.rooms {
		w.addMachine(devices, room)
	}
	for _, m := range w.machines {
		m.device.SetSettle(s.offLags)
	}
	w.Create(&corev1.Namespace{ObjectMeta: Named("", namespace)})
	w.Create(&storagev1.CSIDriver{ObjectMeta: Named("", storageDriver), Spec: storagev1.CSIDriverSpec{AttachRequired: new(true)}})
	w.install()
	return w
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

func (w *world) addMachine(devices *fake.World, room int) {
	name := nodeName(len(w.machines))
	m := &machine{name: name, address: fmt.Sprint("192.0.2.", len(w.machines)+1), room: room, device: devices.Add(name, name, fencing.Credentials{}),
		renewedAt: time.Now().Add(-time.Duration(w.Random.IntN(10)) * time.Second), processes: map[types.UID]process{}}
	w.machines = append(w.machines, m)
	w.machineAt[m.address] = m
	w.CreateNode(name)
	n := &corev1.Node{ObjectMeta: Named("", name)}
	w.changeStatus(n, func() {
		n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: m.address}}
		n.Status.Allocatable = gibibytes(room)
	})
}

func gibibytes(n int) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(fmt.Sprint(n, "Gi"))}
}

// install creates the GuardConfig with the status that its controller would write, and a profile for all nodes.
func (w *world) install() {
	config := &v1alpha1.GuardConfig{ObjectMeta: Named("", v1alpha1.GuardConfigName)}
	config.Status.PolicyVersion = admission.Current().String()
	for _, kind := range []string{v1alpha1.ConditionPoliciesEffective, v1alpha1.ConditionMutatingPolicies} {
		config.Status.Conditions = append(config.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue, LastTransitionTime: metav1.Now()})
	}
	w.createWithDefaults(config, "guardconfigs")
	method := &v1alpha1.DeviceMethod{Driver: fake.Name}
	for _, m := range w.machines {
		method.Hosts = append(method.Hosts, v1alpha1.HostDevice{NodeName: m.name, Address: m.name})
	}
	w.createWithDefaults(&v1alpha1.FencingProfile{ObjectMeta: Named("", "rack"), Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpExists}}},
		Levels:       []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "bmc", Device: method}}}}}}, "fencingprofiles")
}

// templateOn returns a pod that takes one place of a node's room.
func templateOn(claim string) corev1.PodTemplateSpec {
	spec := PodOn(claim)
	spec.Containers = []corev1.Container{{Name: container, Resources: corev1.ResourceRequirements{Requests: gibibytes(1)},
		VolumeMounts: []corev1.VolumeMount{{Name: spec.Volumes[0].Name, MountPath: "/data"}}}}
	return corev1.PodTemplateSpec{Spec: spec}
}

func (w *world) addStatefulSet(name string, members int) {
	for i := range members {
		w.addClaim(fmt.Sprint("data-", name, "-", i))
	}
	template := templateOn("")
	template.Spec.Volumes = nil
	w.Create(&appsv1.StatefulSet{ObjectMeta: Named(namespace, name), Spec: appsv1.StatefulSetSpec{Replicas: new(int32(members)), Template: template,
		PodManagementPolicy: appsv1.ParallelPodManagement, VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: Named("", "data")}}}})
}

func (w *world) addDeployment(name string) {
	w.addClaim(name)
	w.CreateDeployment(Named(namespace, name), templateOn(name))
}

// addClaim creates a claim whose volume and storage have its name.
func (w *world) addClaim(name string) {
	w.CreateClaim(&corev1.PersistentVolumeClaim{ObjectMeta: Named(namespace, name), Spec: corev1.PersistentVolumeClaimSpec{VolumeName: name,
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}}}, &corev1.CSIPersistentVolumeSource{Driver: storageDriver, VolumeHandle: name})
}

func (w *world) guard(kind, name string, mode v1alpha1.Mode) {
	probe := v1alpha1.Probe{Name: "greets", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5000), Expect: appSays}}
	w.createWithDefaults(&v1alpha1.GuardedStatefulApp{ObjectMeta: Named(namespace, name), Spec: v1alpha1.GuardedStatefulAppSpec{
		WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: kind, Name: name}, Mode: mode, Health: v1alpha1.Health{Probes: []v1alpha1.Probe{probe}}}},
		"guardedstatefulapps")
}

// schemas has those of the CRDs that were read, by their plural.
var schemas sync.Map

// createWithDefaults creates an object with the defaults of its CRD.
func (w *world) createWithDefaults(o client.Object, plural string) {
	w.setDefaults(o, plural)
	w.Create(o)
}

func (w *world) setDefaults(o client.Object, plural string) {
	schema, known := schemas.Load(plural)
	if !known {
		text, err := os.ReadFile("../../../config/crd/bases/guard.holdfast.dev_" + plural + ".yaml")
		w.Must(err)
		var crd apiextensionsv1.CustomResourceDefinition
		w.Must(yaml.Unmarshal(text, &crd))
		schema = crd.Spec.Versions[0].Schema.OpenAPIV3Schema
		schemas.Store(plural, schema)
	}
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	w.Must(err)
	w.addDefaults(fields, schema.(*apiextensionsv1.JSONSchemaProps))
	w.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(fields, o))
}

func (w *world) addDefaults(value any, schema *apiextensionsv1.JSONSchemaProps) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			w.addDefaults(item, schema.Items.Schema)
		}
	case map[string]any:
		for name, field := range schema.Properties {
			if value[name] == nil && field.Default != nil {
				var usual any
				w.Must(json.Unmarshal(field.Default.Raw, &usual))
				value[name] = usual
			}
			w.addDefaults(value[name], &field)
		}
	}
}

// seeWrite is shown each write to the API server.
func (w *world) seeWrite(before, after client.Object) {
	switch now := after.(type) {
	case *coordinationv1.Lease, *v1alpha1.GuardedStatefulApp, *v1alpha1.FencingProfile:
	case *v1alpha1.HostIncident:
		was, _ := before.(*v1alpha1.HostIncident)
		if was != nil && gistOf(was) != gistOf(now) {
			w.Note("%s is %s: %s", now.Spec.NodeName, gistOf(now), now.Status.Next)
		}
	default:
		w.written.Store(true)
		w.checkRelease(before, after)
	}
}

// run lets Kubernetes and the manager work, and checks the laws each second.
func (w *world) run(d time.Duration) {
	for range d / time.Second {
		w.runKubernetes()
		w.Pause(time.Second)
		w.checkLaws()
	}
}
