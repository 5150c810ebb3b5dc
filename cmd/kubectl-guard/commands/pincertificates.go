// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/setup"
)

func newPinCertificates(sh *shell) *cobra.Command {
	return sh.newChange(&cobra.Command{
		Use:   "pin-certificates PROFILE",
		Short: "Trust the certificates that the fence devices of a FencingProfile have shown",
		Long: `Trust the certificates that the fence devices of a FencingProfile have shown to the manager.
The fingerprints are shown first. Compare them with those in the devices' consoles, because Holdfast then sends its passwords there.`,
		Example: "  kubectl guard pin-certificates bmcs",
	}, planPins)
}

func planPins(_ *cobra.Command, c *cluster.Cluster, s *cluster.State, name string) (*change, error) {
	i := slices.IndexFunc(s.Profiles, func(p v1alpha1.FencingProfile) bool { return p.Name == name })
	if i < 0 {
		return nil, cluster.Problemf(cluster.CodeNotFound, "there is no FencingProfile %q: kubectl get fencingprofiles lists them", name)
	}
	profile := &s.Profiles[i]
	certificates := setup.Untrusted(profile)
	switch {
	case profile.Status.ObservedGeneration != profile.Generation:
		return nil, cluster.Problemf(cluster.CodeOther, "the manager has not yet tried the devices of FencingProfile %s: run this again in a few seconds", name)
	case len(certificates) == 0:
		return nil, cluster.Problemf(cluster.CodeNotNeeded, "no device that FencingProfile %s lists has shown a certificate that is not trusted. "+
			"If a device has renewed a certificate that was pinned, remove its option certificateSHA256, and run this again", name)
	}
	ch := &change{answer: "yes", action: cluster.ActionPin, do: func(ctx context.Context) error { return c.Update(ctx, profile) },
		done: "pinned; if the profile comes from git, copy it there, as kubectl guard setup --bmcs now prints it"}
	for _, certificate := range certificates {
		certificate.Pin()
		ch.says = append(ch.says, strings.TrimSpace(fmt.Sprintf("%s  %s  %s", certificate.Fingerprint, certificate.Device, certificate.Node)))
	}
	if slices.ContainsFunc(profile.Status.Readiness, func(h v1alpha1.HostReadiness) bool { return h.Ready != "True" && h.Message == "" }) {
		ch.done += ". The profile is too large to show all certificates at once, so run this again"
	}
	ch.says = append(ch.says, "Holdfast will send the devices' passwords to whoever shows these certificates.")
	return ch, nil
}
