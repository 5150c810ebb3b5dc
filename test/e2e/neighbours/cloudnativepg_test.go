// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

// Without a guard, the primary leaves its Service when its Node is not Ready, and CloudNativePG replaces it only once
// Kubernetes has evicted it. Both clusters share the fault, because Holdfast does nothing to the host.
func TestCloudNativePGPrimaryLosesItsKubelet(t *testing.T) {
	const allowedGap = 2 * time.Second
	s := newStage(t, "kubelet")
	s.startCloudNativePG(postgresCluster{Instances: 2}, "guarded", "unguarded")
	s.guardCloudNativePG("guarded", 2)
	guarded, unguarded := s.startWriter("guarded-rw", "guarded"), s.startWriter("unguarded-rw", "unguarded")

	h := s.primaryHost("guarded")
	began, _ := s.breakHost(h, h.KillKubelet, h.StartKubelet)
	s.Poll("the unguarded cluster to fail over", func(context.Context) (bool, error) {
		primaries := s.pods(primaryOf("unguarded"))
		return len(primaries) == 1 && primaries[0].Spec.NodeName != h.Name(), nil
	})
	unguarded.awaitCommits(time.Now())

	s.expectHeld(h, began)
	c := comparison{"CloudNativePG's primary loses its kubelet", guarded.finish(began, guarded.service), unguarded.finish(began, unguarded.service)}
	comparisons = append(comparisons, c)
	if c.guarded.gap > allowedGap {
		t.Errorf("no commit for %s, want at most %s", c.guarded.gap, allowedGap)
	}
}

// One cluster loses its primary's host twice, first without a guard. A second cluster beside it would be no baseline,
// because fencing the host frees its unguarded pods too.
func TestCloudNativePGPrimaryLosesItsHost(t *testing.T) {
	const name, instances = "orders", 3
	s := newStage(t, "power")
	s.startCloudNativePG(postgresCluster{Instances: instances, Synchronous: true}, name)
	losePrimary := func(table string, incidents int) (result, func(context.Context) error) {
		w := s.startWriter(name+"-rw", table)
		h := s.primaryHost(name)
		began, mend := s.breakHost(h, h.PowerOff, h.PowerOn)
		w.awaitCommits(time.Now())
		if got := s.incidentsSince(h, began); len(got) != incidents {
			t.Errorf("%s: %s had %d incidents, want %d", table, h.Name(), len(got), incidents)
		}
		return w.finish(began, w.service), mend
	}

	unguarded, mend := losePrimary("unguarded", 0)
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	s.Must(mend(ctx))
	s.awaitCloudNativePG(name, instances)
	s.guardCloudNativePG(name, instances)
	guarded, _ := losePrimary("guarded", 1)

	comparisons = append(comparisons, comparison{"CloudNativePG's primary loses its host", guarded, unguarded})
	if guarded.gap > unguarded.gap/2 {
		t.Errorf("no commit for %s, want at most half of the %s without a guard", guarded.gap, unguarded.gap)
	}
}

// installCloudNativePG applies the operator's own manifest, with the image that the lab has.
func installCloudNativePG(ctx context.Context, c *cluster.Cluster) error {
	manifest, err := components.CloudNativePGManifest(ctx, c.Lab.Root())
	if err != nil {
		return err
	}
	manifest = strings.NewReplacer(
		"ghcr.io/cloudnative-pg/cloudnative-pg:"+components.CloudNativePGVersion, operatorImage,
		"imagePullPolicy: Always", "imagePullPolicy: Never",
	).Replace(manifest)
	if err := c.Apply(ctx, []byte(manifest)); err != nil {
		return err
	}
	_, err = c.Kubectl(ctx, "rollout", "status", "-n", "cnpg-system", "deployment/cnpg-controller-manager", "--timeout="+waitLimit.String())
	return err
}

// postgresCluster is what the cases vary in a Cluster of CloudNativePG.
type postgresCluster struct {
	Instances   int
	Synchronous bool
}

// startCloudNativePG starts clusters with instance n on host n. The first instance is the primary.
func (s *stage) startCloudNativePG(spec postgresCluster, names ...string) {
	s.T.Helper()
	for _, name := range names {
		for i, host := range databaseHosts[:spec.Instances] {
			s.Must(s.host(host).CreateLocalVolume(s.T.Context(), s.namespace, fmt.Sprintf("%s-%d", name, i+1)))
		}
		s.apply("cloudnative-pg.yaml.tmpl", map[string]any{"Name": name, "Image": postgresImage, "Spec": spec})
	}
	for _, name := range names {
		s.awaitCloudNativePG(name, spec.Instances)
	}
}

// awaitCloudNativePG waits until all instances are ready, and the standbys stream.
func (s *stage) awaitCloudNativePG(name string, instances int) {
	s.T.Helper()
	s.Poll("the instances of "+name, func(context.Context) (bool, error) {
		ready := 0
		for _, pod := range s.pods(client.MatchingLabels{"cnpg.io/cluster": name, "cnpg.io/podRole": "instance"}) {
			if cluster.PodReady(&pod) {
				ready++
			}
		}
		return ready == instances, nil
	})
	s.awaitStandbys(name+"-rw", instances-1)
}

func (s *stage) guardCloudNativePG(name string, instances int) {
	s.T.Helper()
	s.guard(name, "{workloadRef: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, name: "+name+"}}", instances)
}

func primaryOf(name string) client.MatchingLabels {
	return client.MatchingLabels{"cnpg.io/cluster": name, "cnpg.io/instanceRole": "primary"}
}

func (s *stage) primaryHost(name string) *lab.Host {
	s.T.Helper()
	primaries := s.pods(primaryOf(name))
	if len(primaries) != 1 {
		s.Must(fmt.Errorf("%s has %d primaries", name, len(primaries)))
	}
	return s.host(primaries[0].Spec.NodeName)
}
