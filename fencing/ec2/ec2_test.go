// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/ec2"
	"github.com/holdfast-dev/holdfast/test/doubles/ec2front"
)

func TestConformance(t *testing.T) {
	rig := (&ec2front.Front{EC2: &played{states: map[string]string{}}}).Rig(t)
	rig.WaitLimit, rig.Protocol = 200*time.Millisecond, conformance.HTTPS
	rig.TellsRejection = true
	conformance.Run(t, rig)
}

func permitAll(string) error { return nil }

func wantError(t *testing.T, what string, err, want error, words string) {
	t.Helper()
	if errors.Is(err, fencing.ErrLoginRejected) && !errors.Is(want, fencing.ErrLoginRejected) {
		t.Errorf("error %v says that the login was rejected", err)
	}
	if !errors.Is(err, want) || !strings.Contains(fmt.Sprint(err), words) {
		t.Errorf("%s: error %v, want %v with %q", what, err, want, words)
	}
}

const hibernation = "<hibernationOptions><configured>true</configured></hibernationOptions>"

func TestStates(t *testing.T) {
	for _, c := range []struct {
		state, fields string
		power         fencing.Power
		stopping      bool
	}{
		{"pending", "", fencing.PowerOn, false},
		{"running", hibernation, fencing.PowerOn, false},
		{"stopping", "", fencing.PowerOn, true},
		{"shutting-down", "", fencing.PowerOn, true},
		{"stopped", "<hibernationOptions><configured>false</configured></hibernationOptions>", fencing.PowerOff, false},
		{"stopped", hibernation, fencing.PowerUnreadable, false},
		{"stopped", "<stateReason><code>Client.UserInitiatedHibernate</code></stateReason>", fencing.PowerUnreadable, false},
		{"terminated", hibernation, fencing.PowerGone, false},
	} {
		r, err := ec2.New().Observe(t.Context(), oneInstance(t, &played{fields: c.fields}, c.state))
		if err != nil || r.Power != c.power || r.Stopping != c.stopping || r.Identity != id || r.Account != "111122223333/eu-west-1" {
			t.Errorf("%s %s reads %+v (%v), want %v, stopping: %v", c.state, c.fields, r, err, c.power, c.stopping)
		}
	}
}

func TestOnlyAWellFormedAnswerIsNotFound(t *testing.T) {
	for _, c := range []struct {
		what   string
		answer http.HandlerFunc
		want   error
	}{
		{"an empty list", answers(200, "<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>"), fencing.ErrNotFound},
		{"no list", answers(200, "<DescribeInstancesResponse/>"), fencing.ErrUnreachable},
		{"another document", answers(200, "<html><reservationSet/></html>"), fencing.ErrUnreachable},
		{"a page that is missing", answers(404, "not found"), fencing.ErrUnreachable},
		{"a server in trouble", refuses(500, "InvalidInstanceID.NotFound"), fencing.ErrUnreachable},
		{"an account that may not read", refuses(403, "UnauthorizedOperation"), fencing.ErrDenied},
	} {
		_, err := ec2.New().Observe(t.Context(), oneInstance(t, &played{instead: map[string]http.HandlerFunc{"DescribeInstances": c.answer}}, "running"))
		wantError(t, c.what, err, c.want, id)
	}
}

func TestARefusedStopIsSentOnce(t *testing.T) {
	for _, c := range []struct {
		answer http.HandlerFunc
		want   error
		words  string
	}{
		{refuses(403, "UnauthorizedOperation"), fencing.ErrDenied, "allow ec2:StopInstances"},
		{refuses(400, "UnsupportedOperation"), fencing.ErrUnsupported, "set option action to terminate"},
		{refuses(400, "OperationNotPermitted"), fencing.ErrUnsupported, "protection"},
		{refuses(400, "IncorrectInstanceState"), fencing.ErrUnreachable, "IncorrectInstanceState"},
		{refuses(503, "RequestLimitExceeded"), fencing.ErrUnreachable, "RequestLimitExceeded"},
		{refuses(500, "InternalError"), fencing.ErrUnclear, "InternalError"},
		{answers(200, "ok"), fencing.ErrUnclear, "not one of EC2"},
	} {
		p := &played{instead: map[string]http.HandlerFunc{"StopInstances": c.answer}}
		_, err := ec2.New().Isolate(t.Context(), oneInstance(t, p, "running"), permitAll)
		wantError(t, "isolate", err, c.want, c.words)
		if !slices.Equal(p.calls, []string{"DescribeInstances", "StopInstances"}) {
			t.Errorf("%s: the calls were %v", c.words, p.calls)
		}
	}
}

