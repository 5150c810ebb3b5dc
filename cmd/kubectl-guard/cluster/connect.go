// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package cluster reads what Holdfast wrote down in a cluster, with the rights of the caller.
package cluster

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Cluster is a cluster and the choice of a namespace in it.
type Cluster struct {
	client.Client
	// Namespace is that of --namespace, or of the context. Chosen is true if --namespace was given.
	Namespace string
	Chosen    bool
	// Types resolves the types that people write, short names included.
	Types meta.RESTMapper
	// Now is the time by the cluster's clock.
	Now func() time.Time
	// ServerVersion asks the API server for its version, which is empty if it does not say. It may be nil.
	ServerVersion func() string
	// Logs reads the log of a container.
	Logs func(ctx context.Context, namespace, pod string, options *corev1.PodLogOptions) ([]byte, error)
}

// Scheme returns the kinds that the plugin reads and writes.
func Scheme() (*runtime.Scheme, error) {
	scheme := runtime.NewScheme()
	return scheme, errors.Join(authenticationv1.AddToScheme(scheme), corev1.AddToScheme(scheme), appsv1.AddToScheme(scheme), coordinationv1.AddToScheme(scheme), storagev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme))
}

// Connect returns the cluster that kubectl's flags name. It sends no request.
func Connect(flags *genericclioptions.ConfigFlags) (*Cluster, error) {
	config, err := flags.ToRESTConfig()
	if err != nil {
		return nil, Problemf(CodeUsage, "cannot read the kubeconfig: %v; kubectl config get-contexts lists what it has", err)
	}
	namespace, chosen, err := flags.ToRawKubeConfigLoader().Namespace()
	if err != nil {
		return nil, Problemf(CodeUsage, "cannot read the kubeconfig: %v; kubectl config get-contexts lists what it has", err)
	}
	if unconfigured(flags, config) {
		return nil, Problemf(CodeUsage, "no cluster is configured: set KUBECONFIG or --kubeconfig")
	}
	config.QPS, config.Burst = 50, 300 // scan and add send a request for each workload, and the default is five a second
	clock := &serverClock{}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return clock.watch(next) })
	scheme, err := Scheme()
	if err != nil {
		return nil, err
	}
	// Flux removes the fields of every manager whose name begins with "kubectl", as the default does.
	c, err := client.New(config, client.Options{Scheme: scheme, FieldOwner: "holdfast-plugin"})
	if err != nil {
		return nil, Explain("reach the cluster", err)
	}
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, Explain("reach the cluster", err)
	}
	types, err := flags.ToRESTMapper()
	if err != nil {
		return nil, Explain("reach the cluster", err)
	}
	logs := func(ctx context.Context, namespace, pod string, options *corev1.PodLogOptions) ([]byte, error) {
		return core.Pods(namespace).GetLogs(pod, options).DoRaw(ctx)
	}
	serverVersion := func() string {
		if servers, err := flags.ToDiscoveryClient(); err == nil {
			if v, err := servers.ServerVersion(); err == nil {
				return v.GitVersion
			}
		}
		return ""
	}
	return &Cluster{Client: c, ServerVersion: serverVersion, Namespace: namespace, Chosen: chosen, Types: types, Now: clock.now, Logs: logs}, nil
}

// unconfigured reports whether nothing names a cluster. kubectl's libraries would then try a port of this machine.
func unconfigured(flags *genericclioptions.ConfigFlags, config *rest.Config) bool {
	raw, err := flags.ToRawKubeConfigLoader().RawConfig()
	return err == nil && len(raw.Clusters) == 0 && *flags.APIServer == "" && strings.HasPrefix(config.Host, "http://localhost:")
}

// serverClock tells the time by the answers of the API server: the clock of this machine may be wrong, and the age of a status would be too.
type serverClock struct {
	// ahead is by how much the server's clock is ahead of this machine's.
	ahead atomic.Int64
}

// tolerated is the difference that the seconds of the Date header and the network explain.
const tolerated = 2 * time.Second

func (c *serverClock) now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())) }

func (c *serverClock) watch(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(request *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(request)
		if err != nil {
			return nil, err
		}
		if at, err := http.ParseTime(response.Header.Get("Date")); err == nil {
			ahead := time.Until(at)
			if ahead.Abs() <= tolerated {
				ahead = 0
			}
			c.ahead.Store(int64(ahead))
		}
		return response, nil
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
