// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/fencing"
)

// The states of an instance.
const (
	statePending      = "pending"
	stateRunning      = "running"
	stateStopping     = "stopping"
	stateStopped      = "stopped"
	stateShuttingDown = "shutting-down"
	stateTerminated   = "terminated"
)

const adviceTerminate = "set option " + OptionAction + " to " + ActionTerminate

// instance has the fields of DescribeInstances that the driver reads.
type instance struct {
	ID          string   `xml:"instanceId"`
	Type        string   `xml:"instanceType"`
	State       string   `xml:"instanceState>name"`
	StateReason string   `xml:"stateReason>code"`
	Hibernation bool     `xml:"hibernationOptions>configured"`
	Lifecycle   string   `xml:"instanceLifecycle"`
	RootDevice  string   `xml:"rootDeviceType"`
	Tags        []string `xml:"tagSet>item>key"`
	// owner is the AWS account.
	owner string
	// words is State for messages.
	words string
}

// mayHibernate reports whether a stopped instance may resume its old boot. The reason of the state alone cannot tell,
// because a hibernation that the guest has begun looks like a shutdown.
func (i instance) mayHibernate() bool {
	return i.Hibernation || i.StateReason == "Client.UserInitiatedHibernate"
}

func (i instance) reading(p place) fencing.Reading {
	out := fencing.Reading{Power: fencing.PowerUnreadable, Identity: i.ID, Detail: fmt.Sprintf("%s is %q", p, i.words)}
	if i.owner != "" {
		out.Account = i.owner + "/" + p.region
	}
	switch i.State {
	case statePending, stateRunning:
		out.Power = fencing.PowerOn
	case stateStopping, stateShuttingDown:
		out.Power, out.Stopping = fencing.PowerOn, true
	case stateTerminated:
		out.Power = fencing.PowerGone
	case stateStopped:
		if i.mayHibernate() {
			out.Detail += ", and may be hibernated, so that its boot can go on: start it or terminate it"
		} else {
			out.Power = fencing.PowerOff
		}
	}
	return out
}

// whyNotStoppable says why a stop cannot fence the instance. It is empty if nothing is known against it.
func (i instance) whyNotStoppable() string {
	switch {
	case i.Lifecycle == "spot" && (slices.Contains(i.Tags, "aws:ec2:fleet-id") || slices.Contains(i.Tags, "aws:ec2spot:fleet-request-id")):
		return "a spot instance of a fleet cannot be stopped"
	case i.RootDevice == "instance-store":
		return "an instance whose root device is an instance store cannot be stopped"
	case i.mayHibernate():
		return "the instance can hibernate, so its state stopped proves nothing"
	default:
		return ""
	}
}
