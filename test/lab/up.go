// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/cgroup"
	"github.com/holdfast-dev/holdfast/test/lab/journal"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// upTimeout bounds the time from the built programs to the last Ready Node.
const upTimeout = 4 * time.Minute

// Up creates a lab and returns when all its Nodes are Ready. After an error everything stays until Down or the next Up,
// so that the logs can be read.
func Up(ctx context.Context, o Options) (*Lab, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the lab creates namespaces, mounts and cgroups: run it as root, with sudo")
	}
	o, err := o.complete()
	if err != nil {
		return nil, err
	}
	if err := preflight(ctx, o); err != nil {
		return nil, err
	}
	if err := removeRemains(ctx, o.Name, o.Progress); err != nil {
		return nil, err
	}
	l, lock, err := create(o)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if err := l.up(ctx, o); err != nil {
		return nil, fmt.Errorf("%w\nlogs are in %s; %s removes the lab", err, l.path("logs"), command("down", o.Name))
	}
	return l, nil
}

// create reserves the lab's name: it creates the directory, its lock, the journal and the description.
func create(o Options) (*Lab, *os.File, error) {
	l := &Lab{dir: filepath.Join(Home(), o.Name), progress: o.Progress}
	if err := os.MkdirAll(Home(), 0o755); err != nil {
		return nil, nil, err
	}
	if err := os.Mkdir(l.dir, 0o755); errors.Is(err, os.ErrExist) {
		return nil, nil, fmt.Errorf("another `lab up` has just begun to create %s; wait for it or end it", l.dir)
	} else if err != nil {
		return nil, nil, err
	}
	lock, err := lockLab(l.dir)
	if err != nil {
		return nil, nil, err
	}
	if err := l.describe(o); err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return l, lock, nil
}

