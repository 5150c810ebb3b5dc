// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leftovers

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/cluster"
)

// census judges the objects of a world. It uses none of Holdfast's lookups and parsers: the name of an app tells its claim.
type census struct {
	w       *world
	apps    []v1alpha1.GuardedStatefulApp
	pods    []corev1.Pod
	claims  []corev1.PersistentVolumeClaim
	volumes []corev1.PersistentVolume
	faults  []string
}

func takeCensus(w *world) *census {
	return &census{w: w, apps: cluster.List(w.Cluster, &v1alpha1.GuardedStatefulAppList{}).Items, pods: cluster.List(w.Cluster, &corev1.PodList{}).Items,
		claims: cluster.List(w.Cluster, &corev1.PersistentVolumeClaimList{}).Items, volumes: cluster.List(w.Cluster, &corev1.PersistentVolumeList{}).Items}
}

// need says whether an object has to have a key.
type need int

const (
	forbidden need = iota
	// allowed: it depends on what a manager has seen before, such as a workload that is gone now.
	allowed
	required
)

func when(is bool, n need) need {
	if is {
		return n
	}
	return forbidden
}

func (c *census) faultf(o client.Object, format string, args ...any) {
	c.faults = append(c.faults, fmt.Sprintf("%T %s ", o, client.ObjectKeyFromObject(o))+fmt.Sprintf(format, args...))
}

// expect compares the keys of an object with their needs. A key of Holdfast that is not named is forbidden.
func (c *census) expect(o client.Object, needs map[string]need, more ...string) {
	keys := slices.Concat(slices.Collect(maps.Keys(o.GetLabels())), slices.Collect(maps.Keys(o.GetAnnotations())), o.GetFinalizers(), more)
	for _, key := range keys {
		if n, named := needs[key]; n == forbidden && (named || strings.HasPrefix(key, "guard.holdfast.dev/")) {
			c.faultf(o, "keeps %s %s", key, o.GetLabels()[key]+o.GetAnnotations()[key])
		}
	}
	for key, n := range needs {
		if n == required && !slices.Contains(keys, key) {
			c.faultf(o, "lacks %s", key)
		}
	}
}

func (c *census) checkAll() {
	c.checkApps()
	c.checkNamespaces()
	c.checkPods()
	c.checkStorage()
	c.checkNodes()
}

func active(g *v1alpha1.GuardedStatefulApp) bool {
	return g.DeletionTimestamp == nil && g.Spec.Mode != v1alpha1.ModeObserve
}

func guarding(g *v1alpha1.GuardedStatefulApp) bool { return active(g) && len(g.Finalizers) > 0 }

func (c *census) hasWorkload(g *v1alpha1.GuardedStatefulApp) bool {
	name := cluster.Named(g.Namespace, workloadOf(g.Name))
	return c.w.Get(&appsv1.StatefulSet{ObjectMeta: name}) || c.w.Get(&appsv1.Deployment{ObjectMeta: name}) || c.w.Get(&corev1.Pod{ObjectMeta: name})
}

// checkApps: of the active apps of a workload, at least one guards it.
func (c *census) checkApps() {
	for _, g := range c.apps {
		covered := slices.ContainsFunc(c.apps, func(o v1alpha1.GuardedStatefulApp) bool {
			return o.Name != g.Name && o.Namespace == g.Namespace && workloadOf(o.Name) == workloadOf(g.Name) && guarding(&o)
		})
		c.expect(&g, map[string]need{v1alpha1.FinalizerApp: when(active(&g), max(allowed, when(c.hasWorkload(&g) && !covered, required)))})
	}
}

// storageOf returns the storage of a claim. A pod on a deleted claim may still use that of the volumes which name it.
func (c *census) storageOf(namespace, claim string) map[string]need {
	i := slices.IndexFunc(c.claims, func(o corev1.PersistentVolumeClaim) bool { return o.Namespace == namespace && o.Name == claim })
	used := slices.ContainsFunc(c.pods, func(p corev1.Pod) bool { return p.Namespace == namespace && cluster.ClaimOf(&p) == claim })
	out := map[string]need{}
	for _, pv := range c.volumes {
		switch {
		case i >= 0 && c.claims[i].Spec.VolumeName == pv.Name:
			out[pv.Spec.CSI.VolumeHandle] = required
		case i < 0 && used && pv.Spec.ClaimRef.Namespace == namespace && pv.Spec.ClaimRef.Name == claim:
			out[pv.Spec.CSI.VolumeHandle] = allowed
		}
	}
	return out
}

