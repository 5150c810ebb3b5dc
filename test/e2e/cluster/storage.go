// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// checkClasses refuses a running lab without a wanted class of volumes.
func (s *Cluster) checkClasses() error {
	for _, class := range s.options.Storage {
		if !slices.Contains(s.Lab.Classes(), class) {
			return fmt.Errorf("lab %q was not made with --storage %s: remove it, or use another name", s.Lab.Name(), class)
		}
	}
	return nil
}

// storageRights bind the roles for what follows a proof, as an administrator would.
const storageRights = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: holdfast-blocklist}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-blocklist}
subjects: [{kind: ServiceAccount, name: holdfast-manager, namespace: ` + HoldfastNamespace + `}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: holdfast-csi-leases, namespace: ` + lab.StorageNamespace + `}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-csi-leases}
subjects: [{kind: ServiceAccount, name: holdfast-manager, namespace: ` + HoldfastNamespace + `}]
`

// AwaitStorageClients waits until Holdfast has recorded the host's address at Ceph in this boot. It bans no other.
func (s *Cluster) AwaitStorageClients(ctx context.Context, host *lab.Host) error {
	boot, err := host.BootID()
	if err != nil {
		return err
	}
	_, err = s.AwaitNode(ctx, host.Name(), "the record of "+host.Name()+"'s storage clients", func(n *corev1.Node) bool {
		record := n.Annotations[v1alpha1.AnnotationStorageClients]
		return strings.Contains(record, boot) && strings.Contains(record, host.Address())
	})
	return err
}

// SplitHosts returns the hosts that have a manager, and the others.
func (s *Cluster) SplitHosts(ctx context.Context) (withManager, others []*lab.Host, err error) {
	var pods corev1.PodList
	if err := s.Client.List(ctx, &pods, client.InNamespace(HoldfastNamespace), managers); err != nil {
		return nil, nil, err
	}
	for _, h := range s.Lab.Hosts() {
		if slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.Spec.NodeName == h.Name() && p.DeletionTimestamp == nil }) {
			withManager = append(withManager, h)
		} else {
			others = append(others, h)
		}
	}
	return withManager, others, nil
}

// Prefer returns a Placement for a pod that runs on its home if it can, and otherwise on a refuge.
func Prefer(home *lab.Host, refuges []*lab.Host) string {
	names := []string{home.Name()}
	for _, h := range refuges {
		names = append(names, h.Name())
	}
	const term = "{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%s]}]}"
	return fmt.Sprintf("affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: ["+term+
		"]}, preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: "+term+"}]}}", strings.Join(names, ", "), home.Name())
}

// SendHome replaces the app's pod unless it is on the host that it prefers, and returns it once the client is served
// there. Unlike MoveApps it cordons nothing, so other apps can fail over meanwhile.
func (a *App) SendHome(ctx context.Context, home *lab.Host) (*corev1.Pod, error) {
	pod, err := a.CurrentPod(ctx)
	if err != nil {
		return nil, err
	}
	placed := []*corev1.Pod{pod}
	if pod.Spec.NodeName != home.Name() {
		err = a.cluster.movePods(ctx, home.Name(), []*App{a}, placed, []int{0})
	}
	if err == nil && !a.Unguarded {
		err = a.AwaitReady(ctx)
	}
	return placed[0], err
}

const detachProfile = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: FencingProfile
metadata: {name: detach}
spec:
  minimumProof: Detached
  nodeSelector: {matchLabels: {kubernetes.io/hostname: %s}}
  levels: [{methods: [{name: detach, detach: {drivers: [%s]}}]}]
`

// FenceByDetach leaves the host without a fence device, and makes detaching its enforcing volumes the only method.
func (s *Cluster) FenceByDetach(ctx context.Context, host *lab.Host) error {
	but := fmt.Sprintf(`{"spec":{"nodeSelector":{"matchExpressions":[{"key":%q,"operator":"NotIn","values":[%q]}]}}}`, corev1.LabelHostname, host.Name())
	if _, err := s.Kubectl(ctx, "patch", "fencingprofile", "lab", "--type=merge", "-p", but); err != nil {
		return err
	}
	return s.Apply(ctx, fmt.Appendf(nil, detachProfile, host.Name(), lab.Driver("enforcing")))
}

// BringBack switches a host on, and waits until it is Ready in this boot, without taints and without an open incident.
func (s *Cluster) BringBack(ctx context.Context, host *lab.Host) error {
	if err := host.PowerOn(ctx); err != nil {
		return err
	}
	boot, err := host.BootID()
	if err != nil {
		return err
	}
	if _, err := s.AwaitNode(ctx, host.Name(), host.Name()+" to be back", func(n *corev1.Node) bool {
		return NodeReady(n) && n.Status.NodeInfo.BootID == boot && !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key != lab.GuestKey })
	}); err != nil {
		return err
	}
	return s.AwaitNoOpenIncident(ctx, slices.DeleteFunc(s.hostNames(), func(name string) bool { return name == host.Name() })...)
}

// Ack is an acknowledgement that the client has got, with the host that gave it.
type Ack struct {
	mono.Stamp
	Host string `json:"host"`
}

// AwaitAckElsewhere returns the first acknowledgement after a moment that is not from the host.
func (a *App) AwaitAckElsewhere(ctx context.Context, host string, since int64) (first Ack, err error) {
	err = await.Every(ctx, time.Second, a.Name+" to acknowledge a write on another host than "+host, func() (bool, error) {
		err := jsonl.Scan(a.acks, func(line []byte) error {
			if first.Host != "" || strings.Contains(string(line), `"host":"`+host+`"`) {
				return nil
			}
			ack, err := decode[Ack](line)
			if ack.Mono > since {
				first = ack
			}
			return err
		})
		return first.Host != "", err
	})
	return first, err
}

// checkOnCeph checks copies of the acknowledgements and of the ledger. They are made in this order, because otherwise a
// line that is acknowledged in between would seem lost.
func (a *App) checkOnCeph(ctx context.Context) (LedgerReport, error) {
	acks, ledger := a.acks+".copy", filepath.Join(filepath.Dir(a.acks), "ledger.copy")
	text, err := os.ReadFile(a.acks)
	if err != nil {
		return LedgerReport{}, err
	}
	if err := errors.Join(os.WriteFile(acks, text, 0o644), a.cluster.Lab.CopyFromCeph(ctx, a.Volume(), "ledger", ledger)); err != nil {
		return LedgerReport{}, err
	}
	return a.cluster.runLedgerCheck(ctx, "--ledger", ledger, "--acks", acks)
}

// AwaitProof returns the proof of an open incident of the host.
func (s *Cluster) AwaitProof(ctx context.Context, host string) (*v1alpha1.Proof, error) {
	incident, err := s.AwaitIncident(ctx, host, "a proof for "+host, func(i *v1alpha1.HostIncident) bool {
		return i.Status.Proof != nil && !i.Status.Step.Over()
	})
	if err != nil {
		return nil, err
	}
	return incident.Status.Proof, nil
}