func TestActions(t *testing.T) {
	for _, c := range []struct{ action, before, after string }{
		{ec2.ActionTerminate, "running", "terminated"},
		{ec2.ActionTerminate, "shutting-down", "terminated"},
		{ec2.ActionStop, "running", "stopped"},
		{ec2.ActionStop, "shutting-down", "shutting-down"},
	} {
		p := &played{}
		target := oneInstance(t, p, c.before)
		target.Options[ec2.OptionAction] = c.action
		if _, err := ec2.New().Isolate(t.Context(), target, permitAll); err != nil || p.states[id] != c.after {
			t.Errorf("%+v: the instance is %s (%v)", c, p.states[id], err)
		}
	}
}

func TestRebootKeepsTheInstanceRunning(t *testing.T) {
	p, driver, refused := &played{}, ec2.New(), errors.New("the host is back")
	target := oneInstance(t, p, "running")
	target.Options[ec2.OptionAction] = ec2.ActionTerminate
	if _, err := driver.Reboot(t.Context(), target, func(string) error { return refused }); !errors.Is(err, refused) {
		t.Errorf("without a permit: %v", err)
	}
	_, err := driver.Reboot(t.Context(), target, permitAll)
	if want := []string{"DescribeInstances", "DescribeInstances", "RebootInstances"}; err != nil || !slices.Equal(p.calls, want) {
		t.Errorf("the calls are %v: %v", p.calls, err)
	}
	if erases := driver.Erases(target); !strings.Contains(erases, "root volume") || driver.Erases(fencing.Target{}) != "the instance store" {
		t.Errorf("a termination erases %q", erases)
	}
}

func TestCheckRights(t *testing.T) {
	const fleet = "<instanceLifecycle>spot</instanceLifecycle><tagSet><item><key>Name</key></item><item><key>aws:ec2:fleet-id</key></item></tagSet>"
	readOnly := map[string]http.HandlerFunc{"StopInstances": refuses(403, "UnauthorizedOperation"), "TerminateInstances": refuses(403, "UnauthorizedOperation")}
	for _, c := range []struct {
		action string
		ec2    *played
		want   error
		words  string
	}{
		{ec2.ActionStop, &played{}, nil, ""},
		{ec2.ActionTerminate, &played{fields: fleet}, nil, ""},
		{ec2.ActionStop, &played{instead: readOnly}, fencing.ErrDenied, "allow ec2:StopInstances"},
		{ec2.ActionTerminate, &played{instead: readOnly}, fencing.ErrDenied, "allow ec2:TerminateInstances"},
		{ec2.ActionStop, &played{fields: fleet}, fencing.ErrUnsupported, "spot instance"},
		{ec2.ActionStop, &played{fields: hibernation}, fencing.ErrUnsupported, "hibernate"},
		{ec2.ActionStop, &played{fields: "<rootDeviceType>instance-store</rootDeviceType>"}, fencing.ErrUnsupported, "instance store"},
	} {
		target := oneInstance(t, c.ec2, "running")
		target.Options[ec2.OptionAction] = c.action
		wantError(t, c.action, ec2.New().CheckRights(t.Context(), target), c.want, c.words)
		if c.ec2.states[id] != "running" {
			t.Errorf("%s: the check has left the instance %s", c.action, c.ec2.states[id])
		}
	}
}
