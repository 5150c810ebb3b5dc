// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// measureLoss makes one host silent, and then a twentieth of all hosts at once. Each has a guarded app.
// A delay counts from when the loss can be known: the third probe has timed out, or the lease is 15 s old. The latest
// hold is compared with that of the single host, of which at most 1 s counts.
func (s *session) measureLoss(ctx context.Context) error {
	one, err := s.loseHosts(ctx, []int{s.Apps - 1})
	if err != nil {
		return err
	}
	apps := make([]int, s.Size.Hosts/20)
	for i := range apps {
		apps[i] = i * s.Apps / len(apps)
	}
	late, err := s.loseHosts(ctx, apps)
	if err != nil {
		return err
	}
	// The limit of one second keeps a manager that is slow with one host from looking fast with many.
	alone := min(one[0], time.Second)
	return s.recordAll(map[measure]float64{singleHoldDelay: one[0].Seconds(), holdDelay: (late[len(late)-1] - alone).Seconds()})
}

// loseHosts makes the hosts of apps silent at once. It returns how long it takes to hold each pod, from when its host
// can be known to be silent, the shortest first.
func (s *session) loseHosts(ctx context.Context, apps []int) (late []time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	holds, err := s.watchHolds(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := s.NewRequests(); err != nil {
		return nil, err
	}
	lost := make([]*cluster.Host, len(apps))
	for i, app := range apps {
		_, _, lost[i] = s.App(app)
	}
	if err := s.Lose(lost...); err != nil {
		return nil, err
	}
	silent := map[string]time.Time{}
	for i, app := range apps {
		namespace, name, _ := s.App(app)
		silent[namespace+"/"+name+"-0"] = silentAt(lost[i].Renewed(), s.LastProbed(app))
	}
	if late, err = s.awaitHolds(ctx, holds, silent); err != nil {
		return nil, err
	}
	slices.Sort(late)
	asked, err := s.NewRequests()
	campaign.Logf("pods of lost hosts: %d, held after %.1f s (first), %.1f s (middle), %.1f s (last); requests: %s",
		len(late), late[0].Seconds(), late[len(late)/2].Seconds(), late[len(late)-1].Seconds(), asked)
	return late, err
}

// silentAt returns when the loss of a host can be known: the third probe of its application has timed out, or its lease
// has expired. Both use the API's defaults.
func silentAt(renewed, probed time.Time) time.Time {
	byProbe, byLease := probed.Add(3*2*time.Second+time.Second), renewed.Add(15*time.Second)
	if byLease.Before(byProbe) {
		return byLease
	}
	return byProbe
}

// watchHolds watches held pods until ctx ends. The watch begins with those that are held already.
func (s *session) watchHolds(ctx context.Context) (watch.Interface, error) {
	return s.Admin.Watch(ctx, &corev1.PodList{}, client.HasLabels{v1alpha1.LabelHold})
}

// awaitHolds waits until all pods are held, and returns how long that took for each since its host was known to be
// silent. It empties silent. An overloaded API server ends watches, and a hold that came meanwhile counts from the next watch.
func (s *session) awaitHolds(ctx context.Context, holds watch.Interface, silent map[string]time.Time) (late []time.Duration, err error) {
	for len(silent) > 0 {
		select {
		case e := <-holds.ResultChan():
			p, ok := e.Object.(*corev1.Pod)
			if !ok {
				campaign.Logf("the watch of held pods ended: %v", e.Object)
				holds.Stop()
				if holds, err = s.watchHolds(ctx); err != nil {
					return nil, err
				}
				continue
			}
			if at, expected := silent[p.Namespace+"/"+p.Name]; expected && e.Type == watch.Added {
				late = append(late, time.Since(at))
				delete(silent, p.Namespace+"/"+p.Name)
			}
		case <-ctx.Done():
			return nil, fmt.Errorf("%d of %d pods of lost hosts are held: %w", len(late), len(late)+len(silent), ctx.Err())
		case <-time.After(time.Second):
			if err := s.manager.Ended(); err != nil {
				return nil, err
			}
		}
	}
	return late, nil
}
