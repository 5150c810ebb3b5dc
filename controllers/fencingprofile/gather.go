// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
)

// state is one profile with the hosts that it selects.
type state struct {
	// profile is never changed, because the checks of slow devices still read it while a status is written.
	profile v1alpha1.FencingProfile
	// reported is the copy whose status is written.
	reported *v1alpha1.FencingProfile
	nodes    []corev1.Node
	// otherProfiles names, by Node, another profile that selects it too.
	otherProfiles map[string]string
	// previous has, by Node, what the status said about its methods.
	previous map[string][]v1alpha1.HostReadiness
	// readiness and otherMethods are the fields of the status.
	readiness, otherMethods []v1alpha1.HostReadiness
	// detaching has the readiness of the methods that detach volumes, without a host.
	detaching []v1alpha1.HostReadiness
	// blocklists names the methods that ban a host. hasAgents is read only for them.
	blocklists []string
	hasAgents  bool
	// again is true if a device is to be checked again soon.
	again atomic.Bool

	mu sync.Mutex
	// answers has the result of checkHost for each of nodes.
	answers [][]v1alpha1.HostReadiness
	// contradicted has the entries of status.contradicted for each Node that has been checked.
	contradicted map[string][]v1alpha1.ContradictedDevice
}

// maxOtherMethods keeps the status of a large profile within the size of an object.
const maxOtherMethods = 500

// copyAnswers copies the answers so far to readiness and otherMethods, where those that are not ready come first.
func (s *state) copyAnswers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var first, others []v1alpha1.HostReadiness
	for _, methods := range s.answers {
		first, others = append(first, methods[0]), append(others, methods[1:]...)
	}
	sort.SliceStable(others, func(i, j int) bool { return !isReady(others[i]) && isReady(others[j]) })
	s.readiness, s.otherMethods = first, others[:min(len(others), maxOtherMethods)]
}

func (s *state) checkEvery() time.Duration {
	return time.Duration(max(5, s.profile.Spec.CheckEverySeconds)) * time.Second
}

func (s *state) unready() int {
	n := 0
	for _, h := range s.readiness {
		if !isReady(h) {
			n++
		}
	}
	return n
}

func (r *Reconciler) gather(ctx context.Context, req ctrl.Request) (*state, error) {
	s := &state{otherProfiles: map[string]string{}, previous: map[string][]v1alpha1.HostReadiness{},
		contradicted: map[string][]v1alpha1.ContradictedDevice{}}
	if err := r.Client.Get(ctx, req.NamespacedName, &s.profile); err != nil {
		return nil, client.IgnoreNotFound(err)
	}
	s.reported = s.profile.DeepCopy()
	for _, h := range slices.Concat(s.profile.Status.Readiness, s.profile.Status.OtherMethods) {
		s.previous[h.NodeName] = append(s.previous[h.NodeName], h)
	}
	var nodes corev1.NodeList
	if err := r.Client.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	var profiles v1alpha1.FencingProfileList
	if err := r.Client.List(ctx, &profiles, client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	selects := fenceprofile.Selector(&s.profile)
	for i := range nodes.Items {
		if selects(&nodes.Items[i]) {
			s.nodes = append(s.nodes, *nodes.Items[i].DeepCopy())
		}
	}
	for i := range profiles.Items {
		other := &profiles.Items[i]
		if other.Name == s.profile.Name {
			continue
		}
		alsoSelects := fenceprofile.Selector(other)
		for j := range s.nodes {
			if alsoSelects(&s.nodes[j]) {
				s.otherProfiles[s.nodes[j].Name] = other.Name
			}
		}
	}
	sort.Slice(s.nodes, func(i, j int) bool { return s.nodes[i].Name < s.nodes[j].Name })
	return s, errors.Join(r.gatherDetaching(ctx, s), r.gatherBlocklists(ctx, s))
}

// conflict returns a message about the first host that another profile selects too, or says that there is none.
func (s *state) conflict() string {
	for _, n := range s.nodes {
		if rival := s.otherProfiles[n.Name]; rival != "" {
			return overlapMessage(n.Name, rival)
		}
	}
	return "no other profile selects these nodes"
}

func overlapMessage(node, rival string) string {
	return fmt.Sprintf("FencingProfile %s selects node %s as well, so neither fences it: narrow the nodeSelector of one", rival, node)
}
