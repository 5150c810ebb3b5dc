// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// source is a kind of PersistentVolume. NAME stands for the volume's name. Kubernetes attaches it under the driver and the handle,
// which are empty if it gets no VolumeAttachment.
type source struct{ name, spec, driver, handle string }

const azureDisk = "/subscriptions/s/resourceGroups/g/providers/Microsoft.Compute/disks/NAME"

// sources has every kind that a kubelet of Kubernetes 1.37 can mount.
var sources = []source{
	{"csi", "{driver: csi.example.com, volumeHandle: NAME}", "csi.example.com", "NAME"},
	{"awsElasticBlockStore", "{volumeID: 'aws://a/vol-NAME'}", "ebs.csi.aws.com", "vol-NAME"},
	{"gcePersistentDisk", "{pdName: NAME}", "pd.csi.storage.gke.io", "projects/UNSPECIFIED/zones/UNSPECIFIED/disks/NAME"},
	{"azureDisk", "{diskName: NAME, kind: Managed, diskURI: " + azureDisk + "}", "disk.csi.azure.com", azureDisk},
	{"vsphereVolume", "{volumePath: '[store] kubevols/NAME.vmdk'}", "csi.vsphere.vmware.com", "[store] kubevols/NAME.vmdk"},
	{"cinder", "{volumeID: NAME}", "cinder.csi.openstack.org", "NAME"},
	{"portworxVolume", "{volumeID: NAME}", "pxd.portworx.com", "NAME"},
	{name: "azureFile", spec: "{secretName: azure-storage-account-a-secret, shareName: NAME}"},
	nfs,
	{name: "iscsi", spec: "{targetPortal: 192.0.2.1, iqn: 'iqn.2026-01.com.example:NAME', lun: 0}"},
	{name: "fc", spec: "{wwids: [NAME]}"},
	{name: "flexVolume", spec: "{driver: example.com/NAME}"},
	{name: "hostPath", spec: "{path: /srv/NAME}"},
	{name: "local", spec: "{path: /srv/NAME}"},
}

var nfs = source{name: "nfs", spec: "{server: nas.example.com, path: /NAME}"}

// disk is a claim and its volume.
type disk struct {
	name   string
	source source
	mode   corev1.PersistentVolumeAccessMode
	block  bool
	// released is true while its volume names a claim that was deleted.
	released bool
}

// localHost has all local volumes.
const localHost = "host-0"

func (d *disk) isLocal() bool { return d.source.name == "local" }

func (d *disk) forOneNode() bool {
	return d.mode == corev1.ReadWriteOnce || d.mode == corev1.ReadWriteOncePod
}

func (d *disk) handle() string { return strings.ReplaceAll(d.source.handle, "NAME", d.name) }

func (d *disk) inUseAs() corev1.UniqueVolumeName {
	return corev1.UniqueVolumeName("kubernetes.io/csi/" + d.source.driver + "^" + d.handle())
}

func (d *disk) objects(t *testing.T) []client.Object {
	t.Helper()
	pvc := claim("shop", d.name, d.name, d.mode)
	if d.block {
		pvc.Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
	}
	pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: d.name}, Spec: corev1.PersistentVolumeSpec{
		AccessModes: pvc.Spec.AccessModes, VolumeMode: pvc.Spec.VolumeMode, ClaimRef: &corev1.ObjectReference{Namespace: "shop", Name: d.name}}}
	spec := d.source.name + ": " + strings.ReplaceAll(d.source.spec, "NAME", d.name)
	apptest.Must(t, yaml.UnmarshalStrict([]byte(spec), &pv.Spec.PersistentVolumeSource))
	if d.isLocal() {
		there := naming(&corev1.Pod{}, localHost).Spec.Affinity.NodeAffinity
		pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: there.RequiredDuringSchedulingIgnoredDuringExecution}
	}
	return []client.Object{pvc, pv}
}

func (d *disk) attachmentTo(node string) *storagev1.VolumeAttachment {
	name := fmt.Sprintf("csi-%x", sha256.Sum256([]byte(d.handle()+d.source.driver+node)))
	return &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: storagev1.VolumeAttachmentStatus{Attached: true},
		Spec: storagev1.VolumeAttachmentSpec{Attacher: d.source.driver, NodeName: node, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &d.name}}}
}

// nomination is how an app finds its workload.
type nomination uint8

const (
	byReference nomination = iota
	byOperator
	bySelector
)

// maxReplicas is the most pods that a workload ever wants.
const maxReplicas = 4

// shape is a workload and its volumes. Unless it says otherwise, it is a Deployment with the strategy Recreate.
type shape struct {
	*workload
	// disks are common to its pods. own has one for each ordinal of a StatefulSet.
	disks, written, own []*disk
	allowsCopies, rolls bool
	nomination          nomination
	replicas            int
	// told has the reasons of all findings that its app has had.
	told map[string]bool
}

