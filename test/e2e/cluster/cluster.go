// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package cluster sets up what the end-to-end scenarios run on: a lab, Holdfast in its cluster, the guarded ledger, a
// client outside the hosts, and the logs that the results are checked by. Tests and the demo use it. It needs root.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/go-logr/zapr"
	"go.uber.org/zap"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// Names in the cluster.
const (
	// Namespace is the guarded app's namespace, HoldfastNamespace the operator's.
	Namespace         = "shop"
	HoldfastNamespace = "holdfast-system"
	// LedgerName is the name of the first ledger's GuardedStatefulApp and StatefulSet. Pod is its only pod, and Volume
	// its volume on the array.
	LedgerName   = "ledger"
	LedgerPod    = "ledger-0"
	LedgerVolume = "ledger-0"
)

// Options for SetUp. The zero value of a field stands for its default.
type Options struct {
	// Lab is the lab's name. A running lab with that name is reused. Default "stage".
	Lab string
	// Hosts is the number of hosts of a new lab. Default 3.
	Hosts int
	// Guests is how many of them are virtual machines.
	Guests int
	// Images are files with further images. Guests import them much faster before they run pods.
	Images []string
	// APIServers is the number of API servers of a new lab. Default 1.
	APIServers int
	// Kubernetes is the version of a new lab, such as "1.35", or the path of a directory with its programs. A running lab must
	// have this version. Default: the newest, or the running lab's version.
	Kubernetes string
	// EmulatedVersion is the version that the control plane of a new lab emulates. Default: none.
	EmulatedVersion string
	// Timings of a new lab. Default fast.
	Timings lab.Timings
	// Site of a new lab. A running lab must have this site. Default: plain, or the running lab's site.
	Site lab.Site
	// DualStack gives a new lab IPv6 first, and IPv4 second. A running lab must then have it.
	DualStack bool
	// WithoutHoldfast installs no operator, no policies and no GuardedStatefulApp.
	WithoutHoldfast bool
	// OnlyInstalled leaves out the FencingProfile and the bindings of the optional roles.
	OnlyInstalled bool
	// WithoutLedger starts no ledger. The Cluster then has no App.
	WithoutLedger bool
	// DeadBMC stops every BMC after everything else runs.
	DeadBMC bool
	// Agents runs an agent on every host.
	Agents bool
	// FenceAgents installs Holdfast with the container for fence agents.
	FenceAgents bool
	// Databases fetches the packages for StartDatabase beforehand, which the first time takes longer than a test waits.
	Databases bool
	// Source is a directory with the manager and the manifests to install. Default: this checkout.
	Source string
	// RaceDetector builds the manager with Go's race detector, which reports to the manager's log.
	RaceDetector bool
	// FenceBudget is the number of Off commands that Holdfast may send per hour. Default: Holdfast's own.
	FenceBudget int32
	// Snapshots gives a new lab VolumeSnapshots.
	Snapshots bool
	// Storage names further classes of volumes, which a running lab must have. Holdfast then gets the rights to
	// blocklist hosts and to end the leases of CSI controllers.
	Storage []string
	// Progress gets a line for each step of the setup. Default: no output.
	Progress func(line string)
}

// Cluster is the result of SetUp.
type Cluster struct {
	Lab *lab.Lab
	// Client has the administrator's rights.
	Client client.WithWatch
	// App is the ledger that every cluster has. StartApp starts others.
	*App

	config   *rest.Config
	options  Options
	programs programs
	// reused reports whether the lab was already running. managerImageChanged and agentImageChanged report whether its
	// images were replaced since.
	reused, managerImageChanged, agentImageChanged bool
	ctx                                            context.Context //nolint:containedctx // ends the watches and the client
	stop                                           context.CancelFunc
	tasks                                          sync.WaitGroup
	// defects are those that CheckDefects has reported.
	defects []string
}

// SetUp returns once the ledger's client is served and, with Holdfast, the GuardConfig has PoliciesEffective and the
// GuardedStatefulApp is Ready. After an error the Cluster is not nil if there is a lab to inspect. TearDown removes it
// in any case.
func SetUp(ctx context.Context, o Options) (*Cluster, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the test cluster is a lab, which needs root")
	}
	o = o.complete()
	s := &Cluster{options: o}
	s.ctx, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	if err := s.openLab(ctx); err != nil {
		return nil, err
	}
	for _, step := range []struct {
		what string
		do   func(context.Context) error
	}{
		{"building the images", s.build},
		{"loading the images into the hosts", s.loadImages},
		{"installing Holdfast", s.installHoldfast},
		{"placing the witness agents", s.startAgents},
		{"starting the ledger", s.startLedger},
		{"adding the BMCs", s.addBMCs},
		{"guarding the ledger", s.guardLedger},
		{"starting the ledger's client", func(ctx context.Context) error { return s.startClient(ctx) }},
		{"stopping the BMCs", s.stopBMCs},
	} {
		if !s.stepEnabled(step.what) {
			continue
		}
		s.report(step.what)
		if err := step.do(ctx); err != nil {
			return s, fmt.Errorf("%s: %w", step.what, err)
		}
	}
	return s, nil
}

