// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

// immobile matches the CSI drivers whose volumes are on one node's own disks, or hold no data of an application.
var immobile = regexp.MustCompile(`topolvm|hostpath|directpv|(^|[.-])(local|zfs|lvm|rawfile)\.csi\.|secrets-store|spiffe|cert-manager|sharedresource`)

// readDrivers finds the storage whose volumes can move. Not every driver has a CSIDriver, so the volumes count too.
func (p *planner) readDrivers() {
	var drivers storagev1.CSIDriverList
	var volumes corev1.PersistentVolumeList
	p.read("CSIDriver", p.from.List(p.ctx, &drivers))
	p.read("PersistentVolume", p.from.List(p.ctx, &volumes))
	p.classes, _ = p.list("storage.k8s.io/v1", "StorageClass")
	var all []string
	for _, d := range drivers.Items {
		if !slices.Equal(d.Spec.VolumeLifecycleModes, []storagev1.VolumeLifecycleMode{storagev1.VolumeLifecycleEphemeral}) {
			all = append(all, d.Name)
		}
	}
	for i := range volumes.Items {
		v := &volumes.Items[i]
		if driver := storage.IDOf(v).Driver; driver != "" {
			all = append(all, driver)
		} else if v.Spec.Local == nil && v.Spec.HostPath == nil {
			p.sharedStorage = true
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	p.found("Its CSI drivers are: %s.", cmp.Or(strings.Join(all, ", "), "none"))
	p.drivers = slices.DeleteFunc(all, immobile.MatchString)
	if p.sharedStorage = p.sharedStorage || len(p.drivers) > 0; !p.sharedStorage {
		p.obstacle("The cluster has no CSI driver or volume that a second node can use, and a pod with a local volume never moves. Install such storage: %s.", manual("guides/storage.md"))
	}
}

func (p *planner) planStorage() {
	p.planAttachers()
	p.planAttacherRates()
	p.planBlocklist()
	p.planDaemons()
	p.planLonghorn()
	p.planPiraeus()
}

// planAttachers believes a Lease only in a namespace that has an account with the rights of an attacher.
func (p *planner) planAttachers() {
	attachers := p.grants.attachersNamespaces()
	var ignored []string
	for _, namespace := range namespacesOf(p.leases, func(l *unstructured.Unstructured) bool { return strings.HasPrefix(l.GetName(), leaders.AttacherPrefix) }) {
		if !attachers[namespace] {
			ignored = append(ignored, namespace)
			continue
		}
		p.bind("A standby of a CSI controller takes over at once when its leader's node is proven off. The role allows the deletion of any Lease in this namespace.",
			leaders.CSIRole, namespace, p.manager())
	}
	if len(ignored) > 0 {
		p.found("Leases with the name of a CSI attacher's are ignored in %s, because no ServiceAccount there may attach volumes.", some(ignored))
	}
}

var tolerations = []corev1.Toleration{
	{Key: v1alpha1.TaintFenced, Operator: corev1.TolerationOpExists}, {Key: v1alpha1.TaintOutOfService, Operator: corev1.TolerationOpExists},
}

// planDaemons lets the storage's own daemons return to a fenced node. Others manage their objects, so these are steps.
func (p *planner) planDaemons() {
	survey := storagepods.Find(p.ctx, p.from, p.from)
	for _, old := range survey.Outdated {
		p.step(fmt.Sprintf("Upgrade %s to %s or later. Version %s %s.", old.Name, old.Needs, old.Version, old.Harm))
	}
	var places []string
	for _, d := range survey.Intolerant {
		if slices.Contains(places, d.SetIn) {
			continue
		}
		places = append(places, d.SetIn)
		if commands, setIn := p.rookPatches(d.SetIn); setIn != "" {
			p.step(fmt.Sprintf("Let %s return to a fenced node. Add the tolerations %s to %s. Make the change in git if the object comes from there. See %s.",
				d.Name, asJSON(tolerations), setIn, manual("guides/storage.md#2-let-the-storages-daemons-run-on-a-fenced-node")), commands...)
		}
	}
}

// rookPatches returns commands that add the tolerations to those of Rook's monitors or OSDs. It returns where they are to be set,
// which is empty if every CephCluster has them, and only its pods are still to be replaced.
func (p *planner) rookPatches(setIn string) (commands []string, where string) {
	path, ofRook := strings.CutSuffix(setIn, " of the CephCluster")
	if !ofRook {
		return nil, setIn
	}
	daemon := strings.TrimPrefix(path, "spec.placement.")
	clusters, _ := p.list("ceph.rook.io/v1", "CephCluster")
	if len(clusters) == 0 {
		return nil, setIn
	}
	for _, c := range clusters {
		has, _, _ := unstructured.NestedSlice(c.Object, "spec", "placement", daemon, "tolerations")
		pod, all := typed[corev1.Pod](p, &unstructured.Unstructured{Object: fields{"spec": fields{"tolerations": has}}}), []any{}
		for _, t := range tolerations {
			if !storagepods.Tolerates(&pod, t.Key) {
				all = append(all, t) // in front, because Kubernetes goes by the first that matches
			}
		}
		switch owners := c.GetOwnerReferences(); {
		case len(all) == 0:
		case len(owners) > 0:
			where = fmt.Sprintf("the %s %s/%s, whose operator overwrites %s", owners[0].Kind, c.GetNamespace(), owners[0].Name, setIn)
		default:
			patch := fields{"spec": fields{"placement": fields{daemon: fields{"tolerations": append(all, has...)}}}}
			commands = append(commands, fmt.Sprintf("kubectl -n %s patch cephcluster %s --type merge -p %s", c.GetNamespace(), c.GetName(), Quote(asJSON(patch))))
			where = cmp.Or(where, setIn)
		}
	}
	return commands, where
}

// planPiraeus looks for settings by which Piraeus' operator would answer the taints of a fence with the removal of replicas.
func (p *planner) planPiraeus() {
	configurations, _ := p.list("piraeus.io/v1", "LinstorSatelliteConfiguration")
	for _, c := range configurations {
		if policy, _, _ := unstructured.NestedString(c.Object, "spec", "deletionPolicy"); policy != "" && policy != "Retain" {
			p.obstacle("LinstorSatelliteConfiguration %s has the deletionPolicy %s, so Piraeus would take every fenced node's replicas away. "+
				"Set it to Retain before you use mode Enforce: %s.", c.GetName(), policy, manual("guides/storage.md#3-with-piraeus-and-linstor-choose-who-moves-an-app"))
		}
	}
}

// longestReplicaTimeout is the most that Longhorn allows.
const longestReplicaTimeout = 30 * time.Second

// planLonghorn only prints its step, because the setting is Longhorn's and has a price for every volume.
func (p *planner) planLonghorn() {
	if !slices.Contains(p.drivers, evidence.LonghornDriver) {
		return
	}
	namespace, timeout := "longhorn-system", longhorn.Timeout{}
	var managers corev1.PodList
	p.read("Pod", p.from.List(p.ctx, &managers, client.MatchingLabels{longhorn.LabelComponent: longhorn.InstanceManager}))
	namespaces := sets.New[string]()
	for _, pod := range managers.Items {
		namespaces.Insert(pod.Namespace)
	}
	for _, name := range sets.List(namespaces) { // a tenant's namespace has no such setting
		if t := longhorn.ReadTimeout(p.ctx, p.from, name); t.Value != "" {
			namespace, timeout = name, t
		}
	}
	if p.replicaTimeout = timeout.Of("v1", time.Now()); p.replicaTimeout >= longestReplicaTimeout {
		return
	}
	p.step(fmt.Sprintf("A node that hangs is fenced only after %s, because it may be cut off and write to its Longhorn replicas alone. "+
		"To have it fenced at once, raise Longhorn's replica timeout, and then stop each guarded application until its volumes are detached. "+
		"In return, every Longhorn volume stalls for %s in place of %s when a node with one of its replicas fails: %s.",
		plan.KeptByKubernetes, longestReplicaTimeout, p.replicaTimeout, manual("guides/longhorn.md#1-raise-the-replica-timeout")),
		"kubectl -n "+Quote(namespace)+" patch settings.longhorn.io "+longhorn.TimeoutSetting+` --type merge -p '{"value":"30"}'`)
}
