// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The laws compare the API's objects with the truth about the machines. Their numbers come from the manual, and not from the engine.

// laws is what the checks remember from one second to the next.
type laws struct {
	// failoverDue has, for each dead node with pods or volumes, when they must have left it.
	failoverDue map[string]time.Time
	// doubtedAt has, for each dead node, when half of the nodes were last late. Its time to come back then begins anew.
	doubtedAt map[string]time.Time
	// promised has, for each wait that a status has announced since promisedSince, when it must be over.
	promised      map[wait]time.Time
	promisedSince time.Time
}

func newLaws() laws {
	return laws{failoverDue: map[string]time.Time{}, doubtedAt: map[string]time.Time{}, promised: map[wait]time.Time{}}
}

// violate records that a law is broken. The caller holds the lock.
func (w *world) violate(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf(format, args...))
}

func (w *world) checkLaws() {
	seen := &objects{pods: view(w, &corev1.PodList{}).Items, attachments: view(w, &storagev1.VolumeAttachmentList{}).Items}
	seen.open = slices.DeleteFunc(view(w, &v1alpha1.HostIncidentList{}).Items, func(h v1alpha1.HostIncident) bool { return h.Status.Step.Over() })
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		w.checkPowerBack(m)
		w.checkFailover(m, seen)
	}
	w.checkGates(seen)
	w.checkWaits(seen)
	w.checkWords(seen)
	if len(w.violations) > 0 {
		w.T.Fatalf("%s\nafter this story:\n  %s", strings.Join(w.violations, "\n"), w.Story())
	}
}

// objects are those of the API at one moment.
type objects struct {
	pods        []corev1.Pod
	attachments []storagev1.VolumeAttachment
	open        []v1alpha1.HostIncident
}

func (o *objects) countPods(m *machine) (n int) {
	for i := range o.pods {
		if o.pods[i].Spec.NodeName == m.name {
			n++
		}
	}
	return n
}

func (o *objects) hasVolumes(m *machine) bool {
	return slices.ContainsFunc(o.attachments, func(a storagev1.VolumeAttachment) bool { return a.Spec.NodeName == m.name })
}

func (o *objects) hasIncident(m *machine) bool {
	return slices.ContainsFunc(o.open, func(h v1alpha1.HostIncident) bool { return h.Spec.NodeName == m.name })
}

func (o *objects) hasProof(m *machine) bool {
	return slices.ContainsFunc(o.open, func(h v1alpha1.HostIncident) bool { return h.Spec.NodeName == m.name && h.Status.Proof != nil })
}

// The first law: no pod is released from a node that runs, and what Holdfast powers off gets its power back.

// powerBackWithin is the time after which an incident would report that a node stays off.
const powerBackWithin = time.Minute

