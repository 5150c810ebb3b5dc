// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// cloud is a driver for the machines i-a and i-b, with a profile for their Nodes a and b.
type cloud struct {
	fencing.Driver
	machines map[string]fencing.Reading
	// hides means that the platform may also not list a machine that runs.
	hides     bool
	rightsErr error
	commanded []string

	t       *testing.T
	source  *clocktesting.FakeClock
	a, b    *corev1.Node
	profile *v1alpha1.FencingProfile
	devices *Devices
}

func (c *cloud) Describe() fencing.Description {
	return fencing.Description{Strength: fencing.StrengthPowerOff, Coverage: fencing.Coverage{Host: true}, SecretOptional: true, ForgetsOnlyGone: !c.hides}
}

func (*cloud) Machine(t fencing.Target) (string, error) {
	if id, known := strings.CutPrefix(t.ProviderID, "cloud://"); known {
		return id, nil
	}
	return "", fmt.Errorf("%w: spec.providerID", fencing.ErrInvalidTarget)
}

func (*cloud) Destroys(t fencing.Target) bool { return t.Options["action"] == "terminate" }

func (c *cloud) CheckRights(context.Context, fencing.Target) error { return c.rightsErr }

func (c *cloud) Observe(_ context.Context, t fencing.Target) (fencing.Reading, error) {
	id, _ := c.Machine(t)
	r, listed := c.machines[id]
	if !listed {
		return fencing.Reading{Power: fencing.PowerUnreadable}, fencing.ErrNotFound
	}
	r.Identity = id
	return r, nil
}

func (c *cloud) Isolate(_ context.Context, t fencing.Target, permit func(string) error) (fencing.Receipt, error) {
	id, _ := c.Machine(t)
	if err := permit(id); err != nil {
		return fencing.Receipt{}, err
	}
	c.commanded = append(c.commanded, id)
	return fencing.Receipt{}, nil
}

var running = fencing.Reading{Power: fencing.PowerOn, Account: "ours"}

func newCloud(t *testing.T) *cloud {
	c := &cloud{t: t, source: clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)), machines: map[string]fencing.Reading{"i-a": running, "i-b": running}, profile: profile("cloud", nil)}
	c.profile.Spec.Levels[0].Methods[0].Device = &v1alpha1.DeviceMethod{Driver: "ec2"}
	node := func(name, uuid string) *corev1.Node {
		n := nodeInRack(name)
		n.CreationTimestamp, n.Spec.ProviderID = metav1.NewTime(c.source.Now().Add(-time.Hour)), "cloud://i-"+name
		n.Status.NodeInfo.BootID, n.Status.NodeInfo.SystemUUID = "boot-"+name, uuid
		return n
	}
	c.a, c.b = node("a", uuidA), node("b", uuidB)
	return c.restart()
}

// restart gives the cloud a new manager, which knows the Nodes and the profile as they are now.
func (c *cloud) restart() *cloud {
	cache := newClient(c.t, c.a.DeepCopy(), c.b.DeepCopy(), c.profile.DeepCopy())
	c.devices = &Devices{Secrets: cache, Cache: cache, Drivers: DriversOf(fencing.Registry{"ec2": c}), Clock: monotonic.NewClock(c.source)}
	return c
}

func (c *cloud) deviceOf(n *corev1.Node) Device {
	return c.devices.ForHost(c.t.Context(), c.profile, n, HostOf(n))[0]
}

// check writes the profile's status, and returns that of host a.
func (c *cloud) check() v1alpha1.HostReadiness {
	c.source.Step(time.Minute)
	var status v1alpha1.FencingProfileStatus
	for _, n := range []*corev1.Node{c.a, c.b} {
		now, dev := c.devices.Clock.Instant(), c.deviceOf(n)
		check := Check{Every: time.Minute, HostReady: true, Lease: evidence.Lease{Moved: true, NotBefore: now, At: now}}
		h, _ := c.devices.Readiness(c.t.Context(), dev, check)
		if status.Readiness = append(status.Readiness, h); c.devices.Contradicted(dev, check) != nil {
			status.Contradicted = append(status.Contradicted, *c.devices.Contradicted(dev, check))
		}
	}
	c.profile.Status = status
	return status.Readiness[0]
}

// read returns what an incident of host a reads.
func (c *cloud) read() evidence.Power {
	c.source.Step(time.Second)
	return c.devices.Read(c.t.Context(), c.deviceOf(c.a), memory.Query{Wait: time.Second})
}

// proves reports whether a reading can be used for a proof.
func proves(p evidence.Power) bool {
	return p.State.OffOrGone() && p.Identity == evidence.IdentityMatches && !p.FalseOff.Stands
}

func TestAPlatformNeedsNoListOfHosts(t *testing.T) {
	c := newCloud(t)
	if h := c.check(); h.Ready != "True" || h.Device != "i-a" || h.Identity != "Matches" || h.OnInBoot != "boot-a" || h.Account != "ours" {
		t.Errorf("%+v", h)
	}
	c.profile.Spec.Levels[0].Methods[0].Device.Address = "https://api.example.com:8443/sdk"
	if dev := c.deviceOf(c.b); dev.Address() != "api.example.com:8443/i-b" || dev.target.Address != "api.example.com" || Addresses(c.profile, c.b)["power"] != dev.Address() {
		t.Errorf("the device is %v, and the profile has %v", dev, Addresses(c.profile, c.b))
	}
}

