// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net/http"
	"reflect"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/holdfast-dev/holdfast/controllers/drill"
	"github.com/holdfast-dev/holdfast/controllers/fencingprofile"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/controllers/guardrule"
	"github.com/holdfast-dev/holdfast/controllers/heldlist"
	"github.com/holdfast-dev/holdfast/controllers/hostincident"
	"github.com/holdfast-dev/holdfast/controllers/observer"
	"github.com/holdfast-dev/holdfast/controllers/podgate"
	"github.com/holdfast-dev/holdfast/controllers/remediation"
	"github.com/holdfast-dev/holdfast/controllers/sweep"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Process is one process of the manager, with its own caches and memory.
type Process struct {
	cancel context.CancelFunc
	ended  chan error

	mu sync.Mutex
	// writesLeft is how many more writes the process gets out before it dies.
	writesLeft int
	// reads counts those past the cache, by the Go type that was asked for.
	reads map[reflect.Type]int
}

func (m *Process) get(ctx context.Context, c client.WithWatch, key client.ObjectKey, into client.Object, opts ...client.GetOption) error {
	m.countRead(into)
	return c.Get(ctx, key, into, opts...)
}

func (m *Process) list(ctx context.Context, c client.WithWatch, into client.ObjectList, opts ...client.ListOption) error {
	m.countRead(into)
	return c.List(ctx, into, opts...)
}

func (m *Process) countRead(of runtime.Object) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reads[reflect.TypeOf(of)]++
}

// LiveReads returns how often the process has read an object or a list like this one past its cache.
func (m *Process) LiveReads(like runtime.Object) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reads[reflect.TypeOf(like)]
}

var errDead = errors.New("the process has died")

func (m *Process) write(_ context.Context, _ client.Object, do func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.writesLeft == 0 {
		return errDead
	}
	m.writesLeft--
	if m.writesLeft == 0 {
		m.cancel()
	}
	return do()
}

// DieAfter lets the process die right after a number of further writes, unless it is dead.
func (m *Process) DieAfter(writes int) (alive bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.writesLeft > 0 {
		m.writesLeft = writes
		return true
	}
	return false
}

// Spare keeps the process from dying, and reports whether it still lives.
func (m *Process) Spare() bool { return m.DieAfter(math.MaxInt) }

// StopManager ends the manager, if one runs.
func (c *Cluster) StopManager() {
	if m := c.Manager; m != nil {
		m.DieAfter(0)
		m.cancel()
		c.Must(<-m.ended)
		c.Manager = nil
	}
}

// noNetwork is the transport of the manager's own clients, which no controller uses here.
type noNetwork struct{}

func (noNetwork) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("there is no network")
}

// StartManager starts a process whose cache lags by a different time for each kind.
func (c *Cluster) StartManager() {
	ctx, cancel := context.WithCancel(c.T.Context())
	m := &Process{cancel: cancel, ended: make(chan error, 1), writesLeft: math.MaxInt, reads: map[reflect.Type]int{}}
	hooks := aroundWrites(m.write)
	hooks.Get, hooks.List = m.get, m.list
	api := interceptor.NewClient(c.API, hooks)
	salt := c.Random.Uint32()
	mgr, err := ctrl.NewManager(&rest.Config{Host: "api.invalid", Transport: noNetwork{}}, ctrl.Options{
		Scheme: api.Scheme(), Metrics: metricsserver.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: new(true)},
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return api.RESTMapper(), nil },
		Cache: cache.Options{DefaultTransform: trimmed, NewInformer: func(_ toolscache.ListerWatcher, example runtime.Object, _ time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
			lags := []time.Duration{0, 0, 30 * time.Millisecond, 400 * time.Millisecond, 1500 * time.Millisecond}
			lag := lags[crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %T", salt, example))%uint32(len(lags))]
			return toolscache.NewSharedIndexInformer(c.API.listWatch(example, lag), example, 0, indexers)
		}},
		NewClient: func(_ *rest.Config, options client.Options) (client.Client, error) {
			return interceptor.NewClient(api, interceptor.Funcs{
				Get: func(ctx context.Context, _ client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
					return options.Cache.Reader.Get(ctx, key, o, opts...)
				},
				List: func(ctx context.Context, _ client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
					return options.Cache.Reader.List(ctx, list, opts...)
				}}), nil
		}})
	c.Must(err)
	c.Must(indexers.Register(ctx, mgr.GetFieldIndexer(), power.MachineIndex))
	c.Must(setUpControllers(mgr, api, c.Hardware))
	go func() { m.ended <- mgr.Start(ctx) }()
	c.Manager = m
	c.Pause(time.Second) // until its caches are filled
}

