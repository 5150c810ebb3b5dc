// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package requests

import (
	"context"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// site is a cluster whose leader needs no election: losing the Lease on a busy machine would change the counts.
type site struct {
	*cluster.Cluster
	binary     string
	leader     *cluster.Manager
	delayReads func(time.Duration)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, size cluster.Size) *site {
	t.Helper()
	s, dir := &site{}, t.TempDir()
	var err error
	s.binary, err = cluster.Build(t.Context(), dir)
	must(t, err)
	s.Cluster, err = cluster.Start(t.Context(), dir, size)
	must(t, err)
	t.Cleanup(func() { must(t, s.Stop()) })
	must(t, s.Fill(t.Context()))
	s.delayReads, err = s.AddProxy()
	must(t, err)
	s.startLeader(t)
	s.awaitConfig(t, v1alpha1.ConditionPoliciesEffective, metav1.ConditionTrue)
	return s
}

func (s *site) startManager(t *testing.T, flags ...string) *cluster.Manager {
	t.Helper()
	manager, err := s.StartManager(s.binary, flags...)
	must(t, err)
	t.Cleanup(manager.Stop)
	return manager
}

func (s *site) startLeader(t *testing.T) {
	t.Helper()
	s.leader = s.startManager(t, "--leader-elect=false")
}

// startStandby takes the Lease in the leader's place.
func (s *site) startStandby(t *testing.T) *cluster.Manager {
	t.Helper()
	must(t, s.Admin.Create(t.Context(), &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: admission.DefaultNamespace, Name: admission.ManagersLease},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: new("the test"), LeaseDurationSeconds: new(int32(3600)), RenewTime: new(metav1.NowMicro())}}))
	return s.startManager(t, "--name=standby", "--host="+cluster.HostName(2))
}

// awaitConfig returns the message of a condition of the GuardConfig.
func (s *site) awaitConfig(t *testing.T, condition string, status metav1.ConditionStatus) string {
	t.Helper()
	var config v1alpha1.GuardConfig
	waitUntil(t, condition+" to be "+string(status), func() (bool, error) {
		err := s.Admin.Get(t.Context(), client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config)
		return meta.IsStatusConditionPresentAndEqual(config.Status.Conditions, condition, status), client.IgnoreNotFound(err)
	})
	return meta.FindStatusCondition(config.Status.Conditions, condition).Message
}

// failOver loses the node of an app that has it alone, and waits until its successor runs.
func (s *site) failOver(t *testing.T, app int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	began := time.Now()
	must(t, s.MoveApps(ctx, app, 1, 1))
	t.Logf("the failover took %s", time.Since(began).Round(100*time.Millisecond))
}

// watchesOf stops a manager, because the audit log shows a watch when it ends, and returns the resources that it has watched.
func (s *site) watchesOf(t *testing.T, m *cluster.Manager) sets.Set[string] {
	t.Helper()
	count(t, s.Cluster)
	m.Stop()
	watched := sets.New[string]()
	for kind := range countUntilQuiet(t, s.Cluster, 2*time.Second) {
		if resource, is := strings.CutPrefix(kind, "watch "); is {
			watched.Insert(resource)
		}
	}
	return watched
}

func queueDepths(t *testing.T, m *cluster.Manager) []string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.Metrics+"/metrics", nil)
	must(t, err)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	must(t, err)
	return regexp.MustCompile(`(?m)^workqueue_depth.* [1-9].*`).FindAllString(string(text), -1)
}
