// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// ArrayControl returns the path of the array's control socket.
func (l *Lab) ArrayControl() string { return l.path("array", "control.sock") }

func (l *Lab) startArray(ctx context.Context) error {
	id, err := l.Spawn(ctx, Process{
		Name: "lab-array", NetNS: l.NetNS(arrayNS), Cgroup: l.cgroupName("control"),
		Args: []string{
			l.program("lab-array"), "--dir", l.path("array"), "--control", l.ArrayControl(),
			"--listen", fmt.Sprintf("%s:%d", arrayAddress, arrayPort),
		},
	})
	if err != nil {
		return err
	}
	return await.Until(ctx, "the array", func() (bool, error) {
		if !id.Alive() {
			return false, fmt.Errorf("lab-array ended:\n%s", tail(l.logPath("lab-array")))
		}
		return l.arrayRequest(ctx, http.MethodGet, "/healthz", nil) == nil, nil
	})
}

// startCSIControllers starts the drivers' controllers, and the real csi-attacher for the classes whose attacher does not
// run on the hosts.
func (l *Lab) startCSIControllers(ctx context.Context) error {
	for _, class := range l.Classes() {
		if class == EBSClass { // see StartEBS
			continue
		}
		socket := "unix://" + l.path("array", class+".sock")
		args := []string{"lab-csi", "controller", "--class", class, "--control", l.ArrayControl(), "--endpoint", socket}
		if _, err := l.spawnControl(ctx, "csi-controller-"+class, args); err != nil {
			return err
		}
		if err := l.startAttacher(ctx, class); err != nil {
			return err
		}
	}
	return nil
}

// attacherProcesses names the process of each class whose attacher does not run on the hosts.
var attacherProcesses = map[string]string{"enforcing": "csi-attacher", CephClass: "csi-attacher-ceph", RBDClass: "csi-attacher-rbd",
	LonghornClass: "csi-attacher-longhorn", MigratedClass: "csi-attacher-migrated", EBSClass: "csi-attacher-ebs"}

func (l *Lab) startAttacher(ctx context.Context, class string, flags ...string) error {
	name, found := attacherProcesses[class]
	if !found {
		return nil
	}
	args := []string{"csi-attacher", "--csi-address=unix://" + l.path("array", class+".sock"), "--kubeconfig=" + l.path("pki", "csi-attacher.kubeconfig"), "--timeout=15s"}
	_, err := l.spawnControl(ctx, name, append(args, flags...))
	return err
}

// SetAttacherRate restarts the attacher of the class enforcing with a limit of requests a second, and twice as many at once.
func (l *Lab) SetAttacherRate(ctx context.Context, rate int) error {
	id, err := l.Process(attacherProcesses["enforcing"])
	if err != nil {
		return err
	}
	if err := id.Stop(ctx); err != nil {
		return err
	}
	return l.startAttacher(ctx, "enforcing", fmt.Sprint("--kube-api-qps=", rate), fmt.Sprint("--kube-api-burst=", 2*rate))
}

// arrayRequest sends one request to the array's control socket.
func (l *Lab) arrayRequest(ctx context.Context, method, path string, body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://array"+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var dialer net.Dialer
			return dialer.DialContext(ctx, "unix", l.ArrayControl())
		},
		DisableKeepAlives: true,
	}
	response, err := (&http.Client{Transport: transport}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("array: %s %s: %s: %s", method, path, response.Status, bytes.TrimSpace(answer))
	}
	return nil
}

// Volume is a volume of the array with its PersistentVolume and claim.
type Volume struct {
	// Name of the volume on the array, of the PersistentVolume, and of the claim.
	Name string
	// Class is one of the lab's Classes. Default enforcing.
	Class string
	// Namespace of the claim, which is created if needed. Default "default".
	Namespace string
	// SizeBytes defaults to 64 MiB.
	SizeBytes int64
	// Claim is the claim's name. Default Name. The claims of a StatefulSet are named <template>-<pod>.
	Claim string
	// Share makes it ReadWriteMany, which an enforcing volume cannot be.
	Share bool
	// Content is a directory whose files a new volume of the class rbd gets. Default: none.
	Content string
}

func (v Volume) complete() (Volume, error) {
	if v.Class == "" {
		v.Class = "enforcing"
	}
	if v.Namespace == "" {
		v.Namespace = metav1.NamespaceDefault
	}
	if v.SizeBytes == 0 {
		v.SizeBytes = 64 << 20
	}
	if v.Claim == "" {
		v.Claim = v.Name
	}
	if v.Name == "" {
		return v, errors.New("volume: name is empty")
	}
	return v, nil
}

