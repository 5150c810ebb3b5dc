// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package dryrun tries the writes that a failover needs as dry runs, with the manager's own identity and on the real objects, so
// that a refusal is known before a host dies. docs/guides/policy-engines.md describes what users see of it.
package dryrun

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/cluster"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun/webhooks"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

const (
	// tryEvery is the time between two dry runs, whatever the size of the cluster.
	tryEvery = time.Second
	// readEvery is the interval at which the admission configuration is read.
	readEvery = 30 * time.Second
	// answerWithin is longer than the 30 s that a webhook may take, so that the API server's answer arrives and names it.
	answerWithin = 35 * time.Second
)

// Tester sends the dry runs and remembers their results. It runs on the leader. A nil Tester knows of no refusal.
type Tester struct {
	cache client.Reader
	// api reads from the API server, and turns every write into a dry run.
	api     client.Client
	clock   *monotonic.Clock
	account types.NamespacedName
	taints  taintCheck

	mu       sync.Mutex
	schedule schedule
	config   webhooks.Config
	wake     func(app types.NamespacedName)
}

// New returns a Tester with the manager's cache and identity. namespace is Holdfast's own.
func New(manager cluster.Cluster, clock *monotonic.Clock, namespace string) (*Tester, error) {
	config := rest.CopyConfig(manager.GetConfig())
	config.UserAgent, config.WarningHandlerWithContext = admission.DryRunUserAgent, rest.NoWarnings{}
	direct, err := client.New(config, client.Options{Scheme: manager.GetScheme(), Mapper: manager.GetRESTMapper()})
	if err != nil {
		return nil, err
	}
	return NewWithClients(manager.GetClient(), direct, clock, namespace), nil
}

// NewWithClients returns a Tester that reads from cache, and sends its dry runs through direct.
func NewWithClients(cache client.Reader, direct client.Client, clock *monotonic.Clock, namespace string) *Tester {
	return &Tester{cache: cache, api: client.NewDryRunClient(direct), clock: clock, schedule: newSchedule(),
		account: types.NamespacedName{Namespace: namespace, Name: admission.DefaultManager}, wake: func(types.NamespacedName) {}}
}

// Writer returns a client whose writes are dry runs, and are marked as such in an audit log.
func (t *Tester) Writer() client.Writer { return t.api }

// OnChange names the function that is told of each app for which a result has changed. It must not block.
func (t *Tester) OnChange(wake func(app types.NamespacedName)) {
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.wake = wake
	}
}

// Start implements manager.Runnable.
func (t *Tester) Start(ctx context.Context) error {
	ctx = logf.IntoContext(ctx, logf.FromContext(ctx).WithName("dryrun"))
	var running sync.WaitGroup
	defer running.Wait()
	ticker := t.clock.NewTicker(tryEvery)
	defer ticker.Stop()
	for readAt := evidence.Instant(0); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C():
		}
		if t.idle() {
			continue
		}
		if now := t.clock.Instant(); now >= readAt {
			readAt = now + evidence.Instant(readEvery)
			if err := t.ReadConfig(ctx); err != nil {
				logf.FromContext(ctx).Error(err, "Cannot read the webhooks and their servers, retrying")
			}
		}
		running.Go(func() { t.TryNext(ctx) }) // one tenant's slow webhook must not delay the others
	}
}

func (t *Tester) idle() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.schedule.trials) == 0
}

// ReadConfig reads the admission configuration. If that has changed, every write is tried again.
func (t *Tester) ReadConfig(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readEvery/2)
	defer cancel()
	reader := webhooks.Reader{Cache: t.cache, Live: t.api, Verbs: slices.Collect(maps.Values(verbs))}
	config, err := reader.Read(ctx)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	before, changed := t.config, t.config.Version != config.Version
	if t.config = config; changed {
		t.schedule.outdate(t.clock.Instant())
	}
	alike := func(a, b webhooks.Webhook) bool { return a.Name == b.Name && a.Moves == b.Moves }
	for host := range sets.KeySet(before.OnlyOn).Union(sets.KeySet(config.OnlyOn)) {
		if changed || !slices.EqualFunc(before.OnlyOn[host], config.OnlyOn[host], alike) {
			t.wakeAppsOf(target{write: forecast.TaintFenced, name: host})
		}
	}
	return nil
}

func (t *Tester) wakeAppsOf(changed target) {
	for app, needs := range t.schedule.apps {
		if slices.ContainsFunc(needs.trials, func(needed *trial) bool { return needed.target == changed }) {
			t.wake(app)
		}
	}
}

func (t *Tester) currentConfig() webhooks.Config {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.config
}

// TryNext sends the dry run whose turn it is. It returns false if none is due.
func (t *Tester) TryNext(ctx context.Context) bool {
	t.mu.Lock()
	next := t.schedule.begin(t.clock.Instant())
	t.mu.Unlock()
	if next == nil {
		return false
	}
	got := t.try(ctx, next.target, answerWithin)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.schedule.end(next, got, t.clock.Instant()) {
		got.log(ctx, next.target)
		t.wakeAppsOf(next.target)
	}
	return true
}
