// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// waitLimit bounds each wait of a case. The longest is that of Kubernetes for a volume, six minutes.
const waitLimit = 8 * time.Minute

// stage is the shared cluster in one case. Its methods fail the test.
type stage struct {
	*cluster.Stage
	// since is when the case began, on the monotonic clock.
	since int64
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, time.Hour, setUp), since: mono.Nanoseconds()}
	s.WaitLimit = waitLimit
	return s
}

// launch returns a new instance once its Node is Ready.
func (s *stage) launch(owner lab.Owner) *lab.Host {
	s.T.Helper()
	h, err := s.Lab.Launch(s.Wait(), owner)
	s.Must(err)
	s.Must(h.WaitReady(s.Wait()))
	return h
}

// retire terminates an instance, and removes its Node. Unless Holdfast refuses that, it does not wait for the cloud
// controller.
func (s *stage) retire(h *lab.Host) {
	s.T.Helper()
	s.Must(h.Terminate(s.Wait()))
	if err := s.Client.Delete(s.Wait(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: h.Name()}}); !apierrors.IsForbidden(err) {
		s.Must(client.IgnoreNotFound(err))
	}
	s.awaitNoNode(h)
}

func (s *stage) awaitNoNode(h *lab.Host) {
	s.T.Helper()
	s.Poll("the Node "+h.Name()+" to go", func(context.Context) (bool, error) {
		err := s.Client.Get(s.Wait(), client.ObjectKey{Name: h.Name()}, &corev1.Node{})
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	})
}

func (s *stage) instance(h *lab.Host) lab.Instance {
	s.T.Helper()
	i, err := h.Instance()
	s.Must(err)
	return i
}

func (s *stage) node(h *lab.Host) *corev1.Node {
	s.T.Helper()
	var node corev1.Node
	s.Must(s.Client.Get(s.Wait(), client.ObjectKey{Name: h.Name()}, &node))
	return &node
}

// incidents returns those of a host. No case reuses a name, so they are its own.
func (s *stage) incidents(h *lab.Host) []v1alpha1.HostIncident {
	s.T.Helper()
	var list v1alpha1.HostIncidentList
	s.Must(s.Client.List(s.Wait(), &list))
	return slices.DeleteFunc(list.Items, func(i v1alpha1.HostIncident) bool { return i.Spec.NodeName != h.Name() })
}

// proof returns Holdfast's proof that the host writes no more, or nil.
func (s *stage) proof(h *lab.Host) *v1alpha1.Proof {
	s.T.Helper()
	for _, i := range s.incidents(h) {
		if i.Status.Proof != nil {
			return i.Status.Proof
		}
	}
	return nil
}

// awaitDeletes waits until a user has asked that often to delete an object, with or without success.
func (s *stage) awaitDeletes(times int, user, resource, name string) {
	s.T.Helper()
	s.Poll(user+" to insist on deleting "+name, func(context.Context) (bool, error) {
		asked, err := s.Requests(s.since, events.Query{Verbs: []string{"delete"}, User: user, Resource: resource, Name: name})
		return len(asked) >= times, err
	})
}
