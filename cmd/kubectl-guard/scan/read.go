// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package scan reads the workloads of a cluster that have claims, and says what the failure of a host would do to them. It needs
// no Holdfast in the cluster.
package scan

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// Found is what a scan has found.
type Found struct {
	*stateful.Survey
	// Namespace is the only one that was read. It is empty for all.
	Namespace string
	// Warnings say what the caller may not read, and what is unknown because of that.
	Warnings []string
	sharing
	// unattached has the CSI drivers that attach nothing.
	unattached map[string]bool
}

// reader has the objects of one scan.
type reader struct {
	client.Client
	found Found
	// objects has only the pods with claims, and hosts are those of all pods.
	objects     stateful.Objects
	hosts       sets.Set[string]
	replicaSets map[client.ObjectKey]metav1.Object
}

// Read returns the workloads of a namespace, or of all if it is empty.
func Read(ctx context.Context, c client.Client, namespace string) (*Found, error) {
	r := &reader{Client: c, found: Found{Namespace: namespace, unattached: map[string]bool{}}, hosts: sets.New[string](),
		replicaSets: map[client.ObjectKey]metav1.Object{}}
	for _, step := range []func(context.Context) error{r.readWorkloads, r.readStorage, r.survey, r.readSharing} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return &r.found, nil
}

func (r *reader) survey(ctx context.Context) (err error) {
	r.objects.Owner = func(namespace string, ref metav1.OwnerReference) (stateful.Owner, error) {
		return r.owner(ctx, namespace, ref)
	}
	r.found.Survey, err = r.objects.Survey()
	return err
}

func (r *reader) readWorkloads(ctx context.Context) error {
	var claims corev1.PersistentVolumeClaimList
	var statefulSets appsv1.StatefulSetList
	var deployments appsv1.DeploymentList
	var replicaSets metav1.PartialObjectMetadataList
	replicaSets.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSetList"))
	within := client.InNamespace(r.found.Namespace)
	for _, kind := range []struct {
		name string
		read func() error
	}{
		{"pods", func() error { return cluster.Each(ctx, r, &corev1.PodList{}, r.addPod, within) }},
		{"PersistentVolumeClaims", func() error { return r.List(ctx, &claims, within) }},
		{"StatefulSets", func() error { return r.List(ctx, &statefulSets, within) }},
		{"Deployments", func() error { return r.List(ctx, &deployments, within) }},
		{"ReplicaSets", func() error { return r.List(ctx, &replicaSets, within) }},
	} {
		err := kind.read()
		if apierrors.IsForbidden(err) {
			return cluster.Problemf(cluster.CodeForbidden, "you may not list %s in %s: choose a namespace of yours with -n, or ask an administrator for the ClusterRole view", kind.name, r.found.Where())
		}
		if err != nil {
			return cluster.Explain("list "+kind.name, err)
		}
	}
	r.objects.Claims = claims.Items
	r.objects.StatefulSets = statefulSets.Items
	r.objects.Deployments = deployments.Items
	for i := range replicaSets.Items {
		r.replicaSets[client.ObjectKeyFromObject(&replicaSets.Items[i])] = &replicaSets.Items[i]
	}
	return nil
}

func (r *reader) addPod(p *corev1.Pod) {
	if p.Spec.NodeName != "" {
		r.hosts.Insert(p.Spec.NodeName)
	}
	if len(podfacts.ClaimsOf(p)) > 0 {
		r.objects.Pods = append(r.objects.Pods, *p)
	}
}

// Where names the namespaces that were read.
func (f *Found) Where() string {
	if f.Namespace == "" {
		return "all namespaces"
	}
	return "namespace " + f.Namespace
}

func (r *reader) readStorage(ctx context.Context) error {
	var volumes corev1.PersistentVolumeList
	var drivers storagev1.CSIDriverList
	for _, list := range []client.ObjectList{&volumes, &drivers} {
		err := r.List(ctx, list)
		if apierrors.IsForbidden(err) {
			r.warn("you may not list PersistentVolumes or CSIDrivers, so volumes are taken for network disks that are attached to one node at a time")
		} else if err != nil {
			return cluster.Explain("list PersistentVolumes and CSIDrivers", err)
		}
	}
	byName := map[string]*corev1.PersistentVolume{}
	for i := range volumes.Items {
		byName[volumes.Items[i].Name] = &volumes.Items[i]
	}
	r.objects.Volume = func(name string) *corev1.PersistentVolume { return byName[name] }
	for i := range drivers.Items {
		r.found.unattached[drivers.Items[i].Name] = !ptr.Deref(drivers.Items[i].Spec.AttachRequired, true)
	}
	return nil
}

func (r *reader) warn(message string) {
	if !slices.Contains(r.found.Warnings, message) {
		r.found.Warnings = append(r.found.Warnings, message)
	}
}

// owner reads a controller, and warns if the caller may not.
func (r *reader) owner(ctx context.Context, namespace string, ref metav1.OwnerReference) (stateful.Owner, error) {
	key := client.ObjectKey{Namespace: namespace, Name: ref.Name}
	if set := r.replicaSets[key]; set != nil && ref.Kind == "ReplicaSet" {
		return stateful.OwnerOf(set), nil
	}
	at := stateful.Ref{APIVersion: ref.APIVersion, Kind: ref.Kind, Name: ref.Name}
	owner, err := stateful.ReadOwner(ctx, r, r, namespace, at)
	switch {
	case apierrors.IsForbidden(err):
		r.warn(fmt.Sprintf("you may not get objects of kind %s, so it is not known whether they have controllers of their own", at.GroupKind()))
	case client.IgnoreNotFound(err) != nil:
		return owner, cluster.Explain("get "+at.String(), err)
	}
	return owner, nil
}