func bareShape(name string) *shape {
	s := &shape{workload: newWorkload(name), replicas: 1, told: map[string]bool{}}
	s.guarded = true
	s.template.Labels["pod-template-hash"] = "5c"
	return s
}

func newShape(name string, own source) *shape {
	return bareShape(name).mounts(&disk{name: name, source: own, mode: corev1.ReadWriteOnce}, false)
}

func newStatefulShape(name string, own source) *shape {
	s := bareShape(name)
	s.byName = true
	c := &s.template.Spec.Containers[0]
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "own"})
	for i := range maxReplicas {
		s.own = append(s.own, &disk{name: fmt.Sprintf("own-%s-%d", name, i), source: own, mode: corev1.ReadWriteOnce})
	}
	return s
}

func (s *shape) staysApart() { s.avoids(termFor("app", s.template.Name, corev1.LabelHostname)) }

// allObjects returns the workload, its app and its storage.
func (s *shape) allObjects(t *testing.T) []client.Object {
	t.Helper()
	objects, name := s.objects(), s.template.Name
	switch w := objects[0].(type) {
	case *appsv1.StatefulSet:
		w.Spec.Replicas = new(int32(s.replicas))
		w.Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "own"}}}
	case *appsv1.Deployment:
		w.Spec.Replicas = new(int32(s.replicas))
		if !s.rolls {
			w.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
		}
	}
	app := objects[len(objects)-1].(*v1alpha1.GuardedStatefulApp)
	app.UID = types.UID("app-" + name)
	app.Annotations = map[string]string{v1alpha1.AnnotationAllowCopies: strconv.FormatBool(s.allowsCopies)}
	switch s.nomination {
	case byReference:
	case byOperator:
		app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{APIVersion: "example.com/v1", Kind: "Cluster", Name: name}
		objects[0].SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "example.com/v1", Kind: "Cluster", Name: name, UID: "of-" + app.UID, Controller: new(true)}})
	case bySelector:
		app.Spec.WorkloadRef = nil
		app.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
	}
	for _, d := range slices.Concat(s.disks, s.own) {
		objects = append(objects, d.objects(t)...)
	}
	return objects
}

func (s *shape) mounts(d *disk, readOnly bool) *shape {
	spec := &s.template.Spec
	use := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: d.name, ReadOnly: readOnly && d.block}
	spec.Volumes = append(spec.Volumes, corev1.Volume{Name: d.name, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: use}})
	if c := &spec.Containers[0]; d.block {
		c.VolumeDevices = append(c.VolumeDevices, corev1.VolumeDevice{Name: d.name})
	} else {
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: d.name, ReadOnly: readOnly})
	}
	s.disks = append(s.disks, d)
	if !readOnly {
		s.written = append(s.written, d)
	}
	return s
}

// randomShapes returns one to three workloads. The first has its own claim on a volume of the given kind.
func randomShapes(random *rand.Rand, kind source) (shapes []*shape) {
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	common := &disk{name: "media", source: oneOf(random, nfs, sources[0]), mode: oneOf(random, corev1.ReadWriteMany, corev1.ReadWriteMany, corev1.ReadOnlyMany)}
	common.block = common.source != nfs && oneIn(2)
	for _, name := range []string{"films", "series", "player"}[:oneOf(random, 1, 2, 3, 3)] {
		s := newShape(name, kind)
		s.disks[0].mode = oneOf(random, corev1.ReadWriteOnce, corev1.ReadWriteOnce, corev1.ReadWriteOncePod, corev1.ReadWriteMany)
		s.rolls = oneIn(2)
		if oneIn(3) {
			s = newStatefulShape(name, kind)
		}
		s.allowsCopies = oneIn(5)
		s.nomination = oneOf(random, byReference, byOperator, bySelector)
		kind = oneOf(random, sources...)
		if !s.byName && oneIn(2) {
			s.mounts(&disk{name: name + "-log", source: kind, mode: corev1.ReadWriteOnce, block: kind.driver != "" && oneIn(2)}, oneIn(3))
		}
		if !oneIn(4) {
			s.mounts(common, oneIn(4))
		}
		if oneIn(2) {
			s.requires(termFor("app", oneOf(random, onEveryNode, onOneNode, name), oneOf(random, corev1.LabelHostname, corev1.LabelHostname, corev1.LabelTopologyZone)))
		}
		if !slices.ContainsFunc(s.disks, (*disk).forOneNode) {
			s.replicas = oneOf(random, 1, 2, 3)
		}
		if oneIn(3) {
			s.staysApart()
		}
		s.addNodeRules(random, oneOf(random, newScheduler().nodes[:3]...))
		shapes = append(shapes, s)
	}
	return shapes
}
