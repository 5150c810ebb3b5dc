// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// stubDriver answers by its functions.
type stubDriver struct {
	fencing.Driver
	observe func(context.Context) (fencing.Reading, error)
	isolate func(ctx context.Context, permit func(string) error) (fencing.Receipt, error)
}

func (s stubDriver) Observe(ctx context.Context, _ fencing.Target) (fencing.Reading, error) {
	return s.observe(ctx)
}

func (s stubDriver) Isolate(ctx context.Context, _ fencing.Target, permit func(string) error) (fencing.Receipt, error) {
	return s.isolate(ctx, permit)
}

// bench has one device, which gives the reading in says. It names its machine unless a test changes that.
type bench struct {
	*Devices
	*testing.T
	source *clocktesting.FakeClock
	dev    Device
	driver *stubDriver
	says   fencing.Reading
	err    error
	asked  atomic.Int32
}

func newBench(t *testing.T) *bench {
	b := &bench{T: t, source: clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)), says: fencing.Reading{Identity: uuidA}}
	b.driver = &stubDriver{Driver: fake.NewWorld().Driver(), observe: func(context.Context) (fencing.Reading, error) { b.asked.Add(1); return b.says, b.err }}
	b.Devices = &Devices{Clock: monotonic.NewClock(b.source)}
	b.dev = Device{Method: "bmc", Timeout: time.Minute, SystemUUID: uuidA, driver: b.driver, bootID: "b1", target: fencing.Target{Node: "a", Address: "bmc-a"}}
	return b
}

// plug makes the device one that names no machine.
func (b *bench) plug() *bench {
	b.says.Identity, b.dev.addressOnly = "", true
	return b
}

// reads returns a reading, one second after the last one.
func (b *bench) reads(state fencing.Power) evidence.Power {
	b.source.Step(time.Second)
	b.says.Power = state
	return b.Read(b.Context(), b.dev, memory.Query{Wait: time.Second})
}

func at(seconds float64) evidence.Instant { return evidence.Instant(seconds * float64(time.Second)) }

func TestHistoryOfOff(t *testing.T) {
	b := newBench(t)
	if p := b.reads(fencing.PowerOn); p.HasOff {
		t.Error("On was counted as Off")
	}
	b.reads(fencing.PowerOff)
	if p := b.reads(fencing.PowerUnreadable); !p.HasOff || p.LastOff != at(2) {
		t.Errorf("the reading of Off was lost: %+v", p)
	}
	if p := b.reads(fencing.PowerOff); p.OffSince != at(2) || p.LastOff != at(4) {
		t.Errorf("off since %v, last %v; want 2s and 4s", p.OffSince, p.LastOff)
	}
	b.reads(fencing.PowerOn)
	if p := b.reads(fencing.PowerOff); p.OffSince != at(6) || p.FirstOff != at(2) {
		t.Errorf("off since %v, and first at %v; want 6s, because it was on in between, and 2s", p.OffSince, p.FirstOff)
	}
	b.source.Step(time.Hour)
	if p := b.reads(fencing.PowerOff); p.FirstOff != p.OffSince {
		t.Errorf("off first at %v, want %v: a false Off of an earlier incident stops counting", p.FirstOff, p.OffSince)
	}
}

func TestPlugCountsOnlyAfterAllPartsHaveReadOn(t *testing.T) {
	b := newBench(t).plug()
	if p := b.reads(fencing.PowerOff); p.Identity != evidence.IdentityNeverOn || p.HasOff {
		t.Errorf("a plug that has never read On: %+v", p)
	}
	b.says.Partly = true
	if p := b.reads(fencing.PowerOn); p.Identity != evidence.IdentityNeverOn || !p.SaysOn() {
		t.Errorf("a plug of which one part reads On: %+v", p)
	}
	b.says.Partly = false
	b.reads(fencing.PowerOn)
	if p := b.reads(fencing.PowerOff); p.Identity != evidence.IdentityMatches || !p.HasOff {
		t.Errorf("a plug that has read On: %+v", p)
	}
	b.dev.bootID = "b2"
	if p := b.reads(fencing.PowerOff); p.Identity != evidence.IdentityNeverOn {
		t.Errorf("a plug that has read On in an earlier boot: %+v", p)
	}
}

