// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"text/template"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// waitLimit bounds each wait of a case. It allows for Kubernetes' eviction after 350 s, and for a busy machine.
const waitLimit = 10 * time.Minute

// stage is the shared cluster with a namespace for one case. Its methods fail the test.
type stage struct {
	*cluster.Stage
	namespace string
}

// newStage creates a namespace, and removes it with its apps when the test ends. Its name is new, so that a lab that
// stays has no data of an earlier run for it.
func newStage(t *testing.T, name string) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, time.Hour, setUp), namespace: name + "-" + strconv.FormatInt(time.Now().Unix(), 36)}
	s.WaitLimit = waitLimit
	s.Must(s.Client.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace}}))
	s.cleanup(func(ctx context.Context) error {
		if _, err := s.Kubectl(ctx, "delete", "gsa", "--all", "-n", s.namespace); err != nil {
			return err
		}
		_, err := s.Kubectl(ctx, "delete", "namespace", s.namespace, "--wait=false")
		return err
	})
	return s
}

func (s *stage) cleanup(undo func(context.Context) error) {
	s.T.Cleanup(func() {
		if err := undo(s.Wait()); err != nil {
			s.T.Error("cleaning up: ", err)
		}
	})
}

// apply applies a template of testdata, which gets the values and the Namespace.
func (s *stage) apply(file string, values map[string]any) {
	s.T.Helper()
	values["Namespace"] = s.namespace
	manifest, err := template.ParseFiles(filepath.Join("testdata", file))
	s.Must(err)
	var text bytes.Buffer
	s.Must(manifest.Execute(&text, values))
	s.Must(s.Apply(s.T.Context(), text.Bytes()))
}

func (s *stage) kubectl(args ...string) string {
	s.T.Helper()
	return s.Run(append([]string{"-n", s.namespace}, args...)...)
}

func (s *stage) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: s.namespace, Name: name}
}

func (s *stage) pod(name string) *corev1.Pod {
	s.T.Helper()
	var pod corev1.Pod
	s.Must(s.Client.Get(s.T.Context(), s.key(name), &pod))
	return &pod
}

func (s *stage) pods(labels client.MatchingLabels) []corev1.Pod {
	s.T.Helper()
	var list corev1.PodList
	s.Must(s.Client.List(s.T.Context(), &list, client.InNamespace(s.namespace), labels))
	return list.Items
}

func (s *stage) host(name string) *lab.Host {
	s.T.Helper()
	h, err := s.Lab.Host(name)
	s.Must(err)
	return h
}

// guard creates a GuardedStatefulApp with the spec, and waits until it is Ready, and its members pass their probes.
func (s *stage) guard(name, spec string, members int) {
	s.T.Helper()
	s.apply("guard.yaml.tmpl", map[string]any{"Name": name, "Spec": spec})
	s.Poll("the guard of "+name, func(ctx context.Context) (bool, error) {
		var app v1alpha1.GuardedStatefulApp
		err := s.Client.Get(ctx, s.key(name), &app)
		ready := len(app.Status.Members) == members
		for _, kind := range []string{v1alpha1.ConditionReady, v1alpha1.ConditionApplicationHealthy} {
			ready = ready && cluster.ConditionTrue(app.Status.Conditions, kind)
		}
		return ready, err
	})
}

// incidentsSince returns the host's incidents that were opened after a time.
func (s *stage) incidentsSince(h *lab.Host, since time.Time) []v1alpha1.HostIncident {
	s.T.Helper()
	var list v1alpha1.HostIncidentList
	s.Must(s.Client.List(s.T.Context(), &list))
	return slices.DeleteFunc(list.Items, func(i v1alpha1.HostIncident) bool {
		return i.Spec.NodeName != h.Name() || i.CreationTimestamp.Time.Before(since.Truncate(time.Second))
	})
}

// expectHeld fails the test unless Holdfast has noticed the host's fault, and left it running.
func (s *stage) expectHeld(h *lab.Host, since time.Time) {
	s.T.Helper()
	holds := func(i v1alpha1.HostIncident) bool { return i.Status.Step == v1alpha1.StepHolding }
	if !h.Powered() || !slices.ContainsFunc(s.incidentsSince(h, since), holds) {
		s.T.Errorf("want %s with power, and an incident that holds its pods:\n%s", h.Name(), s.kubectl("get", "hostincidents", "-o", "wide"))
	}
}

// breakHost applies a fault, and returns when it began. The returned function undoes the fault and waits until the host
// is back. It also runs when the test ends, so undo has to be idempotent.
func (s *stage) breakHost(h *lab.Host, apply, undo func(context.Context) error) (began time.Time, mend func(context.Context) error) {
	s.T.Helper()
	mend = func(ctx context.Context) error {
		if err := undo(ctx); err != nil {
			return err
		}
		if err := h.WaitReady(ctx); err != nil {
			return err
		}
		if err := s.AwaitNoOpenIncident(ctx); err != nil {
			return err
		}
		return s.AwaitAgents(ctx)
	}
	s.cleanup(mend)
	began = time.Now()
	s.Must(apply(s.T.Context()))
	return began, mend
}

// setSchedulable cordons the hosts of the databases, or undoes that.
func setSchedulable(ctx context.Context, l *lab.Lab, schedulable bool) error {
	api, err := l.Client()
	if err != nil {
		return err
	}
	patch := fmt.Appendf(nil, `{"spec":{"unschedulable":%t}}`, !schedulable)
	for _, host := range databaseHosts {
		if _, err := api.CoreV1().Nodes().Patch(ctx, host, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	return nil
}
