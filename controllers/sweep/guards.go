// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// guards reports whether an app accounts for keys. Finalizers of others may keep an app that has taken its keys back.
func (s Sweeper) guards(g *v1alpha1.GuardedStatefulApp) bool {
	ended := g.DeletionTimestamp != nil && !controllerutil.ContainsFinalizer(g, v1alpha1.FinalizerApp)
	return guardedapp.Guards(g) && !ended && client.ObjectKeyFromObject(g) != s.leaving
}

// appGuards reports whether an app of this name exists and accounts for keys.
func (s Sweeper) appGuards(ctx context.Context, from client.Reader, app client.ObjectKey) (bool, error) {
	var g v1alpha1.GuardedStatefulApp
	err := from.Get(ctx, app, &g, client.UnsafeDisableDeepCopy)
	return err == nil && s.guards(&g), client.IgnoreNotFound(err)
}

// listedApps returns the names of the apps that the lists of the Namespaces have for these claims, which are given as
// "namespace/claim". An entry counts as long as it is there: that of an app that is gone stays while a pod of it is held.
func (s Sweeper) listedApps(ctx context.Context, from client.Reader, claims []string) (apps []string, err error) {
	for _, namespace := range namespacesOf(claims) {
		list, err := guardedapp.ReadClaimList(ctx, from, namespace)
		if err != nil {
			return nil, err
		}
		for _, e := range admission.ParseClaims(list) {
			covered := func(claim string) bool { return keyOf(claim).Namespace == namespace && e.Covers(keyOf(claim).Name) }
			if slices.ContainsFunc(claims, covered) && (client.ObjectKey{Namespace: namespace, Name: e.App}) != s.leaving {
				apps = append(apps, e.App)
			}
		}
	}
	return apps, nil
}

// liveApps returns the names of the apps that guard these claims, by the lists and apps that the API server has now. An app
// labels its objects even if it could not write its list. Its claims are therefore resolved too, by the same cache.
func (s Sweeper) liveApps(ctx context.Context, claims []string) ([]string, error) {
	apps, err := s.listedApps(ctx, s.Live, claims)
	if err != nil {
		return nil, err
	}
	for _, namespace := range namespacesOf(claims) {
		all, err := s.listApps(ctx, namespace)
		if err != nil {
			return nil, fmt.Errorf("list the apps of namespace %s: %w", namespace, err)
		}
		for i := range all.Items {
			if !s.guards(&all.Items[i]) {
				continue
			}
			app, err := guardedapp.Resolve(ctx, s.Client, all.Items[i])
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(claims, func(claim string) bool { return keyOf(claim).Namespace == namespace && app.Claims[keyOf(claim).Name] }) {
				apps = append(apps, app.Name)
			}
		}
	}
	return apps, nil
}

func (s Sweeper) listApps(ctx context.Context, namespace string) (*v1alpha1.GuardedStatefulAppList, error) {
	if all := s.neighbours[namespace]; all != nil {
		return all, nil
	}
	all, err := trim.ListApps(ctx, s.Live, client.InNamespace(namespace))
	if err == nil && s.neighbours != nil {
		s.neighbours[namespace] = all
	}
	return all, err
}

func keyOf(claim string) client.ObjectKey {
	namespace, name, _ := strings.Cut(claim, "/")
	return client.ObjectKey{Namespace: namespace, Name: name}
}

func namespacesOf(claims []string) (out []string) {
	for _, claim := range claims {
		if namespace := keyOf(claim).Namespace; !slices.Contains(out, namespace) {
			out = append(out, namespace)
		}
	}
	return out
}