func trimmed(o any) (any, error) {
	if object, ok := o.(client.Object); ok {
		trim.ForCache(object)
	}
	return o, nil
}

// Hardware is the network and the fence devices of a cluster.
type Hardware struct {
	Dial    observation.Dial
	Drivers fencing.Registry
	// ManagerNode is the node that the manager runs on.
	ManagerNode string
}

// setUpControllers connects the controllers as cmd/manager does. There are no witness agents, and no admission policies to install.
func setUpControllers(mgr ctrl.Manager, api client.Reader, hardware *Hardware) error {
	const self = "manager"
	cached := mgr.GetClient()
	steady := monotonic.NewClock(clock.RealClock{})
	live := history.Reader{Reader: &liveread.Lists{Reader: api, Clock: steady}, Cache: cached, Clock: steady}
	toHosts := make(chan event.GenericEvent, 1024)
	toApps := make(chan event.GenericEvent, 1024)
	changed := func(host string) {
		for _, to := range []chan event.GenericEvent{toHosts, toApps} {
			select {
			case to <- event.GenericEvent{Object: &corev1.Node{ObjectMeta: Named("", host)}}:
			default:
			}
		}
	}
	leases := observation.NewLeases(steady)
	prober := observation.NewProber(steady, changed)
	devices := &power.Devices{Cache: cached, Secrets: live, Clock: steady, OnAnswer: changed}
	if hardware != nil {
		prober.Dial = hardware.Dial
		prober.OwnHost = hardware.ManagerNode
		prober.Leases = leases
		prober.ListKubelets = kubeletsIn(cached)
		devices.Drivers = power.DriversOf(hardware.Drivers)
		profiles := &fencingprofile.Reconciler{Client: cached, Live: live, Clock: steady, Leases: leases, Devices: devices, Prober: prober, CallDeadline: journal.DefaultCallDeadline}
		if err := errors.Join(mgr.Add(prober), mgr.Add(devices), profiles.SetupWithManager(mgr)); err != nil {
			return err
		}
	}
	states := hoststate.NewReader(hoststate.Sources{Cache: cached, Live: live, Clock: steady, Leases: leases, Prober: prober, Devices: devices,
		Leader: journal.Leader{Self: self, CallDeadline: journal.DefaultCallDeadline}, LeaseHolder: self, OwnHost: prober.OwnHost})
	prober.PodsAt = states.PodsAt
	observing := observer.New(states, observer.IncidentsOf(cached))
	hosts := &hostincident.Reconciler{Hosts: states, Client: cached, Devices: devices, OnRequest: observing.Wake}
	return errors.Join(
		observing.SetupWithManager(mgr),
		hosts.SetupWithManager(mgr, toHosts),
		(&guardrule.Reconciler{Client: cached, Live: live, Clock: steady}).SetupWithManager(mgr),
		(&heldlist.Reconciler{Client: cached, Live: live}).SetupWithManager(mgr),
		(&guardedstatefulapp.Reconciler{Client: cached, Live: live, Clock: steady, Prober: prober, Self: self}).SetupWithManager(mgr, toApps),
		sweep.Sweeper{Client: cached, Live: live}.SetupWithManager(mgr),
		(&podgate.Reconciler{Client: cached, Live: live, Clock: steady}).SetupWithManager(mgr),
		(&remediation.Reconciler{Client: cached, Live: live, Clock: steady}).SetupWithManager(mgr),
		(&drill.Reconciler{Client: cached, Live: live, Devices: devices, Agents: agentclient.NewAgents(steady, func(string) {}), Clock: steady, Leases: leases,
			Events: &events.FakeRecorder{}}).SetupWithManager(mgr))
}

func kubeletsIn(cached client.Reader) func(context.Context) ([]observation.Kubelet, error) {
	return func(ctx context.Context) (all []observation.Kubelet, err error) {
		var nodes corev1.NodeList
		err = cached.List(ctx, &nodes, client.UnsafeDisableDeepCopy)
		for i := range nodes.Items {
			all = append(all, observation.KubeletOf(&nodes.Items[i]))
		}
		return all, err
	}
}
