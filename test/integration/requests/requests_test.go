// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

// Package requests counts the manager's requests to the API server in a small cluster. The limits are derived from the
// targets for large clusters (docs/results/scale), where only times could be measured.
package requests

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// Limits on the number of requests.
const (
	// restTime is the period of the manager's slowest frequent work, the check of the admission configuration. So the counts
	// do not depend on when they begin. At most periodsAtRest such checks fall into it.
	restTime      = 30 * time.Second
	periodsAtRest = 2
	// restAttempts is how many periods are counted until one keeps the limits. In the first, the lost node is still read often.
	// A busy machine delays the played kubelets and applications, and the manager then rightly reads a host's state.
	// Work that it does at rest shows in every period.
	restAttempts = 5
	// maxWrites has the record of answers of each replica twice, the statuses of the GuardConfig, the profile and the incident, and
	// two more on the edge of the period.
	maxWrites = 9
	// maxRequests limits all requests in restTime. They include a check of the API server every 1.5 s, the reads of the
	// admission configuration, and a reading of the lost node. Dry runs are counted apart, because the manager sends one a second.
	maxRequests = 75
	// maxMeanwhile allows for those while something else is counted.
	maxMeanwhile = 40
	// maxUnderway allows for one dry run each in the apps' namespace, in Holdfast's and in none, and for rounding.
	maxUnderway = 4
	// maxRequestsPerApp limits the requests that put an app under guard: its finalizer, the label of its pod, of that pod's
	// host and of each storage object, its entry in the Namespace, and its status twice. Some are repeated.
	maxRequestsPerApp = 11
	// maxStrayLists allows for such readings while the apps are put under guard. A list for each app would exceed it.
	maxStrayLists = 5
	// maxRequestsPerHost limits the requests until a lost host is held, in addition to those at rest. It follows from
	// the target for 250 lost hosts: 15 s on two cores.
	maxRequestsPerHost = 70
	// maxRequestsPerDevice adds the reads of its Secret, and the reading of the host that its first answer causes.
	maxRequestsPerDevice = 15
	// maxRequestsWhileLost allows for one live look at a host whose incident only waits, with the lists that it shares.
	maxRequestsWhileLost = 12
	// maxLists limits how often all objects of a kind are listed when hosts are lost. Reconciles of several hosts share
	// a list, which is read twice per second.
	maxLists  = 20
	lostHosts = 4
)

// largeKinds are the kinds with many objects in a large cluster.
var largeKinds = []string{"pods", "nodes", "leases", "persistentvolumes", "persistentvolumeclaims", "volumeattachments", "replicasets", "guardedstatefulapps", "hostincidents"}

func TestRequests(t *testing.T) {
	site := start(t, cluster.Size{Hosts: 20, Pods: 100, Apps: 20})
	c, standby := site.Cluster, site.startStandby(t)
	must(t, c.AddBMCs(t.Context(), c.Hosts...))
	t.Run("when apps are put under guard", func(t *testing.T) {
		count(t, c)
		if err := c.GuardAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaitApps(t, c, v1alpha1.ConditionProtected)
		awaitApps(t, c, v1alpha1.ConditionApplicationHealthy)
		got := countUntilQuiet(t, c, 2*time.Second)
		t.Logf("when %d apps were put under guard: %s", c.Apps, got)
		if n := got.Sum() - got.DryRuns(); n > maxMeanwhile+c.Apps*maxRequestsPerApp {
			t.Errorf("%d requests, want at most %d", n, maxMeanwhile+c.Apps*maxRequestsPerApp)
		}
		if err := excessLists(got, maxStrayLists); err != nil {
			t.Error(err)
		}
	})

	t.Run("at rest", func(t *testing.T) {
		awaitApps(t, c, v1alpha1.ConditionReady)
		site.failOver(t, 5) // its node then awaits a repair
		if count(t, c).DryRuns() == 0 {
			t.Error("the manager sends no dry runs")
		}
		var excess error
		for range restAttempts {
			if excess = excessAtRest(t, c); excess == nil {
				return
			}
			t.Log(excess)
		}
		t.Errorf("each of %d periods had too many requests. The last: %v", restAttempts, excess)
	})

	t.Run("when hosts are lost", func(t *testing.T) {
		must(t, c.Configure(t.Context(), `{"spec":{"fenceBudget":{"count":0}}}`))
		var hosts []*cluster.Host
		var namespace string
		for i := range lostHosts {
			var host *cluster.Host
			namespace, _, host = c.App(10 + i) // the manager runs on none of these hosts
			hosts = append(hosts, host)
		}
		if err := c.Lose(hosts...); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "their pods to be held", func() (bool, error) {
			var held corev1.PodList
			err := c.Admin.List(t.Context(), &held, client.InNamespace(namespace), client.HasLabels{v1alpha1.LabelHold})
			return len(held.Items) == lostHosts, err
		})
		got := count(t, c)
		t.Logf("when %d hosts were lost: %s", lostHosts, got)
		if n, most := got.Sum()-got.DryRuns(), maxMeanwhile+lostHosts*(maxRequestsPerHost+maxRequestsPerDevice); n > most {
			t.Errorf("%d requests, want at most %d", n, most)
		}
		if err := excessLists(got, maxLists+lostHosts); err != nil {
			t.Error(err)
		}
	})

	t.Run("while they stay lost", func(t *testing.T) {
		var got cluster.Requests
		for range restAttempts {
			count(t, c)
			got = countPeriod(t, c)
			if t.Log(got); got.Sum()-got.DryRuns() <= maxRequests+lostHosts*maxRequestsWhileLost {
				return
			}
		}
		t.Errorf("each of %d periods had more than %d requests for each lost host", restAttempts, maxRequestsWhileLost)
	})

	t.Run("when one of them reads Off", func(t *testing.T) {
		namespace, name, host := c.App(10 + lostHosts - 1)
		host.CutPower()
		waitUntil(t, "its pod to be released", func() (bool, error) {
			err := c.Admin.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name + "-0"}, &corev1.Pod{})
			return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
		})
	})

	t.Run("when an app is deleted", func(t *testing.T) {
		count(t, c)
		must(t, c.Unguard(t.Context(), 0))
		const pages = 2
		if got := countUntilQuiet(t, c, 3*time.Second); got["list all guardedstatefulapps"] != pages {
			t.Errorf("its neighbours were not listed once, in %d pages: %s", pages, got)
		}
	})

	t.Run("on a standby", func(t *testing.T) {
		if queued := queueDepths(t, standby); len(queued) > 0 {
			t.Errorf("it has queues, which it never drains: %q", queued)
		}
		needed, warm := site.watchesOf(t, site.leader), site.watchesOf(t, standby)
		if missing := needed.Difference(warm); len(missing) > 0 || !needed.Has("pods") {
			t.Errorf("a takeover would start informers for %v, of %v", sets.List(missing), sets.List(needed))
		}
	})
}

