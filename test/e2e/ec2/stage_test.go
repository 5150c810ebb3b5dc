// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package ec2

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
	"github.com/holdfast-dev/holdfast/test/doubles/ec2front"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("ec2", m.Run)) }

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Storage: []string{lab.EBSClass}, FenceBudget: 20, DeadBMC: true,
		WithoutLedger: true, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
	if err != nil {
		return err
	}
	return client.IgnoreAlreadyExists(shared.Client.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "aws", Namespace: cluster.HoldfastNamespace},
		StringData: map[string]string{"username": ec2front.AccessKeyID, "password": ec2front.SecretAccessKey}}))
}

// The names of the fencing methods.
const (
	byStop   = "ec2"
	byDetach = "detach"
)

const (
	// settleSeconds is what each method allows for its command.
	settleSeconds = 10
	// muchLonger is how long a test sees that nothing happens while a stop or a detach lasts.
	muchLonger = 2 * settleSeconds * time.Second
)

// gate lets an operation of EC2 last for as long as a test wants. It is open at first.
type gate struct {
	closed  sync.RWMutex
	waiting atomic.Int32
}

func (g *gate) pass() {
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	g.closed.RLock()
	defer g.closed.RUnlock()
}

func (g *gate) reached(context.Context) (bool, error) { return g.waiting.Load() > 0, nil }

// close closes the gate until the test calls open, or ends.
func (g *gate) close(t *testing.T) (open func()) {
	g.closed.Lock()
	open = sync.OnceFunc(g.closed.Unlock)
	t.Cleanup(open)
	return open
}

// stage is the shared cluster in one test, with a moto of its own. Its methods fail the test.
type stage struct {
	*cluster.Stage
	front *ec2front.Front
	// ebs is the front as the EBS controller reaches it, and device as Holdfast does.
	ebs    lab.EC2
	device fencing.Target
	// instances and hosts are by the ID of the instance.
	instances map[string]ec2front.Instance
	hosts     map[string]*lab.Host
	// stops and detaches end when they have passed their gate.
	stops, detaches gate

	// host has no manager, and is the one that fails. pod is the first pod of the ledger there.
	host   *lab.Host
	ledger *cluster.App
	pod    *corev1.Pod
	// since is when the ledger served on host, on the monotonic clock.
	since int64
}

// newStage starts a guarded ledger on an EBS volume, under a profile with one level for each of these methods.
func newStage(t *testing.T, front *ec2front.Front, methods ...string) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, 15*time.Minute, setUp), front: front}
	s.WaitLimit = 3 * time.Minute
	refuges, free, err := s.SplitHosts(s.Ctx)
	s.Must(err)
	s.host = free[0]
	s.serveEC2()
	s.startController()
	proof := s.fenceBy(methods)

	spec := cluster.AppSpec{Name: fmt.Sprint("vol-", time.Now().Unix()), Kind: "StatefulSet", Class: lab.EBSClass, MinimumProof: proof,
		Interval: "50ms", Placement: cluster.Prefer(s.host, refuges)}
	s.front.CreateVolume(t, spec.Volume())
	s.ledger, err = s.StartApp(s.Wait(), spec)
	s.Must(err)
	t.Cleanup(s.restore)
	s.pod, err = s.ledger.SendHome(s.Wait(), s.host)
	s.Must(err)
	s.since = mono.Nanoseconds()
	return s
}

// serveEC2 gives each host an instance, and serves the front to Holdfast and to the EBS controller.
func (s *stage) serveEC2() {
	s.front.Disks = s
	s.front.OnStop = s.stop
	forHoldfast, err := netns.Listen(s.Lab.NetNS("bmc"), "tcp", net.JoinHostPort(s.host.BMCAddress(), "0"))
	s.Must(err)
	s.device = s.front.Serve(s.T, forHoldfast)

	forEBS, err := s.Lab.ListenForEBS()
	s.Must(err)
	server := &httptest.Server{Listener: forEBS, Config: &http.Server{Handler: s.front, ReadHeaderTimeout: time.Minute}}
	server.Start()
	s.T.Cleanup(server.Close)
	s.ebs = lab.EC2{Port: forEBS.Addr().(*net.TCPAddr).Port, Region: ec2front.Region, AccessKeyID: ec2front.AccessKeyID, SecretAccessKey: ec2front.SecretAccessKey}

	s.instances = map[string]ec2front.Instance{}
	s.hosts = map[string]*lab.Host{}
	for _, h := range s.Lab.Hosts() {
		id := h.EC2InstanceID()
		s.hosts[id] = h
		s.instances[id] = s.front.LaunchAs(s.T, s.device, id)
		s.Run("patch", "node", h.Name(), "-p", fmt.Sprintf(`{"spec":{"providerID":%q}}`, s.instances[id].Target.ProviderID))
	}
}

// Attach implements ec2front.Disks.
func (s *stage) Attach(volume, instance string) error { return s.hosts[instance].Attach(s.Ctx, volume) }

// Detach implements ec2front.Disks.
func (s *stage) Detach(volume, instance string) {
	s.detaches.pass()
	if err := s.hosts[instance].Detach(s.Ctx, volume); err != nil {
		s.T.Error(err)
	}
}

