// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/permit"
	"github.com/holdfast-dev/holdfast/internal/cluster/eviction"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// act carries out the action of a plan whose journal is written.
func (r *Reconciler) act(ctx context.Context, s *state, todo drill.Plan) error {
	if d := s.profile.Status.Drill; d != nil && d.Step == v1alpha1.DrillDraining {
		if err := r.cordon(ctx, s); err != nil {
			return fmt.Errorf("cordon node %s: %w", s.node.Name, err)
		}
	}
	began, key, failure := r.Clock.Instant(), "", ""
	switch todo.Action {
	case "":
		return nil
	case drill.Evict:
		return r.evict(ctx, s)
	case drill.ShutDown:
		grant, err := s.drill.ForPermit(s.host.BootID).ShutDown()
		if err == nil {
			err = r.shutDown(ctx, grant, s.profile.Name)
		}
		if err != nil {
			failure = err.Error()
		}
	default:
		m := todo.Methods[todo.Method]
		key = methodKey(m.Host, m.Name)
		if result := r.command(ctx, s, todo, s.devices[key]); result.State != evidence.AttemptAccepted && !result.Needless {
			failure = "method " + m.Name + ": " + result.Message
		}
	}
	s.calls[string(todo.Action)+key] = call{at: r.Clock.Instant(), took: r.Clock.Instant().Sub(began), failure: failure}
	return nil
}

// shutDown has the host's agent shut it down. It returns an error only if the host will not: after a lost answer it may.
func (r *Reconciler) shutDown(ctx context.Context, grant permit.Shutdown, profile string) error {
	err := r.Agents.PowerOff(ctx, grant.Node(), wire.PowerOffRequest{BootID: grant.BootID(), Reason: "drill of FencingProfile " + profile})
	if errors.Is(err, wire.ErrNothingDone) {
		return err
	}
	return nil
}

// command gives the plan's command to a device, if the permit allows it. The permit gets the method as it was read and journalled,
// and not as the plan has changed it.
func (r *Reconciler) command(ctx context.Context, s *state, todo drill.Plan, dev power.Device) power.Result {
	drilled, device := s.drill.ForPermit(s.host.BootID), s.drill.Methods[todo.Method].ForPermit()
	if todo.Action == drill.SwitchOn {
		grant, refusal := drilled.PowerOn(device)
		if refusal != nil {
			return power.Withdraw(refusal)
		}
		return r.Devices.SwitchOn(ctx, dev, grant)
	}
	grant, refusal := drilled.Cut(device)
	if refusal != nil {
		return power.Withdraw(refusal)
	}
	ctx, cancel := context.WithTimeout(ctx, memory.SessionPause+dev.Timeout) // another leader waits for longer
	defer cancel()
	return r.Devices.SwitchOff(ctx, dev, power.OffOrder{Permit: grant, LastCheck: func(ctx context.Context) error {
		fresh := *s
		if err := r.gatherHost(ctx, &fresh); err != nil {
			return power.NotCommandedError{Why: err}
		}
		fresh.drill.Methods = s.drill.Methods
		if again := drill.Decide(fresh.drill); again.Action != todo.Action {
			return power.NotCommandedError{Why: errors.New("the node has changed since the decision")}
		}
		return nil
	}})
}

// evict tries every pod. The next gather finds out which of them are refused.
func (r *Reconciler) evict(ctx context.Context, s *state) (failed error) {
	for i := range s.pods {
		if err := eviction.Evict(ctx, r.Client, &s.pods[i], false); !errors.Is(err, eviction.ErrNotEvicted) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// cordon keeps new pods off the host, and notes on its Node who has done that and for which request.
func (r *Reconciler) cordon(ctx context.Context, s *state) error {
	before, d := s.node.DeepCopy(), s.profile.Status.Drill
	if !s.node.Spec.Unschedulable || d.Cordoned {
		s.node.Spec.Unschedulable = true
		metav1.SetMetaDataAnnotation(&s.node.ObjectMeta, v1alpha1.AnnotationCordonedBy, s.profile.Name)
	}
	if !d.Scheduled {
		metav1.SetMetaDataAnnotation(&s.node.ObjectMeta, v1alpha1.AnnotationDrillTaken, d.Request)
	}
	return r.patch(ctx, s.node, before)
}

// uncordon lets the hosts take pods again that a drill of the profile has cordoned, unless that drill is still open.
// It notes failed writes in the state.
func (r *Reconciler) uncordon(ctx context.Context, s *state) error {
	p := s.profile
	var nodes corev1.NodeList
	if err := r.Client.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return err
	}
	d := cmp.Or(p.Status.Drill, &v1alpha1.Drill{})
	for i := range nodes.Items {
		before := &nodes.Items[i]
		drilled := before.Name == d.NodeName
		if drilled && isOpen(d) || before.Annotations[v1alpha1.AnnotationCordonedBy] != p.Name && (!drilled || !d.Cordoned) {
			continue
		}
		// The cache may not show the cordon yet, so the patch does not depend on it.
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:null}},"spec":{"unschedulable":null}}`, v1alpha1.AnnotationCordonedBy)
		err := r.Client.Patch(ctx, before.DeepCopy(), client.RawPatch(types.MergePatchType, patch))
		if client.IgnoreNotFound(err) != nil && r.mayBeCordoned(ctx, before.Name) {
			s.stillCordoned = errors.Join(s.stillCordoned, fmt.Errorf("uncordon node %s: %w", before.Name, err))
		}
	}
	return nil
}

// mayBeCordoned is false if the API server shows that there is nothing to undo, as when the cordon was refused too.
func (r *Reconciler) mayBeCordoned(ctx context.Context, name string) bool {
	var node corev1.Node
	err := r.Live.Get(ctx, client.ObjectKey{Name: name}, &node)
	return err != nil || node.Spec.Unschedulable || node.Annotations[v1alpha1.AnnotationCordonedBy] != ""
}

// patch writes the difference between two versions of an object, if there is one and the object exists.
func (r *Reconciler) patch(ctx context.Context, now, before client.Object) error {
	if equality.Semantic.DeepEqual(now, before) {
		return nil
	}
	return client.IgnoreNotFound(r.Client.Patch(ctx, now, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})))
}
