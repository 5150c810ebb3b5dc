// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// state is what one reconcile has read about the waiting pods of a namespace.
type state struct {
	readAt       evidence.Instant // before anything was read
	namespace    corev1.Namespace
	original     *corev1.Namespace // the Namespace as it was read
	volumeUsers  []*corev1.Pod     // pods of any namespace that use a volume of a waiting or constrained pod
	claims       *storage.ClaimIndex
	guardingApps guardedapp.GuardingApps
	hosts        placement.Hosts
	hostRules    *scheduling.HostRules
	affinities   *scheduling.Affinities
	// misses has [placement.WaitingPod.Misses] for the pods without a host.
	misses map[types.UID]string
	// members has those of the apps whose pods wait on a share.
	members map[*guardedapp.App]placement.Members
	notes   notes
	// complete is true if the state has every pod that existed when the claims in reserved were reserved and the Namespace was
	// read. Only then can a pod be admitted, and only to these claims.
	complete bool
	reserved []string
	// waiting has the pods with the gate, in the order in which they are decided on.
	waiting []*gatedPod
	// constrained has the admitted pods that are not scheduled yet, and to which Holdfast has added constraints.
	constrained []*gatedPod
}

// gatedPod is a pod that has or had the gate, and the decision on it.
type gatedPod struct {
	pod  *corev1.Pod
	note *note
	// claims has the pod's guarded claims, without those that it shares with pods on other hosts.
	claims     []string
	shares     []placement.Share
	ofWorkload bool
	app        *guardedapp.App // nil if no app guards its volumes any more
	ruledOut   string          // the host that its predecessor is moved from
	prefers    []string        // hostnames that suit the pods which have to follow it
	held       []placement.HeldVolume
	decision   placement.Decision
	// newlyAdmitted is whether this reconcile has recorded the admission. delayLeft is how long the record must still
	// stand before the gate is removed.
	newlyAdmitted bool
	delayLeft     time.Duration
	gateRemoved   bool
}

// nothingWaits reports whether, by the cache, the namespace has no waiting or constrained pods and no recorded
// admissions.
func (r *Reconciler) nothingWaits(ctx context.Context, namespace string) (bool, error) {
	gated, err := r.listPods(ctx, namespace, indexed.PodGated)
	if err != nil || len(gated) > 0 {
		return false, err
	}
	if constrained, err := r.listPods(ctx, namespace, indexed.PodConstrained); err != nil || len(constrained) > 0 {
		return false, err
	}
	var ns corev1.Namespace
	err = r.Client.Get(ctx, types.NamespacedName{Name: namespace}, &ns, client.UnsafeDisableDeepCopy)
	return ns.Annotations[v1alpha1.AnnotationAdmitted] == "", client.IgnoreNotFound(err)
}

// listPods returns the pods of a namespace that an index of the cache has under "true".
func (r *Reconciler) listPods(ctx context.Context, namespace, index string) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := r.Client.List(ctx, &list, client.InNamespace(namespace), client.MatchingFields{index: "true"})
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return admission.IsCanary(&p) }), err
}

// gather returns the state by the cache. If a pod would be admitted, it reads again with a cache that has all pods
// which existed when the Namespace was read. It returns nil if the Namespace does not exist.
func (r *Reconciler) gather(ctx context.Context, namespace string) (*state, error) {
	s, err := r.readState(ctx, namespace, r.notebook.open(namespace), nil)
	if s == nil || err != nil {
		return s, err
	}
	var due, refusedBefore []*gatedPod
	for _, w := range s.waiting {
		w.decision = s.waitingPod(w).Decide(s.hosts)
		switch {
		case w.note.write.pauses(s.readAt) || !w.decision.Admitted:
		case !r.reservations.reserve(namespace, s.claimsOnVolumes(w)):
		case w.note.write.err != nil:
			refusedBefore = append(refusedBefore, w)
		default:
			due = append(due, w)
		}
	}
	if due = append(due, refusedBefore...); len(due) == 0 {
		return s, nil
	}
	again, err := r.readState(ctx, namespace, s.notes, due)
	if again != nil {
		again.reserved = s.claimsOnVolumes(due...)
	}
	return again, err
}

// claimsOnVolumes returns all claims on the guarded volumes of these pods, as "namespace/claim".
func (s *state) claimsOnVolumes(pods ...*gatedPod) (claims []string) {
	for _, w := range pods {
		for _, claim := range w.claims {
			claims = append(claims, s.claims.SameVolume(w.pod.Namespace+"/"+claim)...)
		}
	}
	return claims
}

