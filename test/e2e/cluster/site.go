// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

// slowDeviceTimeout is the timeout of a hardened site's BMC in seconds. A session takes four, and the one before may
// have been refused.
const slowDeviceTimeout = 15

// checkSite refuses a running lab with another site than the wanted one.
func (s *Cluster) checkSite() error {
	if is := s.Lab.Site(); s.options.Site != "" && s.options.Site != is {
		return fmt.Errorf("lab %q is a %s site, want %s: remove it, or use another name", s.Lab.Name(), is, s.options.Site)
	}
	if s.options.DualStack && !s.Lab.DualStack() {
		return fmt.Errorf("lab %q has no dual stack: remove it, or use another name", s.Lab.Name())
	}
	return nil
}

// checkKubernetes refuses a running lab with another version of Kubernetes than the wanted one.
func (s *Cluster) checkKubernetes() error {
	if s.options.Kubernetes == "" {
		return nil
	}
	want, err := components.FindRelease(s.options.Kubernetes)
	if err == nil && s.Lab.Kubernetes() != want.Version {
		err = fmt.Errorf("lab %q runs Kubernetes %s, want %s: remove it, or use another name", s.Lab.Name(), s.Lab.Kubernetes(), want.Version)
	}
	return err
}

// healthy reports whether an app is guarded and has no problem that Holdfast can see. An app whose probes Holdfast
// cannot reach is not Ready. A cloud site has no FencingProfile.
func (s *Cluster) healthy(g *v1alpha1.GuardedStatefulApp) bool {
	if s.Lab.Site() == lab.CloudSite {
		return ConditionTrue(g.Status.Conditions, v1alpha1.ConditionProtected) && ConditionTrue(g.Status.Conditions, v1alpha1.ConditionApplicationHealthy)
	}
	if s.CanProbeApps() {
		return ConditionTrue(g.Status.Conditions, v1alpha1.ConditionReady)
	}
	return ConditionTrue(g.Status.Conditions, v1alpha1.ConditionProtected) && ConditionTrue(g.Status.Conditions, v1alpha1.ConditionFencingReady)
}

// CanProbeApps reports whether Holdfast can probe apps. The firewall of a hardened site does not allow it.
func (s *Cluster) CanProbeApps() bool { return s.Lab.Site() != lab.HardenedSite }

// CanProbeHosts reports whether Holdfast can reach a host in another way than through the API server: at the kubelet's
// port and its apps, which a hardened site closes to the manager, or through an agent.
func (s *Cluster) CanProbeHosts() bool { return s.CanProbeApps() || s.options.Agents }

// ControlPlaneRights let Holdfast end the Leases of the control plane, as an administrator of a compact cluster would.
const ControlPlaneRights = `
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-control-plane-leases, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-control-plane-leases}
subjects: [{kind: ServiceAccount, name: holdfast-manager, namespace: ` + HoldfastNamespace + `}]
`
