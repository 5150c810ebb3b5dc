// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

const namespace = "databases"

// server is an API server that emulates Kubernetes 1.35.
type server struct{ *envtest.Cluster }

// start returns a server on which the policies are in force. lists are the annotations of the namespace. The caller stops it.
func start(ctx context.Context, apps int, lists map[string]string, policies []client.Object) (*server, error) {
	cluster, err := envtest.Start(ctx, "emulated-version=1.35")
	if err != nil {
		return nil, err
	}
	s := &server{cluster}
	if err := s.fill(ctx, apps, lists, policies); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// fill creates the policies last, because the earlier ones would take minutes to admit the pods. The first pod is held, so that a
// refusal shows when they are in force.
func (s *server) fill(ctx context.Context, apps int, lists map[string]string, policies []client.Object) error {
	objects := []client.Object{
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace, Annotations: lists}},
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: admission.DefaultNamespace}},
		&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: admission.DefaultNamespace, Name: admission.ManagersLease},
			Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: time.Now().Add(24 * time.Hour)}}},
	}
	for i := range apps {
		pod := podOn(appName(i)+"-0", "data-"+appName(i)+"-0")
		pod.Labels = map[string]string{v1alpha1.LabelApp: appName(i)}
		pod.Spec.NodeName = fmt.Sprintf("node-%d", i%50)
		if i == 0 {
			pod.Labels[v1alpha1.LabelHold] = "node-0-boot"
		}
		objects = append(objects, pod)
	}
	for _, o := range append(objects, policies...) {
		if err := s.Client.Create(ctx, o); err != nil {
			return fmt.Errorf("create %s: %w", o.GetName(), err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return await.Every(ctx, time.Second, "the policies to be in force", func() (bool, error) {
		beside := s.Client.Create(ctx, podOn("backup", "data-"+appName(0)+"-0"), client.DryRunAll)
		deleted := s.Client.Delete(ctx, podOn(appName(1)+"-0", ""), client.GracePeriodSeconds(0), client.DryRunAll) // the last policy refuses it
		return isRefusal(beside) && isRefusal(deleted), nil
	})
}

// isRefusal reports whether a rule of Holdfast has refused a request. A policy that could not be evaluated does not count.
func isRefusal(err error) bool {
	return err != nil && strings.Contains(err.Error(), "denied request: [")
}

// cost returns the mean of several dry runs, after one that does not count.
func (s *server) cost(ctx context.Context, pod *corev1.Pod, rounds int) (c cost, err error) {
	var began time.Duration
	for round := range rounds + 1 {
		err := s.Client.Create(ctx, pod.DeepCopy(), client.DryRunAll)
		c.refused = isRefusal(err)
		if err != nil && !c.refused {
			return c, fmt.Errorf("create pod %s: %w", pod.Name, err)
		}
		if round == 0 {
			if began, err = s.cpuTime(ctx); err != nil {
				return c, err
			}
		}
	}
	ended, err := s.cpuTime(ctx)
	c.cpu = (ended - began) / time.Duration(rounds)
	return c, err
}

// cpuTime returns what the server's process has used so far.
func (s *server) cpuTime(ctx context.Context) (time.Duration, error) {
	api, err := discovery.NewDiscoveryClientForConfig(s.Config)
	if err != nil {
		return 0, err
	}
	metrics, err := api.RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return 0, fmt.Errorf("read the API server's metrics: %w", err)
	}
	for line := range strings.Lines(string(metrics)) {
		if value, found := strings.CutPrefix(line, "process_cpu_seconds_total "); found {
			seconds, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			return time.Duration(seconds * float64(time.Second)), err
		}
	}
	return 0, errors.New("the API server has no metric process_cpu_seconds_total")
}

// podOn returns a pod that writes to a claim. Like most pods, it has a further volume.
func podOn(name, claim string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "db", Image: "db", VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}}},
		Volumes: []corev1.Volume{
			{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}},
			{Name: "tmp", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		}}}
}
