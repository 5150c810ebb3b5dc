// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// attestation has the flags of attest.
type attestation struct {
	reason, confirmsOff      string
	returnedAs               string
	machineRemoved, override bool
	expires                  time.Duration
}

func newAttest(sh *shell) *cobra.Command {
	var a attestation
	cmd := &cobra.Command{
		Use:   "attest NODE --reason TEXT",
		Short: "State that a node is dead, where no fence device can prove it",
		Long: `State that a node is dead, where no fence device can prove it. If you are wrong, two writers run.

First see for yourself that the machine has no power and will get none. A node that nobody can reach is not dead.

The command also succeeds if the attestation cannot count, for example because of minimumProof. Its last line then says why.`,
		Example:           `  kubectl guard attest node-3 --override --reason "Power supply burnt, both cords pulled at 14:05, ticket 4711"`,
		ValidArgsFunction: sh.complete((*cluster.State).Hosts),
	}
	cmd.Flags().StringVar(&a.reason, "reason", "", "how you know, in 20 to 1024 characters")
	cmd.Flags().StringVar(&a.confirmsOff, "confirms-off", "", "an Off command after which you saw the machine off, as kubectl guard explain shows it")
	cmd.Flags().BoolVar(&a.machineRemoved, "machine-removed", false, "the machine will never run again: it is scrapped, stolen, or has another mainboard")
	cmd.Flags().StringVar(&a.returnedAs, "returned-as", "", "the Node as which the same machine has registered after a reboot; the machine then stays on")
	cmd.Flags().BoolVar(&a.override, "override", false, "count for this incident whatever minimumProof says; needs the verb override, as in the ClusterRole holdfast-on-call")
	cmd.Flags().DurationVar(&a.expires, "expires", time.Hour, "how long this counts, from 1m to 24h")
	return sh.newChange(cmd, func(cmd *cobra.Command, c *cluster.Cluster, s *cluster.State, name string) (*change, error) {
		h, err := s.FindIncident(name)
		if err != nil {
			return nil, err
		}
		if err := a.check(h); err != nil {
			return nil, err
		}
		return a.plan(cmd.Context(), c, h), nil
	})
}

func (a attestation) check(h *v1alpha1.HostIncident) error {
	length := utf8.RuneCountInString(a.reason)
	switch {
	case h.Status.Step.Over():
		return cluster.Problemf(cluster.CodeNotNeeded, "node %s has no open incident, so there is nothing to attest", h.Spec.NodeName)
	case length < 20 || length > 1024:
		return cluster.Problemf(cluster.CodeUsage, "--reason has %d characters: say in 20 to 1024 how you know that the machine is off, and what keeps it off", length)
	case a.expires < time.Minute || a.expires > 24*time.Hour:
		return cluster.Problemf(cluster.CodeUsage, "--expires %s is not between 1m and 24h", a.expires)
	case a.returnedAs != "" && (a.machineRemoved || a.confirmsOff != ""):
		return cluster.Problemf(cluster.CodeUsage, "--returned-as says that the machine runs: leave out --machine-removed and --confirms-off")
	case a.returnedAs == h.Spec.NodeName:
		return cluster.Problemf(cluster.CodeUsage, "--returned-as has the old name: give the new one, which kubectl guard explain %s shows", h.Name)
	case a.confirmsOff != "" && !slices.ContainsFunc(h.Status.Attempts, func(t v1alpha1.Attempt) bool { return h.Name+"/"+t.ID == a.confirmsOff }):
		return cluster.Problemf(cluster.CodeNotFound, "there is no Off command %q: kubectl guard explain %s shows it", a.confirmsOff, h.Name)
	}
	return nil
}

func (a attestation) plan(ctx context.Context, c *cluster.Cluster, h *v1alpha1.HostIncident) *change {
	says := []string{
		fmt.Sprintf("You state that node %s is dead, in its boot %s.", h.Spec.NodeName, h.Spec.BootID),
		"These pods then start elsewhere, and if the machine still runs, two writers damage their volumes: " + podsOf(h),
		"This counts only while the node shows no life, and no fence device reads On.",
	}
	if a.returnedAs != "" {
		says = []string{
			fmt.Sprintf("You state that node %s has ended its boot %s, and that the same machine is node %s now.", h.Spec.NodeName, h.Spec.BootID, a.returnedAs),
			"These pods then start elsewhere, and if that node is a clone and the first machine still runs, two writers damage their volumes: " + podsOf(h),
		}
	}
	if s := cluster.RefusesAttestations(h); s != nil && a.override {
		says = append(says, fmt.Sprintf("For this incident, it overrides minimumProof: %s of %s.", s.Value, strings.Join(s.By, ", ")))
	}
	done := "attested; kubectl guard status shows what follows"
	if why := a.whyNotCounted(ctx, c, h); why != "" {
		says = append(says, "It cannot count "+why)
		done = "attested, but it cannot count " + why
	}
	return &change{says: says, answer: h.Spec.NodeName, action: cluster.ActionAttest, done: done,
		do: func(ctx context.Context) error { return a.create(ctx, c, h) }}
}

// whyNotCounted completes the words "it cannot count". It is empty if nothing is known that waiting would not change.
func (a attestation) whyNotCounted(ctx context.Context, c *cluster.Cluster, h *v1alpha1.HostIncident) string {
	next := "To see what to do, run kubectl describe hi " + h.Name
	if (evidence.Journal{Distrusted: h.Status.Distrusted}).AttestationRefuted() {
		return "in this incident, because the node showed life after an earlier attestation. " + next
	}
	if a.returnedAs == "" && apierrors.IsNotFound(c.Get(ctx, client.ObjectKey{Name: h.Spec.NodeName}, &corev1.Node{})) {
		return "while Node " + h.Spec.NodeName + " does not exist. " + next
	}
	despiteSettings := a.override || a.machineRemoved || a.confirmsOff != ""
	if s := cluster.RefusesAttestations(h); s != nil && !despiteSettings {
		return fmt.Sprintf("where minimumProof is %s, as set by %s. Add --override, or set Attested in each app that is to move, and in the node's FencingProfile.",
			s.Value, strings.Join(s.By, ", "))
	}
	return ""
}

func (a attestation) create(ctx context.Context, c *cluster.Cluster, h *v1alpha1.HostIncident) error {
	o := a.object(h)
	strict := client.FieldValidation(metav1.FieldValidationStrict) // an older definition would drop fields
	if !a.override {
		return c.Create(ctx, o, strict)
	}
	var self authenticationv1.SelfSubjectReview
	if err := c.Create(ctx, &self); err != nil {
		return err
	}
	o.Spec.Override = &v1alpha1.AttestationOverride{Incident: h.Name, User: self.Status.UserInfo.Username}
	return c.Create(ctx, o, strict)
}

func (a attestation) object(h *v1alpha1.HostIncident) *v1alpha1.HostAttestation {
	o := &v1alpha1.HostAttestation{
		ObjectMeta: metav1.ObjectMeta{GenerateName: h.Spec.NodeName + "-"},
		Spec: v1alpha1.HostAttestationSpec{NodeName: h.Spec.NodeName, BootID: h.Spec.BootID, Reason: a.reason, ConfirmsOff: a.confirmsOff,
			ReturnedAs:       a.returnedAs,
			ExpiresInSeconds: int32(a.expires.Seconds())}, //nolint:gosec // a day at most
	}
	if a.machineRemoved {
		o.Spec.MachineRemoved = h.Spec.SystemUUID
	}
	return o
}