// TestOnOfAnEarlierLeaderCounts: it must be of the same method, device and boot.
func TestOnOfAnEarlierLeaderCounts(t *testing.T) {
	for h, want := range map[v1alpha1.HostReadiness]bool{
		{NodeName: "a", Method: "power", Device: "bmc-a:623", OnInBoot: "b1"}: true,
		{NodeName: "a", Method: "other", Device: "bmc-a:623", OnInBoot: "b1"}: false,
		{NodeName: "a", Method: "power", Device: "bmc-b:623", OnInBoot: "b1"}: false,
		{NodeName: "a", Method: "power", Device: "bmc-a:623", OnInBoot: "b0"}: false,
	} {
		p := profile("one", ipmiMethod("a"))
		p.Status.OtherMethods = []v1alpha1.HostReadiness{h}
		if got := devices(t).ForHost(t.Context(), p, host("a"), evidence.Host{BootID: "b1"})[0].wasOn; got != want {
			t.Errorf("%+v counts: %v", h, got)
		}
	}
}

func TestOldReadingsAreForgotten(t *testing.T) {
	b := newBench(t)
	b.reads(fencing.PowerOn)
	b.source.Step(memory.ForgetDeviceAfter + time.Minute)
	b.dev.bootID, b.dev.target.Address = "b2", "bmc-b"
	if b.reads(fencing.PowerOn); len(b.records) != 1 || len(b.lines) != 1 {
		t.Errorf("%d records and %d lines, want those of the present device", len(b.records), len(b.lines))
	}
}

func TestWrongPasswordIsNotTriedOften(t *testing.T) {
	b := newBench(t)
	b.says.Power, b.err = fencing.PowerOn, fencing.ErrDenied
	for range 80 {
		b.Readiness(t.Context(), b.dev, Check{Every: time.Minute})
		b.source.Step(RetryEvery)
	}
	if n := b.asked.Load(); n != 1 {
		t.Errorf("%d logins in 13 minutes of checks, want 1", n)
	}
	for range 200 {
		b.reads(fencing.PowerOn)
	}
	if n := b.asked.Load(); n != 3 {
		t.Errorf("%d logins in 200 s of an incident, want 2", n-1)
	}
	b.dev.target.Credentials.Password, b.err = "new", nil
	if h, _ := b.Readiness(t.Context(), b.dev, Check{Every: time.Minute}); h.Ready != "True" {
		t.Errorf("after a change of the Secret: %+v", h)
	}
}

func TestSlowDeviceIsNotReady(t *testing.T) {
	for took, want := range map[time.Duration]string{2500 * time.Millisecond: "", 4 * time.Second: "set timeoutSeconds of method bmc to 13 or more"} {
		b := newBench(t)
		b.dev.Timeout, b.says.Power, b.says.Took = 5*time.Second, fencing.PowerOn, took
		if h, _ := b.Readiness(t.Context(), b.dev, Check{}); (h.Reason == v1alpha1.ReasonDeviceSlow) != (want != "") || !strings.Contains(h.Message, want) {
			t.Errorf("a reading of %s: %+v", took, h)
		}
	}
}

func TestReadinessNamesChecksThatAreOff(t *testing.T) {
	for name, c := range map[string]struct {
		says, unlisted    string
		drilled           bool
		identity, message string
	}{
		"the device has no identity":    {"", "", false, "Unchecked", "no drill has verified this device (AddressOnly)"},
		"a drill has verified it":       {"", "", true, "Matches", ""},
		"it has the host's identity":    {uuidA, "", false, "Matches", ""},
		"the agent is not in the table": {"", "true", true, "Matches", "the fence agent is trusted without a check of its answers (trustUnlisted)"},
	} {
		b := newBench(t).plug()
		b.says, b.dev.verified, b.dev.target.Options = fencing.Reading{Power: fencing.PowerOn, Identity: c.says}, c.drilled, map[string]string{fencing.OptionTrustUnlisted: c.unlisted}
		if h, _ := b.Readiness(t.Context(), b.dev, Check{}); h.Ready != "True" || h.Identity != c.identity || h.Message != c.message {
			t.Errorf("%s: %+v, want it ready, %s and %q", name, h, c.identity, c.message)
		}
	}
}
