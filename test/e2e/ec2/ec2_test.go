// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package ec2 tests the EC2 driver against moto, a double of AWS that is not ours. `make test-ec2` runs it.
package ec2

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
	"github.com/holdfast-dev/holdfast/test/doubles/ec2front"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

var motoServer = flag.String("moto", "moto_server", "the program moto_server")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startMoto runs moto on loopback until the test ends, and returns a front for it.
func startMoto(t *testing.T) *ec2front.Front {
	server := exec.CommandContext(t.Context(), *motoServer, "--host", "127.0.0.1", "--port", "0")
	server.Env = []string{"AWS_EC2_METADATA_DISABLED=true", "HOME=" + t.TempDir()}
	log, err := server.StderrPipe()
	must(t, err)
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // it is killed
	var said strings.Builder
	for lines := bufio.NewScanner(io.TeeReader(log, &said)); lines.Scan(); {
		if at := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(lines.Text()); at != "" {
			go func() { _, _ = io.Copy(io.Discard, log) }() // it logs every request
			return &ec2front.Front{EC2: httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: at})}
		}
	}
	t.Fatalf("moto has ended: %s", &said)
	return nil
}

func TestConformance(t *testing.T) {
	rig := startMoto(t).Rig(t)
	conformance.Run(t, rig)
	t.Run("a reboot leaves the instance running", func(t *testing.T) {
		host := rig.Hosts[0]
		host.Truth.SetOn(t, true)
		if _, err := ec2.New().Reboot(t.Context(), host.Target, func(string) error { return nil }); err != nil || !host.Truth.On(t) {
			t.Errorf("the reboot says %v, and the instance runs: %v", err, host.Truth.On(t))
		}
	})
	for action, want := range map[string]fencing.Power{ec2.ActionStop: fencing.PowerOff, ec2.ActionTerminate: fencing.PowerGone} {
		t.Run(action+" is tried by a dry run, and then done", func(t *testing.T) {
			driver, host := ec2.New(), rig.Hosts[0]
			host.Truth.SetOn(t, true)
			host.Target.Options[ec2.OptionAction] = action
			if err := driver.CheckRights(t.Context(), host.Target); err != nil || !host.Truth.On(t) {
				t.Errorf("the dry run says %v, and the instance runs: %v", err, host.Truth.On(t))
			}
			_, err := driver.Isolate(t.Context(), host.Target, func(string) error { return nil })
			must(t, err)
			if r, err := driver.Observe(t.Context(), host.Target); err != nil || r.Power != want || r.Account == "" {
				t.Errorf("the instance reads %+v (%v), want %v with an account", r, err, want)
			}
		})
	}
}

// The instance takes much longer to stop than the method allows for a command.
const (
	settleSeconds = 5
	stopTakes     = 12 * time.Second
)

// TestLedgerMigrates hangs the ledger's host. Its instance is stopped once, and the ledger moves only after that.
func TestLedgerMigrates(t *testing.T) {
	moto, name := startMoto(t), fmt.Sprintf("ec2-%d", os.Getpid())
	c, err := cluster.SetUp(t.Context(), cluster.Options{Lab: name, DeadBMC: true, Progress: func(line string) { t.Log(line) }})
	t.Cleanup(func() {
		if t.Failed() && c != nil {
			t.Log(c.Diagnose(context.Background()))
		}
		must(t, cluster.TearDown(context.Background(), c, name))
	})
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	pod, err := c.CurrentPod(ctx)
	must(t, err)
	host, err := c.Lab.Host(pod.Spec.NodeName)
	must(t, err)
	moto.OnStop = func(string) {
		stopping, done := context.WithTimeout(ctx, stopTakes)
		defer done()
		<-stopping.Done()
		now, err := c.CurrentPod(ctx)
		if err = errors.Join(err, host.PowerOff(ctx)); err != nil || now.UID != pod.UID || now.DeletionTimestamp != nil {
			t.Errorf("while its instance was stopping, the pod became %v (%v)", now, err)
		}
	}
	instances := fenceByEC2(ctx, t, c, moto)

	hungAt := time.Now()
	must(t, host.Hang(ctx, lab.HangDead))
	incident, err := c.AwaitIncident(ctx, host.Name(), "Recovered", func(h *v1alpha1.HostIncident) bool {
		return cluster.ConditionTrue(h.Status.Conditions, v1alpha1.ConditionRecovered)
	})
	must(t, err)
	must(t, c.AwaitServed(ctx))
	t.Logf("the ledger serves again %s after the hang, of which the instance was stopping for %s", time.Since(hungAt).Round(time.Second), stopTakes)

	status := incident.Status
	if len(status.Attempts) != 1 || status.Attempts[0].State != v1alpha1.AttemptSettled || status.Proof.Strength != v1alpha1.ProofPowerOff || status.Proof.Identity != instances[host.Name()].Identity(t) {
		t.Errorf("attempts %+v and proof %+v, want one that is Settled, and PowerOff of the instance", status.Attempts, status.Proof)
	}
	for node, instance := range instances {
		if want := map[bool]conformance.Commands{true: {Off: 1}}[node == host.Name()]; instance.Commands(t) != want {
			t.Errorf("the instance of %s took %+v, want %+v", node, instance.Commands(t), want)
		}
	}
	ledger, err := c.CheckLedger(ctx)
	must(t, errors.Join(err, ledger.Violation()))
}

// fenceByEC2 gives each host an instance, and returns them by Node once the profile can fence all hosts by them.
func fenceByEC2(ctx context.Context, t *testing.T, c *cluster.Cluster, moto *ec2front.Front) map[string]ec2front.Instance {
	listener, err := netns.Listen(c.Lab.NetNS("bmc"), "tcp", net.JoinHostPort(c.Lab.Hosts()[0].BMCAddress(), "0"))
	must(t, err)
	through, instances := moto.Serve(t, listener), map[string]ec2front.Instance{}
	for _, h := range c.Lab.Hosts() {
		instances[h.Name()] = moto.Launch(t, through)
		_, err := c.Kubectl(ctx, "patch", "node", h.Name(), "-p", fmt.Sprintf(`{"spec":{"providerID":%q}}`, instances[h.Name()].Target.ProviderID))
		must(t, err)
	}
	must(t, c.Client.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "aws", Namespace: cluster.HoldfastNamespace},
		StringData: map[string]string{"username": ec2front.AccessKeyID, "password": ec2front.SecretAccessKey}}))
	var profile v1alpha1.FencingProfile
	must(t, c.Client.Get(ctx, client.ObjectKey{Name: "lab"}, &profile))
	patch := client.MergeFrom(profile.DeepCopy())
	profile.Spec.Levels = []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "ec2", SettleSeconds: settleSeconds, Device: &v1alpha1.DeviceMethod{
		Driver: ec2.Name, Address: net.JoinHostPort(through.Address, strconv.Itoa(through.Port)), Options: through.Options, CredentialsSecretRef: &v1alpha1.SecretReference{Name: "aws"}}}}}}
	must(t, c.Client.Patch(ctx, &profile, patch))
	_, err = c.AwaitProfile(ctx, "all hosts to be ready by EC2", func(p *v1alpha1.FencingProfile) bool {
		return !slices.ContainsFunc(p.Status.Readiness, func(h v1alpha1.HostReadiness) bool { return h.Method != "ec2" || h.Ready != "True" || h.Account == "" })
	})
	must(t, errors.Join(err, c.AwaitReady(ctx)))
	return instances
}