// checkRelease is shown each write. None may end a pod, or detach its volume, while its application can still write.
func (w *world) checkRelease(before, after client.Object) {
	if after != nil && after.GetDeletionTimestamp() == nil {
		if p, isPod := after.(*corev1.Pod); !isPod || !hasEnded(p) {
			return
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.machines {
		for uid, p := range m.processes {
			switch old := before.(type) {
			case *corev1.Pod:
				if old.UID == uid {
					w.violate("%s is released while it runs on %s", p.pod, m.name)
				}
			case *storagev1.VolumeAttachment:
				if old.Spec.NodeName == m.name && *old.Spec.Source.PersistentVolumeName == p.claim {
					w.violate("the volume of %s is detached while it runs on %s", p.pod, m.name)
				}
			}
		}
	}
}

func (w *world) checkPowerBack(m *machine) {
	if m.owedPower && time.Since(m.fencedAt) > powerBackWithin {
		w.violate("%s has not got its power back", m.name)
	}
}

// The second law: a dead node's pods leave it in time, whatever has become of other nodes, except as the manual says.

const (
	// failoverWithin has room for a late Lease, for 30 s of readings of Off, and for the release.
	failoverWithin = time.Minute
	// noticedWithin is how long an incident may take to notice a change on another node.
	noticedWithin = 40 * time.Second
	// awaitReboot is how long a node gets to come back.
	awaitReboot = 10 * time.Minute
	// slack is for the caches, and for the time between two renewals of a Lease.
	slack = renewEvery + 5*time.Second
)

func (w *world) checkFailover(m *machine, seen *objects) {
	isDead := m.off || m.hung || m.cutOff
	isEmpty := seen.countPods(m) == 0 && !seen.hasVolumes(m)
	if isDead && w.manyAreLate(m, seen) {
		w.doubtedAt[m.name] = time.Now()
	}
	due, known := w.failoverDue[m.name]
	switch {
	case !isDead || isEmpty || m.isBooting():
		delete(w.failoverDue, m.name)
	case w.mayWait(m, seen):
		w.failoverDue[m.name] = time.Now().Add(noticedWithin + failoverWithin)
	case !known && m.refusedFor: // it seems to run, so its device is read only every 30 s
		w.failoverDue[m.name] = time.Now().Add(30*time.Second + failoverWithin)
	case !known:
		w.failoverDue[m.name] = time.Now().Add(failoverWithin)
	case time.Now().After(due):
		w.violate("%s keeps its pods or volumes, and nothing excuses that", m.name)
	}
}

// mayWait reports whether the manual lets a dead node keep its pods.
func (w *world) mayWait(m *machine, seen *objects) bool {
	if m.off {
		return m.refusedFor && m.stutters // refusals count as life until the device has read Off for 30 s without a gap
	}
	silentFor := min(time.Since(m.renewedAt), time.Since(w.doubtedAt[m.name]))
	if w.lacksRoom(m, seen) && silentFor < awaitReboot+slack {
		return true
	}
	viewIsInDoubt := w.lacksThirdNode(m) || w.manyAreLate(m, seen)
	return viewIsInDoubt || w.sharesOutage(m) || w.budgetIsSpent(m)
}

func (w *world) anyOther(m *machine, is func(*machine) bool) bool {
	return slices.ContainsFunc(w.machines, func(other *machine) bool { return other != m && is(other) })
}

func (w *world) lacksRoom(m *machine, seen *objects) bool {
	return !w.anyOther(m, func(other *machine) bool {
		return other.reports() && !seen.hasIncident(other) && seen.countPods(other) < other.room
	})
}

// sharesOutage reports whether another node fell silent with this one, and has lately rebooted without Holdfast's doing.
func (w *world) sharesOutage(m *machine) bool {
	return w.anyOther(m, func(other *machine) bool {
		together := other.silentSince.Sub(m.renewedAt).Abs() <= 30*time.Second+slack
		return together && other.fencedAt.Before(other.silentSince) && time.Since(other.rebootedAt) < awaitReboot
	})
}

func (w *world) lacksThirdNode(m *machine) bool {
	return !w.anyOther(m, func(other *machine) bool { return other.name != managerNode && other.reports() })
}

// manyAreLate reports whether half of the nodes are late. Those that are proven off, or fell silent two minutes earlier, do not count.
func (w *world) manyAreLate(m *machine, seen *objects) bool {
	counted := 0
	late := 0
	for _, other := range w.machines {
		longAway := m.renewedAt.Sub(other.renewedAt) >= 2*time.Minute+slack
		switch {
		case other.reports():
			counted++
		case other == m || !longAway && !seen.hasProof(other):
			counted++
			late++
		}
	}
	return 2*late >= counted
}

// budgetIsSpent reports whether two other nodes were powered off. No sequence lasts for the budget's hour.
func (w *world) budgetIsSpent(m *machine) bool {
	fenced := 0
	for _, other := range w.machines {
		if other != m && !other.fencedAt.IsZero() {
			fenced++
		}
	}
	return fenced >= 2
}

// checkGates completes a failover. A pod is created only when its predecessor is gone, so none has a reason to wait at the gate.
func (w *world) checkGates(seen *objects) {
	for _, p := range seen.pods {
		if len(p.Spec.SchedulingGates) > 0 && time.Since(p.CreationTimestamp.Time) > failoverWithin {
			w.violate("%s still waits at the gate", p.Name)
		}
	}
}

// The third law: within the time that a status names, the incident goes on or asks for a person.

// wait is what an incident waits for: the end of a step, or of the check that its status names in brackets.
type wait struct {
	incident string
	step     v1alpha1.IncidentStep
	check    string
	// advised is true if the status tells people to wait.
	advised bool
}

// bounds are those of docs/reference/names.md#steps. They hold if a status names no time.
var bounds = map[v1alpha1.IncidentStep]time.Duration{
	v1alpha1.StepSuspected:  time.Minute + 15*time.Second,
	v1alpha1.StepHolding:    10 * time.Minute,
	v1alpha1.StepConfirmed:  time.Minute,
	v1alpha1.StepFencing:    2 * time.Minute,
	v1alpha1.StepReleasing:  time.Minute,
	v1alpha1.StepRecovering: 5 * time.Minute,
	v1alpha1.StepResolved:   24 * time.Hour,
}

var (
	checkInBrackets = regexp.MustCompile(`\(([A-Z]\w+)\)`)
	timeLeft        = regexp.MustCompile(`another (\d[\dhms.]*s)`)
	timeOfTotal     = regexp.MustCompile(`for (\d[\dhms.]*s) of (\d[\dhms.]*s)`)
)

func waitOf(h *v1alpha1.HostIncident) wait {
	advised := len(h.Status.Steps) > 0 && h.Status.Steps[0].Kind == "Wait"
	return wait{h.Name, h.Status.Step, checkInBrackets.FindString(h.Status.Next), advised}
}

func isBlocked(h *v1alpha1.HostIncident) bool {
	return meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked)
}

// gistOf returns what the story tells of an incident.
func gistOf(h *v1alpha1.HostIncident) string {
	gist := fmt.Sprint(h.Status.Verdict, ", ", h.Status.Step, waitOf(h).check)
	if isBlocked(h) {
		return gist + ", blocked"
	}
	if waitOf(h).advised {
		return gist + ", waiting"
	}
	return gist
}

// timeNamed returns for how long a status says that its wait lasts.
func (w *world) timeNamed(h *v1alpha1.HostIncident) time.Duration {
	parse := func(text string) time.Duration {
		d, err := time.ParseDuration(text)
		w.Must(err)
		return d
	}
	if found := timeLeft.FindStringSubmatch(h.Status.Next); found != nil {
		return parse(found[1])
	}
	if found := timeOfTotal.FindStringSubmatch(h.Status.Next); found != nil {
		return parse(found[2]) - parse(found[1])
	}
	if h.Status.Step == v1alpha1.StepResolved && waitOf(h).advised {
		return powerBackWithin // Holdfast has nothing else left to do by itself
	}
	return bounds[h.Status.Step]
}

// checkWaits holds each incident to the first time that it has named for a wait. A change of a machine voids those promises.
func (w *world) checkWaits(seen *objects) {
	if w.changedAt.After(w.promisedSince) {
		clear(w.promised)
		w.promisedSince = w.changedAt
	}
	for i := range seen.open {
		h := &seen.open[i]
		if isBlocked(h) {
			maps.DeleteFunc(w.promised, func(kept wait, _ time.Time) bool { return kept.incident == h.Name })
			continue
		}
		due, known := w.promised[waitOf(h)]
		if !known {
			w.promised[waitOf(h)] = time.Now().Add(w.timeNamed(h) + noticedWithin + slack)
		} else if time.Now().After(due) {
			w.violate("the incident of %s neither goes on nor asks for a person, and says: %s", h.Spec.NodeName, h.Status.Next)
		}
	}
}
