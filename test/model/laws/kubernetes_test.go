// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"encoding/csv"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// TestModelMatchesLab checks the model of Kubernetes alone against the baselines that make bench-failover measured on the
// lab. In each a host loses its power for good. B0 and B1 are a StatefulSet and a Deployment; in B2 the out-of-service
// taint is set as soon as the Node is not ready.
func TestModelMatchesLab(t *testing.T) {
	t.Parallel()
	const (
		// nodeChecks is the period of the node lifecycle controller, and mountWithin how late a kubelet may notice an
		// attached volume. The model has neither, and another phase of the garbage collector.
		nodeChecks, mountWithin = 5 * time.Second, 10 * time.Second
		// That controller taints one node in this time, and the benchmark loses other nodes beside the baselines. The model has one.
		taintsEvery = 10 * time.Second
		// It counts a node's silence from the round that saw the last renewal, and acts in the first round after
		// the grace period. So it evicts up to two rounds and one turn later than the model, and earlier only by its rounding.
		evictsLater, evictsEarlier = 2*nodeChecks + taintsEvery, 2 * world.Tick
	)
	kinds := map[string]bool{}
	for _, row := range baselines(t) {
		kinds[row["kind"]] = true
		millis := func(column string) time.Duration {
			d, _ := time.ParseDuration(row[column] + "ms") // an empty cell is zero, which stands for never
			return d
		}
		evicted, served := playAlone(t, millis("lease_age_ms"), row["kind"] == "B2")
		if got := millis("first_write_ms"); (got == 0) != (served == 0) || (got-served).Abs() > nodeChecks+world.CollectEvery+mountWithin {
			t.Errorf("%s, case %s: the application serves again after %s in the model, and after %s on the lab", row["kind"], row["case"], served, got)
		}
		if got := millis("pod_deleted_ms"); row["kind"] != "B2" && (got < evicted-evictsEarlier || got > evicted+evictsLater) {
			t.Errorf("%s, case %s: the pod is evicted after %s in the model, and after %s on the lab", row["kind"], row["case"], evicted, got)
		}
	}
	if len(kinds) != 3 {
		t.Errorf("the results have the baselines %v, want three", kinds)
	}
}

// playAlone cuts the power of a host whose lease has this age. It returns when the pod is evicted, and when the
// application serves again. Zero means not within 13 minutes, at which the lab gives up.
func playAlone(t *testing.T, leaseAge time.Duration, taint bool) (evicted, served time.Duration) {
	t.Helper()
	w := newRunAlone("b1")
	w.AddPod("db-0", "csi.example.org")
	w.Advance(world.WarmUp)
	w.Advance(w.Host.LastRenewal + world.RenewEvery + leaseAge - w.Now)
	begin, old := w.Now, w.Pods[0]
	for say("host loses power")(w); w.Now-begin < 13*time.Minute && served == 0; w.Advance(world.Tick) {
		if taint && w.Host.Node.Ready == evidence.ReadyUnknown {
			w.Host.Node.OutOfService = true
		}
		if old.Terminating && evicted == 0 {
			evicted = w.Now - begin
		}
		if w.Serves(old.App) {
			served = w.Now - begin
		}
	}
	return evicted, served
}

// baselines returns the rows without Holdfast, by column.
func baselines(t *testing.T) (rows []map[string]string) {
	t.Helper()
	file, err := os.Open("../../../docs/results/bench-failover/rows.csv")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	all, err := csv.NewReader(file).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, cells := range all[1:] {
		row := map[string]string{}
		for i, column := range all[0] {
			row[column] = cells[i]
		}
		if slices.Contains([]string{"B0", "B1", "B2"}, row["kind"]) {
			rows = append(rows, row)
		}
	}
	return rows
}
