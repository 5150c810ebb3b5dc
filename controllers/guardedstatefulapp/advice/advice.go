// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package advice tells the owner of a GuardedStatefulApp what would make a failure worse, and how to mend it. It only reads, and
// nothing that Holdfast does depends on it.
package advice

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/forecasts"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/internal/cluster/kubeevents"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/internal/manager/recent"
)

// Adviser finds what would make a failure worse.
type Adviser struct {
	// Cache reads from the cache, and Live from the API server.
	Cache, Live client.Reader
	Clock       *monotonic.Clock
	// Health returns the probe results of the pod with a UID, if it is probed.
	Health func(uid string) (observation.Health, bool)
	Shared *SharedReads
	// FailedCreates returns those of the app's namespace. It asks the API server.
	FailedCreates func() kubeevents.FailedCreates
}

// SharedReads has what was read past the cache, for all apps. The zero value is ready to use.
type SharedReads struct {
	// hostPods is by host.
	hostPods        recent.Answers[hostPods]
	storagePods     recent.Answers[storagepods.Survey]
	snapshotClasses recent.Answers[snapshotClasses]
	// longhornPolicy is by Longhorn's namespace.
	longhornPolicy recent.Answers[string]
	storkMonitors  recent.Answers[bool]
}

// subject is the app that gets advice.
type subject struct {
	*appstate.State
	forecasts map[types.UID]forecasts.Pod
	source    managedby.Source // who writes the pod template
	// looseClaim is on a directory of whichever node its pod has, so a restart may lose its data. It is "" if there is none.
	looseClaim string
	// exposures has the claims on which a second writer is refused.
	exposures map[string]admission.Exposure
}

// answerMaxAge is how long all apps share what was read past the cache. A failure is kept too, so that a missing permission
// costs few requests.
const answerMaxAge = 2 * time.Minute

// Findings returns what would make a failure worse. It does not refuse the app.
func (a *Adviser) Findings(ctx context.Context, app *appstate.State, ifHostDies map[types.UID]forecasts.Pod) []v1alpha1.Finding {
	s := &subject{State: app, forecasts: ifHostDies}
	if s.Guarded.Workload == nil {
		return nil
	}
	s.source, s.looseClaim = a.templateSource(ctx, s), a.looseClaim(ctx, s)
	s.exposures = s.readExposures()
	out := slices.Concat(
		a.stuckFindings(ctx, s),
		a.endedPodFindings(s),
		a.successorFindings(ctx, s),
		s.claimFindings(),
		a.ownDeviceFindings(ctx, s),
		s.directoryFindings(),
		s.gateFindings(),
		s.overrideFindings(),
		a.rolloutFindings(ctx, s),
		s.selectorFindings(),
		a.sharingFindings(ctx, s),
		a.writerFindings(s),
		s.allowCopiesFindings(),
		a.spreadRuleFindings(ctx, s),
		a.spreadFindings(ctx, s),
		s.budgetFindings(),
		s.recoveryFindings(),
		s.writeFindings(),
		s.specFindings(),
		s.rightFindings(),
		s.alertFindings(),
		a.stopFindings(ctx, s),
		a.returnFindings(ctx, s),
		a.banFindings(ctx, s),
		a.machineFindings(ctx, s),
		a.deviceFindings(ctx, s),
		a.notServingFindings(ctx, s),
		a.ignoredFenceFindings(ctx, s),
	)
	usable := slices.Clone(s.App.Spec.Health.Probes)
	for i := range s.Guarded.Pods {
		health, _ := a.Health(string(s.Guarded.Pods[i].UID))
		out = slices.Concat(out, s.probeFindings(&s.Guarded.Pods[i]), refusalFindings(health.Answer), proxyFindings(health.Answer))
		for _, failure := range health.NeverPassed { // as a readinessProbe, it would take the pod out of its Services
			usable = slices.DeleteFunc(usable, func(p v1alpha1.Probe) bool { return p.Name == failure.Probe })
		}
	}
	out = slices.Concat(out, s.readinessFindings(usable), a.volumeFindings(ctx, s), a.storageFindings(ctx, s), a.snapshotClassFindings(ctx, s))
	if !s.Capable.MutatingPolicies && s.App.Spec.OnApplicationFailure.Action == string(apprepair.Migrate) {
		restart := s.setInApp("onApplicationFailure", "action", apprepair.Restart)
		out = append(out, restart.finding(v1alpha1.ReasonMigrateUnsupported,
			"onApplicationFailure.action Migrate only restarts pods on this cluster: %s", apprepair.NeedsMutatingPolicies))
	}
	slices.SortFunc(out, func(x, y v1alpha1.Finding) int { return strings.Compare(x.Message, y.Message) })
	return slices.CompactFunc(out, func(x, y v1alpha1.Finding) bool { return x.Message == y.Message })
}

// blocksPods marks a finding for which a rollout or the next pod would wait for good, if it does.
func blocksPods(does bool, f v1alpha1.Finding) v1alpha1.Finding {
	f.BlocksPods = does
	return f
}

func finding(reason, fix, format string, args ...any) v1alpha1.Finding {
	return v1alpha1.Finding{Reason: reason, Message: fmt.Sprintf(format, args...), Fix: fix}
}
