// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package cluster runs the real controllers, with their watches, caches and queues, on a played cluster of several nodes. The
// API server is in memory, and the time is that of testing/synctest.
package cluster

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Cluster is an API server and a manager. Its methods do the work of Kubernetes' controllers when a test calls them.
type Cluster struct {
	T      *testing.T
	Random *rand.Rand
	API    *APIServer
	// Manager is nil while none runs.
	Manager *Process
	// Hardware is what a manager reaches beside the API server. Without it, the manager has no probes and no fence devices.
	Hardware *Hardware

	// names counts the generated names.
	names int
	began time.Time

	mu    sync.Mutex
	story []string
}

// New returns a cluster without objects. It must be called in a bubble of testing/synctest.
func New(t *testing.T, random *rand.Rand) *Cluster {
	return &Cluster{T: t, Random: random, API: newAPIServer(), began: time.Now()}
}

// Named returns the name of an object.
func Named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

// Note adds a line to the story.
func (c *Cluster) Note(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.story = append(c.story, fmt.Sprintf("%8s ", time.Since(c.began).Round(time.Millisecond))+fmt.Sprintf(format, args...))
}

// Story returns all that was noted.
func (c *Cluster) Story() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Join(c.story, "\n  ")
}

// Must ends the test after an error.
func (c *Cluster) Must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

// NewName returns a name that nothing has had.
func (c *Cluster) NewName(stem string) string {
	c.names++
	return fmt.Sprint(stem, "-", c.names)
}

// Create creates an object, unless it exists.
func (c *Cluster) Create(o client.Object) {
	c.T.Helper()
	c.Must(client.IgnoreAlreadyExists(c.API.Create(c.T.Context(), o)))
}

// Get reads an object, and reports whether it exists.
func (c *Cluster) Get(o client.Object) bool {
	c.T.Helper()
	err := c.API.Get(c.T.Context(), client.ObjectKeyFromObject(o), o)
	c.Must(client.IgnoreNotFound(err))
	return err == nil
}

// Change updates an object, if it exists. It does not change the status.
func (c *Cluster) Change(o client.Object, do func()) {
	c.T.Helper()
	for c.Get(o) {
		do()
		if err := c.API.Update(c.T.Context(), o); !apierrors.IsConflict(err) {
			c.Must(client.IgnoreNotFound(err))
			return
		}
	}
}

// Remove deletes an object, if it exists. As in Kubernetes, one that finalizers keep gets a new generation.
func (c *Cluster) Remove(o client.Object) {
	c.T.Helper()
	c.Must(client.IgnoreNotFound(c.API.Delete(c.T.Context(), o)))
	c.Change(o, func() { o.SetGeneration(o.GetGeneration() + 1) })
}

// List returns all objects of a kind.
func List[L client.ObjectList](c *Cluster, into L) L {
	c.T.Helper()
	c.Must(c.API.List(c.T.Context(), into))
	return into
}

// Pause lets simulated time pass, and returns when the manager waits again.
func (c *Cluster) Pause(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}
