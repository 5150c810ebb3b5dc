// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package storagepods recognises the pods of storage systems, and says which of them would get in the way of a fence or of a
// host's return. The cache leaves such pods out, so it lists them from the API server, and only in a cluster with their CSI driver.
package storagepods

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Daemon is a pod of the storage that belongs to one host, and that does not tolerate Holdfast's taints.
type Daemon struct {
	// Name is "pod NAMESPACE/NAME", or the kind and name of a controller such as a DaemonSet. OnEveryHost is true for the latter.
	Name, Host  string
	OnEveryHost bool
	// SetIn says where its tolerations are set.
	SetIn string
}

// Outdated is a controller whose version cannot be used with Holdfast.
type Outdated struct {
	Name, Version, Needs string
	// Harm follows the name and the version in a sentence.
	Harm string
}

// Survey is what Find has found.
type Survey struct {
	Intolerant []Daemon
	Outdated   []Outdated
}

var ceph = regexp.MustCompile(`csi\.ceph\.com$`)

// IsCeph reports whether a CSI driver is one of ceph-csi.
func IsCeph(driver string) bool { return ceph.MatchString(driver) }

// DataFoundation is the namespace of OpenShift Data Foundation. Its operator overwrites the CephCluster and the CSI drivers.
const DataFoundation = "openshift-storage"

const inDataFoundation = "spec.placement.mon and spec.storageDeviceSets[].placement of the StorageCluster, " +
	"beside a copy of the placement that its CephCluster has now"

// daemons are the pods that hold a storage's data or its quorum. Longhorn has none here: it detaches from a host that is down, and
// its setting for tolerations would also keep its attachers on that host.
var daemons = []struct {
	drivers             *regexp.Regexp
	label, value, setIn string
}{
	{ceph, "app", "rook-ceph-mon", "spec.placement.mon of the CephCluster"},
	{ceph, "app", "rook-ceph-osd", "spec.placement.osd of the CephCluster"},
	{regexp.MustCompile(`^linstor\.csi\.linbit\.com$`), "app.kubernetes.io/component", "linstor-satellite", "the podTemplate of a LinstorSatelliteConfiguration"},
	{regexp.MustCompile(`^io\.openebs\.csi-mayastor$`), "app", "io-engine", "io_engine.tolerations of Mayastor's chart"},
	{regexp.MustCompile(`^pxd\.portworx\.com$`), "name", "portworx",
		"a ComponentK8sConfig for Portworx's storage pods alone, since spec.placement of the StorageCluster would keep its CSI controller on a dead node"},
}

// controllers are those of Ceph that need a recent version.
var controllers = []struct {
	label, value, image string
	Outdated
}{
	{"app.kubernetes.io/name", "csi-addons", "k8s-controller", Outdated{Name: "csi-addons", Needs: "0.14.0",
		Harm: "does not ask a rebooted node for its address again, so Holdfast may ban another machine, and before 0.13 every ban fails"}},
	{"app", "rook-ceph-operator", "ceph", Outdated{Name: "Rook", Needs: "1.15.4",
		Harm: "may answer the out-of-service taint by banning the healthy node to which a pod has moved"}},
}

// Find lists the pods of the storage systems whose drivers are installed. What cannot be read is left out.
func Find(ctx context.Context, cache, live client.Reader) (found Survey) {
	var drivers storagev1.CSIDriverList
	if cache.List(ctx, &drivers, client.UnsafeDisableDeepCopy) != nil {
		return found
	}
	list := func(driver *regexp.Regexp, label, value string) []corev1.Pod {
		var pods corev1.PodList
		fromItsCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		if !slices.ContainsFunc(drivers.Items, func(d storagev1.CSIDriver) bool { return driver.MatchString(d.Name) }) ||
			live.List(ctx, &pods, fromItsCache, client.MatchingLabels{label: value}) != nil {
			return nil
		}
		return pods.Items
	}
	for _, kind := range daemons {
		for _, p := range list(kind.drivers, kind.label, kind.value) {
			if d, bound := daemonOf(&p); bound && !(Tolerates(&p, v1alpha1.TaintFenced) && Tolerates(&p, v1alpha1.TaintOutOfService)) {
				if d.SetIn = kind.setIn; kind.drivers == ceph && p.Namespace == DataFoundation {
					d.SetIn = inDataFoundation
				}
				found.Intolerant = append(found.Intolerant, d)
			}
		}
	}
	for _, c := range controllers {
		for _, p := range list(ceph, c.label, c.value) {
			old := c.Outdated
			if old.Version = olderImage(&p, c.image, c.Needs); old.Version != "" && !slices.Contains(found.Outdated, old) {
				found.Outdated = append(found.Outdated, old)
			}
		}
	}
	return found
}

