// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package storage

import (
	"context"
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

func TestPostgreSQLOnCephLosesNoRowWithItsPower(t *testing.T) {
	s := newStage(t, &shared.withBMC)
	d := cluster.Databases[0]
	d.Name, d.Class, d.Placement = s.name(d.Name), lab.CephClass, cluster.Prefer(s.host, shared.refuges)
	d.Start = strings.Replace(d.Start, "--no-sync ", "", 1)      // unlike the array, Ceph's client caches writes
	ctx, cancel := context.WithTimeout(t.Context(), 3*waitLimit) // with the making of the image
	defer cancel()
	s.Must(s.StartDatabase(ctx, d))
	a := d.App(s.Cluster)
	s.removeAfterwards(a)
	old, err := a.CurrentPod(s.Wait())
	s.Must(err)
	if old.Spec.NodeName != s.host.Name() {
		t.Fatalf("PostgreSQL runs on %s, want %s", old.Spec.NodeName, s.host.Name())
	}

	s.Must(s.AwaitBannable(s.Wait(), s.host))
	loading, endLoad := context.WithCancel(t.Context())
	defer endLoad()
	acknowledged, err := s.Load(loading, d, old)
	s.Must(err)
	s.Poll("200 rows", func(context.Context) (bool, error) {
		rows, _ := s.Rows(s.Wait(), d, old) // the table does not exist at first
		return rows >= 200, nil
	})
	s.Must(s.host.PowerOff(s.Wait()))
	next, err := a.AwaitPod(s.Wait(), "PostgreSQL on another host", func(p *corev1.Pod) bool { return p.UID != old.UID && cluster.PodReady(p) })
	s.Must(err)
	endLoad()
	acked, kept := acknowledged(), 0
	d.Count = strings.Replace(d.Count, "count(*) from t", fmt.Sprint("count(distinct n) from t where n <= ", acked), 1)
	s.Poll("PostgreSQL to recover", func(context.Context) (bool, error) {
		kept, err = s.Rows(s.Wait(), d, next)
		return err == nil, nil
	})
	t.Logf("%d rows were acknowledged, and %d of them are there", acked, kept)
	if acked < 199 || kept != acked {
		t.Error("want at least 199 acknowledged rows, and all of them")
	}
	s.WantBanned(s.host)
}
