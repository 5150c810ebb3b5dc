// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command demo shows Holdfast's two promises on a terminal: one when only a kubelet dies, and one when a host loses its
// power. It creates a lab, causes both faults, and checks the results in the logs of the storage array, the API server
// and the BMC. It exits with 1 and a message if a promise is broken. It needs root.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// options are the flags.
type options struct {
	lab             string
	keep            bool
	withoutHoldfast bool
	bmcDead         bool
	site            string
	kubernetes      string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process at once
	os.Exit(run(ctx, os.Args[1:], os.Stdout))
}

// run returns the exit code: 0 if both promises held, 1 if one did not or the demo failed, 2 for a wrong command line.
func run(ctx context.Context, args []string, out io.Writer) int {
	var o options
	flags := flag.NewFlagSet("demo", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.StringVar(&o.lab, "lab", "", "use the lab with this name, which may be up already (default: a new one, named demo)")
	flags.BoolVar(&o.keep, "keep", false, "leave the lab up")
	flags.BoolVar(&o.withoutHoldfast, "without-holdfast", false, "do not install Holdfast, and see the demo fail")
	flags.BoolVar(&o.bmcDead, "bmc-dead", false, "stop the BMC of the host that loses its power, and see the demo fail")
	flags.StringVar(&o.site, "site", "", "site of the lab's cluster: plain or hardened (default: plain, or the site of the lab that is up)")
	flags.StringVar(&o.kubernetes, "kubernetes", "", "version of Kubernetes, such as 1.35 (default: the newest, or that of the lab that is up)")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return 0
		}
		return 2
	}
	log.SetLogger(logr.Discard()) // the client library's log is of no use here
	t := newPrinter(out)
	if err := perform(ctx, o, t); err != nil {
		t.bad("demo: " + err.Error())
		return 1
	}
	t.good("demo: both promises held")
	return 0
}

// perform creates the lab, runs the demo, and removes the lab in any case.
func perform(ctx context.Context, o options, t *printer) error {
	if o.lab == "" {
		o.lab = "demo"
		if lab.IsUp(o.lab) {
			return errors.New("lab demo is up already; remove it with: sudo bin/lab down --lab demo")
		}
	}
	t.title("Holdfast", "a real cluster of three hosts on this machine")
	t.say("Each host has its own network, processes, containerd, kubelet and BMC. Holdfast runs in the cluster as two pods. " +
		"The storage array is outside the hosts and logs every write.")
	s, err := cluster.SetUp(ctx, cluster.Options{Lab: o.lab, Site: lab.Site(o.site), Kubernetes: o.kubernetes, WithoutHoldfast: o.withoutHoldfast, Progress: t.progress})
	if err == nil {
		err = (&demo{printer: t, cluster: s, o: o}).run(ctx)
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted")
	}
	return errors.Join(err, cleanUp(s, o, t))
}

func cleanUp(s *cluster.Cluster, o options, t *printer) error {
	if o.keep && s != nil {
		s.Detach()
		t.say(fmt.Sprintf("The lab is still up. Use it with: export KUBECONFIG=%s; %s get gsa,hi -A. Remove it with: bin/lab down --lab %s",
			s.Lab.Kubeconfig(), filepath.Join(s.Lab.StateDir(), "bin", "kubectl"), o.lab))
		return nil
	}
	t.progress("removing the lab")
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	if err := cluster.TearDown(ctx, s, o.lab); err != nil {
		return fmt.Errorf("cannot remove the lab: %w; try: bin/lab down --lab %s", err, o.lab)
	}
	return nil
}
