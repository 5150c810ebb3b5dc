// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"text/template"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/informers"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/model/alone"
)

// prepareTimeout bounds the start of all workloads, on a busy machine.
const prepareTimeout = 15 * time.Minute

//go:embed workload.yaml.tmpl
var workloadText string

var workloadTemplate = template.Must(template.New("workload").Parse(workloadText))

var classes = map[alone.Storage]string{alone.Attached: "enforcing", alone.Share: "permissive"}

// prepare gives each fault a host and a namespace, and returns when all workloads serve there. The view of the cluster
// is kept up to date until ctx ends.
func prepare(ctx context.Context, s *cluster.Cluster, faults []*alone.Fault) ([]*run, error) {
	client, err := s.Lab.Client()
	if err != nil {
		return nil, err
	}
	view := newView(ctx, informers.NewSharedInformerFactory(client, 0))
	hosts := s.Lab.Hosts()
	var spares []string
	for _, h := range hosts[len(faults):] {
		spares = append(spares, h.Name())
	}
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	campaign.Logf("starting %d workloads", len(faults)*len(alone.Workloads))
	starts, ctx := errgroup.WithContext(ctx)
	starts.SetLimit(8)
	var runs []*run
	for i, f := range faults {
		r := &run{cluster: s, view: view, fault: f, host: hosts[i], spares: spares}
		runs = append(runs, r)
		starts.Go(func() error {
			if err := r.prepare(ctx); err != nil {
				return fmt.Errorf("before %s: %w", f.Name, err)
			}
			return nil
		})
	}
	return runs, starts.Wait()
}

// prepare starts the workloads on the host, and then opens the spare hosts to their replacements.
//
// The host gets a zone of its own. Kubernetes limits the rate of evictions for each zone, and stops them if most nodes
// of a zone fail, but not if all do. So it treats each host as it treats a single failure.
func (r *run) prepare(ctx context.Context) error {
	if err := r.kubectl(ctx, "label", "node", r.host.Name(), corev1.LabelTopologyZone+"="+r.host.Name(), r.label()+"=first"); err != nil {
		return err
	}
	var manifest bytes.Buffer
	for _, w := range alone.Workloads {
		volume := lab.Volume{Name: volumeName(r.fault.Name, w), Namespace: r.fault.Name, Claim: w.String(), Class: classes[w.Storage]}
		if err := r.cluster.Lab.CreateVolume(ctx, volume); err != nil {
			return err
		}
		values := map[string]string{"Name": w.String(), "Kind": string(w.Kind), "Namespace": r.fault.Name, "Label": r.label()}
		if err := workloadTemplate.Execute(&manifest, values); err != nil {
			return err
		}
	}
	if err := r.cluster.Apply(ctx, manifest.Bytes()); err != nil {
		return err
	}
	for i, w := range alone.Workloads {
		err := await.Every(ctx, time.Second, w.String()+" to serve", func() (bool, error) {
			pods := r.view.podsOf(r.fault.Name, w)
			if len(pods) != 1 {
				return false, nil
			}
			r.first[i] = pods[0]
			return r.view.getsTraffic(pods[0]), nil
		})
		if err != nil {
			return err
		}
	}
	return r.labelSpares(ctx, "=spare")
}

// label returns the key of the label without which a node cannot run the fault's workloads.
func (r *run) label() string { return "lab.holdfast.dev/" + r.fault.Name }

// labelSpares changes that label of the spare hosts. change follows the key, as kubectl label takes it.
func (r *run) labelSpares(ctx context.Context, change string) error {
	return r.kubectl(ctx, append(append([]string{"label", "node"}, r.spares...), r.label()+change)...)
}

func volumeName(fault string, w alone.Workload) string { return fault + "-" + w.String() }
