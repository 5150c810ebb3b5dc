// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

const (
	controlPlaneLabel = "node-role.kubernetes.io/control-plane"
	// fencedLabel is how the profile selects a Node.
	fencedLabel = "example.org/fenced"
)

// renderHosts renders what the manager watches: the Nodes, and the Leases of kubelets and agents.
func (s *store) renderHosts() {
	h, cloud, ready := &s.Host, &s.Cloud, 0
	for _, other := range s.Cluster.Others {
		ready += when(s.IsReady(other), 1)
	}
	s.group("node", s.renderNode, h.Node, h.Statuses, h.FencedBy, h.Cordoned, h.TaintedAt,
		cloud.ProviderID, cloud.NodeAge, cloud.Owner, cloud.InPool, cloud.Removes, cloud.Done,
		s.MaintenanceEnd, s.Blocklist.RecordedIn, s.Blocklist.CannotLift, s.Blocklist.SidecarLeads, s.Blocklist.Second, s.Cluster.ControlPlane, s.countAttached(), s.volumesInUse(), s.evictsSince(), s.Cluster.Twin)
	s.group("lease", func() {
		if !h.LeaseDeleted {
			s.putKubeletLease(h.Name, h.Renewed)
		}
	}, h.Renewed, h.LeaseDeleted)
	s.group("others", s.renderOthers, s.Cluster.Version, ready, s.Blocklist.Shared, s.hasSwappedDevice())
	own, written := s.AgentWrite()
	peer, ofPeer := s.PeerWrite()
	s.group("agents", func() {
		if written {
			s.putAgentLease(h.Name, own, when(s.Blocklist.ReportedIn == own.Entry.BootID, s.Blocklist.Reported))
		}
		if len(s.Peers) > 0 {
			behindGateway := []evidence.Mapping{{Address: world.SecondAddress, Mounts: []evidence.Mount{{Pod: "another", Volume: "another"}}}}
			s.putAgentLease(peer, ofPeer, when(s.Blocklist.Second == world.OfGateway, behindGateway))
		}
	}, own, ofPeer, len(s.Peers), s.Blocklist.Reported, s.Blocklist.ReportedIn, s.Blocklist.Second)
}

// evictsSince returns since when the Node has had the taint of one that is not Ready. It is zero if it has none.
func (s *store) evictsSince() time.Duration {
	return when(s.Cluster.TolerantSince < s.Now, s.Cluster.TolerantSince)
}

func (s *store) renderNode() {
	h := &s.Host
	if h.Node.Missing {
		return
	}
	put(s, &corev1.Node{}, h.Name, func(n *corev1.Node) {
		if string(n.UID) != h.Node.UID { // it is marked as the manager would have done long before the story
			*n = corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: h.Name, UID: types.UID(h.Node.UID),
				Labels:     map[string]string{corev1.LabelHostname: h.Name, fencedLabel: "true", v1alpha1.LabelCarries: "guarded"},
				Finalizers: when(s.Cloud.Owner == world.Karpenter, []string{v1alpha1.FinalizerNode})}}
		}
		n.Status.NodeInfo.BootID, n.Status.NodeInfo.SystemUUID = h.Node.BootID, h.Node.SystemUUID
		n.Status.VolumesAttached, n.Status.VolumesInUse = make([]corev1.AttachedVolume, s.countAttached()), s.volumesInUse()
		set(&n.Labels, controlPlaneLabel, when(s.Cluster.ControlPlane > 0, "true"))
		set(&n.Annotations, "weave.works/kured-reboot-in-progress", when(h.Node.RebootPlanned, "true"))
		set(&n.Annotations, v1alpha1.AnnotationMaintenance, when(s.MaintenanceEnd > 0, at(s.MaintenanceEnd).Format(time.RFC3339)))
		clients := fmt.Sprintf(`{"bootID":%q,"clients":[{"class":%q,"cluster":%q,"address":%q,"lift":%q}]%s}`, s.Blocklist.RecordedIn,
			world.StorageClass, world.CephCluster, world.StorageAddress, cmp.Or(when(s.Blocklist.CannotLift, blocklist.LiftFails), blocklist.LiftWorks),
			when(s.Blocklist.SidecarLeads, `,"controllers":["`+world.DefaultDriver+`"]`))
		n.Status.Addresses = when(s.Blocklist.Second != world.OfStranger, []corev1.NodeAddress{{Type: corev1.NodeExternalIP, Address: world.SecondAddress}})
		n.Status.Addresses = append(n.Status.Addresses, s.addressOfTwin()...)
		set(&n.Annotations, v1alpha1.AnnotationStorageClients, when(s.Blocklist.RecordedIn != "", clients))
		s.renderReady(n)
		s.renderOwner(n)
		s.renderTaints(n)
	})
}