// daemonOf reports whether a pod can run only on one host. One that can move must not tolerate the taints.
func daemonOf(p *corev1.Pod) (d Daemon, bound bool) {
	// Portworx's operator runs the pods of its StorageCluster as a DaemonSet would.
	if owner := metav1.GetControllerOfNoCopy(p); owner != nil && (owner.Kind == "DaemonSet" || owner.Kind == "StorageCluster") {
		return Daemon{Name: owner.Kind + " " + p.Namespace + "/" + owner.Name, Host: p.Spec.NodeName, OnEveryHost: true}, true
	}
	host := p.Spec.NodeSelector[corev1.LabelHostname]
	return Daemon{Name: "pod " + p.Namespace + "/" + p.Name, Host: cmp.Or(p.Spec.NodeName, host)}, host != ""
}

// olderImage returns the version of a pod's image with that name, if its tag has one that is older than needed.
func olderImage(p *corev1.Pod, name, needs string) string {
	for _, c := range p.Spec.Containers {
		reference, _, _ := strings.Cut(c.Image, "@")
		image, tag, _ := strings.Cut(path.Base(reference), ":")
		if v, err := version.ParseGeneric(tag); err == nil && image == name && v.LessThan(version.MustParseGeneric(needs)) {
			return v.String()
		}
	}
	return ""
}

// namedAtMost limits the daemons in a message.
const namedAtMost = 4

// Names returns the names of the daemons that pass the test, sorted, for a message.
func (s Survey) Names(test func(Daemon) bool) (names []string) {
	for _, d := range s.Intolerant {
		if test(d) {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > namedAtMost {
		names = append(names[:namedAtMost], fmt.Sprintf("%d more", len(names)-namedAtMost))
	}
	return names
}

// KeptAway names the daemons of fenced hosts. A DaemonSet has no pod left there, so its other pods stand for it.
func (s Survey) KeptAway(fenced func(host string) bool) []string {
	return s.Names(func(d Daemon) bool { return d.OnEveryHost || fenced(d.Host) })
}

// Tolerates reports whether a pod tolerates a NoExecute taint without limit. Kubernetes goes by the first
// toleration that matches.
func Tolerates(p *corev1.Pod, taint string) bool {
	value := map[string]string{v1alpha1.TaintOutOfService: "nodeshutdown", v1alpha1.TaintFenced: "the incident's name"}[taint]
	for _, t := range p.Spec.Tolerations {
		if (t.Effect == "" || t.Effect == corev1.TaintEffectNoExecute) && (t.Key == "" || t.Key == taint) &&
			(t.Operator == corev1.TolerationOpExists || t.Value == value) {
			return t.TolerationSeconds == nil
		}
	}
	return false
}

// EvictedWithoutKubelet reports whether Kubernetes would evict a pod after its kubelet has failed.
func EvictedWithoutKubelet(p *corev1.Pod) bool {
	return !Tolerates(p, corev1.TaintNodeUnreachable) || !Tolerates(p, corev1.TaintNodeNotReady)
}

// BansByItself reports whether a pod is a node plugin of ceph-csi with its own fencing.
func BansByItself(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool {
		return hasFlag(c, "enable-fencing") && hasFlag(c, "nodeserver")
	})
}

func hasFlag(c corev1.Container, name string) bool {
	return slices.ContainsFunc(slices.Concat(c.Command, c.Args), func(arg string) bool {
		arg = strings.TrimLeft(arg, "-")
		return arg == name || arg == name+"=true"
	})
}

// IsDaemon reports whether a pod with these labels holds a storage's data or its quorum.
func IsDaemon(labels map[string]string) bool {
	for _, kind := range daemons {
		if labels[kind.label] == kind.value {
			return true
		}
	}
	return false
}

// BelongsToNode reports whether a pod is a static one, a DaemonSet's or the storage's. No other node would run it.
func BelongsToNode(p *corev1.Pod) bool {
	d, _ := daemonOf(p)
	return IsDaemon(p.Labels) || d.OnEveryHost || p.Annotations[corev1.MirrorPodAnnotationKey] != ""
}
