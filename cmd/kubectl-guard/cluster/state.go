// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// State is everything that Holdfast and people wrote down, at one moment.
type State struct {
	Now  time.Time
	Apps []v1alpha1.GuardedStatefulApp
	// Observed are the incidents of apps in mode Observe, and Incidents all others.
	Incidents, Observed []v1alpha1.HostIncident
	Profiles            []v1alpha1.FencingProfile
	// Config is nil if it does not exist or could not be read.
	Config *v1alpha1.GuardConfig
	// Unguarded counts the workloads without an app, if KnowsUnguarded.
	Unguarded      []v1alpha1.Unguarded
	KnowsUnguarded bool
	// NoLeader is true if the managers' Lease shows that none of them leads.
	NoLeader bool
	// Maintenance has for each Node the value of its annotation, where there is one.
	Maintenance map[string]string
	Unread      []Unread
	// Namespace is the only one whose apps were read. It is empty for all.
	Namespace string
}

// Unread is a kind that the caller may not read, and what is unknown because of that.
type Unread struct{ Kind, Message string }

// Read returns the state of the chosen namespace, or of all if none was chosen. What the caller may not read is left out and named in Unread, except the apps.
func (c *Cluster) Read(ctx context.Context) (*State, error) {
	s := &State{Maintenance: map[string]string{}}
	if err := c.readApps(ctx, s); err != nil {
		return nil, Explain("list GuardedStatefulApps", err)
	}
	var profiles v1alpha1.FencingProfileList
	var configs v1alpha1.GuardConfigList
	nodes := metav1.PartialObjectMetadataList{}
	nodes.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("NodeList"))
	for _, kind := range []struct {
		name, lost string
		read       func() error
	}{
		{"HostIncidents", "details of incidents are missing", func() error { return Each(ctx, c, &v1alpha1.HostIncidentList{}, s.addIncident) }},
		{"FencingProfiles", "it is not known which nodes can be switched off", func() error { return c.List(ctx, &profiles) }},
		{"GuardConfigs", "it is not known whether a manager runs", func() error { return c.List(ctx, &configs) }},
		{"Nodes", "maintenance of nodes is not shown", func() error { return c.List(ctx, &nodes) }},
	} {
		err := kind.read()
		if apierrors.IsForbidden(err) {
			s.Unread = append(s.Unread, Unread{kind.name, fmt.Sprintf("you may not list %s, so %s", kind.name, kind.lost)})
			continue
		}
		if err != nil {
			return nil, Explain("list "+kind.name, err)
		}
	}
	s.Profiles = profiles.Items
	if len(configs.Items) > 0 {
		s.Config = &configs.Items[0]
	}
	if s.Config != nil && s.Config.Status.Workloads != nil && s.Namespace == "" {
		s.Unguarded, s.KnowsUnguarded = s.Config.Status.Unguarded, true
	}
	for _, node := range nodes.Items {
		if value := node.Annotations[v1alpha1.AnnotationMaintenance]; value != "" {
			s.Maintenance[node.Name] = value
		}
	}
	s.NoLeader, s.Now = c.nobodyLeads(ctx), c.Now()
	slices.SortFunc(s.Incidents, func(a, b v1alpha1.HostIncident) int { return cmp.Compare(a.Name, b.Name) })
	return s, nil
}

func (s *State) addIncident(h *v1alpha1.HostIncident) {
	if h.Spec.ObserveOnly {
		s.Observed = append(s.Observed, *h)
	} else {
		s.Incidents = append(s.Incidents, *h)
	}
}

// readApps reads the apps of all namespaces, or of the context's if the caller may not do that.
func (c *Cluster) readApps(ctx context.Context, s *State) error {
	var apps v1alpha1.GuardedStatefulAppList
	if c.Chosen {
		s.Namespace = c.Namespace
	}
	err := c.List(ctx, &apps, client.InNamespace(s.Namespace))
	if apierrors.IsForbidden(err) && s.Namespace == "" {
		s.Namespace = c.Namespace
		s.Unread = append(s.Unread, Unread{"GuardedStatefulApps", fmt.Sprintf("you may not list the apps of all namespaces, so only those in %s are shown", c.Namespace)})
		err = c.List(ctx, &apps, client.InNamespace(s.Namespace))
	}
	s.Apps = apps.Items
	return err
}

// MayRead reports whether the caller may read a kind, such as HostIncidents.
func (s *State) MayRead(kind string) bool {
	return !slices.ContainsFunc(s.Unread, func(u Unread) bool { return u.Kind == kind })
}