// countAttached returns how many volumes the Node lists as attached. Only a drill reads that. Outside of one, the list would
// change within the manager's own writes, which a real Node does not.
func (s *store) countAttached() int { return when(s.Drill.Requests > 0, len(s.Attached)) }

func (s *store) volumesInUse() (names []corev1.UniqueVolumeName) {
	for _, p := range s.Workloads {
		if s.ListsInUse(p) {
			names = append(names, corev1.UniqueVolumeName("kubernetes.io/csi/"+p.Volumes[0].Driver+"^"+p.Volumes[0].Handle))
		}
	}
	if a := s.Attachment("att-" + world.ReadShare); a != nil {
		names = append(names, corev1.UniqueVolumeName("kubernetes.io/csi/"+a.Driver+"^"+a.Handle))
	}
	return names
}

func (s *store) renderReady(n *corev1.Node) {
	truth := s.Host.Node
	n.Status.Conditions = slices.DeleteFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady })
	if truth.Ready != evidence.ReadyUnread {
		n.Status.Conditions = slices.Insert(n.Status.Conditions, 0, corev1.NodeCondition{
			Type: corev1.NodeReady, Status: corev1.ConditionStatus(truth.Ready.String()), Reason: truth.ReadyReason,
			LastHeartbeatTime: metav1.NewTime(s.Host.Heartbeat()),
			Message: "[" + when(truth.RuntimeDown, "container runtime is down") + ", " +
				when(truth.ShuttingDown, "node is shutting down") + "]",
		})
	}
}

func (s *store) renderOwner(n *corev1.Node) {
	cloud := &s.Cloud
	karpenter, clusterAPI := cloud.Owner == world.Karpenter, cloud.Owner == world.ClusterAPI
	n.Spec.ProviderID, n.CreationTimestamp = cloud.ProviderID, at(-cloud.NodeAge)
	n.Spec.Unschedulable = s.Unschedulable()
	set(&n.Labels, "karpenter.sh/nodepool", when(karpenter, "default"))
	set(&n.Labels, "cloud.google.com/gke-nodepool", when(cloud.InPool, "default"))
	set(&n.Annotations, "cluster.x-k8s.io/machine", when(clusterAPI, "machine"))
	setFinalizer(n, admission.KarpenterFinalizer, karpenter && !cloud.Done)
	n.DeletionTimestamp = when(karpenter && cloud.Removes, ptr.To(at(0)))
}

func (s *store) renderTaints(n *corev1.Node) {
	notReady := cmp.Or(when(s.Host.Node.Ready == evidence.ReadyFalse, corev1.TaintNodeNotReady), corev1.TaintNodeUnreachable)
	n.Spec.Taints = slices.Concat(
		when(s.Host.TaintedAt > 0, []corev1.Taint{{Key: world.ForeignTaint, Effect: corev1.TaintEffectNoExecute}}),
		when(s.Host.Node.FencedTaint, []corev1.Taint{{Key: v1alpha1.TaintFenced, Value: s.Host.FencedBy, Effect: corev1.TaintEffectNoExecute}}),
		when(s.Host.Node.OutOfService,
			[]corev1.Taint{{Key: corev1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute}}),
		when(s.evictsSince() > 0, []corev1.Taint{{Key: notReady, Effect: corev1.TaintEffectNoExecute, TimeAdded: ptr.To(at(s.evictsSince()))}}),
	)
}

