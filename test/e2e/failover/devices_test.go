// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/ipmi"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// useRedfish has the hosts fenced through the Redfish side of their BMCs until the end of the scenario.
func (s *scenario) useRedfish() {
	s.Helper()
	s.useLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		m.IPMI, m.Device = nil, s.redfishDevice(m.IPMI)
		return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{m}}}
	})
}

// redfishDevice returns the Redfish side of the lab's BMCs.
func (s *scenario) redfishDevice(of *v1alpha1.IPMIMethod) *v1alpha1.DeviceMethod {
	s.Helper()
	authority, err := os.ReadFile(s.Lab.Authority())
	s.Must(err)
	return &v1alpha1.DeviceMethod{Driver: redfish.Name, Hosts: of.Hosts, Options: map[string]string{redfish.OptionCertificateAuthority: string(authority)}}
}

// useTwoDevices has the hosts fenced by both sides of their BMCs together, as if each fed a power supply.
func (s *scenario) useTwoDevices() {
	s.Helper()
	s.useLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		m.Devices = []v1alpha1.DeviceMethod{{Driver: ipmi.Name, Hosts: m.IPMI.Hosts}, *s.redfishDevice(m.IPMI)}
		m.IPMI = nil
		return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{m}}}
	})
}

// useSecondLevel has a first level whose devices refuse the credentials.
func (s *scenario) useSecondLevel() {
	s.Helper()
	wrong := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "wrong", Namespace: cluster.HoldfastNamespace}, StringData: map[string]string{"username": "admin", "password": "wrong"}}
	s.Must(client.IgnoreAlreadyExists(s.Client.Create(s.ctx, wrong)))
	s.useLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		second := m
		second.Name, second.IPMI, second.Device = "second", nil, s.redfishDevice(m.IPMI)
		m.IPMI = m.IPMI.DeepCopy()
		for i := range m.IPMI.Hosts {
			m.IPMI.Hosts[i].CredentialsSecretRef = &v1alpha1.SecretReference{Name: wrong.Name}
		}
		return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{m}}, {Methods: []v1alpha1.FencingMethod{second}}}
	})
}

// useFenceAgent has the hosts fenced by a fence agent until the end of the scenario.
func (s *scenario) useFenceAgent(agent string, options map[string]string) {
	s.Helper()
	s.useLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		return addressOnly(byFenceAgent(m, agent, options))
	})
}

// addressOnly lets the devices of the first method fence without a drill.
func addressOnly(levels []v1alpha1.FencingLevel) []v1alpha1.FencingLevel {
	for i := range levels[0].Methods[0].Device.Hosts {
		levels[0].Methods[0].Device.Hosts[i].IdentityCheck = v1alpha1.IdentityCheckAddressOnly
	}
	return levels
}

// byFenceAgent returns the only level with a fence agent for the BMCs of the usual method.
func byFenceAgent(usual v1alpha1.FencingMethod, agent string, options map[string]string) []v1alpha1.FencingLevel {
	options = maps.Clone(options)
	options[agents.OptionAgent] = agent
	usual.Device = &v1alpha1.DeviceMethod{Driver: agents.Name, Hosts: slices.Clone(usual.IPMI.Hosts), Options: options}
	usual.IPMI, usual.TimeoutSeconds, usual.SettleSeconds = nil, 40, 40
	return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{usual}}}
}

// useLevels replaces the fence levels until the end of the scenario, and waits until all hosts can be fenced by them.
func (s *scenario) useLevels(change func(usual v1alpha1.FencingMethod) []v1alpha1.FencingLevel) {
	s.Helper()
	s.setLevels(change)
	s.awaitAppsReady()
}

// setLevels replaces the fence levels until the end of the scenario. change gets the lab's usual method.
func (s *scenario) setLevels(change func(usual v1alpha1.FencingMethod) []v1alpha1.FencingLevel) {
	s.Helper()
	var before []v1alpha1.FencingLevel
	s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) {
		before = p.Levels
		p.Levels = change(*p.Levels[0].Methods[0].DeepCopy())
	}))
	s.Cleanup(func() {
		if err := s.changeProfile(func(p *v1alpha1.FencingProfileSpec) { p.Levels = before }); err != nil {
			s.Error(err)
		}
	})
	s.Must(s.AwaitProfileChecked(s.waitContext()))
}

