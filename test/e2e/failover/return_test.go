// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// TestCase4LostHost: a host that was declared lost is heard again or powered on by hand, or its device is dead
// or belongs to another machine.
func TestCase4LostHost(t *testing.T) {
	runCase(t, 4,
		variant{"powered on by hand during release", true, poweredOnDuringRelease},
		variant{"a dead device", false, deadDevice},
		variant{"a person on call attests", false, onCallAttests},
		variant{"a person on call attests for a node without a profile", false, onCallAttestsWithoutProfile},
		variant{"a person on call attests wrongly, and the node returns", false, attestedHostReturns},
		variant{"two devices swapped", false, devicesSwapped},
		variant{"a device with another machine's identity", false, wrongIdentity},
		variant{"the Node is deleted and made by hand", false, nodeMadeByHand},
	)
}

// nodeMadeByHand follows the steps for a machine that is gone, and whose Node was deleted too early.
func nodeMadeByHand(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.markFault()
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Dead))
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitIncident("Blocked", conditionIsTrue(v1alpha1.ConditionBlocked))
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: s.host.Name(), Labels: map[string]string{corev1.LabelOSStable: "linux"}}}
	_, err := s.Kubectl(s.ctx, "annotate", "node", node.Name, v1alpha1.AnnotationOverride+"=it is gone")
	s.Must(err)
	s.Must(s.Client.Delete(s.ctx, node))
	s.awaitIncident("the missing Node", verdictIs("Unknown"))
	s.Must(s.Client.Create(s.ctx, node))
	s.sleep(10 * time.Second) // the manager lists the hosts anew for the agents
	s.pasteAttestation()
	s.markTime("recovered")
	s.Must(s.Client.Delete(s.ctx, node))
	s.awaitIncident("Retired", stepIs(v1alpha1.StepRetired))
	s.Must(s.host.PowerOn(s.ctx))
	s.awaitHostsReady()
	s.checkLedgers()
}

// foreignFinalizer is a finalizer that only the scenario removes. The release waits for it.
const foreignFinalizer = "e2e.holdfast.dev/wait"

// poweredOnDuringRelease: the host is proven off, and a foreign finalizer delays its release. Then it is powered on by
// hand. Its pods do not start there again, and no volume gets a second writer.
func poweredOnDuringRelease(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	for _, p := range s.guardedApps() {
		s.Must(s.setFinalizer(p, foreignFinalizer))
		s.Cleanup(func() {
			if err := s.setFinalizer(p, ""); err != nil {
				s.Error(err)
			}
		})
	}
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitIncident("Releasing", stepIs(v1alpha1.StepReleasing))
	s.markTime("proven")
	s.Must(s.host.PowerOn(s.ctx))
	s.poll("Holdfast, or Kubernetes, to notice the power", func() (bool, error) {
		return len(s.offCommands()) > 1 || nodeBootID(s) != s.boot, nil
	})
	t.Logf("powered on by hand during release: %d Off commands, another boot: %v", len(s.offCommands()), nodeBootID(s) != s.boot)
	for _, p := range s.guardedApps() {
		s.Must(s.setFinalizer(p, ""))
		s.Must(s.AwaitGone(s.waitContext(), p.pod))
	}
	s.markTime("released")
	for _, p := range s.guardedApps() {
		_, err := p.AwaitPod(s.waitContext(), "a successor of "+p.pod.Name, func(now *corev1.Pod) bool { return now.UID != p.pod.UID && cluster.PodReady(now) })
		s.Must(err)
		s.Must(p.AwaitServed(s.waitContext()))
	}
	s.markTime("recovered")
	s.ensureReturn()
	s.checkLedgers()
}

// nodeBootID returns the boot ID in the Node's status.
func nodeBootID(s *scenario) string {
	var n corev1.Node
	s.Must(s.Client.Get(s.ctx, types.NamespacedName{Name: s.host.Name()}, &n))
	return n.Status.NodeInfo.BootID
}

// ensureReturn powers the host on if it was switched off again, and waits until the incident is closed and the host
// accepts pods.
func (s *scenario) ensureReturn() {
	s.Helper()
	if !s.host.Powered() {
		s.awaitIncident("Resolved", stepIs(v1alpha1.StepResolved))
		s.Must(s.host.PowerOn(s.ctx))
	}
	s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
	n, err := s.AwaitNode(s.waitContext(), s.host.Name(), "the host to take work again", func(n *corev1.Node) bool {
		return cluster.NodeReady(n) && len(n.Spec.Taints) == 0 && !n.Spec.Unschedulable
	})
	s.Must(err)
	if n.Status.NodeInfo.BootID == s.boot {
		s.Error("the host is back with the boot that was lost")
	}
}

