// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// managers selects Holdfast's pods.
var managers = client.MatchingLabels(admission.ManagerLabels())

// ConditionTrue reports whether a condition is True.
func ConditionTrue(conditions []metav1.Condition, kind string) bool {
	return meta.IsStatusConditionTrue(conditions, kind)
}

// PodReady reports whether the pod is Ready and not being deleted.
func PodReady(p *corev1.Pod) bool {
	return p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// NodeReady reports whether the Node is Ready.
func NodeReady(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// leaderOf returns the pod that holds the leader's Lease, and nothing for other Leases.
func leaderOf(l *coordinationv1.Lease) string {
	if l.Namespace != HoldfastNamespace || l.Name != admission.ManagersLease || l.Spec.HolderIdentity == nil {
		return ""
	}
	name, _, _ := strings.Cut(*l.Spec.HolderIdentity, "_")
	return name
}

// Leader returns Holdfast's leading pod.
func (s *Cluster) Leader(ctx context.Context) (*corev1.Pod, error) {
	name, err := s.AwaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	var p corev1.Pod
	return &p, s.Client.Get(ctx, types.NamespacedName{Namespace: HoldfastNamespace, Name: name}, &p)
}

// FreeHost waits for a host without a pod of Holdfast. Terminating pods count: after a host returned, its old pod still
// exists for a moment.
func (s *Cluster) FreeHost(ctx context.Context) (string, error) {
	free := ""
	err := watchUntil(ctx, s.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(HoldfastNamespace), managers}, func(now map[string]*corev1.Pod) bool {
		taken := map[string]bool{}
		for _, p := range now {
			taken[p.Spec.NodeName] = true
		}
		i := slices.IndexFunc(s.hostNames(), func(h string) bool { return !taken[h] })
		if i >= 0 {
			free = s.hostNames()[i]
		}
		return i >= 0
	})
	if err != nil {
		err = fmt.Errorf("every host has a pod of Holdfast; if this persists, create the cluster with more hosts: %w", err)
	}
	return free, err
}

func (s *Cluster) hostNames() []string {
	var names []string
	for _, h := range s.Lab.Hosts() {
		names = append(names, h.Name())
	}
	return names
}

// Scale sets the number of managers and waits until that many are ready. With zero it waits until every pod of Holdfast
// is gone.
func (s *Cluster) Scale(ctx context.Context, replicas int32) error {
	if _, err := s.Kubectl(ctx, "scale", "-n", HoldfastNamespace, "deployment/holdfast-manager", fmt.Sprintf("--replicas=%d", replicas)); err != nil {
		return err
	}
	if replicas > 0 {
		return s.awaitManager(ctx, replicas)
	}
	return watchUntil(ctx, s.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(HoldfastNamespace), managers},
		func(now map[string]*corev1.Pod) bool { return len(now) == 0 })
}

// ProcessOf finds the process of a pod's program on this machine by its command name. Send signals through the returned
// process: it cannot be mistaken for a later one with the same pid.
func (s *Cluster) ProcessOf(pod *corev1.Pod, command string) (process.ID, error) {
	all, err := s.ProcessesOf(pod, command)
	if err != nil {
		return process.ID{}, err
	}
	return all[0], nil
}

// ProcessesOf finds all processes of a pod's program. There is at least one.
func (s *Cluster) ProcessesOf(pod *corev1.Pod, command string) (all []process.ID, err error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		comm, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "comm"))
		if strings.TrimSpace(string(comm)) != command {
			continue
		}
		cgroups, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "cgroup"))
		if strings.Contains(string(cgroups), string(pod.UID)) || strings.Contains(string(cgroups), strings.ReplaceAll(string(pod.UID), "-", "_")) {
			if id, err := process.Find(pid); err == nil { // it may have ended
				all = append(all, id)
			}
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no process %s of pod %s/%s on this machine", command, pod.Namespace, pod.Name)
	}
	return all, nil
}

// Diagnose returns the apps, incidents, pods and Nodes, and the managers' last log lines, for the message of a failed
// test.
func (s *Cluster) Diagnose(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	var out strings.Builder
	for _, args := range [][]string{
		{"get", "nodes,pods", "-A", "-o", "wide"},
		{"get", "statefulsets,deployments,replicasets,pods", "-n", Namespace,
			"-o", "custom-columns=KIND:.kind,NAME:.metadata.name,UID:.metadata.uid,LEAVING:.metadata.deletionTimestamp,OWNERS:.metadata.ownerReferences[*].uid"},
		{"get", "gsa,hi,fp,guardconfig", "-A", "-o", "wide"},
		{"get", "hi", "-o", "yaml"},
		{"get", "gsa", "-A", "-o", "yaml"},
		{"logs", "-n", HoldfastNamespace, "-l", "app.kubernetes.io/component=manager", "--tail=60", "--prefix"},
	} {
		text, _ := s.Kubectl(ctx, args...) // the output contains the error
		fmt.Fprintf(&out, "$ kubectl %s\n%s\n", strings.Join(args, " "), text)
	}
	return out.String()
}