func (s *stage) stop(instance string) {
	s.stops.pass()
	if err := s.hosts[instance].PowerOff(s.Ctx); err != nil {
		s.T.Error(err)
	}
}

// startController starts the EBS controller, or restarts it.
func (s *stage) startController() { s.Must(s.Lab.StartEBS(s.Wait(), s.ebs)) }

// fenceBy gives the profile these methods, and returns the weakest proof that it then accepts.
func (s *stage) fenceBy(methods []string) v1alpha1.MinimumProof {
	var profile v1alpha1.FencingProfile
	s.Must(s.Client.Get(s.Ctx, client.ObjectKey{Name: "lab"}, &profile))
	patch := client.MergeFrom(profile.DeepCopy())
	profile.Spec.Levels = nil
	profile.Spec.MinimumProof = v1alpha1.MinimumProofPowerOff
	for _, name := range methods {
		method := v1alpha1.FencingMethod{Name: name, SettleSeconds: settleSeconds}
		if name == byDetach {
			method.Detach = &v1alpha1.DetachMethod{Drivers: []string{lab.Driver(lab.EBSClass)}}
			profile.Spec.MinimumProof = v1alpha1.MinimumProofDetached
		} else {
			method.Device = &v1alpha1.DeviceMethod{Driver: ec2.Name, Address: net.JoinHostPort(s.device.Address, strconv.Itoa(s.device.Port)),
				Options: s.device.Options, CredentialsSecretRef: &v1alpha1.SecretReference{Name: "aws"}}
		}
		profile.Spec.Levels = append(profile.Spec.Levels, v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{method}})
	}
	s.Must(s.Client.Patch(s.Ctx, &profile, patch))
	unready := func(h v1alpha1.HostReadiness) bool {
		withoutAccount := h.Method == byStop && h.Account == ""
		return !slices.Contains(methods, h.Method) || h.Ready != "True" || withoutAccount
	}
	_, err := s.AwaitProfile(s.Wait(), "all hosts to be ready", func(p *v1alpha1.FencingProfile) bool {
		return p.Status.ObservedGeneration == p.Generation && !slices.ContainsFunc(p.Status.Readiness, unready)
	})
	s.Must(err)
	return profile.Spec.MinimumProof
}

// restore reboots a host that has an incident, and removes the ledger while its volume can still be detached.
func (s *stage) restore() {
	s.DiagnoseFailure()
	open, err := s.OpenIncidents(s.Wait())
	s.Must(err)
	if len(open) > 0 {
		s.Must(s.host.PowerOff(s.Wait()))
		s.instance().SetOn(s.T, true)
		s.Must(s.BringBack(s.Wait(), s.host))
	}
	s.Must(s.ledger.Remove(s.Wait()))
	s.Poll("the last detach", func(ctx context.Context) (bool, error) {
		all, err := s.attachments(ctx)
		return len(all) == 0, err
	})
}

func (s *stage) instance() ec2front.Instance { return s.instances[s.host.EC2InstanceID()] }

func (s *stage) attachments(ctx context.Context) ([]storagev1.VolumeAttachment, error) {
	var all storagev1.VolumeAttachmentList
	err := s.Client.List(ctx, &all)
	return all.Items, err
}

// during checks again and again that nothing is wrong, for much longer than a method allows for its command.
func (s *stage) during(what string, wrong func(context.Context) error) {
	s.T.Helper()
	begin := time.Now()
	s.Poll(what, func(ctx context.Context) (bool, error) { return time.Since(begin) > muchLonger, wrong(ctx) })
}

// released returns an error if the incident has a proof, or the ledger's first pod is deleted.
func (s *stage) released(ctx context.Context) error {
	open, err := s.OpenIncidents(ctx)
	if err != nil {
		return err
	}
	if len(open) != 1 || open[0].Status.Proof != nil {
		return fmt.Errorf("want one open incident without a proof, and have %+v", open)
	}
	pod, err := s.ledger.CurrentPod(ctx)
	if err == nil && (pod.UID != s.pod.UID || pod.DeletionTimestamp != nil) {
		return errors.New("the ledger's pod is released")
	}
	return err
}

// wantProof waits for the proof, and checks its strength.
func (s *stage) wantProof(want v1alpha1.ProofStrength) {
	s.T.Helper()
	_, err := s.AwaitProof(s.Wait(), s.host.Name())
	s.Must(err)
	incident := s.OpenIncident(s.host, "the proof", func(i *v1alpha1.HostIncident) bool { return i.Status.Proof != nil })
	if proof := incident.Status.Proof; proof.Strength != want {
		s.T.Fatalf("the proof is %+v, want %s", proof, want)
	}
}

// awaitMove waits for the first acknowledgement from another host.
func (s *stage) awaitMove() {
	s.T.Helper()
	begin := mono.Nanoseconds()
	first, err := s.ledger.AwaitAckElsewhere(s.Wait(), s.host.Name(), s.since)
	s.Must(err)
	s.T.Logf("%s acknowledged a write after a further %.0f s, and %.0f s after the fault", first.Host,
		time.Duration(first.Mono-begin).Seconds(), time.Duration(first.Mono-s.since).Seconds())
	s.WantOneWriter(s.ledger)
}
