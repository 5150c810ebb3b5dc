// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package drill tests the fence devices of a host, on request or by schedule. The host is drained, and its own system
// shuts it down. The device that turns off then is the host's. Only that one is commanded, read and switched on again, so
// a wrong entry in a FencingProfile is found without switching off another machine. See docs/runbooks/drill.md.
package drill

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/retry"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/controllers/power"
)

const (
	// stepTimeout is how long pods may take to leave, the host to shut down, and again to come back.
	stepTimeout = 15 * time.Minute
	// lookEvery is the interval between two looks at the host.
	lookEvery = 5 * time.Second
)

// Agents shut their hosts down. An [agentclient.Agents] implements it.
type Agents interface {
	// Knows reports whether a host has an agent.
	Knows(host string) bool
	// PowerOff returns wire.ErrNothingDone if the host will not shut down.
	PowerOff(ctx context.Context, host string, request wire.PowerOffRequest) error
}

// Reconciler carries out the drills of FencingProfiles.
type Reconciler struct {
	Client client.Client
	// Live reads past the cache.
	Live    client.Reader
	Devices *power.Devices
	Agents  Agents
	Clock   *observation.Clock
	Events  events.EventRecorder

	mu      sync.Mutex
	silence map[string]silence // by Node
}

// SetupWithManager registers the controller.
func (r *Reconciler) SetupWithManager(mgr ctrl.Manager) error {
	changed := predicate.Or[client.Object](predicate.GenerationChangedPredicate{}, predicate.AnnotationChangedPredicate{})
	return ctrl.NewControllerManagedBy(mgr).Named("drill").
		For(&v1alpha1.FencingProfile{}, builder.WithPredicates(changed)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var p v1alpha1.FencingProfile
	if err := r.Live.Get(ctx, req.NamespacedName, &p); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	before := p.Status.Drill.DeepCopy()
	if err := r.next(ctx, &p); err != nil {
		return ctrl.Result{}, err
	}
	d := p.Status.Drill
	if !reflect.DeepEqual(before, d) {
		if err := r.save(ctx, &p); err != nil {
			return ctrl.Result{}, err
		}
		if before == nil || before.Step != d.Step || before.Request != d.Request {
			r.report(&p)
		}
	}
	switch {
	case d != nil && (d.FinishedAt == nil || d.Cordoned):
		return ctrl.Result{RequeueAfter: lookEvery}, nil
	case p.Spec.Drills != nil:
		return ctrl.Result{RequeueAfter: scheduleEvery}, nil
	default:
		return ctrl.Result{}, nil
	}
}

// next takes the next step of the present drill, or begins one.
func (r *Reconciler) next(ctx context.Context, p *v1alpha1.FencingProfile) error {
	d, request := p.Status.Drill, p.Annotations[v1alpha1.AnnotationDrill]
	switch {
	case d != nil && d.Step == v1alpha1.DrillDraining && (d.Request != request || d.Scheduled && p.Spec.Drills == nil):
		r.end(p, errors.New("the request was changed or withdrawn before the host was shut down"))
		return nil
	case d != nil && (d.FinishedAt == nil || d.Cordoned):
		return r.advance(ctx, p)
	case request != "" && (d == nil || d.Request != request):
		return r.startRequested(ctx, p, request)
	default:
		return r.startScheduled(ctx, p)
	}
}

// startRequested begins the drill that the annotation asks for, or records why it is refused.
func (r *Reconciler) startRequested(ctx context.Context, p *v1alpha1.FencingProfile, request string) error {
	name, _, _ := strings.Cut(strings.TrimSpace(request), " ")
	var node corev1.Node
	err := r.Live.Get(ctx, client.ObjectKey{Name: name}, &node)
	var refused error
	switch {
	case apierrors.IsNotFound(err):
		refused = fmt.Errorf("there is no Node %q: write its name into annotation %s", name, v1alpha1.AnnotationDrill)
	case err != nil:
		return err
	default:
		if refused, err = r.whyRefused(ctx, p, &node); err != nil {
			return err
		}
	}
	if refused == nil {
		r.start(p, &node, false)
		return nil
	}
	now := metav1.Time{Time: r.Clock.Now()}
	p.Status.Drill = &v1alpha1.Drill{Request: request, NodeName: name, Step: v1alpha1.DrillRefused, Message: refused.Error(), StartedAt: now, StepAt: now, FinishedAt: &now}
	return nil
}

// save writes the parts of the status that belong to drills. Devices may have been commanded meanwhile, so a conflict
// with the regular checks must not repeat the step.
func (r *Reconciler) save(ctx context.Context, p *v1alpha1.FencingProfile) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		var now v1alpha1.FencingProfile
		if err := r.Live.Get(ctx, client.ObjectKeyFromObject(p), &now); err != nil {
			return err
		}
		now.Status.Drill, now.Status.Verified, now.Status.LastDrill, now.Status.DrillFailedAt = p.Status.Drill, p.Status.Verified, p.Status.LastDrill, p.Status.DrillFailedAt
		return r.Client.Status().Update(ctx, &now)
	})
}

