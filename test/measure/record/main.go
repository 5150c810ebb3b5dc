// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command record plays the faults of the recording in package alone on a lab without Holdfast, and writes what it sees
// back to that file. Each fault has a host of its own, and many run at the same time. It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/model/alone"
)

const (
	// spareHosts never fail, and take the replacements.
	spareHosts = 4
	// stagger is the time between the beginnings of two faults. It spreads the work of a small machine.
	stagger = 20 * time.Second
)

type options struct {
	campaign.Options
	faults string
	atOnce int
}

func main() {
	var o options
	flags := flag.NewFlagSet("record", flag.ContinueOnError)
	flags.StringVar(&o.Lab, "lab", "record", "name of the lab")
	flags.StringVar(&o.faults, "faults", "", "names of the faults to record, separated by commas (default: all)")
	flags.IntVar(&o.atOnce, "at-once", 17, "number of faults on one lab; each takes a host")
	campaign.Main(flags, o.run)
}

func (o *options) run(ctx context.Context) error {
	if o.atOnce < 1 {
		return fmt.Errorf("-at-once %d: use 1 or more", o.atOnce)
	}
	all, err := alone.Read(alone.File)
	if err != nil {
		return err
	}
	chosen, err := choose(all, o.faults)
	if err != nil {
		return err
	}
	var failures error
	for faults := range slices.Chunk(chosen, o.atOnce) {
		failures = errors.Join(failures, o.record(ctx, faults), os.WriteFile(alone.File, []byte(alone.Format(all)), 0o644))
		if ctx.Err() != nil {
			break
		}
	}
	return failures
}

// choose returns the faults with these names, or all. It fails if the lab cannot play one of their sentences.
func choose(all []alone.Fault, names string) (chosen []*alone.Fault, err error) {
	wanted := strings.FieldsFunc(names, func(r rune) bool { return r == ',' })
	for _, name := range wanted {
		if !slices.ContainsFunc(all, func(f alone.Fault) bool { return f.Name == name }) {
			return nil, fmt.Errorf("-faults: %s has no fault %q", alone.File, name)
		}
	}
	for i, f := range all {
		if len(wanted) > 0 && !slices.Contains(wanted, f.Name) {
			continue
		}
		for _, step := range f.Steps {
			for _, sentence := range step.Sentences {
				if sentences[sentence] == nil {
					return nil, fmt.Errorf("%s: the lab cannot play %q; add it to test/measure/record/sentences.go", f.Name, sentence)
				}
			}
		}
		chosen = append(chosen, &all[i])
	}
	return chosen, nil
}

// record plays faults on a new lab, and replaces their observations. A fault whose run fails keeps the old ones.
func (o *options) record(ctx context.Context, faults []*alone.Fault) (err error) {
	if lab.IsUp(o.Lab) {
		return fmt.Errorf("a recording needs a new lab; remove the old one with: bin/lab down --lab %s", o.Lab)
	}
	s, err := cluster.SetUp(ctx, cluster.Options{Lab: o.Lab, Hosts: len(faults) + spareHosts, Timings: lab.DefaultTimings,
		WithoutHoldfast: true, WithoutLedger: true, Progress: func(line string) { campaign.Logf("%s", line) }})
	defer func() { err = errors.Join(err, o.CleanUp(s)) }()
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	runs, err := prepare(ctx, s, faults)
	if err != nil {
		return err
	}
	campaign.Logf("playing %d faults on Kubernetes %s", len(runs), s.Lab.Kubernetes())
	failures := make([]error, len(runs))
	var playing sync.WaitGroup
	for i, r := range runs {
		r.began = time.Now().Add(time.Duration(i) * stagger)
		playing.Go(func() {
			if err := r.play(ctx); err != nil {
				failures[i] = fmt.Errorf("%s: %w", r.fault.Name, err)
				campaign.Logf("%v", failures[i])
			}
		})
	}
	playing.Wait()
	return errors.Join(failures...)
}