func (o Options) complete() Options {
	if o.Lab == "" {
		o.Lab = "stage"
	}
	if o.Timings == "" {
		o.Timings = lab.FastTimings
	}
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	return o
}

// stepEnabled reports whether the options include a step.
func (s *Cluster) stepEnabled(step string) bool {
	switch step {
	case "installing Holdfast":
		return !s.options.WithoutHoldfast
	case "adding the BMCs":
		return !s.options.WithoutHoldfast && !s.options.OnlyInstalled && s.Lab.Site() != lab.CloudSite
	case "starting the ledger", "starting the ledger's client":
		return !s.options.WithoutLedger
	case "guarding the ledger":
		return !s.options.WithoutHoldfast && !s.options.WithoutLedger
	case "placing the witness agents":
		return s.options.Agents && !s.options.WithoutHoldfast
	case "stopping the BMCs":
		return s.options.DeadBMC
	default:
		return true
	}
}

func (s *Cluster) report(line string) { s.options.Progress(line) }

// openLab reuses the running lab, or creates one.
func (s *Cluster) openLab(ctx context.Context) error {
	l, err := lab.Open(s.options.Lab)
	if s.reused = lab.IsUp(s.options.Lab); !s.reused {
		s.report("making lab " + s.options.Lab)
		lines := &lineWriter{to: s.options.Progress}
		l, err = lab.Up(ctx, lab.Options{Name: s.options.Lab, Hosts: s.options.Hosts, Guests: s.options.Guests, APIServers: s.options.APIServers,
			Kubernetes: s.options.Kubernetes, Timings: s.options.Timings, Site: s.options.Site, Snapshots: s.options.Snapshots, Storage: s.options.Storage,
			EmulatedVersion: s.options.EmulatedVersion, DualStack: s.options.DualStack, Progress: lines})
	}
	if err != nil {
		return err
	}
	s.Lab = l
	if err := errors.Join(s.checkCheckout(), s.checkSite(), s.checkKubernetes(), s.checkClasses()); err != nil {
		return err
	}
	log.SetLogger(zapr.NewLogger(zap.NewNop())) // without a logger, controller-runtime's client logs a complaint
	if s.config, err = l.RESTConfig(); err != nil {
		return err
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return err
	}
	s.Client, err = client.NewWithWatch(s.config, client.Options{Scheme: scheme})
	return err
}

// checkCheckout refuses a lab of another checkout, because its hosts would get that checkout's programs.
func (s *Cluster) checkCheckout() error {
	dir, err := os.Getwd()
	if err != nil || dir == s.Lab.Root() || strings.HasPrefix(dir, s.Lab.Root()+"/") {
		return err
	}
	return fmt.Errorf("lab %q belongs to the checkout %s and runs its programs: remove it, or use another name", s.Lab.Name(), s.Lab.Root())
}

func (s *Cluster) stopBMCs(ctx context.Context) error {
	for _, h := range s.Lab.Hosts() {
		if err := h.SetBMCMode(ctx, bmc.Dead); err != nil {
			return err
		}
	}
	return nil
}

// Detach stops the watches and clients of this process, and leaves the lab running.
func (s *Cluster) Detach() {
	if s == nil {
		return
	}
	s.stop()
	s.tasks.Wait()
}

// TearDown stops everything and removes the lab with that name. s may be nil.
func TearDown(ctx context.Context, s *Cluster, name string) error {
	defects := s.CheckDefects(ctx)
	s.Detach()
	_, err := lab.Down(ctx, name)
	return errors.Join(defects, err)
}

// lineWriter passes on complete lines.
type lineWriter struct {
	to   func(string)
	rest string
}

var _ io.Writer = (*lineWriter)(nil)

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest += string(p)
	for {
		line, rest, whole := strings.Cut(w.rest, "\n")
		if !whole {
			return len(p), nil
		}
		w.rest = rest
		w.to(line)
	}
}
