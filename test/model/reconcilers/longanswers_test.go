// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// garbledDriver has the power of its device unreadable, with that many bytes of explanation.
type garbledDriver struct {
	driver
	size    int
	inError bool
}

func (g garbledDriver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	reading, _ := g.driver.Observe(ctx, t)
	if reading.Power = fencing.PowerUnreadable; g.inError {
		return reading, fmt.Errorf("malformed HTTP response %q", make([]byte, g.size))
	}
	reading.Detail = strings.Repeat("\x7f", g.size)
	return reading, nil
}

// statusScale notes the size of the largest status that is written.
type statusScale struct {
	client.Client
	largest *int
}

func (s statusScale) Status() client.SubResourceWriter {
	return weighedWriter{s.Client.Status(), s.largest}
}

type weighedWriter struct {
	client.SubResourceWriter
	largest *int
}

func (w weighedWriter) Update(ctx context.Context, o client.Object, opts ...client.SubResourceUpdateOption) error {
	text, _ := json.Marshal(o)
	*w.largest = max(*w.largest, len(text))
	return w.SubResourceWriter.Update(ctx, o, opts...)
}

// failOverBeside plays a loss of power on a node whose second device is sound. It returns the number of rounds until the
// release, and the largest size of the incident.
func failOverBeside(t *testing.T, bmc garbledDriver) (rounds, largest int) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowStory{t: t, Story: story.New(func(s *scenario.Simulation, before scenario.Manager) scenario.Manager {
			p := Start(t.Context())(s, before).(*process)
			bmc.driver = driver{p, p.Device("bmc")}
			p.incidents.Devices.Drivers = power.DriversOf(fencing.Registry{"bmc": bmc, "pdu": driver{p, p.Device("pdu")}})
			p.incidents.Client = statusScale{p.incidents.Client, &largest}
			return p
		}, "node-3", "b1")}
		s.say("app db-0; device bmc; device pdu")
		s.Advance(world.WarmUp)
		s.say("host loses power")
		s.await("the release", time.Minute, func() bool { rounds++; return len(s.Pods) == 0 })
		s.check(len(s.Violations) == 0, fmt.Sprint(s.Violations))
	})
	return rounds, largest
}

func TestLongAnswersOfOneDeviceDelayNoFailover(t *testing.T) {
	for _, inError := range []bool{true, false} {
		usual, _ := failOverBeside(t, garbledDriver{size: 10, inError: inError})
		rounds, largest := failOverBeside(t, garbledDriver{size: 400 << 10, inError: inError})
		if t.Logf("%d rounds, and an incident of %d bytes", rounds, largest); rounds != usual || largest > 16<<10 {
			t.Errorf("with a short answer it takes %d rounds", usual)
		}
	}
}