// fenceRedfish are the parameters of fence_redfish for the lab's BMCs.
var fenceRedfish = map[string]string{"ssl_insecure": "1", "systems_uri": "/redfish/v1/Systems/System.Embedded.1"}

func (s *scenario) useFenceRedfish() {
	s.Helper()
	s.useFenceAgent("fence_redfish", fenceRedfish)
}

// fencedInSecret: while a fence agent switches the host off, and afterwards, the device's password is in no argument,
// environment, log, event or status.
func fencedInSecret(t *testing.T) {
	var s *scenario
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	seen, checked := map[string]bool{}, make(chan struct{})
	hungFenced(t, lab.HangUserspace, (*scenario).useFenceRedfish, func(now *scenario) {
		s = now
		go func() {
			defer close(checked)
			_ = await.Every(ctx, 20*time.Millisecond, "the end of the fence", func() (bool, error) { // it ends with ctx
				s.checkProcesses(seen)
				return false, nil
			})
		}()
	})
	stop()
	if <-checked; len(seen) == 0 {
		t.Error("no fence agent was seen, so nothing was checked")
	}
	for _, args := range [][]string{
		{"logs", "-n", cluster.HoldfastNamespace, "-l", "app.kubernetes.io/component=manager", "--all-containers", "--tail=-1"},
		{"get", "events", "-A", "-o", "yaml"}, {"get", "hi,fp,gsa", "-A", "-o", "yaml"},
	} {
		out, err := s.Kubectl(s.ctx, args...)
		s.Must(err)
		if strings.Contains(out, bmc.Password(s.host.Name())) {
			t.Errorf("kubectl %v shows the device's password", args)
		}
	}
}

// checkProcesses looks for the password in the processes that a fence agent consists of, and adds them to seen.
func (s *scenario) checkProcesses(seen map[string]bool) {
	processes, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		s.Error(err)
	}
	for _, process := range processes {
		environment, err := os.ReadFile(process + "/environ")
		if err != nil || !strings.Contains(string(environment), "HOLDFAST_CALL=") {
			continue // it has ended, or is no fence agent
		}
		arguments, _ := os.ReadFile(process + "/cmdline") // it may end meanwhile
		seen[process] = true
		if password := bmc.Password(s.host.Name()); strings.Contains(string(environment)+string(arguments), password) {
			s.Errorf("the device's password is in the arguments or the environment of %q", arguments)
		}
	}
}

// powerLostByFenceAgent: a fence agent sends no command to a host without power. The host is proven off all the same.
func powerLostByFenceAgent(t *testing.T) {
	s := startScenario(t, freeHost)
	s.useFenceRedfish()
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.checkFailoverWith(func(offs int) bool { return offs == 0 })
	s.powerOnAndAwaitReturn()
}

// powerLostBySecondLevel: the first level fails together with the host, and the fence agent of the second finds it off.
func powerLostBySecondLevel(t *testing.T) {
	s := startScenario(t, freeHost)
	first := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "first", Namespace: cluster.HoldfastNamespace}, StringData: map[string]string{"username": "admin", "password": bmc.Password(s.host.Name())}}
	s.Must(client.IgnoreAlreadyExists(s.Client.Create(s.ctx, first)))
	s.useLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		second := addressOnly(byFenceAgent(m, "fence_redfish", fenceRedfish))
		second[0].Methods[0].Name = "second"
		i := slices.IndexFunc(m.IPMI.Hosts, func(h v1alpha1.HostDevice) bool { return h.NodeName == s.host.Name() })
		m.IPMI.Hosts[i].CredentialsSecretRef = &v1alpha1.SecretReference{Name: first.Name}
		return append([]v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{m}}}, second...)
	})
	_, err := s.AwaitProfile(s.waitContext(), "the second level to read On", func(p *v1alpha1.FencingProfile) bool {
		return slices.ContainsFunc(p.Status.OtherMethods, func(h v1alpha1.HostReadiness) bool { return h.Method == "second" && h.OnInBoot == s.boot })
	})
	s.Must(err)
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.Must(s.Client.Delete(s.ctx, first))
	s.checkFailoverWith(func(offs int) bool { return offs == 0 })
	s.powerOnAndAwaitReturn()
}