// readState reads the Namespace before the pods, so that a decision on these pods is recorded under the Namespace's
// lock. The state is complete if one of the pods in markable takes a mark.
func (r *Reconciler) readState(ctx context.Context, namespace string, known notes, markable []*gatedPod) (s *state, err error) {
	s = &state{readAt: r.Clock.Instant(), notes: known, affinities: scheduling.NewAffinities(r.Client, r.Live)}
	if err := r.Live.Get(ctx, types.NamespacedName{Name: namespace}, &s.namespace); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	s.hostRules = scheduling.CachedHostRules(ctx, r.Client, s.affinities)
	s.original = s.namespace.DeepCopy()
	if s.complete, err = r.catchUp(ctx, markable); err != nil {
		return nil, err
	}
	gated, err := r.listPods(ctx, namespace, indexed.PodGated)
	if err != nil {
		return nil, err
	}
	constrained, err := r.listPods(ctx, namespace, indexed.PodConstrained)
	if err != nil {
		return nil, err
	}
	if err := r.gatherApps(ctx, s, slices.Concat(gated, constrained)); err != nil {
		return nil, err
	}
	var placed []*corev1.Pod
	for i := range constrained {
		if p := &constrained[i]; s.addedTo(p) != (placement.Constraints{}) {
			s.constrained, placed = append(s.constrained, s.newGatedPod(p)), append(placed, p)
		}
	}
	for i := range gated {
		if gated[i].DeletionTimestamp == nil {
			s.waiting = append(s.waiting, s.newGatedPod(&gated[i]))
		}
	}
	for _, w := range s.waiting {
		if w.held, err = r.heldVolumes(ctx, s, w); err != nil {
			return nil, err
		}
	}
	s.sortWaiting()
	if s.volumeUsers, err = storage.PodsUsing(ctx, r.Client, s.claimsOnVolumes(slices.Concat(s.waiting, s.constrained)...)); err != nil {
		return nil, err
	}
	if err := r.gatherMembers(ctx, s); err != nil {
		return nil, err
	}
	s.gatherMisses(ctx)
	incidentsFrom := client.Reader(r.Client)
	if len(markable) > 0 || len(placed) > 0 { // a pod may be admitted or replaced
		incidentsFrom = r.Live
	}
	s.hosts, err = r.gatherHosts(ctx, incidentsFrom, append(placed, s.volumeUsers...))
	return s, err
}

func (r *Reconciler) gatherMembers(ctx context.Context, s *state) error {
	s.members = map[*guardedapp.App]placement.Members{}
	for _, w := range slices.Concat(s.waiting, s.constrained) {
		if !w.ofWorkload || len(w.shares) == 0 || s.members[w.app] != nil {
			continue
		}
		claims, err := storage.ReadClaimIndex(ctx, r.Client, append(w.app.ClaimKeys(), s.claimsOnVolumes(w)...))
		if err != nil {
			return err
		}
		s.members[w.app] = w.app.Members(claims)
	}
	return nil
}

// gatherMisses finds the pods that cannot be scheduled before another one.
func (s *state) gatherMisses(ctx context.Context) {
	s.misses = map[types.UID]string{}
	for _, p := range s.volumeUsers {
		if p.Spec.NodeName != "" || placement.HasLeft(p) || len(placement.RequiredPods(p)) == 0 {
			continue
		}
		if w := s.waitingAs(p); w == nil || !s.blocksNobody(w) {
			s.misses[p.UID] = s.affinities.MissedBy(ctx, p, s.volumeUsers)
		}
	}
}

// blocksNobody reports whether a pod may as well wait at the scheduler, where autoscalers see it. If it turns out to be in the way,
// it can be replaced.
func (s *state) blocksNobody(w *gatedPod) bool {
	if len(w.claims) == 0 {
		return true
	}
	onlyApp := w.ofWorkload && len(s.guardingApps.OfPod(w.pod)) == 1
	waitsToo := func(p *corev1.Pod) bool { return p.Spec.NodeName == "" && s.shares(w, p) }
	return onlyApp && metav1.GetControllerOfNoCopy(w.pod) != nil && !slices.ContainsFunc(s.volumeUsers, waitsToo)
}

// waitingAs returns the pod's entry among the waiting pods, or nil.
func (s *state) waitingAs(p *corev1.Pod) *gatedPod {
	for _, w := range s.waiting {
		if w.pod.UID == p.UID {
			return w
		}
	}
	return nil
}

