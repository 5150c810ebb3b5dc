// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"crypto/sha256"
	_ "embed"
	"fmt"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"
)

// Objects have the size that is usual in real clusters, because the manager's memory depends on it.

//go:embed objects/node.yaml
var nodeYAML []byte

//go:embed objects/template.yaml
var templateYAML []byte

const (
	attachedDriver = "csi.example.com"   // driver of volumes that are attached to a host
	sharedDriver   = "files.example.com" // driver of volumes that every host can mount
	portSQL        = "sql"               // the application's port, as its probe names it
	hash           = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
)

const attacherFinalizer = "external-attacher/csi-example-com"

// uuid returns the n-th UUID of a kind, as machines and boots have them.
func uuid(kind, n int) string { return fmt.Sprintf("%08x-54a3-4a0e-9d55-%012x", kind, n) }

func (c *Cluster) node(i int) *corev1.Node {
	n := &corev1.Node{}
	utilruntime.Must(yaml.UnmarshalStrict(nodeYAML, n))
	n.Name = HostName(i)
	n.Labels[corev1.LabelHostname] = n.Name
	n.Spec.ProviderID = "example:///zone-1/i-" + uuid(1, i)
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: address(hosts, i)}, {Type: corev1.NodeHostName, Address: n.Name}}
	n.Status.DaemonEndpoints.KubeletEndpoint.Port = c.network.port
	info := &n.Status.NodeInfo
	info.MachineID, info.SystemUUID, info.BootID = uuid(2, i), uuid(3, i), uuid(4, i)
	for k := range n.Status.Conditions {
		n.Status.Conditions[k].LastHeartbeatTime, n.Status.Conditions[k].LastTransitionTime = metav1.Now(), metav1.Now()
	}
	for k := range 30 {
		image := fmt.Sprintf("registry.example.com/team/service-%02d", k)
		n.Status.Images = append(n.Status.Images, corev1.ContainerImage{Names: []string{image + "@sha256:" + hash, image + ":v1.2.3"}, SizeBytes: 123456789})
	}
	return n
}

func lease(i int) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: HostName(i)},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: ptr.To(HostName(i)), LeaseDurationSeconds: ptr.To[int32](40), RenewTime: ptr.To(metav1.NowMicro())},
	}
}

// template returns the pod template of a workload. The application listens on the port of the simulated network.
func (c *Cluster) template(workload string) corev1.PodTemplateSpec {
	t := corev1.PodTemplateSpec{}
	utilruntime.Must(yaml.UnmarshalStrict(templateYAML, &t))
	t.Labels[labelName] = workload
	sidecar := t.Spec.Containers[0].DeepCopy()
	sidecar.Name = "sidecar"
	t.Spec.Containers = append(t.Spec.Containers, *sidecar)
	for i := range t.Spec.Containers {
		container := &t.Spec.Containers[i]
		for k := range 10 {
			name := fmt.Sprintf("%s_SETTING_%d", strings.ToUpper(container.Name), k)
			container.Env = append(container.Env, corev1.EnvVar{Name: name, Value: "https://service.example.com/path/to/something"})
		}
	}
	t.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: portSQL, ContainerPort: c.network.port, Protocol: corev1.ProtocolTCP}}
	return t
}

// pod returns a workload's pod that runs on a host with an address.
func pod(owner *metav1.OwnerReference, namespace, name string, of corev1.PodTemplateSpec, host int, ip string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: *of.ObjectMeta.DeepCopy(), Spec: *of.Spec.DeepCopy()}
	p.Namespace, p.Name, p.OwnerReferences, p.Spec.NodeName = namespace, name, []metav1.OwnerReference{*owner}, HostName(host)
	p.Status.QOSClass = corev1.PodQOSBurstable
	p.Status = runningStatus(p, host, ip)
	return p
}

// runningStatus returns what the kubelet of a host reports once a pod is ready.
func runningStatus(p *corev1.Pod, host int, ip string) corev1.PodStatus {
	now := metav1.Now()
	on := address(hosts, host)
	status := corev1.PodStatus{
		Phase: corev1.PodRunning, StartTime: &now, QOSClass: p.Status.QOSClass,
		HostIP: on, HostIPs: []corev1.HostIP{{IP: on}}, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}},
	}
	for _, kind := range []corev1.PodConditionType{corev1.PodReadyToStartContainers, corev1.PodInitialized, corev1.PodReady, corev1.ContainersReady, corev1.PodScheduled} {
		status.Conditions = append(status.Conditions, corev1.PodCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: now})
	}
	for _, c := range p.Spec.Containers {
		status.ContainerStatuses = append(status.ContainerStatuses, corev1.ContainerStatus{
			Name: c.Name, Image: c.Image, Ready: true, Started: ptr.To(true), ImageID: c.Image + "@sha256:" + hash, ContainerID: "containerd://" + hash,
			State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: now}}, Resources: &c.Resources,
		})
	}
	return status
}

// volume returns a claim and its PersistentVolume. The claim has to be created first, because the volume refers to its
// UID.
func volume(namespace, name, driver string, mode corev1.PersistentVolumeAccessMode) (*corev1.PersistentVolumeClaim, *corev1.PersistentVolume) {
	id, modes := "pvc-"+namespace+"-"+name, []corev1.PersistentVolumeAccessMode{mode}
	size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}
	claim := &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Annotations: map[string]string{"pv.kubernetes.io/bind-completed": "yes", "volume.kubernetes.io/storage-provisioner": driver}},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: modes, VolumeName: id, StorageClassName: ptr.To("fast"), Resources: corev1.VolumeResourceRequirements{Requests: size},
		},
		Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound, AccessModes: modes, Capacity: size},
	}
	pv := &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: id, Annotations: map[string]string{"pv.kubernetes.io/provisioned-by": driver}},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes: modes, Capacity: size, StorageClassName: "fast", ClaimRef: &corev1.ObjectReference{Kind: "PersistentVolumeClaim", Namespace: namespace, Name: name},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{
				Driver: driver, VolumeHandle: id, FSType: "ext4", VolumeAttributes: map[string]string{"storage.kubernetes.io/csiProvisionerIdentity": "1750000000000-8081-" + driver},
			}},
		},
		Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeBound},
	}
	return claim, pv
}

// attachment returns the VolumeAttachment of a volume to a host, with the name that Kubernetes gives it.
func attachment(pv *corev1.PersistentVolume, host int) *storagev1.VolumeAttachment {
	csi := pv.Spec.CSI
	name := fmt.Sprintf("csi-%x", sha256.Sum256([]byte(csi.VolumeHandle+csi.Driver+HostName(host))))
	return &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: name, Finalizers: []string{attacherFinalizer}},
		Spec:       storagev1.VolumeAttachmentSpec{Attacher: csi.Driver, NodeName: HostName(host), Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv.Name}},
		Status:     storagev1.VolumeAttachmentStatus{Attached: true},
	}
}