// setFinalizer adds a foreign finalizer to the app's pod, or removes it.
func (s *scenario) setFinalizer(p testApp, name string) error {
	ctx := context.WithoutCancel(s.ctx)
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		var now corev1.Pod
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(p.pod), &now); err != nil || now.UID != p.pod.UID {
			return client.IgnoreNotFound(err)
		}
		before := now.DeepCopy()
		now.Finalizers = slices.DeleteFunc(now.Finalizers, func(f string) bool { return f == foreignFinalizer })
		if name != "" {
			now.Finalizers = append(now.Finalizers, name)
		}
		return s.Client.Patch(ctx, &now, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
	})
}

// devicesSwapped: the profile gives two hosts each other's device, with its credentials. Holdfast notices it before a
// fence is needed, and commands neither device. After the profile is corrected, the host is proven off.
func devicesSwapped(t *testing.T) {
	s := startScenario(t, freeHost, secondApp...)
	other := s.otherHost()
	s.swapDevices(s.host.Name(), other)
	s.Cleanup(func() { s.restoreDevices() })
	s.awaitFencingNotReady()
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkNoMethod()
	for _, name := range []string{s.host.Name(), other} {
		calls, err := s.BMCCalls(name, s.faultAt)
		s.Must(err)
		if offs := cluster.OffCommands(calls); len(offs) != 0 {
			t.Errorf("the device of %s was commanded: %+v", name, offs)
		}
	}
	s.restoreDevices()
	s.checkFailover(1)
	s.powerOnAndAwaitReturn()
}

// awaitFencingNotReady waits until the app reports, before any host loss, that its host cannot be fenced.
func (s *scenario) awaitFencingNotReady() {
	s.Helper()
	_, err := s.AwaitGuard(s.waitContext(), "FencingReady to be False", func(g *v1alpha1.GuardedStatefulApp) bool {
		return slices.ContainsFunc(g.Status.Conditions, func(c metav1.Condition) bool {
			return c.Type == v1alpha1.ConditionFencingReady && c.Status == "False" && strings.Contains(c.Message, s.host.Name())
		})
	})
	s.Must(err)
}

// wrongIdentity: a BMC that reports another machine's identity is noticed before a fence is needed, and never
// commanded.
func wrongIdentity(t *testing.T) {
	s := startScenario(t, freeHost)
	s.Must(s.host.SetBMCMode(s.ctx, bmc.WrongIdentity))
	s.awaitFencingNotReady()
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkNoMethod()
	if offs := s.offCommands(); len(offs) != 0 {
		t.Errorf("a BMC of the wrong identity was commanded: %+v", offs)
	}
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.checkFailover(1)
	s.powerOnAndAwaitReturn()
}

// swapDevices gives two hosts each other's device in the profile.
func (s *scenario) swapDevices(a, b string) {
	s.Helper()
	s.Must(s.changeDevices(func(devices []v1alpha1.HostDevice) {
		i := slices.IndexFunc(devices, func(d v1alpha1.HostDevice) bool { return d.NodeName == a })
		k := slices.IndexFunc(devices, func(d v1alpha1.HostDevice) bool { return d.NodeName == b })
		devices[i].NodeName, devices[k].NodeName = b, a
	}))
}

// restoreDevices gives every host its own device.
func (s *scenario) restoreDevices() {
	s.Helper()
	err := s.changeDevices(func(devices []v1alpha1.HostDevice) {
		for i := range devices {
			for _, h := range s.Lab.Hosts() {
				if h.BMCAddress() == devices[i].Address {
					devices[i].NodeName = h.Name()
				}
			}
		}
	})
	if err != nil {
		s.Error(err)
	}
}

func (s *scenario) changeDevices(change func([]v1alpha1.HostDevice)) error {
	return s.changeProfile(func(p *v1alpha1.FencingProfileSpec) { change(p.Levels[0].Methods[0].IPMI.Hosts) })
}

// changeProfile changes the cluster's only FencingProfile. It retries, because Holdfast may write the status at the
// same time.
func (s *scenario) changeProfile(change func(*v1alpha1.FencingProfileSpec)) error {
	ctx := context.Background()
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		var profiles v1alpha1.FencingProfileList
		if err := s.Client.List(ctx, &profiles); err != nil {
			return err
		}
		if len(profiles.Items) != 1 {
			return errors.New("the test cluster must have exactly one FencingProfile")
		}
		change(&profiles.Items[0].Spec)
		return s.Client.Update(ctx, &profiles.Items[0])
	})
}