// drills tests the devices of the ledger's host, first with its plug and another host's swapped. Fence agents do not say
// which machine a device belongs to, so only the drill can find that.
func drills(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	s.extraWait = 3 * time.Minute // a drill waits until the kubelet is certainly silent
	other := s.otherHost()
	s.markFault()
	s.setLevels(func(m v1alpha1.FencingMethod) []v1alpha1.FencingLevel {
		levels := byFenceAgent(m, "fence_redfish", fenceRedfish)
		hosts := levels[0].Methods[0].Device.Hosts
		for i := range hosts {
			hosts[i].IdentityCheck = v1alpha1.IdentityCheckAddressOnly
		}
		swapHosts(hosts, s.host.Name(), other)
		return levels
	})
	p := s.drill("swapped", v1alpha1.DrillFailed, func() {})
	s.checkContains("the drill", p.Status.Drill.Message, other)
	s.awaitHostsReady()
	s.checkLossSwitchesOffNobody()

	s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) {
		hosts := p.Levels[0].Methods[0].Device.Hosts
		for i := range hosts {
			hosts[i].IdentityCheck = ""
		}
		swapHosts(hosts, s.host.Name(), other)
	}))
	s.Must(s.AwaitProfileChecked(s.waitContext()))
	s.drill("right", v1alpha1.DrillPassed, func() {})
	_, err := s.AwaitProfile(s.waitContext(), "the drilled host alone to be ready", func(p *v1alpha1.FencingProfile) bool {
		return !slices.ContainsFunc(p.Status.Readiness, func(h v1alpha1.HostReadiness) bool { return (h.Ready == "True") != (h.NodeName == s.host.Name()) })
	})
	s.Must(err)
	s.drill("the leader dies", v1alpha1.DrillPassed, func() {
		_, err := s.AwaitProfile(s.waitContext(), "the test", func(p *v1alpha1.FencingProfile) bool { return p.Status.Drill.Step == v1alpha1.DrillTesting })
		s.Must(err)
		s.killLeaderProcess()
	})
	if n, err := s.PowerLosses(other, s.faultAt); err != nil || n != 0 {
		t.Errorf("host %s lost its power %d times (%v) in drills of another", other, n, err)
	}
	_, err = s.AwaitNode(s.waitContext(), s.host.Name(), "the host to take pods", func(n *corev1.Node) bool { return cluster.NodeReady(n) && !n.Spec.Unschedulable })
	s.Must(err)
	s.Must(s.AwaitServed(s.waitContext()))
	s.checkLedgers()
}

// checkLossSwitchesOffNobody lets the host hang with the ledger on it, after a drill has refuted its device.
func (s *scenario) checkLossSwitchesOffNobody() {
	s.Helper()
	placed, err := s.MoveApps(s.waitContext(), s.host.Name(), s.App)
	s.Must(err)
	s.pod, s.apps[0].pod = placed[0], placed[0]
	s.boot, err = s.host.BootID()
	s.Must(err)
	s.poll("the ledger's probe to pass there", func() (bool, error) {
		g, err := s.AwaitGuard(s.ctx, "its status", func(*v1alpha1.GuardedStatefulApp) bool { return true })
		return err == nil && g.Status.Healthy == "1/1" && g.Status.Members[0].Host == s.host.Name(), err
	})
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	s.checkNoMethod()
	s.checkNothingFenced()
	s.Must(s.host.EndHang(s.ctx))
	s.awaitIncidentsClosed()
}

// swapHosts gives each of two hosts the device of the other.
func swapHosts(devices []v1alpha1.HostDevice, a, b string) {
	for i := range devices {
		switch devices[i].NodeName {
		case a:
			devices[i].NodeName = b
		case b:
			devices[i].NodeName = a
		}
	}
}

// drill asks for a drill and waits for its end. Nobody else touches the host.
func (s *scenario) drill(id string, end v1alpha1.DrillStep, meanwhile func()) *v1alpha1.FencingProfile {
	s.Helper()
	request := s.host.Name() + " " + id
	_, err := s.Kubectl(s.ctx, "annotate", "--overwrite", "fencingprofile", "--all", v1alpha1.AnnotationDrill+"="+request)
	s.Must(err)
	meanwhile()
	p, err := s.AwaitProfile(s.waitContext(), "the end of drill "+id, func(p *v1alpha1.FencingProfile) bool {
		d := p.Status.Drill
		return d != nil && d.Request == request && d.FinishedAt != nil && !d.Cordoned
	})
	s.Must(err)
	if d := p.Status.Drill; d.Step != end {
		s.Fatalf("the drill is %s: %s", d.Step, d.Message)
	}
	return p
}
