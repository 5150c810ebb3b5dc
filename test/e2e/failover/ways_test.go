// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/events"
)

// bypass is a request that would end a hold. It must be refused with a message that contains these words.
type bypass struct {
	name    string
	try     func() error
	refusal []string
}

// checkBypassesRefused tries all bypasses and checks that the pods stay unchanged.
func (s *scenario) checkBypassesRefused(ways []bypass) {
	s.Helper()
	for _, w := range ways {
		if err := w.try(); err == nil {
			s.Errorf("%s was not refused", w.name)
		} else {
			s.checkContains(w.name, err.Error(), w.refusal...)
		}
		s.checkPodsUnchanged(w.name)
	}
	_, err := s.Kubectl(s.waitContext(), "uncordon", s.host.Name()) // drain cordons before it evicts
	s.Must(err)
	for _, p := range s.guardedApps() {
		s.checkScaleToZeroRefused(p)
	}
}

// kubectlFunc returns a bypass that runs kubectl as the administrator.
func (s *scenario) kubectlFunc(args ...string) func() error {
	return func() error {
		_, err := s.Kubectl(s.withTimeout(30*time.Second), args...)
		return err
	}
}

// bypassesWhileHeld are refused while the pod is held. They include graceful deletes.
func bypassesWhileHeld(s *scenario, hi *v1alpha1.HostIncident) []bypass {
	held := []string{"refused", "held by HostIncident " + hi.Name, "may still serve and write", "kubectl describe gsa "}
	override := append(slices.Clone(held), "kubectl guard override")
	ways := []bypass{
		{"kubectl drain", s.kubectlFunc("drain", s.host.Name(), "--pod-selector=app="+cluster.LedgerName, "--timeout=20s"), held},
		{"delete of the incident", s.kubectlFunc("delete", "hi", hi.Name, "--wait=false"), []string{"refused", hi.Name}},
	}
	for _, p := range s.guardedApps() {
		pod := []string{"-n", cluster.Namespace, p.pod.Name}
		ways = append(ways,
			bypass{"kubectl delete of " + p.pod.Name, s.kubectlFunc(append([]string{"delete", "pod"}, pod...)...), override},
			bypass{"graceful delete of " + p.pod.Name, func() error {
				return s.Client.Delete(s.ctx, p.pod, client.GracePeriodSeconds(30))
			}, override},
			bypass{"eviction of " + p.pod.Name, func() error { return s.evict(p, nil) }, held},
			bypass{"eviction at once of " + p.pod.Name, func() error { return s.evict(p, new(int64)) }, held},
		)
		ways = append(ways, podBypasses(s, p, override)...)
	}
	return append(ways, hostBypasses(s)...)
}

// bypassesWithoutHold are refused although no pod is held and Holdfast does not run.
func bypassesWithoutHold(s *scenario) []bypass {
	refused := []string{"refused", "may still be writing"}
	var ways []bypass
	for _, p := range s.guardedApps() {
		ways = append(ways, podBypasses(s, p, refused)...)
	}
	return append(ways, hostBypasses(s)...)
}

// podBypasses delete a pod at once, report it as stopped, or change its guard. A label that is removed is put back instead.
func podBypasses(s *scenario, p testApp, words []string) []bypass {
	now := client.GracePeriodSeconds(0)
	as := func(user string, do func(client.Client) error, groups ...string) func() error {
		return func() error {
			c, err := s.Impersonate(user, groups...)
			s.Must(err)
			return do(c)
		}
	}
	merge := func(sub string, patch string) func() error {
		return func() error {
			to := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.pod.Namespace, Name: p.pod.Name}}
			if sub != "" {
				return s.Client.SubResource(sub).Patch(s.ctx, to, client.RawPatch(types.StrategicMergePatchType, []byte(patch)))
			}
			return s.Client.Patch(s.ctx, to, client.RawPatch(types.MergePatchType, []byte(patch)))
		}
	}
	remove := func(c client.Client) error { return c.Delete(s.ctx, p.pod) }
	stopped := `{"status":{"containerStatuses":[{"name":"ledger","state":{"running":null,"terminated":{"exitCode":0}},"image":"","imageID":"","ready":false,"restartCount":0}]}}`
	pod := p.pod.Name
	return []bypass{
		{"delete at once of " + pod, func() error { return s.Client.Delete(s.ctx, p.pod, now) }, words},
		{"delete of the collection of " + pod, func() error {
			return s.Client.DeleteAllOf(s.ctx, &corev1.Pod{}, client.InNamespace(cluster.Namespace), client.MatchingLabels{"app": p.Name}, now)
		}, words},
		{"delete by the node controller of " + pod, as(taintManager, remove), words},
		{"delete by the garbage collector of pods of " + pod, as("system:serviceaccount:kube-system:pod-garbage-collector", remove), words},
		{"delete by another host's kubelet of " + pod, as("system:node:"+s.otherHost(), func(c client.Client) error { return c.Delete(s.ctx, p.pod, now) }, "system:nodes"), nil},
		{"phase Failed of " + pod, merge("status", `{"status":{"phase":"Failed"}}`), words},
		{"stopped containers of " + pod, merge("status", stopped), words},
		{"changed guard of " + pod, merge("", `{"metadata":{"labels":{"`+v1alpha1.LabelApp+`":"another"}}}`), words},
	}
}

