// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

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
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// waitLimit bounds each wait of a case. The longest is that of Kubernetes for a volume, six minutes.
const waitLimit = 8 * time.Minute

// stage is the shared cluster in one case. Its methods fail the test.
type stage struct {
	*cluster.Cluster
	t *testing.T
	// since is when the case began, on the monotonic clock.
	since int64
}

func newStage(t *testing.T) *stage {
	t.Helper()
	if err := shared.Use(setUp); err != nil {
		t.Fatal("cannot set up the cluster: ", err)
	}
	return &stage{Cluster: shared.Cluster, t: t, since: mono.Nanoseconds()}
}

// must ends the test after an error, and shows the cluster before it is cleaned up.
func (s *stage) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.Diagnose(s.t.Context()))
	}
}

// ctx returns a context for one wait. It is also valid while the case is cleaned up.
func (s *stage) ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	s.t.Cleanup(cancel)
	return ctx
}

// await polls until the condition is true.
func (s *stage) await(what string, reached func() (bool, error)) {
	s.t.Helper()
	begin := time.Now()
	s.must(await.Every(s.ctx(), time.Second, what, reached))
	s.t.Logf("waited %.0f s for %s", time.Since(begin).Seconds(), what)
}

func (s *stage) kubectl(args ...string) string {
	s.t.Helper()
	out, err := s.Kubectl(s.ctx(), args...)
	s.must(err)
	return out
}

// launch returns a new instance once its Node is Ready.
func (s *stage) launch(owner lab.Owner) *lab.Host {
	s.t.Helper()
	h, err := s.Lab.Launch(s.ctx(), owner)
	s.must(err)
	s.must(h.WaitReady(s.ctx()))
	return h
}

// retire terminates an instance, and removes its Node. Unless Holdfast refuses that, it does not wait for the cloud
// controller.
func (s *stage) retire(h *lab.Host) {
	s.t.Helper()
	s.must(h.Terminate(s.ctx()))
	if err := s.Client.Delete(s.ctx(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: h.Name()}}); !apierrors.IsForbidden(err) {
		s.must(client.IgnoreNotFound(err))
	}
	s.awaitNoNode(h)
}

func (s *stage) awaitNoNode(h *lab.Host) {
	s.t.Helper()
	s.await("the Node "+h.Name()+" to go", func() (bool, error) {
		err := s.Client.Get(s.ctx(), client.ObjectKey{Name: h.Name()}, &corev1.Node{})
		return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
	})
}

func (s *stage) instance(h *lab.Host) lab.Instance {
	s.t.Helper()
	i, err := h.Instance()
	s.must(err)
	return i
}

func (s *stage) node(h *lab.Host) *corev1.Node {
	s.t.Helper()
	var node corev1.Node
	s.must(s.Client.Get(s.ctx(), client.ObjectKey{Name: h.Name()}, &node))
	return &node
}

// incidents returns those of a host. No case reuses a name, so they are its own.
func (s *stage) incidents(h *lab.Host) []v1alpha1.HostIncident {
	s.t.Helper()
	var list v1alpha1.HostIncidentList
	s.must(s.Client.List(s.ctx(), &list))
	return slices.DeleteFunc(list.Items, func(i v1alpha1.HostIncident) bool { return i.Spec.NodeName != h.Name() })
}

// proof returns Holdfast's proof that the host writes no more, or nil.
func (s *stage) proof(h *lab.Host) *v1alpha1.Proof {
	s.t.Helper()
	for _, i := range s.incidents(h) {
		if i.Status.Proof != nil {
			return i.Status.Proof
		}
	}
	return nil
}

// awaitDeletes waits until a user has asked that often to delete an object, with or without success.
func (s *stage) awaitDeletes(times int, user, resource, name string) {
	s.t.Helper()
	s.await(user+" to insist on deleting "+name, func() (bool, error) {
		asked, err := s.Requests(s.since, events.Query{Verbs: []string{"delete"}, User: user, Resource: resource, Name: name})
		return len(asked) >= times, err
	})
}

func (s *stage) awaitNotReady(h *lab.Host) {
	s.t.Helper()
	_, err := s.AwaitNode(s.ctx(), h.Name(), h.Name()+" not to be Ready", func(n *corev1.Node) bool { return !cluster.NodeReady(n) })
	s.must(err)
}