// removeRemains removes a lab that is of no use: its Up has failed or was killed, or the machine was restarted under it.
// It refuses a lab that is up or being created, and a directory that is no lab.
func removeRemains(ctx context.Context, name string, progress io.Writer) error {
	dir := filepath.Join(Home(), name)
	lock, err := lockLab(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer lock.Close()
	if IsUp(name) {
		return fmt.Errorf("lab %q is already up: %s shows it, %s removes it", name, command("status", name), command("down", name))
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(dir, "resources.jsonl")); err != nil && len(entries) > 0 {
		return fmt.Errorf("%s exists and is no lab; use another name, or another HOLDFAST_LAB_HOME", dir)
	}
	fmt.Fprintf(progress, "removing the remains of an earlier lab %q\n", name)
	return remove(ctx, dir)
}

func (l *Lab) describe(o Options) error {
	boot, err := kernelBoot()
	if err != nil {
		return err
	}
	if l.cgroups, err = cgroup.Detect(); err != nil {
		return err
	}
	if err := journal.Create(l.journalPath()); err != nil {
		return err
	}
	l.state = description{
		Name: o.Name, Phase: phaseStarting, Kubernetes: o.Kubernetes, Timings: o.Timings, Site: o.Site, Root: o.Root, KernelBoot: boot, Storage: true,
		AddOns: o.AddOns, DualStack: o.DualStack, Classes: o.Storage, EmulatedVersion: o.EmulatedVersion,
	}
	if l.has(CephClass) {
		l.state.CephID = newBootID()
	}
	for n := 1; n <= o.APIServers; n++ {
		l.state.APIServers = append(l.state.APIServers, apiServer{Address: apiAddress(n)})
	}
	names := o.Hosts
	if l.cloud() {
		names = min(o.Hosts+spareHosts, maxHosts)
	}
	for n := 1; n <= names; n++ {
		l.state.Hosts = append(l.state.Hosts, hostEntry{Name: hostName(n), Number: n, MachineID: newMachineID(), Guest: o.Guests > 0 && n > o.Hosts-o.Guests})
	}
	for _, dir := range []string{"bin", "pki", "logs", "audit", "hosts", "bmc", "array", "events", "images"} {
		if err := os.Mkdir(l.path(dir), 0o755); err != nil {
			return err
		}
	}
	if l.cloud() {
		for _, h := range l.slots()[:o.Hosts] {
			if _, err := h.newInstance(""); err != nil {
				return err
			}
		}
	}
	return l.save()
}

func (l *Lab) up(ctx context.Context, o Options) error {
	if err := l.step("programs", func() error { return l.installPrograms(ctx, o) }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, upTimeout+time.Duration(o.Guests)*guestUpTimeout)
	defer cancel()
	if err := l.step("network", l.prepareMachine); err != nil {
		return err
	}
	err := l.step("certificates and access", func() (err error) {
		l.state.Certificates, err = l.setUpAccess(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if l.Site() == KubeadmSite {
		if err := l.step("static pods", func() error { return l.writeStaticPods(ctx) }); err != nil {
			return err
		}
	}
	// Hosts boot while the control plane starts, because kubelets retry.
	parts, ctxParts := errgroup.WithContext(ctx)
	parts.Go(func() error { return l.step("storage array", func() error { return l.startArray(ctxParts) }) })
	parts.Go(func() error {
		return l.step("control plane", func() error { return l.startControlPlane(ctxParts) })
	})
	parts.Go(func() error { return l.step("hosts have power", func() error { return l.bootHosts(ctxParts) }) })
	if l.has(CephClass) {
		parts.Go(func() error { return l.step("Ceph", func() error { return l.startCeph(ctxParts) }) })
	}
	if !l.cloud() {
		parts.Go(func() error { return l.step("BMCs", func() error { return l.startBMCs(ctxParts) }) })
	}
	if err := parts.Wait(); err != nil {
		return err
	}
	if o.Snapshots {
		if err := l.step("snapshots", func() error { return l.startSnapshots(ctx, o.Root) }); err != nil {
			return err
		}
	}
	if l.cloud() {
		if err := l.step("owners of machines", func() error { return l.startOwners(ctx) }); err != nil {
			return err
		}
	}
	if err := l.step("nodes are Ready", func() error { return l.awaitNodes(ctx) }); err != nil {
		return err
	}
	if l.hasNetworkPlugin() {
		if err := l.step(string(l.Site()), func() error { return l.startNetworkPlugin(ctx) }); err != nil {
			return err
		}
	}
	if err := l.finishMembers(ctx); err != nil {
		return err
	}
	if err := l.startClasses(ctx); err != nil {
		return err
	}
	if o.AddOns {
		if err := l.step("add-ons", func() error { return l.startAddOns(ctx) }); err != nil {
			return err
		}
	}
	l.state.Phase = phaseUp
	return l.save()
}

func (l *Lab) startBMCs(ctx context.Context) error {
	starts, ctx := errgroup.WithContext(ctx)
	starts.Go(func() error { return l.startRedfish(ctx) })
	for _, h := range l.Hosts() {
		starts.Go(func() error {
			if err := h.startRelay(ctx); err != nil {
				return err
			}
			return h.BMC().Start(ctx)
		})
	}
	return starts.Wait()
}

func (l *Lab) awaitNodes(ctx context.Context) error {
	nodes, ctx := errgroup.WithContext(ctx)
	for _, h := range l.Hosts() {
		nodes.Go(func() error { return h.WaitReady(ctx) })
	}
	return nodes.Wait()
}

// step prints the result of a step of Up.
func (l *Lab) step(what string, do func() error) error {
	begin := time.Now()
	if err := do(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	fmt.Fprintf(l.progress, "%-28s %5.1fs\n", what, time.Since(begin).Seconds())
	return nil
}

func (l *Lab) prepareMachine() error {
	raised, err := increaseInotifyLimit()
	if err != nil {
		return err
	}
	if raised {
		fmt.Fprintf(l.progress, "fs.inotify.max_user_instances is now %d on this machine\n", neededInotify)
	}
	record := journal.Record{Kind: journal.Cgroup, Name: "lab", Path: l.cgroupName()}
	if err := journal.Append(l.journalPath(), record); err != nil {
		return err
	}
	if err := l.cgroups.Make(l.cgroupName("control")); err != nil {
		return err
	}
	// With the share of a single host, the control plane of a large lab would not start in time.
	if err := l.cgroups.SetWeight(l.cgroupName("control"), max(1, len(l.Hosts())/3)); err != nil {
		return err
	}
	if err := l.makeNetwork(); err != nil {
		return err
	}
	return l.installFirewalls()
}

// setUpAccess issues the certificates, and starts the processes that forward the machine's ports into the lab.
func (l *Lab) setUpAccess(ctx context.Context) (certificates, error) {
	listeners := make([]*net.TCPListener, len(l.state.APIServers))
	for n := range l.state.APIServers {
		listener, port, err := listenLoopback()
		if err != nil {
			return certificates{}, err
		}
		defer listener.Close()
		listeners[n], l.state.APIServers[n].Port = listener, port
	}
	if err := l.save(); err != nil {
		return certificates{}, err
	}
	for n, listener := range listeners {
		if err := l.startForwarder(ctx, fmt.Sprintf("forwarder-%d", n+1), listener, strings.TrimPrefix(l.apiURL(n+1), "https://")); err != nil {
			return certificates{}, err
		}
	}
	if err := os.WriteFile(l.path("audit", "policy.yaml"), []byte(auditPolicy), 0o644); err != nil {
		return certificates{}, err
	}
	return l.issueCertificates()
}

// startForwarder carries the listener's connections to an address in the namespace of the control plane.
func (l *Lab) startForwarder(ctx context.Context, name string, listener *net.TCPListener, to string) error {
	file, err := listener.File()
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = l.Spawn(ctx, Process{
		Name: name, Cgroup: l.cgroupName("control"), Files: []*os.File{file},
		Args: []string{l.program("lab"), "forward", "--listener-fd", "4", "--netns", l.NetNS(controlNS), "--to", to},
	})
	return err
}

// startOutside starts a control plane that no host has a part of.
func (l *Lab) startOutside(ctx context.Context) error {
	if _, err := l.spawnControl(ctx, "etcd", etcdArgs("lab", l.path("etcd"), map[string]string{"lab": "127.0.0.1"})); err != nil {
		return err
	}
	for n := range l.state.APIServers {
		if err := l.spawnAPI(ctx, n+1, l.state.EmulatedVersion); err != nil {
			return err
		}
	}
	for _, args := range [][]string{l.controllerManagerArgs(), l.schedulerArgs()} {
		if _, err := l.spawnControl(ctx, args[0], emulating(args, l.state.EmulatedVersion)); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) startControlPlane(ctx context.Context) error {
	start := l.startOutside
	if l.compact() {
		start = l.startBalancer
	}
	if err := start(ctx); err != nil {
		return err
	}
	client, err := l.Client()
	if err != nil {
		return err
	}
	if err := l.installObjects(ctx, client); err != nil {
		return err
	}
	return l.startCSIControllers(ctx)
}

// spawnControl starts a process in the control namespace.
func (l *Lab) spawnControl(ctx context.Context, name string, args []string) (process.ID, error) {
	args[0] = l.program(args[0])
	return l.Spawn(ctx, Process{Name: name, NetNS: l.NetNS(controlNS), Cgroup: l.cgroupName("control"), Args: args})
}

// Client returns the administrator's client of the first API server.
func (l *Lab) Client() (kubernetes.Interface, error) {
	config, err := l.RESTConfig()
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

func (l *Lab) awaitAPI(ctx context.Context, n int, name string, id process.ID) error {
	kubeconfig, err := l.KubeconfigOf(n)
	if err != nil {
		return err
	}
	client, err := clientFrom(kubeconfig)
	if err != nil {
		return err
	}
	return untilAPI(ctx, name+" to be ready", func() (bool, error) {
		if !id.Alive() {
			return false, fmt.Errorf("%s ended:\n%s", name, tail(l.logPath(name)))
		}
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err := client.Discovery().RESTClient().Get().AbsPath("/readyz").DoRaw(ctx)
		return err == nil, nil
	})
}

func (l *Lab) bootHosts(ctx context.Context) error {
	if err := l.makePauseImage(); err != nil {
		return err
	}
	boots, ctx := errgroup.WithContext(ctx)
	for _, h := range l.Hosts() {
		if err := h.configure(); err != nil {
			return err
		}
		if l.cilium() {
			if err := h.installCilium(ctx); err != nil {
				return fmt.Errorf("install Cilium on %s: %w", h.Name(), err)
			}
		}
		if h.entry.Guest {
			if err := h.installGuest(ctx); err != nil {
				return fmt.Errorf("install %s: %w", h.Name(), err)
			}
		}
		boots.Go(func() error { return h.PowerOn(ctx) })
	}
	return boots.Wait()
}

// WaitReady returns when the host's Node is Ready in this boot.
func (h *Host) WaitReady(ctx context.Context) error {
	client, err := h.lab.Client()
	if err != nil {
		return err
	}
	boot, err := h.BootID()
	if err != nil {
		return err
	}
	return untilAPI(ctx, "Node "+h.entry.Name+" to be Ready", func() (bool, error) {
		if !h.Powered() {
			return false, fmt.Errorf("%w; see %s", h.offError(), h.lab.logPath(h.entry.Name))
		}
		node, err := client.CoreV1().Nodes().Get(ctx, h.entry.Name, metav1.GetOptions{})
		if err != nil {
			return false, nil //nolint:nilerr // the Node is not registered yet, or the API server does not run yet
		}
		return node.Status.NodeInfo.BootID == boot && nodeReady(node) == corev1.ConditionTrue, nil
	})
}

// nodeReady returns the status of the Ready condition, or an empty string if there is none.
func nodeReady(node *corev1.Node) corev1.ConditionStatus {
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			return condition.Status
		}
	}
	return ""
}

// apiInterval is the time between two polls of an API server.
const apiInterval = 100 * time.Millisecond

// untilAPI is await.Until with apiInterval, because requests load the API server.
func untilAPI(ctx context.Context, what string, reached func() (bool, error)) error {
	return await.Every(ctx, apiInterval, what, reached)
}
