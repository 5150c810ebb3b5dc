// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"sync"
	"time"
)

// This file finds out what the stop of an instance erases.

const (
	erasesStore = "the instance store"
	// erasesAll is for an instance whose owner terminates it once it has stopped.
	erasesAll = "the instance store and the root volume"
)

const (
	// askTypeEvery is how often EC2 is asked about an instance's type until it answers. The right to ask is optional.
	askTypeEvery = time.Hour
	// askTypeWithin limits the time that the question adds to a reading.
	askTypeWithin = time.Second
	// rememberFor is how long an instance is remembered that is not read.
	rememberFor = 24 * time.Hour
)

// replacerTags mark the instances of Auto Scaling groups and of Karpenter.
var replacerTags = []string{"aws:autoscaling:groupName", "karpenter.sh/nodepool"}

// store says whether a type of instance has an instance store.
type store uint8

const (
	storeUnknown store = iota
	storePresent
	storeAbsent
)

// disks is what is known of one instance.
type disks struct {
	instanceType string
	store        store
	// replaced is true if somebody terminates the instance once it has stopped.
	replaced bool
	askedAt  time.Time
	readAt   time.Time
}

// erasedByStop returns the words of [Driver.Erases].
func (d disks) erasedByStop() string {
	switch {
	case d.replaced:
		return erasesAll
	case d.store == storeAbsent:
		return ""
	default:
		return erasesStore
	}
}

// knownDisks has the disks of each instance that was read lately. The zero value is empty.
type knownDisks struct {
	mu   sync.Mutex
	byID map[string]disks
}

func (k *knownDisks) of(id string) disks {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.byID[id]
}

// learn takes note of a reading, and asks about the instance's type if that is due.
func (k *knownDisks) learn(ctx context.Context, c *connection, i instance) {
	next := k.of(i.ID)
	if next.instanceType != i.Type { // a stopped instance can be given another
		next = disks{instanceType: i.Type}
	}
	next.replaced = slices.ContainsFunc(i.Tags, func(tag string) bool { return slices.Contains(replacerTags, tag) })
	next.readAt = time.Now()
	matters := i.Type != "" && i.State == stateRunning && !next.replaced
	if matters && next.store == storeUnknown && time.Since(next.askedAt) >= askTypeEvery {
		next.askedAt = next.readAt
		next.store = c.describeStore(ctx, i.Type)
	}
	k.keep(i.ID, next)
}

// keep stores an instance. A new one makes room by dropping those that are gone.
func (k *knownDisks) keep(id string, d disks) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.byID == nil {
		k.byID = map[string]disks{}
	}
	if _, known := k.byID[id]; !known {
		maps.DeleteFunc(k.byID, func(_ string, old disks) bool { return time.Since(old.readAt) > rememberFor })
	}
	k.byID[id] = d
}

// describeStore asks whether a type of instance has an instance store.
func (c *connection) describeStore(ctx context.Context, instanceType string) store {
	ctx, cancel := context.WithTimeout(ctx, askTypeWithin)
	defer cancel()
	var answer struct {
		HasStore []string `xml:"instanceTypeSet>item>instanceStorageSupported"`
	}
	err := c.call(ctx, "DescribeInstanceTypes", url.Values{"InstanceType.1": {instanceType}}, &answer)
	switch {
	case err != nil || len(answer.HasStore) != 1:
		return storeUnknown
	case answer.HasStore[0] == "false":
		return storeAbsent
	default:
		return storePresent
	}
}