func TestBadInputOfAPlatformIsNamed(t *testing.T) {
	for _, bad := range []struct {
		what          string
		make          func(*cloud)
		reason, words string
	}{
		{"another provider's ID", func(c *cloud) { c.a.Spec.ProviderID = "other://a" }, v1alpha1.ReasonMachineUnknown, "spec.providerID"},
		{"another account's machine", func(c *cloud) { delete(c.machines, "i-a") }, v1alpha1.ReasonMachineUnknown, "has not read On in this boot"},
		{"not found for everything", func(c *cloud) { c.check(); clear(c.machines) }, v1alpha1.ReasonMachineUnknown, "no other Node's machine"},
		{"one machine for two Nodes", func(c *cloud) { c.b.Spec.ProviderID = c.a.Spec.ProviderID }, v1alpha1.ReasonIdentityShared, "node b"},
		{"an account that may not stop", func(c *cloud) { c.rightsErr = fencing.ErrDenied }, v1alpha1.ReasonCannotSwitchOff, "only if the platform says that it is gone"},
		{"a machine that cannot be stopped", func(c *cloud) { c.rightsErr = fencing.ErrUnsupported }, v1alpha1.ReasonCannotSwitchOff, "not switched off"},
		{"no TLS", func(c *cloud) { c.profile.Spec.Levels[0].Methods[0].Device.Address = "http://api.example.com" }, v1alpha1.ReasonDeviceUnreadable, "https://"},
	} {
		c := newCloud(t)
		bad.make(c)
		if h := c.restart().check(); h.Ready != "False" || h.Reason != bad.reason || !strings.Contains(h.Message, bad.words) {
			t.Errorf("%s: %+v", bad.what, h)
		}
		if p := c.read(); proves(p) {
			t.Errorf("%s: %+v", bad.what, p)
		}
	}
}

func TestReadingAloneProvesGone(t *testing.T) {
	c := newCloud(t)
	c.rightsErr = fencing.ErrDenied
	c.check()
	c.machines["i-a"] = fencing.Reading{Power: fencing.PowerOn, Stopping: true}
	if p := c.restart().read(); p.State != evidence.PowerOn || !p.Stopping || p.Identity != evidence.IdentityMatches {
		t.Errorf("while it is destroyed: %+v", p)
	}
	c.machines["i-a"] = fencing.Reading{Power: fencing.PowerGone}
	if p := c.read(); !proves(p) {
		t.Errorf("afterwards: %+v", p)
	}
}

func TestThrottlingDoesNotHideMissingRights(t *testing.T) {
	c := newCloud(t)
	for _, step := range []struct {
		answer error
		ready  string
	}{{fencing.ErrDenied, "False"}, {fencing.ErrUnreachable, "False"}, {nil, "True"}} {
		c.source.Step(platformRightsRetry)
		c.rightsErr = step.answer
		if h := c.check(); h.Ready != step.ready {
			t.Errorf("after %v: %+v", step.answer, h)
		}
	}
}

func TestRightsDoNotStayProvenWithoutAnAnswer(t *testing.T) {
	c := newCloud(t)
	for _, step := range []struct {
		after  time.Duration
		answer error
		ready  string
	}{
		{0, nil, "True"},
		{rightsEvery + time.Second, fencing.ErrUnreachable, "True"},
		{platformRightsSilence, fencing.ErrUnreachable, "False"},
		{platformRightsRetry + time.Second, nil, "True"},
		{rightsEvery + time.Second, fencing.ErrUnreachable, "True"},
	} {
		c.source.Step(step.after)
		c.rightsErr = step.answer
		if h := c.check(); h.Ready != step.ready {
			t.Errorf("%v after %s: %+v", step.answer, step.after, h)
		}
	}
}

func TestNotFoundIsGone(t *testing.T) {
	for _, test := range []struct {
		what          string
		before, after func(*cloud)
		gone          bool
	}{
		{what: "under all conditions", gone: true},
		{what: "for a new manager", after: func(c *cloud) { c.restart() }, gone: true},
		{what: "not where machines can be hidden", before: func(c *cloud) { c.hides = true }},
		{what: "not if it was never seen", before: func(c *cloud) { delete(c.machines, "i-a") }},
		{what: "not if it was seen in another boot", after: func(c *cloud) { c.a.Status.NodeInfo.BootID = "next" }},
		{what: "not for a young Node", before: func(c *cloud) { c.a.CreationTimestamp = metav1.NewTime(c.source.Now()) }},
		{what: "not if nothing is found", after: func(c *cloud) { clear(c.machines) }},
		{what: "not if the others are in another account", after: func(c *cloud) { c.machines["i-b"] = fencing.Reading{Power: fencing.PowerOn, Account: "theirs"} }},
		{what: "not if the others are said to be gone", after: func(c *cloud) { c.machines["i-b"] = fencing.Reading{Power: fencing.PowerGone, Account: "ours"} }},
	} {
		t.Run(test.what, func(t *testing.T) {
			c := newCloud(t)
			if test.before != nil {
				test.before(c)
			}
			c.check()
			delete(c.machines, "i-a")
			if test.after != nil {
				test.after(c)
			}
			if p := c.read(); proves(p) != test.gone || (p.State == evidence.PowerGone) != test.gone {
				t.Errorf("%+v", p)
			}
		})
	}
}