// advance looks at the host and takes the next step, if it is time for it.
func (r *Reconciler) advance(ctx context.Context, p *v1alpha1.FencingProfile) error {
	d := p.Status.Drill
	var node corev1.Node
	if err := r.Live.Get(ctx, client.ObjectKey{Name: d.NodeName}, &node); apierrors.IsNotFound(err) {
		d.Cordoned = false
		r.end(p, errors.New("the Node was deleted during the drill"))
		return nil
	} else if err != nil {
		return err
	}
	switch {
	case d.FinishedAt != nil: // it takes pods again
		d.Cordoned = false
		return r.setUnschedulable(ctx, &node, false)
	case d.Step == v1alpha1.DrillDraining:
		return r.drain(ctx, p, &node)
	case d.Step == v1alpha1.DrillAwaitingShutdown:
		return r.awaitShutdown(ctx, p, &node)
	case d.Step == v1alpha1.DrillTesting: // the leader stopped meanwhile, or could not write the result
		err := r.switchOn(ctx, r.Devices.ForHost(ctx, p, &node, node.Status.NodeInfo.SystemUUID))
		r.end(p, errors.Join(errors.New("the test was interrupted. Ask for another drill"), err))
		return nil
	default:
		r.awaitReturn(p, &node)
		return nil
	}
}

// end records how the drill ended.
func (r *Reconciler) end(p *v1alpha1.FencingProfile, failure error) {
	now := metav1.Time{Time: r.Clock.Now()}
	d := p.Status.Drill
	d.FinishedAt = &now
	if failure != nil {
		d.Message = failure.Error()
		if d.Step == v1alpha1.DrillDraining {
			d.Step = v1alpha1.DrillRefused // the host was not shut down
		} else {
			d.Step, p.Status.DrillFailedAt = v1alpha1.DrillFailed, &now
		}
		return
	}
	d.Step, d.Message = v1alpha1.DrillPassed, fmt.Sprintf("the devices of host %s switch it off and on", d.NodeName)
	if !d.Cordoned {
		d.Message += ". It takes pods again after: kubectl uncordon " + d.NodeName
	}
	p.Status.LastDrill, p.Status.DrillFailedAt = &now, nil
}

// begin records the begin of a step.
func (r *Reconciler) begin(d *v1alpha1.Drill, step v1alpha1.DrillStep, message string) {
	d.Step, d.StepAt, d.Message = step, metav1.Time{Time: r.Clock.Now()}, message
}

// expired reports whether the step takes too long.
func (r *Reconciler) expired(d *v1alpha1.Drill) bool {
	return r.Clock.Since(d.StepAt.Time) > stepTimeout
}

func (r *Reconciler) report(p *v1alpha1.FencingProfile) {
	kind, reason := corev1.EventTypeNormal, "Drill"+string(p.Status.Drill.Step)
	if s := p.Status.Drill.Step; s == v1alpha1.DrillFailed || s == v1alpha1.DrillRefused {
		kind = corev1.EventTypeWarning
	}
	r.Events.Eventf(p, nil, kind, reason, "Drill", "host %s: %s", p.Status.Drill.NodeName, p.Status.Drill.Message)
}