// excessAtRest counts the requests of one period, and returns the limits that they exceed.
func excessAtRest(t *testing.T, c *cluster.Cluster) (excess error) {
	t.Helper()
	began := time.Now()
	count(t, c)
	if err := c.BackdateStatus(t.Context(), time.Hour); err != nil {
		t.Fatal(err)
	}
	got := countPeriod(t, c)
	got["patch guardedstatefulapps/status"] -= c.Apps // updates of Age
	t.Logf("%d at rest, apart from dry runs and leader election: %s", got.Sum()-got.DryRuns(), got)
	if n, most := got.DryRuns(), int(time.Since(began).Seconds())+maxUnderway; n > most {
		excess = fmt.Errorf("%d dry runs, want at most %d", n, most)
	}
	if n := got.Writes(); n > maxWrites {
		excess = errors.Join(excess, fmt.Errorf("%d writes in %s, want at most %d", n, restTime, maxWrites))
	}
	if n, most := got.Sum()-got.DryRuns(), maxRequests; n > most {
		excess = errors.Join(excess, fmt.Errorf("%d requests in %s, want at most %d", n, restTime, most))
	}
	got["list all hostincidents"] -= periodsAtRest  // the check also looks for incidents that have expired
	return errors.Join(excess, excessLists(got, 1)) // for the reading of the lost node
}

func waitUntil(t *testing.T, what string, is func() (bool, error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	if err := await.Every(ctx, 200*time.Millisecond, what, is); err != nil {
		t.Fatal(err)
	}
}

// countUntilQuiet returns the requests since the last count, when the manager has changed nothing for the given time.
func countUntilQuiet(t *testing.T, c *cluster.Cluster, quiet time.Duration) cluster.Requests {
	t.Helper()
	all := cluster.Requests{}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	lastWrite := time.Now()
	if err := await.Every(ctx, 200*time.Millisecond, "the manager to come to rest", func() (bool, error) {
		more, err := c.NewRequests()
		for kind, n := range more {
			all[kind] += n
		}
		if more.Writes() > 0 {
			lastWrite = time.Now()
		}
		return time.Since(lastWrite) >= quiet, err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// countPeriod is count after restTime. That time is what is measured, so there is no event to await.
func countPeriod(t *testing.T, c *cluster.Cluster) cluster.Requests {
	t.Helper()
	time.Sleep(restTime)
	return count(t, c)
}

// count returns the requests since the last count.
func count(t *testing.T, c *cluster.Cluster) cluster.Requests {
	t.Helper()
	got, err := c.NewRequests()
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func excessLists(got cluster.Requests, most int) (excess error) {
	for _, kind := range largeKinds {
		if n := got["list all "+kind]; n > most {
			excess = errors.Join(excess, fmt.Errorf("all %s were listed %d times, want at most %d", kind, n, most))
		}
	}
	return excess
}

// awaitApps waits until a condition is true for all apps.
func awaitApps(t *testing.T, c *cluster.Cluster, condition string) {
	t.Helper()
	for i := range c.Apps {
		namespace, name, _ := c.App(i)
		waitUntil(t, name+" to be "+condition, func() (bool, error) {
			var app v1alpha1.GuardedStatefulApp
			err := c.Admin.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, &app)
			return meta.IsStatusConditionTrue(app.Status.Conditions, condition), err
		})
	}
}
