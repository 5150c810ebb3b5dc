// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// WantedRestorePoint is a claim of a pod on the host whose app wants a restore point.
type WantedRestorePoint struct {
	Namespace, Claim, App string
	v1alpha1.TakeRestorePoint
}

// Key returns the claim as "namespace/name".
func (w WantedRestorePoint) Key() string { return w.Namespace + "/" + w.Claim }

// VolumeSnapshot is what was read of the object of a restore point. The zero value is one that could not be read: the plan
// then waits on, up to its limit.
type VolumeSnapshot struct {
	Missing bool
	// CutAt is zero until the storage has cut it. Failure is the storage's last error.
	CutAt   time.Time
	Failure string
}

func claimOf(p *v1alpha1.IncidentRestorePoint) string { return p.Namespace + "/" + p.Claim }

func (j *Journal) restorePoint(claim string) *v1alpha1.IncidentRestorePoint {
	return find(j.status.RestorePoints, func(p *v1alpha1.IncidentRestorePoint) bool { return claimOf(p) == claim })
}

// shortUID gives objects the same name whichever leader creates them, and another for each incident.
func (j *Journal) shortUID() string {
	uid, _, _ := strings.Cut(string(j.incident.UID), "-")
	return uid
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }

// RestorePoints returns those in the journal, and those that are wanted by their keys. It reads the snapshots that are
// awaited, and notes how far they have come. A snapshot counts only while it is wanted: after its pod, another may write.
func (j *Journal) RestorePoints(
	wanted map[string]WantedRestorePoint, read func(v1alpha1.IncidentRestorePoint) VolumeSnapshot, now Moment,
) (out []evidence.RestorePoint) {
	for i := range j.status.RestorePoints {
		p := &j.status.RestorePoints[i]
		seen := evidence.RestorePoint{Claim: claimOf(p), Within: seconds(p.WithinSeconds), State: restorePointStates.seen(p.State), Exists: true}
		if p.State == v1alpha1.RestorePointAsked {
			seen.AskedFor = max(now.since(p.AskedAt), j.memory.RestorePoints.For(memory.Claim(seen.Claim), now.Instant))
		}
		if _, counts := wanted[seen.Claim]; counts && p.State == v1alpha1.RestorePointAsked {
			object := read(*p)
			seen.Exists, seen.Cut, p.Message = !object.Missing, !object.CutAt.IsZero(), cmp.Or(object.Failure, p.Message)
			if seen.Cut {
				p.CutAt = &metav1.Time{Time: object.CutAt}
			}
		}
		out = append(out, seen)
	}
	fitting, _ := j.SplitByRoom(wanted)
	for _, claim := range fitting {
		out = append(out, evidence.RestorePoint{Claim: claim, Within: seconds(wanted[claim].WithinSeconds)})
	}
	slices.SortFunc(out, func(a, b evidence.RestorePoint) int { return strings.Compare(a.Claim, b.Claim) })
	return out
}

// MaxRestorePoints is how many a journal may have. With more, one app could make it too large for the node's other apps.
const MaxRestorePoints = 1000

// SplitByRoom returns the wanted claims that are not in the journal: those for which it has room, and the others. The
// namespaces that want the fewest come first.
func (j *Journal) SplitByRoom(wanted map[string]WantedRestorePoint) (fitting, leftOut []string) {
	listed, inNamespace := map[string]bool{}, map[string]int{}
	for i := range j.status.RestorePoints {
		listed[claimOf(&j.status.RestorePoints[i])] = true
		inNamespace[j.status.RestorePoints[i].Namespace]++
	}
	var claims []string
	for claim, want := range wanted {
		if !listed[claim] {
			claims = append(claims, claim)
			inNamespace[want.Namespace]++
		}
	}
	slices.SortFunc(claims, func(a, b string) int {
		return cmp.Or(inNamespace[wanted[a].Namespace]-inNamespace[wanted[b].Namespace], strings.Compare(a, b))
	})
	room := min(len(claims), max(0, MaxRestorePoints-len(listed)))
	return claims[:room], claims[room:]
}

// AskRestorePoint notes that a snapshot is asked for, unless it was before, and returns the name of its VolumeSnapshot.
func (j *Journal) AskRestorePoint(want WantedRestorePoint, now Moment) (name string) {
	if name = want.Claim + "-" + j.shortUID(); j.restorePoint(want.Key()) == nil {
		j.status.RestorePoints = append(j.status.RestorePoints, v1alpha1.IncidentRestorePoint{
			Namespace: want.Namespace, Claim: want.Claim, App: want.App, VolumeSnapshot: name, WithinSeconds: want.WithinSeconds,
			State: v1alpha1.RestorePointAsked, AskedAt: *now.stamp(),
		})
	}
	return name
}

// NoteRestorePointFailure notes why a snapshot that was asked for does not exist yet.
func (j *Journal) NoteRestorePointFailure(claim, words string) { j.restorePoint(claim).Message = words }

// FinishRestorePoint carries out KeepRestorePoint or MissRestorePoint for a snapshot that was asked for, and returns its entry.
func (j *Journal) FinishRestorePoint(action plan.Action, because string) v1alpha1.IncidentRestorePoint {
	p := j.restorePoint(action.Target)
	if action.Kind == plan.KeepRestorePoint {
		p.State, p.Message = v1alpha1.RestorePointTaken, ""
	} else {
		p.State, p.CutAt, p.Message = v1alpha1.RestorePointMissed, nil, strings.TrimSuffix(because+": "+p.Message, ": ")
	}
	return *p
}
