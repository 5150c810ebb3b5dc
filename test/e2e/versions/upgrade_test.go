// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package versions

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

const (
	older, newer = "1.35", "1.36"
	// onlyServer1 ends a message that names only the address of API server 1.
	onlyServer1 = ": 10.90.0.2:6443"
)

// TestUpgrade upgrades two API servers one by one, and takes one back. The controller manager and the kubelets use server 1,
// which is upgraded last and steps back. The timings are the default ones, so that a restart is shorter than a kubelet's Lease.
func TestUpgrade(t *testing.T) {
	onCluster(t, cluster.Options{APIServers: 2, EmulatedVersion: older, Timings: lab.DefaultTimings}, func(s stage) {
		s.awaitCapability(v1alpha1.ReasonNotServed, "")

		s.restart(2, newer)
		s.Must(s.KillHoldfast(s.Ctx))
		s.Must(s.Scale(s.Ctx, cluster.Replicas))
		s.awaitCapability(v1alpha1.ReasonNotServed, onlyServer1)
		s.drain()

		s.restart(1, newer)
		s.awaitCapability(v1alpha1.ReasonServedByAll, "")
		s.wantSecondPod(1, "gated")
		s.wantSecondPod(2, "gated")
		s.drain()

		host, pod := s.ledgerOnFreeHost()
		s.KillKubeletAndHold(host)
		s.Must(s.KillHoldfast(s.Ctx))
		s.restart(1, older)
		s.wantSecondPod(1, "holdfast-u") // either policy for older servers: holdfast-used-claims or holdfast-unwatched-claims
		s.wantSecondPod(2, "gated")
		s.Must(s.Scale(s.Ctx, cluster.Replicas))
		s.awaitCapability(v1alpha1.ReasonNotServed, onlyServer1)
		s.wantSecondPod(1, "[ClaimStillUsed]")
		s.wantHeld(pod)
		s.endHold(host, pod)
		s.drain()

		host, _ = s.ledgerOnFreeHost()
		s.loseHost(host)
	})
}

// restart restarts an API server, and checks that it admits the pod of a guarded StatefulSet from its first moment on.
func (s stage) restart(server int, version string) {
	s.T.Helper()
	s.Must(s.Lab.RestartAPI(s.Ctx, server, version))
	s.T.Logf("API server %d runs as %s", server, version)
	next := podOn(cluster.LedgerName+"-1", "data-"+cluster.LedgerName+"-1")
	s.Must(s.clientOf(server).Create(s.Ctx, next, client.DryRunAll))
}

// awaitCapability waits until a leader reports effective policies, and the condition MutatingPolicies with the reason and the end
// of its message.
func (s stage) awaitCapability(reason, end string) {
	s.T.Helper()
	began := time.Now()
	_, err := s.AwaitConfig(s.Ctx, "the reason "+reason, func(g *v1alpha1.GuardConfig) bool {
		c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionMutatingPolicies)
		return c != nil && c.Reason == reason && strings.HasSuffix(c.Message, end) && g.Status.LastObserved.After(began) &&
			cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionPoliciesEffective)
	})
	s.Must(err)
	s.T.Logf("MutatingPolicies has the reason %s after %s", reason, time.Since(began).Round(time.Second))
}

// drain drains the ledger's node, and waits until the ledger serves elsewhere under guard.
func (s stage) drain() {
	s.T.Helper()
	pod, err := s.CurrentPod(s.Ctx)
	s.Must(err)
	drained, began := mono.Nanoseconds(), time.Now()
	s.Run("drain", pod.Spec.NodeName, "--ignore-daemonsets", "--delete-emptydir-data")
	_, err = s.AwaitAckElsewhere(s.Ctx, pod.Spec.NodeName, drained)
	s.Must(err)
	s.T.Logf("the ledger serves again %s after the drain of %s began", time.Since(began).Round(time.Second), pod.Spec.NodeName)
	s.Run("uncordon", pod.Spec.NodeName)
	s.Must(s.AwaitReady(s.Ctx))
}

// wantSecondPod checks what an API server does with another pod on the ledger's claim: it is "gated", or refused with the words.
func (s stage) wantSecondPod(server int, want string) {
	s.T.Helper()
	pod, got := podOn("backup", s.Claim()), "admitted without a gate"
	if err := s.clientOf(server).Create(s.Ctx, pod, client.DryRunAll); err != nil {
		got = err.Error()
	} else if placement.Gated(pod) {
		got = "gated"
	}
	if got != want && (want == "gated" || !strings.Contains(got, want)) {
		s.T.Errorf("a second pod on API server %d: %s, want %s", server, got, want)
	}
}

func (s stage) clientOf(server int) client.Client {
	s.T.Helper()
	path, err := s.Lab.KubeconfigOf(server)
	s.Must(err)
	config, err := clientcmd.BuildConfigFromFlags("", path)
	s.Must(err)
	api, err := client.New(config, client.Options{})
	s.Must(err)
	return api
}

func podOn(name, claim string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: cluster.Namespace, Name: name}, Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "ledger", Image: "holdfast.dev/lab/ledger:dev"}},
		Volumes:    []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}}}
}
