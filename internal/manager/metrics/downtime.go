// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

var downSeconds = describe("app_down_seconds_total",
	"A counter, on the leader, of the seconds in which fewer of the app's pods served than usual, also on a healthy node. "+
		"A member that stays down on a healthy node counts for five minutes, unless no other serves. Time without a leader is not counted.", "namespace", "app")

// downtimes has what this process has counted for each app.
type downtimes struct {
	mu    sync.Mutex
	byApp map[types.UID]downtime
}

type downtime struct {
	total time.Duration
	// until is the end of the time that is counted.
	until time.Time
}

// Downtimes returns the event handler for GuardedStatefulApps that counts the end of each outage, which no scrape sees.
func (c *Collector) Downtimes() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, _ any) {
		if app, ok := before.(*v1alpha1.GuardedStatefulApp); ok {
			c.countDowntime(app)
		}
	}}
}

// countDowntime brings an app's total up to date. An earlier leader has counted the time before this one.
func (c *Collector) countDowntime(app *v1alpha1.GuardedStatefulApp) time.Duration {
	c.downtimes.mu.Lock()
	defer c.downtimes.mu.Unlock()
	counted := c.downtimes.byApp[app.UID]
	leaderSince := c.since.Load()
	if app.Status.DownSince == nil || leaderSince == nil {
		return counted.total
	}
	from := slices.MaxFunc([]time.Time{app.Status.DownSince.Time, *leaderSince, counted.until}, time.Time.Compare)
	counted.until = c.clock.Now()
	counted.total += max(0, counted.until.Sub(from))
	c.downtimes.byApp[app.UID] = counted
	return counted.total
}

// collectDowntimes also forgets the apps that have gone.
func (c *Collector) collectDowntimes(to chan<- prometheus.Metric, apps []v1alpha1.GuardedStatefulApp) {
	exists := make(map[types.UID]bool, len(apps))
	for i := range apps {
		app := &apps[i]
		exists[app.UID] = true
		to <- prometheus.MustNewConstMetric(downSeconds, prometheus.CounterValue, c.countDowntime(app).Seconds(), app.Namespace, app.Name)
	}
	c.downtimes.mu.Lock()
	defer c.downtimes.mu.Unlock()
	maps.DeleteFunc(c.downtimes.byApp, func(app types.UID, _ downtime) bool { return !exists[app] })
}
