// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/controllers/power"
)

// maxObjective is the highest objectives.recoverWithinSeconds.
const maxObjective = 86400

// recoveryTime is how long an app may be down after the loss of a host, by the settings. The time that Kubernetes needs
// to start a pod comes on top.
type recoveryTime struct {
	host    string
	seconds int32
	terms   []string
}

func (t *recoveryTime) add(setting string, seconds int32) {
	t.seconds += seconds
	t.terms = append(t.terms, fmt.Sprintf("%s %d", setting, seconds))
}

// recoveryFindings tells if the settings may take longer than objectives.recoverWithinSeconds.
func (r *Reconciler) recoveryFindings(ctx context.Context, s *state) []v1alpha1.Finding {
	o := s.app.Spec.Objectives
	if o == nil || o.RecoverWithinSeconds == nil {
		return nil
	}
	var worst recoveryTime
	for i := range s.guarded.Pods {
		var node corev1.Node
		if err := r.Client.Get(ctx, types.NamespacedName{Name: s.guarded.Pods[i].Spec.NodeName}, &node, client.UnsafeDisableDeepCopy); err != nil {
			continue // the condition FencingReady tells this, and a host without a profile
		}
		if profile, err := inventory.ProfileOf(ctx, r.Client, &node); err == nil {
			if t := s.recoveryTime(profile, &node); t.seconds > worst.seconds {
				worst = t
			}
		}
	}
	if worst.seconds <= *o.RecoverWithinSeconds {
		return nil
	}
	fix := ""
	if worst.seconds <= maxObjective {
		fix = s.patchApp(map[string]any{"objectives": map[string]any{"recoverWithinSeconds": worst.seconds}})
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonRecoveryTooSlow, fix, "after the loss of host %s, the app may be down for %d s (%s), and objectives.recoverWithinSeconds is %d: lower one of these settings, or raise the objective",
		worst.host, worst.seconds, strings.Join(worst.terms, " + "), *o.RecoverWithinSeconds)}
}

// recoveryTime adds up the silence before a host is switched off, every method of its profile in case only the last one
// works, the snapshots, and the start of the application.
func (s *state) recoveryTime(profile *v1alpha1.FencingProfile, node *corev1.Node) recoveryTime {
	t := recoveryTime{host: node.Name}
	setting, silence := "onHostLoss.confirmAfterSeconds", s.app.Spec.OnHostLoss.ConfirmAfterSeconds
	if floor := profile.Spec.Floors.ConfirmAfterSeconds; floor > silence {
		setting, silence = "floors.confirmAfterSeconds of FencingProfile "+profile.Name, floor
	}
	if late := s.config.Spec.LeaseStaleSeconds * 3 / 8; late > silence {
		setting, silence = "3/8 of GuardConfig's leaseStaleSeconds", late
	}
	t.add(setting, silence)
	devices := power.Addresses(profile, node)
	for _, l := range profile.Spec.Levels {
		for _, m := range l.Methods {
			if devices[m.Name] != "" {
				t.add("timeoutSeconds and settleSeconds of method "+m.Name, m.TimeoutSeconds+m.SettleSeconds)
			}
		}
	}
	if p := s.app.Spec.OnHostLoss.RestorePoint; p != nil {
		t.add("onHostLoss.restorePoint.withinSeconds", p.WithinSeconds)
	}
	t.add("health.startupSeconds", s.app.Spec.Health.StartupSeconds)
	return t
}