// guards says whether an app guards a piece of storage.
func (c *census) guards(g *v1alpha1.GuardedStatefulApp, storage string) need {
	if !guarding(g) {
		return forbidden
	}
	return min(c.storageOf(g.Namespace, claimOf[workloadOf(g.Name)])[storage], max(allowed, when(c.hasWorkload(g), required)))
}

func entries(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func (c *census) checkHeldLists() {
	for _, ns := range cluster.List(c.w.Cluster, &corev1.NamespaceList{}).Items {
		var held []string
		for _, p := range c.pods {
			if incident := p.Labels[v1alpha1.LabelHold]; incident != "" && p.Namespace == ns.Name {
				held = append(held, p.Name+"="+incident)
			}
		}
		if listed := entries(ns.Annotations[v1alpha1.AnnotationHeld]); !slices.Equal(slices.Sorted(slices.Values(listed)), slices.Sorted(slices.Values(held))) {
			c.faultf(&ns, "lists %v as held, and not %v", listed, held)
		}
	}
}

func (c *census) checkNamespaces() {
	for _, ns := range cluster.List(c.w.Cluster, &corev1.NamespaceList{}).Items {
		needs := map[string]need{v1alpha1.AnnotationClaims: allowed}
		for _, e := range entries(ns.Annotations[v1alpha1.AnnotationClaims]) {
			needs[e] = forbidden
		}
		for _, g := range c.apps {
			if g.Namespace != ns.Name || !guarding(&g) {
				continue
			}
			entry, exists := g.Name+"="+claimOf[workloadOf(g.Name)], c.hasWorkload(&g)
			needs[entry] = max(allowed, when(exists, required))
			if workloadOf(g.Name) == statefulSet {
				template := g.Name + "=data-db-*@db-*"
				// Only the list remembers the claims of a StatefulSet that is gone.
				known := exists || slices.Contains(entries(ns.Annotations[v1alpha1.AnnotationClaims]), template)
				needs[template] = needs[entry]
				needs[entry] = max(when(known, c.otherUsers(ns.Name, claimOf[statefulSet], "db-0")), when(!exists || c.hasRival(ns.Name, claimOf[statefulSet]), allowed))
			}
		}
		c.expect(&ns, needs, entries(ns.Annotations[v1alpha1.AnnotationClaims])...)
	}
}

// hasRival says whether the storage of a claim has a PersistentVolume that names another claim, which an app guards.
func (c *census) hasRival(namespace, claim string) bool {
	return slices.ContainsFunc(c.volumes, func(pv corev1.PersistentVolume) bool {
		other := pv.Spec.ClaimRef
		guarded := slices.ContainsFunc(c.apps, func(g v1alpha1.GuardedStatefulApp) bool {
			return guarding(&g) && g.Namespace == other.Namespace && claimOf[workloadOf(g.Name)] == other.Name
		})
		return guarded && (other.Namespace != namespace || other.Name != claim) && c.storageOf(namespace, claim)[pv.Spec.CSI.VolumeHandle] != forbidden
	})
}

// shares says whether a pod uses a claim, or its storage.
func (c *census) shares(p *corev1.Pod, namespace, claim string) (n need) {
	theirs := c.storageOf(p.Namespace, cluster.ClaimOf(p))
	for storage, ours := range c.storageOf(namespace, claim) {
		n = max(n, min(ours, theirs[storage]))
	}
	if p.Namespace == namespace && cluster.ClaimOf(p) == claim {
		n = max(n, allowed)
	}
	return n
}

// otherUsers says whether a pod without the gate, other than the named one, uses a claim or its storage.
func (c *census) otherUsers(namespace, claim, pod string) (n need) {
	for _, p := range c.pods {
		if (p.Namespace != namespace || p.Name != pod) && len(p.Spec.SchedulingGates) == 0 {
			n = max(n, c.shares(&p, namespace, claim))
		}
	}
	return n
}

func (c *census) checkPods() {
	for _, p := range c.pods {
		var label, traffic need
		var accounted, guardedClaim bool
		for _, g := range c.apps {
			if !guarding(&g) {
				continue
			}
			uses := min(c.shares(&p, g.Namespace, claimOf[workloadOf(g.Name)]), max(allowed, when(c.hasWorkload(&g), required)))
			names := g.Name == p.Labels[v1alpha1.LabelApp]
			own := names && g.Namespace == p.Namespace // an app keeps the pods of its namespace that have its label
			label, traffic = max(label, uses), max(traffic, when(own && g.Spec.Mode == v1alpha1.ModeEnforce, required))
			accounted, guardedClaim = accounted || own || names && uses != forbidden, guardedClaim || uses != forbidden
		}
		var gates []string
		for _, gate := range p.Spec.SchedulingGates {
			gates = append(gates, gate.Name)
		}
		company := guardedClaim && c.otherUsers(p.Namespace, cluster.ClaimOf(&p), p.Name) != forbidden
		behindOwn := guardedClaim && slices.ContainsFunc(c.pods, func(o corev1.Pod) bool {
			return len(o.Spec.SchedulingGates) > 0 && workloadOf(o.Name) != "backup" && o.UID != p.UID && c.shares(&o, p.Namespace, cluster.ClaimOf(&p)) != forbidden
		})
		host, bound := p.Spec.NodeSelector[corev1.LabelHostname]
		pending := bound && p.Spec.NodeName == "" && len(p.OwnerReferences) > 0
		if pending && (!company || !c.w.Get(&corev1.Node{ObjectMeta: cluster.Named("", host)})) {
			c.faultf(&p, "stays bound to %s", host)
		}
		if app := p.Labels[v1alpha1.LabelApp]; app != "" && !accounted {
			c.faultf(&p, "keeps the label of %s", app)
		}
		c.expect(&p, map[string]need{v1alpha1.LabelApp: max(label, allowed), v1alpha1.LabelTraffic: traffic, v1alpha1.GateNewcomer: when(company || behindOwn, allowed),
			v1alpha1.AnnotationAsked: when(len(gates) > 0, allowed), v1alpha1.AnnotationConstraints: max(when(pending, required), when(bound && p.Labels[v1alpha1.LabelApp] != "", allowed))}, gates...)
	}
}

func (c *census) checkStorage() {
	ofVolume, ofDriver := map[string]need{}, map[string]need{}
	for _, pv := range c.volumes {
		for _, g := range c.apps {
			ofVolume[pv.Name] = max(ofVolume[pv.Name], c.guards(&g, pv.Spec.CSI.VolumeHandle))
		}
		ofDriver[pv.Spec.CSI.Driver] = max(ofDriver[pv.Spec.CSI.Driver], ofVolume[pv.Name])
		c.expect(&pv, map[string]need{v1alpha1.LabelGuardedVolume: ofVolume[pv.Name]})
	}
	for _, a := range cluster.List(c.w.Cluster, &storagev1.VolumeAttachmentList{}).Items {
		c.expect(&a, map[string]need{v1alpha1.LabelGuardedVolume: ofVolume[*a.Spec.Source.PersistentVolumeName]})
	}
	for _, d := range cluster.List(c.w.Cluster, &storagev1.CSIDriverList{}).Items {
		c.expect(&d, map[string]need{v1alpha1.LabelGuardedVolume: ofDriver[d.Name]})
	}
}

func (c *census) checkNodes() {
	const cordon, exclusion = "a cordon", "remediation.medik8s.io/exclude-from-remediation"
	for _, n := range cluster.List(c.w.Cluster, &corev1.NodeList{}).Items {
		var more []string
		for _, taint := range n.Spec.Taints {
			more = append(more, taint.Key)
		}
		if n.Spec.Unschedulable {
			more = append(more, cordon)
		}
		carries := when(slices.ContainsFunc(c.pods, func(p corev1.Pod) bool { return p.Spec.NodeName == n.Name && p.Labels[v1alpha1.LabelApp] != "" }), required)
		asked := when(c.w.Get(&v1alpha1.HostRemediation{ObjectMeta: cluster.Named("medik8s", n.Name)}), carries)
		c.expect(&n, map[string]need{v1alpha1.LabelCarries: carries, v1alpha1.AnnotationExcluded: asked, exclusion: asked, cordon: forbidden, v1alpha1.TaintOutOfService: forbidden}, more...)
	}
	for _, p := range cluster.List(c.w.Cluster, &v1alpha1.FencingProfileList{}).Items {
		c.expect(&p, nil)
	}
	for _, request := range cluster.List(c.w.Cluster, &v1alpha1.HostRemediationList{}).Items {
		c.expect(&request, map[string]need{v1alpha1.FinalizerRemediation: when(request.DeletionTimestamp == nil, required)})
	}
}
