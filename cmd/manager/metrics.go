// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/tls"
	"errors"

	ctrl "sigs.k8s.io/controller-runtime"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/filters"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/metrics"
)

// setupMetrics registers Holdfast's metrics, and serves /metrics if it is enabled.
func setupMetrics(mgr ctrl.Manager, o options, collector *metrics.Collector) error {
	incidents, err := mgr.GetCache().GetInformer(context.Background(), &v1alpha1.HostIncident{})
	if err != nil {
		return err
	}
	if _, err := incidents.AddEventHandler(collector.Phases()); err != nil {
		return err
	}
	apps, err := mgr.GetCache().GetInformer(context.Background(), &v1alpha1.GuardedStatefulApp{})
	if err != nil {
		return err
	}
	if _, err := apps.AddEventHandler(collector.Downtimes()); err != nil {
		return err
	}
	server, err := metricsserver.NewServer(metricsOptions(o), mgr.GetConfig(), mgr.GetHTTPClient())
	if err != nil {
		return err
	}
	if server != nil {
		err = mgr.Add(metricsEndpoint{server})
	}
	return errors.Join(err, ctrlmetrics.Registry.Register(collector), mgr.Add(collector))
}

func metricsOptions(o options) metricsserver.Options {
	out := metricsserver.Options{BindAddress: o.metrics}
	if o.metricsSecure {
		out.SecureServing, out.FilterProvider = true, filters.WithAuthenticationAndAuthorization
		out.TLSOpts = []func(*tls.Config){func(c *tls.Config) { c.NextProtos = []string{"http/1.1"} }}
	}
	return out
}

// metricsEndpoint serves /metrics on every replica. An address in use or a slow client must not stop the manager or
// delay its exit, so the manager does not wait for the server.
type metricsEndpoint struct{ metricsserver.Server }

// Start implements manager.Runnable.
func (e metricsEndpoint) Start(ctx context.Context) error {
	go func() {
		if err := e.Server.Start(ctx); err != nil {
			ctrl.Log.WithName("metrics").Error(err, "Cannot serve /metrics, see --metrics-bind-address")
		}
	}()
	<-ctx.Done()
	return nil
}