// CreateVolume creates a volume, a PersistentVolume for it, and a claim that is bound to it. It is
// idempotent. If that claim was deleted meanwhile, the new claim gets the old volume with its data.
func (l *Lab) CreateVolume(ctx context.Context, v Volume) error {
	v, err := v.complete()
	if err != nil {
		return err
	}
	if err := l.createStorage(ctx, v); err != nil {
		return fmt.Errorf("volume %s: %w", v.Name, err)
	}
	client, err := l.Client()
	if err != nil {
		return err
	}
	if err := v.createObjects(ctx, client); err != nil {
		return fmt.Errorf("volume %s: %w", v.Name, err)
	}
	return untilAPI(ctx, "claim "+v.Claim+" to be bound", func() (bool, error) {
		claim, err := client.CoreV1().PersistentVolumeClaims(v.Namespace).Get(ctx, v.Claim, metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		return claim.Status.Phase == corev1.ClaimBound, nil
	})
}

// createStorage creates the volume on the array or in Ceph.
func (l *Lab) createStorage(ctx context.Context, v Volume) error {
	if err := l.checkClass(v.Class); err != nil {
		return err
	}
	switch v.Class {
	case CephClass:
		return l.createCephVolume(v.Name)
	case RBDClass:
		return l.createImage(ctx, v)
	case HostedClass, LonghornClass, MigratedClass, EBSClass:
		v.Class = "enforcing"
	}
	return l.arrayRequest(ctx, http.MethodPost, "/volumes", map[string]any{"name": v.Name, "class": v.Class, "sizeBytes": v.SizeBytes})
}

func (v Volume) createObjects(ctx context.Context, client kubernetes.Interface) error {
	if err := ensureNamespace(ctx, client, v.Namespace); err != nil {
		return err
	}
	size := corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(v.SizeBytes, resource.BinarySI)}
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	if v.Share {
		modes[0] = corev1.ReadWriteMany
	}
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: v.Name}, Spec: corev1.PersistentVolumeSpec{
		Capacity: size, AccessModes: modes, StorageClassName: v.Class,
		PersistentVolumeReclaimPolicy: corev1.PersistentVolumeReclaimRetain,
		ClaimRef:                      &corev1.ObjectReference{Namespace: v.Namespace, Name: v.Claim},
		PersistentVolumeSource: corev1.PersistentVolumeSource{
			CSI: &corev1.CSIPersistentVolumeSource{Driver: Driver(v.Class), VolumeHandle: v.Name},
		},
	}}
	if csi := volume.Spec.CSI; v.Class == RBDClass {
		csi.FSType, csi.VolumeAttributes = "ext4", map[string]string{"monitor": cephMonitor, "pool": rbdPool}
		csi.NodeStageSecretRef = &corev1.SecretReference{Namespace: StorageNamespace, Name: string(WeakUser)}
	}
	if v.Class == MigratedClass {
		volume.Spec.PersistentVolumeSource = corev1.PersistentVolumeSource{AWSElasticBlockStore: &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: v.Name}}
	}
	_, err := client.CoreV1().PersistentVolumes().Create(ctx, volume, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		err = v.reserveAgain(ctx, client)
	}
	if err != nil {
		return err
	}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: v.Claim}, Spec: corev1.PersistentVolumeClaimSpec{
		AccessModes: modes, StorageClassName: &v.Class, VolumeName: v.Name,
		Resources: corev1.VolumeResourceRequirements{Requests: size},
	}}
	_, err = client.CoreV1().PersistentVolumeClaims(v.Namespace).Create(ctx, claim, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

// reserveAgain lets the claim bind to a PersistentVolume that exists already. Kubernetes never binds a volume that still
// has the UID of a deleted claim.
func (v Volume) reserveAgain(ctx context.Context, client kubernetes.Interface) error {
	volume, err := client.CoreV1().PersistentVolumes().Get(ctx, v.Name, metav1.GetOptions{})
	if err != nil || volume.Spec.ClaimRef == nil {
		return err
	}
	ref := volume.Spec.ClaimRef
	if ref.Namespace != v.Namespace || ref.Name != v.Claim || volume.Spec.StorageClassName != v.Class {
		return fmt.Errorf("its PersistentVolume exists already, in the class %s and for the claim %s/%s; choose another name",
			volume.Spec.StorageClassName, ref.Namespace, ref.Name)
	}
	claim, err := client.CoreV1().PersistentVolumeClaims(v.Namespace).Get(ctx, v.Claim, metav1.GetOptions{})
	switch {
	case err != nil && !apierrors.IsNotFound(err):
		return err
	case ref.UID == "", err == nil && claim.UID == ref.UID:
		return nil
	}
	forget := []byte(`{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}`)
	_, err = client.CoreV1().PersistentVolumes().Patch(ctx, v.Name, types.MergePatchType, forget, metav1.PatchOptions{})
	return err
}

func ensureNamespace(ctx context.Context, client kubernetes.Interface, name string) error {
	if slices.Contains([]string{metav1.NamespaceDefault, metav1.NamespaceSystem}, name) {
		return nil
	}
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
	_, err := client.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}