// hostBypasses delete the host's Node or the pods' VolumeAttachments.
func hostBypasses(s *scenario) []bypass {
	ways := []bypass{
		{"kubectl delete node", s.kubectlFunc("delete", "node", s.host.Name()),
			[]string{"refused", "carries guarded pods", "may still be writing", "Drain it first", "kubectl get hi", v1alpha1.AnnotationOverride}},
		{"out-of-service taint", s.kubectlFunc("taint", "node", s.host.Name(), "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"), []string{"refused"}},
		{"our own taint", s.kubectlFunc("taint", "node", s.host.Name(), v1alpha1.TaintFenced+"=:NoExecute"), []string{"refused"}},
	}
	var attachments storagev1.VolumeAttachmentList
	s.Must(s.Client.List(s.ctx, &attachments))
	for _, a := range attachments.Items {
		ours := slices.ContainsFunc(s.guardedApps(), func(p testApp) bool {
			return a.Spec.Source.PersistentVolumeName != nil && *a.Spec.Source.PersistentVolumeName == p.Volume()
		})
		if ours && a.Spec.NodeName == s.host.Name() {
			ways = append(ways, bypass{"delete of the attachment of " + *a.Spec.Source.PersistentVolumeName, func() error { return s.Client.Delete(s.ctx, &a) }, []string{"refused"}})
		}
	}
	return ways
}

// otherHost returns a host other than the scenario's.
func (s *scenario) otherHost() string {
	for _, h := range s.Lab.Hosts() {
		if h.Name() != s.host.Name() {
			return h.Name()
		}
	}
	return ""
}

func (s *scenario) evict(p testApp, grace *int64) error {
	eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: p.pod.Name, Namespace: cluster.Namespace}}
	if grace != nil {
		eviction.DeleteOptions = &metav1.DeleteOptions{GracePeriodSeconds: grace}
	}
	return s.Client.SubResource("eviction").Create(s.ctx, p.pod, eviction)
}

// checkScaleToZeroRefused: the workload can be scaled, but its controller may not delete the pod.
func (s *scenario) checkScaleToZeroRefused(p testApp) {
	s.Helper()
	now, err := p.CurrentPod(s.ctx)
	s.Must(err)
	if now.Labels[v1alpha1.LabelHold] == "" {
		return // an ordinary scale-down: it is not refused, and needs a kubelet
	}
	_, err = s.Kubectl(s.waitContext(), "scale", "-n", cluster.Namespace, p.Workload(), "--replicas=0")
	s.Must(err)
	controller := map[string]string{"StatefulSet": "statefulset", "Deployment": "replicaset"}[p.Kind]
	q := events.ToPod(cluster.Namespace, p.pod.Name)
	q.Verbs, q.User = []string{"delete"}, "system:serviceaccount:kube-system:"+controller+"-controller"
	s.poll("the "+controller+" controller to try "+p.pod.Name, func() (bool, error) {
		found, err := s.Requests(s.faultAt, q)
		for _, r := range found {
			if r.Code/100 != 4 {
				s.Errorf("the controller was not refused: %s", r)
			}
		}
		return len(found) > 0, err
	})
	s.checkPodsUnchanged("a scale to nothing")
	_, err = s.Kubectl(s.waitContext(), "scale", "-n", cluster.Namespace, p.Workload(), "--replicas=1")
	s.Must(err)
}