func (s *store) hasSwappedDevice() bool {
	return slices.ContainsFunc(s.Devices, func(d *world.Device) bool { return d.Swapped })
}

func (s *store) renderOthers() {
	for i, other := range s.Cluster.Others {
		s.putKubeletLease(other.Name, other.Renewed)
		put(s, &corev1.Node{}, other.Name, func(n *corev1.Node) {
			set(&n.Labels, controlPlaneLabel, when(s.Cluster.RunsEtcd(i), "true"))
			set(&n.Labels, fencedLabel, when(other.Name == world.SwappedHost && s.hasSwappedDevice(), "true"))
			n.Spec.Unschedulable, n.Status.NodeInfo.BootID, n.Status.NodeInfo.SystemUUID = other.Cordoned, other.Boot, "machine-of-"+other.Name
			n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady,
				Status: cmp.Or(when(s.IsReady(other), corev1.ConditionTrue), corev1.ConditionUnknown)}}
			n.Status.Addresses = when(s.Blocklist.Shared && i == 0, []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: world.StorageAddress}})
			if twin := s.Cluster.Twin; twin.Name == other.Name {
				n.CreationTimestamp = at(twin.CreatedAt)
				n.Status.NodeInfo.SystemUUID = s.Host.Machine
				n.Status.Addresses = s.addressOfTwin()
			}
		})
	}
}

// addressOfTwin returns the address that the host shares with its twin, if it does.
func (s *store) addressOfTwin() []corev1.NodeAddress {
	return when(s.Cluster.Twin.HasAddress, []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.0.2.33"}})
}

func (s *store) putKubeletLease(host string, renewed time.Duration) {
	put(s, &coordinationv1.Lease{}, corev1.NamespaceNodeLease+"/"+host, func(l *coordinationv1.Lease) {
		l.Spec.RenewTime, l.Spec.LeaseDurationSeconds = &metav1.MicroTime{Time: at(renewed).Time}, ptr.To(seconds(world.LeaseDuration))
		l.ManagedFields = []metav1.ManagedFieldsEntry{{Time: new(at(renewed)), FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:renewTime":{}}}`)}}
	})
}

func (s *store) putAgentLease(host string, write memory.AgentWrite, mapped []evidence.Mapping) {
	var mappings []wire.Mapping
	for _, m := range mapped {
		mapping := wire.Mapping{Cluster: m.Cluster, Address: m.Address}
		for _, mount := range m.Mounts {
			mapping.Mounts = append(mapping.Mounts, mount.Pod+"/"+mount.Volume)
		}
		mappings = append(mappings, mapping)
	}
	put(s, &coordinationv1.Lease{}, wire.Namespace+"/"+host, func(l *coordinationv1.Lease) {
		entry, notice := write.Entry, write.Shutdown
		l.Spec.RenewTime, l.Spec.HolderIdentity = &metav1.MicroTime{Time: entry.Renewed}, &entry.BootID
		l.Spec.LeaseDurationSeconds = ptr.To(seconds(write.Interval))
		l.Annotations = map[string]string{
			wire.AnnotationPulse:          strconv.FormatBool(entry.Heartbeat),
			wire.AnnotationSelfFence:      fmt.Sprint(seconds(entry.ResetWithin)),
			wire.AnnotationSelfFenceFeeds: "2",
			wire.AnnotationMappings:       wire.FormatMappings(mappings),
			wire.AnnotationShutdown: wire.Shutdown{Announced: notice.Announced,
				CalledOff: notice.CalledOff, Asleep: notice.Asleep, BootID: notice.BootID, At: notice.At}.String(),
		}
	})
}