// A new machine's kubelet can take over a Node, whose provider ID stays that of the old machine.
func TestTheEndOfAnEarlierMachineProvesNothing(t *testing.T) {
	for what, first := range map[string]fencing.Reading{
		"gone before the boot": {Power: fencing.PowerGone},
		"stopping in the boot": {Power: fencing.PowerOn, Stopping: true},
	} {
		c := newCloud(t)
		c.machines["i-a"] = first
		if h := c.check(); h.Ready != "False" || !strings.Contains(h.Message, "spec.providerID") {
			t.Errorf("%s: %+v", what, h)
		}
		c.machines["i-a"] = fencing.Reading{Power: fencing.PowerGone}
		if p := c.read(); proves(p) {
			t.Errorf("%s: %+v", what, p)
		}
	}
	c := newCloud(t)
	c.check()
	c.machines["i-a"] = fencing.Reading{Power: fencing.PowerGone}
	c.check()
	c.check() // the kubelet has renewed its lease since
	if p := c.restart().read(); proves(p) {
		t.Errorf("gone under a host that runs: %+v", p)
	}
}

func TestAReplacementIsNeverCommanded(t *testing.T) {
	c := newCloud(t)
	c.check()
	incident := HostOf(c.a)
	c.machines["i-new"], c.a.Spec.ProviderID = running, "cloud://i-new"
	dev := c.restart().devices.ForHost(t.Context(), c.profile, c.a, incident)[0]
	c.devices.SwitchOff(t.Context(), dev, orderFor(dev))
	if fmt.Sprint(c.commanded) != "[i-a]" || dev.Address() != "i-a" || !dev.wasOn {
		t.Errorf("%v was commanded by the device %v, want the machine of the incident", c.commanded, dev)
	}
}

func TestNoDrillDestroysAMachine(t *testing.T) {
	c := newCloud(t)
	c.profile.Spec.Levels[0].Methods[0].Device.Options = map[string]string{"action": "terminate"}
	if dev := c.devices.ForDrill(t.Context(), c.profile, c.a, HostOf(c.a))[0]; !errors.Is(dev.Err, fencing.ErrUnsupported) || c.deviceOf(c.a).Err != nil {
		t.Errorf("a drill gets %v, and an incident %v", dev.Err, c.deviceOf(c.a).Err)
	}
}

// TestOnlyTheMachineThatRanProves: a copy of a VM has the host's UUID, and the platform no longer lists the original.
func TestOnlyTheMachineThatRanProves(t *testing.T) {
	for name, k := range map[string]struct{ ran, stopped string }{
		"the same VM": {"VM 100", "VM 100"}, "a copy": {"VM 100", "VM 200"}, "no VM was seen to run": {"", "VM 200"},
	} {
		c := newHypervisor(t)
		if k.ran != "" {
			c.machines[uuidA] = fencing.Reading{Power: fencing.PowerOn, Account: k.ran}
			c.check()
		}
		c.machines[uuidA] = fencing.Reading{Power: fencing.PowerOff, Account: k.stopped}
		if p := c.restart().read(); proves(p) != (k.ran == k.stopped) {
			t.Errorf("%s: the next leader reads %s, and it is a proof: %t", name, p.State, proves(p))
		}
	}
}

func TestARunningCopyDoesNotTakeThePlaceOfAHiddenMachine(t *testing.T) {
	c := newHypervisor(t)
	c.machines[uuidA] = fencing.Reading{Power: fencing.PowerOn, Account: "VM 100"}
	c.check()
	c.machines[uuidA] = fencing.Reading{Power: fencing.PowerOn, Account: "VM 200"}
	if p := c.restart().read(); p.Identity == evidence.IdentityMatches {
		t.Errorf("the next leader would switch the copy off: %+v", p)
	}
}

func TestNoMachineProvesAfterSeveralHadTheUUID(t *testing.T) {
	c := newHypervisor(t)
	c.machines[uuidA] = fencing.Reading{Power: fencing.PowerOn, Account: "VM 100"}
	c.check()
	c.devices.store(c.deviceOf(c.a), answer{err: fencing.ErrIdentity})
	c.machines[uuidA] = fencing.Reading{Power: fencing.PowerOff, Account: "VM 100"}
	c.check()
	if p := c.restart().read(); proves(p) {
		t.Errorf("the next leader reads %+v", p)
	}
}

// newHypervisor returns a platform that knows a machine by the host's UUID.
func newHypervisor(t *testing.T) *cloud {
	c := newCloud(t)
	c.a.Spec.ProviderID, c.hides = "cloud://"+uuidA, true
	return c.restart()
}
