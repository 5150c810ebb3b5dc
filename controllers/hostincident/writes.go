// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// writeWithin is longer than the 30 s that a webhook may take, so that the API server's answer arrives and names it.
const writeWithin = 35 * time.Second

// markWrite is no action of a plan.
var markWrite = evidence.WriteKey{Action: "MarkNode"}

// errUnderway means that a write goes on beside the next rounds.
var errUnderway = errors.New("the API server has not answered yet")

// begin notes that a write is sent, and returns the function that sends it and notes its answer. That function does not use
// the round, so it may outlive it.
func (r *round) begin(key evidence.WriteKey, write func(context.Context) error) (send func(context.Context) error, lastTook time.Duration) {
	writes := &r.state.Memory.Writes
	clock := r.reconciler.Hosts.Clock
	tell := r.tellerAbout(key.Target)
	host := r.state.Seen.Host.Node
	return func(ctx context.Context) (err error) {
		ctx, done := context.WithTimeout(ctx, writeWithin)
		defer done()
		failure := memory.Failure{Message: "the write was interrupted"}
		defer func() {
			failed := err != nil && !failure.Conflict
			if failed && r.reconciler.OnFailedWrite != nil {
				r.reconciler.OnFailedWrite(key.Action)
			}
			if writes.End(key, failure, clock.Instant()) && failed {
				logf.FromContext(ctx).Error(err, "A write fails, and is tried again", "action", key.Action, "target", key.Target)
				tell("Warning", v1alpha1.ReasonWriteRefused, "node %s: %s fails: %s. %s", host, key.Action, failure.Message, advice.RemedyForWrites)
			}
		}()
		if err, failure = write(ctx), (memory.Failure{}); err != nil {
			failure = memory.Failure{Message: foreign.Text(err.Error()), Conflict: isOutdated(err)}
			failure.Refusal, _ = errors.AsType[evidence.PermitRefusal](err)
		}
		return err
	}, writes.Begin(key, clock.Instant())
}

// isOutdated reports whether a write has failed only because somebody else was faster.
func isOutdated(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err) || errors.Is(err, errPlanChanged)
}

// write sends a write that the whole host depends on, and waits for its answer.
func (r *round) write(ctx context.Context, key evidence.WriteKey, write func(context.Context) error) error {
	send, _ := r.begin(key, write)
	return send(ctx)
}

// writeBeside sends a write, and waits for it while the round has patience left and the write is not known to be slow. The
// function write must not use the round.
func (r *round) writeBeside(ctx context.Context, key evidence.WriteKey, write func(context.Context) error) error {
	return r.resultOf(r.start(ctx, key, write))
}

// sentWrite is a write that goes on beside its round.
type sentWrite struct {
	// abandoned is true if the round does not wait for it, or no longer.
	abandoned bool
	// ended is closed when err and panicked are set.
	ended    chan struct{}
	err      error
	panicked any
}

func (r *round) start(ctx context.Context, key evidence.WriteKey, write func(context.Context) error) *sentWrite {
	send, lastTook := r.begin(key, write)
	w := &sentWrite{abandoned: lastTook >= plan.Patience, ended: make(chan struct{})}
	go func() {
		defer func() { w.panicked = recover(); close(w.ended) }()
		w.err = send(ctx)
	}()
	return w
}

// await waits until a write has reached a stage, and abandons it if the round's patience ends first.
func (r *round) await(w *sentWrite, stage <-chan struct{}) {
	if w.abandoned {
		return
	}
	began := r.reconciler.Hosts.Clock.Instant()
	timer := r.reconciler.Hosts.Clock.NewTimer(plan.PatienceLeft(r.waited, 1+r.neighbours))
	defer timer.Stop()
	select {
	case <-timer.C():
		w.abandoned = true
	case <-stage:
	case <-w.ended:
	}
	r.waited += r.reconciler.Hosts.Clock.Instant().Sub(began)
}

// resultOf awaits the end of a write.
func (r *round) resultOf(w *sentWrite) error {
	if r.await(w, w.ended); w.abandoned {
		return errUnderway
	}
	if w.panicked != nil {
		panic(w.panicked) // as if the reconcile had made the write itself
	}
	return w.err
}

// podWrite changes a pod in the API, and leaves the result in p.
type podWrite func(ctx context.Context, p *corev1.Pod) error

// writePod is writeBeside for the pod that an action names.
func (r *round) writePod(ctx context.Context, action plan.Action, write podWrite) error {
	known := r.state.Pods[action.Target]
	if known == nil {
		return errPlanChanged
	}
	p := known.DeepCopy()
	err := r.writeBeside(ctx, action.Key(), func(ctx context.Context) error { return write(ctx, p) })
	if err == nil {
		r.state.Pods[action.Target] = p
	}
	return err
}

// writeAttachment is writeBeside for the VolumeAttachment that an action names. The function write gets a copy of it. One that is
// gone is no error.
func (r *round) writeAttachment(ctx context.Context, action plan.Action, write func(context.Context, *storagev1.VolumeAttachment) error) error {
	a := r.attachment(action.Target)
	if a == nil {
		return errPlanChanged
	}
	return r.writeBeside(ctx, action.Key(), func(ctx context.Context) error { return client.IgnoreNotFound(write(ctx, a)) })
}

// attachment returns a copy of an attachment of the host, or nil.
func (r *round) attachment(name string) *storagev1.VolumeAttachment {
	for i := range r.state.Attached {
		if r.state.Attached[i].Name == name {
			return r.state.Attached[i].DeepCopy()
		}
	}
	return nil
}

// patch changes an object, unless somebody else has since it was read.
func (r *Reconciler) patch(ctx context.Context, o client.Object, change func(), opts ...client.PatchOption) error {
	base := o.DeepCopyObject().(client.Object)
	change()
	return r.Client.Patch(ctx, o, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}), opts...)
}