// gatherApps resolves the apps that guard the pods' volumes.
func (r *Reconciler) gatherApps(ctx context.Context, s *state, pods []corev1.Pod) error {
	guards, err := guardedapp.FindGuardingApps(ctx, r.Client, r.Client, pods)
	if err != nil {
		return err
	}
	var apps []guardedapp.App
	for _, known := range guards.Apps() {
		app, err := guardedapp.Resolve(ctx, r.Client, known.GuardedStatefulApp)
		if err != nil {
			return err
		}
		apps = append(apps, app)
	}
	s.claims = guards.Claims()
	s.guardingApps = guardedapp.NewGuardingApps(apps, s.claims)
	return nil
}

// gatherHosts reads live the Nodes that these pods run on or are bound to, and why no pod may be admitted there.
func (r *Reconciler) gatherHosts(ctx context.Context, incidentsFrom client.Reader, pods []*corev1.Pod) (placement.Hosts, error) {
	names, err := r.nodeNamesOf(ctx, pods)
	if err != nil || len(names) == 0 {
		return placement.Hosts{}, err
	}
	incidents, err := history.List(ctx, incidentsFrom)
	if err != nil {
		return nil, fmt.Errorf("list incidents: %w", err)
	}
	out := placement.Hosts{}
	for name := range names {
		var n corev1.Node
		err := r.Live.Get(ctx, types.NamespacedName{Name: name}, &n)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("get node %s: %w", name, err)
		}
		out[name] = scheduling.PlacementHost(&n, incidents)
	}
	return out, nil
}

// nodeNamesOf returns the Nodes that the pods have or name, and the Nodes with the hostname that an unscheduled pod is bound to.
func (r *Reconciler) nodeNamesOf(ctx context.Context, pods []*corev1.Pod) (map[string]bool, error) {
	out := map[string]bool{}
	for _, p := range pods {
		if named := placement.NamedNode(p); named != "" {
			out[named] = true
			continue
		}
		label := p.Spec.NodeSelector[corev1.LabelHostname]
		if label == "" {
			continue
		}
		var nodes corev1.NodeList
		if err := r.Client.List(ctx, &nodes, client.MatchingLabels{corev1.LabelHostname: label}, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("list nodes: %w", err)
		}
		for i := range nodes.Items {
			out[nodes.Items[i].Name] = true
		}
	}
	return out, nil
}

// newGatedPod finds the guarded claims and the app of a pod with the gate.
func (s *state) newGatedPod(p *corev1.Pod) *gatedPod {
	w := &gatedPod{pod: p, note: s.notes.of(p), ruledOut: s.movedFrom(p),
		claims: s.guardingApps.GatedClaims(p, s.namespace.Annotations[v1alpha1.AnnotationClaims])}
	w.shares = s.guardingApps.SharesAmong(p.Namespace, w.claims)
	for _, app := range s.guardingApps.OfPod(p) {
		if !w.ofWorkload {
			w.app = app
			w.ofWorkload = isOwnPod(app, p)
		}
	}
	return w
}

// waitingPod returns the input for the decision on a waiting pod.
func (s *state) waitingPod(w *gatedPod) placement.WaitingPod {
	out := placement.WaitingPod{Pod: w.pod, OfWorkload: w.ofWorkload, RuledOut: w.ruledOut, Misses: s.misses[w.pod.UID],
		HasTurn: w.note.hasTurn, Held: w.held, Volumes: s.volumesOf(w), Shares: w.shares, Members: s.members[w.app]}
	admitted := placement.ParseAdmissions(s.namespace.Annotations[v1alpha1.AnnotationAdmitted])
	for _, p := range s.volumeUsers {
		user, shares := s.claims.UserOf(w.pod.Namespace, w.claims, p)
		if !shares || p.UID == w.pod.UID {
			continue
		}
		other := s.waitingAs(p)
		user.IsCopy = other != nil && other.decision.Copy != nil // the pods that could go first are decided on first
		user.OfWorkload = (other != nil && other.ofWorkload) ||
			!placement.Gated(p) && slices.ContainsFunc(s.guardingApps.OfPod(p), func(a *guardedapp.App) bool { return isOwnPod(a, p) })
		user.Misses = s.misses[p.UID] != ""
		user.Admitted = slices.ContainsFunc(admitted, func(a placement.Admission) bool { return a.Pod == p.UID })
		out.OtherUsers = append(out.OtherUsers, user)
	}
	return out
}

// shares reports whether another pod may still write to a volume of the waiting pod, and has a say in its host.
func (s *state) shares(w *gatedPod, other *corev1.Pod) bool {
	user, found := s.claims.UserOf(w.pod.Namespace, w.claims, other)
	isFellow := placement.WaitingPod{Pod: w.pod, Shares: w.shares, Members: s.members[w.app]}.IsFellow(user)
	return found && !isFellow && other.UID != w.pod.UID && !placement.HasLeft(other)
}
